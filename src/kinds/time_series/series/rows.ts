/** Answers a range: reads the samples, filters them, and has them aggregated. It holds one chunk at a time. */

import type { Result } from '../../../kv/requests/result.ts';
import { countResult, listResult, valueResult } from '../../collection/answer_list.ts';
import { aggregate } from './buckets.ts';
import type { Label } from './properties.ts';
import type { Range } from './range.ts';
import { countBefore, noSamples, type Sample, type Samples } from './samples.ts';
import type { Series } from './series.ts';

/**
 * The rows of a range, in batches of bounded size. A batch may be empty, so that the caller can yield `series.takeCost()`.
 * @param latest A sample to show after the stored ones.
 */
export function* rowsOf(series: Series, range: Range, latest: Sample | null): Generator<Samples, void, void> {
  const samples = filteredSamples(series, range, latest);
  const width = Math.max(1, range.aggregators.length);
  let left = range.count;
  for (const rows of range.aggregators.length === 0 ? samples : aggregate(series, range, samples)) {
    if (rows.times.length > left) {
      rows.times.length = left;
      rows.values.length = width * left;
    }
    left -= rows.times.length;
    yield rows;
    if (left === 0) return;
  }
}

function* filteredSamples(
  series: Series,
  range: Range,
  latest: Sample | null,
): Generator<Samples, void, void> {
  const { fromMs, toMs, direction, times } = range;
  const isShown =
    latest !== null && latest.ms >= fromMs && latest.ms <= toMs && latest.ms > (series.last?.ms ?? -1);
  const open = isShown ? filtered({ times: [latest.ms], values: [latest.value] }, range) : null;
  if (open !== null && direction === -1) yield open;
  const stored = times.length === 0 ? series.read(fromMs, toMs, direction) : chunksWithTimes(series, range);
  for (const samples of stored) yield filtered(samples, range);
  if (open !== null && direction === 1) yield open;
}

/** Reads only the chunks that FILTER_BY_TS asks for. */
function* chunksWithTimes(
  series: Series,
  { fromMs, toMs, direction, times }: Range,
): Generator<Samples, void, void> {
  let readMs = direction === 1 ? -1 : Number.POSITIVE_INFINITY;
  for (const ms of direction === 1 ? times : times.toReversed()) {
    if (ms < fromMs || ms > toMs || direction * (ms - readMs) <= 0) continue;
    const [samples] = direction === 1 ? series.read(ms, toMs) : series.read(fromMs, ms, -1);
    if (samples === undefined) return;
    readMs = samples.times[samples.times.length - 1];
    yield samples;
  }
}

function filtered(samples: Samples, range: Range): Samples {
  const { times, values } = range;
  if (times.length === 0 && values.length === 0) return samples;
  const kept = noSamples();
  for (let at = 0; at < samples.times.length; at++) {
    const ms = samples.times[at];
    const value = samples.values[at];
    if (values.length > 0 && !(value >= values[0] && value <= values[1])) continue;
    if (times.length > 0 && times[countBefore(range, ms)] !== ms) continue;
    kept.times.push(ms);
    kept.values.push(value);
  }
  return kept;
}

export function valueOfSample(value: number): Result {
  return { type: 'double', value, isSample: true };
}

export function sampleResult(ms: number, value: number): Result {
  return listResult([countResult(ms), valueOfSample(value)]);
}

export function rowResult({ times, values }: Samples, at: number): Result {
  const width = values.length / times.length;
  if (width === 1) return sampleResult(times[at], values[at]);
  return listResult([
    countResult(times[at]),
    ...values.slice(width * at, width * (at + 1)).map(valueOfSample),
  ]);
}

export function labelsResult(labels: readonly Label[]): Result {
  return listResult(
    labels.map((label) => listResult(label.map(valueResult))),
    'pair-map',
  );
}
