/**
 * Estimates from the centroids of a compressed digest. Half of a centroid's weight lies on each side of its mean, and values are
 * spread evenly between two means. A centroid of weight 1 is an exact observation, and so are the smallest and the largest value.
 */

import { type Nodes, weightOf } from './nodes.ts';

export class Distribution {
  /** The number of observations. */
  readonly total: number;
  readonly min: number;
  readonly max: number;
  /** The number of centroids. */
  readonly count: number;
  /** The mean and the weight of each centroid. */
  readonly pairs: Float64Array;
  /** The weight below each mean: that of the earlier centroids, and half of its own. */
  readonly #below: Float64Array;

  constructor({ summary, pairs, count }: Nodes) {
    this.total = weightOf(summary);
    this.min = summary.min;
    this.max = summary.max;
    this.count = count;
    const memory = new Float64Array(3 * count);
    this.pairs = memory.subarray(0, 2 * count);
    this.#below = memory.subarray(2 * count);
    this.pairs.set(pairs.subarray(0, 2 * count));
    for (let at = 0, before = 0; at < count; before += this.#weight(at++))
      this.#below[at] = before + this.#weight(at) / 2;
  }

  /** The value that this fraction of the observations lies below. */
  quantile(fraction: number): number {
    const { total, count, min, max } = this;
    if (count <= 1) return count === 0 ? Number.NaN : this.#mean(0);
    const rank = fraction * total;
    if (rank < 1) return min;
    if (rank > total - 1) return max;
    const [firstHalf, lastHalf] = [this.#weight(0) / 2, this.#weight(count - 1) / 2];
    if (rank < firstHalf) return min + ((rank - 1) / (firstHalf - 1)) * (this.#mean(0) - min);
    if (total - rank <= lastHalf)
      return lastHalf === 1
        ? max
        : max - ((total - rank - 1) / (lastHalf - 1)) * (max - this.#mean(count - 1));
    const right = Math.max(1, Math.min(count - 1, countUpTo(this.#below, 1, rank)));
    const [low, high] = [this.#mean(right - 1), this.#mean(right)];
    const fromLow = rank - this.#below[right - 1] - this.#exactHalf(right - 1);
    const toHigh = this.#below[right] - rank - this.#exactHalf(right);
    if (fromLow < 0) return low;
    if (toHigh <= 0) return high;
    const between = (low * toHigh + high * fromLow) / (toHigh + fromLow);
    const share = fromLow / (toHigh + fromLow);
    return Math.max(
      low,
      Math.min(Number.isFinite(between) ? between : low * (1 - share) + high * share, high),
    );
  }

  /** The fraction of the observations below the value, and half of those that equal it. */
  fractionBelow(value: number): number {
    const { total, count, min, max } = this;
    if (count === 0) return Number.NaN;
    if (value < min) return 0;
    if (value > max) return 1;
    if (count === 1) return 0.5;
    const right = countUpTo(this.pairs, 2, value);
    if (right === 0) return this.#tail(0, value - min, this.#mean(0) - min);
    const left = right - 1;
    const low = this.#mean(left);
    if (low === value) return this.#fractionAt(left);
    if (right === count) return 1 - this.#tail(left, max - value, max - low);
    const start = this.#below[left] + this.#exactHalf(left);
    const spread = this.#below[right] - this.#exactHalf(right) - start;
    const [high, part] = [this.#mean(right), spread * (value - low)];
    if (Number.isFinite(part) && Number.isFinite(high - low)) return (start + part / (high - low)) / total;
    return (start + spread * ((value / 2 - low / 2) / (high / 2 - low / 2))) / total;
  }

  /** The mean of the observations between two quantiles. */
  trimmedMean(lowFraction: number, highFraction: number): number {
    if (this.count <= 1) return this.quantile(0);
    const [from, to] = [Math.floor(this.total * lowFraction), Math.ceil(this.total * highFraction)];
    let [sum, taken] = [0, 0];
    for (let at = 0, before = 0; at < this.count && before < to; before += this.#weight(at++)) {
      // As in Redis, a centroid that holds both quantiles may count for more than lies between them.
      const weight = Math.min(to - before, Math.max(0, this.#weight(at) - Math.max(0, from - before)));
      sum += this.#mean(at) * weight;
      taken += weight;
    }
    return sum / taken;
  }

  /** For the mean of the centroid `last`, which earlier ones may share. */
  #fractionAt(last: number): number {
    const first = countBelow(this.pairs, this.#mean(last));
    if (first === this.count - 1) return 1 - 0.5 / this.total;
    const start = this.#below[first] - this.#weight(first) / 2;
    const end = this.#below[last] + this.#weight(last) / 2;
    return (start + (end - start) / 2) / this.total;
  }

  /** The fraction between an extreme value and one at that distance from it, on the way to the outermost centroid. */
  #tail(centroid: number, distance: number, width: number): number {
    return (distance === 0 ? 0.5 : 1 + (distance / width) * (this.#weight(centroid) / 2 - 1)) / this.total;
  }

  /** The weight on each side of a centroid that is not spread. */
  #exactHalf(at: number): number {
    return this.#weight(at) === 1 ? 0.5 : 0;
  }

  #mean(at: number): number {
    return this.pairs[2 * at];
  }

  #weight(at: number): number {
    return this.pairs[2 * at + 1];
  }
}

/** How many of every `step`-th number are at most the value. They ascend. */
function countUpTo(numbers: Float64Array, step: number, value: number): number {
  return firstThatFails(numbers.length / step, (at) => numbers[step * at] <= value);
}

function countBelow(pairs: Float64Array, mean: number): number {
  return firstThatFails(pairs.length / 2, (at) => pairs[2 * at] < mean);
}

function firstThatFails(count: number, holds: (at: number) => boolean): number {
  let [low, high] = [0, count];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
