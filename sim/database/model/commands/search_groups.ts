/** GROUPBY and its reducers. */
import { describe, Matcher, matches, type Reply } from '../reply.ts';
import type { Words } from '../syntax.ts';
import { isTie, sorted } from './search_pages.ts';
import {
  about,
  compare,
  compared,
  isList,
  Loose,
  numberIn,
  type Plain,
  plain,
  shownOf,
  UNDECIDED,
  type Value,
  Whole,
} from './search_values.ts';

export type Row = Map<string, Value>;

export interface Reducer {
  readonly name: string;
  readonly args: Words;
  readonly alias: string;
}

/** A row with a list in a grouped column joins the group of each item. The rank of a group is its values. */
export function grouped(
  rows: readonly Row[],
  names: Words,
  reducers: readonly Reducer[],
): { columns: Row; rank: Plain[] }[] {
  const members = rows.flatMap((row) =>
    names
      .reduce<Value[][]>(
        (lists, name) => {
          const value = row.get(name) ?? null;
          const items = isList(value) ? (value.length > 0 ? value : [null]) : [value];
          return lists.flatMap((list) => items.map((item) => [...list, item]));
        },
        [[]],
      )
      .map((values) => ({ row, values })),
  );
  return classesOf(members, ({ values }) => values).map((own) => ({
    rank: own[0].values.map(identityOf),
    columns: new Map([
      ...names.map((name, at) => [name, oneOf(own.map(({ values }) => values[at]))] as const),
      ...reducers.map(
        (reducer) =>
          [
            reducer.alias,
            reduced(
              reducer,
              own.map(({ row }) => row),
            ),
          ] as const,
      ),
    ]),
  }));
}

/** JSON values differ by their whole text. */
function identityOf(value: Value): Plain {
  if (value instanceof Loose) throw UNDECIDED;
  return isList(value)
    ? value.map(identityOf)
    : value instanceof Whole
      ? [compared(value), value.json]
      : compared(value);
}

/** In the order of their identities. */
function classesOf<T>(items: readonly T[], keyOf: (item: T) => Value): T[][] {
  const classes: { identity: Plain; own: T[] }[] = [];
  for (const item of items) {
    const identity = identityOf(keyOf(item));
    const known = classes.find((one) => compare(one.identity, identity) === 0);
    if (known === undefined) classes.push({ identity, own: [item] });
    else known.own.push(item);
  }
  return classes.sort((one, other) => compare(one.identity, other.identity)).map(({ own }) => own);
}

/** Any of them may be shown. */
function oneOf(values: readonly Value[]): Value {
  const shown = values.map(shownOf);
  if (shown.every((one) => one === shown[0]) || values.length === 1) return values[0];
  const isOne = (reply: Reply): boolean => shown.some((one) => matches(one, reply));
  const isRanked = classesOf(values, (value) => value).length === 1;
  return new Loose(new Matcher(() => `one of ${describe(shown)}`, isOne), isRanked ? values[0] : undefined);
}

function reduced({ name, args }: Reducer, rows: readonly Row[]): Value {
  if (name === 'COUNT') return rows.length;
  const cell = (row: Row, at = 0): Value => row.get(args[at].slice(1)) ?? null;
  const present = rows.map((row) => cell(row)).filter((value) => value !== null);
  const items = present.flatMap((value) => (isList(value) ? value : [value]));
  if (name.startsWith('COUNT_DISTINCT')) return classesOf(present, (value) => value).length;
  if (name === 'TOLIST') return classesOf(items, (value) => value).map(oneOf);
  if (name === 'RANDOM_SAMPLE')
    return sampleOf(
      rows.filter((row) => row.has(args[0].slice(1))).map((row) => cell(row)),
      Number(args[1]),
    );
  if (name === 'FIRST_VALUE') {
    const ranked = rows.map((row) => ({ row, rank: args[1] === 'BY' ? [compared(cell(row, 2))] : [] }));
    const all = sorted(ranked, [args[3] === 'DESC']);
    return oneOf(all.filter((one) => isTie(one, all[0])).map(({ row }) => cell(row)));
  }
  const numbers = items.map((item) => numberIn(plain(item))).filter((number) => !Number.isNaN(number));
  if (name === 'MIN' || name === 'MAX') return name === 'MIN' ? Math.min(...numbers) : Math.max(...numbers);
  if (name === 'QUANTILE')
    return (
      numbers.toSorted(compare)[Math.max(1, Math.ceil(Number(args[1]) * numbers.length)) - 1] ?? Number.NaN
    );
  return momentOf(name, numbers);
}

/** Small multiples of a quarter add up exactly, in any order. */
function momentOf(name: string, numbers: readonly number[]): Value {
  const sum = numbers.length === 0 ? Number.NaN : numbers.reduce((one, other) => one + other);
  const [mean, scale] = [sum / numbers.length, Math.max(0, ...numbers.map(Math.abs))];
  if (name !== 'STDDEV') {
    const value = name === 'SUM' ? sum : mean;
    return scale < 1e12 && numbers.every((one) => Number.isInteger(4 * one)) ? value : about(value, scale);
  }
  if (scale > 1e100) throw UNDECIDED;
  const squares = numbers.reduce((all, one) => all + (one - mean) ** 2, 0);
  return numbers.length < 2 ? 0 : about(Math.sqrt(squares / (numbers.length - 1)), scale / 1000);
}

function sampleOf(values: readonly Value[], count: number): Value {
  const isSample = (reply: Reply): boolean => {
    const left = values.map(shownOf);
    const take = (item: Reply): boolean => {
      const at = left.findIndex((one) => matches(one, item));
      return at >= 0 && left.splice(at, 1).length > 0;
    };
    return Array.isArray(reply) && reply.length === Math.min(count, values.length) && reply.every(take);
  };
  return new Loose(new Matcher(() => `${count} of ${describe(values.map(shownOf))}`, isSample));
}
