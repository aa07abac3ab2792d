/** The functions of REDUCE. Each turns a row into **items**, and says what `answer/reductions.ts` keeps of them. */

import { utf8 } from '../../../codec/bytes.ts';
import { crc32 } from '../../../codec/crc32.ts';
import { scramble } from '../../../vector/floats.ts';
import { isList, nameOfValue, type Value } from '../values.ts';
import { refuse, type Words } from '../words.ts';
import { parseSortKey, withoutAt } from './options.ts';

export interface Reducer {
  /** The columns that it reads. */
  readonly names: readonly string[];
  /** The items of a row. It does not walk a column's list. @param rank Orders the row among all others. */
  itemsOf(columns: ReadonlyMap<string, Value>, rank: readonly Value[]): readonly Value[];
  readonly keeps:
    | { readonly is: 'moments'; readonly result: (moment: Moment) => number }
    | { readonly is: 'distinct'; readonly result: 'count' | 'list' }
    | { readonly is: 'quantile'; readonly quantile: number }
    /** The items of these two are a rank, followed by a value. */
    | { readonly is: 'first'; readonly isDescending: boolean }
    | { readonly is: 'sample'; readonly count: number };
}

/** The count, the sum, the sum of the squared deviations, the least and the greatest. */
export type Moment = readonly number[];

const SAMPLE_MAX = 1000;
const ONE_ROW = [0];

export function parseReducer(name: string, args: Words): Reducer {
  if (name === 'COUNT' && args.hasMore) refuse('Count accepts 0 values only');
  const column = name === 'COUNT' ? '' : withoutAt(args.text(name));
  const reducer = reducerOf(name, column, args);
  if (args.hasMore) {
    args.keyword();
    args.unknown();
  }
  return reducer;
}

function reducerOf(name: string, column: string, args: Words): Reducer {
  const of = (itemsOf: (value: Value) => readonly Value[], keeps: Reducer['keeps']): Reducer => ({
    names: [column],
    itemsOf: (columns) => itemsOf(columns.get(column) ?? null),
    keeps,
  });
  const wholeOf = (value: Value): readonly Value[] => (value === null ? [] : [value]);
  const eachOf = (value: Value): readonly Value[] => (isList(value) ? value : wholeOf(value));
  const ofMoments = (result: (moment: Moment) => number): Reducer => of(eachOf, { is: 'moments', result });
  switch (name) {
    case 'COUNT':
      return { ...ofMoments(([count]) => count), names: [], itemsOf: () => ONE_ROW };
    case 'SUM':
      return ofMoments(([count, sum]) => (count > 0 ? sum : Number.NaN));
    case 'MIN':
      return ofMoments(([, , , min]) => min);
    case 'MAX':
      return ofMoments(([, , , , max]) => max);
    case 'AVG':
      return ofMoments(([count, sum]) => sum / count);
    case 'STDDEV':
      return ofMoments(([count, , squares]) => (count > 1 ? Math.sqrt(squares / (count - 1)) : 0));
    case 'COUNT_DISTINCT':
    case 'COUNT_DISTINCTISH':
      return of(wholeOf, { is: 'distinct', result: 'count' });
    case 'TOLIST':
      return of(eachOf, { is: 'distinct', result: 'list' });
    case 'QUANTILE': {
      const quantile = args.number(name, -Number.MAX_VALUE, Number.MAX_VALUE);
      if (quantile < 0 || quantile > 1) refuse('Percentage must be between 0.0 and 1.0');
      // Redis takes a resolution for its estimate, and ours is exact.
      if (args.hasMore && args.integer(name, 0) === 0) refuse('Invalid resolution');
      return of(eachOf, { is: 'quantile', quantile });
    }
    case 'FIRST_VALUE': {
      const by = args.take('BY') ? parseSortKey(args) : null;
      return {
        names: by === null ? [column] : [column, by.name],
        itemsOf: (columns, rank) => [
          [by && (columns.get(by.name) ?? null), ...rank, columns.get(column) ?? null],
        ],
        keeps: { is: 'first', isDescending: by?.isDescending ?? false },
      };
    }
    case 'RANDOM_SAMPLE': {
      const count = args.integer(name, 0);
      if (count > SAMPLE_MAX) refuse(`Sample size too large: at most ${SAMPLE_MAX}`);
      // The draw depends on the rows alone, so it is the same at every replica. All samplers of a row share its lot.
      return {
        names: [column],
        itemsOf: (columns, rank) => (columns.has(column) ? [[lotOf(rank), columns.get(column) ?? null]] : []),
        keeps: { is: 'sample', count },
      };
    }
    default:
      return refuse(`No such reducer: ${name.slice(0, 64)}`);
  }
}

const lots = new WeakMap<readonly Value[], number>();

function lotOf(rank: readonly Value[]): number {
  const lot = lots.get(rank) ?? scramble(crc32(utf8(nameOfValue(rank))));
  lots.set(rank, lot);
  return lot;
}
