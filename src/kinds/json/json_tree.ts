/**
 * A JSON document, opened only as deep as a command needs. Everything below that depth, and every scalar, stays the text that it was.
 * So numbers keep digits that JavaScript would lose, and a large part that no path enters costs no memory.
 */

import { decodeString, endOfString } from '../../codec/json_tokens.ts';
import { Refused } from '../../kv/records/live_keys.ts';
import { UNREPORTED_COST } from '../../kv/slices.ts';
import { finish, type Work } from '../../kv/work.ts';

/** A long container that is opened piece by piece: see `lazy_containers.ts`. */
interface Lazy<Step> {
  keys(): IterableIterator<Step>;
  entries(): IterableIterator<[Step, Json]>;
  set(step: Step, value: Json): void;
  /** Like `entries`, but unopened neighbours come as one text, with their names and commas, under a number. */
  printedEntries(): IterableIterator<[string | number, Json]>;
}

export interface LazyObject extends Lazy<string> {
  readonly is: 'object';
  readonly size: number;
  get(name: string): Json | undefined;
  delete(name: string): void;
  /** Deletes the member, and moves the last one into its place. */
  replaceByLast(name: string): void;
}

export interface LazyArray extends Lazy<number> {
  readonly is: 'array';
  readonly length: number;
  /** @param index Not negative. */
  at(index: number): Json | undefined;
  insert(index: number, values: readonly Json[]): void;
  /** Removes the elements `[start, end)`. */
  cut(start: number, end: number): void;
  remove(indexes: ReadonlySet<string | number>): Work<void>;
}

export type JsonObject = Map<string, Json> | LazyObject;
export type JsonArray = Json[] | LazyArray;
export type Container = JsonObject | JsonArray;
/** A string is the compact JSON text of a value. */
export type Json = string | Container;
export type JsonType = 'object' | 'array' | 'string' | 'boolean' | 'null' | 'integer' | 'number';

/** The white space of JSON.GET's options. */
export interface Layout {
  readonly indent: string;
  readonly newline: string;
  readonly space: string;
}

export const COMPACT: Layout = { indent: '', newline: '', space: '' };
// These two decide what a log entry writes, so they must never change.
const HELD_MAX = 4_000_000;
const STEPS_MAX = 50_000_000;
/** An opened container takes about as much memory as this many values. */
export const CONTAINER_WEIGHT = 6;
export const STEPS_PER_COST = 8;
const CHARACTERS_PER_STEP = 16;
const JOINED_PIECES = 4096;
const SCALAR = /[^,\]}]*/y;

/** A text by its length, and by what `StepCounter` holds when all of it is opened. */
interface Extent {
  readonly bytes: number;
  readonly weight: number;
}

/**
 * Bounds the time and the memory of one command, and tells when it should pause.
 *
 * The limits count what the command does on the document's text. On a parsed document it does less, and counts an upper bound of
 * that. If the bound passes a limit, the command starts again on the text (`withStepCounter`), so every replica refuses the same commands.
 */
export class StepCounter {
  /** The command may use parsed documents. */
  mayEstimate = false;
  /** The length of the documents that it has found parsed. */
  parsedBytes = 0;
  #isEstimate = false;
  #steps = 0;
  #reported = 0;
  /** The steps that took no time. */
  #counted = 0;
  #held = 0;

  /** The cost so far, as `Work` yields it. */
  get cost(): number {
    return (this.#steps - this.#counted) / STEPS_PER_COST;
  }

  /** A limit has refused the command, and an exact count might not. */
  get isInDoubt(): boolean {
    return this.#isEstimate && (this.#steps > STEPS_MAX || this.#held > HELD_MAX);
  }

  /** Counts at least what `openJson` would, for any number of levels. @throws Refused */
  estimateOpening({ bytes, weight }: Extent): void {
    this.#isEstimate = true;
    this.count(2 * (weight + Math.ceil(bytes / CHARACTERS_PER_STEP)));
    this.#keep(weight);
  }

  /** Counts at least what `printJson` and `spendOnText` would together. @throws Refused */
  estimatePrinting({ bytes, weight }: Extent): void {
    this.count(3 * weight + Math.ceil(bytes / CHARACTERS_PER_STEP));
  }

  /** Counts steps that take no time. @throws Refused */
  count(steps: number): void {
    this.#counted += steps;
    this.#reported += steps;
    this.spend(steps);
  }

  /** Finishes short work that counts here. The next `take` includes its cost. */
  withoutPause<T>(work: Work<T>): T {
    const reported = this.#reported;
    const result = finish(work);
    this.#reported = reported;
    return result;
  }

  /** @throws Refused */
  spend(steps: number): void {
    this.#steps += steps;
    if (this.#steps > STEPS_MAX)
      throw new Refused(
        `the command takes more than ${STEPS_MAX} steps (max JSON steps): use a simpler path`,
      );
  }

  spendOnText(text: string): void {
    this.spend(1 + Math.floor(text.length / CHARACTERS_PER_STEP));
  }

  /** Counts values that stay in memory. @throws Refused */
  hold(values: number): void {
    this.spend(values);
    this.#keep(values);
  }

  #keep(values: number): void {
    this.#held += values;
    if (this.#held > HELD_MAX)
      throw new Refused(
        `the command opens more than ${HELD_MAX} values (max JSON values): use a narrower path`,
      );
  }

  /** The command has dropped its document, and opens the next. */
  release(): void {
    this.#held = 0;
  }

  get isDue(): boolean {
    return this.#steps - this.#reported > STEPS_PER_COST * UNREPORTED_COST.value;
  }

  /** The cost since the last call, as `Work` yields it. */
  take(): number {
    const cost = (this.#steps - this.#reported) / STEPS_PER_COST;
    this.#reported = this.#steps;
    return cost;
  }
}

/** @param text Valid and compact. @param levels How many levels of containers are opened. */
export function* openJson(text: string, levels: number, counter: StepCounter): Work<Json> {
  if (levels === 0) return text;
  const root: Json[] = [];
  const open: (Json[] | Map<string, Json>)[] = [root];
  for (let at = 0; at < text.length;) {
    if (text[at] === ',') at++;
    else if (isClosing(text[at])) {
      open.pop();
      at++;
    } else {
      const parent = open[open.length - 1];
      const nameEnd = parent instanceof Map ? endOfString(text, at) : at - 1;
      const start = nameEnd + 1;
      const name = parent instanceof Map ? decodeString(text.slice(at, nameEnd)) : '';
      let value: Json;
      if (isOpening(text[start]) && open.length <= levels) {
        value = text[start] === '[' ? [] : new Map();
        open.push(value);
        counter.hold(CONTAINER_WEIGHT);
        at = start + 1;
      } else {
        at = isOpening(text[start]) ? yield* endOfContainer(text, start, counter) : endOfScalar(text, start);
        value = text.slice(start, at);
        counter.hold(1);
        counter.spendOnText(value);
      }
      if (parent instanceof Map) parent.set(name, value);
      else parent.push(value);
    }
    if (counter.isDue) yield counter.take();
  }
  return root[0];
}

function* endOfContainer(text: string, start: number, counter: StepCounter): Work<number> {
  let [at, depth, reported] = [start, 0, start];
  do {
    const character = text[at];
    if (isOpening(character)) depth++;
    else if (isClosing(character)) depth--;
    at = character === '"' ? endOfString(text, at) : at + 1;
    if (at - reported < JOINED_PIECES) continue;
    counter.spend(Math.floor((at - reported) / CHARACTERS_PER_STEP));
    reported = at;
    yield counter.take();
  } while (depth > 0);
  return at;
}

function endOfScalar(text: string, start: number): number {
  if (text[start] === '"') return endOfString(text, start);
  SCALAR.lastIndex = start;
  SCALAR.test(text);
  return SCALAR.lastIndex;
}

/** Null if the text would have more than `lengthMax` characters. With a layout, the value must be opened whole. */
export function* printJson(
  value: Json,
  lengthMax: number,
  counter: StepCounter,
  layout = COMPACT,
): Work<string | null> {
  const chunks: string[] = [];
  const open: {
    readonly entries: Iterator<[string | number, Json]>;
    readonly closing: string;
    count: number;
  }[] = [];
  let [pieces, length] = [[] as string[], 0];
  const add = (piece: string): void => {
    length += piece.length;
    counter.spend(1);
    if (pieces.push(piece) < JOINED_PIECES || length > lengthMax) return;
    chunks.push(pieces.join(''));
    pieces = [];
  };
  const addLine = (depth: number): void => {
    if (layout.indent.length * depth > lengthMax) length = Number.POSITIVE_INFINITY;
    else if (layout !== COMPACT) add(layout.newline + layout.indent.repeat(depth));
  };
  const begin = (one: Json): void => {
    add(typeof one === 'string' ? one : isObject(one) ? '{' : '[');
    if (typeof one === 'string') return;
    const entries = layout === COMPACT && 'is' in one ? one.printedEntries() : one.entries();
    open.push({ entries, closing: isObject(one) ? '}' : ']', count: 0 });
  };
  for (begin(value); open.length > 0 && length <= lengthMax;) {
    const top = open[open.length - 1];
    const next = top.entries.next();
    if (next.done === true) {
      open.pop();
      if (top.count > 0) addLine(open.length);
      add(top.closing);
      continue;
    }
    const [name, item] = next.value;
    if (top.count++ > 0) add(',');
    addLine(open.length);
    if (typeof name === 'string') add(`${JSON.stringify(name)}:${layout.space}`);
    begin(item);
    if (counter.isDue) yield counter.take();
  }
  return length > lengthMax ? null : chunks.join('') + pieces.join('');
}

export function typeOfJson(value: Json): JsonType {
  if (typeof value !== 'string') return isObject(value) ? 'object' : 'array';
  return TYPES[value[0]] ?? (/[.eE]/.test(value) ? 'number' : 'integer');
}

const TYPES: Readonly<Record<string, JsonType | undefined>> = {
  '{': 'object',
  '[': 'array',
  '"': 'string',
  t: 'boolean',
  f: 'boolean',
  n: 'null',
};

export function isJsonNumber(value: Json): value is string {
  return typeof value === 'string' && TYPES[value[0]] === undefined;
}

export function isJsonString(value: Json): value is string {
  return typeof value === 'string' && value[0] === '"';
}

/** Below, at or above zero. NaN unless both are numbers, or both are strings. */
export function compareScalars(one: Json, other: Json, counter: StepCounter): number {
  if (typeof one !== 'string' || typeof other !== 'string') return Number.NaN;
  counter.spendOnText(one);
  counter.spendOnText(other);
  const order = <T>(a: T, b: T): number => Number(a > b) - Number(a < b);
  if (isJsonString(one) && isJsonString(other)) return order(decodeString(one), decodeString(other));
  if (!isJsonNumber(one) || !isJsonNumber(other)) return Number.NaN;
  const isLong = (text: string): boolean => /^-?\d{16,400}$/.test(text);
  return isLong(one) && isLong(other) ? order(BigInt(one), BigInt(other)) : order(Number(one), Number(other));
}

/** Both must be opened whole. @param numbers `by-type`: 3 and 3.0 differ. */
export function* areEqual(
  first: Json,
  second: Json,
  numbers: 'by-value' | 'by-type',
  counter: StepCounter,
): Work<boolean> {
  const pairs: [Json, Json | undefined][] = [[first, second]];
  for (let pair = pairs.pop(); pair !== undefined; pair = pairs.pop()) {
    const [one, other] = pair;
    if (other === undefined) return false;
    if (typeof one === 'string' || typeof other === 'string') {
      if (compareScalars(one, other, counter) !== 0 && one !== other) return false;
      if (numbers === 'by-type' && typeOfJson(one) !== typeOfJson(other)) return false;
      if (counter.isDue) yield counter.take();
      continue;
    }
    if (typeOfJson(one) !== typeOfJson(other) || sizeOf(one) !== sizeOf(other)) return false;
    for (const [step, item] of one.entries()) {
      pairs.push([item, itemOf(other, step)]);
      counter.spend(1);
      if (counter.isDue) yield counter.take();
    }
  }
  return true;
}

export function sizeOf(container: Container): number {
  return isObject(container) ? container.size : container.length;
}

/** Undefined if there is no such member or element. */
export function itemOf(container: Json, step: string | number): Json | undefined {
  if (isObject(container)) return typeof step === 'string' ? container.get(step) : undefined;
  return typeof container !== 'string' && typeof step === 'number' && step >= 0
    ? container.at(step)
    : undefined;
}

export function isObject(value: Json | undefined): value is JsonObject {
  return typeof value === 'object' && (value instanceof Map || ('is' in value && value.is === 'object'));
}

export function isArray(value: Json): value is JsonArray {
  return typeof value !== 'string' && !isObject(value);
}

/** The array with the values inserted. It may be the same array. */
export function withElements(array: JsonArray, index: number, values: readonly string[]): JsonArray {
  if (Array.isArray(array)) return array.slice(0, index).concat(values, array.slice(index));
  array.insert(index, values);
  return array;
}

/** Removes the elements `[start, end)`. */
export function cutElements(array: JsonArray, start: number, end: number): void {
  if (Array.isArray(array)) array.splice(start, end - start);
  else array.cut(start, end);
}

export function* removeElements(
  array: JsonArray,
  indexes: ReadonlySet<string | number>,
  counter: StepCounter,
): Work<void> {
  if (!Array.isArray(array)) return yield* array.remove(indexes);
  let kept = 0;
  for (let at = 0; at < array.length; at++) {
    if (!indexes.has(at)) array[kept++] = array[at];
    counter.spend(1);
    if (counter.isDue) yield counter.take();
  }
  array.length = kept;
}

function isOpening(character: string): boolean {
  return character === '[' || character === '{';
}

function isClosing(character: string): boolean {
  return character === ']' || character === '}';
}
