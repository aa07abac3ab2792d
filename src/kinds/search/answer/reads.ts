/**
 * The one request behind all `FT.*` reads. It carries the client's words, and every node that needs them parses them.
 *
 * Each shard answers its **part**, and `combineParts` makes the result of all parts. A store without shards does both at once. If scores
 * depend on statistics, the shards first answer only those, and get the request again with their sum.
 */

import { decode, encode } from '@msgpack/msgpack';
import { utf8 } from '../../../codec/bytes.ts';
import type { Combined } from '../../../kv/operations/operation.ts';
import { wrongTypeResult } from '../../../kv/records/live_keys.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import type { Reading, Steps } from '../../../kv/records/reading.ts';
import type { RequestOf } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Work } from '../../../kv/work.ts';
import { findIndex, ftIndexes, indexNotFound, noSuchIndex, UNKNOWN_INDEX } from '../define/definition.ts';
import { withChinesePhrases } from '../match/chinese.ts';
import { amidHidden } from '../match/hidden.ts';
import { IndexView } from '../match/index_view.ts';
import { decodeStatistics, encodeStatistics, lacksStatistics, Matches } from '../match/matches.ts';
import type { Statistics } from '../match/scorer.ts';
import { withinTime } from '../match/time_limit.ts';
import { type HybridOptions, parseHybridOptions } from '../parse/hybrid.ts';
import { parseSearch, type SearchOptions, TIMEOUT_MS_MAX } from '../parse/options.ts';
import { listIn, resultOfValue, type Value, valueOfResult } from '../values.ts';
import { refuse, Words } from '../words.ts';
import { type Aggregation, aggregateShard, parseAggregation, parseContinued } from './aggregate.ts';
import { explain } from './explain.ts';
import { finishAggregate } from './finish.ts';
import { NEEDS_RESP3 } from './formats.ts';
import { fuseSides, hybridShard } from './hybrid.ts';
import { describeShard, joinDescriptions, joinNames, tagsOfShard } from './inspect.ts';
import { withPackedRows } from './rows.ts';
import { pageOf, searchShard } from './search.ts';
import { dumpSynonyms } from './synonyms.ts';

export const READ_COMMANDS = [
  'search',
  'aggregate',
  'cursor',
  'info',
  'tags',
  'list',
  'explain',
  'hybrid',
  'synonyms',
] as const;

declare module '../../../kv/requests/request.ts' {
  interface CollectionScans {
    search: {
      readonly bucket: string;
      readonly command: (typeof READ_COMMANDS)[number];
      readonly words: readonly Uint8Array[];
      /** About how many items the answer may have. */
      readonly limit: number;
      /** For `cursor`: see `progress.ts`. For `aggregate` and `hybrid`: see `PACKED_PARTS`. */
      readonly from: Uint8Array;
      /** Those of all shards. */
      readonly statistics?: Uint8Array | undefined;
    };
  }
}

type Read = RequestOf<'search'>;

export type Parsed =
  | { readonly is: 'search'; readonly options: SearchOptions }
  | { readonly is: 'hybrid'; readonly options: HybridOptions }
  | { readonly is: 'explain'; readonly options: SearchOptions }
  | { readonly is: 'aggregate'; readonly options: Aggregation }
  | { readonly is: 'info' | 'tags' | 'synonyms'; readonly index: string; readonly field: string }
  | { readonly is: 'list' };

const parsedByWords = new WeakMap<readonly Uint8Array[], Parsed>();

/** @throws Refused */
export function parseRead(read: Pick<Read, 'command' | 'words' | 'from'>): Parsed {
  let parsed = parsedByWords.get(read.words);
  if (parsed === undefined) {
    parsed = withScoresOfAll(parseWords(read));
    parsedByWords.set(read.words, parsed);
  }
  return parsed;
}

function parseWords({ command, words: given, from }: Pick<Read, 'command' | 'words' | 'from'>): Parsed {
  const words = new Words(given);
  if (command === 'list') return { is: command };
  if (command === 'hybrid') return { is: command, options: parseHybridOptions(words) };
  if (command === 'search' || command === 'explain') return { is: command, options: parseSearch(words) };
  if (command === 'aggregate') return { is: command, options: parseAggregation(given) };
  if (command === 'cursor') return { is: 'aggregate', options: parseContinued(given, from) };
  const index = words.text('the index');
  return { is: command, index, field: command === 'tags' ? words.text('the field') : '' };
}

/** Lets the query `*` score if the client asks for scores. */
function withScoresOfAll<Some extends Parsed>(parsed: Some): Some {
  if (!('options' in parsed)) return parsed;
  const { options } = parsed;
  const { query, scorer } = options.selection;
  if (query.clause.is !== 'all' || query.nearest !== null || scorer === null) return parsed;
  const isAsked =
    'stages' in options || !('flags' in options) || options.flags.has('WITHSCORES') || scorer !== 'BM25STD';
  if (!isAsked) return parsed;
  return { ...parsed, options: { ...options, selection: { ...options.selection, scoresAll: true } } };
}

/** Ten million documents take about so long to index. */
const INDEX_WAIT_MS = 15 * 60_000;

export function indexWaitMs(read: Read): number {
  const parsed = parseRead(read);
  const timeoutMs = 'options' in parsed ? parsed.options.selection.timeoutMs : TIMEOUT_MS_MAX;
  return timeoutMs < TIMEOUT_MS_MAX ? timeoutMs : INDEX_WAIT_MS;
}

/** @throws Refused */
export function* scanShard(
  reading: Reading,
  read: Read & { readonly visible?: readonly Uint8Array[] },
): Steps<Result> {
  const { catalogue, shard } = reading.keys.state;
  const parsed = parseRead(read);
  let part: Value;
  if (parsed.is === 'list')
    part = ftIndexes(catalogue).flatMap(({ bucket, name }) => (bucket === read.bucket ? [utf8(name)] : []));
  else {
    const name = 'options' in parsed ? parsed.options.selection.index : parsed.index;
    const index = findIndex(catalogue, read.bucket, name) ?? refuseUnknownIndex(parsed, name);
    using view = new IndexView(reading, index, read.visible);
    const timeoutMs = 'options' in parsed ? parsed.options.selection.timeoutMs : TIMEOUT_MS_MAX;
    const [found, workMs] = yield* withinTime(reading, timeoutMs, partOf(view, parsed, read));
    part = parsed.is === 'hybrid' ? [...listIn(found), workMs] : found;
  }
  // Without shards, a search has cut its page already.
  const isJoined = shard === null && parsed.is !== 'search';
  const answer = isJoined ? yield* reading.run(joinParts(parsed, [part], reading)) : part;
  return resultOfValue(
    isJoined || parsed.is === 'search' ? yield* reading.run(packed(parsed, answer, reading)) : answer,
  );
}

/** Packs the rows of a long answer. */
function* packed(parsed: Parsed, answer: Value, holder: Holder): Work<Value> {
  if (!('options' in parsed) || parsed.is === 'explain') return answer;
  return yield* withPackedRows(answer, parsed.is === 'aggregate' ? 0 : 1, holder);
}

function refuseUnknownIndex(parsed: Parsed, name: string): never {
  if (parsed.is === 'explain') refuse(indexNotFound(name));
  return refuse('options' in parsed || parsed.is === 'synonyms' ? noSuchIndex(name) : UNKNOWN_INDEX);
}

function* partOf(
  view: IndexView,
  parsed: Exclude<Parsed, { is: 'list' }>,
  { statistics }: Read,
): Steps<Value> {
  if (parsed.is === 'explain')
    return utf8(explain(view.schema, yield* withChinesePhrases(view, parsed.options.selection)));
  if (parsed.is === 'synonyms') return yield* dumpSynonyms(view);
  yield* amidHidden(view, view.removeExpired(parsed.is === 'info' ? 'go-on' : 'wait'));
  if (!('options' in parsed))
    return yield* amidHidden(
      view,
      parsed.is === 'info' ? describeShard(view) : tagsOfShard(view, parsed.field),
    );
  const { selection } = parsed.options;
  if (selection.isExpanded && view.schema.definition.on !== 'JSON')
    refuse(`EXPAND format is only supported with JSON; ${NEEDS_RESP3}`);
  // The gaps between ids would tell of hidden documents.
  if (view.isRestricted && parsed.is === 'search' && parsed.options.flags.has('WITHRAWIDS'))
    refuse('WITHRAWIDS needs the right to read all keys of the index');
  const matches = yield* Matches.plan(view, selection);
  const given = statisticsIn(statistics);
  if (view.reading.keys.state.shard !== null && lacksStatistics(selection, given))
    return encodeStatistics(yield* matches.statistics(given));
  yield* matches.start(given);
  if (parsed.is === 'hybrid') return yield* hybridShard(view, matches, parsed.options);
  return yield* parsed.is === 'search'
    ? searchShard(view, matches, parsed.options)
    : aggregateShard(view, matches, parsed.options);
}

function statisticsIn(bytes: Uint8Array | undefined): Statistics | null {
  return bytes === undefined ? null : decodeStatistics([decode(bytes) as Value]);
}

export function* combineParts(read: Read, results: readonly Result[], holder: Holder): Work<Combined> {
  const parts: Value[] = [];
  for (const result of results) {
    parts.push(valueOfResult(result));
    yield listIn(parts[parts.length - 1]).length;
  }
  try {
    const parsed = parseRead(read);
    const isQuery = 'options' in parsed && parsed.is !== 'explain';
    if (isQuery && lacksStatistics(parsed.options.selection, statisticsIn(read.statistics)))
      return { again: { ...read, statistics: encode(encodeStatistics(decodeStatistics(parts))) } };
    return resultOfValue(yield* packed(parsed, yield* joinParts(parsed, parts, holder), holder));
  } catch (error) {
    return wrongTypeResult(error);
  }
}

function* joinParts(parsed: Parsed, parts: readonly Value[], holder: Holder): Work<Value> {
  if (parsed.is === 'search') return yield* pageOf(parts, parsed.options, holder);
  if (parsed.is === 'explain' || parsed.is === 'synonyms') return parts[0];
  if (parsed.is === 'hybrid') return yield* fuseSides(parts, parsed.options, holder);
  if (parsed.is === 'info') return joinDescriptions(parts);
  if (parsed.is !== 'aggregate') return yield* joinNames(parts);
  return yield* finishAggregate(parts, parsed.options, holder);
}
