/**
 * Live keys in ascending or descending order, as of one moment, whatever is written, flushed or merged since.
 *
 * Forwards, the sources are merged version by version; of each key the first version that is visible decides. Backwards,
 * every source stands on the newest version of its last key below where the iterator is; the highest of these keys is
 * next, and of the sources that hold it the newest with a visible version decides.
 */
import { compareBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import type { DeadRun } from './dead_run.ts';
import { boundsOf, higher, type IteratorRange, lower } from './iterator_range.ts';
import { MergeCursor } from './merge_cursor.ts';
import { RecordKind, type TwoWayCursor } from './record.ts';
import type { IteratorSources } from './store_reads.ts';
import { behindKey } from './table_format.ts';
import { ValuePlace } from './value_place.ts';

/**
 * - `before`: what comes next is where the cursors stand, or where they are put when they stand nowhere yet;
 * - `on`: on the key that was handed out last;
 * - `end`: there is no further key;
 * - `failed`: an error was met. It is thrown again whenever the iterator is asked to move: who went on after it would
 *   pass over keys without knowing.
 */
type State = 'before' | 'on' | 'end' | 'failed' | 'closed';

const EMPTY = new Uint8Array(0);
/** Of so many versions of a key that are passed over in a row the rest is jumped over. */
const VERSIONS_PASSED_MAX = 8;
/** Up to this many bytes a loop copies faster than a call. */
const LOOP_BYTES_MAX = 24;
/** In `nextWithin` a long record counts once more for so many bytes, since all of it is read and checked. */
const BYTES_PER_RECORD = 4096;

export class StoreIterator {
  readonly #sources: IteratorSources;
  readonly #merged: MergeCursor;
  readonly #low: Uint8Array | null;
  readonly #end: Uint8Array | null;
  readonly #isReverse: boolean;
  readonly #onClose: () => void;
  /** Null: nothing is remembered of what it passes over. */
  readonly #dead: DeadRun | null;
  /** So many it has looked at, of keys with a value and of others. */
  records = 0;
  /** Of the long ones among them, and of the blocks that `seek` has read. */
  bytes = 0;
  readonly #weighed = new ValuePlace();
  #left: number;
  #state: State = 'before';
  /** False while not even the first record has been looked for. */
  #isPlaced = false;
  #failure: unknown = null;
  /** The key looked at last, a copy: cursors move on while its other versions are passed over. */
  #key = new Uint8Array(64);
  /** -1: none. */
  #keyLength = -1;
  /** Backwards the cursors have gone on already. */
  readonly #value = new ValuePlace();
  #sequence: Index = 0;

  /** @param sources Its cursors are new ones, which stand nowhere yet. */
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
   * Moves to the next key, which is the one before when the range is reversed; false at the end, and once closed.
   * @throws CorruptionError, DiskError
   */
  next(): boolean {
    return this.nextWithin(Number.POSITIVE_INFINITY) === 'key';
  }

  /**
   * As `next`, in bounded time: any number of dead records may lie before the next key. Looks at `records` at most, and at
   * fewer if they are long. `more`: call it again.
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
      // Behind the end it stays: another `next` must not go on.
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

  /** As `key`. */
  value(): Uint8Array {
    if (!this.#isReverse) return this.#merged.value;
    return this.#value.view;
  }

  /** The bytes that `key` is the beginning of: as long as the iterator stands where it does. Not to be written to. */
  get keyBuffer(): Uint8Array {
    return this.#key;
  }

  get keyLength(): number {
    return Math.max(0, this.#keyLength);
  }

  /** As `value`, without a view. */
  placeValue(place: ValuePlace): void {
    if (!this.#isReverse) this.#merged.placeValue(place);
    else place.set(this.#value.bytes, this.#value.start, this.#value.end);
  }

  /** Of the log entry that wrote it. */
  sequence(): Index {
    return this.#isReverse ? this.#sequence : this.#merged.sequence;
  }

  /**
   * The next `next` goes to the first live key that is not below `key` (reversed: not above it), within the range. The
   * limit goes on counting.
   * @throws CorruptionError, DiskError
   */
  seek(key: Uint8Array): void {
    if (this.#state === 'closed') return;
    if (this.#state === 'failed') throw this.#failure;
    this.#leave();
    try {
      if (this.#isReverse) this.#placeBelow(lower(behindKey(key), this.#end));
      else this.#placeAt(higher(key, this.#low) ?? EMPTY);
      // Each source has read a block.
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
   * The key that it stands on has expired: it is passed over as if it were deleted, by later readers too. For iterators over
   * `live` values, whose owner's time never goes back.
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

  /** Idempotent. Lets go of the tables that it holds. */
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
        if (++versions < VERSIONS_PASSED_MAX) cursor.next();
        else cursor.seek(behindKey(this.key()));
      } else {
        versions = 0;
        this.#remember(key);
        if (cursor.kind === RecordKind.Put && !this.#isCovered(key, cursor.sequence)) return 'key';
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
      if (this.#decide(this.key())) return 'key';
      this.#pass();
    }
    this.#dead?.endWith(this.key());
    return 'end';
  }

  /** From a key without a value to what comes next, or behind a range that is known to be empty. */
  #pass(): void {
    const dead = this.#dead;
    const target = dead?.add() ? dead.pass(this.key()) : null;
    if (this.#isReverse) {
      // The sources stand below the key already.
      if (target !== null) this.#seekBelow(target);
    } else if (target === null) this.#merged.next();
    else this.#merged.seek(target);
    if (this.#sources.covers.length > 0) this.#skipCovered();
  }

  /** A range tombstone over the last key hides all that older sources hold in its range: they jump past it. */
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
      }
      return;
    }
  }

  /** From a key with a value, before which a run of others may have ended. */
  #leave(): void {
    if (this.#state === 'on' && this.#dead?.isOpen) this.#dead.end(this.key());
  }

  /** Backwards: whether the key has a value, which is kept then. All sources go on to what is below it. */
  #decide(key: Uint8Array): boolean {
    const { cursors, visible } = this.#sources;
    let decided = false;
    let isLive = false;
    for (const cursor of cursors) {
      if (!cursor.isValid || compareBytes(cursor.key, key) !== 0) continue;
      this.#weigh(cursor, key);
      while (!decided && cursor.isValid && compareBytes(cursor.key, key) === 0) {
        if (cursor.sequence <= visible) {
          decided = true;
          isLive = cursor.kind === RecordKind.Put && !this.#isCovered(key, cursor.sequence);
          cursor.placeValue(this.#value);
          this.#sequence = cursor.sequence;
        } else cursor.next();
      }
      cursor.seekBelow(key);
    }
    return isLive;
  }

  get #effort(): number {
    return this.records + Math.floor(this.bytes / BYTES_PER_RECORD);
  }

  #weigh(cursor: Pick<TwoWayCursor, 'placeValue'>, key: Uint8Array): void {
    cursor.placeValue(this.#weighed);
    const bytes = key.length + this.#weighed.end - this.#weighed.start;
    if (bytes > BYTES_PER_RECORD) this.bytes += bytes;
  }

  #highest(): Uint8Array | null {
    let highest: Uint8Array | null = null;
    for (const cursor of this.#sources.cursors) {
      if (cursor.isValid && (highest === null || compareBytes(cursor.key, highest) > 0)) highest = cursor.key;
    }
    return highest;
  }

  #placeAt(low: Uint8Array): void {
    this.#merged.seek(this.#dead?.begin(low) ?? low);
  }

  #placeBelow(end: Uint8Array | null): void {
    if (end !== null) this.#seekBelow(this.#dead?.begin(end) ?? end);
    else for (const cursor of this.#sources.cursors) cursor.seekToLast();
  }

  #seekBelow(end: Uint8Array): void {
    for (const cursor of this.#sources.cursors) cursor.seekBelow(end);
  }

  #isCovered(key: Uint8Array, sequence: Index): boolean {
    const { covers, visible } = this.#sources;
    for (const ranges of covers) if (ranges.coverAt(key, visible) > sequence) return true;
    return false;
  }

  #isAt(key: Uint8Array): boolean {
    const length = this.#keyLength;
    if (key.length !== length) return false;
    // From the end: neighbours differ there.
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
