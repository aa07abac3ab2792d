/** Finds the vector in a JSON value. */
import { strictUtf8, utf8 } from '../../codec/bytes.ts';
import { bytesOf, componentProblem } from '../../vector/floats.ts';
import { findPart, parsePath, ROOT, type Step } from '../json_path.ts';

/** The rest of a document is copied beside its vector up to this length, so that filters need not parse the vector. */
const REST_LENGTH_MAX = 4096;
const EMPTY = new Uint8Array(0);

/** Null: it is no path. `$.` may stand in front, as in JSONPath. */
export function stepsOf(path: string): Step[] | null {
  return path === ROOT ? [] : parsePath(path.replace(/^\$(\.|(?=\[))/, ''));
}

/** Undefined: it is not JSON. */
export function parseJson(bytes: Uint8Array): unknown {
  return bytes.length === 0 ? undefined : parseText(textOf(bytes));
}

/** Null: there is no array of so many usable numbers at the path. `attributes` is empty if the rest is too long. */
export function vectorIn(
  value: Uint8Array,
  path: string,
  dimensions: number,
): { readonly vector: Uint8Array; readonly attributes: Uint8Array } | null {
  const text = textOf(value);
  const steps = stepsOf(path) ?? [];
  const numbers = steps.reduce(memberOf, parseText(text));
  if (
    !Array.isArray(numbers) ||
    numbers.length !== dimensions ||
    numbers.some((number) => typeof number !== 'number')
  )
    return null;
  const vector = new Float32Array(numbers);
  const range = findPart(text, steps);
  if (range === null || componentProblem(vector) !== null) return null;
  const rest = `${text.slice(0, range.start)}[]${text.slice(range.end)}`;
  return { vector: bytesOf(vector), attributes: rest.length <= REST_LENGTH_MAX ? utf8(rest) : EMPTY };
}

/** Never an inherited property: reading one may throw, which would stop every replica. */
function memberOf(part: unknown, step: Step): unknown {
  return typeof part === 'object' && part !== null && Object.hasOwn(part, step)
    ? (part as Record<Step, unknown>)[step]
    : undefined;
}

function textOf(bytes: Uint8Array): string {
  const text = strictUtf8(bytes) ?? '';
  return text[0] === '\ufeff' ? text.slice(1) : text;
}

function parseText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
