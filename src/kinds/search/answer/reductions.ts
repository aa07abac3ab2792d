/**
 * The state of the functions of REDUCE. Each takes items in any order. What it holds for a group is again a list of items, so a shard's
 * part of a group is merged by taking those.
 */

import type { ByteText } from '../../../codec/byte_text.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import type { Work } from '../../../kv/work.ts';
import { Best, firstOf } from '../match/best.ts';
import { byOrder, bytesOfOrdered, type Ordered, orderOf, pack, unpack } from '../packing.ts';
import type { Moment, Reducer } from '../parse/reducers.ts';
import {
  comparedOf,
  compareValues,
  costOfValue,
  firstIn,
  heapBytesOf,
  identityOf,
  listIn,
  numberIn,
  type Value,
} from '../values.ts';

/** A reducer's state for all groups, which are numbered from 0. Costs are in microseconds. */
export interface Reductions {
  /** Adds a group. */
  open(): void;
  /** Takes an item of a row, and returns the cost. */
  add(group: number, item: Value): number;
  /** Takes one of `items`, and returns the cost. */
  merge(group: number, item: Value): number;
  /** Call it or `result` once for a group. @param held Counts what they return. */
  items(group: number, held: Holder): Work<readonly Value[]>;
  result(group: number, held: Holder): Work<Value>;
}

/** @param isDescending The order of the lines' ranks. @param held Counts the state. */
export function startReductions(
  { keeps }: Reducer,
  isDescending: readonly boolean[],
  held: Holder,
): Reductions {
  switch (keeps.is) {
    case 'moments':
      return new Moments(held, keeps.result);
    case 'distinct':
      return new Distinct(held, keeps.result);
    case 'quantile':
      return new Quantile(held, keeps.quantile);
    case 'first':
      return new Firsts(held, 1, [keeps.isDescending, ...isDescending], ([first = null]) => first);
    case 'sample':
      return new Firsts(held, keeps.count, [], (values) => values);
  }
}

const NUMBER_COST = 0.15;
const NO_MOMENT: Moment = [0, 0, 0, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY];

/** What it holds for a group is one item, a `Moment`. They merge by Chan's formula. */
class Moments implements Reductions {
  /** The moments of all groups in a row. */
  readonly #numbers: number[] = [];
  readonly #held: Holder;
  readonly #result: (moment: Moment) => number;

  constructor(held: Holder, result: (moment: Moment) => number) {
    this.#held = held;
    this.#result = result;
  }

  open(): void {
    this.#held.hold(10 * NO_MOMENT.length);
    this.#numbers.push(...NO_MOMENT);
  }

  add(group: number, item: Value): number {
    const one = numberIn(firstIn(item));
    return Number.isNaN(one) ? NUMBER_COST : this.merge(group, [1, one, 0, one, one]);
  }

  merge(group: number, item: Value): number {
    const [count, sum, squares, min, max] = item as Moment;
    const numbers = this.#numbers;
    const at = group * NO_MOMENT.length;
    const before = numbers[at];
    const gap = before === 0 ? 0 : sum / count - numbers[at + 1] / before;
    numbers[at] += count;
    numbers[at + 1] += sum;
    numbers[at + 2] += squares + (gap * gap * before * count) / (before + count);
    numbers[at + 3] = Math.min(numbers[at + 3], min);
    numbers[at + 4] = Math.max(numbers[at + 4], max);
    return NUMBER_COST;
  }

  *items(group: number): Work<readonly Value[]> {
    yield NUMBER_COST;
    const moment = this.#momentOf(group);
    return moment[0] === 0 ? [] : [moment];
  }

  *result(group: number): Work<Value> {
    yield NUMBER_COST;
    return this.#result(this.#momentOf(group));
  }

  #momentOf(group: number): Moment {
    return this.#numbers.slice(group * NO_MOMENT.length, (group + 1) * NO_MOMENT.length);
  }
}

const MAP_BYTES = 200;

class Distinct implements Reductions {
  /** For each group, the packed values by the order of their identities. */
  readonly #values: Map<ByteText, ByteText>[] = [];
  readonly #held: Holder;
  readonly #result: 'count' | 'list';

  constructor(held: Holder, result: 'count' | 'list') {
    this.#held = held;
    this.#result = result;
  }

  open(): void {
    this.#held.hold(MAP_BYTES);
    this.#values.push(new Map());
  }

  add(group: number, item: Value): number {
    const added = { order: orderOf([identityOf(item)], []), text: pack(item) };
    const known = this.#values[group].get(added.order);
    if (known === undefined) this.#held.hold(bytesOfOrdered(added));
    // Which spelling is shown must not depend on the order of the rows.
    if (known === undefined || added.text < known) this.#values[group].set(added.order, added.text);
    return 0.5 + costOfValue(item);
  }

  merge(group: number, item: Value): number {
    return this.add(group, item);
  }

  items(group: number, held: Holder): Work<readonly Value[]> {
    return unpackAll(this.#values[group].values(), held);
  }

  *result(group: number, held: Holder): Work<Value> {
    const values = this.#values[group];
    if (this.#result === 'count') return values.size;
    const orders = yield* firstOf([...values.keys()], values.size, (one, other) => (one < other ? -1 : 1));
    return yield* unpackAll(
      textsOf(orders, (order) => values.get(order) ?? ''),
      held,
    );
  }
}

class Quantile implements Reductions {
  readonly #numbers: number[][] = [];
  readonly #held: Holder;
  readonly #quantile: number;

  constructor(held: Holder, quantile: number) {
    this.#held = held;
    this.#quantile = quantile;
  }

  open(): void {
    this.#held.hold(MAP_BYTES);
    this.#numbers.push([]);
  }

  add(group: number, item: Value): number {
    const one = numberIn(firstIn(item));
    if (Number.isNaN(one)) return NUMBER_COST;
    // The array has room to grow, and `result` makes a heap beside it.
    this.#held.hold(32);
    this.#numbers[group].push(one);
    return NUMBER_COST;
  }

  merge(group: number, item: Value): number {
    return this.add(group, item);
  }

  *items(group: number): Work<readonly Value[]> {
    yield NUMBER_COST;
    return this.#numbers[group];
  }

  *result(group: number): Work<Value> {
    const numbers = this.#numbers[group];
    const place = Math.max(1, Math.ceil(this.#quantile * numbers.length));
    const lowest = new Best<number>(place, compareValues);
    for (const [at, one] of numbers.entries()) {
      lowest.add(one);
      if (at % 256 === 0) yield Math.min(256, numbers.length) * 2 * NUMBER_COST;
    }
    return lowest.worst ?? Number.NaN;
  }
}

/** Keeps the first few items. An item is a rank, followed by a value. */
class Firsts implements Reductions {
  readonly #best: Best<Ordered>[] = [];
  readonly #held: Holder;
  readonly #countMax: number;
  readonly #isDescending: readonly boolean[];
  readonly #result: (values: Value[]) => Value;

  constructor(
    held: Holder,
    countMax: number,
    isDescending: readonly boolean[],
    result: (values: Value[]) => Value,
  ) {
    this.#held = held;
    this.#countMax = countMax;
    this.#isDescending = isDescending;
    this.#result = result;
  }

  open(): void {
    this.#held.hold(MAP_BYTES);
    this.#best.push(new Best(this.#countMax, byOrder));
  }

  add(group: number, item: Value): number {
    const best = this.#best[group];
    const rank = listIn(item).slice(0, -1).map(comparedOf);
    const order = orderOf(rank, this.#isDescending);
    if (best.worst !== undefined && best.worst.order <= order) return 0.5 + costOfValue(rank);
    const added = { order, text: pack(item) };
    this.#held.hold(bytesOfOrdered(added) - bytesOfOrdered(best.add(added)));
    return 1 + costOfValue(item);
  }

  merge(group: number, item: Value): number {
    return this.add(group, item);
  }

  *items(group: number, held: Holder): Work<readonly Value[]> {
    return yield* unpackAll(
      textsOf(yield* this.#best[group].sorted(), ({ text }) => text),
      held,
    );
  }

  *result(group: number, held: Holder): Work<Value> {
    return this.#result((yield* this.items(group, held)).map((item) => listIn(item).at(-1) ?? null));
  }
}

function* textsOf<T>(items: readonly T[], textOf: (item: T) => ByteText): Iterable<ByteText> {
  for (const item of items) yield textOf(item);
}

function* unpackAll(texts: Iterable<ByteText>, held: Holder): Work<Value[]> {
  const values: Value[] = [];
  for (const text of texts) {
    const value = unpack(text);
    held.hold(heapBytesOf(value));
    values.push(value);
    yield 0.3 + costOfValue(value);
  }
  return values;
}
