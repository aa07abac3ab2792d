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
import type { ChunkArray } from '../collection/chunk_array.ts';
import { COUNT_MAX } from './grid.ts';
import { bytesOfCounters, COUNTER_BYTES, Sketch } from './sketch.ts';

const BLOCK_BYTES = size('sketch-merge-block-bytes', 16 * 1024, 16);
/** Up to this sum of weights, doubles hold every sum of counters exactly. */
const EXACT_WEIGHT_MAX = 2n ** 21n;
const COUNTERS_PER_COST = 256;
const BIG_COUNTERS_PER_COST = 16;

interface Source {
  readonly key: Uint8Array;
  readonly weight: bigint;
  /** All its counters from the current block up to this offset are 0. */
  next: number;
}

export function* merge(
  keys: LiveKeys,
  { bucket, keys: named, weights }: RequestOf<'cms-merge'>,
): Work<Result> {
  const target = { bucket, key: named[0] };
  const merged = new Sketch(keys, target);
  const { width, depth } = merged.head;
  const sources: Source[] = named.slice(1).map((key, at) => ({ key, weight: weights[at], next: 0 }));
  let [count, weightSum] = [0n, 0n];
  for (const { key, weight } of sources) {
    const { head } = new Sketch(keys, { bucket, key });
    if (head.width !== width || head.depth !== depth) throw new Refused('CMS: width/depth is not equal');
    count += head.count * weight;
    weightSum += weight < 0n ? -weight : weight;
    yield 4;
  }
  if (count < 0n || count > INTEGER_MAX) throw overflow();

  // The old counters must also go from the blocks that the sources leave empty.
  sources.push({ key: target.key, weight: 0n, next: 0 });
  const { counters } = merged;
  const length = bytesOfCounters({ width, depth });
  for (let from = 0; from < length;) {
    const to = Math.min(length, from + BLOCK_BYTES.value);
    const sums = new (weightSum <= EXACT_WEIGHT_MAX ? Sums : BigSums)((to - from) / COUNTER_BYTES);
    let next = length;
    for (const source of sources) {
      if (source.next < to) {
        // It lacks the changes of `merged`, even if it has the same key.
        const array = new Sketch(keys, { bucket, key: source.key }).counters;
        if (source.weight !== 0n)
          yield sums.add(new Uint32Array((yield* array.read(from, to)).buffer), source.weight);
        counters.charge(0, (to - from) / COUNTER_BYTES);
        source.next = yield* firstCounted(array, to, length);
      }
      next = Math.min(next, source.next);
    }
    yield* counters.write(from, new Uint8Array(sums.counters().buffer));
    yield sources.length / COUNTERS_PER_COST;
    from = next === length ? length : next - (next % BLOCK_BYTES.value);
  }
  yield* merged.save(count - merged.head.count);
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
    const [sums, factor] = [this.#sums, Number(weight)];
    for (let at = 0; at < sums.length; at++) sums[at] += counters[at] * factor;
    return sums.length / COUNTERS_PER_COST;
  }

  /** @throws Refused */
  counters(): Uint32Array {
    const sums = this.#sums;
    for (let at = 0; at < sums.length; at++) if (sums[at] < 0 || sums[at] > COUNT_MAX) throw overflow();
    return new Uint32Array(sums);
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

  counters(): Uint32Array {
    if (this.#sums.some((sum) => sum < 0n || sum > COUNT_MAX)) throw overflow();
    return Uint32Array.from(this.#sums, Number);
  }
}

function overflow(): Refused {
  return new Refused('CMS: MERGE overflow');
}
