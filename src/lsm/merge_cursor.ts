/**
 * Merges cursors into one that yields every version of every key: keys ascending, versions newest first. An earlier source
 * holds newer versions than a later one.
 *
 * Backwards, keys descend, and each source yields only its newest version of a key unless the caller asks for an `older` one.
 *
 * The sources are kept sorted by their current keys. Those keys lie close together, so they have long prefixes in common.
 * Each source notes how many bytes it shares with the one before it, and a comparison starts after them.
 */
import { compareBytes, equalBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import { type Cursor, type Direction, RecordKind, type TwoWayCursor } from './record.ts';
import type { ValuePlace } from './value_place.ts';

const EMPTY = new Uint8Array(0);

/** A source in the sorted list. */
class Head {
  readonly source: TwoWayCursor;
  /** Its position among the sources. */
  readonly age: number;
  /** Cached, because fetching a key costs more than comparing it. */
  key: Uint8Array = EMPTY;
  /** At least this many bytes of `key` equal those of the key before it in the merged order. */
  shared = 0;
  next: Head | null = null;

  constructor(source: TwoWayCursor, age: number) {
    this.source = source;
    this.age = age;
  }
}

export class MergeCursor implements Cursor {
  readonly #heads: readonly Head[];
  readonly #direction: Direction;
  /** The list of the sources that have records left. It begins with the current one. */
  #first: Head | null = null;
  /** Copied from the current source, since each is read several times for a record. */
  isValid = false;
  key: Uint8Array = EMPTY;
  sequence: Index = 0;
  kind: RecordKind = RecordKind.Put;
  /** As in `TwoWayCursor`. It is 0 after a seek. */
  shared = 0;

  /** @param sources Newest first. For equal keys the earlier source wins. */
  constructor(sources: readonly TwoWayCursor[], direction: Direction = 1) {
    this.#heads = sources.map((source, age) => new Head(source, age));
    this.#direction = direction;
  }

  get value(): Uint8Array {
    return this.#current().source.value;
  }

  get crc(): number | undefined {
    return this.#current().source.crc;
  }

  verify(): void {
    this.#current().source.verify?.();
  }

  placeValue(place: ValuePlace): void {
    this.#current().source.placeValue(place);
  }

  next(): void {
    const head = this.#current();
    const { source } = head;
    if (this.#direction > 0) source.next();
    else source.previous();
    this.#insert(head, head.next, source.shared);
    this.#load();
  }

  /** Like `next`, but also visits the current source's older versions of the key when going backwards. */
  older(): void {
    const head = this.#current();
    const { source } = head;
    const key = this.#direction > 0 ? null : this.key.slice();
    source.next();
    if (key !== null && !(source.isValid && equalBytes(source.key, key))) source.seekBelow(key);
    this.#insert(head, head.next, 0);
    this.#load();
  }

  /** Backwards, that is the highest key. */
  seekToFirst(): void {
    for (const { source } of this.#heads) {
      if (this.#direction > 0) source.seekToFirst();
      else source.seekToLast();
    }
    this.#sort();
  }

  /** Backwards, it moves to the last key before `key`. */
  seek(key: Uint8Array): void {
    for (const { source } of this.#heads) this.#seekIn(source, key);
    this.#sort();
  }

  /** Like `seek`, for those sources from position `first` on that have not got so far yet. */
  skipOlder(first: number, key: Uint8Array): void {
    let hasMoved = false;
    for (let head = this.#first; head !== null; head = head.next) {
      const isBelow = compareBytes(head.key, key) < 0;
      if (head.age < first || (this.#direction > 0 ? !isBelow : isBelow)) continue;
      this.#seekIn(head.source, key);
      hasMoved = true;
    }
    if (hasMoved) this.#sort();
  }

  #seekIn(source: TwoWayCursor, key: Uint8Array): void {
    if (this.#direction > 0) source.seek(key);
    else source.seekBelow(key);
  }

  /** Quadratic in the sources, and there are only a few. */
  #sort(): void {
    this.#first = null;
    for (const head of this.#heads) this.#insert(head, this.#first, 0);
    this.#load();
  }

  /**
   * Makes the list of `rest` and of `head`, whose source has moved.
   * @param known How many bytes its key shares with the key that came before `rest`.
   */
  #insert(head: Head, rest: Head | null, known: number): void {
    if (!head.source.isValid) {
      this.#first = rest;
      return;
    }
    const { key } = head.source;
    let shared = known;
    let before: Head | null = null;
    let after = rest;
    for (; after !== null; after = after.next) {
      const other = after.key;
      const length = Math.min(key.length, other.length);
      let same = Math.min(shared, after.shared);
      while (same < length && key[same] === other[same]) same++;
      const order = same < length ? key[same] - other[same] : key.length - other.length;
      // For equal keys the earlier source wins.
      if (order === 0 ? head.age < after.age : order * this.#direction < 0) {
        after.shared = same;
        break;
      }
      before = after;
      shared = same;
    }
    head.key = key;
    head.shared = shared;
    head.next = after;
    if (before !== null) before.next = head;
    this.#first = before === null ? head : rest;
  }

  #load(): void {
    const head = this.#first;
    this.isValid = head !== null;
    if (head === null) return;
    this.key = head.key;
    this.shared = head.shared;
    this.sequence = head.source.sequence;
    this.kind = head.source.kind;
  }

  #current(): Head {
    if (this.#first === null) throw new RangeError('the cursor is behind the last record');
    return this.#first;
  }
}
