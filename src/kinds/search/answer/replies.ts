/** The replies of the `FT.*` reads, in the shapes that Redis has for RESP2 and for RESP3. */

import { bytesOfText } from '../../../codec/byte_text.ts';
import { concatBytes, utf8 } from '../../../codec/bytes.ts';
import {
  bulkReply,
  LazyList,
  listReply,
  type Reply,
  replyByProtocol,
  replyOf,
} from '../../../protocol/reply.ts';
import type { UseFigures } from '../../../protocol/search_use.ts';
import { DEFAULT_SPEC } from '../../../vector/spec.ts';
import { type Definition, type FieldDefinition, FLAGS } from '../define/definition.ts';
import { wordsOfDefinition } from '../define/definition_parser.ts';
import type { SearchOptions } from '../parse/options.ts';
import { KEY_COLUMN, type Pipeline, SCORE_COLUMN } from '../parse/pipeline.ts';
import { distanceNames } from '../parse/query.ts';
import { bytesIn, listIn, numberIn, textIn, type Value } from '../values.ts';
import { expandedReply, type Format, jsonColumnsOf, replyOfValue, STRINGS } from './formats.ts';
import type { Failures, IndexInfo } from './inspect.ts';
import { arePacked, countOfRows, rowsIn } from './rows.ts';
import { Hit } from './search.ts';

const MIB = 1024 * 1024;
/** About what indexing takes, in milliseconds. */
const DOCUMENT_MS = 0.02;
const POSTING_MS = 0.001;
/** Redis calls an index with more text fields wide, whether it was told so or not. */
const NARROW_TEXT_FIELDS = 32;

const word = (text: string): Reply => ({ type: 'simple', text });
const double = (value: number): Reply => ({ type: 'double', value });
const array = (items: readonly Reply[]): Reply => ({ type: 'array', items });

/** Leaves out the undefined. */
function map(fields: Readonly<Record<string, Reply | undefined | false>>): Reply & { type: 'map' } {
  return {
    type: 'map',
    items: Object.entries(fields).flatMap(([name, value]) => (value ? [word(name), value] : [])),
  };
}

/** @param itemsOf It makes equally many items of each row. */
function arrayOfRows(rows: Value, itemsOf: (row: Value) => Reply[], head: readonly Reply[] = []): Reply {
  if (!arePacked(rows)) return array([...head, ...listIn(rows).flatMap(itemsOf)]);
  const [first] = rowsIn(rows);
  return new LazyList('array', head.length + countOfRows(rows) * itemsOf(first).length, function* () {
    yield* head;
    for (const row of rowsIn(rows)) yield* itemsOf(row);
  });
}

/** The reply of a search or an aggregation. @param partsOf What it has of a row, by the names of RESP3. */
function rowsReply(
  rows: Value,
  totals: Readonly<Record<2 | 3, number>>,
  format: Format,
  partsOf: (row: readonly Value[], protocol: 2 | 3) => Readonly<Record<string, Reply | false>>,
): Reply {
  const inResp2 = (row: Value): Reply[] =>
    Object.values(partsOf(listIn(row), 2)).filter((part) => part !== false);
  const inResp3 = (row: Value): Reply[] => [map({ ...partsOf(listIn(row), 3), values: array([]) })];
  return replyByProtocol((protocol) =>
    protocol === 2
      ? arrayOfRows(rows, inResp2, [replyOf(totals[2])])
      : resultsInResp3(totals[3], arrayOfRows(rows, inResp3), format),
  );
}

function resultsInResp3(total: number, results: Reply, format: Format): Reply {
  return map({
    attributes: array([]),
    format: word(format.name),
    results,
    total_results: replyOf(total),
    warning: array([]),
  });
}

export function searchReply(page: Value, options: SearchOptions): Reply {
  const { selection, columns, countsAll } = options;
  const hits = listIn(page)[1];
  const total = countsAll ? numberIn(listIn(page)[0]) : countOfRows(hits);
  if (!selection.isExpanded) return hitsReply(total, hits, options, STRINGS);
  const plain = new Set([KEY_COLUMN, ...distanceNames(selection.query)]);
  const sources = new Map(columns?.map(({ name, source }) => [name, source] as const).reverse());
  return expandedReply(
    fieldsOfHits(hits),
    (name) => !plain.has(sources.get(name) ?? name),
    (format) => hitsReply(total, hits, options, format),
  );
}

function* fieldsOfHits(hits: Value): Iterable<Value> {
  for (const hit of rowsIn(hits)) yield listIn(hit)[Hit.Fields];
}

function hitsReply(
  total: number,
  hits: Value,
  { flags, sortBy, required }: SearchOptions,
  format: Format,
): Reply {
  // The sort key stands for the first.
  const names = required.slice(Number(flags.has('WITHSORTKEYS')));
  const requiredOf = (hit: readonly Value[], protocol: 2 | 3): Record<string, Reply> => {
    const keys = names.map((name) =>
      sortKeyReply(name === sortBy?.name ? hit[Hit.Order] : columnIn(listIn(hit[Hit.Fields]), name)),
    );
    return protocol === 2
      ? Object.fromEntries(keys.map((key, at) => [`required_${at}`, key]))
      : { required_fields: { type: 'map', items: names.flatMap((name, at) => [replyOf(name), keys[at]]) } };
  };
  const partsOf = (hit: readonly Value[], protocol: 2 | 3) => ({
    id: replyOfValue(hit[Hit.Key]),
    score: flags.has('WITHSCORES') && scoreReply(hit),
    rawid: flags.has('WITHRAWIDS') && replyOf(numberIn(hit[Hit.Id])),
    payload: flags.has('WITHPAYLOADS') && replyOfValue(hit[Hit.Payload]),
    sortkey: flags.has('WITHSORTKEYS') && sortKeyReply(sortBy === null ? null : hit[Hit.Order]),
    ...(names.length > 0 && requiredOf(hit, protocol)),
    extra_attributes: !flags.has('NOCONTENT') && format.fields(hit[Hit.Fields]),
  });
  return rowsReply(hits, { 2: total, 3: total }, format, partsOf);
}

function scoreReply(hit: readonly Value[]): Reply {
  const score = double(numberIn(hit[Hit.Score]));
  return hit.length > Hit.Explanation ? array([score, replyOfValue(hit[Hit.Explanation])]) : score;
}

function sortKeyReply(value: Value): Reply {
  if (typeof value === 'number') return replyOf(`#${value}`);
  return bulkReply(value === null ? null : concatBytes([utf8('$'), bytesIn(value)]));
}

/** @param pipeline A cursor's pages need none. */
export function linesReply(
  lines: Value,
  totals: Readonly<Record<2 | 3, number>>,
  pipeline?: Pipeline,
): Reply {
  const sorted = pipeline?.stages.findLast((stage) => stage.is === 'arrange')?.keys.at(0)?.name;
  const [hasKeys, hasFields] = [
    pipeline?.flags.has('WITHSORTKEYS') === true,
    !pipeline?.flags.has('NOCONTENT'),
  ];
  const replyIn = (format: Format): Reply =>
    rowsReply(lines, totals, format, (line) => ({
      sortkey: hasKeys && sortKeyReply(columnIn(line, sorted)),
      extra_attributes: hasFields && format.fields(line),
    }));
  if (!pipeline?.selection.isExpanded) return replyIn(STRINGS);
  const names = jsonColumnsOf(pipeline.stages, [SCORE_COLUMN, ...distanceNames(pipeline.selection.query)]);
  return expandedReply(hasFields ? rowsIn(lines) : [], (name) => names.has(name), replyIn);
}

function columnIn(pairs: readonly Value[], name: string | undefined): Value {
  const at = pairs.findIndex((one, place) => place % 2 === 0 && textIn(one) === name);
  return at < 0 ? null : pairs[at + 1];
}

export function hybridReply(answer: Value): Reply {
  const [total, lines, workMs] = listIn(answer);
  return map({
    total_results: replyOf(numberIn(total)),
    results: arrayOfRows(lines, (line) => [STRINGS.fields(line)]),
    warnings: array([]),
    execution_time: double(numberIn(workMs)),
  });
}

/** @param cursor 0 after the last page. */
export function pageReply(reply: Reply, cursor: bigint): Reply {
  return array([reply, { type: 'integer', value: cursor }]);
}

/** FT.EXPLAINCLI: a line an item. */
export function explanationReply(text: Value): Reply {
  return replyOf(textIn(text).split('\n'));
}

export function namesReply(names: Value): Reply {
  return listReply('set', listIn(names), replyOfValue);
}

/** @param use Undefined in a script, whose result must not depend on the node. */
export function infoReply(info: IndexInfo, use: UseFigures | undefined): Reply {
  return replyByProtocol((protocol) => describeIndex(info, use, protocol));
}

/** Redis' sizes are those of memory. Ours are estimates of the disk, but for the graphs and the total. */
function describeIndex(info: IndexInfo, use: UseFigures | undefined, protocol: 2 | 3): Reply {
  const { definition, documents, postings, failed, skippedKeys, failures, building } = info;
  const options = definition.options.flatMap((option) =>
    option === 'NOOFFSETS' ? [option, 'NOHL'] : option,
  );
  if (definition.fields.filter(({ type }) => type === 'TEXT').length > NARROW_TEXT_FIELDS)
    options.push('MAXTEXTFIELDS');
  // Positions are a part of the postings, and sortable values of the documents' rows.
  const unused = [
    'offset_vectors_sz_mb',
    'sortable_values_size_mb',
    'tag_overhead_sz_mb',
    'text_overhead_sz_mb',
  ];
  const unknown = ['offsets_per_term_avg', 'offset_bits_per_record_avg'];
  return map({
    index_name: replyOf(info.name),
    index_options: array([...new Set(options)].filter((option) => option !== 'SKIPINITIALSCAN').map(word)),
    index_definition: describeDefinition(definition),
    attributes: array(definition.fields.map((field) => describeField(field, definition, protocol))),
    num_docs: replyOf(documents),
    max_doc_id: replyOf(info.lastId),
    num_terms: replyOf(info.lists),
    num_records: replyOf(postings),
    inverted_sz_mb: double(info.postingBytes / MIB),
    vector_index_sz_mb: double(info.vectorBytes / MIB),
    doc_table_size_mb: double(info.documentBytes / MIB),
    key_table_size_mb: double(info.keyBytes / MIB),
    geoshapes_sz_mb: double(info.shapeBytes / MIB),
    ...Object.fromEntries(unused.map((name) => [name, double(0)])),
    total_index_memory_sz_mb: double(info.vectorBytes / MIB),
    records_per_doc_avg: double(postings / documents || 0),
    bytes_per_record_avg: double(postings > 0 ? info.postingBytes / postings : 0),
    ...Object.fromEntries(unknown.map((name) => [name, double(0)])),
    hash_indexing_failures: replyOf(failed),
    total_indexing_time: double(DOCUMENT_MS * documents + POSTING_MS * postings),
    indexing: replyOf(Math.sign(building)),
    // Nobody has counted the keys that are left.
    percent_indexed: double(building > 0 ? 0 : 1),
    ...(definition.stopWords && {
      stopwords_list: replyOf(definition.stopWords.map((one) => bytesOfText(one))),
    }),
    cleaning: replyOf(0),
    // A write takes its old entries back, so there is no garbage to collect.
    gc_stats: map({ bytes_collected: double(0), total_ms_run: double(0), total_cycles: double(0) }),
    ...(use && describeUse(use)),
    'Index Errors': map({
      ...describeFailures(failed, failures.at(-1)),
      'background indexing status': word('OK'),
    }),
    'field statistics': array(
      definition.fields.map(({ path, name }) => {
        const own = failures.filter(({ field }) => field === name);
        const count = own.reduce((sum, one) => sum + one.count, 0);
        return map({
          identifier: replyOf(path),
          attribute: replyOf(name),
          'Index Errors': map(describeFailures(count, own.at(-1))),
        });
      }),
    ),
    aliases: replyOf(info.aliases),
    scanned_keys: replyOf(info.scanned),
    pending_vectors: replyOf(info.pendingVectors),
    skipped_documents: replyOf(info.skipped),
    skipped_keys: replyOf(skippedKeys.map(({ key, why }) => [key, why])),
    create_arguments: replyOf(wordsOfDefinition(definition)),
  });
}

function describeUse({ uses, dialects, cursors, allCursors, cursorsMax }: UseFigures): Record<string, Reply> {
  const used = [1, 2, 3, 4].map((dialect) => [`dialect_${dialect}`, replyOf(Number(dialects.has(dialect)))]);
  return {
    number_of_uses: replyOf(uses),
    cursor_stats: map({
      global_idle: replyOf(allCursors),
      global_total: replyOf(allCursors),
      index_capacity: replyOf(cursorsMax),
      index_total: replyOf(cursors),
    }),
    dialect_stats: map(Object.fromEntries(used)),
  };
}

function describeFailures(count: number, last: Failures | undefined): Record<string, Reply> {
  return {
    'indexing failures': replyOf(count),
    'last indexing error': replyOf(last?.error ?? 'N/A'),
    'last indexing error key': replyOf(last?.key ?? 'N/A'),
  };
}

function describeDefinition(definition: Definition): Reply {
  const optional = (text: string | undefined): Reply | undefined =>
    text === undefined ? undefined : replyOf(text);
  return map({
    key_type: word(definition.on),
    prefixes: replyOf(definition.prefixes.map((prefix) => bytesOfText(prefix))),
    filter: optional(definition.filter),
    default_language: definition.language !== 'english' && word(definition.language),
    language_field: optional(definition.languageField),
    default_score: double(definition.score),
    score_field: optional(definition.scoreField),
    payload_field: optional(definition.payloadField),
    indexes_all: word('false'),
  });
}

function describeField(field: FieldDefinition, { on }: Definition, protocol: 2 | 3): Reply {
  const { path, name, type, flags, weight = 1, separator = on === 'HASH' ? ',' : '', vector } = field;
  const settings: NonNullable<FieldDefinition['vector']>['settings'] = vector?.settings ?? {};
  const { items } = map({
    identifier: replyOf(path),
    attribute: replyOf(name),
    type: word(type),
    WEIGHT: type === 'TEXT' && double(weight),
    coord_system: field.coordinates !== undefined && word(field.coordinates),
    SEPARATOR: type === 'TAG' && replyOf(bytesOfText(separator)),
    ...(vector && {
      algorithm: word(vector.algorithm),
      data_type: word(vector.type),
      dim: replyOf(vector.dimensions),
      distance_metric: word(vector.metric),
    }),
    ...(vector?.algorithm === 'HNSW' && {
      M: replyOf(settings.M ?? DEFAULT_SPEC.links),
      ef_construction: replyOf(settings.EF_CONSTRUCTION ?? DEFAULT_SPEC.buildEffort),
      ef_runtime: settings.EF_RUNTIME !== undefined && replyOf(settings.EF_RUNTIME),
    }),
    ...(vector?.algorithm === 'SVS-VAMANA' && {
      graph_max_degree: replyOf(settings.GRAPH_MAX_DEGREE ?? 2 * DEFAULT_SPEC.links),
      construction_window_size: replyOf(settings.CONSTRUCTION_WINDOW_SIZE ?? DEFAULT_SPEC.buildEffort),
      compression: replyOf(settings.COMPRESSION ?? 'NO_COMPRESSION'),
    }),
  });
  // Numbers, JSON values and the tags of CASESENSITIVE are sorted as they are.
  const isUnf =
    flags.includes('SORTABLE') && (type === 'NUMERIC' || on === 'JSON' || flags.includes('CASESENSITIVE'));
  const words = FLAGS.filter((flag) => flags.includes(flag) || (flag === 'UNF' && isUnf)).map(word);
  return protocol === 2
    ? array([...items, ...words])
    : { type: 'map', items: [...items, word('flags'), array(words)] };
}
