/** What the state machine needs from a store. The LSM `Store` and a `Draft` implement it. */

import type { Index } from '../../log/entry.ts';
import type { ByHandle, DecodedRecord } from '../../lsm/decoded_record.ts';
import type { AnyValue } from '../../lsm/large_value.ts';
import type { ValuePlace } from '../../lsm/value_place.ts';
import type { Work } from '../work.ts';

export interface KeyValueStore {
  readonly appliedIndex: Index;
  /** The writes that follow belong to this log entry. */
  beginEntry(index: Index): void;
  /** A large value must be the key's current one, perhaps with another head. */
  put(key: Uint8Array, value: AnyValue): void;
  /** @param order `after-put`: a draft had put the key first, which WATCH must notice. */
  delete(key: Uint8Array, order?: 'after-put'): void;
  /** Deletes the keys `[gte, lt)` with one range tombstone. */
  deleteRange(gte: Uint8Array, lt: Uint8Array): void;
  /** Returns a view that is valid until control returns to the event loop, or null for a missing key. */
  get(key: Uint8Array): Uint8Array | null;
  /** Like `get`, but does not read a large value, or encode a decoded one. @param hash The key's `hashKey`. */
  peek(key: Uint8Array, hash?: number): AnyValue | null;
  /** Like `peek`, without a view. The next lookup or entry overwrites the result. */
  findRecent?(key: Uint8Array): ValuePlace | null;
  /** Offers the decoded form of the key's current value to the resident set. */
  keep?(key: Uint8Array, record: DecodedRecord): void;
  readonly byHandle?: ByHandle | undefined;
  /** Takes a checksum of what a command has changed in decoded records: see `state_digest.ts`. */
  noteChange?(checksum: number): void;
  has(key: Uint8Array): boolean;
  iterator(range?: IteratorRange): KeyValueIterator;
  /** Takes a snapshot. A store without this method must not change during a read. */
  pin?(): PinnedView;
  /** It is a pinned state that is not the one which the derived indexes follow. */
  readonly isOutdated?: boolean;
  /** Set if it has vectors that the log may yet number differently: the state before them. Only that is sure to agree with the indexes. */
  readonly logged?: StoreView | undefined;
  /** Estimates from the tables. They differ between replicas, so applying an entry must not use them. */
  approximateBytes?(gte: Uint8Array, lt: Uint8Array): number;
  sampleKeys?(gte: Uint8Array, lt: Uint8Array, count: number): Uint8Array[];
}

export type StoreView = Pick<KeyValueStore, 'get' | 'peek' | 'iterator'>;
/** The records that a command reads and writes: the store, or a draft over it. Writes copy their keys and values. */
export type Cells = StoreView &
  Pick<
    KeyValueStore,
    'put' | 'delete' | 'deleteRange' | 'keep' | 'byHandle' | 'noteChange' | 'isOutdated' | 'logged'
  > & {
    /** Does in slices what the next call of `iterator` would otherwise do at once. */
    prepareIterator?(): Work<void>;
  };

export interface PinnedView extends StoreView {
  /** The memory that it keeps alive. */
  readonly memtables?: readonly { readonly usedBytes: number }[];
  /** Idempotent. */
  release(): void;
}

export interface KeyRange {
  readonly gte?: Uint8Array;
  readonly lt?: Uint8Array;
}

export type IteratorRange = KeyRange & { readonly reverse?: boolean };

export interface KeyValueIterator extends Disposable {
  next(): boolean;
  /** Like `next`, but examines at most `records` records, tombstones included. After `more`, call it again. */
  nextWithin(records: number): 'key' | 'end' | 'more';
  /** The number of records examined so far. */
  readonly records: number;
  /** Total bytes of the large records examined so far. */
  readonly bytes?: number;
  key(): Uint8Array;
  value(): Uint8Array;
  /** Like `value`, but does not read a large value. */
  peek(): AnyValue;
  /** The following `next` moves to the first key at or above `key`. */
  seek(key: Uint8Array): void;
  /**
   * The key of a random record in the range, dead or live, or null if the draw has missed. The range needs both bounds.
   * Replicas draw different keys, so applying an entry must not use it.
   * @param random In `[0, 1)`.
   */
  randomKey(random: number): Uint8Array | null;
  close(): void;
}
