/** Parses the arguments of FT.AGGREGATE into **stages**, through which each row passes in order. */

import { type Expression, parseExpression, TERMS_COLUMN } from '../expressions/expression.ts';
import { badArguments, leftOut, refuse, Words } from '../words.ts';
import {
  type Column,
  parseColumns,
  parseLimit,
  parseSortKey,
  type Selection,
  SelectionParser,
  withoutAt,
} from './options.ts';
import { distanceNames } from './query.ts';
import { parseReducer, type Reducer } from './reducers.ts';

export interface SortKey {
  readonly name: string;
  readonly isDescending: boolean;
}

export type Stage =
  /** `compared` loads a field because the stage `by` names it. */
  | ({ readonly is: 'load'; readonly how: 'typed' | 'compared'; readonly by?: Stage['is'] } & Column)
  | { readonly is: 'load-all' }
  | { readonly is: 'apply'; readonly name: string; readonly expression: Expression }
  | { readonly is: 'filter'; readonly expression: Expression }
  | {
      readonly is: 'group';
      readonly names: readonly string[];
      readonly reducers: readonly [string, Reducer][];
    }
  /** Sorts and cuts. */
  | { readonly is: 'arrange'; keys: readonly SortKey[]; offset: number; count: number };

export interface Pipeline {
  readonly selection: Selection;
  readonly stages: readonly Stage[];
  readonly hasScores: boolean;
  /** `NOCONTENT` and `WITHSORTKEYS`. */
  readonly flags: ReadonlySet<string>;
  /** The rows of a cursor's page. Null without a cursor. */
  readonly pageRows: number | null;
  /** How long a node holds the rows of a cursor that is not read. */
  readonly idleMs: number;
  /** `all`: WITHCOUNT. `page`: WITHOUTCOUNT. `met`: the rows that the answer needs anyway. */
  readonly counts: 'all' | 'page' | 'met';
}

export const KEY_COLUMN = '__key';
export const SCORE_COLUMN = '__score';
export const PAGE_ROWS = 1000;
/** As in Redis, SORTBY without MAX or LIMIT keeps this many rows. */
const SORTED_ROWS = 10;
/** Clients give such a LIMIT to get all rows. The bytes of the rows have their own bound. */
const ROWS_MAX = 2 ** 31;
const IDLE_MS_MAX = 300_000;
const SORT_KEYS_MAX = 256;
const STAGES_MAX = 4096;
const GROUPED_COLUMNS_MAX = 256;

/** Parsing cannot pause, so all steps together have these bounds. */
const TOKENS_MAX = 32_768;
const EXPRESSION_BYTES_MAX = 1024 * 1024;
const FLAGS = ['NOCONTENT', 'WITHSORTKEYS'];
const OF_SEARCH_ONLY = ['RETURN', 'HIGHLIGHT', 'SUMMARIZE'];

export function parsePipeline(words: Words): Pipeline {
  const parser = new PipelineParser(words, 'groups');
  while (words.hasMore) parser.take(words.keyword());
  return parser.finish();
}

export class PipelineParser {
  readonly #words: Words;
  readonly #selection: SelectionParser;
  readonly #signed: 'groups' | 'all';
  readonly #stages: Stage[] = [];
  /** As in Redis, all SORTBY and LIMIT between two GROUPBY are one stage, at the place of the first. */
  #arrange: (Stage & { is: 'arrange' }) | null = null;
  readonly #flags = new Set<string>();
  #hasScores = false;
  #paging: Paging | null = null;
  #counts: Pipeline['counts'] | null = null;
  #tokens = 0;
  #expressionBytes = 0;

  /** Takes the index and the query. @param signed Where a field's name must begin with `@`. */
  constructor(words: Words, signed: 'groups' | 'all') {
    this.#words = words;
    this.#selection = new SelectionParser(words);
    this.#signed = signed;
  }

  /** Takes the step or the option that begins with the keyword just read. @throws Refused */
  take(keyword: string): void {
    const words = this.#words;
    if (keyword === 'LOAD') this.#load();
    else if (keyword === 'APPLY') {
      const text = words.text(keyword);
      const name = words.take('AS') ? words.text('AS') : text;
      this.#stages.push({ is: 'apply', name, expression: this.#expression(text) });
    } else if (keyword === 'FILTER')
      this.#stages.push({ is: 'filter', expression: this.#expression(words.text(keyword)) });
    else if (keyword === 'GROUPBY') this.#group();
    else if (keyword === 'SORTBY') this.#sort();
    else if (keyword === 'LIMIT')
      [this.#arranged().offset, this.#arranged().count] = parseLimit(words, ROWS_MAX);
    else if (keyword === 'ADDSCORES') this.#hasScores = true;
    else if (FLAGS.includes(keyword)) this.#flags.add(keyword);
    else if (keyword === 'WITHCURSOR') this.#paging = parseCursorOptions(words);
    else if (keyword === 'WITHCOUNT') this.#counts = 'all';
    else if (keyword === 'WITHOUTCOUNT') this.#counts = 'page';
    else if (OF_SEARCH_ONLY.includes(keyword))
      refuse(`SEARCH_PARSE_ARGS ${keyword} is not supported on FT.AGGREGATE`);
    else this.#selection.take(keyword);
    if (this.#stages.length > STAGES_MAX) refuse(`an aggregation has at most ${STAGES_MAX} steps`);
  }

  finish(): Pipeline {
    const hasScores = this.#hasScores;
    if (this.#paging !== null && this.#counts === 'all')
      refuse('FT.AGGREGATE does not support using WITHCOUNT and WITHCURSOR together');
    const selection = this.#selection.finish(hasScores ? 'wanted' : 'unwanted');
    const [option] = selection.isExpanded ? ['FORMAT EXPAND'] : this.#flags;
    if (this.#paging !== null && option !== undefined) leftOut(`${option} with a cursor`);
    const { nearest } = selection.query;
    // Each shard has its own nearest documents, and only the nearest of all may go on.
    if (nearest !== null)
      this.#stages.unshift({
        is: 'arrange',
        keys: [{ name: nearest.alias, isDescending: false }],
        offset: 0,
        count: nearest.count,
      });
    const known = [...distanceNames(selection.query), ...(hasScores ? [SCORE_COLUMN] : [])];
    return {
      selection,
      stages: withLoads(this.#stages, new Set(known)),
      hasScores,
      flags: this.#flags,
      ...(this.#paging ?? { pageRows: null, idleMs: IDLE_MS_MAX }),
      counts: this.#counts ?? (selection.dialect >= 4 ? 'page' : 'met'),
    };
  }

  #load(): void {
    const words = this.#words;
    if (words.take('*')) this.#stages.push({ is: 'load-all' });
    else if (words.hasMore && !/^[-+]?\d/.test(words.peek()))
      badArguments('LOAD', 'Expected number of fields or `*`');
    else
      for (const column of parseColumns(new Words(this.#arguments('LOAD'))))
        this.#stages.push({ is: 'load', how: 'typed', ...column });
  }

  #sort(): void {
    const words = this.#words;
    if ((this.#arrange?.keys.length ?? 0) > 0)
      refuse('Multiple SORTBY steps are not allowed. Sort multiple fields in a single step');
    const keys = new Words(this.#arguments('SORTBY')).all(parseSortKey);
    if (keys.length > SORT_KEYS_MAX) refuse(`Cannot sort by more than ${SORT_KEYS_MAX} fields`);
    if (keys.length > 0) this.#arranged().keys = keys;
    const most = words.take('MAX') ? words.integer('MAX', 0) || SORTED_ROWS : null;
    // After LIMIT 0 0, only the total is wanted.
    if (most !== null && this.#arranged().count > 0) this.#arranged().count = most;
  }

  #group(): void {
    const words = this.#words;
    const names = this.#counted('GROUPBY').all((each) => {
      const name = each.text('GROUPBY');
      const shown = name.slice(0, 64);
      return name[0] === '@'
        ? name.slice(1)
        : badArguments('GROUPBY', `Unknown property \`${shown}\`. Did you mean \`@${shown}\`?`);
    });
    const reducers: [string, Reducer][] = [];
    while (words.take('REDUCE')) {
      const name = words.text('REDUCE');
      const args = this.#arguments(name);
      const texts = new Words(args).all((each) => withoutAt(each.text(name)));
      const alias = words.take('AS')
        ? words.text('AS')
        : `__generated_alias${name}${texts.join()}`.toLowerCase();
      reducers.push([alias, parseReducer(name.toUpperCase(), new Words(args))]);
    }
    if (Math.max(names.length, reducers.length) > GROUPED_COLUMNS_MAX)
      refuse(`GROUPBY takes at most ${GROUPED_COLUMNS_MAX} fields, and as many reducers`);
    const seen = new Set<string>();
    for (const name of [...names, ...reducers.map(([alias]) => alias)])
      if (seen.size === seen.add(name).size)
        refuse(`Property \`${name.slice(0, 64)}\` specified more than once`);
    this.#stages.push({ is: 'group', names, reducers });
    this.#arrange = null;
  }

  #arranged(): Stage & { is: 'arrange' } {
    if (this.#arrange === null) {
      this.#arrange = { is: 'arrange', keys: [], offset: 0, count: SORTED_ROWS };
      this.#stages.push(this.#arrange);
    }
    return this.#arrange;
  }

  /** A count, and then fields with their options. */
  #arguments(step: string): Uint8Array[] {
    const args = this.#counted(step).all((each) => each.bytes(step));
    for (const words = new Words(args); this.#signed === 'all' && words.hasMore;) {
      const isOption = /^(ASC|DESC|BY|[-+.\d].*)$/.test(words.peek());
      if (words.take('AS') || isOption) words.keyword();
      else {
        const name = words.text(step);
        if (!/^[@$]/.test(name))
          refuse(
            `SEARCH_PARSE_ARGS Missing prefix: name requires '@' prefix, JSON path require '$' prefix, got: ${name.slice(0, 64)} in ${step.slice(0, 64)}`,
          );
      }
    }
    return args;
  }

  #counted(step: string): Words {
    const words = this.#words.counted(step);
    this.#count(1 + words.left);
    return words;
  }

  #expression(text: string): Expression {
    this.#expressionBytes += text.length;
    if (this.#expressionBytes > EXPRESSION_BYTES_MAX)
      refuse(`the expressions of an aggregation have at most ${EXPRESSION_BYTES_MAX} bytes`);
    const expression = parseExpression(text, 'asked');
    this.#count(expression.tokens);
    return expression;
  }

  #count(tokens: number): void {
    this.#tokens += tokens;
    if (this.#tokens > TOKENS_MAX) refuse(`the steps of an aggregation have at most ${TOKENS_MAX} tokens`);
  }
}

interface Paging {
  readonly pageRows: number;
  readonly idleMs: number;
}

function parseCursorOptions(words: Words): Paging {
  for (let [pageRows, idleMs] = [PAGE_ROWS, IDLE_MS_MAX]; ;) {
    if (words.take('COUNT'))
      pageRows = /^\d*\./.test(words.peek())
        ? badArguments('COUNT', 'Could not convert argument to expected type')
        : words.integer('COUNT', 1);
    else if (words.take('MAXIDLE'))
      idleMs = Math.min(words.integer('MAXIDLE', 0) || IDLE_MS_MAX, IDLE_MS_MAX);
    else return { pageRows, idleMs };
  }
}

/** As Redis says it for each kind of stage. */
export function refuseUnknownColumn(name: string, by: Stage['is'] | undefined): never {
  if (name === TERMS_COLUMN) refuse('matched_terms() cannot follow GROUPBY');
  const shown = `\`${name.slice(0, 64)}\``;
  if (by === 'arrange') return refuse(`SEARCH_PROP_NOT_FOUND Property ${shown} not loaded nor in schema`);
  const why =
    by === 'group'
      ? `No such property ${shown}: it is not loaded nor in pipeline`
      : `Property not loaded nor in pipeline: ${shown}`;
  return refuse(`SEARCH_PROP_NOT_FOUND ${why}`);
}

/** Adds a load before the first stage that names a field. After GROUPBY there is no document to load from. */
function withLoads(stages: readonly Stage[], columns: Set<string>): Stage[] {
  let [known, isGrouped] = [columns, false];
  return stages.flatMap((stage): Stage[] => {
    if (isGrouped && (stage.is === 'load' || stage.is === 'load-all')) refuse('LOAD cannot follow GROUPBY');
    const missing = [...new Set(namesReadBy(stage))].filter((name) => !known.has(name));
    if (isGrouped && missing.length > 0) refuseUnknownColumn(missing[0], stage.is);
    for (const name of 'name' in stage ? [...missing, stage.name] : missing) known.add(name);
    if (stage.is === 'group')
      [known, isGrouped] = [new Set([...stage.names, ...stage.reducers.map(([name]) => name)]), true];
    return [
      ...missing.map((name): Stage => ({ is: 'load', how: 'compared', by: stage.is, source: name, name })),
      stage,
    ];
  });
}

function namesReadBy(stage: Stage): readonly string[] {
  if (stage.is === 'group') return [...stage.names, ...stage.reducers.flatMap(([, { names }]) => names)];
  if (stage.is === 'arrange') return stage.keys.map(({ name }) => name);
  return 'expression' in stage ? stage.expression.names : [];
}
