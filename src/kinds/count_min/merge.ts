/**
 * CMS.MERGE replaces the counters of a sketch by the weighted sums of others. It works a block at a time, and passes over the
 * blocks in which none of them has counted. An overflow is found before anything is saved.
 */

import { size } from '../../base/sizes.ts';
import { INTEGER_MAX } from '../../kv/integer.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { ARRAY_CHUNK_BYTES } from '../collection/chunk.ts';
import type { ChunkArray } from '../collection/chunk_array.ts';
import { COUNT_MAX } from './grid.ts';
import { bytesOfCounters, Sketch } from './sketch.ts';

const BLOCK_CHUNKS = size('sketch-merge-block-chunks', 16, 2);
/** Up to this sum of weights, doubles hold every sum of counters exactly. */
const EXACT_WEIGHT_MAX = 2n ** 21n;
const COUNTERS_PER_COST = 256;
const BIG_COUNTERS_PER_COST = 16;
/** V8 multiplies by a number from here as by a double. With a small integer, a merge takes a tenth longer. */
const FACTOR = new Float64Array(1);

interface Source {
  /** It lacks the changes of the merge, even if it is that of the destination. */
  readonly counters: ChunkArray;
  readonly weight: bigint;
  /** All its counters from the current block up to this offset are 0. */
  next: number;
}

export function* merge(
  keys: LiveKeys,
  { bucket, keys: named, weights }: RequestOf<'cms-merge'>,
): Work<Result> {
  const merged = new Sketch(keys, { bucket, key: named[0] });
  const { width, depth } = merged.head;
  const sources: Source[] = [];
  let [count, weightSum] = [0n, 0n];
  for (const [at, key] of named.entries()) {
    const { head, counters } = new Sketch(keys, { bucket, key });
    if (head.width !== width || head.depth !== depth) throw new Refused('CMS: width/depth is not equal');
    // The destination adds nothing, but its old counters must also go from the blocks that the others leave empty.
    const weight = at === 0 ? 0n : weights[at - 1];
    sources.push({ counters, weight, next: 0 });
    count += head.count * weight;
    weightSum += weight < 0n ? -weight : weight;
    yield 4;
  }
  if (count < 0n || count > INTEGER_MAX) throw overflow();

  const length = bytesOfCounters({ width, depth });
  const chunkBytes = ARRAY_CHUNK_BYTES.value;
  // Text is copied into a `Buffer` more quickly than into another array.
  const block = Buffer.from(new ArrayBuffer(BLOCK_CHUNKS.value * chunkBytes));
  const words = new Uint32Array(block.buffer);
  const isPlain = weights.every((weight) => weight === 1n);
  const sums = new (isPlain ? PlainSums : weightSum <= EXACT_WEIGHT_MAX ? Sums : BigSums)(words.length);
  for (let from = 0; from < length;) {
    const to = Math.min(length, from + block.length);
    let next = length;
    for (const source of sources) {
      if (source.next < to) {
        const { counters, weight } = source;
        if (weight !== 0n) {
          counters.copyChunks(from / chunkBytes, block);
          counters.charge(sums.add(words, weight), words.length);
        }
        source.next = yield* firstCounted(counters, to, length);
        yield counters.takeCost();
      }
      next = Math.min(next, source.next);
    }
    sums.moveTo(words);
    yield* merged.counters.write(from, new Uint8Array(block.buffer, 0, to - from));
    yield sources.length / COUNTERS_PER_COST;
    from = next === length ? length : next - (next % block.length);
  }
  yield* merged.save(count);
  return OK;
}

/** The offset of the first stored byte in `[from, to)`, or else `to`. */
function* firstCounted(counters: ChunkArray, from: number, to: number): Work<number> {
  for (const run of counters.runs(from, to)) {
    if (typeof run !== 'number') return run.offset;
    yield run;
  }
  return to;
}

class Sums {
  readonly #sums: Float64Array;

  constructor(count: number) {
    this.#sums = new Float64Array(count);
  }

  /** Returns its cost. */
  add(counters: Uint32Array, weight: bigint): number {
    FACTOR[0] = Number(weight);
    const sums = this.#sums;
    const factor = FACTOR[0];
    for (let at = 0; at < sums.length; at++) sums[at] += counters[at] * factor;
    return sums.length / COUNTERS_PER_COST;
  }

  /** Begins again at 0. @throws Refused */
  moveTo(counters: Uint32Array): void {
    const sums = this.#sums;
    for (let at = 0; at < sums.length; at++) {
      counters[at] = sums[at];
      if (counters[at] !== sums[at]) throw overflow();
    }
    sums.fill(0);
  }
}

/** Like `Sums`, for weights of 1. Converting the counters to doubles and back took a third of such a merge. */
class PlainSums {
  readonly #sums: Uint32Array;

  constructor(count: number) {
    this.#sums = new Uint32Array(count);
  }

  /** @throws Refused */
  add(counters: Uint32Array): number {
    const sums = this.#sums;
    for (let at = 0; at < sums.length; at++) {
      const sum = (sums[at] + counters[at]) >>> 0;
      if (sum < counters[at]) throw overflow();
      sums[at] = sum;
    }
    return sums.length / COUNTERS_PER_COST;
  }

  moveTo(counters: Uint32Array): void {
    counters.set(this.#sums);
    this.#sums.fill(0);
  }
}

/** Like `Sums`, for weights of any size. */
class BigSums {
  readonly #sums: bigint[];

  constructor(count: number) {
    this.#sums = new Array<bigint>(count).fill(0n);
  }

  add(counters: Uint32Array, weight: bigint): number {
    for (let at = 0; at < counters.length; at++) this.#sums[at] += BigInt(counters[at]) * weight;
    return counters.length / BIG_COUNTERS_PER_COST;
  }

  moveTo(counters: Uint32Array): void {
    if (this.#sums.some((sum) => sum < 0n || sum > COUNT_MAX)) throw overflow();
    counters.set(this.#sums.map(Number));
    this.#sums.fill(0n);
  }
}

function overflow(): Refused {
  return new Refused('CMS: MERGE overflow');
}
