/** The keys of each database that need some work. Memory is bounded: the excess waits in temporary files, where a key may repeat. */

import { COMPARED_TOGETHER } from '../from_redis/compare_keys.ts';
import { Spool } from '../spool.ts';

const BYTES_MAX = 16 * 1024 * 1024;
/** About what a short string takes in a Set. */
const KEY_OVERHEAD_BYTES = 64;

export class KeySets {
  readonly #bytesMax: number;
  readonly #names = new Map<number, Set<string>>();
  /** Each line is a key in base64. */
  readonly #spilled = new Map<number, Spool>();
  #bytes = 0;
  #size = 0;

  constructor(bytesMax = BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  /** How many keys were added. Infinite if the sets stand for all keys. */
  get size(): number {
    return this.#size;
  }

  get isAll(): boolean {
    return this.#size === Number.POSITIVE_INFINITY;
  }

  add(database: number, key: Buffer): void {
    const names = this.#names.get(database) ?? new Set();
    const name = key.toString('base64');
    if (this.isAll || names.has(name)) return;
    this.#names.set(database, names.add(name));
    this.#size++;
    this.#bytes += name.length + KEY_OVERHEAD_BYTES;
    if (this.#bytes > this.#bytesMax) this.#spill();
  }

  addAll(): void {
    this.clear();
    this.#size = Number.POSITIVE_INFINITY;
  }

  /** It does not look into the files. */
  surelyHas(database: number, key: Buffer): boolean {
    return this.isAll || this.#names.get(database)?.has(key.toString('base64')) === true;
  }

  mayHave(database: number, key: Buffer): boolean {
    return this.#spilled.has(database) || this.surelyHas(database, key);
  }

  isEmpty(database: number): boolean {
    return !this.isAll && !this.#names.has(database) && !this.#spilled.has(database);
  }

  /** Yields the keys that were added one by one, and forgets them. */
  *drain(database: number): Generator<Buffer[]> {
    let unfinished = '';
    for (const chunk of this.#spilled.get(database)?.drain() ?? []) {
      const lines = (unfinished + chunk.toString('latin1')).split('\n');
      unfinished = lines.pop() ?? '';
      yield* inPages(lines);
    }
    yield* inPages([...(this.#names.get(database) ?? [])]);
    this.#names.delete(database);
  }

  /** Also closes the files. */
  clear(): void {
    for (const spool of this.#spilled.values()) spool.clear();
    this.#spilled.clear();
    this.#names.clear();
    this.#bytes = 0;
    this.#size = 0;
  }

  #spill(): void {
    for (const [database, names] of this.#names) {
      const spool = this.#spilled.getOrInsertComputed(database, () => new Spool({ memoryBytes: 0 }));
      spool.push(Buffer.from(`${[...names].join('\n')}\n`, 'latin1'));
    }
    this.#names.clear();
    this.#bytes = 0;
  }
}

function* inPages(names: readonly string[]): Generator<Buffer[]> {
  for (let at = 0; at < names.length; at += COMPARED_TOGETHER)
    yield names.slice(at, at + COMPARED_TOGETHER).map((name) => Buffer.from(name, 'base64'));
}
