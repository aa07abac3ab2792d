/**
 * Iterates over a snapshot of a bucket in byte order of the keys. `for ... of` runs synchronously; `for await` yields to the
 * event loop regularly. Later writes, flushes and compactions are not visible.
 *
 * A scan pins files until it ends, its loop exits, or it is closed. Declare it with `using` if you call `next` yourself or
 * might never start it.
 */
import type { Clock } from '../io/clock.ts';
import type { Cursor } from './cursor.ts';
import { RECORDS_PER_TURN, Turns } from './turns.ts';

export class Scan<K, T> implements Iterator<T, undefined>, Iterable<T>, AsyncIterable<T> {
  readonly #cursor: Pick<Cursor<K, unknown>, 'next' | 'nextWithin' | 'seek' | 'close'>;
  readonly #clock: Clock;
  readonly #item: () => T;
  #closed = false;

  /** Use the methods of `Bucket`. @param item Builds the item at the cursor's position. */
  constructor(
    cursor: Pick<Cursor<K, unknown>, 'next' | 'nextWithin' | 'seek' | 'close'>,
    clock: Clock,
    item: () => T,
  ) {
    this.#clock = clock;
    this.#cursor = cursor;
    this.#item = item;
  }

  /**
   * The next item. An error closes the scan.
   * @throws CorruptionError, DiskError; EnvelopeError `CLOSED`; the signal's reason.
   */
  next(): IteratorResult<T, undefined> {
    if (this.#closed) return { done: true, value: undefined };
    try {
      if (this.#cursor.next()) return { done: false, value: this.#item() };
    } catch (error) {
      this.close();
      throw error;
    }
    this.close();
    return { done: true, value: undefined };
  }

  /**
   * Continues at the first key of the range at or after `key` (at or before it, if reversed). The limit is not reset. Unlike
   * `Cursor.seek`, it does nothing once the scan has ended.
   */
  seek(key: K): void {
    if (!this.#closed) this.#cursor.seek(key);
  }

  /** Releases the pinned files. Idempotent. */
  close(): void {
    this.#closed = true;
    this.#cursor.close();
  }

  /** Closes the scan when a loop exits early. */
  return(): IteratorResult<T, undefined> {
    this.close();
    return { done: true, value: undefined };
  }

  [Symbol.iterator](): this {
    return this;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T, void> {
    const turns = new Turns(this.#clock);
    try {
      while (!this.#closed) {
        const found = this.#cursor.nextWithin(RECORDS_PER_TURN);
        if (found === 'end') return;
        if (found === 'key') yield this.#item();
        if (found === 'more' || turns.isOver()) await turns.next();
      }
    } finally {
      this.close();
    }
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
