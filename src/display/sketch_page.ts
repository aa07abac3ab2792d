/** Describes a filter, a sketch or a time series, for both consoles. It reads little, whatever the size of the value. */
import type { ClientReply } from '../client/reply_reader.ts';
import { utf8 } from '../codec/bytes.ts';
import type { Place } from './collection_page.ts';
import { escapeName } from './escape.ts';
import { bytesOf, fieldsOf, inRows, itemsOf, textOf } from './replies.ts';
import { readSeriesPlot, type SeriesPlace, type SeriesPlot } from './series_plot.ts';

const NAME_BYTES_SHOWN = 200;
const ITEMS_SHOWN = 100;
const QUANTILES = {
  min: '0',
  p1: '0.01',
  p25: '0.25',
  median: '0.5',
  p75: '0.75',
  p90: '0.9',
  p99: '0.99',
  'p99.9': '0.999',
  max: '1',
};

export type { SeriesPlot };

export interface SketchPage {
  readonly name: string;
  /** Such as `Bloom filter of 3 items`. */
  readonly summary: string;
  /** The names and values of its INFO, escaped. The quantiles of a t-digest come first. */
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
export async function readSketchPage(place: SeriesPlace, type: string): Promise<SketchPage | null> {
  const sketch = SKETCHES[type];
  if (sketch === undefined) return null;
  const { name, verb, noun, capacity } = sketch;
  const info = await place.ask(verb, place.key);
  const texts = fieldsOf(info);
  const figure: Figure = (field) => Number(texts.get(field));
  const count = sketch.count(figure);
  const quantiles = type === 'TDIS-TYPE' && count > 0 ? await readQuantiles(place) : [];
  const times = [figure('firstTimestamp'), figure('lastTimestamp')] as const;
  return {
    name,
    summary: `${name} of ${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`,
    fields: [
      ...quantiles,
      ...inRows(itemsOf(info), 2).map(([field, value]) => [textOf(field), shown(value)] as const),
    ],
    ...(capacity && { fullness: count / capacity(figure) }),
    ...(type === 'TSDB-TYPE' && count > 0 ? await readSeriesPlot(place, count, times) : { next: null }),
  };
}

/** Each further part of a filter is larger than the one before by the expansion rate. */
function cuckooSlots(figure: Figure): number {
  const [parts, rate] = [figure('Number of filters'), figure('Expansion rate')];
  const firstSlots = figure('Number of buckets') * figure('Bucket size');
  return firstSlots * (rate <= 1 ? parts : (rate ** parts - 1) / (rate - 1));
}

async function readQuantiles({ ask, key }: Place): Promise<[string, string][]> {
  const values = await ask('TDIGEST.QUANTILE', key, ...Object.values(QUANTILES));
  return Object.keys(QUANTILES).map((name, at) => [name, shown(itemsOf(values)[at])]);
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
