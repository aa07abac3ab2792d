/** Finds the items that have a prefix of a name, with one lookup for each length that prefixes have. */
export class PrefixTable<Item> {
  readonly #byLength = new Map<number, Map<string, Set<Item>>>();

  /** The number of lookups that `find` makes at most. */
  get lengths(): number {
    return this.#byLength.size;
  }

  add(prefix: string, item: Item): void {
    const prefixes = this.#byLength.get(prefix.length) ?? new Map<string, Set<Item>>();
    prefixes.set(prefix, (prefixes.get(prefix) ?? new Set()).add(item));
    this.#byLength.set(prefix.length, prefixes);
  }

  delete(prefix: string, item: Item): void {
    const prefixes = this.#byLength.get(prefix.length);
    const items = prefixes?.get(prefix);
    items?.delete(item);
    if (items?.size === 0) prefixes?.delete(prefix);
    if (prefixes?.size === 0) this.#byLength.delete(prefix.length);
  }

  find(name: string): Set<Item> {
    const found = new Set<Item>();
    for (const [length, prefixes] of this.#byLength)
      for (const item of prefixes.get(name.slice(0, length)) ?? []) found.add(item);
    return found;
  }
}
