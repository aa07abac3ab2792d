/** The key range and options of an iterator. */
import { compareBytes } from '../codec/bytes.ts';
import { keyAfter } from './table_format.ts';

/** `all` iterates over every value. With `live`, the owner skips expired values through `StoreIterator.leaveOut`. */
export type ReadValues = 'all' | 'live';

export interface IteratorRange {
  /** Inclusive lower bound. If `gt` is also given, the stricter of the two applies. */
  readonly gte?: Uint8Array;
  readonly gt?: Uint8Array;
  /** Exclusive upper bound. If `lte` is also given, the stricter of the two applies. */
  readonly lt?: Uint8Array;
  readonly lte?: Uint8Array;
  /** The maximum number of keys. Default: no limit. */
  readonly limit?: number;
  /** Iterates in descending order. */
  readonly reverse?: boolean;
  /** Default: `all`. */
  readonly values?: ReadValues;
  /**
   * Also verifies each record's own checksum, which dates from its first write. Use it for records that will be sent on
   * under new checksums. Costs a fifth more. By default only block checksums are verified.
   */
  readonly verify?: boolean;
}

/** The keys `[low, end)`. A null bound is open. */
export interface KeyBounds {
  readonly low: Uint8Array | null;
  readonly end: Uint8Array | null;
}

/** Converts the range's bounds to a half-open interval. */
export function boundsOf({ gt, gte, lt, lte }: IteratorRange): KeyBounds {
  const above = gt === undefined ? null : keyAfter(gt);
  const upTo = lte === undefined ? null : keyAfter(lte);
  return { low: higher(above, gte ?? null), end: lower(upTo, lt ?? null) };
}

/** The higher of two bounds. Null means unbounded. */
export function higher(a: Uint8Array | null, b: Uint8Array | null): Uint8Array | null {
  if (a === null || b === null) return a ?? b;
  return compareBytes(a, b) >= 0 ? a : b;
}

/** The lower of two bounds. Null means unbounded. */
export function lower(a: Uint8Array | null, b: Uint8Array | null): Uint8Array | null {
  if (a === null || b === null) return a ?? b;
  return compareBytes(a, b) <= 0 ? a : b;
}
