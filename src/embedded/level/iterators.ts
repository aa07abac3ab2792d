/** Level's iterators, backed by synchronous cursors. They yield to the event loop every two milliseconds. */
import { AbstractIterator, AbstractKeyIterator, AbstractValueIterator } from 'abstract-level';
import { compareBytes } from '../../codec/bytes.ts';
import type { Bounds } from '../../codec/range.ts';
import type { Cursor } from '../cursor.ts';
import { RECORDS_PER_TURN, type Turns } from '../turns.ts';
import { abortError, levelError } from './errors.ts';
import { bytesOf, type Data, type Format, type Readers } from './formats.ts';
import type { EnvelopeSnapshot } from './snapshot.ts';

/** The options that `abstract-level` passes down to iterators and `clear`. */
export interface WalkOptions {
  readonly gt?: Data;
  readonly gte?: Data;
  readonly lt?: Data;
  readonly lte?: Data;
  readonly reverse: boolean;
  /** -1 for no limit. */
  readonly limit: number;
  readonly keyEncoding: Format;
  readonly valueEncoding: Format;
  readonly keys?: boolean;
  readonly values?: boolean;
  readonly signal?: AbortSignal | null;
  readonly snapshot?: EnvelopeSnapshot | null;
}

/** As everywhere in Level, `gte` overrides `gt`, and `lte` overrides `lt`. */
export function boundsOf({ gt, gte, lt, lte }: WalkOptions): Bounds<Data> {
  return {
    ...(gte !== undefined ? { gte } : gt !== undefined ? { gt } : {}),
    ...(lte !== undefined ? { lte } : lt !== undefined ? { lt } : {}),
  };
}

/** The cursor has skipped many deleted keys and has not reached a live one yet. */
const MORE = Symbol('more');

/** The implementation shared by the three iterator classes. `abstract-level` enforces the limit. */
export class Walk<T> {
  readonly #cursor: Cursor<Data, Data>;
  readonly #item: (cursor: Cursor<Data, Data>) => T;
  readonly #bounds: Bounds<Data>;
  readonly #signal: AbortSignal | null;
  readonly #turns: Turns;
  /** True after a `seek` to a key outside the iterator's range. */
  #isOutside = false;

  constructor(readers: Readers, turns: Turns, options: WalkOptions, item: (cursor: Cursor<Data, Data>) => T) {
    const { keyEncoding, valueEncoding, reverse, signal } = options;
    this.#bounds = boundsOf(options);
    this.#cursor = readers.forEntries(keyEncoding, valueEncoding).cursor({ ...this.#bounds, reverse });
    this.#turns = turns;
    this.#item = item;
    this.#signal = signal ?? null;
  }

  async next(): Promise<T | undefined> {
    if (this.#signal !== null) await this.#throwIfAborted(this.#signal);
    for (;;) {
      const item = this.#read();
      if (item === MORE || this.#turns.isOver()) await this.#turns.next();
      if (item !== MORE) return item;
    }
  }

  /** Returns up to `size` items. */
  async nextv(size: number): Promise<T[]> {
    const items: T[] = [];
    if (this.#signal !== null) await this.#throwIfAborted(this.#signal);
    while (items.length < size) {
      const item = this.#read();
      if (item === undefined) break;
      if (item !== MORE) {
        items.push(item);
        if (!this.#turns.isOver()) continue;
      }
      await this.#turns.next();
      if (this.#signal !== null) await this.#throwIfAborted(this.#signal);
    }
    return items;
  }

  seek(target: Data): void {
    this.#isOutside = !isWithin(bytesOf(target), this.#bounds);
    try {
      if (!this.#isOutside) this.#cursor.seek(target);
    } catch (error) {
      throw levelError(error);
    }
  }

  close(): void {
    this.#cursor.close();
  }

  #read(): T | undefined | typeof MORE {
    if (this.#isOutside) return undefined;
    try {
      const found = this.#cursor.nextWithin(RECORDS_PER_TURN);
      if (found === 'more') return MORE;
      return found === 'key' ? this.#item(this.#cursor) : undefined;
    } catch (error) {
      throw levelError(error);
    }
  }

  /** Waits one microtask first, so that the caller can still abort right after the call. */
  async #throwIfAborted(signal: AbortSignal): Promise<void> {
    await null;
    if (signal.aborted) throw abortError(signal);
  }
}

function isWithin(key: Uint8Array, { gt, gte, lt, lte }: Bounds<Data>): boolean {
  if (gte !== undefined && compareBytes(key, bytesOf(gte)) < 0) return false;
  if (gt !== undefined && compareBytes(key, bytesOf(gt)) <= 0) return false;
  if (lte !== undefined && compareBytes(key, bytesOf(lte)) > 0) return false;
  return lt === undefined || compareBytes(key, bytesOf(lt)) < 0;
}

type Entry = [Data | undefined, Data | undefined];

/** Iterates over entries, omitting keys or values as the options say. */
export function entryWalk(readers: Readers, turns: Turns, options: WalkOptions): Walk<Entry> {
  const { keys, values } = options;
  return new Walk(readers, turns, options, (cursor) => [
    keys === false ? undefined : cursor.key,
    values === false ? undefined : cursor.value,
  ]);
}

export function keyWalk(readers: Readers, turns: Turns, options: WalkOptions): Walk<Data> {
  return new Walk(readers, turns, options, (cursor) => cursor.key);
}

export function valueWalk(readers: Readers, turns: Turns, options: WalkOptions): Walk<Data> {
  return new Walk(readers, turns, options, (cursor) => cursor.value);
}

export class EnvelopeIterator<TDatabase, K, V> extends AbstractIterator<TDatabase, K, V> {
  readonly walk: Walk<Entry>;

  constructor(db: TDatabase, options: WalkOptions, walk: Walk<Entry>) {
    super(db, options as object);
    this.walk = walk;
  }
}

export class EnvelopeKeyIterator<TDatabase, K> extends AbstractKeyIterator<TDatabase, K> {
  readonly walk: Walk<Data>;

  constructor(db: TDatabase, options: WalkOptions, walk: Walk<Data>) {
    super(db, options as object);
    this.walk = walk;
  }
}

export class EnvelopeValueIterator<TDatabase, K, V> extends AbstractValueIterator<TDatabase, K, V> {
  readonly walk: Walk<Data>;

  constructor(db: TDatabase, options: WalkOptions, walk: Walk<Data>) {
    super(db, options as object);
    this.walk = walk;
  }
}

interface HasWalk {
  readonly walk: Walk<unknown>;
}

/** The methods that `abstract-level` requires of an iterator. */
const PRIVATE_METHODS = {
  _next(this: HasWalk): Promise<unknown> {
    return this.walk.next();
  },
  _nextv(this: HasWalk, size: number): Promise<unknown[]> {
    return this.walk.nextv(size);
  },
  _seek(this: HasWalk, target: Data): void {
    this.walk.seek(target);
  },
  async _close(this: HasWalk): Promise<void> {
    this.walk.close();
  },
};
for (const { prototype } of [EnvelopeIterator, EnvelopeKeyIterator, EnvelopeValueIterator]) {
  Object.assign(prototype, PRIVATE_METHODS);
}
