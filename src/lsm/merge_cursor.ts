/**
 * Merges cursors into one that yields every version of every key: keys ascending, versions newest first. An earlier source
 * holds newer versions than a later one.
 *
 * Consecutive records often come from the same source, so the runner-up source is remembered. While the current source stays
 * ahead of it, each record costs one comparison.
 */
import { compareBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import { type Cursor, RecordKind, type TwoWayCursor } from './record.ts';
import type { ValuePlace } from './value_place.ts';

const NONE = -1;
const EMPTY = new Uint8Array(0);

export class MergeCursor implements Cursor {
  readonly #sources: readonly TwoWayCursor[];
  /** Each source's current key, or null at its end. Cached, because fetching a key costs more than comparing it. */
  readonly #keys: (Uint8Array | null)[];
  #current = NONE;
  #second = NONE;
  #secondKey: Uint8Array | null = null;
  /** Copied from the current source, since each is read several times for a record. */
  isValid = false;
  key: Uint8Array = EMPTY;
  sequence: Index = 0;
  kind: RecordKind = RecordKind.Put;

  /** @param sources Newest first. For equal keys the earlier source wins. */
  constructor(sources: readonly TwoWayCursor[]) {
    this.#sources = sources;
    this.#keys = sources.map(() => null);
  }

  get value(): Uint8Array {
    return this.#source().value;
  }

  get crc(): number | undefined {
    return this.#source().crc;
  }

  verify(): void {
    this.#source().verify?.();
  }

  placeValue(place: ValuePlace): void {
    this.#source().placeValue(place);
  }

  next(): void {
    const current = this.#source();
    current.next();
    const key = current.isValid ? current.key : null;
    this.#keys[this.#current] = key;
    if (key === null || !this.#staysAhead(key)) {
      this.#current = this.#second;
      this.#findSecond();
    }
    this.#load();
  }

  #staysAhead(key: Uint8Array): boolean {
    if (this.#secondKey === null) return true;
    const order = compareBytes(key, this.#secondKey);
    return order < 0 || (order === 0 && this.#current < this.#second);
  }

  #load(): void {
    this.isValid = this.#current !== NONE;
    if (!this.isValid) return;
    const source = this.#sources[this.#current];
    this.key = this.#keys[this.#current] ?? EMPTY;
    this.sequence = source.sequence;
    this.kind = source.kind;
  }

  seekToFirst(): void {
    for (const source of this.#sources) source.seekToFirst();
    this.#pick();
  }

  seek(key: Uint8Array): void {
    for (const source of this.#sources) source.seek(key);
    this.#pick();
  }

  /** Moves the sources from position `first` on to `key`, unless they are there already. */
  skipOlder(first: number, key: Uint8Array): void {
    let hasMoved = false;
    for (let at = first; at < this.#sources.length; at++) {
      const current = this.#keys[at];
      if (current === null || compareBytes(current, key) >= 0) continue;
      this.#sources[at].seek(key);
      hasMoved = true;
    }
    if (hasMoved) this.#pick();
  }

  /** O(sources), and there are only a few. */
  #pick(): void {
    const sources = this.#sources;
    for (let at = 0; at < sources.length; at++) this.#keys[at] = sources[at].isValid ? sources[at].key : null;
    this.#current = NONE;
    this.#findSecond();
    this.#current = this.#second;
    this.#findSecond();
    this.#load();
  }

  /** Finds the source with the lowest key, other than the current one. */
  #findSecond(): void {
    const keys = this.#keys;
    let second = NONE;
    let secondKey: Uint8Array | null = null;
    for (let at = 0; at < keys.length; at++) {
      const key = keys[at];
      if (key === null || at === this.#current) continue;
      // For equal keys the earlier source wins.
      if (secondKey !== null && compareBytes(key, secondKey) >= 0) continue;
      second = at;
      secondKey = key;
    }
    this.#second = second;
    this.#secondKey = secondKey;
  }

  #source(): TwoWayCursor {
    if (this.#current === NONE) throw new RangeError('the cursor is behind the last record');
    return this.#sources[this.#current];
  }
}
