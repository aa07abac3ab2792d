/** The steps of FT.AGGREGATE and FT.HYBRID, each of which turns all rows into new ones. */
import { type Expected, integerIn } from '../reply.ts';
import type { Words } from '../syntax.ts';
import { Columns } from './search_columns.ts';
import { isTrue, namesIn, parseExpression, TERMS } from './search_expressions.ts';
import { grouped, type Reducer, type Row } from './search_groups.ts';
import { BAD_QUERY } from './search_match.ts';
import { type Options, Reader } from './search_options.ts';
import { isTie, pageOf, pairsInAnyOrder, sorted } from './search_pages.ts';
import type { Document, Scan } from './search_scan.ts';
import { fieldNamed } from './search_schema.ts';
import { Selection } from './search_selection.ts';
import { isText } from './search_text.ts';
import { about, compared, Loose, type Plain, shownOf, UNDECIDED, type Value } from './search_values.ts';
import { marksIn } from './search_words.ts';

/** All SORTBY and LIMIT between two GROUPBY are one step, at the place of the first. */
interface Arrange {
  readonly is: 'arrange';
  readonly keys: { readonly name: string; readonly isDescending: boolean }[];
  offset: number;
  count: number;
}

export type Step =
  /** `named`: a later step names the field, and no LOAD does. */
  | { readonly is: 'loaded' | 'named'; readonly source: string; readonly name: string }
  | { readonly is: 'load-all' }
  /** A FILTER has no name. */
  | { readonly is: 'compute'; readonly expression: string; readonly name?: string | undefined }
  | { readonly is: 'group'; readonly names: Words; readonly reducers: readonly Reducer[] }
  | Arrange;

export interface Line {
  /** Absent in a group. */
  readonly document?: Document;
  readonly columns: Row;
  readonly rank: readonly Plain[];
}

const SORTED_ROWS = 10;

/** @param words Those after the index's name. */
export function aggregateReply(found: Scan, [query, ...words]: Words): Expected {
  const { steps: given, options } = parseSteps(new Reader(words));
  const selection = new Selection(found, query, options);
  const { alias, nearest, dialect } = selection;
  const steps = withLoads(given, found, [alias ?? '', options.ADDSCORES ? '__score' : '']);
  const hits = selection.hits(options.ADDSCORES ? 'asked' : 'none');
  if (hits.length > (nearest?.count ?? hits.length)) throw UNDECIDED;
  const lines = hits.map(({ document, distance, score }) => {
    const columns: Row = new Map();
    if (alias !== undefined && distance !== null) columns.set(alias, about(distance));
    if (options.ADDSCORES) columns.set('__score', about(score));
    return { document, columns, rank: nearest ? [distance] : [] };
  });
  const { total, rows, offset, count } = runSteps(steps, lines, [false], selection);
  const meetsAll = steps.some(
    (step) => step.is === 'group' || (step.is === 'arrange' && (step.keys.length > 0 || step.count === 0)),
  );
  const isOfPage = options.WITHOUTCOUNT || dialect >= 4;
  const counted = options.WITHCOUNT || !isOfPage ? total : rows.slice(offset, offset + count).length;
  return pageOf(
    [meetsAll || options.WITHCOUNT ? counted : integerIn(0, total)],
    rows.map(shownLine),
    offset,
    count,
  );
}

export function shownLine({ columns, rank }: Line) {
  const pairs = [...columns].filter(([name]) => name !== TERMS);
  return { rank, shown: [pairsInAnyOrder(pairs.map(([name, value]) => [name, shownOf(value)]))] };
}

export function parseSteps(reader: Reader): { steps: Step[]; options: Options } {
  const [steps, options]: [Step[], Options] = [[], {}];
  const arranged = (): Arrange => {
    const last = steps.findLast(({ is }) => is === 'arrange' || is === 'group');
    if (last?.is === 'arrange') return last;
    steps.push({ is: 'arrange', keys: [], offset: 0, count: SORTED_ROWS });
    return arranged();
  };
  const each = (take: (own: Reader, name: string) => unknown): void => {
    for (const own = new Reader(reader.counted()); own.peek() !== undefined;)
      take(own, own.next().replace('@', ''));
  };
  while (reader.peek() !== undefined)
    if (reader.take('LOAD')) {
      if (reader.take('*')) steps.push({ is: 'load-all' });
      else each((own, source) => steps.push({ is: 'loaded', source, name: own.after('AS') ?? source }));
    } else if (reader.take('APPLY') || reader.take('FILTER'))
      steps.push({ is: 'compute', expression: reader.next(), name: reader.after('AS') });
    else if (reader.take('GROUPBY')) {
      const [names, reducers]: [Words, Reducer[]] = [reader.counted().map((name) => name.slice(1)), []];
      while (reader.take('REDUCE'))
        reducers.push({ name: reader.next(), args: reader.counted(), alias: reader.after('AS') ?? '' });
      steps.push({ is: 'group', names, reducers });
    } else if (reader.take('SORTBY'))
      each((own, name) => arranged().keys.push({ name, isDescending: !own.take('ASC') && own.take('DESC') }));
    else if (reader.take('MAX')) arranged().count = Number(reader.next());
    else if (reader.take('LIMIT'))
      Object.assign(arranged(), { offset: Number(reader.next()), count: Number(reader.next()) });
    else Object.assign(options, reader.option());
  return { steps, options };
}

/** Loads each field before the first step that names it. Steps after GROUPBY name only its columns. @throws Refusal */
export function withLoads(steps: readonly Step[], { index }: Scan, computed: Words): Step[] {
  const known = new Set(computed);
  const loadsAll = steps.some(({ is }) => is === 'load-all');
  return steps.flatMap((step) => {
    const missing = [...new Set(namesReadBy(step))].filter((name) => !known.has(name));
    if (
      !loadsAll &&
      !missing.every((name) => name === '__key' || name === TERMS || fieldNamed(index.definition, name))
    )
      throw BAD_QUERY;
    const made =
      step.is === 'group' ? step.reducers.map(({ alias }) => alias) : 'name' in step ? [step.name ?? ''] : [];
    for (const name of [...missing, ...made]) known.add(name);
    return [...missing.map((name): Step => ({ is: 'named', source: name, name })), step];
  });
}

function namesReadBy(step: Step): Words {
  if (step.is === 'group')
    return [...step.names, ...namesIn(step.reducers.flatMap(({ args }) => args).join())];
  return step.is === 'arrange'
    ? step.keys.map(({ name }) => name)
    : step.is === 'compute'
      ? namesIn(step.expression)
      : [];
}

/**
 * Returns all rows in order, and the page of them that the last step keeps.
 * @param directions For each value of a rank, whether it descends.
 */
export function runSteps(
  steps: readonly Step[],
  lines: readonly Line[],
  directions: readonly boolean[],
  selection: Selection,
) {
  let [rows, isDescending, total] = [sorted(lines, directions), directions, lines.length];
  const columns = new Columns(selection.found.index.definition, selection.dialect);
  for (const step of steps)
    if (step.is === 'group') {
      rows = grouped(
        rows.map((line) => line.columns),
        step.names,
        step.reducers,
      );
      [isDescending, total] = [[], rows.length];
    } else if (step.is === 'compute') {
      const expression = parseExpression(step.expression, 'aggregation');
      const kept = rows.filter((line) => {
        const value = expression((name) => line.columns.get(name) ?? null);
        return step.name === undefined ? isTrue(value) : line.columns.set(step.name, value);
      });
      [rows, total] = [kept, total - rows.length + kept.length];
    } else if (step.is === 'arrange') {
      const { keys, offset, count } = step;
      isDescending = [...keys.map((key) => key.isDescending), ...isDescending];
      rows = sorted(
        reranked(
          rows,
          keys.map(({ name }) => name),
        ),
        isDescending,
      );
      if (step === steps.at(-1)) return { total, rows, offset, count };
      if ([offset, offset + count].some((at) => isTie(rows[at - 1], rows[at]))) throw UNDECIDED;
      rows = rows.slice(offset, offset + count);
    } else
      for (const { document, columns: row } of rows)
        for (const [name, value] of document ? loadedBy(step, document, columns, selection) : [])
          if (value !== undefined) row.set(name, value);
  return { total, rows, offset: 0, count: rows.length };
}

/** Rounding decides the order by an inexact value, so what follows it in a rank decides nothing. */
function reranked(lines: readonly Line[], names: Words): Line[] {
  const inexact = names.findIndex((name) => lines.some(({ columns }) => columns.get(name) instanceof Loose));
  return lines.map((line) => {
    const rank = [...names.map((name) => compared(line.columns.get(name) ?? null)), ...line.rank];
    return { ...line, rank: inexact < 0 ? rank : rank.slice(0, inexact + 1) };
  });
}

function loadedBy(
  step: Extract<Step, { is: 'loaded' | 'named' | 'load-all' }>,
  document: Document,
  columns: Columns,
  selection: Selection,
): [string, Value | undefined][] {
  if (step.is === 'load-all') {
    if (!columns.whole(document).every(([name]) => isText(name))) throw UNDECIDED;
    return columns.whole(document);
  }
  if (step.source !== TERMS) return [[step.name, columns[step.is](document, step.source)]];
  const words = selection.found.index.definition.fields
    .filter(({ type }) => type === 'TEXT')
    .flatMap((field) =>
      document.fields[field.name].texts.flatMap((text) =>
        text ? marksIn(text, field, document, selection) : [],
      ),
    );
  return [[TERMS, words.length === 0 ? undefined : [...new Set(words.map(({ word }) => word))]]];
}
