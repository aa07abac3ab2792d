/** A **line** is a row of an aggregation, as opposed to a document's row in the index. */

import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import type { Work } from '../../../kv/work.ts';
import { isTrue, TERMS_COLUMN } from '../expressions/expression.ts';
import { Best } from '../match/best.ts';
import { byOrder, bytesOfOrdered, type Ordered, orderOf, pack } from '../packing.ts';
import type { SortKey, Stage } from '../parse/pipeline.ts';
import { bytesIn, comparedOf, costOfValue, heapBytesOf, listIn, type Value } from '../values.ts';
import { refuse } from '../words.ts';

export interface Line {
  readonly columns: Map<string, Value>;
  /**
   * Orders it among all others. It begins as the document's id and key. SORTBY puts its values before that, and GROUPBY replaces it by
   * the group's.
   */
  rank: readonly Value[];
}

const HELD_BYTES_MAX = 128 * 1024 * 1024;
const COLUMN_BYTES = 50;
/** In microseconds, besides the cost of its values. */
export const LINE_COST = 1;

/** Counts a part of what an aggregation holds, so that the part can be given back at once. */
export class HeldBytes implements Holder {
  #bytes = 0;
  readonly #whole: Holder;

  constructor(whole: Holder) {
    this.#whole = whole;
  }

  /** @throws Refused */
  hold(bytes: number): void {
    this.#bytes += bytes;
    this.#whole.hold(bytes);
    if (this.#bytes > HELD_BYTES_MAX)
      refuse(`the aggregation holds more than ${HELD_BYTES_MAX} bytes (max aggregation bytes): ask for less`);
  }

  release(): void {
    if (this.#bytes !== 0) this.hold(-this.#bytes);
  }
}

/** @throws Refused if a shard could not send so many. */
export function checkSent(bytes: number): void {
  if (bytes > ANSWER_BYTES_MAX)
    refuse(
      `the aggregation has more than ${ANSWER_BYTES_MAX} bytes (max answer bytes): use LIMIT or WITHCURSOR`,
    );
}

/** Returns the cost. @throws Refused */
export function setColumn({ columns }: Line, name: string, value: Value, held: Holder): number {
  const old = columns.get(name);
  held.hold(heapBytesOf(value) + (old === undefined ? COLUMN_BYTES + name.length : -heapBytesOf(old)));
  columns.set(name, value);
  return costOfValue(value) / 8;
}

/** Runs APPLY or FILTER, and ignores other stages. Returns false if the line is dropped. */
export function* compute(stage: Stage, line: Line, held: Holder): Work<boolean> {
  if (!('expression' in stage)) return true;
  const value = yield* stage.expression.run(line.columns);
  yield LINE_COST + (stage.is === 'apply' ? setColumn(line, stage.name, value, held) : 0);
  return stage.is === 'apply' || isTrue(value);
}

/** Puts the values of SORTBY before the line's rank. */
export function* rankBy(keys: readonly SortKey[], line: Line, held: Holder): Work<void> {
  const values: Value[] = [];
  for (const { name } of keys) {
    const value = comparedOf(line.columns.get(name) ?? null);
    values.push(value);
    held.hold(heapBytesOf(value));
    yield costOfValue(value);
  }
  line.rank = [...values, ...line.rank];
}

/** Keeps the first few lines by their ranks, packed. */
export class FirstLines {
  readonly #best: Best<Ordered>;
  readonly #isDescending: readonly boolean[];
  readonly #held: Holder;
  #textBytes = 0;

  constructor(count: number, isDescending: readonly boolean[], held: Holder) {
    this.#best = new Best(count, byOrder);
    this.#isDescending = isDescending;
    this.#held = held;
  }

  /** Returns the cost. @throws Refused */
  add(line: Line): number {
    const order = orderOf(line.rank, this.#isDescending);
    const { worst } = this.#best;
    if (worst !== undefined && worst.order <= order) return costOfValue(line.rank);
    const encoded = encodeLine(line);
    const added = { order, text: pack(encoded) };
    const dropped = this.#best.add(added);
    this.#held.hold(bytesOfOrdered(added) - bytesOfOrdered(dropped));
    this.#textBytes += added.text.length - (dropped?.text.length ?? 0);
    checkSent(this.#textBytes);
    return 2 * LINE_COST + costOfValue(encoded);
  }

  /** Empties it. The caller gives the memory of each line back. */
  sorted(): Work<Ordered[]> {
    return this.#best.sorted();
  }
}

/** That of packing it. */
export function costOfLine({ columns }: Line): number {
  let cost = LINE_COST;
  for (const value of columns.values()) cost += costOfValue(value);
  return cost;
}

/** Its names and values, alternating. */
export function pairsOf({ columns }: Line): Value[] {
  const pairs: Value[] = [];
  for (const [name, value] of columns) pairs.push(utf8(name), value);
  return pairs;
}

/** Like `pairsOf`, for the client. */
export function shownPairsOf(line: Line): Value[] {
  line.columns.delete(TERMS_COLUMN);
  return pairsOf(line);
}

export function encodeLine(line: Line): Value {
  return [line.rank, pairsOf(line)];
}

export function decodeLine(encoded: Value): Line {
  const [rank, pairs] = listIn(encoded).map(listIn);
  const columns = new Map<string, Value>();
  for (let at = 0; at < pairs.length; at += 2) columns.set(fromUtf8(bytesIn(pairs[at])), pairs[at + 1]);
  return { columns, rank };
}
