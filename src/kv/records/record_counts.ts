/**
 * Keeps count of the records of the buckets that clients count, so that DBSIZE and INFO need not read them all again. The first
 * count of a bucket scans it. From then on each write to that bucket looks up whether its key is new.
 *
 * A count that nobody asks for ends once its lookups have cost as much as another scan. So writes pay nothing unless somebody counts,
 * and then about as much as the scans that they save, at most. Counts are in memory, and no entry's result depends on them.
 */

import { CorruptionError, DiskError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import { compareBytes } from '../../codec/bytes.ts';
import type { Index } from '../../log/entry.ts';
import type { AnyValue } from '../../lsm/large_value.ts';
import { bucketOf, bucketPrefix, isInBucket } from './key_space.ts';
import type { KeyRange, KeyValueStore } from './key_value_store.ts';
import { LiveKeys, type MachineState } from './live_keys.ts';
import { NEVER } from './stored_value.ts';

/** A lookup costs about as much as a scan of this many keys. */
const KEYS_PER_LOOKUP = 4;
const LOOKUPS_MIN = size('counted-writes', 65_536, 8);

/** A number of keys, and how many of them have an expiry. */
export interface Tally {
  readonly keys: number;
  readonly expiring: number;
}

export const NO_KEYS: Tally = { keys: 0, expiring: 0 };
const LASTING_KEY: Tally = { keys: 1, expiring: 0 };
const EXPIRING_KEY: Tally = { keys: 1, expiring: 1 };

export function plus(one: Tally, other: Tally): Tally {
  return { keys: one.keys + other.keys, expiring: one.expiring + other.expiring };
}

export function minus(one: Tally, other: Tally): Tally {
  return { keys: one.keys - other.keys, expiring: one.expiring - other.expiring };
}

/** One bucket's records, without those that had expired when the count began. The expiry index need not have these. */
export class RecordCount {
  readonly #bucket: string;
  readonly #store: KeyValueStore;
  /** Its time stays that of the beginning. */
  readonly #keys: LiveKeys;
  /** Its forks share this. `first` has the records at the beginning, and is null until a scan has found that out. */
  #shared = { first: null as Tally | null, lookupsLeft: LOOKUPS_MIN.value };
  #gained = NO_KEYS;
  /** The last entry that has changed `#gained`, and its value before that entry. */
  #index: Index = 0;
  #gainedBefore = NO_KEYS;

  constructor(bucket: string, store: KeyValueStore, state: MachineState) {
    this.#bucket = bucket;
    this.#store = store;
    this.#keys = new LiveKeys(store, { ...state, drops: new Map() });
  }

  /** The count for a pinned copy of the store's present state, or a draft over that. */
  fork(store: KeyValueStore): RecordCount {
    const fork = new RecordCount(this.#bucket, store, this.#keys.state);
    fork.#shared = this.#shared;
    fork.#gained = this.gained;
    return fork;
  }

  get beganAtMs(): number {
    return this.#keys.state.nowMs;
  }

  /** How the number has changed since the beginning. Readers do not see the writes of a suspended entry. */
  get gained(): Tally {
    return this.#index > this.#store.appliedIndex ? this.#gainedBefore : this.#gained;
  }

  /** What the record adds to the count. */
  tallyOf(record: AnyValue | null): Tally {
    const found = record === null ? null : this.#keys.live(this.#bucket, record);
    if (found === null) return NO_KEYS;
    return found.expiresAtMs === NEVER ? LASTING_KEY : EXPIRING_KEY;
  }

  /** Returns the number, or null while it is unknown. Asking prolongs the count. */
  ask(): Tally | null {
    const { first } = this.#shared;
    if (first === null) return null;
    const records = plus(first, this.gained);
    this.#shared.lookupsLeft = LOOKUPS_MIN.value + records.keys / KEYS_PER_LOOKUP;
    return records;
  }

  /** @param gained As it was when the scan began. */
  onScanned(records: Tally, gained: Tally): void {
    this.#shared.first = minus(records, gained);
    this.ask();
  }

  /** Returns false if the count must end. */
  onWrite(key: Uint8Array, record: AnyValue | null): boolean {
    if (--this.#shared.lookupsLeft < 0) return false;
    const { appliedIndex } = this.#store;
    if (appliedIndex !== this.#index) [this.#index, this.#gainedBefore] = [appliedIndex, this.#gained];
    try {
      const added = this.tallyOf(record);
      const removed = this.tallyOf(this.#store.peek(key));
      if (added !== removed) this.#gained = plus(this.#gained, minus(added, removed));
      return true;
    } catch (error) {
      // Damage must not fail a write that reads nothing.
      if (error instanceof CorruptionError || error instanceof DiskError) return false;
      throw error;
    }
  }
}

/** The counts that a fork was made from. */
interface Origin {
  readonly counts: RecordCounts;
  readonly state: MachineState;
  /** Whether their store and the fork's still have the same records. */
  isSame(): boolean;
}

export class RecordCounts {
  /** Set while an entry is suspended. A count that began then would lack the entry's earlier writes. */
  isSuspended = false;
  readonly #store: KeyValueStore;
  readonly #counts = new Map<string, RecordCount>();
  /** The bucket that was written last. */
  #bucket = '';
  #prefix = bucketPrefix('');
  #origin: Origin | null = null;

  constructor(store: KeyValueStore) {
    this.#store = store;
  }

  /** The counts for a pinned copy of the store's present state. A count that begins there begins here too, so it outlasts the fork. */
  fork(store: KeyValueStore, state: MachineState, isSame: Origin['isSame']): RecordCounts {
    const fork = new RecordCounts(store);
    fork.#origin = { counts: this, state, isSame };
    for (const [bucket, count] of this.#counts) fork.#counts.set(bucket, count.fork(store));
    return fork;
  }

  /** Begins the bucket's count if there is none. Null if that is not possible now. */
  of(bucket: string, state: MachineState): RecordCount | null {
    const count = this.#counts.get(bucket) ?? this.#begin(bucket, state);
    if (count !== null) this.#counts.set(bucket, count);
    return count;
  }

  #begin(bucket: string, state: MachineState): RecordCount | null {
    const origin = this.#origin;
    if (origin === null) return this.isSuspended ? null : new RecordCount(bucket, this.#store, state);
    return origin.isSame() ? (origin.counts.of(bucket, origin.state)?.fork(this.#store) ?? null) : null;
  }

  has(bucket: string): boolean {
    return this.#counts.has(bucket);
  }

  end(bucket: string): void {
    this.#counts.delete(bucket);
    this.#origin?.counts.end(bucket);
  }

  /** Ends the counts of the buckets that a range of store keys touches. */
  endIn({ gte, lt }: Required<KeyRange>): void {
    for (const bucket of this.#counts.keys()) {
      const prefix = bucketPrefix(bucket);
      if (compareBytes(prefix, lt) < 0 && (compareBytes(prefix, gte) >= 0 || isInBucket(gte, prefix)))
        this.end(bucket);
    }
  }

  /** Call it before a user key is written. @param record Null for a deletion. */
  onWrite(key: Uint8Array, record: AnyValue | null): void {
    if (this.#counts.size === 0) return;
    if (!isInBucket(key, this.#prefix)) {
      this.#bucket = bucketOf(key).bucket;
      this.#prefix = bucketPrefix(this.#bucket);
    }
    if (this.#counts.get(this.#bucket)?.onWrite(key, record) === false) this.end(this.#bucket);
  }
}
