/** The options of TS.RANGE and its relatives: their parser, and their form between nodes. */

import { bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import * as field from '../../../kv/requests/field_codecs.ts';
import { type Invalid, isInvalid, isWord, wrongCount } from '../../../protocol/arguments.ts';
import { parseDouble } from '../../collection/member_arguments.ts';
import { TIME_MAX } from './samples.ts';
import { AGGREGATORS, type Aggregator } from './summary.ts';
import {
  indexOfWord,
  nameIn,
  parseAggregator,
  parseInteger,
  parseLimit,
  parseTime,
  refusal,
  type Words,
} from './words.ts';

const STAMPS = ['start', 'mid', 'end'] as const;
const STAMP_SIGNS = ['-', '~', '+'];
/** The limit of Redis. */
const AGGREGATORS_MAX = 16;

/** Both times are included. */
export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface Aggregation {
  /** Empty: the samples are not aggregated. */
  readonly aggregators: readonly Aggregator[];
  readonly bucketMs: number;
  readonly alignMs: number;
  /** Which time of its bucket a row gets. */
  readonly stamp: (typeof STAMPS)[number];
  readonly showsEmpty: boolean;
}

export interface Range extends Span, Aggregation {
  readonly type: 'range';
  readonly direction: 1 | -1;
  /** LATEST: the open bucket of a rule's target counts as a sample. */
  readonly showsLatest: boolean;
  readonly count: number;
  /** FILTER_BY_TS, in ascending order. Empty: all times. */
  readonly times: readonly number[];
  /** FILTER_BY_VALUE: the least and the greatest. Empty: all values. */
  readonly values: readonly number[];
}

export const RANGE = field.union<Range>(
  {
    range: {
      fromMs: field.number,
      toMs: field.number,
      direction: { encode: (direction) => direction, decode: (raw) => (raw === -1 ? -1 : 1) },
      showsLatest: field.flag,
      count: field.number,
      times: field.list(field.number),
      values: field.list(field.double),
      aggregators: field.list(field.oneOf(...AGGREGATORS)),
      bucketMs: field.number,
      alignMs: field.number,
      stamp: field.oneOf(...STAMPS),
      showsEmpty: field.flag,
    },
  },
  'range of samples',
);

const NO_AGGREGATION: Aggregation = {
  aggregators: [],
  bucketMs: 0,
  alignMs: 0,
  stamp: 'start',
  showsEmpty: false,
};

export function parseSpan([from, to]: Words): Span | Invalid {
  const fromMs = isWord(from, '-') ? 0 : parseLimit(from);
  const toMs = isWord(to, '+') ? TIME_MAX : parseLimit(to);
  if (fromMs === null) return refusal('wrong fromTimestamp');
  return toMs === null ? refusal('wrong toTimestamp') : { fromMs, toMs };
}

/** @param words The two times, and the options after them. */
export function parseRange(words: Words, direction: 1 | -1, verb = 'TS.RANGE'): Range | Invalid {
  const span = parseSpan(words);
  if (isInvalid(span)) return span;
  const count = parseCount(words);
  if (typeof count !== 'number') return count;
  const aggregation = parseAggregation(words, verb);
  if (isInvalid(aggregation)) return aggregation;
  const alignMs = parseAlignment(words, span, aggregation, verb);
  if (typeof alignMs !== 'number') return alignMs;
  const values = parseValueFilter(words);
  if (isInvalid(values)) return values;
  const times = parseTimeFilter(words);
  if (isInvalid(times)) return times;
  const showsLatest = indexOfWord(words, 'LATEST') >= 0;
  const { fromMs, toMs } = span;
  const { aggregators, bucketMs, stamp, showsEmpty } = aggregation;
  return {
    type: 'range',
    fromMs,
    toMs,
    direction,
    showsLatest,
    count,
    times,
    values,
    aggregators,
    bucketMs,
    alignMs,
    stamp,
    showsEmpty,
  };
}

function parseCount(words: Words): number | Invalid {
  let at = indexOfWord(words, 'COUNT');
  // An aggregator has the same name.
  while (at > 0 && (isWord(words[at - 1], 'AGGREGATION') || isWord(words[at - 1], 'REDUCE')))
    at = indexOfWord(words, 'COUNT', at + 1);
  if (at < 0) return Number.MAX_SAFE_INTEGER;
  if (at + 1 === words.length) return refusal('COUNT argument is missing');
  const count = parseLimit(words[at + 1]) ?? parseInteger(words[at + 1]);
  if (count === null) return refusal("Couldn't parse COUNT");
  return count < 1 ? refusal('Invalid COUNT value') : count;
}

function parseAggregation(words: Words, verb: string): Aggregation | Invalid {
  const at = indexOfWord(words, 'AGGREGATION');
  if (at < 0) return NO_AGGREGATION;
  const bucketMs = parseLimit(words[at + 2]) ?? parseInteger(words[at + 2]);
  if (bucketMs === null) return refusal("Couldn't parse AGGREGATION");
  const aggregators = parseAggregators(words[at + 1]);
  if (isInvalid(aggregators)) return aggregators;
  if (bucketMs <= 0) return refusal('bucketDuration must be greater than zero');
  const emptyAt = indexOfWord(words, 'EMPTY');
  if (emptyAt >= 0 && emptyAt !== at + 3 && emptyAt !== at + 5)
    return refusal('EMPTY flag should be the 3rd or 5th flag after AGGREGATION flag');
  const stampAt = indexOfWord(words, 'BUCKETTIMESTAMP');
  if (stampAt >= 0 && stampAt !== at + 3 && stampAt !== at + 4)
    return refusal('BUCKETTIMESTAMP flag should be the 3rd or 4th flag after AGGREGATION flag');
  if (stampAt + 1 === words.length) return wrongCount(verb);
  const stamp = stampAt < 0 ? 'start' : parseStamp(words[stampAt + 1]);
  if (stamp === null) return refusal('unknown BUCKETTIMESTAMP parameter');
  return { aggregators, bucketMs, alignMs: 0, stamp, showsEmpty: emptyAt >= 0 };
}

function parseAggregators(list: Uint8Array): Aggregator[] | Invalid {
  if (list.length === 0) return refusal('Unknown aggregation type');
  const aggregators: Aggregator[] = [];
  for (const name of byteTextOf(list).split(',', AGGREGATORS_MAX + 1)) {
    if (name === '') return refusal('Empty aggregation type in list');
    if (aggregators.length === AGGREGATORS_MAX) return refusal('Too many aggregation types');
    const aggregator = parseAggregator(bytesOfText(name));
    if (aggregator === null) return refusal('Unknown aggregation type');
    aggregators.push(aggregator);
  }
  return aggregators;
}

function parseStamp(word: Uint8Array): Aggregation['stamp'] | null {
  const sign = nameIn(STAMP_SIGNS, word);
  return sign === null ? nameIn(STAMPS, word) : STAMPS[STAMP_SIGNS.indexOf(sign)];
}

function parseAlignment(
  words: Words,
  span: Span,
  { aggregators }: Aggregation,
  verb: string,
): number | Invalid {
  const at = indexOfWord(words, 'ALIGN');
  if (at < 0) return 0;
  if (at + 1 === words.length) return wrongCount(verb);
  const given = parseStamp(words[at + 1]) ?? parseTime(words[at + 1]);
  if (given === null || given === 'mid') return refusal('unknown ALIGN parameter');
  if (aggregators.length === 0) return refusal('ALIGN parameter can only be used with AGGREGATION');
  if (typeof given === 'number') return given;
  if (given === 'start' ? isWord(words[0], '-') : isWord(words[1], '+'))
    return refusal(`${given} alignment can only be used with explicit ${given} timestamp`);
  return given === 'start' ? span.fromMs : span.toMs;
}

function parseValueFilter(words: Words): number[] | Invalid {
  const at = indexOfWord(words, 'FILTER_BY_VALUE');
  if (at < 0) return [];
  if (at + 2 >= words.length) return refusal('FILTER_BY_VALUE one or more arguments are missing');
  const [least, greatest] = [parseDouble(words[at + 1]), parseDouble(words[at + 2])];
  if (least === null) return refusal("Couldn't parse MIN");
  return greatest === null ? refusal("Couldn't parse MAX") : [least, greatest];
}

/** Redis drops the times beyond its limit without a word. Here they all count. */
function parseTimeFilter(words: Words): number[] | Invalid {
  let at = indexOfWord(words, 'FILTER_BY_TS');
  if (at < 0) return [];
  const times = new Set<number>();
  for (let ms = parseLimit(words[++at]); ms !== null; ms = parseLimit(words[++at])) times.add(ms);
  if (times.size === 0) return refusal('FILTER_BY_TS one or more arguments are missing');
  return [...times].sort((a, b) => a - b);
}
