/**
 * An ordered overlay of uncommitted writes. Reads see the draft's writes first, then its base.
 *
 * A transaction commits its draft or drops it. A script runs on a fork of the state machine whose whole store is a draft.
 */

import { assert } from '../../base/assert.ts';
import { settleLayout } from '../../base/object_layout.ts';
import { size } from '../../base/sizes.ts';
import { bytesOfText } from '../../codec/byte_text.ts';
import { compareBytes } from '../../codec/bytes.ts';
import { crc32 } from '../../codec/crc32.ts';
import { slabCopy } from '../../codec/slab.ts';
import type { Index } from '../../log/entry.ts';
import { hashKey } from '../../lsm/bloom_filter.ts';
import { type ByHandle, DecodedRecord, type Handle, shortHash } from '../../lsm/decoded_record.ts';
import { type AnyValue, LargeValue, wholeOf } from '../../lsm/large_value.ts';
import { KeyMap } from '../records/key_map.ts';
import type {
  Cells,
  IteratorRange,
  KeyValueIterator,
  KeyValueStore,
  StoreView,
} from '../records/key_value_store.ts';
import { DecodedValue } from '../records/stored_value.ts';
import { recordCost, UNREPORTED_COST } from '../slices.ts';
import { DONE, finish, type Work } from '../work.ts';
import { type Change, type ChangeTree, withItem } from './change_tree.ts';
import { DraftIterator } from './draft_iterator.ts';
import { type DeletedRanges, isHidden, rangeContaining, withRange } from './draft_ranges.ts';

/** Beyond this many keys a fork sorts its writes unasked, so that a scan after many writes causes no long pause. */
const FORK_UNSORTED_MAX = size('fork-unsorted-keys', 1024, 2);
/** After this many bytes a draft stops copying into the shared slab, where each live record keeps many dead ones in memory. */
const SLAB_BYTES_MAX = size('draft-slab-bytes', 16 * 1024 * 1024, 256);

/** A draft with more keys encodes short values that are not resident, which then take a third of the memory. */
const DECODED_KEYS_MAX = size('draft-decoded-keys', 1024, 6);
const SHORT_VALUE_BYTES = 256;
/** What a change counts as, in addition to its key and value. */
const CHANGE_BYTES = 128;
/** Committing this much takes about as long as a short command may. */
const SHORT_DRAFT_BYTES = size('short-draft-bytes', 16 * 1024, 200);

const EMPTY = new Uint8Array(0);
const NO_RANGES: DeletedRanges = [];

class Write implements Change {
  /** Null if it came by its handle, and goes to the base that way. */
  readonly givenKey: Uint8Array | null;
  readonly handle: Handle | null;
  readonly value: AnyValue | null;
  readonly sequence: number;
  /** What it counts as. A large value stays in the base. */
  readonly bytes: number;
  #key: Uint8Array | null;

  constructor(key: Uint8Array | null, handle: Handle | null, value: AnyValue | null, sequence: number) {
    this.givenKey = key;
    this.handle = handle;
    this.value = value;
    this.sequence = sequence;
    this.bytes =
      CHANGE_BYTES +
      (key?.length ?? handle?.name.length ?? 0) +
      (value === null || value instanceof LargeValue ? 0 : value.length);
    this.#key = key;
  }

  get key(): Uint8Array {
    this.#key ??= bytesOfText(this.handle?.name ?? '');
    return this.#key;
  }
}

export class Draft implements KeyValueStore, ByHandle {
  readonly byHandle: ByHandle = this;
  appliedIndex: Index = 0;
  /** The size of all changes, and of those that no later one has replaced. */
  writtenBytes = 0;
  heldBytes = 0;
  /** One of its values is read from the base, so it is valid only until that changes. */
  hasLargeValue = false;
  #base: Cells;
  #baseByHandle: ByHandle | undefined;
  /** The latest change of each key, in the order of the keys' first writes. */
  readonly #changes = new KeyMap<Write>();
  /** The same changes in key order. Undefined until an iterator needs them, since most transactions use none. */
  #sorted: ChangeTree | undefined;
  /** The changes that `#sorted` lacks, oldest first. Sorting them can cost more than the writes, so it waits for an iterator. */
  #unsorted: Change[] = [];
  #unsortedMax = Number.POSITIVE_INFINITY;
  #deleted = NO_RANGES;
  /** The keys whose put a delete has replaced. */
  #putAndDeleted: KeyMap<{ readonly key: Uint8Array }> | null = null;
  #sequence = 0;
  #checksum = 0;

  constructor(base: Cells) {
    this.#base = base;
    this.#baseByHandle = base.byHandle;
  }

  /** A draft of a whole store. */
  static fork(store: KeyValueStore): Draft {
    const draft = new Draft(store);
    draft.appliedIndex = store.appliedIndex;
    draft.#unsortedMax = FORK_UNSORTED_MAX.value;
    return draft;
  }

  get isOutdated(): boolean {
    return this.#base.isOutdated === true;
  }

  get logged(): StoreView | undefined {
    return this.#base.logged;
  }

  beginEntry(index: Index): void {
    this.appliedIndex = index;
  }

  get(key: Uint8Array): Uint8Array | null {
    const value = this.peek(key);
    return value === null ? null : wholeOf(value);
  }

  peek(key: Uint8Array, hash = hashKey(key)): AnyValue | null {
    const at = this.#changes.positionOf(key, shortHash(hash));
    if (at >= 0) return this.#valueOf(this.#changes.items[at]);
    return this.#deleted.length === 0 || rangeContaining(this.#deleted, key) === null
      ? this.#base.peek(key, hash)
      : null;
  }

  has(key: Uint8Array): boolean {
    return this.peek(key) !== null;
  }

  put(key: Uint8Array, value: AnyValue): void {
    if (
      this.#changes.items.length >= DECODED_KEYS_MAX.value &&
      value instanceof DecodedValue &&
      isColdAndShort(value)
    )
      this.#write(key, this.#copy(value.lendBytes()));
    else if (value instanceof DecodedRecord) this.#write(key, value, value.handle);
    else if (value instanceof LargeValue) this.#write(key, this.#readingFromBase(key.slice(), value));
    else this.#write(key, this.#copy(value));
  }

  keep(key: Uint8Array, record: DecodedRecord): void {
    if (this.#changes.get(key) === undefined) this.#base.keep?.(key, record);
  }

  get hasResidentSet(): boolean {
    return this.#baseByHandle?.hasResidentSet ?? true;
  }

  peekAt(handle: Handle): DecodedRecord | null {
    if (this.#deleted.length > 0) return null;
    const at = this.#positionAt(handle);
    if (at < 0) return this.#baseByHandle?.peekAt(handle) ?? null;
    const { value } = this.#changes.items[at];
    return value instanceof DecodedRecord ? value : null;
  }

  putAt(handle: Handle, record: DecodedRecord): void {
    record.handle = handle;
    this.#place(new Write(null, handle, record, ++this.#sequence), this.#positionAt(handle), handle.hash);
  }

  #positionAt(handle: Handle): number {
    const at = this.#changes.firstWith(handle.hash);
    if (at < 0 || this.#changes.items[at].handle === handle) return at;
    return this.#changes.positionOf(bytesOfText(handle.name), handle.hash);
  }

  noteChange(checksum: number): void {
    this.#checksum = (this.#checksum + checksum) | 0;
  }

  /** A draft outlives the turn in which a large value can be read. So it reads the tail from its base, which still has it. */
  #readingFromBase(key: Uint8Array, { head, tail }: LargeValue): LargeValue {
    this.hasLargeValue = true;
    return new LargeValue(head, tail, () => {
      const current = this.#base.get(key);
      const isSame = current !== null && crc32(current.subarray(-tail.length)) === tail.crc;
      assert(isSame, 'the base of a draft keeps a large value until the draft replaces it');
      return current;
    });
  }

  delete(key: Uint8Array, order?: 'after-put'): void {
    const before = this.#changes.get(key);
    if (order === 'after-put' || (before !== undefined && before.value !== null)) {
      this.#putAndDeleted ??= new KeyMap();
      this.#putAndDeleted.set({ key: before?.key ?? slabCopy(key) });
    }
    this.#write(key, null);
  }

  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    if (compareBytes(gte, lt) >= 0) return;
    const range = { gte: gte.slice(), lt: lt.slice(), sequence: ++this.#sequence };
    this.#deleted = withRange(this.#deleted, range);
  }

  /** @param base Holds what the old one held when the draft was made. */
  layOver(base: Cells): this {
    this.#base = base;
    this.#baseByHandle = base.byHandle;
    return this;
  }

  /** The draft must not change meanwhile. */
  *prepareIterator(): Work<void> {
    let sorted = this.#sorted ?? null;
    for (const change of this.#toSort()) {
      sorted = withItem(sorted, change);
      yield 2 * recordCost(change.key.length, 0);
    }
    this.#sorted = sorted;
    this.#unsorted = [];
  }

  iterator(range: IteratorRange = {}): KeyValueIterator {
    return new DraftIterator(this.#base.iterator(range), range, this.#sort(), this.#deleted);
  }

  /**
   * Writes the draft to its base: the deleted ranges, then each key once, in the order of its first write. That order must
   * never change, because feeds show it.
   * @param target Holds what the base held when the draft was made.
   */
  *commit(target = this.#base): Work<void> {
    for (const { gte, lt } of this.#deleted) {
      target.deleteRange(gte, lt);
      yield recordCost(gte.length, lt.length);
    }
    target.noteChange?.(this.#checksum);
    let cost = 0;
    for (const change of this.#changes.items) {
      cost += this.#commitChange(change, target);
      if (cost < UNREPORTED_COST.value) continue;
      yield cost;
      cost = 0;
    }
    yield cost;
  }

  /** Like `commit`, but a short draft needs no generator. */
  commitSoon(): Work<void> {
    if (!this.isShort) return this.commit();
    this.commitAtOnce(this.#base);
    return DONE;
  }

  /** Whether `commitAtOnce` may take the place of `commit`. */
  get isShort(): boolean {
    return this.heldBytes <= SHORT_DRAFT_BYTES.value && this.#deleted.length === 0;
  }

  /** Returns the cost. */
  commitAtOnce(target: Cells): number {
    const { items } = this.#changes;
    target.noteChange?.(this.#checksum);
    let cost = 0;
    for (let at = 0; at < items.length; at++) cost += this.#commitChange(items[at], target);
    return cost;
  }

  #commitChange(change: Write, target: Cells): number {
    const { givenKey, handle } = change;
    const value = this.#valueOf(change);
    if (value === null) target.delete(change.key, this.#putAndDeleted?.get(change.key) && 'after-put');
    else if (givenKey === null && handle !== null && target.byHandle !== undefined)
      target.byHandle.putAt(handle, value as DecodedRecord);
    else target.put(change.key, value);
    return recordCost(givenKey?.length ?? 0, change.bytes);
  }

  #valueOf(change: Change): AnyValue | null {
    return this.#deleted.length > 0 && isHidden(change, this.#deleted) ? null : change.value;
  }

  #write(key: Uint8Array, value: AnyValue | null, handle: Handle | null = null): void {
    const hash = handle?.hash ?? shortHash(hashKey(key));
    const at = handle === null ? this.#changes.positionOf(key, hash) : this.#positionAt(handle);
    const ownKey = at < 0 ? this.#copy(key) : this.#changes.items[at].key;
    this.#place(new Write(ownKey, handle, value, ++this.#sequence), at, hash);
  }

  /** @param at The position of the key's last write, or -1. */
  #place(change: Write, at: number, hash: number): void {
    const { items } = this.#changes;
    this.writtenBytes += change.bytes;
    this.heldBytes += at < 0 ? change.bytes : change.bytes - items[at].bytes;
    if (at < 0) this.#changes.add(change, hash);
    else items[at] = change;
    const unsorted = this.#sorted === undefined ? this.#changes.items.length : this.#unsorted.push(change);
    if (unsorted > this.#unsortedMax) this.#sort();
  }

  #copy(bytes: Uint8Array): Uint8Array {
    if (bytes.length === 0) return EMPTY;
    return this.writtenBytes < SLAB_BYTES_MAX.value ? slabCopy(bytes) : new Uint8Array(bytes);
  }

  #sort(): ChangeTree {
    finish(this.prepareIterator());
    return this.#sorted ?? null;
  }

  #toSort(): Iterable<Change> {
    return this.#sorted === undefined ? this.#changes.items : this.#unsorted;
  }
}

settleLayout(() => new Draft({} as Cells));

function isColdAndShort({ handle, length }: DecodedValue): boolean {
  return handle === null && length <= SHORT_VALUE_BYTES;
}
