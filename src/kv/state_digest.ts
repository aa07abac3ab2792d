/**
 * A digest of the writes that applied entries make. Replicas compare digests to detect divergence.
 *
 * The log is divided into windows of `windowEntries`: `k * windowEntries + 1` to `(k + 1) * windowEntries`. A window's
 * digest chains its entries, and adds up each one's puts, deletes and range deletes. If two replicas differ in a
 * window, they read different state or executed an entry differently.
 *
 * A record that may be resident is not encoded for each write. Its command adds a checksum of what it has changed, and its
 * bytes count only at writes that the log fixes (`isSampled`). So the digest does not depend on what is resident.
 *
 * Digests live in memory only. To avoid false alarms, a window has none unless this process applied all of it without
 * interruption by a restart, a snapshot or an abandoned entry (`StateMachine.abandonEntry`).
 *
 * A digest misses a key that was corrupted on disk until an entry depends on it. Checksums and the scrubber cover that.
 */

import { assert } from '../base/assert.ts';
import { mixBytes, mixChecksum } from '../codec/checksum.ts';
import { crc32 } from '../codec/crc32.ts';
import type { Index } from '../log/entry.ts';
import { type ByHandle, DecodedRecord } from '../lsm/decoded_record.ts';
import { type AnyValue, LargeValue } from '../lsm/large_value.ts';
import { isUserKey } from './records/key_space.ts';
import type { KeyRange, KeyValueIterator, KeyValueStore, PinnedView } from './records/key_value_store.ts';
import { isTagged } from './records/stored_value.ts';

export const DEFAULT_DIGEST_WINDOW_ENTRIES = 1024;
/** The number of digests kept, enough for a poll about a divergence to finish. */
export const DIGEST_WINDOWS_MAX = 64;

const Mutation = { Put: 1, Delete: 2, DeleteRange: 3 } as const;
const EMPTY = new Uint8Array(0);
/** For records of up to `SAMPLED_BYTES`. Longer ones are sampled more rarely, at the same cost per write. */
const SAMPLED_WRITES = 64;
const SAMPLED_BYTES = 1024;

export interface WindowDigest {
  /** The index of the window's last entry. */
  readonly index: Index;
  /** An unsigned integer of 32 bits. */
  readonly digest: number;
}

export class StateDigest {
  /** How many log entries one digest covers. It must be the same on all replicas that are compared. */
  readonly windowEntries: number;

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
    if (this.#isWhole) this.#digest = mixChecksum(this.#digest, index);
  }

  put(key: Uint8Array, value: AnyValue): void {
    if (!this.#isWhole) return;
    // A key's record comes decoded or not, depending on what is resident. Any other decoded record may bypass this method.
    const isOfKey = isUserKey(key);
    if (isOfKey && isTagged(value)) this.#addSampled(key, value);
    else if (isOfKey || !(value instanceof DecodedRecord)) this.#add(Mutation.Put, key, value);
  }

  delete(key: Uint8Array): void {
    if (this.#isWhole) this.#add(Mutation.Delete, key, EMPTY);
  }

  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    if (this.#isWhole) this.#add(Mutation.DeleteRange, gte, lt);
  }

  noteChange(checksum: number): void {
    this.#digest = (this.#digest + checksum) | 0;
  }

  /** Ends the current entry, and publishes the window's digest if this was its last entry. */
  settle(): void {
    if (!this.#isWhole || this.#isSuspended || this.#lastIndex !== this.#endIndex) return;
    this.#isWhole = false;
    this.#windows.push({ index: this.#endIndex, digest: this.#digest >>> 0 });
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
    this.noteChange(crcOf(value, mixChecksum(mixBytes(kind, key), value.length) >>> 0));
  }

  #addSampled(key: Uint8Array, value: AnyValue): void {
    const checksum = mixChecksum(mixBytes(Mutation.Put, key), value.length);
    this.noteChange(
      isSampled(this.#lastIndex, checksum, value.length) ? crcOf(value, checksum >>> 0) : checksum,
    );
  }
}

/** Whether the bytes of a record count when this entry writes it. @param checksum Tells it from the entry's other records. */
export function isSampled(index: Index, checksum: number, length: number): boolean {
  const drawn = mixChecksum(checksum, index) >>> 2;
  return drawn % SAMPLED_WRITES === 0 && drawn % (SAMPLED_WRITES * Math.ceil(length / SAMPLED_BYTES)) === 0;
}

/** Replicas differ in the form in which they hold a value, so all forms must give the same. */
function crcOf(value: AnyValue, seed: number): number {
  if (ArrayBuffer.isView(value)) return crc32(value, seed);
  return value instanceof LargeValue ? value.crc(seed) : crc32(value.lendBytes(), seed);
}

/** Wraps a store, and adds every write to the digest. */
export class DigestedStore implements KeyValueStore {
  readonly pin?: () => PinnedView;
  readonly #store: KeyValueStore;
  readonly byHandle: ByHandle | undefined;
  readonly #digest: StateDigest;

  constructor(store: KeyValueStore, digest: StateDigest) {
    this.#store = store;
    this.byHandle = store.byHandle;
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

  peek(key: Uint8Array, hash?: number): AnyValue | null {
    return this.#store.peek(key, hash);
  }

  noteChange(checksum: number): void {
    this.#digest.noteChange(checksum);
  }

  keep(key: Uint8Array, record: DecodedRecord): void {
    this.#store.keep?.(key, record);
  }

  has(key: Uint8Array): boolean {
    return this.#store.has(key);
  }

  iterator(range?: KeyRange & { readonly reverse?: boolean }): KeyValueIterator {
    return this.#store.iterator(range);
  }
}
