/**
 * An ordered overlay of uncommitted writes. Reads see the draft's writes first, then its base.
 *
 * A transaction commits its draft or drops it. A script runs on a fork of the state machine whose whole store is a draft.
 */

import { assert } from '../../base/assert.ts';
import { size } from '../../base/sizes.ts';
import { compareBytes } from '../../codec/bytes.ts';
import { crc32 } from '../../codec/crc32.ts';
import { slabCopy } from '../../codec/slab.ts';
import type { Index } from '../../log/entry.ts';
import { DecodedRecord } from '../../lsm/decoded_record.ts';
import { type AnyValue, LargeValue, wholeOf } from '../../lsm/large_value.ts';
import { KeyMap } from '../records/key_map.ts';
import type { Cells, IteratorRange, KeyValueIterator, KeyValueStore } from '../records/key_value_store.ts';
import { recordCost, UNREPORTED_COST } from '../slices.ts';
import { finish, type Work } from '../work.ts';
import { type Change, type ChangeTree, withItem } from './change_tree.ts';
import { DraftIterator } from './draft_iterator.ts';
import { type DeletedRanges, isHidden, rangeContaining, withRange } from './draft_ranges.ts';

/** Beyond this many keys a fork sorts its writes unasked, so that a scan after many writes causes no long pause. */
const FORK_UNSORTED_MAX = size('fork-unsorted-keys', 1024, 2);
/** After this many bytes a draft stops copying into the shared slab, where each live record keeps many dead ones in memory. */
const SLAB_BYTES_MAX = size('draft-slab-bytes', 16 * 1024 * 1024, 256);
/** Each decoded record may keep a slab alive, so a draft detaches those after its first writes. */
const ATTACHED_RECORDS_MAX = size('draft-attached-records', 32, 1);
/** A draft with more keys encodes its records, which then take a third of the memory. Digests depend on it: never change it. */
const DECODED_KEYS_MAX = size('draft-decoded-keys', 1024, 6);
/** What a change counts as, in addition to its key and value. */
const CHANGE_BYTES = 128;

export class Draft implements KeyValueStore {
  appliedIndex: Index = 0;
  /** The size of all changes, and of those that no later one has replaced. */
  writtenBytes = 0;
  heldBytes = 0;
  /** One of its values is read from the base, so it is valid only until that changes. */
  hasLargeValue = false;
  readonly #base: Cells;
  /** The latest change of each key, in the order of the keys' first writes. */
  readonly #changes = new KeyMap<Change>();
  /** The same changes in key order. Undefined until an iterator needs them, since most transactions use none. */
  #sorted: ChangeTree | undefined;
  /** The changes that `#sorted` lacks, oldest first. Sorting them can cost more than the writes, so it waits for an iterator. */
  #unsorted: Change[] = [];
  #unsortedMax = Number.POSITIVE_INFINITY;
  #deleted: DeletedRanges = [];
  /** The keys whose put a delete has replaced. */
  #putAndDeleted: KeyMap<{ readonly key: Uint8Array }> | null = null;
  #events: Uint8Array[] | null = null;
  #sequence = 0;

  constructor(base: Cells) {
    this.#base = base;
  }

  /** A draft of a whole store. */
  static fork(store: KeyValueStore): Draft {
    const draft = new Draft(store);
    draft.appliedIndex = store.appliedIndex;
    draft.#unsortedMax = FORK_UNSORTED_MAX.value;
    return draft;
  }

  beginEntry(index: Index): void {
    this.appliedIndex = index;
  }

  get(key: Uint8Array): Uint8Array | null {
    const value = this.peek(key);
    return value === null ? null : wholeOf(value);
  }

  peek(key: Uint8Array): AnyValue | null {
    const change = this.#changes.get(key);
    if (change !== undefined) return this.#valueOf(change);
    return rangeContaining(this.#deleted, key) === null ? this.#base.peek(key) : null;
  }

  has(key: Uint8Array): boolean {
    return this.peek(key) !== null;
  }

  put(key: Uint8Array, value: AnyValue): void {
    if (value instanceof DecodedRecord) this.#write(key, this.#kept(value));
    else if (value instanceof LargeValue) this.#write(key, this.#readingFromBase(key.slice(), value));
    else this.#write(key, this.#copy(value));
  }

  #kept(record: DecodedRecord): AnyValue {
    if (this.#changes.items.length >= DECODED_KEYS_MAX.value) return this.#copy(record.lendBytes());
    if (this.#sequence >= ATTACHED_RECORDS_MAX.value) record.detach();
    return record;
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

  notify(event: Uint8Array): void {
    this.#events ??= [];
    this.#events.push(event);
  }

  dropEvents(): void {
    this.#events = null;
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
   * never change, because feeds show it and replicas compare digests of it.
   * @param target Holds what the base held when the draft was made.
   */
  *commit(target = this.#base): Work<void> {
    for (const { gte, lt } of this.#deleted) {
      target.deleteRange(gte, lt);
      yield recordCost(gte.length, lt.length);
    }
    let cost = 0;
    for (const change of this.#changes.items) {
      const { key } = change;
      const value = this.#valueOf(change);
      if (value === null) target.delete(key, this.#putAndDeleted?.get(key) && 'after-put');
      else target.put(key, value);
      cost += recordCost(key.length, value?.length ?? 0);
      if (cost < UNREPORTED_COST.value) continue;
      yield cost;
      cost = 0;
    }
    yield cost;
    if (this.#events !== null) yield* sendEvents(this.#events, target);
  }

  #valueOf(change: Change): AnyValue | null {
    return isHidden(change, this.#deleted) ? null : change.value;
  }

  #write(key: Uint8Array, value: AnyValue | null): void {
    const change = { key: this.#copy(key), value, sequence: ++this.#sequence };
    const replaced = this.#changes.set(change);
    const bytes = bytesOf(change);
    this.writtenBytes += bytes;
    this.heldBytes += replaced === undefined ? bytes : bytes - bytesOf(replaced);
    const unsorted = this.#sorted === undefined ? this.#changes.items.length : this.#unsorted.push(change);
    if (unsorted > this.#unsortedMax) this.#sort();
  }

  #copy(bytes: Uint8Array): Uint8Array {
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

function* sendEvents(events: readonly Uint8Array[], target: Cells): Work<void> {
  for (const event of events) {
    target.notify?.(event);
    yield recordCost(0, event.length) / 4;
  }
}

/** A large value stays in the base. */
function bytesOf({ key, value }: Change): number {
  return CHANGE_BYTES + key.length + (value === null || value instanceof LargeValue ? 0 : value.length);
}
