/** The values in conformance cases: variables and generators are expanded, and results are matched with patterns. */
import { isDeepStrictEqual } from 'node:util';

export type Variables = Record<string, unknown>;

const VARIABLE = /<(\w+(?:\.\w+)*)>/g;
const ONLY_A_VARIABLE = new RegExp(`^${VARIABLE.source}$`);
const SHOWN_CHARACTERS_MAX = 600;

/** Replaces each `<name>`, `$repeat` and `$for`. */
export function expand(value: unknown, variables: Variables): unknown {
  if (typeof value === 'string') {
    const only = ONLY_A_VARIABLE.exec(value);
    if (only !== null) return lookUp(only[1], variables);
    return value.replace(VARIABLE, (_all, path) => String(lookUp(path, variables)));
  }
  if (Array.isArray(value)) return value.map((item) => expand(item, variables));
  if (!isObject(value)) return value;
  if ('$repeat' in value) {
    const [text, count] = expand(value.$repeat, variables) as [string, number];
    return text.repeat(count);
  }
  if ('$for' in value) {
    const [first, last] = value.$for as [number, number];
    return Array.from({ length: Math.abs(last - first) + 1 }, (_none, at) =>
      expand(value.item, { ...variables, i: String(first + at * Math.sign(last - first)) }),
    );
  }
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, expand(part, variables)]));
}

function lookUp(path: string, variables: Variables): unknown {
  const value = path
    .split('.')
    .reduce<unknown>((whole, name) => (whole as Variables | null)?.[name], variables);
  if (value === undefined) throw new Error(`<${path}> is not set`);
  return value;
}

const OPERATORS: Readonly<Record<string, (actual: unknown, operand: unknown) => boolean>> = {
  $gt: (actual, bound) => typeof actual === 'number' && actual > Number(bound),
  $lte: (actual, bound) => typeof actual === 'number' && actual <= Number(bound),
  $near: (actual, near) => typeof actual === 'number' && Math.abs(actual - Number(near)) < 1e-3,
  $not: (actual, pattern) => !matches(actual, pattern),
  $oneOf: (actual, patterns) => (patterns as unknown[]).some((pattern) => matches(actual, pattern)),
  $exactly: (actual, value) => isDeepStrictEqual(actual, value),
  $contains: (actual, part) =>
    typeof actual === 'string'
      ? actual.includes(String(part))
      : Array.isArray(actual) && actual.some((item) => matches(item, part)),
  $matches: (actual, expression) => typeof actual === 'string' && new RegExp(`${expression}`).test(actual),
  $anyOrder: (actual, patterns) => Array.isArray(actual) && pairsUp(actual, patterns as unknown[]),
};

/** Lists match item by item. An object matches if the fields and operators that the pattern names do. */
export function matches(actual: unknown, pattern: unknown): boolean {
  if (Array.isArray(pattern)) {
    if (!Array.isArray(actual) || actual.length !== pattern.length) return false;
    return pattern.every((item, at) => matches(actual[at], item));
  }
  if (!isObject(pattern)) return actual === pattern;
  if (Object.keys(pattern).length === 0) return isObject(actual);
  return Object.entries(pattern).every(([name, part]) => {
    if (!name.startsWith('$')) return isObject(actual) && matches(actual[name], part);
    if (!(name in OPERATORS)) throw new Error(`there is no operator ${name}`);
    return OPERATORS[name](actual, part);
  });
}

/** Each pattern takes the first item that it matches. */
function pairsUp(items: readonly unknown[], patterns: readonly unknown[]): boolean {
  const left = [...items];
  for (const pattern of patterns) {
    const at = left.findIndex((item) => matches(item, pattern));
    if (at < 0) return false;
    left.splice(at, 1);
  }
  return left.length === 0;
}

/** A value as JSON, shortened for a message. */
export function show(value: unknown): string {
  const text = JSON.stringify(value) ?? 'nothing';
  if (text.length <= SHOWN_CHARACTERS_MAX) return text;
  const half = SHOWN_CHARACTERS_MAX / 2;
  return `${text.slice(0, half)} ... (${text.length} characters) ... ${text.slice(-half)}`;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
