/** Answers a range: reads the samples, filters them, and has them aggregated. It holds one chunk at a time. */

import type { Result } from '../../../kv/requests/result.ts';
import { countResult, listResult } from '../../collection/answer_list.ts';
import { aggregate, type Stretch } from './buckets.ts';
import type { Range } from './range.ts';
import { countBefore, noSamples, type Sample, type Samples } from './samples.ts';
import type { Series } from './series.ts';

/**
 * The rows of a range, in batches of bounded size. A batch may be empty, so that the caller can yield `series.takeCost()`.
 * @param latest A sample to show after the stored ones.
 */
export function* rowsOf(
  series: Series,
  range: Range,
  latest: Sample | null,
  aggregated = aggregate,
): Generator<Samples, void, void> {
  const read = (stretch: Stretch) => filteredSamples(series, range, stretch, latest);
  const width = Math.max(1, range.aggregators.length);
  let left = range.count;
  for (const rows of range.aggregators.length === 0 ? read(range) : aggregated(series, range, read)) {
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
  stretch: Stretch,
  latest: Sample | null,
): Generator<Samples, void, void> {
  const { fromMs, toMs, direction } = stretch;
  const isShown =
    latest !== null && latest.ms >= fromMs && latest.ms <= toMs && latest.ms > (series.last?.ms ?? -1);
  const open = isShown ? filtered({ times: [latest.ms], values: [latest.value] }, range) : null;
  if (open !== null && direction === -1) yield open;
  const stored =
    range.times.length === 0 ? series.read(fromMs, toMs, direction) : chunksWithTimes(series, range, stretch);
  for (const samples of stored) yield filtered(samples, range);
  if (open !== null && direction === 1) yield open;
}

/** Reads only the chunks that FILTER_BY_TS asks for. */
function* chunksWithTimes(
  series: Series,
  range: Range,
  { fromMs, toMs, direction }: Stretch,
): Generator<Samples, void, void> {
  const nextFrom = (ms: number): number | undefined =>
    range.times[direction === 1 ? countBefore(range, ms) : countBefore(range, ms + 1) - 1];
  for (let ms = nextFrom(direction === 1 ? fromMs : toMs); ms !== undefined && ms >= fromMs && ms <= toMs;) {
    const [samples] = direction === 1 ? series.read(ms, toMs) : series.read(fromMs, ms, -1);
    if (samples === undefined) return;
    ms = nextFrom(samples.times[samples.times.length - 1] + direction);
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
