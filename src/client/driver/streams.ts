/** Scans and feeds as async iterators. Leaving a `for await` loop closes them. */

import { onAbort } from '../../base/abort.ts';
import { toError } from '../../base/errors.ts';
import type { Signal } from '../../base/node_types.ts';
import type { FeedItem, FeedStream } from './engine/feed_stream.ts';
import type { Stream } from './engine/inbox.ts';

const DONE = { done: true, value: undefined } as const;

export class Scan<T> implements AsyncIterableIterator<T> {
  readonly #stream: Stream<unknown>;
  readonly #decode: (item: never) => T;
  readonly #signal: Signal | undefined;
  #stopListening: (() => void) | undefined;

  /** Use the methods of `Bucket`. */
  constructor(stream: Stream<unknown>, decode: (item: never) => T, signal: Signal | undefined) {
    this.#stream = stream;
    this.#decode = decode;
    this.#signal = signal;
    if (signal?.aborted === false) this.#stopListening = onAbort(signal, () => this.close());
  }

  /** An error closes the iterator. */
  next(): Promise<IteratorResult<T, undefined>> {
    return new Promise((resolve, reject) => {
      this.#signal?.throwIfAborted();
      this.#stream.next((outcome) => {
        try {
          this.#signal?.throwIfAborted();
          if (!outcome.ok) throw outcome.error;
          if (outcome.value === null) this.close();
          resolve(
            outcome.value === null ? DONE : { done: false, value: this.#decode(outcome.value as never) },
          );
        } catch (error) {
          this.#stopListening?.();
          this.#stream.close(toError(error));
          reject(error);
        }
      });
    });
  }

  /** Reads all remaining items. */
  async toArray(): Promise<T[]> {
    const items: T[] = [];
    for await (const item of this) items.push(item);
    return items;
  }

  /** Ends the iteration, also for a `next` that is waiting. Idempotent. */
  close(): void {
    this.#stopListening?.();
    this.#stream.close();
  }

  async return(): Promise<IteratorResult<T, undefined>> {
    this.close();
    return DONE;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }
}

export type Change<K, V> = {
  readonly revision: number;
  /** A feed from here misses no later change. It may repeat this one and some before it. */
  readonly position: string;
} /** If the key holds no string, `collection` is its type, such as `hash`, and the value is undefined. */ & (
  | { readonly type: 'put'; readonly key: K; readonly value: V; readonly collection?: string }
  /** The key was deleted or has expired. */
  | { readonly type: 'delete'; readonly key: K; readonly value?: undefined }
  /** The whole bucket was emptied. */
  | { readonly type: 'drop'; readonly key?: undefined; readonly value?: undefined }
);

/** The changes of a bucket, without values that were overwritten before it read them. It runs, through failovers too, until it or its client is closed. */
export class Feed<K, V> extends Scan<Change<K, V>> {
  readonly #stream: FeedStream;

  /** Use `Bucket.feed`. */
  constructor(stream: FeedStream, decode: (item: FeedItem) => Change<K, V>, signal: Signal | undefined) {
    super(stream, decode, signal);
    this.#stream = stream;
  }

  /** A feed from here misses no change that this one has not yielded. It also advances while nothing changes. */
  get position(): string {
    return this.#stream.position;
  }
}
