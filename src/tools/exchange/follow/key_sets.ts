/** The keys of each database that need some work. Memory is bounded: a set that grows too large stands for all keys. */

const BYTES_MAX = 32 * 1024 * 1024;
/** About what a short string takes in a Set. */
const KEY_OVERHEAD_BYTES = 64;
const PAGE_KEYS = 500;

export class KeySets {
  /** Null: all keys of all databases. */
  #names: Map<number, Set<string>> | null = new Map();
  #freeBytes: number;

  constructor(bytesMax = BYTES_MAX) {
    this.#freeBytes = bytesMax;
  }

  get isAll(): boolean {
    return this.#names === null;
  }

  add(database: number, key: Buffer): void {
    this.#addName(database, key.toString('latin1'));
  }

  addAll(): void {
    this.#names = null;
  }

  addSets(other: KeySets): void {
    if (other.#names === null) this.addAll();
    for (const [database, names] of other.#names ?? [])
      for (const name of names) this.#addName(database, name);
  }

  isEmpty(database: number): boolean {
    return this.#names !== null && !this.#names.has(database);
  }

  /** Null: all keys. */
  pages(database: number): Iterable<Buffer[]> | null {
    return this.#names === null ? null : inPages([...(this.#names.get(database) ?? [])]);
  }

  #addName(database: number, name: string): void {
    const names = this.#names?.get(database) ?? new Set();
    if (this.#names === null || names.has(name)) return;
    this.#names.set(database, names.add(name));
    this.#freeBytes -= name.length + KEY_OVERHEAD_BYTES;
    if (this.#freeBytes < 0) this.addAll();
  }
}

function* inPages(names: readonly string[]): Generator<Buffer[]> {
  for (let at = 0; at < names.length; at += PAGE_KEYS)
    yield names.slice(at, at + PAGE_KEYS).map((name) => Buffer.from(name, 'latin1'));
}
