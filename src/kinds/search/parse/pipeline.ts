/** Parses the arguments of FT.AGGREGATE into **stages**, through which each row passes in order. */

import { type Expression, parseExpression } from '../expressions/expression.ts';
import { refuse, Words } from '../words.ts';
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
  /** `compared` loads a field because a later stage names it. */
  | ({ readonly is: 'load'; readonly how: 'typed' | 'compared' } & Column)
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
  /** The rows of a cursor's page. Null without a cursor. */
  readonly pageRows: number | null;
  /** How long a node holds the rows of a cursor that is not read. */
  readonly idleMs: number;
  /** `all`: WITHCOUNT. `page`: WITHOUTCOUNT. `met`: the rows that the answer needs anyway. */
  readonly counts: 'all' | 'page' | 'met';
}

export const SCORE_COLUMN = '__score';
export const PAGE_ROWS = 1000;
/** As in Redis, SORTBY without MAX or LIMIT keeps this many rows. */
const SORTED_ROWS = 10;
const IDLE_MS_MAX = 300_000;
const SORT_KEYS_MAX = 256;
const STAGES_MAX = 4096;
const GROUPED_COLUMNS_MAX = 256;

export function parsePipeline(words: Words): Pipeline {
  const parser = new SelectionParser(words);
  const stages: Stage[] = [];
  let hasScores = false;
  let cursor: Paging | null = null;
  let counts: Pipeline['counts'] | null = null;
  // As in Redis, all SORTBY and LIMIT between two GROUPBY are one stage, at the place of the first.
  let arrange = null as (Stage & { is: 'arrange' }) | null;
  const arranged = (): Stage & { is: 'arrange' } => {
    arrange ??= { is: 'arrange', keys: [], offset: 0, count: SORTED_ROWS };
    if (!stages.includes(arrange)) stages.push(arrange);
    return arrange;
  };
  while (words.hasMore) {
    const keyword = words.keyword();
    if (keyword === 'LOAD' && words.take('*')) stages.push({ is: 'load-all' });
    else if (keyword === 'LOAD')
      for (const column of parseColumns(words.counted(keyword)))
        stages.push({ is: 'load', how: 'typed', ...column });
    else if (keyword === 'APPLY') {
      const text = words.text(keyword);
      const name = words.take('AS') ? words.text('AS') : text;
      stages.push({ is: 'apply', name, expression: parseExpression(text, 'asked') });
    } else if (keyword === 'FILTER')
      stages.push({ is: 'filter', expression: parseExpression(words.text(keyword), 'asked') });
    else if (keyword === 'GROUPBY') {
      stages.push(parseGroup(words));
      arrange = null;
    } else if (keyword === 'SORTBY') {
      if (arrange !== null && arrange.keys.length > 0)
        refuse('Multiple SORTBY steps are not allowed. Sort multiple fields in a single step');
      const keys = words.counted(keyword).all(parseSortKey);
      if (keys.length > SORT_KEYS_MAX) refuse(`Cannot sort by more than ${SORT_KEYS_MAX} fields`);
      if (keys.length > 0) arranged().keys = keys;
      if (words.take('MAX')) arranged().count = words.integer('MAX', 0) || SORTED_ROWS;
    } else if (keyword === 'LIMIT') [arranged().offset, arranged().count] = parseLimit(words);
    else if (keyword === 'ADDSCORES') hasScores = true;
    else if (keyword === 'WITHCURSOR') cursor = parseCursorOptions(words);
    else if (keyword === 'WITHCOUNT' || keyword === 'WITHOUTCOUNT')
      counts = keyword === 'WITHCOUNT' ? 'all' : 'page';
    else parser.take(keyword);
    if (stages.length > STAGES_MAX) refuse(`an aggregation has at most ${STAGES_MAX} steps`);
  }
  if (cursor !== null && counts === 'all')
    refuse('FT.AGGREGATE does not support using WITHCOUNT and WITHCURSOR together');
  const selection = parser.finish(hasScores ? 'wanted' : 'unwanted');
  const { nearest } = selection.query;
  // Each shard has its own nearest documents, and only the nearest of all may go on.
  if (nearest !== null)
    stages.unshift({
      is: 'arrange',
      keys: [{ name: nearest.alias, isDescending: false }],
      offset: 0,
      count: nearest.count,
    });
  const known = [...distanceNames(selection.query), ...(hasScores ? [SCORE_COLUMN] : [])];
  return {
    selection,
    stages: withLoads(stages, new Set(known)),
    hasScores,
    ...(cursor ?? { pageRows: null, idleMs: IDLE_MS_MAX }),
    counts: counts ?? (selection.dialect >= 4 ? 'page' : 'met'),
  };
}

interface Paging {
  readonly pageRows: number;
  readonly idleMs: number;
}

function parseCursorOptions(words: Words): Paging {
  for (let [pageRows, idleMs] = [PAGE_ROWS, IDLE_MS_MAX]; ; ) {
    if (words.take('COUNT')) pageRows = words.integer('COUNT', 1);
    else if (words.take('MAXIDLE'))
      idleMs = Math.min(words.integer('MAXIDLE', 0) || IDLE_MS_MAX, IDLE_MS_MAX);
    else return { pageRows, idleMs };
  }
}

function parseGroup(words: Words): Stage {
  const names = words.counted('GROUPBY').all((each) => withoutAt(each.text('GROUPBY')));
  const reducers: [string, Reducer][] = [];
  while (words.take('REDUCE')) {
    const name = words.text('REDUCE');
    const args = words.counted(name).all((each) => each.bytes(name));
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
  return { is: 'group', names, reducers };
}

/** Adds a load before the first stage that names a field. After GROUPBY there is no document to load from. */
function withLoads(stages: readonly Stage[], columns: Set<string>): Stage[] {
  let [known, isGrouped] = [columns, false];
  return stages.flatMap((stage): Stage[] => {
    if (isGrouped && (stage.is === 'load' || stage.is === 'load-all')) refuse('LOAD cannot follow GROUPBY');
    const missing = [...new Set(namesReadBy(stage))].filter((name) => !known.has(name));
    if (isGrouped && missing.length > 0)
      refuse(`Property \`${missing[0].slice(0, 64)}\` not loaded nor in pipeline`);
    for (const name of 'name' in stage ? [...missing, stage.name] : missing) known.add(name);
    if (stage.is === 'group')
      [known, isGrouped] = [new Set([...stage.names, ...stage.reducers.map(([name]) => name)]), true];
    return [...missing.map((name): Stage => ({ is: 'load', how: 'compared', source: name, name })), stage];
  });
}

function namesReadBy(stage: Stage): readonly string[] {
  if (stage.is === 'group') return [...stage.names, ...stage.reducers.flatMap(([, { names }]) => names)];
  if (stage.is === 'arrange') return stage.keys.map(({ name }) => name);
  return 'expression' in stage ? stage.expression.names : [];
}
