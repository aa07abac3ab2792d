/**
 * A map for requests in flight, which come and go all the time. V8 rebuilds a `Map` after some deletions, and the old table
 * keeps its values alive until the next full collection. In a plain one, most requests would therefore be copied twice and end
 * in the old generation, with all that they refer to. Here only an emptied slot does.
 */
export class PendingMap<Value extends object> {
  readonly #slots = new Map<number, { value: Value | undefined }>();
  #lastId = 0;

  get size(): number {
    return this.#slots.size;
  }

  get oldest(): Value | undefined {
    return this.#slots.size === 0 ? undefined : this.#slots.values().next().value?.value;
  }

  has(id: number): boolean {
    return this.#slots.has(id);
  }

  get(id: number): Value | undefined {
    return this.#slots.get(id)?.value;
  }

  set(id: number, value: Value): void {
    this.#slots.set(id, { value });
  }

  /** For an owner without ids of its own. Returns the value's id. */
  add(value: Value): number {
    this.set(++this.#lastId, value);
    return this.#lastId;
  }

  delete(id: number): boolean {
    const slot = this.#slots.get(id);
    if (slot !== undefined) slot.value = undefined;
    return this.#slots.delete(id);
  }

  clear(): void {
    this.#slots.clear();
  }

  *values(): Generator<Value> {
    for (const { value } of this.#slots.values()) yield value as Value;
  }

  /** Oldest first. As with a `Map`, values may come and go meanwhile. */
  *[Symbol.iterator](): Generator<[id: number, value: Value]> {
    for (const [id, { value }] of this.#slots) yield [id, value as Value];
  }
}
