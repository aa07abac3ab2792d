/**
 * The expressions of APPLY and FILTER. `search_draws.ts` gives each function arguments of the right types, so none fails. A missing
 * field is null, and most functions of null are null.
 */
import { assert } from '../../../../src/base/assert.ts';
import { metersBetween } from './geo.ts';
import { decoded, encoded, folded, isText } from './search_text.ts';
import {
  about,
  Caseless,
  compare,
  isCaseless,
  isList,
  numberIn,
  type Plain,
  plain,
  spelled,
  UNDECIDED,
  type Value,
} from './search_values.ts';

export type Expression = (column: (name: string) => Value) => Value;
/** In the FILTER of an index, a comparison with null is false, and `!` of null is null. */
type Use = 'index' | 'aggregation';

const TOKEN = /@?[\w.]+|"[^"]*"|[=!<>]=|&&|\|\||\S/g;
/** From the loosest. */
const LEVELS = [['||'], ['&&'], ['==', '!=', '<', '<=', '>', '>='], ['+', '-'], ['*', '/', '%'], ['^']];
const ARITHMETIC: Readonly<Partial<Record<string, (one: number, other: number) => Value>>> = {
  '+': (one, other) => one + other,
  '-': (one, other) => one - other,
  '*': (one, other) => one * other,
  '/': (one, other) => one / other,
  '%': (one, other) => one % other,
  '^': (one, other) => (Number.isSafeInteger(one ** other) ? one ** other : about(one ** other)),
};
const DAY_MS = 86_400_000;
const WEEKDAYS = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ');
const MONTHS = 'January February March April May June July August September October November December'.split(
  ' ',
);

const FUNCTIONS: Readonly<Record<string, (...args: Value[]) => Value>> = {
  exists: (value) => Number(plain(value) !== null),
  to_number: ofNumber((value) => value),
  abs: ofNumber(Math.abs),
  ceil: ofNumber(Math.ceil),
  floor: ofNumber(Math.floor),
  sqrt: ofNumber(Math.sqrt),
  log: ofNumber((value) => about(Math.log(value))),
  log2: ofNumber((value) => about(Math.log2(value))),
  exp: ofNumber((value) => about(Math.exp(value))),
  to_str: ofText((text) => text),
  strlen: ofText((text) => text.length),
  lower: ofText((text) => recased(text, 'toLowerCase')),
  upper: ofText((text) => recased(text, 'toUpperCase')),
  startswith: (...args) => ofText((text, start) => Number(text.startsWith(textIn(start))))(...alike(args)),
  contains: (...args) => ofText(occurrences)(...alike(args)),
  substr: (whole, ...rest) => ofText((text) => like(whole, substring(text, rest.map(Number))))(whole),
  split: (whole, ...rest) =>
    ofText((text) => split(text, ...rest.map(textIn)).map((part) => like(whole, part)))(whole),
  format: ofText((pattern, ...args) =>
    pattern.replaceAll(/%./g, (mark) =>
      mark === '%%' ? '%' : textIn(plain(args.shift() ?? null) ?? '(null)'),
    ),
  ),
  geodistance: (...args) => {
    const numbers = args.flatMap((arg) => textIn(arg).split(',').map(numberIn));
    if (numbers.length !== 4 || !numbers.every((one) => Math.abs(one) <= 180)) return null;
    return about(metersBetween([numbers[0], numbers[1]], [numbers[2], numbers[3]]), 1000);
  },
  timefmt: (time, pattern = '%FT%TZ') => ofDate((date) => formatted(date, textIn(pattern)))(time),
  // It gets only what `timefmt` has made, in formats that `Date` reads too.
  parsetime: ofText((text) => Date.parse(/\+\d{4}$/.test(text) ? text : `${text} UTC`) / 1000),
  minute: ofDate((date) => date.setUTCSeconds(0, 0) / 1000),
  hour: ofDate((date) => date.setUTCMinutes(0, 0, 0) / 1000),
  day: ofDate((date) => date.setUTCHours(0, 0, 0, 0) / 1000),
  month: ofDate((date) => Date.UTC(date.getUTCFullYear(), date.getUTCMonth()) / 1000),
  year: ofDate((date) => date.getUTCFullYear()),
  monthofyear: ofDate((date) => date.getUTCMonth()),
  dayofmonth: ofDate((date) => date.getUTCDate()),
  dayofweek: ofDate((date) => date.getUTCDay()),
  dayofyear: ofDate(dayOfYear),
};

export function isTrue(value: Value): boolean {
  const own = plain(value);
  return typeof own === 'number' ? own !== 0 : own !== null && own.length > 0;
}

/** `matched_terms()` reads this column. */
export const TERMS = '__matched_terms';

export function namesIn(expression: string): string[] {
  return [...expression.matchAll(/@(\w+)|matched_terms/g)].map(([, name]) => name ?? TERMS);
}

export function parseExpression(text: string, use: Use): Expression {
  const tokens: string[] = text.match(TOKEN) ?? [];
  const take = (token: string): boolean => tokens[0] === token && tokens.shift() === token;
  const level = (depth: number): Expression => {
    if (depth === LEVELS.length) return operand();
    let left = level(depth + 1);
    while (LEVELS[depth].includes(tokens[0])) {
      const sign = tokens.shift() ?? '';
      const [one, other] = [left, level(sign === '^' ? depth : depth + 1)];
      left = (row) => operate(sign, one(row), other(row), use);
    }
    return left;
  };
  const operand = (): Expression => {
    const token = tokens.shift() ?? '';
    if (token === '-' || token === '!') {
      const inner = token === '-' ? operand() : level(2);
      if (token === '-') return (row) => operate('-', 0, inner(row), use);
      return (row) => (use === 'index' && inner(row) === null ? null : Number(!isTrue(inner(row))));
    }
    if (token[0] === '@') return (row) => row(token.slice(1));
    if (token[0] === '"') return () => token.slice(1, -1);
    if (token !== '(' && !take('(')) return () => (token === 'NULL' ? null : Number(token));
    const args: Expression[] = [];
    while (!take(')') && (args.length === 0 || take(','))) args.push(level(0));
    if (token === '(') return args[0];
    if (token === 'case') return (row) => args[isTrue(args[0](row)) ? 1 : 2](row);
    if (token !== 'matched_terms') return (row) => FUNCTIONS[token](...args.map((arg) => arg(row)));
    return (row) => {
      const terms = row(TERMS);
      return isList(terms) ? terms.slice(0, Number(args[0]?.(row) ?? terms.length)) : null;
    };
  };
  const whole = level(0);
  assert(tokens.length === 0, 'the model knows the whole expression', { text });
  return whole;
}

/** A number and a string compare as numbers if the string spells one, and otherwise as strings. */
function operate(sign: string, left: Value, right: Value, use: Use): Value {
  if (sign === '&&' || sign === '||') return Number([left, right][sign === '&&' ? 'every' : 'some'](isTrue));
  const [one, other] = alike([left, right]);
  const [hasNull, isEquality] = [one === null || other === null, sign === '==' || sign === '!='];
  const numbers = [one, other].map(numberIn);
  const compute = ARITHMETIC[sign];
  if (compute !== undefined) return hasNull ? null : compute(numbers[0], numbers[1]);
  const isMixed = !hasNull && typeof one !== typeof other;
  const isUnordered = (typeof one === 'number' || typeof other === 'number') && numbers.some(Number.isNaN);
  if (use === 'index' && (hasNull || (isUnordered && !isEquality))) return 0;
  const order = !isMixed
    ? compare(one, other)
    : isUnordered
      ? compare(textIn(one), textIn(other))
      : compare(numbers[0], numbers[1]);
  if (isEquality) return Number((order === 0) === (sign === '=='));
  return Number(!hasNull && (order === 0 ? sign.endsWith('=') : order < 0 === sign.startsWith('<')));
}

/** If one ignores its letter case, all do. */
function alike(values: readonly Value[]): Plain[] {
  const isFolded = values.some(isCaseless);
  return values.map(plain).map((value) => (isFolded && typeof value === 'string' ? folded(value) : value));
}

function like(whole: Value, part: string): Value {
  return isCaseless(whole) ? new Caseless(part) : part;
}

function textIn(value: Value): string {
  const own = plain(value);
  return typeof own === 'number' ? spelled(own) : typeof own === 'string' ? own : '';
}

function ofNumber(compute: (value: number) => Value): (value: Value) => Value {
  return (value) => (Number.isNaN(numberIn(plain(value))) ? null : compute(numberIn(plain(value))));
}

function ofText(compute: (text: string, ...rest: Value[]) => Value): (...args: Value[]) => Value {
  return (first, ...rest) => (plain(first) === null ? null : compute(textIn(first), ...rest));
}

function ofDate(compute: (date: Date) => Value): (value: Value) => Value {
  return ofNumber((seconds) => {
    if (Math.abs(seconds) > 2e10) throw UNDECIDED;
    return compute(new Date(1000 * Math.floor(seconds)));
  });
}

function recased(text: string, method: 'toLowerCase' | 'toUpperCase'): string {
  if (!isText(text)) throw UNDECIDED;
  return encoded(decoded(text)[method]());
}

/** They may overlap. */
function occurrences(text: string, part: Value): number {
  return Array.from({ length: text.length + 1 }).filter((_none, at) => text.startsWith(textIn(part), at))
    .length;
}

/** A negative offset counts from the end, and a count of -1 reaches it. */
function substring(text: string, [offset, count]: readonly number[]): string {
  const rest = text.slice(offset);
  return rest.slice(0, count < 0 ? Math.max(0, rest.length + count + 1) : count);
}

function split(text: string, separators = ',', strip = ' '): string[] {
  const ends = new RegExp(`^[${RegExp.escape(strip)}]+|[${RegExp.escape(strip)}]+$`, 'g');
  const parts = text.split(new RegExp(`[${RegExp.escape(separators)}]`));
  return parts.map((part) => part.replaceAll(ends, '')).filter((part) => part !== '');
}

function dayOfYear(date: Date): number {
  return Math.floor((date.getTime() - Date.UTC(date.getUTCFullYear(), 0)) / DAY_MS);
}

function formatted(date: Date, pattern: string): string {
  const [Y, m, d, H, M, S] = date.toISOString().split(/\D/);
  const [A, B] = [WEEKDAYS[date.getUTCDay()], MONTHS[date.getUTCMonth()]];
  const parts: Record<string, string | number> = {
    ...{ Y, m, d, H, M, S, A, B, a: A.slice(0, 3), b: B.slice(0, 3), y: Y.slice(2), Z: 'GMT', z: '+0000' },
    ...{ F: `${Y}-${m}-${d}`, T: `${H}:${M}:${S}`, w: date.getUTCDay(), s: date.getTime() / 1000, '%': '%' },
    j: `${dayOfYear(date) + 1}`.padStart(3, '0'),
  };
  return pattern.replaceAll(/%(.)/g, (_mark, letter) => `${parts[letter]}`);
}
