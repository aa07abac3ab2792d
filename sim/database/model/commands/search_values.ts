/** The values of a search's columns, their order, and how a reply shows them. */
import { ErrorReply, type Expected, Matcher } from '../reply.ts';
import { folded } from './search_text.ts';

/** Thrown where ties or rounding allow more answers than the model lists. Any answer but an error then passes. */
export const UNDECIDED = Symbol('undecided');

const ANY_ANSWER = new Matcher(
  () => 'no error',
  (reply) => !(reply instanceof ErrorReply),
);

export function unlessUndecided(answer: () => Expected): Expected {
  try {
    return answer();
  } catch (error) {
    if (error !== UNDECIDED) throw error;
    return ANY_ANSWER;
  }
}

export type Plain = null | number | string | readonly Value[];
export type Value = Plain | Caseless | Whole | Loose;

/** The text of a sortable field. */
export class Caseless {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** It is shown as JSON, and counts as its first value. */
export class Whole {
  readonly json: string;
  readonly first: Value;

  constructor(json: string, first: Value) {
    this.json = json;
    this.first = first;
  }
}

/** The model knows it only well enough to check it, and perhaps to sort by it. */
export class Loose {
  readonly shown: Expected;
  readonly rank: Value | undefined;

  constructor(shown: Expected, rank?: Value) {
    this.shown = shown;
    this.rank = rank;
  }
}

const NUMBER = /^[-+]?((\d+\.?\d*|\.\d+)(e[-+]?\d+)?|inf(inity)?)$/i;
const TOLERANCE = 1e-5;

export function isList(value: Value): value is readonly Value[] {
  return Array.isArray(value);
}

/** What expressions and reducers compute with. */
export function plain(value: Value): Plain {
  if (value instanceof Loose) throw UNDECIDED;
  return value instanceof Whole ? plain(value.first) : value instanceof Caseless ? value.text : value;
}

export function isCaseless(value: Value): boolean {
  return value instanceof Caseless || (value instanceof Whole && isCaseless(value.first));
}

/** The sort key of a value. Text that ignores letter case is folded. */
export function compared(value: Value): Plain {
  if (value instanceof Loose && value.rank !== undefined) return compared(value.rank);
  const own = plain(value);
  return isList(own) ? own.map(compared) : typeof own === 'string' && isCaseless(value) ? folded(own) : own;
}

/** Numbers, NaN, strings, lists, null. */
export function compare(one: Value, other: Value): number {
  const classOf = (value: Value): number =>
    typeof value === 'number' ? +Number.isNaN(value) : typeof value === 'string' ? 2 : value === null ? 4 : 3;
  if (classOf(one) !== classOf(other) || one === null || other === null) return classOf(one) - classOf(other);
  if (!isList(one) || !isList(other)) return Number(one > other) - Number(one < other);
  const orders = one.slice(0, other.length).map((item, at) => compare(item, other[at]));
  return orders.find((order) => order !== 0) ?? one.length - other.length;
}

/** NaN unless it is a number or spells one. */
export function numberIn(value: Plain): number {
  if (typeof value !== 'string') return typeof value === 'number' ? value : Number.NaN;
  return NUMBER.test(value.trim()) ? Number(value.replace(/inf(inity)?/i, 'Infinity')) : Number.NaN;
}

/** A whole number has all its digits, and any other twelve. */
export function spelled(value: number): string {
  if (!Number.isFinite(value)) return `${value}`.toLowerCase().replace('inity', '');
  if (Number.isInteger(value) && Math.abs(value) < 2 ** 63) return `${BigInt(value)}`;
  const short = Number(value.toPrecision(12));
  if (Math.abs(short) >= 1e-4 && Math.abs(short) < 1e12) return `${short}`;
  return short.toExponential().replace(/(?<=e.)\d$/, '0$&');
}

export function shownOf(value: Value): Expected {
  if (value instanceof Loose) return value.shown;
  if (value instanceof Whole) return value.json;
  const own = plain(value);
  return isList(own) ? own.map(shownOf) : typeof own === 'number' ? spelled(own) : own;
}

/** @param scale The largest term of a sum, whose order is free. */
export function about(value: number, scale = 0): Loose {
  const test = (reply: unknown): boolean =>
    typeof reply === 'string' && (reply === spelled(value) || isAbout(Number(reply), value, scale));
  return new Loose(new Matcher(() => `about ${value}`, test), scale > 1e6 ? undefined : value);
}

export function isAbout(one: number, other: number, scale = 0): boolean {
  return (
    one === other ||
    Math.abs(one - other) <= TOLERANCE * Math.max(0.1, Math.min(Math.abs(one), Math.abs(other)), scale)
  );
}
