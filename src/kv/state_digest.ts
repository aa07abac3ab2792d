/**
 * A digest of the writes that applied entries make. Replicas compare digests to detect divergence.
 *
 * The log is divided into windows of `windowEntries`: `k * windowEntries + 1` to `(k + 1) * windowEntries`. A window's
 * digest chains a CRC over its entries and their puts, deletes and range deletes, in order. If two replicas differ in a
 * window, they read different state or executed an entry differently.
 *
 * Digests live in memory only. To avoid false alarms, a window has none unless this process applied all of it without
 * interruption by a restart, a snapshot or an abandoned entry (`StateMachine.abandonEntry`).
 *
 * A digest misses a key that was corrupted on disk until an entry depends on it. Checksums and the scrubber cover that.
 *
 * Cost on Node 20 per put of a 16-byte key: 0.08 us with a 32-byte value, 0.15 us with 128, 0.5 us with 1 KiB, and 4 ns on a
 * node without peers.
 */

import { assert } from '../base/assert.ts';
import { crc32 } from '../codec/crc32.ts';
import type { Index } from '../log/entry.ts';
import { hashKey } from '../lsm/bloom_filter.ts';
import type { DecodedRecord } from '../lsm/decoded_record.ts';
import { type AnyValue, LargeValue } from '../lsm/large_value.ts';
import type { KeyRange, KeyValueIterator, KeyValueStore, PinnedView } from './records/key_value_store.ts';

export const DEFAULT_DIGEST_WINDOW_ENTRIES = 1024;
/** The number of digests kept, enough for a poll about a divergence to finish. */
export const DIGEST_WINDOWS_MAX = 64;

const Mutation = { Put: 1, Delete: 2, DeleteRange: 3 } as const;
const EMPTY = new Uint8Array(0);
/** 2^32 divided by the golden ratio. It is odd, so multiplying by it is reversible. */
const SPREAD = 0x9e3779b1;

export interface WindowDigest {
  /** The index of the window's last entry. */
  readonly index: Index;
  /** An unsigned integer of 32 bits. */
  readonly digest: number;
}

export class StateDigest {
  /** How many log entries one digest covers. It must be the same on all replicas that are compared. */
  readonly windowEntries: number;
  /** The current entry's decoded records count by their checksums, so they need not be encoded. See `write_codec.ts`. */
  takesChecksums = false;
  /** Digests of the latest complete windows, in ascending order. */
  #windows: WindowDigest[] = [];
  #isActive = true;
  /** The entry that was begun last is unfinished. */
  #isSuspended = false;
  /** Every entry of the current window up to `#lastIndex` has been digested. */
  #isWhole = false;
  #lastIndex: Index = 0;
  /** The last index of the current window. */
  #endIndex: Index = 0;
  #digest = 0;

  /** @param windowEntries 1 or more. */
  constructor(windowEntries: number = DEFAULT_DIGEST_WINDOW_ENTRIES) {
    assert(Number.isSafeInteger(windowEntries) && windowEntries >= 1, 'a window holds entries', {
      windowEntries,
    });
    this.windowEntries = windowEntries;
  }

  /** At most `DIGEST_WINDOWS_MAX` digests, in ascending order. */
  get windows(): readonly WindowDigest[] {
    return this.#windows;
  }

  /** Digests are computed only while there is a peer to compare with. */
  setActive(isActive: boolean): void {
    this.#isActive = isActive;
    if (!isActive) this.#isWhole = false;
  }

  beginEntry(index: Index): void {
    this.settle();
    if (index !== this.#lastIndex + 1 || index > this.#endIndex) this.#beginWindow(index);
    this.#lastIndex = index;
    if (this.#isWhole) this.#digest = mix(this.#digest, index);
  }

  put(key: Uint8Array, value: AnyValue): void {
    if (this.#isWhole) this.#add(Mutation.Put, key, value);
  }

  delete(key: Uint8Array): void {
    if (this.#isWhole) this.#add(Mutation.Delete, key, EMPTY);
  }

  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    if (this.#isWhole) this.#add(Mutation.DeleteRange, gte, lt);
  }

  /** Ends the current entry, and publishes the window's digest if this was its last entry. */
  settle(): void {
    if (!this.#isWhole || this.#isSuspended || this.#lastIndex !== this.#endIndex) return;
    this.#isWhole = false;
    this.#windows.push({ index: this.#endIndex, digest: this.#digest });
    if (this.#windows.length > DIGEST_WINDOWS_MAX) this.#windows.shift();
  }

  suspend(): void {
    this.#isSuspended = true;
  }

  resume(): void {
    this.#isSuspended = false;
  }

  /** The current entry was rolled back. */
  abandonEntry(): void {
    this.#isWhole = false;
  }

  /** Forgets all digests, because the state was replaced. */
  clear(): void {
    this.#isWhole = false;
    this.#lastIndex = 0;
    this.#endIndex = 0;
    this.#windows = [];
  }

  #beginWindow(index: Index): void {
    const behind = (index - 1) % this.windowEntries;
    this.#isWhole = this.#isActive && behind === 0;
    this.#endIndex = index - 1 - behind + this.windowEntries;
    this.#digest = 0;
  }

  #add(kind: number, key: Uint8Array, value: AnyValue): void {
    // Mixes in the lengths, so that moving a byte between key and value changes the digest.
    const seed = mix(mix(this.#digest, kind + 4 * key.length), value.length);
    if (ArrayBuffer.isView(value)) this.#digest = crc32(value, crc32(key, seed));
    // Replicas differ in which values they have moved to value tables, so both ways must give the same digest.
    else if (value instanceof LargeValue) this.#digest = value.crc(crc32(key, seed));
    else if (this.takesChecksums) this.#digest = mix(mix(seed, hashKey(key)), value.checksum);
    else this.#digest = crc32(value.lendBytes(), crc32(key, seed));
  }
}

/** Mixes a value into the digest. The step is reversible, so two different digests stay different. */
function mix(digest: number, value: number): number {
  return Math.imul(digest ^ (value | 0), SPREAD) >>> 0;
}

/** Wraps a store, and adds every write to the digest. */
export class DigestedStore implements KeyValueStore {
  readonly pin?: () => PinnedView;
  readonly #store: KeyValueStore;
  readonly #digest: StateDigest;

  constructor(store: KeyValueStore, digest: StateDigest) {
    this.#store = store;
    this.#digest = digest;
    if (store.pin !== undefined) this.pin = store.pin.bind(store);
  }

  get appliedIndex(): Index {
    return this.#store.appliedIndex;
  }

  beginEntry(index: Index): void {
    this.#digest.beginEntry(index);
    this.#store.beginEntry(index);
  }

  put(key: Uint8Array, value: AnyValue): void {
    this.#digest.put(key, value);
    this.#store.put(key, value);
  }

  delete(key: Uint8Array): void {
    this.#digest.delete(key);
    this.#store.delete(key);
  }

  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    this.#digest.deleteRange(gte, lt);
    this.#store.deleteRange(gte, lt);
  }

  get(key: Uint8Array): Uint8Array | null {
    return this.#store.get(key);
  }

  peek(key: Uint8Array): AnyValue | null {
    return this.#store.peek(key);
  }

  keep(key: Uint8Array, record: DecodedRecord): void {
    this.#store.keep?.(key, record);
  }

  cached(key: Uint8Array): DecodedRecord | null {
    return this.#store.cached?.(key) ?? null;
  }

  has(key: Uint8Array): boolean {
    return this.#store.has(key);
  }

  iterator(range?: KeyRange & { readonly reverse?: boolean }): KeyValueIterator {
    return this.#store.iterator(range);
  }
}
