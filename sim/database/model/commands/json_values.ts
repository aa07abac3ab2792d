/** JSON values for the `JSON.*` commands. Integers are small, and strings have one spelling. */
import type { Draws } from '../command.ts';

/** A number that is not written as an integer. It keeps its spelling. */
export class Real {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  static of(value: number): Real {
    if (value !== 0 && (Math.abs(value) < 1e-5 || Math.abs(value) >= 1e16))
      return new Real(value.toExponential().replace('+', ''));
    return new Real(Number.isInteger(value) ? `${Object.is(value, -0) ? '-0' : value}.0` : `${value}`);
  }

  valueOf(): number {
    return Number(this.text);
  }
}

export type Json = null | boolean | number | Real | string | Json[] | { [name: string]: Json };
export type Container = Record<string | number, Json>;

export interface Layout {
  readonly indent: string;
  readonly newline: string;
  readonly space: string;
}

export const NAMES = ['a', 'b', 'c'];
const COMPACT: Layout = { indent: '', newline: '', space: '' };
const STRING_OR_REAL = /"(?:[^"\\]|\\.)*"|(-?\d+[.eE][\d.eE+-]+)/g;
const REALS = [
  '0.5',
  '-1.5',
  '2.0',
  '1.50',
  '1e2',
  '25E-2',
  '0.0',
  '0.1',
  '1e-5',
  '-9.5e-6',
  '9.9e15',
  '1E+16',
];
const STRINGS = ['', 'a', 'v.*', '\xc3\xa9', '"\n\\'];

/** @param spelling RedisJSON keeps a number's value, and not its text. */
export function parseJson(text: string, spelling: 'kept' | 'redis' = 'kept'): Json {
  const marked = text.replaceAll(STRING_OR_REAL, (all, real) => (real ? `{"#":"${real}"}` : all));
  const realOf = (real: string): Real => (spelling === 'kept' ? new Real(real) : Real.of(Number(real)));
  return JSON.parse(marked, (_name, value) => (value?.['#'] ? realOf(value['#']) : value));
}

export function printJson(value: Json, layout = COMPACT, depth = 0): string {
  if (value instanceof Real) return value.text;
  const steps = stepsIn(value);
  if (steps.length === 0) return JSON.stringify(value);
  const margin = (level: number): string => layout.newline + layout.indent.repeat(level);
  const items = steps.map((step) => {
    const name = typeof step === 'string' ? `${JSON.stringify(step)}:${layout.space}` : '';
    return margin(depth + 1) + name + printJson((value as Container)[step], layout, depth + 1);
  });
  return Array.isArray(value) ? `[${items}${margin(depth)}]` : `{${items}${margin(depth)}}`;
}

export function typeOfJson(value: Json): string {
  if (value === null) return 'null';
  if (value instanceof Real) return 'number';
  return Array.isArray(value) ? 'array' : typeof value === 'number' ? 'integer' : typeof value;
}

export function isNumeric(value: Json): boolean {
  return typeof value === 'number' || value instanceof Real;
}

/** The names or indexes in the value. */
export function stepsIn(value: Json): (string | number)[] {
  if (Array.isArray(value)) return [...value.keys()];
  return typeOfJson(value) === 'object' ? Object.keys(value as object) : [];
}

/** @param numbers Whether 2 equals 2.0. */
export function areEqual(one: Json, other: Json, numbers: 'by value' | 'by type'): boolean {
  const isOneType = typeOfJson(one) === typeOfJson(other);
  if (isNumeric(one) && isNumeric(other))
    return Number(one) === Number(other) && (isOneType || numbers === 'by value');
  if (!isOneType || typeof one !== 'object' || one === null) return one === other;
  const [left, right] = [one, other] as Container[];
  return (
    `${stepsIn(one).sort()}` === `${stepsIn(other).sort()}` &&
    stepsIn(one).every((step) => areEqual(left[step], right[step], numbers))
  );
}

export function drawJson(draws: Draws, depth: number): Json {
  const { random } = draws;
  if (depth === 0 || random.chance(400))
    return random.pick([
      random.between(-3, 3),
      random.between(1, 3),
      new Real(random.pick(REALS)),
      true,
      false,
      null,
      draws.word('value'),
      random.pick(STRINGS),
    ]);
  const items = NAMES.filter(() => random.chance(700)).map(
    (name) => [name, drawJson(draws, depth - 1)] as const,
  );
  return random.chance(500) ? items.map(([, item]) => item) : Object.fromEntries(items);
}

export const ROUNDINGS: Readonly<Record<string, (value: number) => number>> = {
  FP16: Math.f16round,
  // It has 8 significant bits, and a tie goes to the even neighbour.
  BF16: (value) => {
    const unit = 2 ** (Math.floor(Math.log2(Math.abs(value))) - 7);
    return (
      unit *
      (Math.abs(value / unit) % 1 === 0.5 ? 2 * Math.round(value / unit / 2) : Math.round(value / unit))
    );
  },
  FP32: Math.fround,
  FP64: (value) => value,
};

/** The option FPHA rounds the arrays that hold only numbers. Each gets the fewest digits that give it again, unless it is whole. */
export function rounded(json: Json, type: string | undefined): Json {
  if (type === undefined || !Array.isArray(json)) return json;
  if (!json.every(isNumeric)) return json.map((item) => rounded(item, type));
  return json.map((item) => {
    const value = ROUNDINGS[type](Number(item));
    const shorter = Array.from({ length: 17 }, (_none, at) => Number(value.toPrecision(at + 1)));
    return Real.of(
      Number.isInteger(value) ? value : (shorter.find((one) => ROUNDINGS[type](one) === value) ?? value),
    );
  });
}
