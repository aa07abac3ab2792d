/** The rows of a range of one series, and the commands that read all series with certain labels. */
import type { Database } from '../database.ts';
import { type Expected, groupsOf, type Reply, roughly } from '../reply.ts';
import type { Arguments, Words } from '../syntax.ts';
import {
  aggregated,
  type Buckets,
  bucketOf,
  existingSeries,
  type Sample,
  SERIES_TYPE,
  type Series,
  samplesIn,
  takenBy,
  withSample,
} from './series_content.ts';
import { openSampleOf } from './series_rules.ts';

/** A time, and a value for each aggregator. */
type Row = readonly [ms: number, ...values: number[]];

export function lastSampleOf(args: Arguments, db: Database, key: string): Expected {
  const series = existingSeries(db, key);
  const last = (args.has('LATEST') && openSampleOf(db, key, series)) || series.samples.at(-1);
  return last === undefined ? [] : shown(last);
}

export function rangeOf(args: Arguments, db: Database, key: string): Expected {
  return limited(args, rowsOf(args, shownSeries(args, db, key)));
}

export function queryIndex(args: Arguments, db: Database): Expected {
  return selected(args, db).map(([key]) => key);
}

export function getMany(args: Arguments, db: Database): Expected {
  return selected(args, db).map(([key, { labels }]) => [
    key,
    shownLabels(args, labels),
    lastSampleOf(args, db, key),
  ]);
}

export function rangeMany(args: Arguments, db: Database): Expected {
  const all = selected(args, db);
  if (!args.has('GROUPBY'))
    return all.map(([key, { labels }]) => [key, shownLabels(args, labels), rangeOf(args, db, key)]);
  const [label, reducer] = [args.one('group'), args.one('reducer')];
  const values = [...new Set(all.flatMap(([, series]) => labelOf(series, label) || []))].sort();
  return values.map((value) => {
    const keys = all.flatMap(([key, series]) => (labelOf(series, label) === value ? key : []));
    const rows = keys.flatMap((key) => rowsOf(args, shownSeries(args, db, key)));
    const times = [...new Set(rows.map(([ms]) => ms))].sort((one, other) => one - other);
    const reduced = times.map((ms): Row => {
      const numbers = rows.flatMap(([at, number]) => (at === ms ? number : []));
      // Unlike an empty bucket, a time with only NaN has no sum.
      return [
        ms,
        reducer === 'sum' && numbers.every(Number.isNaN) ? Number.NaN : aggregated(reducer, numbers),
      ];
    });
    const labels: Series['labels'] = [[label, value], ...groupLabels(reducer, keys)];
    return [`${label}=${value}`, shownLabels(args, labels), limited(args, reduced)];
  });
}

/** RESP3 has maps in place of pairs, and tells how the rows were made. */
export function seriesAsResp2(words: Words, reply: readonly Reply[]): Reply {
  const pairs = (map: Reply): Reply[][] => groupsOf(map as Reply[], 2);
  if (words[0] === 'TS.INFO')
    return pairs(reply).flatMap(([name, value]) => [
      name,
      name === 'labels' ? pairs(value) : name === 'rules' ? pairs(value).map((rule) => rule.flat()) : value,
    ]);
  return pairs(reply).map(([name, entry]) => {
    const [labels, ...rest] = entry as Reply[][];
    const hasGroupLabels = words.includes('GROUPBY') && words.includes('WITHLABELS');
    const added = hasGroupLabels ? groupLabels(`${rest[0][1]}`, rest[1][1] as string[]) : [];
    return [name, [...pairs(labels), ...added], rest[rest.length - 1]];
  });
}

function groupLabels(reducer: string, keys: readonly string[]): Series['labels'] {
  return [
    ['__reducer__', reducer],
    ['__source__', keys.join()],
  ];
}

function shownSeries(args: Arguments, db: Database, key: string): Series {
  const series = existingSeries(db, key);
  const open = args.has('LATEST') ? openSampleOf(db, key, series) : undefined;
  return open && samplesIn(series, open[0]).length === 0 ? withSample(series, open) : series;
}

/** Empty if it has none. */
function labelOf({ labels }: Series, name: string): string {
  return new Map(labels).get(name) ?? '';
}

function selected(args: Arguments, db: Database): [string, Series][] {
  const holds = (filter: string, series: Series): boolean => {
    const [, name, negation, values] = /^(\w+)(!?)=\(?([^)]*)/.exec(filter) ?? [];
    return values.split(',').includes(labelOf(series, name)) === (negation === '');
  };
  return db
    .visible()
    .flatMap(({ key, type, content }) =>
      type === SERIES_TYPE && args.all('filter').every((filter) => holds(filter, content))
        ? [[key, content]]
        : [],
    );
}

function shownLabels(args: Arguments, labels: Series['labels']): Expected {
  return args.has('WITHLABELS')
    ? labels
    : args.all('label').map((name) => [name, new Map(labels).get(name) ?? null]);
}

function shown([ms, ...values]: Row): Expected {
  return [ms, ...values.map((value) => roughly(value))];
}

function goesBack(args: Arguments): boolean {
  return args.list[0].word.includes('REV');
}

function limited(args: Arguments, rows: readonly Row[]): Expected {
  return (goesBack(args) ? rows.toReversed() : rows).slice(0, args.number('count', rows.length)).map(shown);
}

export function spanOf(args: Arguments): [fromMs: number, toMs: number] {
  return [args.number('from', 0), args.number('to', Number.POSITIVE_INFINITY)];
}

/** By rising time. */
function rowsOf(args: Arguments, series: Series): Row[] {
  const times = args.all('time').map(Number);
  const kept = series.samples.filter(
    ([ms, value]) =>
      (times.length === 0 || times.includes(ms)) &&
      (!args.has('least') || (value >= args.number('least') && value <= args.number('most'))),
  );
  const [fromMs, toMs] = spanOf(args);
  const samples = kept.filter(([ms]) => ms >= fromMs && ms <= toMs);
  if (!args.has('AGGREGATION') || fromMs > toMs) return samples;
  const numbers = kept.filter(([, value]) => !Number.isNaN(value));
  const buckets = { bucketMs: args.number('bucketMs'), alignMs: args.number('alignMs', 0) };
  const aggregators = args.one('aggregator').split(',');
  const stampMs = Math.floor((buckets.bucketMs * ['-', '~', '+'].indexOf(args.optional('stamp') ?? '-')) / 2);
  return startsOf(args, samples, numbers, buckets).flatMap((startMs): Row[] => {
    const inside = samples.filter(([ms]) => bucketOf(ms, buckets) === startMs);
    const values = inside.map(([, value]) => value);
    if (!args.has('EMPTY') && aggregators.every((name) => takenBy(name, values).length === 0)) return [];
    const endMs = startMs + buckets.bucketMs;
    const results = aggregators.map((name) => {
      if (name === 'twa') return weightedMean(kept, [fromMs, toMs], buckets, startMs);
      if (name !== 'last') return aggregated(name, values);
      // A bucket without a value repeats the one before it.
      return numbers.findLast(([ms]) => ms < endMs && ms <= toMs)?.[1] ?? Number.NaN;
    });
    return [[Math.max(0, startMs) + stampMs, ...results]];
  });
}

/**
 * EMPTY adds the buckets between those with samples, and those at an end of the range that lie between two numbers. A gap may be years
 * long, so only what COUNT can reach of it is listed.
 */
function startsOf(
  args: Arguments,
  samples: readonly Sample[],
  numbers: readonly Sample[],
  buckets: Buckets,
): number[] {
  const starts = new Set(samples.map(([ms]) => bucketOf(ms, buckets)));
  const [fromMs, toMs] = spanOf(args);
  const shownEnds = [fromMs, toMs].filter(
    (endMs) => numbers.some(([ms]) => ms < endMs) && numbers.some(([ms]) => ms > endMs),
  );
  const known = [...starts, ...shownEnds.map((ms) => bucketOf(ms, buckets))];
  const [first, last] = [Math.min(...known), Math.max(...known)];
  for (let at = 0; args.has('EMPTY') && at < args.number('count'); at++) {
    const startMs = goesBack(args) ? last - at * buckets.bucketMs : first + at * buckets.bucketMs;
    if (startMs >= first && startMs <= last) starts.add(startMs);
  }
  return [...starts].sort((one, other) => one - other);
}

/**
 * The mean height of the line through the samples, where it passes both the bucket and the range. Within the range, NaN can break the
 * line between two buckets. Beyond an end of the series, the last value holds for half of the last step.
 */
function weightedMean(
  kept: readonly Sample[],
  [fromMs, toMs]: readonly number[],
  buckets: Buckets,
  startMs: number,
): number {
  const endMs = startMs + buckets.bucketMs;
  const [lowMs, highMs] = [Math.max(startMs, fromMs), Math.min(endMs, toMs)];
  const inRange = kept.filter(([ms]) => ms >= fromMs && ms <= toMs);
  const numbersAround = (ms: number): Sample[] =>
    inRange.filter((one) => isNumber(one) && bucketOf(one[0], buckets) === bucketOf(ms, buckets));
  const inside = numbersAround(startMs);
  const before = kept.filter((one) => isNumber(one) && one[0] < lowMs).reverse();
  const after = kept.filter((one) => isNumber(one) && one[0] >= lowMs && !inside.includes(one));
  if (inside.length === 0) {
    if (before[0] && after[0]) return pointAt((lowMs + highMs) / 2, before[0], after[0])[1];
    const [near, far] = [...before, ...after];
    const holds =
      far && Math.max(lowMs - near[0], near[0] - highMs) < Math.floor(Math.abs(far[0] - near[0]) / 2);
    return holds ? near[1] : Number.NaN;
  }
  const previous = inRange.findLast(([ms]) => ms < startMs);
  const from = previous ? numbersAround(previous[0]).at(-1) : before[0];
  const to = inRange.find(([ms]) => ms >= endMs) ?? after[0];
  const points = [
    ...(from ? [pointAt(lowMs, from, inside[0])] : []),
    ...inside,
    ...(to && isNumber(to) ? [pointAt(highMs, inside[inside.length - 1], to)] : []),
  ];
  const spanMs = points[points.length - 1][0] - points[0][0];
  const areas = points
    .slice(1)
    .map(([ms, value], at) => ((ms - points[at][0]) * (value + points[at][1])) / 2);
  return spanMs === 0 ? inside[0][1] : aggregated('sum', areas) / spanMs;
}

function pointAt(ms: number, [oneMs, one]: Sample, [otherMs, other]: Sample): Sample {
  return [ms, one + ((other - one) * (ms - oneMs)) / (otherMs - oneMs)];
}

function isNumber([, value]: Sample): boolean {
  return !Number.isNaN(value);
}
