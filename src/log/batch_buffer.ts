/**
 * Holds the end of the log in memory: the batch that is gathered for the next write, and behind it the bytes written
 * lately, so that entries are read from memory while followers and the state machine still need them.
 *
 * It is a list of blocks, each a copy of a contiguous piece of one segment. The batch is always contiguous at the end of
 * the last block, so that it goes to the file in one write; where a block gets too small for it, it moves to a larger
 * one. Bytes that were handed out are never changed: views of a block stay valid as long as someone holds them. A block
 * of which there never was a view is used again when it is dropped: a log that nobody reads allocates nothing. What was taken
 * to be written stays until `release`: it may have to be written again.
 */
import { assert } from '../base/assert.ts';

const BLOCK_BYTES_MIN = 1024;
const BLOCK_BYTES_MAX = 256 * 1024;
/** Blocks that the cache is divided into: the share of it that is dropped at once. */
const BLOCKS_PER_CACHE = 16;
/** Larger blocks are not kept when they are dropped. */
const SPARE_BYTES_MAX = 4 * BLOCK_BYTES_MAX;
const LONG_BLOCK_BYTES = 4 * 1024 * 1024;

interface Block {
  readonly segment: number;
  /** Offset in the segment of the first byte. */
  readonly start: number;
  readonly bytes: Uint8Array;
  used: number;
  /** Somebody may hold a view of it. */
  isLent: boolean;
}

export class BatchBuffer {
  readonly #cacheBytes: number;
  readonly #blockBytes: number;
  /** Oldest first, which is the order of the log. */
  readonly #blocks: Block[] = [];
  #capacity = 0;
  /** Of a block that was dropped: any bytes. */
  #spare: Uint8Array | null = null;
  #last: Block;
  /** Where in the last block the batch starts. */
  #batchStart = 0;
  /** With the first batch that was taken and not released; null: there is none. */
  #held: Block | null = null;

  /** `cacheBytes` bounds what is kept beside the last block and one very long one. */
  constructor(cacheBytes: number) {
    this.#cacheBytes = cacheBytes;
    this.#blockBytes = Math.min(
      BLOCK_BYTES_MAX,
      Math.max(BLOCK_BYTES_MIN, Math.ceil(cacheBytes / BLOCKS_PER_CACHE)),
    );
    this.#last = this.#addBlock(0, 0, 0);
  }

  /** Segment that the batch belongs to. */
  get segment(): number {
    return this.#last.segment;
  }

  /** Size of the batch in bytes. */
  get batchBytes(): number {
    return this.#last.used - this.#batchStart;
  }

  /** The memory that `reserve` gives places in; another one after each call of it. */
  get target(): Uint8Array {
    return this.#last.bytes;
  }

  /** Says where in the log the next batch will be. Only while the batch is empty. */
  begin(segment: number, offset: number): void {
    assert(this.batchBytes === 0, 'a batch begins where the one before has ended');
    const last = this.#last;
    if (last.segment !== segment || last.start + last.used !== offset) this.#addBlock(segment, offset, 0);
    this.#batchStart = this.#last.used;
  }

  /** Makes room for `bytes` zero bytes at the end of the batch; returns their place in `target`. */
  reserve(bytes: number): number {
    if (this.#last.used + bytes > this.#last.bytes.length) this.#moveBatch(bytes);
    const at = this.#last.used;
    this.#last.used += bytes;
    return at;
  }

  /** Offset in the segment of a place in `target`. */
  offsetOf(at: number): number {
    return this.#last.start + at;
  }

  /** The batch, which is empty from here on. The bytes are not to be changed, and stay at least until `release`. */
  takeBatch(): Uint8Array {
    this.#held ??= this.#last;
    const batch = this.#last.bytes.subarray(this.#batchStart, this.#last.used);
    this.#batchStart = this.#last.used;
    return batch;
  }

  /** All batches that were taken are durable. */
  release(): void {
    this.#held = null;
  }

  /** The block with the `bytes` bytes at a place of the log; null when they are not held any more. Views of it stay valid. */
  find(segment: number, offset: number, bytes: number): Pick<Block, 'start' | 'bytes'> | null {
    // From the end: nearly everything that is read was written a moment ago.
    for (let at = this.#blocks.length - 1; at >= 0; at--) {
      const block = this.#blocks[at];
      if (segment !== block.segment || offset < block.start) continue;
      if (offset + bytes > block.start + block.used) return null;
      block.isLent = true;
      return block;
    }
    return null;
  }

  /** Whether a record there may be held; where this is false, `find` finds nothing. */
  mayHold(segment: number, offset: number): boolean {
    const { used, segment: firstSegment, start } = this.#blocks[0];
    return used > 0 && (segment > firstSegment || (segment === firstSegment && offset >= start));
  }

  #moveBatch(bytes: number): void {
    const from = this.#last;
    const batch = from.bytes.subarray(this.#batchStart, from.used);
    const needed = batch.length + bytes;
    // Doubled, so that a batch of many records is moved a few times only.
    const capacity = needed > this.#blockBytes ? Math.max(needed, 2 * batch.length) : this.#blockBytes;
    from.used = this.#batchStart;
    const to = this.#addBlock(from.segment, from.start + from.used, capacity);
    to.bytes.set(batch);
    to.used = batch.length;
    this.#batchStart = 0;
  }

  #addBlock(segment: number, start: number, capacity: number): Block {
    const bytes = this.#makeBytes(Math.max(capacity, this.#blockBytes));
    const block = { segment, start, bytes, used: 0, isLent: false };
    if (this.#blocks.length > 0 && this.#last.used === 0) {
      // Nothing in it: it would stand in the way of the search, as two blocks would start at one place.
      this.#blocks.pop();
      this.#drop(this.#last);
    }
    this.#blocks.push(block);
    this.#last = block;
    this.#capacity += bytes.length;
    while (this.#blocks.length > 1 && this.#capacity - bytes.length > this.#cacheBytes) {
      if (this.#blocks[0] === this.#held) break;
      // A very long entry stays until the cache has filled after it. Reading it back to apply it would triple that turn.
      const { length } = this.#blocks[0].bytes;
      if (length > LONG_BLOCK_BYTES && this.#capacity - bytes.length - length < this.#cacheBytes) break;
      const dropped = this.#blocks.shift();
      if (dropped !== undefined) this.#drop(dropped);
    }
    return block;
  }

  #makeBytes(length: number): Uint8Array {
    const spare = this.#spare;
    this.#spare = null;
    // One that is too small is forgotten: soon there is one that is as large as batches are.
    return spare !== null && spare.length >= length ? spare.fill(0) : new Uint8Array(length);
  }

  #drop({ bytes, isLent }: Block): void {
    this.#capacity -= bytes.length;
    if (!isLent && bytes.length <= SPARE_BYTES_MAX) this.#spare = bytes;
  }
}
