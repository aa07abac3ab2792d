/**
 * A write-back cache of decoded records, in front of the active memtable. A record that is written again and again is encoded
 * and added to the memtable only once in a while.
 *
 * A record is written back under the index of the entry that wrote it. So the memtable ends up as if it had got every write at
 * once, less the versions that no reader could see.
 *
 * Each key has one slot, chosen by its hash. A key takes its slot when it comes twice with no other key in between. Keys that are
 * written once therefore pass through, and displace nothing.
 */

import { sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import { equalBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import type { DecodedRecord } from './decoded_record.ts';

/** A power of two. */
const SLOTS = size('record-cache-slots', 4096, 4);
/** Writing back so many records takes about 10 ms. */
const DIRTY_MAX = size('record-cache-dirty-records', 2048, 3);
/** Longer records, with their keys, pass through. */
const RECORD_BYTES_MAX = size('record-cache-record-bytes', 4096, 96);
/** The memory of a slot, without its key and record. */
const SLOT_BYTES = 256;
const CLEAN = 0;

interface Slot {
  readonly key: Uint8Array;
  /** As a signed integer, which V8 stores without allocating. */
  readonly hash: number;
  record: DecodedRecord;
  /** The entry that wrote `record`, or `CLEAN` if the store has it. */
  index: Index;
  /** The unwritten version that this entry has replaced. The store needs it if the entry is suspended or rolled back. */
  before: DecodedRecord | null;
  beforeIndex: Index;
  heldBytes: number;
}

export interface RecordCacheHost {
  /** The entry that was begun last. */
  readonly appliedIndex: Index;
  /** Adds a record to the active memtable. */
  writeBack(key: Uint8Array, value: Uint8Array, index: Index): void;
}

export class RecordCache {
  /** The encoded size of the records that the memtable lacks, when they were first changed. */
  dirtyBytes = 0;
  /** The writes that have replaced an unwritten record. The owner resets it. */
  absorbed = 0;
  /** Roughly the memory that the cache holds. */
  heldBytes = 0;
  readonly #host: RecordCacheHost;
  readonly #bytesMax: number;
  /** Both are maps, so that the many stores of a node cost only what they use. */
  readonly #slots = new Map<number, Slot>();
  /** The hash of the last key that passed each slot. */
  readonly #candidates = new Map<number, number>();
  /** The slots that have become dirty since the last `writeBack`. Some may be clean again. */
  #dirty: Slot[] = [];

  /** @param bytesMax While it holds more, a key gets only a slot that another key has. */
  constructor(host: RecordCacheHost, bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#host = host;
  }

  get(key: Uint8Array, hash: number): DecodedRecord | null {
    return this.#slotOf(key, hash)?.record ?? null;
  }

  /** Takes a write of the current entry. Returns false if the caller must write the record to the memtable. */
  put(key: Uint8Array, hash: number, record: DecodedRecord): boolean {
    if (key.length + record.length > RECORD_BYTES_MAX.value) {
      this.evict(key, hash);
      return false;
    }
    if (this.#dirty.length >= DIRTY_MAX.value) this.writeBack();
    const slot = this.#slotOf(key, hash) ?? this.#admit(key, hash, record);
    if (slot === null) return false;
    const index = this.#host.appliedIndex;
    if (slot.index === CLEAN) {
      this.#dirty.push(slot);
      this.dirtyBytes += key.length + record.length;
    } else if (slot.index < index) {
      sometimes('a cached record is changed again');
      this.absorbed++;
      slot.before = slot.record;
      slot.beforeIndex = slot.index;
    }
    slot.index = index;
    this.#hold(slot, record);
    return true;
  }

  /** Offers a record that the store has. */
  keep(key: Uint8Array, hash: number, record: DecodedRecord): void {
    if (key.length + record.length > RECORD_BYTES_MAX.value || this.#slotOf(key, hash) !== null) return;
    const slot = this.#admit(key, hash, record);
    if (slot !== null) this.#hold(slot, record);
  }

  /** Call it before the memtable gets another write of the key. */
  evict(key: Uint8Array, hash: number): void {
    const slot = this.#slotOf(key, hash);
    if (slot !== null) this.#remove(slot);
  }

  /** Gives the memtable all records that it lacks. */
  writeBack(): void {
    if (this.#dirty.length === 0) return;
    for (const slot of this.#dirty) this.#clean(slot);
    this.#dirty = [];
    this.dirtyBytes = 0;
  }

  /** Writes back, and forgets all records. */
  clear(): void {
    if (this.#candidates.size === 0) return;
    this.writeBack();
    this.#slots.clear();
    this.#candidates.clear();
    this.heldBytes = 0;
  }

  #slotOf(key: Uint8Array, hash: number): Slot | null {
    if (this.#slots.size === 0) return null;
    const slot = this.#slots.get(placeOf(hash));
    return slot !== undefined && slot.hash === (hash | 0) && equalBytes(slot.key, key) ? slot : null;
  }

  #admit(key: Uint8Array, hash: number, record: DecodedRecord): Slot | null {
    const place = placeOf(hash);
    if (this.#candidates.get(place) !== (hash | 0)) {
      this.#candidates.set(place, hash | 0);
      return null;
    }
    const displaced = this.#slots.get(place);
    if (displaced === undefined && this.heldBytes > this.#bytesMax) return null;
    if (displaced !== undefined) this.#remove(displaced);
    const slot = {
      key: new Uint8Array(key),
      hash: hash | 0,
      record,
      index: CLEAN,
      before: null,
      beforeIndex: CLEAN,
      heldBytes: 0,
    };
    this.#slots.set(place, slot);
    return slot;
  }

  #hold(slot: Slot, record: DecodedRecord): void {
    record.detach();
    const heldBytes = SLOT_BYTES + slot.key.length + record.heldBytes;
    this.heldBytes += heldBytes - slot.heldBytes;
    slot.heldBytes = heldBytes;
    slot.record = record;
  }

  #remove(slot: Slot): void {
    if (slot.index !== CLEAN) sometimes('a changed record leaves the cache');
    this.#clean(slot);
    this.#slots.delete(placeOf(slot.hash));
    this.heldBytes -= slot.heldBytes;
  }

  #clean(slot: Slot): void {
    const host = this.#host;
    const { key, record, index, before } = slot;
    if (index === CLEAN) return;
    if (before !== null && index === host.appliedIndex)
      host.writeBack(key, before.lendBytes(), slot.beforeIndex);
    host.writeBack(key, record.lendBytes(), index);
    slot.index = CLEAN;
    slot.before = null;
  }
}

function placeOf(hash: number): number {
  return hash & (SLOTS.value - 1);
}
