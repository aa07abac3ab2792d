/** Lua values as JavaScript values. A string has one character per byte. */
import { byteTextOf } from '../codec/byte_text.ts';
import { StringView } from './string_view.ts';

export const JSON_NULL = Symbol('cjson.null');
/** Stands for a value that cannot leave the interpreter, such as a function. */
export const OPAQUE = Symbol('opaque');

export type Value = null | boolean | number | string | StringView | Table | typeof JSON_NULL | typeof OPAQUE;
export type Table = Map<Value, Value>;

/** Maximum nesting of tables. It also stops cyclic tables. */
export const DEPTH_MAX = 1001;

/** V8 keeps arrays up to this size on its heap, and a loop fills them faster than a call of `Buffer.from`. */
const SHORT_BYTES = 64;

/** Thrown by a library function: an error that the script may catch. */
export class LuaError {
  readonly value: Value;

  constructor(value: Value) {
    this.value = value;
  }
}

export function textOf(bytes: Uint8Array): string {
  return byteTextOf(bytes);
}

export function bytesOf(text: string): Uint8Array {
  if (text.length <= SHORT_BYTES) {
    const bytes = new Uint8Array(text.length);
    for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
    return bytes;
  }
  const { buffer, byteOffset, length } = Buffer.from(text, 'latin1');
  return new Uint8Array(buffer, byteOffset, length);
}

export function listOf(items: readonly Value[]): Table {
  const table: Table = new Map();
  for (let at = 0; at < items.length; at++) table.set(at + 1, items[at]);
  return table;
}

/** C's `%.14g`, by which Lua 5.1 turns numbers into strings. */
export function formatNumber(number: number): string {
  return Number.isInteger(number) && Math.abs(number) < 1e14 ? String(number) : formatGeneral(number, 14);
}

/** C's `%g` with the given number of digits. */
export function formatGeneral(number: number, digits: number): string {
  if (!Number.isFinite(number)) return String(number).toLowerCase().replace('inity', '');
  const scientific = number.toExponential(digits - 1);
  const exponent = Number(scientific.split('e')[1]);
  const text =
    exponent < -4 || exponent >= digits ? withLongExponent(scientific) : number.toPrecision(digits);
  return text.replace(/(?:\.0*|(\.\d*[1-9])0*)(?=e|$)/, '$1');
}

/** C gives an exponent two digits at least. */
export function withLongExponent(text: string): string {
  return text.replace(/(?<=e[+-])\d$/, '0$&');
}

export function numberIn(value: Value | undefined): number {
  if (typeof value === 'number') return value;
  const number = typeof value === 'string' && value.trim() !== '' ? Number(value) : Number.NaN;
  if (Number.isNaN(number)) throw new LuaError('bad argument: number expected');
  return number;
}

export function stringIn(value: Value | undefined): string {
  if (typeof value === 'string') return value;
  if (typeof value === 'number') return formatNumber(value);
  throw new LuaError('bad argument: string expected');
}

/** For the arguments that `VIEWED_ARGUMENTS` lists. */
export function viewIn(value: Value | undefined): string | StringView {
  return value instanceof StringView ? value : stringIn(value);
}
