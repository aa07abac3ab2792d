/** The groups of one GROUPBY, in one shard or in all. A group is a number, under which each reducer keeps its state. */

import type { ByteText } from '../../../codec/byte_text.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import type { Work } from '../../../kv/work.ts';
import { orderOf, pack, Unpacker } from '../packing.ts';
import type { Stage } from '../parse/pipeline.ts';
import type { Reducer } from '../parse/reducers.ts';
import { costOfValue, identityOf, listIn, type Value } from '../values.ts';
import { checkSent, HeldBytes, LINE_COST, type Line, setColumn } from './lines.ts';
import type { PartWriter } from './parts.ts';
import { type Reductions, startReductions } from './reductions.ts';

/** One of the values by which a line is grouped, or all of them joined. */
interface Choice {
  /** Equal within a group. */
  readonly name: ByteText;
  /** Packed. Of the spellings in a group, the first in byte order is shown, whichever came first. */
  readonly label: ByteText;
}

/** What a line gives to one reducer of each of its groups. */
interface Share {
  readonly items: readonly Value[];
  readonly how: 'add' | 'merge';
}

const GROUP_BYTES = 112;
const CHOICE_BYTES = 80;
/** Loops report their cost in portions of this many microseconds. */
const REPORTED_COST = 64;

export class Groups {
  readonly #stage: Stage & { is: 'group' };
  /** The order of the lines that come in. */
  readonly #isDescending: readonly boolean[];
  readonly #held: HeldBytes;
  /** What the current line takes while it is added. */
  readonly #passing: HeldBytes;
  readonly #numbers = new Map<ByteText, number>();
  readonly #labels: ByteText[] = [];
  readonly #reductions: readonly Reductions[];
  #cost = 0;

  constructor(stage: Stage & { is: 'group' }, isDescending: readonly boolean[], holder: Holder) {
    this.#stage = stage;
    this.#isDescending = isDescending;
    this.#held = new HeldBytes(holder);
    this.#passing = new HeldBytes(holder);
    this.#reductions = stage.reducers.map(([, reducer]) =>
      startReductions(reducer, isDescending, this.#held),
    );
  }

  get size(): number {
    return this.#labels.length;
  }

  /** A line with a list in a grouped column joins the group of each item. */
  *add(line: Line): Work<void> {
    const { names, reducers } = this.#stage;
    const choices: Choice[][] = [];
    for (const name of names) {
      const value = line.columns.get(name) ?? null;
      const own: Choice[] = [];
      for (const item of Array.isArray(value) ? (value.length > 0 ? value : [null]) : [value]) {
        own.push(this.#choiceOf([item]));
        if (this.#isDue(costOfValue(item))) yield this.#report();
      }
      choices.push(own);
    }
    const joinsSeveral = choices.some(({ length }) => length > 1);
    const shares: Share[] = [];
    for (const [, reducer] of reducers) {
      const items = reducer.itemsOf(line.columns, line.rank);
      shares.push(
        joinsSeveral && items.length > 1 ? yield* this.#reduced(reducer, items) : { items, how: 'add' },
      );
    }
    const places = choices.map(() => 0);
    do {
      let [name, label] = ['', ''];
      for (let at = 0; at < places.length; at++) {
        name += choices[at][places[at]].name;
        label += choices[at][places[at]].label;
      }
      const group = this.#groupOf({ name, label });
      for (let at = 0; at < shares.length; at++) {
        const { items, how } = shares[at];
        for (const item of items)
          if (this.#isDue(this.#reductions[at][how](group, item))) yield this.#report();
      }
      if (this.#isDue(LINE_COST + (places.length + shares.length) / 16 + name.length / 128))
        yield this.#report();
    } while (advance(places, choices));
    this.#passing.release();
  }

  /** Writes what another shard needs to merge them, and frees them. */
  *writeTo(part: PartWriter): Work<void> {
    for (let group = 0; group < this.size; group++) {
      const items: Value[] = [];
      for (const reductions of this.#reductions) items.push(yield* reductions.items(group, this.#passing));
      const entry = [this.#valuesOf(group), items];
      yield LINE_COST + costOfValue(entry) + part.add(pack(entry));
      this.#passing.release();
    }
    this.release();
  }

  *merge(entry: Value): Work<void> {
    const [values, items] = listIn(entry).map(listIn);
    const group = this.#groupOf(this.#choiceOf(values));
    for (const [at, reductions] of this.#reductions.entries())
      for (const item of listIn(items[at]))
        if (this.#isDue(reductions.merge(group, item))) yield this.#report();
    this.#passing.release();
    yield 2 * LINE_COST + costOfValue(entry);
  }

  /** Its rank is its values. @param held Counts the line. */
  *lineOf(group: number, held: Holder): Work<Line> {
    const { names, reducers } = this.#stage;
    const values = this.#valuesOf(group);
    const line = {
      columns: new Map(names.map((name, at) => [name, values[at]])),
      rank: values.map(identityOf),
    };
    for (const [at, [name]] of reducers.entries()) {
      const result = yield* this.#reductions[at].result(group, this.#passing);
      this.#passing.release();
      yield setColumn(line, name, result, held);
    }
    yield LINE_COST + costOfValue(values);
    return line;
  }

  /** Call it when the groups are no longer used. */
  release(): void {
    this.#held.release();
  }

  /** Reduces the items once, and not again for each group. */
  *#reduced(reducer: Reducer, items: readonly Value[]): Work<Share> {
    const reductions = startReductions(reducer, this.#isDescending, this.#passing);
    reductions.open();
    for (const item of items) if (this.#isDue(reductions.add(0, item))) yield this.#report();
    return { items: yield* reductions.items(0, this.#passing), how: 'merge' };
  }

  #choiceOf(values: readonly Value[]): Choice {
    const choice = {
      name: orderOf(values.map(identityOf), []),
      label: values.length === 1 ? pack(values[0]) : values.map(pack).join(''),
    };
    this.#passing.hold(CHOICE_BYTES + choice.name.length + choice.label.length);
    return choice;
  }

  #groupOf({ name, label }: Choice): number {
    checkSent(label.length);
    const known = this.#numbers.get(name);
    if (known !== undefined) {
      if (label < this.#labels[known]) this.#labels[known] = label;
      return known;
    }
    this.#held.hold(GROUP_BYTES + name.length + label.length);
    this.#numbers.set(name, this.size);
    for (const reductions of this.#reductions) reductions.open();
    return this.#labels.push(label) - 1;
  }

  #valuesOf(group: number): Value[] {
    const unpacker = new Unpacker(this.#labels[group]);
    return this.#stage.names.map(() => unpacker.next());
  }

  #isDue(cost: number): boolean {
    this.#cost += cost;
    return this.#cost >= REPORTED_COST;
  }

  #report(): number {
    const cost = this.#cost;
    this.#cost = 0;
    return cost;
  }
}

/** Moves to the next combination of one choice for each column. False after the last. */
function advance(places: number[], choices: readonly (readonly Choice[])[]): boolean {
  for (let at = places.length - 1; at >= 0; at--) {
    if (++places[at] < choices[at].length) return true;
    places[at] = 0;
  }
  return false;
}
