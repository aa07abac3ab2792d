/** Parses FT.HYBRID into two **sides**, one for the text and one for the vector, and the stages that follow their fusion. */

import { byteTextOf } from '../../../codec/byte_text.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { COUNT_MAX, EFFORT_MAX } from '../../../vector/spec.ts';
import { TERMS_COLUMN } from '../expressions/expression.ts';
import { parseNumber } from '../values.ts';
import { leftOut, refuse, Words } from '../words.ts';
import { withVectorAttributes } from './attributes.ts';
import { parseScorer, type Selection, withoutAt } from './options.ts';
import { KEY_COLUMN, PipelineParser, SCORE_COLUMN, type Stage } from './pipeline.ts';
import { type Attribute, clausesIn, type Query, type VectorTerms } from './query.ts';
import { allOf, type Parameters, parseQuery } from './query_parser.ts';

export interface Side {
  readonly selection: Selection;
  /** The first keeps its best lines, and the others load. */
  readonly stages: readonly Stage[];
  readonly hasScores: boolean;
  /** The most lines that it contributes. */
  readonly count: number;
  /** The column for its own score. */
  readonly alias: string | null;
}

/** Reciprocal rank fusion, or a weighted sum of the sides' scores. */
type Fusion = { readonly constant: number } | { readonly weights: readonly number[] };

export interface HybridOptions {
  /** That of the text. */
  readonly selection: Selection;
  readonly sides: readonly [text: Side, vector: Side];
  readonly field: string;
  readonly fusion: Fusion;
  /** The columns that get the fused score. */
  readonly scoreNames: readonly string[];
  /** The columns that come first in a row, in this order. */
  readonly leading: readonly string[];
  readonly stages: readonly Stage[];
}

interface Combination {
  readonly fusion: Fusion;
  readonly window: number;
  readonly alias: string | null;
}

export const DISTANCE_COLUMN = '__distance';
/** As in Redis. */
const DEFAULTS = { K: 10, WINDOW: 20, CONSTANT: 60, ALPHA: 0.3, BETA: 0.7, rows: 10 };
const BY_RANKS: Combination = {
  fusion: { constant: DEFAULTS.CONSTANT },
  window: DEFAULTS.WINDOW,
  alias: null,
};
const ALIAS = 'YIELD_SCORE_AS';
const NO_DIALECT =
  'SEARCH_PARSE_ARGS DIALECT is not supported in FT.HYBRID or any of its subqueries. Please check the documentation on search-default-dialect configuration.';
/** FT.AGGREGATE has these, but they would have no effect here. */
const LEFT_OUT = [
  'WITHCURSOR',
  'WITHCOUNT',
  'WITHOUTCOUNT',
  'ADDSCORES',
  'SCORER',
  'NOCONTENT',
  'WITHSORTKEYS',
];
const VECTOR_SETTINGS = {
  KNN: ['K', 'EF_RUNTIME', 'SHARD_K_RATIO', ALIAS],
  RANGE: ['RADIUS', 'EPSILON', ALIAS],
};

export function parseHybridOptions(words: Words): HybridOptions {
  const index = words.bytes('the index');
  if (/^\d+$/.test(words.peek()) && words.keyword() !== '2')
    refuse('SEARCH_PARSE_ARGS FT.HYBRID currently supports only two subqueries');
  words.oneOf('FT.HYBRID', ['SEARCH']);
  const text = words.bytes('SEARCH');
  let [scorer, textAlias]: [Selection['scorer'], string | null] = ['BM25STD', null];
  while (!words.take('VSIM')) {
    if (words.take('SCORER')) scorer = parseScorer(words);
    else if (words.take(ALIAS)) textAlias = words.text(ALIAS);
    else if (words.take('DIALECT')) refuse(NO_DIALECT);
    else refuseUnknown(words.text('VSIM'), 'SEARCH');
  }
  const vector = new VectorParser(words);
  const rest = words.all((each) => each.bytes('FT.HYBRID'));
  const { parsed, stages, fusion, window, alias } = parseSteps(new Words([index, text, utf8('2'), ...rest]));
  checkNoVectors(parsed.query, 'SEARCH');
  if (parsed.isExpanded) leftOut('FORMAT EXPAND in FT.HYBRID');
  if (stages.some((stage) => stage.is === 'load' && stage.source === TERMS_COLUMN))
    leftOut('matched_terms() in FT.HYBRID');
  const computed = [SCORE_COLUMN, textAlias, vector.alias, alias];
  const given = stages.filter((stage) => stage.is === 'load' || stage.is === 'load-all');
  const hasLoad = given.some((stage) => stage.is === 'load-all' || stage.how === 'typed');
  const loads: Stage[] = given.filter((stage) => stage.is === 'load-all' || !computed.includes(stage.source));
  if (!hasLoad) loads.unshift({ is: 'load', how: 'typed', source: KEY_COLUMN, name: KEY_COLUMN });
  const sideOf = (selection: Selection, name: string, count: number, own: string | null): Side => {
    const hasScores = name === SCORE_COLUMN;
    const best: Stage = { is: 'arrange', keys: [{ name, isDescending: hasScores }], offset: 0, count };
    return { selection, stages: [best, ...loads], hasScores, count, alias: own };
  };
  const selection = { ...parsed, scorer };
  const query = vector.queryOf(parsed.parameters, window);
  const named = given.filter((stage) => stage.is === 'load');
  const isCut = stages.findLast(({ is }) => is === 'arrange' || is === 'group')?.is === 'arrange';
  return {
    selection,
    sides: [
      sideOf(selection, SCORE_COLUMN, window, textAlias),
      sideOf(
        { ...parsed, query, scorer: null },
        DISTANCE_COLUMN,
        query.nearest?.count ?? window,
        vector.alias,
      ),
    ],
    field: vector.field,
    fusion,
    scoreNames: [
      ...named.flatMap(({ source, name }) => (source === SCORE_COLUMN ? name : [])),
      ...(alias === null && hasLoad ? [] : [alias ?? SCORE_COLUMN]),
    ],
    leading: hasLoad
      ? named.flatMap(({ how, name }) => (how === 'typed' ? name : []))
      : [KEY_COLUMN, ...computed.filter((name) => name !== null)],
    stages: isCut ? stages : [...stages, { is: 'arrange', keys: [], offset: 0, count: DEFAULTS.rows }],
  };
}

/** @param words The index, the text, the dialect, and all that follows the vector's side. */
function parseSteps(words: Words): Combination & { parsed: Selection; stages: readonly Stage[] } {
  const parser = new PipelineParser(words, 'all');
  parser.take('DIALECT');
  let combination: Combination | null = null;
  const seen = new Set<string>();
  while (words.hasMore) {
    const keyword = words.keyword();
    seen.add(keyword);
    if (keyword === 'DIALECT') refuse(NO_DIALECT);
    if (LEFT_OUT.includes(keyword)) leftOut(`${keyword} of FT.HYBRID`);
    if (seen.has('NOSORT') && seen.has('SORTBY'))
      refuse('SEARCH_PARSE_ARGS NOSORT is not allowed with SORTBY');
    if (keyword === 'COMBINE')
      combination = combination === null ? parseCombination(words) : refuse('COMBINE is given twice');
    // With NOSORT any order will do, and that of the scores costs nothing more.
    else if (keyword !== 'NOSORT') parser.take(keyword);
  }
  const { selection, stages } = parser.finish();
  return { ...(combination ?? BY_RANKS), parsed: selection, stages };
}

function parseCombination(words: Words): Combination {
  const method = words.oneOf('COMBINE', ['RRF', 'LINEAR']);
  const attributes = /^\d+$/.test(words.peek()) ? words.counted(method) : new Words([]);
  const given: Partial<typeof DEFAULTS> = {};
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
  if (words.take(ALIAS)) alias = words.text(ALIAS);
  // The other's default would hardly fit a chosen weight.
  if ('ALPHA' in given !== 'BETA' in given)
    refuse(`SEARCH_SYNTAX Missing value for ${'ALPHA' in given ? 'BETA' : 'ALPHA'}`);
  const { ALPHA, BETA, CONSTANT, WINDOW } = { ...DEFAULTS, ...given };
  return {
    fusion: method === 'LINEAR' ? { weights: [ALPHA, BETA] } : { constant: CONSTANT },
    window: WINDOW,
    alias,
  };
}

/** Takes the words after VSIM. The parameters follow later in the command. */
class VectorParser {
  readonly field: string;
  alias: string | null = null;
  readonly #operand: string;
  readonly #attributes: Attribute[] = [];
  #count = DEFAULTS.K;
  #radius: number | null = null;
  #filter = '*';

  constructor(words: Words) {
    this.field = withoutAt(words.text('VSIM'));
    this.#operand = byteTextOf(words.bytes('VSIM'));
    if (words.take('KNN')) this.#takeSettings(words, 'KNN');
    else if (words.take('RANGE')) this.#takeSettings(words, 'RANGE');
    if (words.take('FILTER')) this.#takeFilter(words);
    if (words.take(ALIAS)) this.alias = words.text(ALIAS);
  }

  /** Only so many lines are fused, so KNN needs no more. */
  queryOf(parameters: Parameters, window: number): Query {
    const blob = parameters.get(this.#operand.slice(1));
    if (this.#operand[0] !== '$' || blob === undefined)
      refuse('VSIM takes its vector as a $parameter of PARAMS');
    const filter = parseQuery(this.#filter, 2, parameters);
    const { clause } = filter;
    checkNoVectors(filter, 'VSIM FILTER');
    if (clausesIn(clause).some(({ is }) => is === 'weighted'))
      refuse('SEARCH_WEIGHT_NOT_ALLOWED Weight attributes are not allowed in FT.HYBRID VSIM FILTER');
    const radius = this.#radius;
    const given: VectorTerms = { field: this.field, blob };
    const search = radius === null ? 'filtered-nearest' : 'range';
    const terms = { ...withVectorAttributes(given, this.#attributes, search), alias: DISTANCE_COLUMN };
    if (radius === null) return { clause, nearest: { ...terms, count: Math.min(this.#count, window) } };
    return { clause: allOf([clause, { is: 'vector-range', radius, ...terms }]), nearest: null };
  }

  #takeSettings(words: Words, kind: 'KNN' | 'RANGE'): void {
    if (!/^\d+$/.test(words.peek()))
      refuse('SEARCH_PARSE_ARGS Invalid argument count: expected an unsigned integer');
    const count = words.integer(kind, 0);
    const seen = new Set<string>();
    for (let at = 0; at < count; at += 2) {
      if (!words.hasMore) refuse(`SEARCH_SYNTAX Expected arguments ${count}, but ${at} were provided`);
      const word = words.text(kind);
      const name = word.toUpperCase();
      if (!VECTOR_SETTINGS[kind].includes(name)) refuseUnknown(word, kind);
      if (seen.size === seen.add(name).size) refuse(`SEARCH_PARAM_DUP Duplicate ${name} argument`);
      this.#set(name, words.text(name));
    }
    if (count % 2 === 1) refuse(`SEARCH_SYNTAX Invalid argument count: ${count} (must be an even number)`);
    if (kind === 'RANGE' && this.#radius === null)
      refuse('SEARCH_PARSE_ARGS Missing required argument RADIUS');
  }

  #set(name: string, text: string): void {
    const value = parseNumber(text);
    const isCount = Number.isInteger(value) && value > 0;
    const validity: Readonly<Record<string, boolean>> = {
      K: isCount && value <= COUNT_MAX,
      EF_RUNTIME: isCount && value <= EFFORT_MAX,
      SHARD_K_RATIO: value > 0 && value <= 1,
      RADIUS: value >= 0,
      EPSILON: value > 0,
    };
    if (name === ALIAS) this.alias = text;
    else if (!validity[name])
      refuse(`SEARCH_SYNTAX Invalid ${name === 'SHARD_K_RATIO' ? 'shard k ratio' : name} value`);
    else if (name === 'K') this.#count = value;
    else if (name === 'RADIUS') this.#radius = value;
    else this.#attributes.push([name, text]);
  }

  #takeFilter(words: Words): void {
    if (!words.hasMore) refuse('SEARCH_PARSE_ARGS Missing argument count for FILTER');
    const count = /^\d+$/.test(words.peek()) ? Number(words.peek()) : null;
    if (count !== null && count >= words.left)
      refuse(
        `SEARCH_SYNTAX Not enough arguments in FILTER, specified ${count} but provided only ${words.left - 1}`,
      );
    const own = count === null ? null : words.counted('FILTER');
    this.#filter = byteTextOf((own ?? words).bytes('FILTER'));
    while (own?.hasMore) {
      const name = own.oneOf('FILTER', ['POLICY', 'BATCH_SIZE']);
      const value = own.text(name).toUpperCase();
      if (name === 'BATCH_SIZE') this.#attributes.push([name, value]);
      else if (value === 'ADHOC' || value === 'BATCHES')
        this.#attributes.push(['HYBRID_POLICY', value === 'ADHOC' ? 'ADHOC_BF' : value]);
      else refuse('SEARCH_PARSE_ARGS POLICY: Invalid value for argument');
    }
  }
}

function checkNoVectors({ clause, nearest }: Query, where: string): void {
  if (nearest !== null || clausesIn(clause).some(({ is }) => is === 'vector-range'))
    refuse(`SEARCH_VECTOR_NOT_ALLOWED Vector expressions are not allowed in FT.HYBRID ${where}`);
}

function refuseUnknown(word: string, where: string): never {
  return refuse(`SEARCH_ARG_UNRECOGNIZED Unknown argument \`${word.slice(0, 64)}\` in ${where}`);
}
