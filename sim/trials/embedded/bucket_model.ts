/** What a bucket holds, by the bytes of its keys, and what a range of it gives. */
import { compareBytes } from '../../../src/codec/bytes.ts';
import type { Range } from '../../../src/embedded/range.ts';

/** A key and its value, as bytes. */
export type Pair = readonly [key: Uint8Array, value: Uint8Array];

export function nameOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1');
}

export class BucketModel {
  readonly #pairs = new Map<string, Pair>();

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#pairs.get(nameOf(key))?.[1];
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#pairs.set(nameOf(key), [new Uint8Array(key), new Uint8Array(value)]);
  }

  delete(key: Uint8Array): void {
    this.#pairs.delete(nameOf(key));
  }

  /** In their order. @param bytesOf Of a bound. */
  within<K>(range: Range<K>, bytesOf: (key: K) => Uint8Array): Pair[] {
    const { gt, gte, lt, lte, prefix, limit = Number.POSITIVE_INFINITY, reverse = false } = range;
    const holds = (bound: K | undefined, isRight: (order: number) => boolean, key: Uint8Array): boolean =>
      bound === undefined || isRight(compareBytes(key, bytesOf(bound)));
    const found = [...this.#pairs.values()]
      .filter(([key]) => holds(gt, (order) => order > 0, key) && holds(gte, (order) => order >= 0, key))
      .filter(([key]) => holds(lt, (order) => order < 0, key) && holds(lte, (order) => order <= 0, key))
      .filter(([key]) => prefix === undefined || nameOf(key).startsWith(nameOf(bytesOf(prefix))))
      .sort(([a], [b]) => compareBytes(a, b));
    if (reverse) found.reverse();
    return found.slice(0, limit === Number.POSITIVE_INFINITY ? found.length : limit);
  }
}
