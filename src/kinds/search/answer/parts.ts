/**
 * A shard's part of an aggregation. Its **entries** are lines or partial groups.
 *
 *     [rows counted, cost, first slot, last id, block...]     a block is packed entries
 *     [entry...]                                              for a request without `PACKED_PARTS`
 */

import { type ByteText, bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import { Unpacker, unpack } from '../packing.ts';
import { bytesIn, heapBytesOf, listIn, numberIn, type Value } from '../values.ts';
import { checkSent } from './lines.ts';

export type PartForm = 'packed' | 'plain';

/** The `from` of a first request that asks for packed parts. */
export const PACKED_PARTS = Uint8Array.of(1);

export function formAskedBy(from: Uint8Array): PartForm {
  return from.length > 0 ? 'packed' : 'plain';
}

/** A shard's first slot, and the highest id that it has given to a document. */
export type Horizon = readonly [slot: number, lastId: number];

const HEAD_ITEMS = 4;
/** A block ends with the entry that passes this size. */
const BLOCK_BYTES = 256 * 1024;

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
    if (this.bytes - this.#closedBytes >= BLOCK_BYTES) this.#close();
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
  readonly #form: PartForm;
  readonly #held: Holder;
  readonly #blocks: Blocks;
  readonly #entries: Value[] = [];
  #bytes = 0;

  constructor(form: PartForm, held: Holder) {
    this.#form = form;
    this.#held = held;
    this.#blocks = new Blocks(held);
  }

  /** Returns the cost. @throws Refused */
  add(entry: ByteText): number {
    this.#bytes += entry.length;
    checkSent(this.#bytes);
    if (this.#form === 'packed') {
      this.#blocks.add(entry);
      return 0.2 + entry.length / 1024;
    }
    const value = unpack(entry);
    this.#held.hold(heapBytesOf(value));
    this.#entries.push(value);
    return 1 + entry.length / 32;
  }

  /** @param cost In microseconds. */
  finish(counted: number, cost: number, horizon: Horizon): Value {
    return this.#form === 'packed' ? [counted, cost, ...horizon, ...this.#blocks.finish()] : this.#entries;
  }
}

export function* entriesIn(parts: readonly Value[], form: PartForm): Generator<Value, void, void> {
  for (const part of parts.map(listIn)) {
    if (form === 'plain') yield* part;
    else
      for (const block of part.slice(HEAD_ITEMS))
        for (const unpacker = new Unpacker(byteTextOf(bytesIn(block))); unpacker.hasMore;)
          yield unpacker.next();
  }
}

/** The rows that have reached the stage at which the shards stop. A plain part tells only of those that it has. */
export function countedIn(parts: readonly Value[], form: PartForm): number {
  return parts
    .map(listIn)
    .reduce((sum, part) => sum + (form === 'packed' ? numberIn(part[0]) : part.length), 0);
}

/** That of the slowest shard, in microseconds. */
export function costIn(parts: readonly Value[], form: PartForm): number {
  return form === 'plain'
    ? 0
    : parts.reduce((most: number, part) => Math.max(most, numberIn(listIn(part)[1])), 0);
}

export function horizonsIn(parts: readonly Value[], form: PartForm): Horizon[] {
  return form === 'plain'
    ? []
    : parts.map(listIn).map(([, , slot, lastId]) => [numberIn(slot), numberIn(lastId)]);
}
