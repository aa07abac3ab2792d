/** A value of an RDB file begins with what is known only after its last record, such as a count. So its bytes wait in a queue. */

import { size } from '../../base/sizes.ts';
import * as encode from './encode.ts';

export interface ByteQueue {
  push(chunk: Buffer): void;
  drain(): Iterable<Buffer>;
  clear(): void;
}

const BLOCK_BYTES = size('payload-block-bytes', 64 * 1024, 32);
const ZEROS = Buffer.alloc(64 * 1024);

/** A count, and then the members. */
export class Members {
  count = 0;
  readonly #queue: ByteQueue;
  readonly #block: Buffer[] = [];
  #blockBytes = 0;

  constructor(newQueue: () => ByteQueue) {
    this.#queue = newQueue();
  }

  add(pieces: readonly Buffer[]): void {
    this.count++;
    for (const piece of pieces) this.#blockBytes += piece.length;
    this.#block.push(...pieces);
    if (this.#blockBytes < BLOCK_BYTES.value) return;
    this.#queue.push(Buffer.concat(this.#block.splice(0)));
    this.#blockBytes = 0;
  }

  *chunks(before: readonly Buffer[] = [], after: readonly Buffer[] = []): Generator<Buffer> {
    yield* before;
    yield encode.length(this.count);
    yield* this.#queue.drain();
    yield Buffer.concat(this.#block);
    yield* after;
  }

  discard(): void {
    this.#queue.clear();
  }
}

/** A long string, of which only the parts that are not zeros are queued. */
export class SparseString {
  /** The end of the last part. */
  end = 0;
  readonly #queue: ByteQueue;
  /** Where the queue's bytes belong. Parts that touch share a range. */
  readonly #ranges: { readonly start: number; end: number }[] = [];

  constructor(newQueue: () => ByteQueue) {
    this.#queue = newQueue();
  }

  /** Call it with ascending offsets. */
  add(start: number, bytes: Uint8Array): void {
    const last = this.#ranges.at(-1);
    this.end = start + bytes.length;
    if (last?.end === start) last.end = this.end;
    else this.#ranges.push({ start, end: this.end });
    this.#queue.push(Buffer.from(bytes));
  }

  /** The string with its length. What was added beyond that is left out. */
  *chunks(length: number): Generator<Buffer> {
    yield encode.length(length);
    const queued = this.#queue.drain()[Symbol.iterator]();
    let chunk: Buffer = Buffer.alloc(0);
    let at = 0;
    for (const range of [...this.#ranges, { start: length, end: length }]) {
      const [start, end] = [Math.min(range.start, length), Math.min(range.end, length)];
      while (at < end) {
        if (at >= start && chunk.length === 0) chunk = queued.next().value;
        const piece = at < start ? ZEROS.subarray(0, start - at) : chunk.subarray(0, end - at);
        if (at >= start) chunk = chunk.subarray(piece.length);
        at += piece.length;
        yield piece;
      }
    }
  }

  discard(): void {
    this.#queue.clear();
  }
}
