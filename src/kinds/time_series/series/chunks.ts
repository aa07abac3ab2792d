/**
 * The samples of a series before its tail: a tree of chunks (`chunk.ts`), each under the time of its first sample in seven big-endian
 * bytes. No chunk is empty.
 */

import { size } from '../../../base/sizes.ts';
import type { Work } from '../../../kv/work.ts';
import type { Tree } from '../../collection/tree.ts';
import { countOfChunk, decodeChunk, encodeChunk, encodePlainChunk } from './chunk.ts';
import { countBefore, joined, type Samples, sliceOf } from './samples.ts';
import type { Settings } from './settings.ts';

/** It decides what a log entry writes, so its normal value must never change. */
export const CHUNK_SAMPLES = size('series-chunk-samples', 512, 6);
/** The cost of decoding or encoding one sample, as `Work` yields it. */
const SAMPLE_COST = 0.03;
const KEY_BYTES = 7;

export class Chunks {
  readonly tree: Tree;
  readonly #encode: typeof encodeChunk;

  constructor(tree: Tree, { isCompressed }: Settings) {
    this.tree = tree;
    this.#encode = isCompressed ? encodeChunk : encodePlainChunk;
  }

  get size(): number {
    return this.tree.size;
  }

  /** The last chunk that starts at the time or before it, or -1. */
  rankAt(ms: number): number {
    return this.tree.rankOf(keyOf(ms + 1)) - 1;
  }

  startOf(rank: number): number {
    return timeOfKey(this.tree.at(rank).key());
  }

  samplesOf(rank: number): Samples {
    const samples = decodeChunk(this.tree.at(rank).value());
    this.tree.addCost(SAMPLE_COST * samples.times.length);
    return samples;
  }

  countOf(rank: number): number {
    return countOfChunk(this.tree.at(rank).value());
  }

  /** The number of samples in the chunks `[from, to)`. */
  *countIn(from: number, to: number): Work<number> {
    let count = 0;
    for (const cursor = this.tree.cursor(from); cursor.rank + 1 < to && cursor.next();) {
      count += countOfChunk(cursor.value());
      if (this.tree.isCostDue) yield this.tree.takeCost();
    }
    return count;
  }

  /** Adds samples that are later than all others. It fills the last chunk first. */
  append(samples: Samples): void {
    const last = this.size - 1;
    const hasRoom = last >= 0 && this.countOf(last) < CHUNK_SAMPLES.value;
    const all = hasRoom ? joined(this.samplesOf(last), samples) : samples;
    for (let at = 0; at < all.times.length; at += CHUNK_SAMPLES.value)
      this.#put(sliceOf(all, at, at + CHUNK_SAMPLES.value));
  }

  /** Gives a chunk other samples, which must lie between those of its neighbours. */
  replace(rank: number, samples: Samples): void {
    const count = samples.times.length;
    if (this.startOf(rank) !== samples.times[0]) this.tree.removeAt(rank);
    if (count > CHUNK_SAMPLES.value) {
      this.#put(sliceOf(samples, 0, count >> 1));
      this.#put(sliceOf(samples, count >> 1));
    } else if (count > 0) this.#put(samples);
  }

  /** Returns the number of deleted samples. Both times are included. */
  *delete(fromMs: number, toMs: number): Work<number> {
    const [first, last] = [Math.max(0, this.rankAt(fromMs)), this.rankAt(toMs)];
    if (last < 0) return 0;
    const count = this.#deleteIn(last, fromMs, toMs);
    if (first === last) return count;
    const between = yield* this.countIn(first + 1, last);
    yield* this.tree.removeRange(first + 1, last);
    return count + between + this.#deleteIn(first, fromMs, toMs);
  }

  #deleteIn(rank: number, fromMs: number, toMs: number): number {
    const samples = this.samplesOf(rank);
    const count = deleteSamples(samples, fromMs, toMs);
    if (count > 0) this.replace(rank, samples);
    return count;
  }

  #put(samples: Samples): void {
    this.tree.set(keyOf(samples.times[0]), this.#encode(samples));
    this.tree.addCost(SAMPLE_COST * samples.times.length);
  }
}

/** Returns their number. */
export function deleteSamples(samples: Samples, fromMs: number, toMs: number): number {
  const from = countBefore(samples, fromMs);
  const count = countBefore(samples, toMs + 1) - from;
  samples.times.splice(from, count);
  samples.values.splice(from, count);
  return count;
}

function keyOf(ms: number): Uint8Array {
  const key = new Uint8Array(KEY_BYTES);
  for (let at = KEY_BYTES - 1, rest = ms; at >= 0; at--, rest /= 256) key[at] = rest;
  return key;
}

export function timeOfKey(key: Uint8Array): number {
  let ms = 0;
  for (let at = 0; at < KEY_BYTES; at++) ms = 256 * ms + key[at];
  return ms;
}
