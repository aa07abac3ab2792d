/** Reads a stretch of a time series as a few hundred points, whatever its number of samples. */
import type { Place } from './collection_page.ts';
import { itemsOf, numberOf, textOf } from './replies.ts';

/** A page of a series has about so many samples, in at most so many points. */
const PAGE_SAMPLES = 1_000_000;
const POINTS_MAX = 500;
const BUCKETS_MS = [
  ...[2, 5, 10, 20, 50, 100, 200, 500],
  ...[1, 2, 5, 10, 30].flatMap((count) => [1000 * count, 60_000 * count]),
  ...[1, 2, 3, 6, 12, 24].map((hours) => 3_600_000 * hours),
].sort((a, b) => a - b);
/** A gap is a time without samples that is longer than so many of their usual steps. */
const GAP_STEPS = 5;

/** Both times are included. */
export type TimeSpan = readonly [fromMs: number, toMs: number];
/** A value that is not finite is null. The line breaks at a point without a mean, and each gap has such a point. */
export type PlotPoint = readonly [
  timeMs: number,
  mean: number | null,
  min: number | null,
  max: number | null,
];

export interface SeriesPlot {
  /** Each point sums up the samples in so long a time. With 0 it is a sample. */
  readonly bucketMs: number;
  readonly points: readonly PlotPoint[];
  /** The times of the points that have such a sample. */
  readonly notFinite: Readonly<Record<'NaN' | 'inf' | '-inf', readonly number[]>>;
  readonly shown: TimeSpan;
  /** From the first sample of the series to its last. */
  readonly whole: TimeSpan;
}

export interface SeriesPlace extends Place {
  /** `FROM-TO` in milliseconds. It takes the place of the page, and is cut to a page's length. */
  readonly zoom?: string;
}

/** A sample, or a bucket of samples. */
interface Row {
  readonly timeMs: number;
  readonly mean: number;
  readonly min: number;
  readonly max: number;
  readonly nans: number;
  readonly count: number;
}

/** The first page has the latest samples. `from` is the time of a page's last sample. */
export async function readSeriesPlot(
  place: SeriesPlace,
  samples: number,
  whole: TimeSpan,
): Promise<{ plot: SeriesPlot; next: string | null }> {
  const [firstMs, lastMs] = whole;
  const zoom = /^(\d+)-(\d+)$/
    .exec(place.zoom ?? '')
    ?.slice(1)
    .map(Number);
  const toMs = Math.min(lastMs, zoom?.[1] ?? (place.from === '' ? lastMs : Number(place.from)));
  const pageMs = Math.ceil(((lastMs - firstMs) * PAGE_SAMPLES) / samples);
  const fromMs = Math.min(toMs, Math.max(firstMs, toMs - pageMs, zoom?.[0] ?? 0));
  const shown = [fromMs, toMs] as const;
  const { bucketMs, rows } = await readRows(place, shown);
  const timesOf = (has: (row: Row) => boolean): number[] => rows.filter(has).map(({ timeMs }) => timeMs);
  const notFinite = {
    NaN: timesOf(({ nans }) => nans > 0),
    inf: timesOf(({ max }) => max === Number.POSITIVE_INFINITY),
    '-inf': timesOf(({ min }) => min === Number.NEGATIVE_INFINITY),
  };
  return {
    plot: { bucketMs, points: pointsOf(rows, bucketMs), notFinite, shown, whole },
    next: zoom === undefined && fromMs > firstMs ? `${fromMs - 1}` : null,
  };
}

async function readRows(
  { ask, key }: Place,
  [fromMs, toMs]: TimeSpan,
): Promise<{ bucketMs: number; rows: Row[] }> {
  const read = async (...options: string[]): Promise<Row[]> =>
    itemsOf(await ask('TS.RANGE', key, `${fromMs}`, `${toMs}`, ...options)).map((row) => {
      const [time, ...texts] = itemsOf(row);
      const values = texts.map((text) => Number(textOf(text).replace('inf', 'Infinity')));
      const [mean, min = mean, max = mean, nans = Number(Number.isNaN(mean)), count = 1] = values;
      // Rounding can take the mean of equal values past them.
      return { timeMs: numberOf(time), mean: Math.max(min, Math.min(max, mean)), min, max, nans, count };
    });
  const samples = await read('COUNT', `${POINTS_MAX + 1}`);
  if (samples.length <= POINTS_MAX) return { bucketMs: 0, rows: samples };
  // The first and the last bucket may be cut.
  const leastMs = Math.ceil((toMs - fromMs + 1) / (POINTS_MAX - 1));
  const bucketMs = BUCKETS_MS.find((ms) => ms >= leastMs) ?? leastMs;
  return { bucketMs, rows: await read('AGGREGATION', 'avg,min,max,countnan,countall', `${bucketMs}`) };
}

function pointsOf(rows: readonly Row[], bucketMs: number): PlotPoint[] {
  const distances = rows.slice(1).map(({ timeMs }, at) => timeMs - rows[at].timeMs);
  // The usual step is the median, since the gaps would lengthen a mean.
  const steps = rows
    .flatMap(({ count }, at) => (count > 1 ? bucketMs / count : (distances[at] ?? [])))
    .sort((a, b) => a - b);
  const gapMs = bucketMs + GAP_STEPS * steps[(steps.length - 1) >> 1];
  const finite = (value: number): number | null => (Number.isFinite(value) ? value : null);
  return rows.flatMap(({ timeMs, mean, min, max }, at): PlotPoint[] => {
    const point = [timeMs, finite(mean), finite(min), finite(max)] as const;
    return distances[at] > gapMs ? [point, [timeMs + distances[at] / 2, null, null, null]] : [point];
  });
}
