/** The values of fields and of computed columns, and of all that shards tell each other about a search. A string is bytes. */

import { bytesOfText, byteTextOf } from '../../codec/byte_text.ts';
import { compareBytes, fromUtf8, utf8 } from '../../codec/bytes.ts';
import type { Result } from '../../kv/requests/result.ts';
import { folded } from './folding.ts';

export type Value = null | number | Uint8Array | readonly Value[];

const NUMBER = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i;
const INFINITY = /^[+-]?inf(inity)?$/i;
const NUMBER_BYTES_MAX = 512;
const PRINTED_DIGITS = 12;
/** What a value takes in memory and in an answer, besides its bytes. */
const OVERHEAD_BYTES = 16;
const TYPED_ARRAY_BYTES = 100;
const BYTES_PER_MICROSECOND = 128;

export function isList(value: Value | undefined): value is readonly Value[] {
  return Array.isArray(value);
}

export function listIn(value: Value | undefined): readonly Value[] {
  return isList(value) ? value : [];
}

/** NaN unless the bytes are a decimal number or an infinity. */
export function parseNumber(bytes: Uint8Array | string): number {
  if (bytes.length > NUMBER_BYTES_MAX) return Number.NaN;
  const text = (typeof bytes === 'string' ? bytes : byteTextOf(bytes)).trim();
  if (NUMBER.test(text)) return Number(text);
  if (!INFINITY.test(text)) return Number.NaN;
  return text[0] === '-' ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
}

/** NaN unless the value is a number, or a string that spells one. */
export function numberIn(value: Value | undefined): number {
  if (typeof value === 'number') return value;
  return value instanceof Uint8Array ? parseNumber(value) : Number.NaN;
}

/** A string or a number as bytes. Anything else is empty. */
export function bytesIn(value: Value | undefined): Uint8Array {
  if (value instanceof Uint8Array) return value;
  return utf8(typeof value === 'number' ? formatNumber(value) : '');
}

export function textIn(value: Value | undefined): string {
  return fromUtf8(bytesIn(value));
}

/** As in Redis, a whole number has all its digits, and a fraction twelve. */
export function formatNumber(value: number): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? 'nan' : value > 0 ? 'inf' : '-inf';
  if (Number.isInteger(value) && Math.abs(value) < 2 ** 63) return BigInt(value).toString();
  const rounded = Number(value.toPrecision(PRINTED_DIGITS));
  const isPlain = Math.abs(rounded) >= 1e-4 && Math.abs(rounded) < 1e12;
  return isPlain ? String(rounded) : rounded.toExponential().replace(/e([+-])(\d)$/, 'e$10$2');
}

/** A total order: numbers, NaN, strings, lists, null. */
export function compareValues(one: Value, other: Value): number {
  const order = orderOfType(one) - orderOfType(other);
  if (order !== 0 || one === null) return order;
  if (typeof one === 'number') return Number(one > Number(other)) - Number(one < Number(other));
  return one instanceof Uint8Array ? compareBytes(one, bytesIn(other)) : compareRanks(one, listIn(other), []);
}

function orderOfType(value: Value): number {
  if (typeof value === 'number') return Number(Number.isNaN(value));
  return value === null ? 4 : value instanceof Uint8Array ? 2 : 3;
}

/** Compares item by item. Null comes last in both directions. */
export function compareRanks(
  one: readonly Value[],
  other: readonly Value[],
  isDescending: readonly boolean[],
): number {
  for (let at = 0; at < one.length && at < other.length; at++) {
    const order = compareValues(one[at], other[at]);
    if (order !== 0) return isDescending[at] && one[at] !== null && other[at] !== null ? -order : order;
  }
  return one.length - other.length;
}

/** Equal values, and only those, have equal names. */
export function nameOfValue(value: Value): string {
  if (value instanceof Uint8Array) return `${value.length}:${byteTextOf(value)}`;
  return isList(value) ? `[${value.map(nameOfValue).join()}]` : `${value}`;
}

export function sizeOfValue(value: Value): number {
  if (isList(value)) return value.reduce((sum: number, item) => sum + sizeOfValue(item), OVERHEAD_BYTES);
  return OVERHEAD_BYTES + (value instanceof Uint8Array ? value.length : 0);
}

export function resultOfValue(value: Value): Result {
  if (isList(value)) return { type: 'list', items: value.map(resultOfValue) };
  return typeof value === 'number' ? { type: 'double', value } : { type: 'value', value };
}

export function valueOfResult(result: Result): Value {
  if (result.type === 'list') return result.items.map(valueOfResult);
  return result.type === 'double' || result.type === 'value' ? result.value : null;
}

/** About what the value takes on the heap. */
export function heapBytesOf(value: Value): number {
  if (isList(value)) return value.reduce((sum: number, item) => sum + heapBytesOf(item), OVERHEAD_BYTES);
  return value instanceof Uint8Array ? TYPED_ARRAY_BYTES + value.length : OVERHEAD_BYTES;
}

/** The microseconds that it takes to copy or to compare the value. */
export function costOfValue(value: Value): number {
  return sizeOfValue(value) / BYTES_PER_MICROSECOND;
}

/** A string that an aggregation shows as it is, but sorts and compares as something else. */
export interface Marked extends Uint8Array {
  /** It is the text of a sortable field, so strings that differ only in their letter case are equal. */
  ignoresCase?: true;
  /** It is the JSON of what a path selects, and counts as this value. Groups differ by the whole text. */
  first?: Value;
}

/** Marks the given array, which must not be shared. */
export function ignoringCase(bytes: Marked): Value {
  bytes.ignoresCase = true;
  return bytes;
}

/** Marks the given array, which must not be shared. */
export function standingFor(first: Value, json: Marked): Value {
  json.first = first;
  return json;
}

export function ignoresCase(value: Value): value is Uint8Array {
  return value instanceof Uint8Array && (value as Marked).ignoresCase === true;
}

/** What expressions and reducers compute with. */
export function firstIn(value: Value): Value {
  const first = value instanceof Uint8Array ? (value as Marked).first : undefined;
  return first === undefined ? value : first;
}

/** Returns the value without its marks, for sorting and comparing. */
export function comparedOf(value: Value): Value {
  if (isList(value)) return value.map(comparedOf);
  const first = firstIn(value);
  return ignoresCase(first) ? bytesOfText(folded(byteTextOf(first))) : first;
}

/** Two values as they are compared with each other. If one ignores its letter case, both do. */
export function alike(one: Value, other: Value): [Value, Value] {
  const isFolded = ignoresCase(one) || ignoresCase(other);
  const compared = (value: Value): Value =>
    isFolded && value instanceof Uint8Array ? bytesOfText(folded(byteTextOf(value))) : comparedOf(value);
  return [compared(one), compared(other)];
}

/** Values with equal identities are one group, and count as one distinct value. */
export function identityOf(value: Value): Value {
  if (isList(value)) return value.map(identityOf);
  const compared = comparedOf(value);
  return firstIn(value) === value ? compared : [compared, bytesIn(value).subarray()];
}
