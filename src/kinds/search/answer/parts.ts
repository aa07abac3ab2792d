/**
 * A shard's part of an aggregation. Its **entries** are lines or partial groups.
 *
 *     [rows counted, cost, first slot, last id, block...]     a block is packed entries
 */

import { size } from '../../../base/sizes.ts';
import { type ByteText, bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import { Unpacker } from '../packing.ts';
import { bytesIn, listIn, numberIn, type Value } from '../values.ts';
import { checkSent } from './lines.ts';

/** The `from` of a first request. A node of the last release packs its part only if that is not empty. */
export const PACKED_PARTS = Uint8Array.of(1);

/** A shard's first slot, and the highest id that it has given to a document. */
export type Horizon = readonly [slot: number, lastId: number];

const HEAD_ITEMS = 4;
/** A block ends with the entry that passes this size. */
const BLOCK_BYTES = size('search-row-block-bytes', 256 * 1024, 60);

/** Joins packed values into blocks. */
export class Blocks {
  bytes = 0;
  readonly #blocks: Uint8Array[] = [];
  readonly #held: Holder;
  #open: ByteText[] = [];
  #closedBytes = 0;

  constructor(held: Holder) {
    this.#held = held;
  }

  add(text: ByteText): void {
    this.#held.hold(text.length);
    this.#open.push(text);
    this.bytes += text.length;
    if (this.bytes - this.#closedBytes >= BLOCK_BYTES.value) this.#close();
  }

  finish(): Uint8Array[] {
    if (this.#open.length > 0) this.#close();
    return this.#blocks;
  }

  #close(): void {
    this.#blocks.push(bytesOfText(this.#open.join('')));
    [this.#open, this.#closedBytes] = [[], this.bytes];
  }
}

export class PartWriter {
  readonly #blocks: Blocks;

  constructor(held: Holder) {
    this.#blocks = new Blocks(held);
  }

  /** Returns the cost. @throws Refused */
  add(entry: ByteText): number {
    checkSent(this.#blocks.bytes + entry.length);
    this.#blocks.add(entry);
    return 0.2 + entry.length / 1024;
  }

  /** @param cost In microseconds. */
  finish(counted: number, cost: number, horizon: Horizon): Value {
    return [counted, cost, ...horizon, ...this.#blocks.finish()];
  }
}

export function* entriesIn(parts: readonly Value[]): Generator<Value, void, void> {
  for (const part of parts.map(listIn))
    for (const block of part.slice(HEAD_ITEMS))
      for (const unpacker = new Unpacker(byteTextOf(bytesIn(block))); unpacker.hasMore;)
        yield unpacker.next();
}

/** The rows that have reached the stage at which the shards stop. */
export function countedIn(parts: readonly Value[]): number {
  return parts.reduce((sum: number, part) => sum + numberIn(listIn(part)[0]), 0);
}

/** The cost of the slowest shard, in microseconds. */
export function costIn(parts: readonly Value[]): number {
  return parts.reduce((most: number, part) => Math.max(most, numberIn(listIn(part)[1])), 0);
}

export function horizonsIn(parts: readonly Value[]): Horizon[] {
  return parts.map(listIn).map(([, , slot, lastId]) => [numberIn(slot), numberIn(lastId)]);
}
