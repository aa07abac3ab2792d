/**
 * The values of FILTER expressions and the operators on them, with the coercions of Redis 8.
 * There are no booleans: true is 1 and false is 0. No operator fails: a value that is not numeric counts as 0.
 * Unlike in Redis, `<` and its relatives order text.
 */
import { compareCodePoints } from '../codec/compare_code_points.ts';

export type Scalar = number | string | null;
/** An array comes from the attributes, a `Tuple` from the expression. */
export type Value = Scalar | Tuple | readonly unknown[];

export interface BinaryOperator {
  /** Higher binds tighter. */
  readonly precedence: number;
  readonly apply: (left: Value, right: Value) => number;
}

const OR = predicate(1, (a, b) => isTrue(a) || isTrue(b));
const AND = predicate(2, (a, b) => isTrue(a) && isTrue(b));

export const BINARY_OPERATORS: ReadonlyMap<string, BinaryOperator> = new Map([
  ['or', OR],
  ['||', OR],
  ['and', AND],
  ['&&', AND],
  ['==', predicate(3, equals)],
  ['!=', predicate(3, (a, b) => !equals(a, b))],
  ['in', predicate(3, isIn)],
  ['<', predicate(3, (a, b) => order(a, b) < 0)],
  ['<=', predicate(3, (a, b) => order(a, b) <= 0)],
  ['>', predicate(3, (a, b) => order(a, b) > 0)],
  ['>=', predicate(3, (a, b) => order(a, b) >= 0)],
  ['+', numeric(4, (a, b) => a + b)],
  ['-', numeric(4, (a, b) => a - b)],
  ['*', numeric(5, (a, b) => a * b)],
  ['/', numeric(5, (a, b) => a / b)],
  ['%', numeric(5, (a, b) => a % b)],
  ['**', numeric(6, power)],
]);

/** A list of literals. `has` tells in constant time whether one of them `equals` a value. */
export class Tuple {
  readonly #items: ReadonlySet<Scalar>;
  readonly #stringsAsNumbers: ReadonlySet<number>;

  constructor(items: readonly Scalar[]) {
    this.#items = new Set(items);
    this.#stringsAsNumbers = new Set(items.filter((item) => typeof item === 'string').map(toNumber));
  }

  has(value: Value): boolean {
    if (value === null) return this.#items.has(null);
    if (typeof value === 'string') return this.#items.has(value) || this.#items.has(toNumber(value));
    const number = toNumber(value);
    return !Number.isNaN(number) && (this.#items.has(number) || this.#stringsAsNumbers.has(number));
  }
}

/** Unlike in JavaScript, NaN is true. */
export function isTrue(value: Value): boolean {
  return value !== 0 && value !== '' && value !== null;
}

function predicate(precedence: number, test: (a: Value, b: Value) => boolean): BinaryOperator {
  return { precedence, apply: (a, b) => Number(test(a, b)) };
}

function numeric(precedence: number, compute: (a: number, b: number) => number): BinaryOperator {
  return { precedence, apply: (a, b) => compute(toNumber(a), toNumber(b)) };
}

function equals(a: unknown, b: unknown): boolean {
  if (a === null || b === null || (typeof a === 'string' && typeof b === 'string')) return a === b;
  return toNumber(a) === toNumber(b);
}

/** Negative if `a` comes first, positive if `b` does, 0 for a tie, and NaN if they have no order. */
function order(a: Value, b: Value): number {
  if (isText(a) || isText(b)) {
    if (typeof a === 'string' && typeof b === 'string') return compareCodePoints(a, b);
    // If both counted as 0, a null date would be on or after every day.
    if (typeof a === 'object' || typeof b === 'object') return Number.NaN;
  }
  const x = toNumber(a);
  const y = toNumber(b);
  return x === y ? 0 : x - y;
}

/** Whether it is a string that does not read as a number. */
function isText(value: Value): boolean {
  return typeof value === 'string' && Number.isNaN(readNumber(value) ?? Number.NaN);
}

function isIn(part: Value, whole: Value): boolean {
  if (whole instanceof Tuple) return whole.has(part);
  if (typeof whole === 'string') return typeof part === 'string' && whole.includes(part);
  return Array.isArray(whole) && whole.some((item) => equals(part, item));
}

/** C's `pow`, which gives 1 in two cases where JavaScript gives NaN. */
function power(base: number, exponent: number): number {
  return base === 1 || (base === -1 && Math.abs(exponent) === Infinity) ? 1 : base ** exponent;
}

/** The strings that C's `strtod` reads to their end, except hexadecimal fractions and `nan(...)`. */
const NUMERIC =
  /^[ \t-\r]*([+-]?)(?:(inf|infinity)|((?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?|0x[\da-f]+|nan))$/i;
const NUMERIC_LENGTH_MAX = 255;

function toNumber(value: unknown): number {
  if (typeof value === 'number') return value;
  if (typeof value !== 'string') return value === true ? 1 : 0;
  return readNumber(value) ?? 0;
}

function readNumber(text: string): number | null {
  const match = text.length > NUMERIC_LENGTH_MAX ? null : NUMERIC.exec(text);
  if (match === null) return null;
  const [, sign, infinity, digits] = match;
  const magnitude = infinity === undefined ? Number(digits) : Infinity;
  return sign === '-' ? -magnitude : magnitude;
}
