/** Describes a filter, a sketch or a time series, for both consoles. It reads little, whatever the size of the value. */
import type { ClientReply } from '../client/reply_reader.ts';
import { utf8 } from '../codec/bytes.ts';
import type { Place } from './collection_page.ts';
import { escapeName } from './escape.ts';
import { bytesOf, fieldsOf, inRows, itemsOf, numberOf, textOf } from './replies.ts';

/** A page of a series has about so many samples, in at most so many points. */
const PAGE_SAMPLES = 1_000_000;
const POINTS_MAX = 500;
const BUCKETS_MS = [1, 10, 100, 1000, 10_000, 60_000, 600_000, 3_600_000, 21_600_000, 86_400_000];
const NAME_BYTES_SHOWN = 200;
const ITEMS_SHOWN = 100;

export interface SeriesPlot {
  /** Each point is the mean of the samples in so long a time. With 0 it is a sample. */
  readonly bucketMs: number;
  /** A value that is not finite is null. */
  readonly points: readonly (readonly [timeMs: number, value: number | null])[];
}

export interface SketchPage {
  readonly name: string;
  /** Such as `Bloom filter of 3 items`. */
  readonly summary: string;
  /** The names and values of its INFO, escaped. */
  readonly fields: readonly (readonly [string, string])[];
  /** The share of a filter's present capacity that is used. */
  readonly fullness?: number;
  readonly plot?: SeriesPlot;
  /** Where the page of a series' earlier samples begins. */
  readonly next: string | null;
}

type Figure = (name: string) => number;

interface Sketch {
  readonly name: string;
  readonly verb: string;
  readonly noun: string;
  count(figure: Figure): number;
  /** How many items fit before it grows. */
  capacity?(figure: Figure): number;
}

const inserted = (figure: Figure): number => figure('Number of items inserted');

const SKETCHES: Readonly<Record<string, Sketch | undefined>> = {
  'MBbloom--': {
    name: 'Bloom filter',
    verb: 'BF.INFO',
    noun: 'item',
    count: inserted,
    capacity: (figure) => figure('Capacity'),
  },
  MBbloomCF: { name: 'cuckoo filter', verb: 'CF.INFO', noun: 'item', count: inserted, capacity: cuckooSlots },
  'CMSk-TYPE': {
    name: 'count-min sketch',
    verb: 'CMS.INFO',
    noun: 'occurrence',
    count: (figure) => figure('count'),
  },
  'TopK-TYPE': { name: 'top-k list', verb: 'TOPK.INFO', noun: 'place', count: (figure) => figure('k') },
  'TDIS-TYPE': {
    name: 't-digest',
    verb: 'TDIGEST.INFO',
    noun: 'value',
    count: (figure) => figure('Observations'),
  },
  'TSDB-TYPE': {
    name: 'time series',
    verb: 'TS.INFO',
    noun: 'sample',
    count: (figure) => figure('totalSamples'),
  },
};

/** Returns null for any other type. @param type The answer of TYPE. */
export async function readSketchPage(place: Place, type: string): Promise<SketchPage | null> {
  const sketch = SKETCHES[type];
  if (sketch === undefined) return null;
  const { name, verb, noun, capacity } = sketch;
  const info = await place.ask(verb, place.key);
  const texts = fieldsOf(info);
  const figure: Figure = (field) => Number(texts.get(field));
  const count = sketch.count(figure);
  return {
    name,
    summary: `${name} of ${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`,
    fields: inRows(itemsOf(info), 2).map(([field, value]) => [textOf(field), shown(value)]),
    ...(capacity && { fullness: count / capacity(figure) }),
    ...(type === 'TSDB-TYPE' && count > 0 ? await readPlot(place, figure) : { next: null }),
  };
}

/** Each further part of a filter is larger than the one before by the expansion rate. */
function cuckooSlots(figure: Figure): number {
  const [parts, rate] = [figure('Number of filters'), figure('Expansion rate')];
  const firstSlots = figure('Number of buckets') * figure('Bucket size');
  return firstSlots * (rate <= 1 ? parts : (rate ** parts - 1) / (rate - 1));
}

/** The first page has the latest samples. `from` is the time of a page's last sample. */
async function readPlot(
  { ask, key, from }: Place,
  figure: Figure,
): Promise<Pick<SketchPage, 'plot' | 'next'>> {
  const [samples, firstMs, lastMs] = ['totalSamples', 'firstTimestamp', 'lastTimestamp'].map(figure);
  const toMs = from === '' ? lastMs : Number(from);
  const fromMs = Math.max(firstMs, toMs - Math.ceil(((lastMs - firstMs) * PAGE_SAMPLES) / samples));
  // The first and the last bucket may be cut.
  const leastMs = Math.ceil((toMs - fromMs + 1) / (POINTS_MAX - 1));
  const bucketMs = samples <= POINTS_MAX ? 0 : (BUCKETS_MS.find((ms) => ms >= leastMs) ?? leastMs);
  const aggregation = bucketMs === 0 ? [] : ['AGGREGATION', 'avg', `${bucketMs}`];
  const range = await ask('TS.RANGE', key, `${fromMs}`, `${toMs}`, 'COUNT', `${POINTS_MAX}`, ...aggregation);
  const points = itemsOf(range).map((sample): SeriesPlot['points'][number] => {
    const [time, text] = itemsOf(sample);
    const value = Number(textOf(text));
    return [numberOf(time), Number.isFinite(value) ? value : null];
  });
  return { plot: { bucketMs, points }, next: fromMs > firstMs ? `${fromMs - 1}` : null };
}

/** A series' labels and rules are lists of lists. */
function shown(reply: ClientReply, separator = ', '): string {
  if (reply.type === 'integer' || reply.type === 'big-integer') return `${reply.value}`;
  if (reply.type === 'array') {
    const items = itemsOf(reply);
    const texts = items.slice(0, ITEMS_SHOWN).map((item) => shown(item, ' '));
    return [...texts, ...(items.length > ITEMS_SHOWN ? ['…'] : [])].join(separator) || 'none';
  }
  if (reply.type === 'bulk' && reply.value === null) return 'none';
  const bytes = reply.type === 'simple' ? utf8(reply.text) : bytesOf(reply);
  return escapeName(bytes.subarray(0, NAME_BYTES_SHOWN)) + (bytes.length > NAME_BYTES_SHOWN ? '…' : '');
}
