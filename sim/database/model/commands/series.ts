/** Time series. Their values are multiples of a quarter, so that sums are exact. */
import { type Command, type Draws, type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import { type Expected, integerIn, numeral, Refusal } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import {
  AGGREGATORS,
  existingSeries,
  lastMsOf,
  putSeries,
  type Sample,
  SERIES_TYPE,
  type Series,
  samplesIn,
  withAdded,
  withHorizon,
} from './series_content.ts';
import { getMany, lastSampleOf, queryIndex, rangeMany, rangeOf, spanOf } from './series_ranges.ts';
import { createRule, deleteRule, liveRulesOf, putAdded, putWithout, ruleInto } from './series_rules.ts';

const NEW_SERIES: Series = {
  retentionMs: 0,
  chunkBytes: 4096,
  encoding: 'compressed',
  policy: 'block',
  ignoredMs: 0,
  ignoredChange: 0,
  labels: [],
  horizonMs: 0,
  samples: [],
  rules: [],
  source: null,
};
const FAR_FUTURE_MS = 9e12;
const POLICIES = ['block', 'first', 'last', 'last', 'min', 'max', 'sum'];
const LABELS = ['room', 'unit'];
const LABEL_VALUES = ['a', 'b', 'c'];
const SETTINGS =
  '[RETENTION retentionMs] [CHUNK_SIZE chunkBytes] [DUPLICATE_POLICY policy] [IGNORE ignoredMs ignoredChange]';
const LABELLED = '[LABELS name:room labelValue [name:unit labelValue]]';
const SPAN = '(-|from:time) (+|to:time)';
const FILTERS = '[FILTER_BY_TS time...] [FILTER_BY_VALUE least most]';
/** It keeps its place, since an option such as LATEST would be taken for a further label. */
const SHOWN_LABELS = '([WITHLABELS|SELECTED_LABELS label [label]])';
const SELECTION = 'filter:matcher [filter]';
const aggregation = (slot: string): string =>
  `[ALIGN alignMs] AGGREGATION aggregator:${slot} bucketMs [BUCKETTIMESTAMP stamp]`;
/** A gap may be years long, so EMPTY always has a COUNT. */
const ROWS = `(${FILTERS} [COUNT count] [${aggregation('aggregators')}]|${FILTERS} COUNT count ${aggregation('aggregators')} EMPTY)`;

const RULE_COMMANDS: readonly Command[] = [
  write(
    'TS.CREATERULE source destination AGGREGATION aggregator:ruleAggregator bucketMs [alignMs]',
    createRule,
    'newest',
    'two-keys',
  ),
  write('TS.DELETERULE source destination', deleteRule, 'newest', 'rare'),
];

const QUERY_COMMANDS: readonly Command[] = [
  read(`TS.QUERYINDEX ${SELECTION}`, queryIndex, 'scans', 'newest'),
  read(`TS.MGET [LATEST] ${SHOWN_LABELS} FILTER ${SELECTION}`, getMany, 'scans', 'newest'),
  read(
    `(TS.MRANGE|TS.MREVRANGE) ${SPAN} [LATEST] ${ROWS} ${SHOWN_LABELS} FILTER ${SELECTION}`,
    rangeMany,
    'scans',
    'newest',
  ),
  read(
    `(TS.MRANGE|TS.MREVRANGE) ${SPAN} [LATEST] [COUNT count] [${aggregation('aggregator')}] ${SHOWN_LABELS} FILTER ${SELECTION} GROUPBY group:label REDUCE reducer`,
    rangeMany,
    'scans',
    'newest',
  ),
];

export const SERIES: Family = {
  name: 'series',
  type: SERIES_TYPE,
  slots: {
    time: (draws) => `${drawTime(draws, 100)}`,
    newTime: (draws) => `${drawTime(draws, 750)}`,
    reading: (draws) => (draws.random.chance(draws.membersMax > 3 ? 30 : 250) ? 'nan' : draws.word('amount')),
    amount: ({ random }) => `${random.between(-8, random.pick([8, 4000])) / 4}`,
    least: ({ random }) => `${random.between(-3, 1)}`,
    most: ({ random }) => `${random.pick([1, 500])}`,
    retentionMs: ({ random }) => `${random.pick([0, 20, 200, 5000])}`,
    chunkBytes: ({ random }) => `${random.pick([48, 128, 8192])}`,
    encoding: ({ random }) => random.pick(['compressed', 'uncompressed']),
    policy: ({ random }) => random.pick(POLICIES),
    ignoredMs: ({ random }) => `${random.pick([0, 5, 50])}`,
    ignoredChange: ({ random }) => random.pick(['0', '1.5', '100']),
    room: () => 'room',
    unit: () => 'unit',
    label: ({ random }) => random.pick(LABELS),
    labelValue: ({ random }) => random.pick(LABEL_VALUES),
    matcher: (draws) =>
      `${draws.word('label')}=${draws.random.pick(['a', 'b', '(a,c)', '(a,b,c)', '(a,b,c)'])}`,
    filter: (draws) =>
      draws.word('label') + draws.random.pick(['=', '!=']) + draws.random.pick(['', 'a', '(b,c)']),
    aggregator: ({ random }) => random.pick([...AGGREGATORS, 'first', 'last', 'twa', 'twa', 'twa']),
    aggregators: (draws) =>
      Array.from({ length: draws.random.pick([1, 1, 3]) }, () => draws.word('aggregator')).join(),
    // With `twa`, a bucket would depend on when TS.MADD sums it up again.
    ruleAggregator: ({ random }) => random.pick(AGGREGATORS),
    reducer: ({ random }) => random.pick(AGGREGATORS.filter((name) => !/^(first|last)/.test(name))),
    bucketMs: ({ random }) => `${random.pick([1, 7, 10, 25, 1000])}`,
    alignMs: ({ random }) => `${random.below(30)}`,
    stamp: ({ random }) => random.pick(['-', '~', '+']),
  },
  dump: ({ key }) => [
    ['TS.RANGE', key, '-', '+'],
    ['TS.INFO', key, 'UNCHECKED'],
  ],
  commands: [
    write(`TS.CREATE key ([ENCODING encoding] ${SETTINGS} ${LABELLED})`, create, 'newest'),
    write(`TS.ALTER key (${SETTINGS} ${LABELLED})`, alter, 'newest'),
    write(
      `TS.ADD key (*|time:newTime|time:newTime) reading ([ON_DUPLICATE override:policy] ${SETTINGS} ${LABELLED})`,
      add,
      'newest',
    ),
    write('TS.ADD key time:newTime reading', add, 'newest'),
    write('TS.MADD (key time:newTime reading)...', addMany, 'newest'),
    write(
      `(TS.INCRBY|TS.DECRBY) key amount ([TIMESTAMP *]|TIMESTAMP time:newTime ${SETTINGS} ${LABELLED}|TIMESTAMP time:newTime)`,
      increase,
      'newest',
    ),
    write('TS.DEL key from:time to:time', remove, 'newest'),
    read('TS.GET key [LATEST]', (args, db) => lastSampleOf(args, db, args.one('key')), 'newest'),
    read(`(TS.RANGE|TS.REVRANGE) key ${SPAN} [LATEST] ${ROWS}`, range, 'newest'),
    read('TS.INFO key [UNCHECKED]', info, 'newest'),
    ...RULE_COMMANDS,
    ...QUERY_COMMANDS,
  ],
};

/** After the last sample, or at or near any. Rarely it lies decades ahead. */
function drawTime({ random, stored }: Draws, laterPermille: number): number {
  const samples = stored?.type === SERIES_TYPE ? stored.content.samples : [];
  if (samples.length === 0) return random.below(100);
  if (random.chance(10)) return FAR_FUTURE_MS + random.below(100);
  if (random.chance(laterPermille))
    return samples[samples.length - 1][0] + random.between(1, random.pick([3, 10, 40]));
  return Math.max(0, random.pick(samples)[0] + random.pick([0, 0, -1, 1, -25]));
}

function withSettings(series: Series, args: Arguments): Series {
  const values = args.all('labelValue');
  return {
    ...series,
    retentionMs: args.number('retentionMs', series.retentionMs),
    chunkBytes: args.number('chunkBytes', series.chunkBytes),
    encoding: args.optional('encoding') ?? series.encoding,
    policy: args.optional('policy') ?? series.policy,
    ignoredMs: args.number('ignoredMs', series.ignoredMs),
    ignoredChange: args.number('ignoredChange', series.ignoredChange),
    labels: args.has('LABELS') ? args.all('name').map((name, at) => [name, values[at]]) : series.labels,
  };
}

function create(args: Arguments, db: Database): Expected {
  if (db.find(args.one('key'))) throw new Refusal('key already exists');
  putSeries(db, args.one('key'), withSettings(NEW_SERIES, args));
  return 'OK';
}

function alter(args: Arguments, db: Database): Expected {
  const key = args.one('key');
  putSeries(db, key, withHorizon(db, key, withSettings(existingSeries(db, key), args), 'either'));
  return 'OK';
}

/** Returns the sample's time, or that of the last one if it is ignored. */
function addTo(db: Database, key: string, series: Series, sample: Sample, policy = series.policy): number {
  const after = withAdded(withHorizon(db, key, series, 'back'), sample, policy);
  if (after === null) return lastMsOf(series);
  putAdded(db, key, series, withHorizon(db, key, after, 'forwards'), sample);
  return sample[0];
}

function seriesForSample(db: Database, key: string, ifMissing?: Series): Series {
  const stored = db.find(key);
  const series = stored?.type === SERIES_TYPE ? stored.content : stored ? undefined : ifMissing;
  if (series === undefined) throw new Refusal('not a TSDB key');
  return series;
}

function add(args: Arguments, db: Database): Expected {
  const key = args.one('key');
  const series = seriesForSample(db, key, withSettings(NEW_SERIES, args));
  return addTo(
    db,
    key,
    series,
    [args.number('time', db.toWallMs(key)), args.number('reading')],
    args.optional('override'),
  );
}

/** Each sample is taken or refused by itself. */
function addMany(args: Arguments, db: Database): Expected {
  const [times, readings] = [args.all('time'), args.all('reading')];
  return args
    .all('key')
    .map((key, at) =>
      db.draft.attempt(() =>
        addTo(db, key, seriesForSample(db, key), [Number(times[at]), Number(readings[at])]),
      ),
    );
}

function increase(args: Arguments, db: Database): Expected {
  const key = args.one('key');
  const series = db.get(key, SERIES_TYPE) ?? withSettings(NEW_SERIES, args);
  const [ms, [lastMs, last]] = [args.number('time', db.toWallMs(key)), series.samples.at(-1) ?? [0, 0]];
  if (ms < lastMs) throw new Refusal('must be equal to or higher than');
  if (Number.isNaN(last)) throw new Refusal('cannot increment/decrement NaN');
  return addTo(
    db,
    key,
    series,
    [ms, last + (args.has('TS.INCRBY') ? 1 : -1) * args.number('amount')],
    'last',
  );
}

function remove(args: Arguments, db: Database): Expected {
  const [key, span] = [args.one('key'), spanOf(args)];
  const series = withHorizon(db, key, existingSeries(db, key), 'back');
  putWithout(db, key, series, ...span);
  return samplesIn(series, ...span).length;
}

function range(args: Arguments, db: Database): Expected {
  return rangeOf(args, db, args.one('key'));
}

function info(args: Arguments, db: Database): Expected {
  const key = args.one('key');
  const series = existingSeries(db, key);
  const isUnchecked = args.has('UNCHECKED');
  return Object.entries<Expected>({
    totalSamples: series.samples.length,
    memoryUsage: integerIn(1),
    firstTimestamp: series.samples.at(0)?.[0] ?? 0,
    lastTimestamp: lastMsOf(series),
    retentionTime: series.retentionMs,
    chunkCount: integerIn(1),
    chunkSize: series.chunkBytes,
    chunkType: series.encoding,
    duplicatePolicy: series.policy,
    labels: series.labels,
    sourceKey: isUnchecked || ruleInto(db, key, series) ? series.source : null,
    rules: (isUnchecked ? series.rules : liveRulesOf(db, key, series)).map((rule) => [
      rule.target,
      rule.bucketMs,
      rule.aggregator.toUpperCase(),
      rule.alignMs,
    ]),
    ignoreMaxTimeDiff: series.ignoredMs,
    ignoreMaxValDiff: numeral(series.ignoredChange),
  }).flat();
}
