/**
 * Iterates over live keys in either direction, as of one moment. Later writes, flushes and compactions do not affect it.
 *
 * Forwards, it merges the sources version by version, and each key's first visible version decides. Backwards, each source
 * is on the newest version of its last key before the iterator's position. The highest of these keys comes next, and the
 * newest source with a visible version of it decides.
 */
import { assert } from '../base/assert.ts';
import { size } from '../base/sizes.ts';
import { compareBytes } from '../codec/bytes.ts';
import { slabBytes } from '../codec/slab.ts';
import type { Index } from '../log/entry.ts';
import type { DeadRun } from './dead_run.ts';
import { boundsOf, higher, type IteratorRange, lower } from './iterator_range.ts';
import { LargeValue, type ValueOrLarge, wholeOf } from './large_value.ts';
import { MergeCursor } from './merge_cursor.ts';
import { randomKey } from './random_key.ts';
import { RecordKind, type TwoWayCursor } from './record.ts';
import { type IteratorSources, readReferenced } from './store_reads.ts';
import { keyAfter } from './table_format.ts';
import { ValuePlace } from './value_place.ts';
import { decodeReference } from './value_reference.ts';

/**
 * - `before`: the cursors are at the next candidate, or are not positioned yet.
 * - `on`: at the key returned last.
 * - `end`: there are no more keys.
 * - `failed`: every further move rethrows the error, because continuing would silently skip keys.
 */
type State = 'before' | 'on' | 'end' | 'failed' | 'closed';

const EMPTY = new Uint8Array(0);
const weighed = new ValuePlace();
/** After skipping this many versions of one key, the iterator seeks past the rest. */
const VERSIONS_SKIPPED_MAX = size('iterator-versions-before-seek', 8, 2);
/** For up to this many bytes, copying in a loop is faster than calling `set`. */
const LOOP_BYTES_MAX = 24;
/** Towards the limit of `nextWithin`, this many bytes count as one more record, since long records cost more to read. */
const BYTES_PER_RECORD = 4096;

export class StoreIterator {
  readonly #sources: IteratorSources;
  readonly #merged: MergeCursor;
  readonly #low: Uint8Array | null;
  readonly #end: Uint8Array | null;
  readonly #isReverse: boolean;
  readonly #onClose: () => void;
  /** Null if skipped ranges are not recorded. */
  readonly #dead: DeadRun | null;
  /** The records examined so far, live or dead. */
  records = 0;
  /** The bytes of long records examined, and of blocks read by `seek`. */
  bytes = 0;
  #left: number;
  #state: State = 'before';
  /** False until the first seek of the cursors. */
  #isPlaced = false;
  #failure: unknown = null;
  /** A copy of the last key examined. The cursors move on while its older versions are skipped. */
  #key = slabBytes(64);
  /** -1 if there is no key yet. */
  #keyLength = -1;
  /** The current value in reverse iteration, where the cursors have already moved on. */
  readonly #value = new ValuePlace();
  /** In reverse iteration, each source's current key, or null at its end. Fetching a key costs more than comparing it. */
  #reverseKeys: (Uint8Array | null)[] = [];
  /** The first `#tieCount` are the sources that are on the highest of those keys, newest first. */
  readonly #ties: number[] = [];
  #tieCount = 0;
  #sequence: Index = 0;
  /** The current record is a reference to a large value. */
  #isReference = false;

  constructor(
    sources: IteratorSources,
    range: IteratorRange,
    onClose: () => void,
    dead: DeadRun | null = null,
  ) {
    const { low, end } = boundsOf(range);
    this.#sources = sources;
    this.#merged = new MergeCursor(sources.cursors);
    this.#low = low;
    this.#end = end;
    this.#isReverse = range.reverse ?? false;
    this.#left = range.limit ?? Number.POSITIVE_INFINITY;
    this.#onClose = onClose;
    this.#dead = dead;
  }

  /**
   * Moves to the next key in the iterator's direction. Returns false at the end and after `close`.
   * @throws CorruptionError, DiskError
   */
  next(): boolean {
    return this.nextWithin(Number.POSITIVE_INFINITY) === 'key';
  }

  /**
   * Like `next`, but in bounded time, since any number of dead records may precede the next key. Examines at most `records`
   * records, and fewer if they are long. Call it again if it returns `more`.
   * @throws CorruptionError, DiskError
   */
  nextWithin(records: number): 'key' | 'end' | 'more' {
    if (this.#state === 'closed' || this.#state === 'end') return 'end';
    if (this.#state === 'failed') throw this.#failure;
    try {
      let found: 'key' | 'end' | 'more' = 'end';
      if (this.#left > 0) found = this.#isReverse ? this.#previousKey(records) : this.#nextKey(records);
      if (found === 'key') {
        this.#state = 'on';
        this.#left--;
      } else if (found === 'more') this.#state = 'before';
      // Remember the end, so that further calls of `next` do not move the cursors.
      else this.#state = 'end';
      return found;
    } catch (error) {
      throw this.#fail(error);
    }
  }

  /** A view, valid until the iterator moves or control returns to the event loop. */
  key(): Uint8Array {
    return this.#key.subarray(0, Math.max(0, this.#keyLength));
  }

  /** @throws CorruptionError, DiskError if the value is large. */
  value(): Uint8Array {
    return wholeOf(this.peek());
  }

  /** Like `value`, but does not read a large value. That can be read until the iterator is closed. */
  peek(): ValueOrLarge {
    const record = this.#isReverse ? this.#value.record : this.#merged.value;
    return this.#isReference ? this.#largeValue(record) : record;
  }

  #largeValue(record: Uint8Array): LargeValue {
    const reference = decodeReference(record);
    const key = this.key().slice();
    return new LargeValue(reference.head, reference.tail, () => {
      this.bytes += reference.tail.length;
      // Copy it, like the blocks of small values, since a cursor's owner may keep it for more than one turn.
      return readReferenced(this.#sources.version, key, reference).slice();
    });
  }

  /** A buffer whose first bytes are the current key. Read-only, and valid until the iterator moves. */
  get keyBuffer(): Uint8Array {
    return this.#key;
  }

  get keyLength(): number {
    return Math.max(0, this.#keyLength);
  }

  placeValue(place: ValuePlace): void {
    if (!this.#isReverse) this.#merged.placeValue(place);
    else place.set(this.#value.bytes, this.#value.start, this.#value.end);
    if (this.#isReference) place.large = this.#largeValue(place.record);
  }

  sequence(): Index {
    return this.#isReverse ? this.#sequence : this.#merged.sequence;
  }

  /**
   * Makes `next` continue at the first live key at or after `key` (in reverse: at or before), within the range. The limit is
   * not reset.
   * @throws CorruptionError, DiskError
   */
  seek(key: Uint8Array): void {
    if (this.#state === 'closed') return;
    if (this.#state === 'failed') throw this.#failure;
    this.#leave();
    try {
      if (this.#isReverse) this.#placeBelow(lower(keyAfter(key), this.#end));
      else this.#placeAt(higher(key, this.#low) ?? EMPTY);
      // Count one block read for each source.
      for (const cursor of this.#sources.cursors) {
        this.bytes += BYTES_PER_RECORD;
        if (cursor.isValid) this.#weigh(cursor, EMPTY);
      }
    } catch (error) {
      throw this.#fail(error);
    }
    this.#isPlaced = true;
    this.#keyLength = -1;
    this.#state = 'before';
  }

  /**
   * Marks the current key as expired, so that this and later `live` iterators skip it like a deleted key. The owner's time
   * must never go back.
   * @throws CorruptionError, DiskError
   */
  leaveOut(): void {
    if (this.#state !== 'on') return;
    this.#left++;
    this.#state = 'before';
    try {
      this.#pass();
    } catch (error) {
      throw this.#fail(error);
    }
  }

  /** See `random_key.ts`. It does not move the iterator. @throws CorruptionError, DiskError */
  randomKey(random: number): Uint8Array | null {
    assert(this.#low !== null && this.#end !== null, 'a key is drawn from a range with both bounds');
    return randomKey(this.#sources, this.#low, this.#end, random);
  }

  /** Releases the pinned tables. Idempotent. */
  close(): void {
    if (this.#state === 'closed') return;
    this.#leave();
    this.#state = 'closed';
    this.#onClose();
  }

  #nextKey(records: number): 'key' | 'end' | 'more' {
    const cursor = this.#merged;
    const { visible } = this.#sources;
    const end = this.#end;
    if (!this.#isPlaced) {
      this.#isPlaced = true;
      this.#placeAt(this.#low ?? EMPTY);
    } else if (this.#state === 'on') {
      this.#leave();
      cursor.next();
    }
    const effortMax = this.#effort + records;
    let versions = 0;
    while (cursor.isValid) {
      const { key } = cursor;
      if (end !== null && compareBytes(key, end) >= 0) break;
      if (this.#effort >= effortMax) return 'more';
      this.records++;
      this.#weigh(cursor, key);
      if (cursor.sequence > visible) cursor.next();
      else if (this.#isAt(key)) {
        if (++versions < VERSIONS_SKIPPED_MAX.value) cursor.next();
        else cursor.seek(keyAfter(this.key()));
      } else {
        versions = 0;
        this.#remember(key);
        if (this.#isLive(cursor, key)) return 'key';
        this.#pass();
      }
    }
    this.#dead?.endWith(this.key());
    return 'end';
  }

  #previousKey(records: number): 'key' | 'end' | 'more' {
    if (!this.#isPlaced) {
      this.#isPlaced = true;
      this.#placeBelow(this.#end);
    } else if (this.#state === 'on') this.#leave();
    const effortMax = this.#effort + records;
    for (;;) {
      const highest = this.#highest();
      if (highest === null || (this.#low !== null && compareBytes(highest, this.#low) < 0)) break;
      if (this.#effort >= effortMax) return 'more';
      this.records++;
      this.#remember(highest);
      if (this.#decide()) return 'key';
      this.#pass();
    }
    this.#dead?.endWith(this.key());
    return 'end';
  }

  /** Skips a dead key, and jumps over any range known to be empty. */
  #pass(): void {
    const dead = this.#dead;
    const target = dead?.add() ? dead.pass(this.key()) : null;
    if (this.#isReverse) {
      // In reverse, the cursors have already moved past the key, so only a jump needs a seek.
      if (target !== null) this.#seekBelow(target);
    } else if (target === null) this.#merged.next();
    else this.#merged.seek(target);
    if (this.#sources.covers.length > 0) this.#skipCovered();
  }

  /** If a range tombstone covers the last key, the older sources jump past its whole range. */
  #skipCovered(): void {
    const { cursors, covers, olderFrom, visible } = this.#sources;
    const key = this.key();
    for (let at = 0; at < covers.length; at++) {
      const fragment = covers[at].fragmentAt(key);
      if (fragment === null || covers[at].coverAt(key, visible) === 0) continue;
      if (!this.#isReverse) this.#merged.skipOlder(olderFrom[at], fragment.lt);
      else {
        for (const cursor of cursors.slice(olderFrom[at]))
          if (cursor.isValid && compareBytes(cursor.key, fragment.gte) >= 0) cursor.seekBelow(fragment.gte);
        this.#noteReverseKeys();
      }
      return;
    }
  }

  /** Called before moving off a live key. That key ends the stretch of dead keys before it, if there was one. */
  #leave(): void {
    if (this.#state === 'on' && this.#dead?.isOpen) this.#dead.end(this.key());
  }

  /** Reverse iteration: returns whether the highest key is live and saves its value. Moves its sources to before that key. */
  #decide(): boolean {
    const { cursors, visible } = this.#sources;
    let isDecided = false;
    let isLive = false;
    for (let tie = 0; tie < this.#tieCount; tie++) {
      const at = this.#ties[tie];
      const cursor = cursors[at];
      const key = this.#reverseKeys[at] ?? EMPTY;
      this.#weigh(cursor, key);
      const isOnNewest = isDecided || cursor.sequence <= visible;
      if (!isDecided && (isOnNewest || this.#findVisible(cursor))) {
        isDecided = true;
        isLive = this.#isLive(cursor, isOnNewest ? key : cursor.key);
        cursor.placeValue(this.#value);
        this.#sequence = cursor.sequence;
      }
      if (isOnNewest) cursor.previous();
      else cursor.seekBelow(this.key());
      this.#reverseKeys[at] = cursor.isValid ? cursor.key : null;
    }
    return isLive;
  }

  /** Moves the cursor to the newest visible version of the current key. Returns false if it has none. */
  #findVisible(cursor: TwoWayCursor): boolean {
    for (; cursor.isValid && this.#isAt(cursor.key); cursor.next())
      if (cursor.sequence <= this.#sources.visible) return true;
    return false;
  }

  get #effort(): number {
    return this.records + Math.floor(this.bytes / BYTES_PER_RECORD);
  }

  #weigh(cursor: Pick<TwoWayCursor, 'placeValue'>, key: Uint8Array): void {
    cursor.placeValue(weighed);
    const bytes = key.length + weighed.end - weighed.start;
    weighed.bytes = EMPTY;
    if (bytes > BYTES_PER_RECORD) this.bytes += bytes;
  }

  /** Also notes the sources that are on that key. */
  #highest(): Uint8Array | null {
    const keys = this.#reverseKeys;
    let highest: Uint8Array | null = null;
    for (let at = 0; at < keys.length; at++) {
      const key = keys[at];
      if (key === null) continue;
      const order: number = highest === null ? 1 : compareBytes(key, highest);
      if (order < 0) continue;
      if (order > 0) this.#tieCount = 0;
      this.#ties[this.#tieCount++] = at;
      highest = key;
    }
    return highest;
  }

  #noteReverseKeys(): void {
    this.#reverseKeys = this.#sources.cursors.map((cursor) => (cursor.isValid ? cursor.key : null));
  }

  #placeAt(low: Uint8Array): void {
    this.#merged.seek(this.#dead?.begin(low) ?? low);
  }

  #placeBelow(end: Uint8Array | null): void {
    if (end !== null) this.#seekBelow(this.#dead?.begin(end) ?? end);
    else {
      for (const cursor of this.#sources.cursors) cursor.seekToLast();
      this.#noteReverseKeys();
    }
  }

  #seekBelow(end: Uint8Array): void {
    for (const cursor of this.#sources.cursors) cursor.seekBelow(end);
    this.#noteReverseKeys();
  }

  /** Decides on a key by its newest visible version, on which the cursor stands. */
  #isLive(cursor: Pick<TwoWayCursor, 'kind' | 'sequence'>, key: Uint8Array): boolean {
    const { kind } = cursor;
    this.#isReference = kind === RecordKind.Reference;
    return kind !== RecordKind.Tombstone && !this.#isCovered(key, cursor.sequence);
  }

  #isCovered(key: Uint8Array, sequence: Index): boolean {
    const { covers, visible } = this.#sources;
    for (const ranges of covers) if (ranges.coverAt(key, visible) > sequence) return true;
    return false;
  }

  #isAt(key: Uint8Array): boolean {
    const length = this.#keyLength;
    if (key.length !== length) return false;
    // Compare from the end, where adjacent keys usually differ.
    for (let at = length - 1; at >= 0; at--) if (key[at] !== this.#key[at]) return false;
    return true;
  }

  #remember(key: Uint8Array): void {
    const { length } = key;
    if (length > this.#key.length) this.#key = new Uint8Array(2 * length);
    const own = this.#key;
    if (length > LOOP_BYTES_MAX) own.set(key);
    else for (let at = 0; at < length; at++) own[at] = key[at];
    this.#keyLength = length;
  }

  #fail(error: unknown): unknown {
    this.#state = 'failed';
    this.#failure = error;
    return error;
  }
}
