/** The groups of one GROUPBY, in one shard or in all. */

import type { Work } from '../../../kv/work.ts';
import type { Stage } from '../parse/pipeline.ts';
import type { Reduction } from '../parse/reducers.ts';
import { listIn, nameOfValue, sizeOfValue, type Value } from '../values.ts';
import type { HeldBytes, Line } from './lines.ts';

interface Group {
  readonly values: readonly Value[];
  readonly reductions: readonly Reduction[];
}

const REDUCTION_BYTES = 96;
const ITEMS_PER_PAUSE = 256;

export class Groups {
  readonly #stage: Stage & { is: 'group' };
  /** The order of the lines that come in. */
  readonly #isDescending: readonly boolean[];
  readonly #held: HeldBytes;
  readonly #groups = new Map<string, Group>();

  constructor(stage: Stage & { is: 'group' }, isDescending: readonly boolean[], held: HeldBytes) {
    this.#stage = stage;
    this.#isDescending = isDescending;
    this.#held = held;
  }

  /** A line with a list in a grouped column joins the group of each item. Returns how many groups it has joined. */
  add({ columns, rank }: Line): number {
    const { names, reducers } = this.#stage;
    let combinations: Value[][] = [[]];
    for (const name of names) {
      const value = columns.get(name) ?? null;
      const items = listIn(value).length > 0 ? listIn(value) : [value];
      this.#held.check(REDUCTION_BYTES * combinations.length * items.length);
      combinations = combinations.flatMap((before) => items.map((item) => [...before, item]));
    }
    for (const values of combinations) {
      const { reductions } = this.#groupOf(values);
      for (const [at, [, reducer]] of reducers.entries())
        for (const item of reducer.itemsOf(columns, rank, this.#isDescending))
          this.#take(reductions[at], item);
    }
    return combinations.length;
  }

  /** What another shard needs to merge them. */
  *parts(): Work<Value[]> {
    const parts: Value[] = [];
    for (const { values, reductions } of this.#groups.values()) {
      const items = reductions.map((reduction) => reduction.items());
      parts.push([values, items]);
      yield items.reduce((sum, { length }) => sum + length / 16, 1);
    }
    return parts;
  }

  *merge(parts: readonly Value[]): Work<void> {
    for (const part of parts) {
      const [values, items] = listIn(part).map(listIn);
      for (const [at, reduction] of this.#groupOf(values).reductions.entries()) {
        for (const [count, item] of listIn(items[at]).entries()) {
          this.#take(reduction, item);
          if (count % ITEMS_PER_PAUSE === ITEMS_PER_PAUSE - 1) yield ITEMS_PER_PAUSE;
        }
      }
      yield 2;
    }
  }

  /** A line for each group, in any order. Its rank is its values. */
  *lines(): Work<Line[]> {
    const { names, reducers } = this.#stage;
    const lines: Line[] = [];
    for (const { values, reductions } of this.#groups.values()) {
      const columns = new Map(names.map((name, at) => [name, values[at]]));
      for (const [at, [name]] of reducers.entries()) columns.set(name, reductions[at].result());
      lines.push({ columns, rank: values });
      yield 2;
    }
    return lines;
  }

  #groupOf(values: readonly Value[]): Group {
    const name = nameOfValue(values);
    let group = this.#groups.get(name);
    if (group === undefined) {
      group = {
        values,
        reductions: this.#stage.reducers.map(([, reducer]) => reducer.start(this.#isDescending)),
      };
      this.#groups.set(name, group);
      this.#held.add(sizeOfValue(values) + REDUCTION_BYTES * group.reductions.length);
    }
    return group;
  }

  #take(reduction: Reduction, item: Value): void {
    if (reduction.take(item)) this.#held.add(sizeOfValue(item));
  }
}
