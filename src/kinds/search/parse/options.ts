/** Parses the arguments of FT.SEARCH, and those that FT.AGGREGATE has too. */

import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import { printable } from '../../../protocol/arguments.ts';
import { parseLanguage } from '../define/definition_parser.ts';
import type { Language } from '../define/stemmers.ts';
import { parseNumber } from '../values.ts';
import { badArguments, leftOut, refuse, type Words } from '../words.ts';
import { Marking } from './marking.ts';
import { type Clause, clausesIn, type Nearness, type Query } from './query.ts';
import { allOf, circleOf, type Parameters, parseQuery } from './query_parser.ts';

const SCORERS = [
  'BM25STD',
  'BM25STD.NORM',
  'BM25STD.TANH',
  'BM25',
  'TFIDF',
  'TFIDF.DOCNORM',
  'DISMAX',
  'DOCSCORE',
  'HAMMING',
] as const;
const EXPANDERS = ['DEFAULT', 'SBSTEM', 'SYNONYM'] as const;
export type ScorerName = (typeof SCORERS)[number];

/** Which documents a command is about, and how they score. */
export interface Selection extends Nearness {
  readonly index: string;
  readonly query: Query;
  readonly parameters: Parameters;
  readonly dialect: number;
  readonly isVerbatim: boolean;
  /** Whether a word also finds its stem, its synonyms, or both. */
  readonly expander: (typeof EXPANDERS)[number];
  /** A stop word is sought like any other, and so not found. */
  readonly keepsStopWords: boolean;
  readonly language: Language | null;
  readonly inFields: readonly string[] | null;
  readonly inKeys: readonly Uint8Array[] | null;
  /** Null if nothing depends on scores. */
  readonly scorer: ScorerName | null;
  /** `BM25STD.TANH` divides a score by it. */
  readonly tanhFactor: number;
  /** `HAMMING` compares it with each document's. */
  readonly payload: Uint8Array | null;
  /** FORMAT EXPAND: the answer has JSON in the types of RESP3. */
  readonly isExpanded: boolean;
  readonly timeoutMs: number;
}

/** A field, a path or a computed value, and its name in the answer. */
export interface Column {
  readonly source: string;
  readonly name: string;
}

export interface SearchOptions {
  readonly selection: Selection;
  readonly offset: number;
  readonly count: number;
  readonly sortBy: { readonly name: string; readonly isDescending: boolean } | null;
  /** Null: the whole document. */
  readonly columns: readonly Column[] | null;
  /** The names after LOAD. They come before a whole document, and SORTBY may name one. */
  readonly loaded: readonly string[];
  /** `_REQUIRED_FIELDS`: each hit repeats these of its values as sort keys, for a client that merges the answers of several servers. */
  readonly required: readonly string[];
  /** Whether the total is that of all matches, and not that of the page. */
  readonly countsAll: boolean;
  /** Null without HIGHLIGHT and SUMMARIZE. */
  readonly marking: Marking | null;
  /** Such as `WITHSCORES` and `NOCONTENT`. */
  readonly flags: ReadonlySet<string>;
}

const REQUIRED_FIELDS_MAX = 8;
export const RESULTS_MAX = 1_000_000;
export const TIMEOUT_MS_MAX = 30_000;
const COLUMNS_MAX = 4096;
const DIALECT_MAX = 4;
const FLAGS = ['NOCONTENT', 'WITHSCORES', 'EXPLAINSCORE', 'WITHPAYLOADS', 'WITHSORTKEYS', 'WITHRAWIDS'];
/** From this dialect on, a JSONPath gives all that it selects. */
const EXPANDED_DIALECT = 3;
const TANH_FACTOR_MAX = 10_000;
/** A hit is explained without a pause. */
const EXPLAINED_CLAUSES_MAX = 256;

export class SelectionParser {
  readonly filters: Clause[] = [];
  readonly #words: Words;
  readonly #text: ByteText;
  readonly #parameters = new Map<ByteText, Uint8Array>();
  #selection: Omit<Selection, 'query'>;
  #hasDialect = false;

  /** Takes the index and the query. */
  constructor(words: Words) {
    this.#words = words;
    this.#selection = {
      index: words.text('the index'),
      parameters: this.#parameters,
      dialect: 1,
      isVerbatim: false,
      expander: 'DEFAULT',
      language: null,
      inFields: null,
      inKeys: null,
      scorer: 'BM25STD',
      keepsStopWords: false,
      tanhFactor: 4,
      payload: null,
      isExpanded: false,
      timeoutMs: TIMEOUT_MS_MAX,
    };
    this.#text = byteTextOf(words.bytes('the query'));
  }

  /** Takes the option that begins with the keyword just read. @throws Refused if there is no such option. */
  take(keyword: string): void {
    this.#selection = { ...this.#selection, ...this.#option(keyword) };
  }

  finish(scores: 'wanted' | 'unwanted'): Selection {
    let selection = this.#selection;
    if (selection.isExpanded && selection.dialect < EXPANDED_DIALECT) {
      if (this.#hasDialect) refuse(`EXPAND format requires dialect ${EXPANDED_DIALECT} or greater`);
      selection = { ...selection, dialect: EXPANDED_DIALECT };
    }
    const { clause, nearest, written } = parseQuery(this.#text, selection.dialect, this.#parameters);
    return {
      ...selection,
      query: {
        clause: allOf([clause, ...this.filters]),
        nearest,
        written: this.filters.length === 0 ? written : undefined,
      },
      scorer: scores === 'wanted' ? selection.scorer : null,
    };
  }

  #option(keyword: string): Partial<Selection> {
    const words = this.#words;
    switch (keyword) {
      case 'DIALECT':
        this.#hasDialect = true;
        return { dialect: parseDialect(words) };
      case 'VERBATIM':
        return { isVerbatim: true };
      case 'EXPANDER':
        return { expander: words.oneOf(keyword, EXPANDERS) };
      case 'LANGUAGE':
        return { language: parseLanguage(words) };
      case 'SLOP': {
        const slop = words.integer(keyword, -1);
        return { slop: slop < 0 ? undefined : slop };
      }
      case 'INORDER':
        return { isInOrder: true };
      case 'INFIELDS':
        return { inFields: words.counted(keyword).all((each) => each.text(keyword)) };
      case 'INKEYS':
        return { inKeys: words.counted(keyword).all((each) => each.bytes(keyword)) };
      case 'SCORER':
        return { scorer: parseScorer(words) };
      case 'BM25STD_TANH_FACTOR':
        return { tanhFactor: parseTanhFactor(words) };
      case 'NOSTOPWORDS':
        return { keepsStopWords: true };
      case 'TIMEOUT':
        return { timeoutMs: Math.min(parseTimeout(words) || TIMEOUT_MS_MAX, TIMEOUT_MS_MAX) };
      case 'PARAMS':
        this.#takeParameters(words.counted(keyword));
        return {};
      case 'FORMAT':
        if (!words.hasMore) refuse('Need an argument for FORMAT');
        if (words.take('EXPAND')) return { isExpanded: true };
        return words.take('STRING')
          ? { isExpanded: false }
          : leftOut(`FORMAT ${printable(words.bytes(keyword))}`);
      case 'PAYLOAD':
        return { payload: words.bytes(keyword) };
      case 'HIGHLIGHT':
      case 'SUMMARIZE':
        return refuse(`${keyword} is not supported on FT.AGGREGATE`);
      default:
        return words.unknown();
    }
  }

  #takeParameters(pairs: Words): void {
    if (this.#parameters.size > 0)
      refuse('Multiple PARAMS are not allowed. Parameters can be defined only once');
    if (pairs.left % 2 === 1) refuse('Parameters must be specified in PARAM VALUE pairs');
    while (pairs.hasMore) {
      const name = pairs.bytes('PARAMS');
      if (this.#parameters.has(byteTextOf(name))) refuse(`Duplicate parameter \`${printable(name)}\``);
      this.#parameters.set(byteTextOf(name), pairs.bytes('PARAMS'));
    }
  }
}

export function parseSearch(words: Words): SearchOptions {
  const parser = new SelectionParser(words);
  const flags = new Set<string>();
  let [offset, count] = [0, 10];
  let sortBy: SearchOptions['sortBy'] = null;
  let columns: Column[] | null = null;
  let marking: Marking | null = null;
  let loaded: string[] = [];
  let required: string[] = [];
  let countsAll: boolean | null = null;
  let hasEmptyNumber = false;
  // Dialect 1 takes an empty number of a filter for 0.
  const numberOf = (text: string): number => {
    hasEmptyNumber ||= text === '';
    return text === '' ? 0 : parseNumber(text);
  };
  while (words.hasMore) {
    const keyword = words.keyword();
    if (FLAGS.includes(keyword)) flags.add(keyword);
    else if (keyword === 'WITHCOUNT' || keyword === 'WITHOUTCOUNT') countsAll = keyword === 'WITHCOUNT';
    else if (keyword === 'LOAD') loaded = parseLoaded(words, loaded);
    else if (keyword === '_REQUIRED_FIELDS')
      required = words.counted(keyword).all((each) => each.text(keyword));
    else if (keyword === 'LIMIT') [offset, count] = parseLimit(words);
    else if (keyword === 'RETURN') columns = [...(columns ?? []), ...parseColumns(words.counted(keyword))];
    else if (keyword === 'SORTBY') {
      if (sortBy !== null) refuse('Multiple SORTBY steps are not allowed');
      sortBy = parseSortKey(words);
      if (words.take('MAX')) refuse('SORTBY MAX is not supported by FT.SEARCH: use LIMIT');
    } else if (keyword === 'ADDSCORES') refuse('SEARCH_PARSE_ARGS ADDSCORES is not supported on FT.SEARCH');
    else if (keyword === 'HIGHLIGHT' || keyword === 'SUMMARIZE')
      marking = Marking.with(marking, keyword, words);
    else if (keyword === 'FILTER') parser.filters.push(parseNumberFilter(words, numberOf));
    else if (keyword === 'GEOFILTER') parser.filters.push(parsePlaceFilter(words, numberOf));
    else parser.take(keyword);
  }
  if (columns?.length === 0) flags.add('NOCONTENT');
  if (required.length > REQUIRED_FIELDS_MAX)
    refuse(`_REQUIRED_FIELDS takes at most ${REQUIRED_FIELDS_MAX} fields`);
  const isScored =
    count > 0 && (sortBy === null || flags.has('WITHSCORES') || marking?.isSummarizing === true);
  const selection = parser.finish(isScored ? 'wanted' : 'unwanted');
  if (hasEmptyNumber && selection.dialect > 1) refuse('Numeric/Geo filter value/s cannot be empty');
  if (flags.has('EXPLAINSCORE') && !flags.has('WITHSCORES'))
    refuse('EXPLAINSCORE must be accompanied with WITHSCORES');
  if (flags.has('EXPLAINSCORE') && clausesIn(selection.query.clause).length > EXPLAINED_CLAUSES_MAX)
    refuse(`EXPLAINSCORE takes a query of at most ${EXPLAINED_CLAUSES_MAX} clauses`);
  return {
    selection,
    offset,
    count,
    sortBy,
    columns,
    loaded,
    required,
    countsAll: count === 0 || (countsAll ?? selection.dialect < 4),
    marking,
    flags,
  };
}

export function parseScorer(words: Words): ScorerName {
  const name = words.text('SCORER').toUpperCase();
  return SCORERS.find((one) => one === name) ?? leftOut(`the scorer ${name.slice(0, 64)}`);
}

export function parseLimit(words: Words, countMax = RESULTS_MAX): [offset: number, count: number] {
  if (words.left < 2) refuse('LIMIT requires two arguments');
  const [offset, count] = [wholeNumberIn(words), wholeNumberIn(words)];
  if (offset === null || count === null)
    refuse('LIMIT needs two numeric arguments, each a whole number from 0');
  if (count === 0 && offset > 0)
    refuse('SEARCH_LIMIT_OVER The `offset` of the LIMIT must be 0 when `num` is 0');
  if (offset > RESULTS_MAX) refuse(`SEARCH_LIMIT_OVER OFFSET exceeds maximum of ${RESULTS_MAX}`);
  if (count > countMax) refuse(`SEARCH_LIMIT_OVER LIMIT exceeds maximum of ${countMax}`);
  return [offset, count];
}

export function parseSortKey(words: Words): { name: string; isDescending: boolean } {
  const name = withoutAt(words.text('SORTBY'));
  return { name, isDescending: !words.take('ASC') && words.take('DESC') };
}

export function parseColumns(words: Words): Column[] {
  let count = 0;
  return words.all((each) => {
    if (++count > COLUMNS_MAX) refuse(`a command names at most ${COLUMNS_MAX} fields`);
    const source = withoutAt(each.text('a field'));
    if (!each.take('AS')) return { source, name: source };
    if (!each.hasMore) refuse('RETURN path AS name - must be accompanied with NAME');
    return { source, name: each.take('AS') ? refuse('Alias for RETURN cannot be `AS`') : each.text('AS') };
  });
}

function parseLoaded(words: Words, earlier: readonly string[]): string[] {
  if (earlier.length > 0) refuse('FT.SEARCH takes one LOAD');
  return parseColumns(words.counted('LOAD')).map(({ source, name }) =>
    source === name ? name : leftOut('AS in the LOAD of FT.SEARCH'),
  );
}

export function withoutAt(name: string): string {
  return name[0] === '@' ? name.slice(1) : name;
}

function parseNumberFilter(words: Words, numberOf: (text: string) => number): Clause {
  if (words.left < 3) refuse('FILTER requires 3 arguments');
  const field = words.text('FILTER');
  const [[min, excludesMin], [max, excludesMax]] = ['lower', 'upper'].map((end): [number, boolean] => {
    const text = words.text('FILTER');
    const value = numberOf(text.replace(/^\((?=.)/, ''));
    return [Number.isNaN(value) ? refuse(`Bad ${end} range: ${text.slice(0, 64)}`) : value, text[0] === '('];
  });
  return { is: 'numbers', field, min, max, excludesMin, excludesMax };
}

function parsePlaceFilter(words: Words, numberOf: (text: string) => number): Clause {
  if (words.left < 5) refuse('GEOFILTER requires 5 arguments');
  const field = words.text('GEOFILTER');
  const numbers = ['<lon>', '<lat>', '<radius>'].map((what) => {
    const value = numberOf(words.text(what));
    return Number.isNaN(value) ? badArguments(what, 'expected a number') : value;
  });
  return circleOf(field, numbers, words.text('GEOFILTER'));
}

function parseDialect(words: Words): number {
  if (!words.hasMore) refuse('Need an argument for DIALECT');
  const dialect = wholeNumberIn(words) ?? 0;
  if (dialect < 1 || dialect > DIALECT_MAX)
    refuse(`DIALECT requires a non negative integer >=1 and <= ${DIALECT_MAX}`);
  return dialect;
}

function parseTanhFactor(words: Words): number {
  if (!words.hasMore) refuse('Need an argument for BM25STD_TANH_FACTOR');
  const factor = wholeNumberIn(words) ?? 0;
  if (factor < 1 || factor > TANH_FACTOR_MAX)
    refuse(`BM25STD_TANH_FACTOR must be between 1 and ${TANH_FACTOR_MAX} inclusive`);
  return factor;
}

function parseTimeout(words: Words): number {
  if (!words.hasMore) refuse('Need argument for TIMEOUT');
  return wholeNumberIn(words) ?? refuse('TIMEOUT requires a non negative integer');
}

/** Takes a word. Null unless it is a whole number from 0. */
function wholeNumberIn(words: Words): number | null {
  const value = parseNumber(words.bytes('a number'));
  return Number.isInteger(value) && value >= 0 ? value : null;
}
