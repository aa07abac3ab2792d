/**
 * `cmsgpack`, as lua-cmsgpack 0.4. `@msgpack/msgpack` does not fit: here strings are bytes, map keys have any type, and
 * each number takes its shortest exact form.
 */
import type { Budget } from '../budget.ts';
import type { Library } from '../running_script.ts';
import type { StringView } from '../string_view.ts';
import { DEPTH_MAX, LuaError, numberIn, stringIn, type Table, type Value, viewIn } from '../values.ts';
import { packFloat, packInteger, unpackFloat, unpackInteger } from './packed_numbers.ts';

/** A table nested deeper is packed as nil. */
const PACKED_DEPTH_MAX = 16;
const FLOAT_STEPS = 3;
const [NIL, FALSE, TRUE, FLOAT, DOUBLE, UNSIGNED, SIGNED] = [0xc0, 0xc2, 0xc3, 0xca, 0xcb, 0xcc, 0xd0];
const INTEGER_SIZES = [1, 2, 4, 8];

/** A short length is added to the tag `short`. Longer ones follow the tags from `long` on, in one of the `sizes`. */
const STRING = { short: 0xa0, shortCount: 32, long: 0xd9, sizes: [1, 2, 4] };
const ARRAY = { short: 0x90, shortCount: 16, long: 0xdc, sizes: [2, 4] };
const MAP = { short: 0x80, shortCount: 16, long: 0xde, sizes: [2, 4] };
const CONTAINERS = [STRING, ARRAY, MAP];
type Container = typeof STRING;

export const CMSGPACK: Library = {
  _NAME: 'cmsgpack',
  _VERSION: 'lua-cmsgpack 0.4.0',
  pack: ({ budget }, values) => {
    if (values.length === 0) throw new LuaError("bad argument #0 to 'pack' (MessagePack pack needs input.)");
    budget.spend(values.length);
    const parts: string[] = [];
    for (const value of values) pack(value, 0, budget, parts);
    return parts.join('');
  },
  unpack: ({ budget }, [text]) => unpackSome(stringIn(text), 0, 0, budget),
  unpack_one: ({ budget }, [text, offset]) => unpackSome(viewIn(text), 1, numberIn(offset ?? 0), budget),
  unpack_limit: ({ budget }, [text, limit, offset]) =>
    unpackSome(viewIn(text), numberIn(limit), numberIn(offset ?? 0), budget),
};

const tag = String.fromCharCode;

/** Appends to `parts`, so that nested values are not copied at each level. */
function pack(value: Value, depth: number, budget: Budget, parts: string[]): void {
  budget.spend(typeof value === 'number' && !Number.isInteger(value) ? 1 + FLOAT_STEPS : 1);
  if (typeof value === 'string') parts.push(header(STRING, value.length), value);
  else if (typeof value === 'boolean') parts.push(tag(value ? TRUE : FALSE));
  else if (typeof value === 'number') parts.push(packNumber(value));
  else if (!(value instanceof Map) || depth === PACKED_DEPTH_MAX) parts.push(tag(NIL));
  else {
    const items = Array.from({ length: value.size }, (_none, at) => value.get(at + 1));
    const isArray = !items.includes(undefined);
    parts.push(header(isArray ? ARRAY : MAP, value.size));
    for (const item of isArray ? items : [...value].flat()) pack(item ?? null, depth + 1, budget, parts);
  }
}

function header({ short, shortCount, long, sizes }: Container, length: number): string {
  if (length < shortCount) return tag(short + length);
  const at = sizes.findIndex((size) => length < 256 ** size);
  return tag(long + at) + packInteger(length, sizes[at], 'big');
}

function packNumber(number: number): string {
  if (!Number.isInteger(number) || number >= 2 ** 63 || number < -(2 ** 63)) {
    const isFloat = Math.fround(number) === number;
    return tag(isFloat ? FLOAT : DOUBLE) + packFloat(number, isFloat ? 4 : 8, 'big');
  }
  if (number >= -32 && number < 128) return tag(number & 0xff);
  const at = INTEGER_SIZES.findIndex((size) =>
    number < 0 ? -2 * number <= 256 ** size : number < 256 ** size,
  );
  return tag((number < 0 ? SIGNED : UNSIGNED) + at) + packInteger(number, INTEGER_SIZES[at], 'big');
}

/** Without limit and offset, returns all values. Otherwise the next offset comes first, which is -1 at the end. */
function unpackSome(text: string | StringView, limit: number, offset: number, budget: Budget): Value[] {
  if (!(offset >= 0) || limit < 0)
    throw new LuaError(`Invalid request to unpack with offset of ${offset} and limit of ${limit}.`);
  if (offset > text.length)
    throw new LuaError(`Start offset ${offset} greater than input length ${text.length}.`);
  const isWhole = limit === 0 && offset === 0;
  const reader = new Reader(text, Math.trunc(offset), budget);
  const values: Value[] = [];
  while (reader.at < text.length && (isWhole || values.length < limit)) values.push(reader.value(0));
  return isWhole ? values : [reader.at < text.length ? reader.at : -1, ...values];
}

class Reader {
  at: number;
  readonly #text: string | StringView;
  readonly #budget: Budget;

  constructor(text: string | StringView, at: number, budget: Budget) {
    this.at = at;
    this.#text = text;
    this.#budget = budget;
  }

  value(depth: number): Value {
    this.#budget.spend(1);
    const first = this.#take(1).charCodeAt(0);
    if (first < 0x80 || first >= 0xe0) return (first << 24) >> 24;
    if (first === NIL) return null;
    if (first === TRUE || first === FALSE) return first === TRUE;
    if (first === FLOAT || first === DOUBLE) return unpackFloat(this.#take(first === FLOAT ? 4 : 8), 'big');
    if (first >= UNSIGNED && first < SIGNED + INTEGER_SIZES.length) {
      const size = INTEGER_SIZES[(first - UNSIGNED) % INTEGER_SIZES.length];
      // lua-cmsgpack reads all 64-bit integers as signed.
      return unpackInteger(this.#take(size), first >= SIGNED || size === 8 ? 'signed' : 'unsigned', 'big');
    }
    for (const container of CONTAINERS) {
      const length = this.#length(container, first);
      if (length !== null)
        return container === STRING ? this.#take(length) : this.#table(container, length, depth);
    }
    throw new LuaError('Bad data format in input.');
  }

  /** Null if the tag belongs to another type. */
  #length({ short, shortCount, long, sizes }: Container, first: number): number | null {
    if (first >= short && first < short + shortCount) return first - short;
    if (first < long || first >= long + sizes.length) return null;
    return unpackInteger(this.#take(sizes[first - long]), 'unsigned', 'big');
  }

  #table(container: Container, length: number, depth: number): Table {
    if (depth > DEPTH_MAX) throw new LuaError('tables are nested too deeply');
    const table: Table = new Map();
    for (let at = 1; at <= length; at++) {
      const key = container === ARRAY ? at : this.value(depth + 1);
      if (key === null || Number.isNaN(key))
        throw new LuaError(`table index is ${key === null ? 'nil' : 'NaN'}`);
      table.set(key, this.value(depth + 1));
    }
    return table;
  }

  #take(length: number): string {
    if (this.at + length > this.#text.length) throw new LuaError('Missing bytes in input.');
    this.at += length;
    return this.#text.slice(this.at - length, this.at);
  }
}
