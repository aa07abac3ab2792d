/**
 * The functions of REDUCE. Each turns a row into an **item**, and takes items in any order. What it holds is again a list of items, so a
 * shard's part of a group is merged by taking those.
 */

import { utf8 } from '../../../codec/bytes.ts';
import { crc32 } from '../../../codec/crc32.ts';
import { scramble } from '../../../vector/floats.ts';
import { compareRanks, compareValues, isList, listIn, nameOfValue, numberIn, type Value } from '../values.ts';
import { leftOut, type Words } from '../words.ts';
import { parseSortKey, withoutAt } from './options.ts';

export interface Reducer {
  /** The columns that it reads. */
  readonly names: readonly string[];
  /** The items of a row. @param rank Orders the row among all others. */
  itemsOf(
    columns: ReadonlyMap<string, Value>,
    rank: readonly Value[],
    isDescending: readonly boolean[],
  ): readonly Value[];
  start(isDescending: readonly boolean[]): Reduction;
}

/** A reducer's state for one group. */
export interface Reduction {
  /** Returns whether it now holds one item more. */
  take(item: Value): boolean;
  items(): readonly Value[];
  result(): Value;
}

const SAMPLE_MAX = 1000;

export function parseReducer(name: string, args: Words): Reducer {
  const column = name === 'COUNT' ? '' : withoutAt(args.text(name));
  const reducer = reducerOf(name, column, args);
  if (args.hasMore) {
    args.keyword();
    args.unknown();
  }
  return reducer;
}

function reducerOf(name: string, column: string, args: Words): Reducer {
  const of = (itemsOf: (value: Value) => readonly Value[], start: Reducer['start']): Reducer => ({
    names: [column],
    itemsOf: (columns) => itemsOf(columns.get(column) ?? null),
    start,
  });
  const valuesIn = (value: Value): readonly Value[] =>
    value === null ? [] : isList(value) ? value : [value];
  const numbersIn = (value: Value): number[] =>
    valuesIn(value)
      .map(numberIn)
      .filter((one) => !Number.isNaN(one));
  const ofMoments = (result: (moments: Moments) => number): Reducer =>
    of(
      (value) => numbersIn(value).map((one) => [1, one, 0, one, one]),
      () => new Moments(result),
    );
  switch (name) {
    case 'COUNT':
      return { names: [], itemsOf: () => ONE_ROW, start: () => new Moments(({ count }) => count) };
    case 'SUM':
      return ofMoments(({ sum }) => sum);
    case 'MIN':
      return ofMoments(({ min }) => min);
    case 'MAX':
      return ofMoments(({ max }) => max);
    case 'AVG':
      return ofMoments(({ sum, count }) => sum / count);
    case 'STDDEV':
      return ofMoments(({ squares, count }) => (count > 1 ? Math.sqrt(squares / (count - 1)) : 0));
    case 'COUNT_DISTINCT':
    case 'COUNT_DISTINCTISH':
      return of(
        (value) => (value === null ? [] : [value]),
        () => new Distinct((values) => values.length),
      );
    case 'TOLIST':
      return of(valuesIn, () => new Distinct((values) => values.sort(compareValues)));
    case 'QUANTILE': {
      const quantile = args.number(name, 0, 1);
      // Redis takes a resolution for its estimate, and ours is exact.
      if (args.hasMore) args.integer(name, 1);
      return of(numbersIn, () => new Quantile(quantile));
    }
    case 'FIRST_VALUE': {
      const by = args.take('BY') ? parseSortKey(args) : null;
      return {
        names: by === null ? [column] : [column, by.name],
        itemsOf: (columns, rank) => [
          [by && (columns.get(by.name) ?? null), ...rank, columns.get(column) ?? null],
        ],
        start: (isDescending) =>
          new Firsts(1, [by?.isDescending ?? false, ...isDescending], ([first = null]) => first),
      };
    }
    case 'RANDOM_SAMPLE': {
      const count = args.integer(name, 0, SAMPLE_MAX);
      // The draw depends on the rows alone, so it is the same at every replica.
      const lotOf = (rank: readonly Value[]): number => scramble(crc32(utf8(nameOfValue(rank))));
      return {
        names: [column],
        itemsOf: (columns, rank) => (columns.has(column) ? [[lotOf(rank), columns.get(column) ?? null]] : []),
        start: () => new Firsts(count, [], (values) => values),
      };
    }
    default:
      return leftOut(`the reducer ${name.slice(0, 64)}`);
  }
}

const ONE_ROW = [[1, 0, 0, 0, 0]];

/** An item is the count, the sum, the sum of the squared deviations, the least and the greatest. They merge by Chan's formula. */
class Moments implements Reduction {
  count = 0;
  sum = 0;
  squares = 0;
  min = Number.POSITIVE_INFINITY;
  max = Number.NEGATIVE_INFINITY;
  readonly #result: (moments: Moments) => number;

  constructor(result: (moments: Moments) => number) {
    this.#result = result;
  }

  take(item: Value): boolean {
    const [count, sum, squares, min, max] = item as readonly number[];
    const gap = this.count === 0 ? 0 : sum / count - this.sum / this.count;
    this.squares += squares + (gap * gap * this.count * count) / (this.count + count);
    this.count += count;
    this.sum += sum;
    this.min = Math.min(this.min, min);
    this.max = Math.max(this.max, max);
    return false;
  }

  items(): readonly Value[] {
    return this.count === 0 ? [] : [[this.count, this.sum, this.squares, this.min, this.max]];
  }

  result(): Value {
    return this.#result(this);
  }
}

class Distinct implements Reduction {
  readonly #values = new Map<string, Value>();
  readonly #result: (values: Value[]) => Value;

  constructor(result: (values: Value[]) => Value) {
    this.#result = result;
  }

  take(item: Value): boolean {
    return this.#values.size < this.#values.set(nameOfValue(item), item).size;
  }

  items(): Value[] {
    return [...this.#values.values()];
  }

  result(): Value {
    return this.#result(this.items());
  }
}

class Quantile implements Reduction {
  readonly #numbers: number[] = [];
  readonly #quantile: number;

  constructor(quantile: number) {
    this.#quantile = quantile;
  }

  take(item: Value): boolean {
    this.#numbers.push(numberIn(item));
    return true;
  }

  items(): readonly Value[] {
    return this.#numbers;
  }

  result(): Value {
    const sorted = Float64Array.from(this.#numbers).sort();
    return sorted[Math.max(0, Math.ceil(this.#quantile * sorted.length) - 1)] ?? Number.NaN;
  }
}

/** Keeps the first few items. An item is a rank, followed by a value. */
class Firsts implements Reduction {
  readonly #items: (readonly Value[])[] = [];
  readonly #countMax: number;
  readonly #isDescending: readonly boolean[];
  readonly #result: (values: Value[]) => Value;

  constructor(countMax: number, isDescending: readonly boolean[], result: (values: Value[]) => Value) {
    this.#countMax = countMax;
    this.#isDescending = isDescending;
    this.#result = result;
  }

  take(given: Value): boolean {
    const [item, items] = [listIn(given), this.#items];
    items.splice(
      items.findLastIndex((other) => compareRanks(other, item, this.#isDescending) <= 0) + 1,
      0,
      item,
    );
    return items.length <= this.#countMax || items.pop() === undefined;
  }

  items(): readonly Value[] {
    return this.#items;
  }

  result(): Value {
    return this.#result(this.#items.map((item) => item[item.length - 1]));
  }
}
