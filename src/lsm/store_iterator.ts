/**
 * Iterates over live keys in either direction, as of one moment. Later writes, flushes and compactions do not affect it.
 *
 * It merges the sources version by version (`merge_cursor.ts`), and each key's first visible version decides.
 */
import { assert } from '../base/assert.ts';
import { settleLayout } from '../base/object_layout.ts';
import { size } from '../base/sizes.ts';
import { compareBytes } from '../codec/bytes.ts';
import { slabBytes } from '../codec/slab.ts';
import type { Index } from '../log/entry.ts';
import type { DeadRun } from './dead_run.ts';
import { boundsOf, higher, type IteratorRange, lower } from './iterator_range.ts';
import { LargeValue, type ValueOrLarge, wholeOf } from './large_value.ts';
import { MergeCursor } from './merge_cursor.ts';
import { randomKey } from './random_key.ts';
import { RecordKind } from './record.ts';
import { type IteratorSources, iteratorSources, readReferenced } from './store_reads.ts';
import { keyAfter } from './table_format.ts';
import { ValuePlace } from './value_place.ts';
import { decodeReference } from './value_reference.ts';
import { Version } from './version.ts';

/**
 * - `before`: the cursors are at the next candidate, or are not positioned yet.
 * - `on`: at the key returned last.
 * - `end`: there are no more keys.
 * - `failed`: every further move rethrows the error, because continuing would silently skip keys.
 */
type State = 'before' | 'on' | 'end' | 'failed' | 'closed';

const EMPTY = new Uint8Array(0);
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
  /** At least this many bytes of it equal those of the merged cursor's key. */
  #sharedBytes = 0;
  /** The value of the last record examined. */
  readonly #value = new ValuePlace();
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
    this.#low = low;
    this.#end = end;
    this.#isReverse = range.reverse ?? false;
    this.#merged = new MergeCursor(sources.cursors, this.#isReverse ? -1 : 1);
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
      const found = this.#left > 0 ? this.#nextKey(records) : 'end';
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
    const { record } = this.#value;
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
    place.set(this.#value.bytes, this.#value.start, this.#value.end);
    if (this.#isReference) place.large = this.#largeValue(place.record);
  }

  sequence(): Index {
    return this.#merged.sequence;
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
      this.#placeAt(this.#isReverse ? lower(keyAfter(key), this.#end) : higher(key, this.#low));
      // Count one block read for each source.
      for (const cursor of this.#sources.cursors) {
        this.bytes += BYTES_PER_RECORD;
        if (!cursor.isValid) continue;
        cursor.placeValue(this.#value);
        this.#weigh(EMPTY);
      }
    } catch (error) {
      throw this.#fail(error);
    }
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

  [Symbol.dispose](): void {
    this.close();
  }

  #nextKey(records: number): 'key' | 'end' | 'more' {
    const cursor = this.#merged;
    const { visible } = this.#sources;
    if (!this.#isPlaced) this.#placeAt(this.#isReverse ? this.#end : this.#low);
    else if (this.#state === 'on') {
      this.#leave();
      cursor.next();
    }
    let effort = 0;
    let versions = 0;
    while (cursor.isValid) {
      const { key } = cursor;
      this.#sharedBytes = Math.min(this.#sharedBytes, cursor.shared);
      if (this.#isBeyond(key)) break;
      if (effort >= records) return 'more';
      this.records++;
      cursor.placeValue(this.#value);
      effort += this.#weigh(key);
      if (this.#isAt(key)) {
        // Backwards, each source has only one version to skip.
        if (this.#isReverse || ++versions < VERSIONS_SKIPPED_MAX.value) cursor.next();
        else cursor.seek(keyAfter(this.key()));
      } else if (cursor.sequence > visible) cursor.older();
      else {
        versions = 0;
        this.#remember(key);
        if (this.#isLive(key)) return 'key';
        this.#pass();
      }
    }
    this.#dead?.endWith(this.key());
    return 'end';
  }

  /** Whether the key is past the bound towards which the iterator moves. */
  #isBeyond(key: Uint8Array): boolean {
    const bound = this.#isReverse ? this.#low : this.#end;
    if (bound === null) return false;
    const order = compareBytes(key, bound);
    return this.#isReverse ? order < 0 : order >= 0;
  }

  /** Skips a dead key, and jumps over any range known to be empty. */
  #pass(): void {
    const dead = this.#dead;
    const target = dead?.add() ? dead.pass(this.key()) : null;
    if (target === null) this.#merged.next();
    else this.#merged.seek(target);
    if (this.#sources.covers.length > 0) this.#skipCovered();
  }

  /** If a range tombstone covers the last key, the older sources jump past its whole range. */
  #skipCovered(): void {
    const { covers, olderFrom, visible } = this.#sources;
    const key = this.key();
    for (let at = 0; at < covers.length; at++) {
      const fragment = covers[at].fragmentAt(key);
      if (fragment === null || covers[at].coverAt(key, visible) === 0) continue;
      this.#merged.skipOlder(olderFrom[at], this.#isReverse ? fragment.gte : fragment.lt);
      return;
    }
  }

  /** Called before moving off a live key. That key ends the stretch of dead keys before it, if there was one. */
  #leave(): void {
    if (this.#state === 'on' && this.#dead?.isOpen) this.#dead.end(this.key());
  }

  /** Counts the bytes of a long record, whose value is in `#value`. Returns how many short records cost as much. */
  #weigh(key: Uint8Array): number {
    const bytes = key.length + this.#value.end - this.#value.start;
    if (bytes <= BYTES_PER_RECORD) return 1;
    this.bytes += bytes;
    return 1 + Math.floor(bytes / BYTES_PER_RECORD);
  }

  /** @param bound The inclusive lower bound or, in reverse, the exclusive upper one. Null is open. */
  #placeAt(bound: Uint8Array | null): void {
    this.#isPlaced = true;
    const edge = this.#isReverse ? bound : (bound ?? EMPTY);
    if (edge === null) this.#merged.seekToFirst();
    else this.#merged.seek(this.#dead?.begin(edge) ?? edge);
  }

  /** Decides on a key by its newest visible version, on which the merged cursor stands. */
  #isLive(key: Uint8Array): boolean {
    const { kind, sequence } = this.#merged;
    this.#isReference = kind === RecordKind.Reference;
    return kind !== RecordKind.Tombstone && !this.#isCovered(key, sequence);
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
    for (let at = length - 1; at >= this.#sharedBytes; at--) if (key[at] !== this.#key[at]) return false;
    return true;
  }

  #remember(key: Uint8Array): void {
    const { length } = key;
    if (length > this.#key.length) {
      this.#key = new Uint8Array(2 * length);
      this.#sharedBytes = 0;
    }
    const own = this.#key;
    if (length - this.#sharedBytes > LOOP_BYTES_MAX) own.set(key);
    else for (let at = this.#sharedBytes; at < length; at++) own[at] = key[at];
    this.#keyLength = length;
    this.#sharedBytes = length;
  }

  #fail(error: unknown): unknown {
    this.#state = 'failed';
    this.#failure = error;
    return error;
  }
}

settleLayout(() => new StoreIterator(iteratorSources([], new Version([]), {}, 0), {}, () => {}));
