/** TS.GET, TS.RANGE, TS.REVRANGE and TS.INFO. */

import { mayUse, PeerRevision } from '../../base/peer_revision.ts';
import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, isInvalid, isWord } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast, readsKey } from '../../protocol/definition.ts';
import { byProtocol } from '../../protocol/script_forms.ts';
import { AnswerList, countResult, doubleResult, listResult, valueResult } from '../collection/answer_list.ts';
import { storedBytes } from '../collection/stored_collection.ts';
import { latestOf, liveLinks } from './rules/links.ts';
import { aggregate, unmigrated } from './series/buckets.ts';
import { decodeChunk } from './series/chunk.ts';
import { FieldReader } from './series/field_reader.ts';
import type { Rule } from './series/properties.ts';
import { parseRange, RANGE, type Range } from './series/range.ts';
import { rowResult, rowsOf, sampleResult } from './series/rows.ts';
import { DOUBLE_BYTES, type Samples, TIME_MAX } from './series/samples.ts';
import { Series } from './series/series.ts';
import { refusal, type Words } from './series/words.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'series-get': OfKey & { readonly showsLatest: boolean };
    'series-range': OfKey & {
      readonly range: Range;
      readonly inPieces?: boolean | undefined;
      /** The aggregates depend on the samples' times alone, and not on the direction or the ends of the range. */
      readonly isByTime?: boolean | undefined;
    };
    /** `isUnchecked`: it shows the links as stored, also dead ones, and so reads no other key. */
    'series-info': OfKey & { readonly showsChunks: boolean; readonly isUnchecked: boolean };
  }
}

export const READS = readsKey('timeseries', 'timeseries');
export const READ = { is: 'point-read' } as const;
const RANGE_HELP =
  'key from to [LATEST] [FILTER_BY_TS time...] [FILTER_BY_VALUE min max] [COUNT count] [[ALIGN time] AGGREGATION aggregators ms [BUCKETTIMESTAMP which] [EMPTY]]';
const RANGES = { ...READS, args: [3, ANY], parse: parseRangeCommand } as const;
/** The cost of answering a row, as `Work` yields it. */
const ROW_COST = 0.3;
const LABELS_AT_ONCE = 1024;

export const SERIES_READS = [
  define('series-get', {
    commands: {
      'TS.GET': {
        ...fast(READS),
        help: ['key [LATEST]', 'The last sample of a time series'],
        args: [1, 2],
        parse([key, option], context) {
          const showsLatest = option !== undefined;
          if (showsLatest && !isWord(option, 'LATEST')) return refusal('wrong 3rd argument');
          return (
            checkKeys([key], context) ?? ask({ type: 'series-get', bucket: context.bucket, key, showsLatest })
          );
        },
      },
    },
    ...READ,
    label: 'ts.get',
    fields: { ...field.ofKey, showsLatest: field.flag },
    mayReach: ({ showsLatest }) => showsLatest,
    run(keys, read) {
      const series = Series.existing(keys, read);
      const last = (read.showsLatest ? latestOf(keys, read, series) : null) ?? series.last;
      return last === null ? listResult([]) : sampleResult(last.ms, last.value);
    },
  }),
  define('series-range', {
    commands: {
      'TS.RANGE': { ...RANGES, help: [RANGE_HELP, 'The samples between two times, or their aggregates'] },
      'TS.REVRANGE': { ...RANGES, help: [RANGE_HELP, 'Like TS.RANGE, latest first'] },
    },
    ...READ,
    label: 'ts.range',
    fields: { ...field.ofKey, range: RANGE, ...IN_PIECES, isByTime: field.optional(field.flag) },
    peerRevision: ({ isByTime }) => (isByTime === undefined ? 0 : PeerRevision.PresentRetention),
    answersValues: true,
    mayReach: ({ range }) => range.showsLatest,
    run: readRange,
    list: readRange,
  }),
  define('series-info', {
    commands: {
      'TS.INFO': {
        ...fast(READS),
        help: ['key [DEBUG | UNCHECKED]', 'The size, settings, labels and rules of a time series'],
        args: [1, 2],
        parse([key, option], context) {
          const [showsChunks, isUnchecked] = ['DEBUG', 'UNCHECKED'].map(
            (word) => option !== undefined && isWord(option, word),
          );
          return (
            checkKeys([key], context) ??
            ask({ type: 'series-info', bucket: context.bucket, key, showsChunks, isUnchecked })
          );
        },
      },
    },
    ...READ,
    label: 'ts.info',
    fields: { ...field.ofKey, showsChunks: field.flag, isUnchecked: field.flag },
    answersValues: true,
    mayReach: ({ isUnchecked }) => !isUnchecked,
    run: info,
  }),
];

function parseRangeCommand([key, ...words]: Words, context: CommandContext, verb: string): ClientCommand {
  const range = parseRange(words, verb === 'TS.RANGE' ? 1 : -1, verb);
  if (isInvalid(range)) return range;
  const isByTime = mayUse(context, PeerRevision.PresentRetention) || undefined;
  return (
    checkKeys([key], context) ?? ask({ type: 'series-range', bucket: context.bucket, key, range, isByTime })
  );
}

function* readRange(keys: LiveKeys, read: RequestOf<'series-range'>): Work<Result> {
  const series = Series.existing(keys, read);
  const latest = read.range.showsLatest ? latestOf(keys, read, series) : null;
  const answer = AnswerList.whole(keys, null);
  for (const rows of rowsOf(series, read.range, latest, read.isByTime ? aggregate : unmigrated.aggregate)) {
    for (let at = 0; at < rows.times.length; at++) answer.add(rowResult(rows, at));
    yield 1 + series.takeCost() + ROW_COST * rows.values.length;
  }
  return answer.result();
}

function* info(keys: LiveKeys, read: RequestOf<'series-info'>): Work<Result> {
  const series = Series.existing(keys, read);
  const { settings } = series;
  const { rules, source } = read.isUnchecked ? series : liveLinks(keys, read, series);
  const found = keys.find(read.bucket, read.key);
  const bytes = found === null ? 0 : storedBytes(found);
  const [first] = series.read(0, TIME_MAX);
  return mapOf({
    totalSamples: countResult(yield* series.count()),
    memoryUsage: countResult(bytes),
    firstTimestamp: countResult(first?.times[0] ?? 0),
    lastTimestamp: countResult(series.last?.ms ?? 0),
    retentionTime: countResult(settings.retentionMs),
    chunkCount: countResult(series.chunks.size + 1),
    chunkSize: countResult(settings.chunkBytes),
    chunkType: wordResult(settings.isCompressed ? 'compressed' : 'uncompressed'),
    duplicatePolicy: wordResult(settings.policy),
    labels: yield* labelsResult(series),
    sourceKey: valueResult(source),
    rules: rulesResult(rules),
    ignoreMaxTimeDiff: countResult(settings.ignoredMs),
    ignoreMaxValDiff: doubleResult(settings.ignoredChange),
    ...(read.showsChunks && { keySelfName: valueResult(read.key), Chunks: yield* chunksResult(series) }),
  });
}

function* labelsResult(series: Series): Work<Result> {
  const labels: Result[] = [];
  // A pause may invalidate a view of the store.
  for (const reader = new FieldReader(new Uint8Array(series.labelBytes)); !reader.isAtEnd;) {
    labels.push(listResult([valueResult(reader.sized()), valueResult(reader.sized())]));
    if (labels.length % LABELS_AT_ONCE === 0) yield ROW_COST * LABELS_AT_ONCE;
  }
  return listResult(labels, 'pair-map');
}

function rulesResult(rules: readonly Rule[]): Result {
  const rows = rules.map(({ target, bucketMs, aggregator, alignMs }) => [
    valueResult(target),
    countResult(bucketMs),
    wordResult(aggregator.toUpperCase()),
    countResult(alignMs),
  ]);
  return byProtocol(
    listResult(rows.map((row) => listResult(row))),
    listResult(
      rows.flatMap(([target, ...rest]) => [target, listResult(rest)]),
      'map',
    ),
  );
}

/** The tail counts as the last chunk. */
function* chunksResult(series: Series): Work<Result> {
  const answer = new AnswerList();
  for (const cursor = series.chunks.tree.cursor(); cursor.next();) {
    const samples = decodeChunk(cursor.value());
    answer.add(chunkResult(samples, cursor.valueLength));
    yield series.takeCost() + samples.times.length / 16;
  }
  answer.add(chunkResult(series.tail, 2 * DOUBLE_BYTES * series.tail.times.length));
  return answer.result();
}

function chunkResult({ times }: Samples, bytes: number): Result {
  return mapOf({
    startTimestamp: countResult(times.at(0) ?? -1),
    endTimestamp: countResult(times.at(-1) ?? -1),
    samples: countResult(times.length),
    size: countResult(bytes),
    bytesPerSample: doubleResult(bytes / Math.max(1, times.length)),
  });
}

function wordResult(word: string): Result {
  return { type: 'word', word };
}

function mapOf(fields: Readonly<Record<string, Result>>): Result {
  const items: Result[] = [];
  for (const name in fields) items.push(wordResult(name), fields[name]);
  return listResult(items, 'map');
}
