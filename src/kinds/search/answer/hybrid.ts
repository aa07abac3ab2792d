/**
 * Executes FT.HYBRID, which ranks documents by a text query and by a vector at once. Each of the two **sides** is an aggregation that
 * keeps its best lines. `fuseSides` scores the lines of both, and passes them through the client's stages.
 */

import { byteTextOf } from '../../../codec/byte_text.ts';
import { utf8 } from '../../../codec/bytes.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import type { Work } from '../../../kv/work.ts';
import { COUNT_MAX, EFFORT_MAX } from '../../../vector/spec.ts';
import type { IndexView } from '../match/index_view.ts';
import { Matches } from '../match/matches.ts';
import { unpack } from '../packing.ts';
import { parseScorer, type Selection, withoutAt } from '../parse/options.ts';
import { parsePipeline, SCORE_COLUMN, type Stage } from '../parse/pipeline.ts';
import type { Query } from '../parse/query.ts';
import { allOf, parseQuery } from '../parse/query_parser.ts';
import { bytesIn, costOfValue, heapBytesOf, listIn, numberIn, type Value } from '../values.ts';
import { leftOut, refuse, Words } from '../words.ts';
import { type Aggregation, aggregateShard } from './aggregate.ts';
import { Finish } from './finish.ts';
import { decodeLine, FirstLines, HeldBytes, type Line } from './lines.ts';
import { KEY_COLUMN } from './loader.ts';
import { entriesIn, type PartForm } from './parts.ts';

interface Side extends Aggregation {
  /** The most lines that it contributes. */
  readonly count: number;
  /** The column for its own score. */
  readonly alias: string | null;
}

/** Reciprocal rank fusion, or a weighted sum of the sides' scores. */
type Fusion = { readonly constant: number } | { readonly weights: readonly number[] };

export interface Hybrid {
  /** That of the text. */
  readonly selection: Selection;
  readonly sides: readonly [text: Side, vector: Side];
  readonly field: string;
  readonly fusion: Fusion;
  /** The columns that get the fused score. */
  readonly scoreNames: readonly string[];
  readonly stages: readonly Stage[];
}

/** As in Redis. */
const DEFAULTS = { K: 10, WINDOW: 20, CONSTANT: 60, ALPHA: 0.3, BETA: 0.7, rows: 10 };
const DISTANCE_COLUMN = '__distance';
const ALIAS = 'YIELD_SCORE_AS';
const LINE_COST = 2;
const WHOLE = { pageRows: null, idleMs: 0, counts: 'met', progress: null, words: [] } as const;

export function parseHybrid(words: Words, form: PartForm): Hybrid {
  const index = words.bytes('the index');
  words.oneOf('FT.HYBRID', ['SEARCH']);
  const text = words.bytes('SEARCH');
  let [scorer, textAlias]: [Selection['scorer'], string | null] = ['BM25STD', null];
  while (!words.take('VSIM')) {
    if (words.oneOf('SEARCH', ['SCORER', ALIAS, 'VSIM']) === ALIAS) textAlias = words.text(ALIAS);
    else scorer = parseScorer(words);
  }
  const vector = parseVector(words);
  const { fusion, window, alias } = parseFusion(words);
  const rest = words.all((each) => each.bytes('FT.HYBRID'));
  const {
    selection: parsed,
    stages,
    pageRows,
  } = parsePipeline(new Words([index, text, utf8('DIALECT'), utf8('2'), ...rest]));
  if (pageRows !== null) leftOut('WITHCURSOR of FT.HYBRID');
  const computed = [SCORE_COLUMN, textAlias, vector.alias, alias];
  const given = stages.filter((stage) => stage.is === 'load' || stage.is === 'load-all');
  const hasLoad = given.some((stage) => stage.is === 'load-all' || stage.how === 'typed');
  const loads: Stage[] = given.filter((stage) => stage.is === 'load-all' || !computed.includes(stage.source));
  if (!hasLoad) loads.unshift({ is: 'load', how: 'typed', source: KEY_COLUMN, name: KEY_COLUMN });
  const sideOf = (selection: Selection, name: string, count: number, own: string | null): Side => {
    const hasScores = name === SCORE_COLUMN;
    const best: Stage = { is: 'arrange', keys: [{ name, isDescending: hasScores }], offset: 0, count };
    return { ...WHOLE, selection, stages: [best, ...loads], hasScores, form, count, alias: own };
  };
  const selection = { ...parsed, scorer };
  const query = vector.queryOf(parsed.parameters);
  if (parsed.query.nearest !== null) refuse('the SEARCH of FT.HYBRID takes no KNN');
  const loadedScores = given.flatMap((stage) =>
    stage.is === 'load' && stage.source === SCORE_COLUMN ? stage.name : [],
  );
  const isCut = stages.findLast(({ is }) => is === 'arrange' || is === 'group')?.is === 'arrange';
  return {
    selection,
    sides: [
      sideOf(selection, SCORE_COLUMN, window, textAlias),
      sideOf(
        { ...parsed, query, scorer: null },
        DISTANCE_COLUMN,
        Math.min(window, query.nearest?.count ?? window),
        vector.alias,
      ),
    ],
    field: vector.field,
    fusion,
    scoreNames: [...loadedScores, ...(alias === null && hasLoad ? [] : [alias ?? SCORE_COLUMN])],
    stages: isCut ? stages : [...stages, { is: 'arrange', keys: [], offset: 0, count: DEFAULTS.rows }],
  };
}

/** The parameters follow later in the command. */
function parseVector(words: Words) {
  const [field, operand] = [withoutAt(words.text('VSIM')), words.bytes('VSIM')];
  let [count, filter] = [DEFAULTS.K, '*'];
  let [radius, effort]: (number | undefined)[] = [];
  let alias: string | null = null;
  const takeAttributes = (attributes: Words): void => {
    const name = attributes.keyword();
    if (name === 'K') count = attributes.integer(name, 1, COUNT_MAX);
    else if (name === 'RADIUS') radius = attributes.number(name, 0, Number.MAX_VALUE);
    else if (name === 'EF_RUNTIME') effort = attributes.integer(name, 1, EFFORT_MAX);
    else if (name === ALIAS) alias = attributes.text(name);
    else if (['EPSILON', 'SHARD_K_RATIO', 'POLICY', 'BATCH_SIZE'].includes(name)) attributes.bytes(name);
    else attributes.unknown();
  };
  for (;;) {
    if (words.take('KNN') || words.take('RANGE')) words.counted('VSIM').all(takeAttributes);
    else if (words.take(ALIAS)) alias = words.text(ALIAS);
    else if (alias === null && filter === '*' && words.take('FILTER')) {
      const own = /^\d+$/.test(words.peek()) ? words.counted('FILTER') : null;
      filter = byteTextOf((own ?? words).bytes('FILTER'));
      own?.all(takeAttributes);
    } else break;
  }
  const queryOf = (parameters: Selection['parameters']): Query => {
    const name = byteTextOf(operand);
    const blob = parameters.get(name.slice(1));
    if (name[0] !== '$' || blob === undefined) refuse('VSIM takes its vector as a $parameter of PARAMS');
    const { clause, nearest } = parseQuery(filter, 2, parameters);
    if (nearest !== null) refuse('the FILTER of VSIM takes no KNN');
    const terms = { field, blob, effort, alias: DISTANCE_COLUMN };
    if (radius === undefined) return { clause, nearest: { ...terms, count } };
    return { clause: allOf([clause, { is: 'vector-range', radius, ...terms }]), nearest: null };
  };
  return { field, alias, queryOf };
}

function parseFusion(words: Words): { fusion: Fusion; window: number; alias: string | null } {
  const method = words.take('COMBINE') ? words.oneOf('COMBINE', ['RRF', 'LINEAR']) : null;
  const attributes = method !== null && /^\d+$/.test(words.peek()) ? words.counted(method) : new Words([]);
  const given = { ...DEFAULTS };
  let alias: string | null = null;
  while (attributes.hasMore) {
    const name = attributes.oneOf('COMBINE', [
      ALIAS,
      'WINDOW',
      ...(method === 'RRF' ? (['CONSTANT'] as const) : (['ALPHA', 'BETA'] as const)),
    ]);
    if (name === ALIAS) alias = attributes.text(name);
    else if (name === 'WINDOW') given[name] = attributes.integer(name, 1, COUNT_MAX);
    else given[name] = attributes.number(name, name === 'CONSTANT' ? 0 : -Number.MAX_VALUE, Number.MAX_VALUE);
  }
  if (method !== null && words.take(ALIAS)) alias = words.text(ALIAS);
  const fusion = method === 'LINEAR' ? { weights: [given.ALPHA, given.BETA] } : { constant: given.CONSTANT };
  return { fusion, window: given.WINDOW, alias };
}

/** Answers the lines of each side, and whether the distances are Euclidean. @param ofText They have started. */
export function* hybridShard(view: IndexView, ofText: Matches, { sides, field }: Hybrid): Steps<Value[]> {
  const textLines = yield* aggregateShard(view, ofText, sides[0]);
  const ofVector = yield* Matches.plan(view, sides[1].selection);
  yield* ofVector.start(null);
  const vectorLines = yield* aggregateShard(view, ofVector, sides[1]);
  return [textLines, vectorLines, Number(view.schema.field(field)?.vector?.metric === 'L2')];
}

/**
 * Returns the number of fused lines, the pairs of those that the stages keep, and the estimated work of all shards.
 * @param parts What `hybridShard` has answered in each shard, and then its work.
 */
export function* fuseSides(parts: readonly Value[], hybrid: Hybrid, holder: Holder | null): Work<Value> {
  const { selection, sides } = hybrid;
  const held = new HeldBytes(holder);
  const byScore: Stage = {
    is: 'arrange',
    keys: [{ name: SCORE_COLUMN, isDescending: true }],
    offset: 0,
    count: Infinity,
  };
  const stages = [byScore, ...hybrid.stages];
  const finish = new Finish({ ...WHOLE, selection, stages, hasScores: true, form: sides[0].form }, held);
  const fused = yield* finish.timed(fuse(parts, hybrid, held));
  const [kept] = yield* finish.ofLines(fused);
  return [fused.length, kept, parts.reduce((sum: number, part) => sum + numberIn(listIn(part)[3]), 0)];
}

/** Returns a line for each document that is among the best of a side. Its rank begins with its fused score. */
function* fuse(parts: readonly Value[], { sides, fusion, scoreNames }: Hybrid, held: Holder): Work<Line[]> {
  const isEuclidean = listIn(parts[0])[2] === 1;
  const fused = new Map<string, Line>();
  for (const [side, { hasScores, count, alias, form }] of sides.entries()) {
    const best = new FirstLines(count, [hasScores], held);
    for (const entry of entriesIn(
      parts.map((part) => listIn(part)[side]),
      form,
    ))
      yield LINE_COST + costOfValue(entry) + best.add(decodeLine(entry));
    for (const [place, { text }] of (yield* best.sorted()).entries()) {
      const encoded = unpack(text);
      const found = decodeLine(encoded);
      held.hold(heapBytesOf(encoded));
      const [first, id, key] = found.rank;
      const own = hasScores
        ? numberIn(first)
        : isEuclidean
          ? 1 / (1 + numberIn(first))
          : 1 - numberIn(first) / 2;
      const share = 'weights' in fusion ? fusion.weights[side] * own : 1 / (fusion.constant + place + 1);
      const name = byteTextOf(bytesIn(key));
      const line = fused.get(name) ?? { columns: found.columns, rank: [0] };
      line.rank = [numberIn(line.rank[0]) + share, id, key];
      found.columns.delete(hasScores ? SCORE_COLUMN : DISTANCE_COLUMN);
      if (alias !== null) line.columns.set(alias, own);
      for (const column of scoreNames) line.columns.set(column, line.rank[0]);
      fused.set(name, line);
      yield LINE_COST + costOfValue(encoded) + scoreNames.length / 16;
    }
  }
  return [...fused.values()];
}
