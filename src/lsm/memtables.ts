/**
 * The memtables of a store: the active one, and the immutable ones that await their flush.
 *
 * Every write belongs to a log entry. An entry never spans two memtables, so a flush covers whole entries. An entry is
 * closed to further writes once its memtable is immutable or a snapshot sees it.
 *
 * The resident set (`resident_set.ts`) lies in front of them. Only lookups of the latest state use it.
 */

import { assert } from '../base/assert.ts';
import { rarely, sometimes, touches } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import { bytesOfText } from '../codec/byte_text.ts';
import { compareBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import { hashKey } from './bloom_filter.ts';
import type { ByHandle, DecodedRecord, Handle } from './decoded_record.ts';
import { EmptyRanges } from './empty_ranges.ts';
import type { ReadValues } from './iterator_range.ts';
import { Memtable } from './memtable.ts';
import { ALL_VISIBLE, RecordKind } from './record.ts';
import type { ResidentBudget } from './resident_budget.ts';
import { ResidentSet } from './resident_set.ts';
import { findInMemtable, type Lookup } from './store_reads.ts';
import type { ValuePlace } from './value_place.ts';

const EMPTY = new Uint8Array(0);
/** A flushed memtable is kept for reuse if the active one is already this full, which means that writes are fast. */
const SPARE_AT = 0.25;
/**
 * Checking that a range is still empty scans at most this many records (about 0.1 ms), and never more than the reader
 * skipped. Otherwise the checks would dominate a scan over many short ranges.
 */
const CHECKED_RECORDS_MAX = size('empty-range-check-records', 4096, 2);
/** How many keys a range deletion is assumed to remove. Nobody counts the real number. */
const DELETED_KEYS = 64;

/** A restart replays every entry since the last flush. So writes that only change resident records fill the memtable too. */
const ABSORBED_BYTES = size('absorbed-write-bytes', 48, 1);

/** A change of a resident record counts as at least this much written, so that a busy store never looks idle. */
const CHANGED_BYTES_MIN = 8;

export interface ImmutableMemtable {
  readonly memtable: Memtable;
  /** The last log index that the tables will cover once this memtable is flushed. */
  readonly coveredIndex: Index;
}

/** A point in time between two writes. */
export interface ReadMoment {
  /** The number of writes before this moment. */
  readonly writes: number;
  /** The active memtable's first free address at this moment. */
  readonly end: number;
}

/** A key range `[from, to)` in which a reader found no live key, and the number of dead keys that it skipped there. */
export interface FoundEmptyRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  readonly keys: number;
}

export class Memtables implements ByHandle {
  readonly hasResidentSet: boolean;
  readonly #residents: ResidentSet;
  readonly #memtableBytes: number;
  #active: Memtable;
  /** A flushed memtable kept for reuse. A new one makes the system zero tens of megabytes. */
  #spare: Memtable | null = null;
  /** The spare is the last memtable that was flushed, so the tables have nothing newer. */
  #isSpareLatest = false;
  readonly #keepsFlushed: boolean;
  /** True if nothing has been written since the last call of `rest`. */
  #isAtRest = false;
  #immutables: ImmutableMemtable[] = [];
  #appliedIndex: Index;
  #closedIndex: Index;
  writtenBytes = 0;
  /** Nobody reads it. See `Memtable.prefetch`. */
  prefetched = 0;
  /** Ranges known to hold no values, and ranges known to hold only expired values. */
  readonly #withoutValues = new EmptyRanges();
  readonly #withoutLive = new EmptyRanges();
  /** Counts the changes that can affect a reader's results. */
  #writes = 0;
  /** The value of `#writes` when the active memtable was started. That memtable holds every later write. */
  #activeSince = 0;

  /** The write count and the active memtable's end address when the latest log entry began. */
  #writesBeforeEntry = 0;
  #endBeforeEntry = 0;
  #isSuspended = false;

  /** @param flushedIndex The last log index that the tables cover. */
  constructor(memtableBytes: number, flushedIndex: Index, budget: ResidentBudget, keepsFlushed = false) {
    this.#keepsFlushed = keepsFlushed;
    this.#memtableBytes = memtableBytes;
    this.hasResidentSet = budget.bytesMax > 0;
    this.#residents = new ResidentSet(budget);
    this.#active = new Memtable(memtableBytes);
    this.#appliedIndex = flushedIndex;
    this.#closedIndex = flushedIndex;
  }

  get appliedIndex(): Index {
    return this.#appliedIndex;
  }

  get waiting(): number {
    return this.#immutables.length;
  }

  get oldest(): ImmutableMemtable | undefined {
    return this.#immutables[0];
  }

  /** The last log index in the immutable memtables, or null if there are none. */
  get coveredIndex(): Index | null {
    return this.#immutables[this.#immutables.length - 1]?.coveredIndex ?? null;
  }

  /** How full the active memtable is. At 1 or more, the next entry starts a new one. */
  get filled(): number {
    return this.unflushedBytes / this.#memtableBytes;
  }

  /** The size of the active memtable, or of the writes that a restart would replay for it if that is more. */
  get unflushedBytes(): number {
    const { usedBytes, unwrittenBytes } = this.#active;
    return usedBytes + Math.max(0, ABSORBED_BYTES.value * this.#residents.absorbed - unwrittenBytes);
  }

  /** Call it before somebody reads versions other than by `find`. */
  prepareReader(): void {
    this.#residents.separateEntry();
  }

  list(): Memtable[] {
    this.prepareReader();
    const memtables = [this.#active];
    for (let at = this.#immutables.length - 1; at >= 0; at--) memtables.push(this.#immutables[at].memtable);
    return memtables;
  }

  /** Begins a log entry. Returns true if the active memtable was full and has become immutable. */
  begin(index: Index): boolean {
    if (index <= this.#appliedIndex || this.#isSuspended) {
      assert(false, 'entries are applied in order, each once', { index, applied: this.#appliedIndex });
    }
    this.#residents.endEntry();
    const isFull = this.filled >= 1 && !this.#active.isEmpty;
    if (isFull) this.rotate();
    this.#appliedIndex = index;
    this.#isAtRest = false;
    this.#writesBeforeEntry = this.#writes;
    this.#endBeforeEntry = this.#active.end;
    return isFull;
  }

  /** The highest sequence number that readers see. */
  get visible(): Index {
    return this.#isSuspended ? this.#appliedIndex : ALL_VISIBLE;
  }

  suspend(): void {
    assert(!this.#isSuspended && this.#appliedIndex > this.#closedIndex, 'only an open entry is suspended');
    this.#residents.separateEntry();
    this.#isSuspended = true;
    this.#appliedIndex--;
  }

  resume(): void {
    assert(this.#isSuspended, 'only a suspended entry is resumed');
    this.#isSuspended = false;
    this.#appliedIndex++;
  }

  /** Rolls back the current entry. */
  abandon(): void {
    const index = this.#appliedIndex;
    assert(index > this.#closedIndex, 'only an open entry is rolled back', { index });
    this.#residents.invalidate();
    this.#active.removeEntry(index);
    this.#appliedIndex = index - 1;
    this.#forgetEmpty();
  }

  moment(): ReadMoment {
    this.prepareReader();
    if (this.#isSuspended) return { writes: this.#writesBeforeEntry, end: this.#endBeforeEntry };
    return { writes: this.#writes, end: this.#active.end };
  }

  /** The key ranges known to hold no values. If `of` is `live`, also those that hold only expired values. */
  emptyRanges(of: ReadValues): EmptyRanges {
    return of === 'live' ? this.#withoutLive : this.#withoutValues;
  }

  /** Records a range that a reader found empty at the given moment, unless a value has been written into it since. */
  noteEmpty({ from, to, keys }: FoundEmptyRange, { writes, end }: ReadMoment, of: ReadValues): void {
    if (writes < this.#activeSince) return;
    const checkedMax = Math.min(CHECKED_RECORDS_MAX.value, keys);
    if (writes < this.#writes && this.#active.mayHaveNewValue(end, from, to, checkedMax)) return;
    sometimes('a range without values is remembered');
    // Earlier readers may still see values that have expired since, so the range applies only from now on.
    if (of === 'live') this.#withoutLive.add(from, to, ++this.#writes, keys);
    else this.#withoutValues.add(from, to, writes, keys);
  }

  /** Call when a repair has changed the tables' contents. */
  onRepaired(): void {
    this.#isSpareLatest = false;
    this.#residents.invalidate();
    this.#forgetEmpty();
  }

  /** Call when deleted keys may have reappeared. Discards all known empty ranges, and the findings of open iterators. */
  #forgetEmpty(): void {
    this.#withoutValues.clear();
    this.#withoutLive.clear();
    this.#activeSince = ++this.#writes;
  }

  put(key: Uint8Array, value: Uint8Array, kind: RecordKind = RecordKind.Put): void {
    this.#assertEntryIsOpen();
    const hash = hashKey(key);
    this.#residents.evict(key, hash);
    this.#notePut(key);
    this.#add(key, kind, value, hash);
  }

  putDecoded(key: Uint8Array, record: DecodedRecord): void {
    this.#assertEntryIsOpen();
    this.#notePut(key);
    if (record.handle !== null && this.#replace(record.handle, record)) return;
    const hash = hashKey(key);
    if (this.#residents.put(key, hash, record, this.#active, this.#appliedIndex))
      this.writtenBytes += key.length + record.length;
    else this.#add(key, RecordKind.Put, record.lendBytes(), hash);
  }

  peekAt(handle: Handle): DecodedRecord | null {
    return this.#isSuspended ? null : this.#residents.at(handle);
  }

  /** Only for records that never expire. If one is resident, it lies in no empty range. */
  putAt(handle: Handle, record: DecodedRecord): void {
    this.#assertEntryIsOpen();
    if (!this.#replace(handle, record)) this.putDecoded(bytesOfText(handle.name), record);
  }

  #replace(handle: Handle, record: DecodedRecord): boolean {
    const active = this.#active;
    const before = active.unwrittenBytes;
    if (!this.#residents.putAt(handle, record, active, this.#appliedIndex)) return false;
    this.writtenBytes += Math.max(CHANGED_BYTES_MIN, active.unwrittenBytes - before);
    return true;
  }

  /** Offers the resident set the decoded form of a key's latest value. */
  keep(key: Uint8Array, record: DecodedRecord): void {
    if (!this.#isSuspended) this.#residents.keep(key, hashKey(key), record);
  }

  /** The key's latest value, if it is resident. */
  cached(key: Uint8Array, hash: number): DecodedRecord | null {
    return this.#isSuspended ? null : this.#residents.get(key, hash);
  }

  #add(key: Uint8Array, kind: RecordKind, value: Uint8Array, hash: number): void {
    touches(key.length + value.length);
    this.writtenBytes += key.length + value.length;
    this.#active.add(key, this.#appliedIndex, kind, value, hash);
  }

  #notePut(key: Uint8Array): void {
    this.#writes++;
    if (!this.#withoutValues.isEmpty) this.#withoutValues.cutAt(key);
    if (!this.#withoutLive.isEmpty) this.#withoutLive.cutAt(key);
  }

  delete(key: Uint8Array): void {
    this.#assertEntryIsOpen();
    const hash = hashKey(key);
    this.#residents.evict(key, hash);
    touches(key.length);
    this.writtenBytes += key.length;
    this.#writes++;
    this.#active.add(key, this.#appliedIndex, RecordKind.Tombstone, EMPTY, hash);
  }

  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    this.#assertEntryIsOpen();
    if (compareBytes(gte, lt) >= 0) return;
    this.#residents.invalidate();
    this.#active.addRange(gte, lt, this.#appliedIndex);
    this.#writes++;
    this.#withoutValues.add(gte, lt, this.#writes, DELETED_KEYS);
    this.#withoutLive.add(gte, lt, this.#writes, DELETED_KEYS);
  }

  /** Looks the key up in the memtables, newest first. */
  find(key: Uint8Array, visible: Index, place: ValuePlace, hash = hashKey(key)): Lookup {
    const found = findInMemtable(this.#active, key, visible, place, hash);
    if (found !== 'nothing') return found;
    for (let at = this.#immutables.length - 1; at >= 0; at--) {
      const older = findInMemtable(this.#immutables[at].memtable, key, visible, place, hash);
      if (older !== 'nothing') return older;
    }
    return 'nothing';
  }

  /** Goes on where `find` has found nothing. The next entry may overwrite the value's bytes. */
  findFlushed(key: Uint8Array, place: ValuePlace, hash: number): Lookup {
    const spare = this.#isSpareLatest ? this.#spare : null;
    return spare === null ? 'nothing' : findInMemtable(spare, key, this.visible, place, hash);
  }

  /** See `Store.prefetch`. */
  prefetch(hashes: readonly number[]): void {
    this.prefetched = this.#active.prefetch(hashes);
  }

  /** The store is closed. */
  releaseResidents(): void {
    this.#residents.clear();
  }

  /** Closes all applied entries to further writes. */
  close(): void {
    this.#residents.separateEntry();
    this.#active.seal();
    this.#closedIndex = this.#appliedIndex;
  }

  /** Makes the active memtable immutable and starts a new one. */
  rotate(): void {
    assert(!this.#isSuspended, 'a flush covers whole entries');
    this.#residents.absorbed = 0;
    this.close();
    this.#immutables.push({ memtable: this.#active, coveredIndex: this.#appliedIndex });
    if (this.#spare !== null) sometimes('a memtable is used again');
    this.#spare?.clear();
    this.#active = this.#spare ?? new Memtable(this.#memtableBytes);
    this.#spare = null;
    this.#activeSince = ++this.#writes;
  }

  /** Writes have paused: frees the spare memtable, and keeps none until the next entry. */
  rest(): void {
    if (this.#spare !== null) rarely('a memtable that was kept is let go');
    this.#spare = null;
    this.#isAtRest = true;
  }

  /**
   * Drops the oldest memtable after its flush. It becomes the spare only under load, so an idle store keeps no extra memory.
   */
  retireOldest(): void {
    const flushed = this.#immutables.shift();
    this.#isSpareLatest = false;
    if (flushed === undefined || this.#isAtRest || (this.filled < SPARE_AT && !this.#keepsFlushed)) return;
    const { memtable } = flushed;
    if (!memtable.isReusable) {
      rarely('a memtable that was flushed is still read, or has grown');
      return;
    }
    this.#spare = memtable;
    this.#isSpareLatest = true;
  }

  /** Drops all memtables, because the tables now hold the whole state as of `index`. */
  replaceAll(index: Index): void {
    this.#residents.clear();
    this.#forgetEmpty();
    this.#active = new Memtable(this.#memtableBytes);
    this.#immutables = [];
    this.#isSpareLatest = false;
    this.#residents.absorbed = 0;
    this.#appliedIndex = index;
    this.#closedIndex = index;
  }

  /** A write to an entry that is already being flushed would be lost in a crash, because replay starts after that entry. */
  #assertEntryIsOpen(): void {
    if (this.#appliedIndex <= this.#closedIndex || this.#isSuspended) {
      assert(false, 'an entry is written before it is flushed', { index: this.#appliedIndex });
    }
  }
}
