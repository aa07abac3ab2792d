/** `cjson` with the defaults of Lua CJSON 2.1: numbers have 14 digits, an empty table is an object, `/` is escaped. */
import { utf8 } from '../codec/bytes.ts';
import type { Budget } from './budget.ts';
import {
  DEPTH_MAX,
  formatNumber,
  JSON_NULL,
  type Library,
  LuaError,
  listOf,
  stringIn,
  type Table,
  textOf,
  type Value,
} from './values.ts';

/** An array with holes is accepted up to this length, or at any length if it is at least half full. */
const SPARSE_SAFE = 10;
const STEP_BYTES = 4;

export function cjsonLibrary(budget: Budget): Library {
  return {
    null: JSON_NULL,
    encode: (value = null) => encode(value, budget),
    decode: (value) => {
      const text = stringIn(value);
      budget.spend(text.length / STEP_BYTES);
      return fromJson(parse(text), 0, budget);
    },
  };
}

function encode(value: Value, budget: Budget): string {
  if (value === null || value === JSON_NULL) return 'null';
  if (typeof value === 'boolean') return String(value);
  if (typeof value === 'number' && Number.isFinite(value)) return formatNumber(value);
  if (typeof value === 'string') {
    budget.spend(value.length / STEP_BYTES);
    return JSON.stringify(value).replaceAll('/', '\\/').replaceAll('\x7f', '\\u007f');
  }
  if (!(value instanceof Map)) throw new LuaError('Cannot serialise a function, NaN or infinity');
  const length = arrayLength(value);
  if (length > 0)
    return `[${Array.from({ length }, (_none, at) => encode(value.get(at + 1) ?? null, budget)).join()}]`;
  return `{${[...value].map(([key, item]) => `${encode(stringIn(key), budget)}:${encode(item, budget)}`).join()}}`;
}

/** Returns 0 if the table encodes as an object. */
function arrayLength(table: Table): number {
  let length = 0;
  for (const key of table.keys()) {
    if (typeof key !== 'number' || !Number.isInteger(key) || key < 1) return 0;
    length = Math.max(length, key);
  }
  if (length > SPARSE_SAFE && length > 2 * table.size)
    throw new LuaError('Cannot serialise table: excessively sparse array');
  return length;
}

function parse(text: string): unknown {
  // Lua strings are bytes, so `\u` escapes must decode to UTF-8.
  const asBytes = (escapes: string): string =>
    JSON.stringify(textOf(utf8(JSON.parse(`"${escapes}"`)))).slice(1, -1);
  try {
    return JSON.parse(text.replace(/\\\\|(?:\\u[0-9a-fA-F]{4})+/g, asBytes));
  } catch {
    throw new LuaError('Expected value but found invalid JSON');
  }
}

function fromJson(json: unknown, depth: number, budget: Budget): Value {
  if (json === null) return JSON_NULL;
  if (typeof json !== 'object') return json as Value;
  budget.spend(8);
  if (depth > DEPTH_MAX) throw new LuaError('Found too many nested data structures');
  if (Array.isArray(json)) return listOf(json.map((item) => fromJson(item, depth + 1, budget)));
  return new Map(Object.entries(json).map(([name, item]) => [name, fromJson(item, depth + 1, budget)]));
}
