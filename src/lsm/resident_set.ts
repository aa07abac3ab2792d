/**
 * The hot records of a store, as the objects that commands work with (`decoded_record.ts`). One lookup finds a key's latest
 * value, and a write replaces it without encoding it.
 *
 * The first write of a record adds a **placeholder** to the memtable: a version with a key and an index, but no bytes. Later
 * writes only move that version on to their index. The memtable has the record encoded when somebody reads the placeholder,
 * and before a flush. So iterators, snapshots and flushes see resident changes without knowing of them.
 *
 * A version that a reader may still need is never moved on. The next write adds a new one, so a view costs one copy of each
 * record that changes under it. The undo list holds what the current entry has replaced. It becomes versions of its own
 * if somebody needs the state before the entry after all.
 */

import { assert } from '../base/assert.ts';
import { sometimes } from '../base/rare.ts';
import { type ByteText, bytesOfText, byteTextOf, compareText } from '../codec/byte_text.ts';
import type { Index } from '../log/entry.ts';
import type { DecodedRecord } from './decoded_record.ts';
import { type Handle, shortHash } from './decoded_record.ts';
import type { Memtable, UnwrittenValue } from './memtable.ts';
import type { Budgeted, ResidentBudget } from './resident_budget.ts';

/** The memory of a `Resident` and its places in the map and the ring, without its key and record. */
const RESIDENT_BYTES = 200;

/** Trees keep the handles of evicted records, which must not keep those records alive. */
const EVICTED: DecodedRecord = {
  handle: null,
  length: 0,
  heldBytes: 0,
  changeCost: 0,
  lendBytes: () => new Uint8Array(0),
};

/** A record of an earlier epoch may be outdated. It is evicted when it is next met. */
interface Epoch {
  readonly set: ResidentSet;
}

class Resident implements Handle, Budgeted, UnwrittenValue {
  /** Null once it is evicted. */
  epoch: Epoch | null;
  record: DecodedRecord;
  isUsed = false;
  /** The memtable that has its placeholder, at `node`. Null while the store has its bytes. */
  memtable: Memtable | null = null;
  node = 0;
  /** The entry that wrote `record`, if it has a placeholder. */
  index: Index = 0;
  /** The unwritten version that the current entry has replaced. */
  before: DecodedRecord | null = null;
  beforeIndex: Index = 0;
  heldBytes = 0;
  /** The part of `heldBytes` that is not the record's. */
  readonly keyBytes: number;
  place = 0;
  readonly name: ByteText;
  readonly hash: number;

  constructor(name: ByteText, hash: number, epoch: Epoch, record: DecodedRecord) {
    this.name = name;
    this.keyBytes = RESIDENT_BYTES + name.length;
    this.hash = hash;
    this.epoch = epoch;
    this.record = record;
  }

  takeBytes(): Uint8Array {
    assert(this.before === null, 'the version before the current entry is written back first');
    this.memtable = null;
    return this.record.lendBytes();
  }

  /** Makes the placeholder stand for another version. */
  replace(memtable: Memtable, record: DecodedRecord, index: Index): void {
    memtable.unwrittenBytes += record.length - this.record.length;
    this.record = record;
    this.index = index;
  }

  /** Writes the last version back, and adds a placeholder for a new one. */
  addVersion(memtable: Memtable, record: DecodedRecord, index: Index): void {
    this.writeBack();
    this.record = record;
    this.index = index;
    this.memtable = memtable;
    this.node = memtable.addPlaceholder(bytesOfText(this.name), this, record.length);
  }

  /** Gives the version before the current entry its place in the memtable. */
  separate(): void {
    const { memtable, before, record, index } = this;
    if (memtable === null || before === null) return;
    sometimes('a replaced resident record is needed again');
    this.before = null;
    this.replace(memtable, before, this.beforeIndex);
    this.addVersion(memtable, record, index);
  }

  writeBack(): void {
    this.separate();
    this.memtable?.writeBack(this.node);
  }

  evict(): void {
    if (this.memtable !== null) sometimes('a changed record is evicted');
    this.writeBack();
    this.epoch?.set.forget(this);
    this.epoch = null;
    this.record = EVICTED;
  }
}

export class ResidentSet {
  /** The `changeCost` of the writes that have replaced an unwritten record. The owner resets it. */
  absorbed = 0;
  readonly #budget: ResidentBudget;
  /** By `shortHash`. Of two keys with the same, only one is resident. */
  readonly #residents = new Map<number, Resident>();
  /** The records that got a `before` in the current entry. */
  readonly #undo: Resident[] = [];
  #epoch: Epoch = { set: this };

  constructor(budget: ResidentBudget) {
    this.#budget = budget;
  }

  get(key: Uint8Array, hash: number): DecodedRecord | null {
    return this.#find(key, hash)?.record ?? null;
  }

  at(handle: Handle): DecodedRecord | null {
    if (!this.#isCurrent(handle)) return null;
    handle.isUsed = true;
    return handle.record;
  }

  /** Takes a write of the entry `index`. Returns false if the caller must write the record to the active memtable. */
  put(key: Uint8Array, hash: number, record: DecodedRecord, active: Memtable, index: Index): boolean {
    const resident = this.#find(key, hash);
    // Writes are counted apart from reads, since one command often does both.
    if (resident === null && !this.#budget.admits(shortHash(hash + 1))) return false;
    return this.putAt(resident ?? this.#add(key, hash, record), record, active, index);
  }

  /** Like `put`. It also returns false if the handle is outdated. */
  putAt(handle: Handle, record: DecodedRecord, active: Memtable, index: Index): boolean {
    if (!this.#isCurrent(handle)) return false;
    const heldBytes = handle.keyBytes + record.heldBytes;
    if (!this.#budget.fits(heldBytes)) {
      handle.evict();
      return false;
    }
    record.handle = handle;
    if (handle.memtable !== active || active.isSeen(handle.node)) handle.addVersion(active, record, index);
    else {
      if (handle.index < index) this.#remember(handle);
      handle.replace(active, record, index);
    }
    if (heldBytes !== handle.heldBytes) this.#budget.resize(handle, heldBytes);
    return true;
  }

  /** Offers the key's latest value, which the store has. */
  keep(key: Uint8Array, hash: number, record: DecodedRecord): void {
    if (!this.#budget.admits(shortHash(hash)) || this.#find(key, hash) !== null) return;
    const heldBytes = RESIDENT_BYTES + key.length + record.heldBytes;
    if (this.#budget.fits(heldBytes)) this.#budget.resize(this.#add(key, hash, record), heldBytes);
  }

  /** Call it before the memtable gets another write of the key. */
  evict(key: Uint8Array, hash: number): void {
    this.#find(key, hash)?.evict();
  }

  /** Nobody can ask for the state before the last entry any more. */
  endEntry(): void {
    for (let last = this.#undo.pop(); last !== undefined; last = this.#undo.pop()) last.before = null;
  }

  /** Afterwards the memtable has the state before the current entry too, and may write any record back. */
  separateEntry(): void {
    for (let last = this.#undo.pop(); last !== undefined; last = this.#undo.pop()) last.separate();
  }

  /** Call it before keys change in another way than by their own writes. Its time does not grow with the set. */
  invalidate(): void {
    this.separateEntry();
    this.#epoch = { set: this };
  }

  /** Gives all memory back to the budget. A reader that holds a memtable can still read its placeholders. */
  clear(): void {
    this.endEntry();
    for (const resident of this.#residents.values()) this.#budget.remove(resident);
    this.#residents.clear();
    this.#epoch = { set: this };
  }

  /** Only for `Resident`. */
  forget(resident: Resident): void {
    this.#residents.delete(resident.hash);
    this.#budget.remove(resident);
  }

  #isCurrent(handle: Handle): handle is Resident {
    return (handle as Resident).epoch === this.#epoch;
  }

  #remember(resident: Resident): void {
    sometimes('a resident record is changed again');
    this.absorbed += resident.record.changeCost;
    resident.before = resident.record;
    resident.beforeIndex = resident.index;
    this.#undo.push(resident);
  }

  #find(key: Uint8Array, hash: number): Resident | null {
    const resident = this.#residents.size === 0 ? undefined : this.#residents.get(shortHash(hash));
    if (resident === undefined || compareText(resident.name, 0, resident.name.length, key) !== 0) return null;
    resident.isUsed = true;
    if (resident.epoch === this.#epoch) return resident;
    resident.evict();
    return null;
  }

  #add(key: Uint8Array, hash: number, record: DecodedRecord): Resident {
    const resident = new Resident(byteTextOf(key), shortHash(hash), this.#epoch, record);
    record.handle = resident;
    this.#residents.get(resident.hash)?.evict();
    this.#residents.set(resident.hash, resident);
    this.#budget.add(resident);
    return resident;
  }
}
