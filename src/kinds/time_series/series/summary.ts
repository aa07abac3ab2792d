/**
 * Sums up the samples of one bucket, for all aggregators at once. They may come in either order of time. The formulas are those of
 * Redis, so that the results have the same digits, and use only arithmetic that every processor rounds alike.
 */

import type { Sample } from './samples.ts';

/** In the order of their stored numbers, which are those of Redis less 1. */
export const AGGREGATORS = [
  ...['min', 'max', 'sum', 'avg', 'count', 'first', 'last', 'range'],
  ...['std.p', 'std.s', 'var.p', 'var.s', 'twa', 'countnan', 'countall'],
] as const;
export type Aggregator = (typeof AGGREGATORS)[number];

/** In the order in which a rule stores them. */
export const SUMMARY_FIELDS = [
  ...['count', 'nans', 'sum', 'shrunkSum', 'squares', 'min', 'max'],
  ...['firstValue', 'lastValue', 'lastMs', 'fromMs', 'toMs', 'area'],
] as const;
export const SHRINK = 2 ** 64;
const NO_TIME = -1;

/** It is negative if the first bucket begins before 0. */
export function bucketStart(ms: number, bucketMs: number, alignMs: number): number {
  const rest = (ms - alignMs) % bucketMs;
  return ms - (rest < 0 ? rest + bucketMs : rest);
}

export class Summary {
  /** Only `nans` counts the samples that are NaN. */
  count = 0;
  nans = 0;
  sum = 0;
  /** The sum divided by `SHRINK`, for an average whose sum overflows. */
  shrunkSum = 0;
  squares = 0;
  min = Number.POSITIVE_INFINITY;
  max = Number.NEGATIVE_INFINITY;
  firstValue = Number.NaN;
  /** Before the first sample: the one that `enter` was given. */
  lastValue = Number.NaN;
  lastMs = NO_TIME;
  /** `area` is the integral of the line through the samples, between these times. */
  fromMs = NO_TIME;
  toMs = NO_TIME;
  area = 0;

  /** The sample that was added last, unless it was NaN. */
  get last(): Sample | null {
    return this.count === 0 ? null : { ms: this.lastMs, value: this.lastValue };
  }

  copy(): Summary {
    return Object.assign(new Summary(), this);
  }

  /** For `twa`, before the first `add`: the line begins at the bucket's edge, and comes from this sample outside. */
  enter(edgeMs: number, outside: Sample | null): void {
    if (outside === null || Number.isNaN(outside.value)) return;
    this.fromMs = edgeMs;
    this.lastMs = outside.ms;
    this.lastValue = outside.value;
  }

  add(ms: number, value: number): void {
    if (Number.isNaN(value)) {
      this.nans++;
      return;
    }
    if (this.count++ === 0) this.#begin(ms, value);
    else this.area += ((this.lastValue + value) * Math.abs(ms - this.lastMs)) / 2;
    this.sum += value;
    this.shrunkSum += value / SHRINK;
    this.squares += value * value;
    if (value < this.min) this.min = value;
    if (value > this.max) this.max = value;
    this.lastValue = value;
    this.lastMs = ms;
    this.toMs = ms;
  }

  #begin(ms: number, value: number): void {
    this.firstValue = value;
    if (this.fromMs === NO_TIME) this.fromMs = ms;
    else this.area += ((this.#valueAt(this.fromMs, { ms, value }) + value) * Math.abs(ms - this.fromMs)) / 2;
  }

  /** For `twa`, after the last `add`: the line goes on to the bucket's other edge, towards this sample outside. */
  leave(edgeMs: number, outside: Sample | null): void {
    if (this.count === 0 || outside === null || Number.isNaN(outside.value)) return;
    this.area += ((this.#valueAt(edgeMs, outside) + this.lastValue) * Math.abs(edgeMs - this.lastMs)) / 2;
    this.toMs = edgeMs;
  }

  #valueAt(ms: number, next: Sample): number {
    const last = { ms: this.lastMs, value: this.lastValue };
    return last.ms < next.ms ? interpolate(last, next, ms) : interpolate(next, last, ms);
  }

  /** Whether the bucket has a sample that the aggregator takes. */
  has(aggregator: Aggregator): boolean {
    if (aggregator === 'countnan') return this.nans > 0;
    return this.count > 0 || (aggregator === 'countall' && this.nans > 0);
  }

  /** Without samples, sums and counts are 0, and the others NaN. */
  result(aggregator: Aggregator): number {
    const { count, sum } = this;
    if (aggregator === 'sum') return sum;
    if (aggregator === 'count') return count;
    if (aggregator === 'countnan') return this.nans;
    if (aggregator === 'countall') return count + this.nans;
    if (count === 0) return Number.NaN;
    switch (aggregator) {
      case 'min':
        return this.min;
      case 'max':
        return this.max;
      case 'range':
        return this.max - this.min;
      case 'first':
        return this.firstValue;
      case 'last':
        return this.lastValue;
      case 'avg':
        return Number.isFinite(sum) ? sum / count : (this.shrunkSum / count) * SHRINK;
      case 'var.p':
        return this.#variance();
      case 'var.s':
        return count === 1 ? 0 : (this.#variance() * count) / (count - 1);
      case 'std.p':
        return Math.sqrt(this.#variance());
      case 'std.s':
        return Math.sqrt(this.result('var.s'));
      case 'twa':
        return this.fromMs === this.toMs ? this.lastValue : this.area / Math.abs(this.toMs - this.fromMs);
    }
  }

  /** Rounding can take it below 0 for equal values. */
  #variance(): number {
    const { count, sum, squares } = this;
    const mean = sum / count;
    return Math.max(0, (squares - (2 * sum * sum) / count + mean * mean * count) / count);
  }
}

/** The value at a time, on the line through two samples. */
export function interpolate(earlier: Sample, later: Sample, ms: number): number {
  return earlier.value + ((ms - earlier.ms) * (later.value - earlier.value)) / (later.ms - earlier.ms);
}
