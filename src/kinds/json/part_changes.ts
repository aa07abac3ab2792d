/** What the editing `JSON.*` commands do to the values that their path has selected. */

import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import { decodeString } from '../../codec/json_tokens.ts';
import { Refused } from '../../kv/records/live_keys.ts';
import { bytesOf } from '../../kv/requests/division.ts';
import { VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Work } from '../../kv/work.ts';
import { checkDepth, type Document, type Operand, TOO_LONG, wrongPathType } from './document.ts';
import {
  type Container,
  cutElements,
  isArray,
  isJsonNumber,
  isJsonString,
  isObject,
  type Json,
  type JsonArray,
  type JsonObject,
  removeElements,
  type StepCounter,
  sizeOf,
  typeOfJson,
  withElements,
} from './json_tree.ts';
import { integerPower, power } from './power.ts';
import { type Place, positionsByDepth } from './query.ts';
import { compareSteps, type MemberOrder } from './redis_order.ts';

export interface Change {
  fits(value: Json): boolean;
  /** Ends the error of a legacy path that selects no such value. */
  readonly otherwise: string;
  readonly answers: 'number' | 'boolean' | 'length' | 'json';
  /** Returns a length, 0 or 1 for a boolean, or JSON text. Null if nothing has changed. @throws Refused */
  apply(
    place: Place,
    operands: readonly Operand[],
    indexes: readonly number[],
    document: Document,
  ): Work<string | number | null>;
}

// These two decide what a log entry writes, so they must never change.
const POWER_STEPS = 1000;
/** A sort cannot pause, so more members are deleted in the order of their selection. */
const SORTED_MEMBERS_MAX = 1000;
const OF_ARRAY = { fits: isArray, otherwise: 'not an array', answers: 'length' } as const;

export const CHANGES = {
  numincrby: arithmetic(
    (a, b) => a + b,
    (a, b) => a + b,
  ),
  nummultby: arithmetic(
    (a, b) => a * b,
    (a, b) => a * b,
  ),
  numpowby: arithmetic(integerPower, power, POWER_STEPS),
  toggle: {
    fits: (value) => typeOfJson(value) === 'boolean',
    otherwise: 'not a bool',
    answers: 'boolean',
    *apply(place) {
      place.value = `${place.value === 'false'}`;
      yield 0;
      return Number(place.value === 'true');
    },
  },
  strappend: {
    fits: isJsonString,
    otherwise: 'not a string',
    answers: 'length',
    *apply(place, [{ text }], _indexes, { counter, rules }) {
      if (!isJsonString(text)) throw wrongPathType(rules, 'string', text);
      const joined = (place.value as string).slice(0, -1) + text.slice(1);
      if (joined.length > VALUE_BYTES_MAX) throw new Refused(TOO_LONG);
      counter.hold(Math.ceil(joined.length / 32));
      place.value = joined;
      yield counter.take();
      return utf8(decodeString(joined)).length;
    },
  },
  arrappend: {
    ...OF_ARRAY,
    apply: (place, operands, _indexes, { counter }) => insert(place, operands, null, counter),
  },
  arrinsert: {
    ...OF_ARRAY,
    apply: (place, operands, [index], { counter }) => insert(place, operands, index, counter),
  },
  arrpop: {
    ...OF_ARRAY,
    answers: 'json',
    *apply({ value }, _operands, [index = -1], document) {
      const array = value as JsonArray;
      if (array.length === 0) return null;
      spendOnMoving(array, document.counter);
      const at = nearestIndex(index, array);
      const taken = array.at(at) as Json;
      cutElements(array, at, at + 1);
      return fromUtf8(bytesOf(yield* document.answer(taken)) ?? new Uint8Array(0));
    },
  },
  arrtrim: {
    ...OF_ARRAY,
    *apply(place, _operands, [start, stop], { counter }) {
      const array = place.value as JsonArray;
      spendOnMoving(array, counter);
      const first = nearestIndex(start, array);
      cutElements(array, start >= array.length ? 0 : nearestIndex(stop, array) + 1, array.length);
      cutElements(array, 0, Math.min(first, array.length));
      yield counter.take();
      return array.length;
    },
  },
} satisfies Record<string, Change>;

/** Exact if both are written as integers. Otherwise the result is a double, and is written so that it stays one. */
function arithmetic(
  exactly: (a: bigint, b: bigint) => bigint | null,
  roughly: (a: number, b: number) => number,
  steps = 0,
): Change {
  return {
    fits: isJsonNumber,
    otherwise: 'does not contains a number',
    answers: 'number',
    *apply(place, [{ text }], _indexes, { counter, rules }) {
      const before = place.value as string;
      if (!isJsonNumber(text)) throw rules.refusal('bad input number', { in: 'operand' });
      counter.spendOnText(before + text);
      counter.spend(steps);
      const isExact = rules.isExact(before) && rules.isExact(text);
      const after =
        (isExact ? exactly(BigInt(before), BigInt(text)) : null) ?? roughly(Number(before), Number(text));
      if (!Number.isFinite(Number(after))) throw new Refused('result is not a number');
      const written = typeof after === 'bigint' ? `${after}` : rules.printFloat(after);
      place.value = written;
      yield counter.take();
      return written;
    },
  };
}

function* insert(
  place: Place,
  operands: readonly Operand[],
  index: number | null,
  counter: StepCounter,
): Work<number> {
  const array = place.value as JsonArray;
  const at = index === null ? array.length : index < 0 ? array.length + index : index;
  if (at < 0 || at > array.length) throw new Refused('index out of bounds');
  for (const { depth } of operands) checkDepth(place.depth + 1 + depth);
  counter.hold(operands.length);
  spendOnMoving(array, counter);
  const longer = withElements(
    array,
    at,
    operands.map(({ text }) => text),
  );
  place.value = longer;
  yield counter.take();
  return longer.length;
}

function spendOnMoving(array: JsonArray, counter: StepCounter): void {
  if (Array.isArray(array)) counter.spend(array.length >> 4);
  else counter.count(array.length >> 4);
}

function nearestIndex(index: number, { length }: JsonArray): number {
  return Math.max(0, index < 0 ? length + index : Math.min(index, length - 1));
}

/** Returns how many values it has deleted. One inside another does not count. */
export function* deleteAll(places: readonly Place[], document: Document): Work<number> {
  const { counter } = document;
  const doomed = new Map<Container, Set<string | number>>();
  const isDoomed = ({ parent, step }: Place): boolean => doomed.get(parent)?.has(step) === true;
  let count = 0;
  for (const place of placesAt(places, yield* positionsByDepth(places))) {
    let at: Place | null = place;
    while (at !== null && !isDoomed(at)) at = at.above;
    if (at === null && place.above !== null) {
      doomed.set(place.parent, (doomed.get(place.parent) ?? new Set()).add(place.step));
      count++;
    }
    counter.spend(2 + place.depth);
    if (counter.isDue) yield counter.take();
  }
  for (const [parent, steps] of doomed)
    yield* isObject(parent) ? removeMembers(parent, steps, document) : removeElements(parent, steps, counter);
  return count;
}

function* removeMembers(
  object: JsonObject,
  names: ReadonlySet<string | number>,
  { counter, rules }: Document,
): Work<void> {
  counter.count(object.size - names.size);
  if (rules.followOrder !== null)
    yield* fillGaps(yield* rules.followOrder(object, counter), [...names], counter);
  for (const name of names) {
    object.delete(String(name));
    counter.spend(1);
    if (counter.isDue) yield counter.take();
  }
}

/** Gives the members that stay the order that they would have in RedisJSON. */
function* fillGaps(order: MemberOrder, deleted: (string | number)[], counter: StepCounter): Work<void> {
  for (const name of deleted.length > SORTED_MEMBERS_MAX ? deleted : deleted.sort(compareSteps)) {
    order.delete(`${name}`);
    yield 2 + counter.take();
  }
  yield* order.arrange();
}

/** Returns how many values it has changed. */
export function* clearAll(places: readonly Place[], { counter }: Document): Work<number> {
  let count = 0;
  for (const place of placesAt(places, (yield* positionsByDepth(places)).reverse())) {
    const { value } = place;
    const isFull = typeof value === 'string' ? isJsonNumber(value) && Number(value) !== 0 : sizeOf(value) > 0;
    if (isFull) place.value = typeof value === 'string' ? '0' : isObject(value) ? new Map() : [];
    count += Number(isFull);
    counter.spend(2);
    if (counter.isDue) yield counter.take();
  }
  return count;
}

function* placesAt(places: readonly Place[], levels: readonly number[][]): Generator<Place, void, void> {
  for (const level of levels) for (const at of level) yield places[at];
}
