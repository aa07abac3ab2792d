/** What a time series holds, and what a new sample does to it. */
import type { Database } from '../database.ts';
import { Refusal } from '../reply.ts';

export type Sample = readonly [ms: number, value: number];

export interface Buckets {
  readonly bucketMs: number;
  readonly alignMs: number;
}

/** It writes one sample for each bucket to its target, once a later bucket has begun. */
export interface Rule extends Buckets {
  readonly target: string;
  readonly aggregator: string;
  /** The start of the open bucket. Null until a sample has been appended. */
  readonly openMs: number | null;
  readonly openValues: readonly number[];
}

export interface Series {
  readonly retentionMs: number;
  readonly chunkBytes: number;
  readonly encoding: string;
  readonly policy: string;
  readonly ignoredMs: number;
  readonly ignoredChange: number;
  readonly labels: readonly (readonly [name: string, value: string])[];
  /** Retention has ended what lies before this time. */
  readonly horizonMs: number;
  /** By time, and none before the horizon. */
  readonly samples: readonly Sample[];
  readonly rules: readonly Rule[];
  /** The series whose rule writes this one. */
  readonly source: string | null;
}

declare module '../database.ts' {
  interface Contents {
    'TSDB-TYPE': Series;
  }
}

export const SERIES_TYPE = 'TSDB-TYPE';

const DUPLICATES: Readonly<Record<string, (old: number, added: number) => number>> = {
  first: (old, added) => (Number.isNaN(old) ? added : old),
  last: (old, added) => (Number.isNaN(added) ? old : added),
  min: Math.min,
  max: Math.max,
  sum: (old, added) => old + added,
};

export function existingSeries(db: Database, key: string): Series {
  return db.existing(key, SERIES_TYPE, 'the key does not exist');
}

export function putSeries(db: Database, key: string, series: Series): void {
  db.put(key, { type: SERIES_TYPE, content: series });
}

export function lastMsOf({ samples }: Series): number {
  return samples.at(-1)?.[0] ?? 0;
}

/**
 * Counts retention back from the latest sample that does not lie in the future. A sample moves the horizon only forwards, and a deletion
 * only back. Each write begins by moving it back, since the clocks may have been set.
 */
export function withHorizon(
  db: Database,
  key: string,
  series: Series,
  way: 'forwards' | 'back' | 'either',
): Series {
  if (series.retentionMs === 0) return { ...series, horizonMs: 0 };
  const presentMs = samplesIn(series, 0, Math.floor(db.toWallMs(key))).at(-1)?.[0] ?? 0;
  const dueMs = Math.max(0, presentMs - series.retentionMs);
  const horizonMs =
    way === 'either' ? dueMs : (way === 'back' ? Math.min : Math.max)(series.horizonMs, dueMs);
  return { ...series, horizonMs, samples: samplesIn(series, horizonMs) };
}

/** Both times are included. */
export function samplesIn({ samples }: Series, fromMs: number, toMs = Number.POSITIVE_INFINITY): Sample[] {
  return samples.filter(([ms]) => ms >= fromMs && ms <= toMs);
}

export function withoutSamples(series: Series, fromMs: number, toMs: number): Series {
  return { ...series, samples: series.samples.filter(([ms]) => ms < fromMs || ms > toMs) };
}

/** Replaces a sample of the same time. */
export function withSample(series: Series, sample: Sample): Series {
  const [ms] = sample;
  return { ...series, samples: [...samplesIn(series, 0, ms - 1), sample, ...samplesIn(series, ms + 1)] };
}

/** Null if the sample is ignored, as too close to the last one. @throws Refusal */
export function withAdded(series: Series, [ms, value]: Sample, policy: string): Series | null {
  if (ms < series.horizonMs) throw new Refusal('older than retention');
  const [lastMs, lastValue] = series.samples.at(-1) ?? [0, Number.NaN];
  const isClose = ms - lastMs <= series.ignoredMs && Math.abs(value - lastValue) <= series.ignoredChange;
  if (policy === 'last' && ms >= lastMs && isClose) return null;
  const old = samplesIn(series, ms, ms).at(0)?.[1];
  if (old === undefined) return withSample(series, [ms, value]);
  const isUndefined = /^(min|max|sum)$/.test(policy) && Number.isNaN(old) !== Number.isNaN(value);
  if (policy === 'block' || isUndefined) throw new Refusal('Error at upsert');
  return withSample(series, [ms, DUPLICATES[policy](old, value)]);
}

/** The first bucket may begin before 0. */
export function bucketOf(ms: number, { bucketMs, alignMs }: Buckets): number {
  return alignMs + bucketMs * Math.floor((ms - alignMs) / bucketMs);
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);

/** By Redis' formula, since a rule's target keeps all digits of it. */
function variance(numbers: readonly number[], of: 'population' | 'sample'): number {
  const [count, total, squares] = [numbers.length, sum(numbers), sum(numbers.map((one) => one * one))];
  const mean = total / count;
  const own = Math.max(0, (squares - (2 * total * total) / count + mean * mean * count) / count);
  return of === 'population' || count === 1 ? own : (own * count) / (count - 1);
}

/** Each gets at least one number, and no NaN. */
const STATISTICS: Readonly<Record<string, (numbers: readonly number[]) => number>> = {
  sum,
  avg: (numbers) => sum(numbers) / numbers.length,
  min: (numbers) => Math.min(...numbers),
  max: (numbers) => Math.max(...numbers),
  range: (numbers) => Math.max(...numbers) - Math.min(...numbers),
  first: (numbers) => numbers[0],
  last: (numbers) => numbers[numbers.length - 1],
  'var.p': (numbers) => variance(numbers, 'population'),
  'var.s': (numbers) => variance(numbers, 'sample'),
  'std.p': (numbers) => Math.sqrt(variance(numbers, 'population')),
  'std.s': (numbers) => Math.sqrt(variance(numbers, 'sample')),
};

export const AGGREGATORS = [...Object.keys(STATISTICS), 'count', 'countnan', 'countall'];

export function takenBy(aggregator: string, values: readonly number[]): number[] {
  return values.filter(
    (value) => aggregator === 'countall' || Number.isNaN(value) === (aggregator === 'countnan'),
  );
}

export function aggregated(aggregator: string, values: readonly number[]): number {
  const taken = takenBy(aggregator, values);
  if (aggregator.startsWith('count')) return taken.length;
  return taken.length > 0 || aggregator === 'sum' ? STATISTICS[aggregator](taken) : Number.NaN;
}
