/** `struct`, as Redis has it on a 64-bit little-endian machine. */
import type { Budget } from '../budget.ts';
import type { Library } from '../running_script.ts';
import type { StringView } from '../string_view.ts';
import { LuaError, numberIn, stringIn, type Value, viewIn } from '../values.ts';
import { type ByteOrder, packFloat, packInteger, unpackFloat, unpackInteger } from './packed_numbers.ts';

/** One item of a format. The size of `s` and `c0` is 0, since it depends on the data. */
interface Field {
  readonly kind: string;
  readonly size: number;
  readonly order: ByteOrder;
  readonly alignment: number;
}

const FIELD_STEPS = 3;
const INTEGER_BYTES_MAX = 32;
const NATIVE_ALIGNMENT = 8;
/** The size of each kind of field, unless a number follows it. */
const SIZES: Readonly<Record<string, number>> = {
  b: 1,
  B: 1,
  h: 2,
  H: 2,
  i: 4,
  I: 4,
  l: 8,
  L: 8,
  T: 8,
  f: 4,
  d: 8,
  x: 1,
  c: 1,
  s: 0,
};

export const STRUCT: Library = {
  pack: ({ budget }, args) => {
    let packed = '';
    let next = 1;
    for (const field of fieldsOf(args[0], budget)) {
      packed += '\0'.repeat(paddingAt(packed.length, field));
      packed += field.kind === 'x' ? '\0' : pack(field, args[next++]);
    }
    return packed;
  },
  unpack: ({ budget }, [format, data, start]) => {
    const text = viewIn(data);
    const values: Value[] = [];
    let at = Math.trunc(numberIn(start ?? 1)) - 1;
    if (!(at >= 0)) throw new LuaError("bad argument #3 to 'unpack' (offset must be 1 or greater)");
    for (const field of fieldsOf(format, budget)) {
      at += paddingAt(at, field);
      const size = field.size > 0 ? field.size : variableSize(field, text, at, values);
      if (!(size >= 0 && at + size <= text.length))
        throw new LuaError("bad argument #2 to 'unpack' (data string too short)");
      if (field.kind !== 'x') values.push(unpack(field, text.slice(at, at + size)));
      at += size;
    }
    return [...values, at + 1];
  },
  size: ({ budget }, [format]) => {
    let size = 0;
    for (const field of fieldsOf(format, budget)) {
      if (field.size === 0)
        throw new LuaError("bad argument #1 to 'size' (options 's' and 'c0' have no fixed size)");
      size += paddingAt(size, field) + field.size;
    }
    return size;
  },
};

function* fieldsOf(format: Value | undefined, budget: Budget): Generator<Field> {
  let order: ByteOrder = 'little';
  let alignment = 1;
  for (const [item] of stringIn(format).matchAll(/[iIc!]\d+|./gs)) {
    budget.spend(FIELD_STEPS);
    const kind = item[0];
    const given = item.length > 1 ? Number(item.slice(1)) : null;
    if (kind === '<' || kind === '>') order = kind === '<' ? 'little' : 'big';
    else if (kind === '!') {
      alignment = given ?? NATIVE_ALIGNMENT;
      if (!Number.isInteger(Math.log2(alignment)))
        throw new LuaError(`alignment ${alignment} is not a power of 2`);
    } else if (kind in SIZES) {
      const size = given ?? SIZES[kind];
      if (kind !== 'c' && given !== null && (size === 0 || size > INTEGER_BYTES_MAX))
        throw new LuaError(`integral size ${size} is not between 1 and ${INTEGER_BYTES_MAX}`);
      yield { kind, size, order, alignment };
    } else if (kind !== ' ') throw new LuaError(`bad argument #1 (invalid format option '${kind}')`);
  }
}

function paddingAt(offset: number, { kind, size, alignment }: Field): number {
  if (size === 0 || kind === 'c') return 0;
  const unit = Math.min(size, alignment);
  return (unit - (offset & (unit - 1))) & (unit - 1);
}

function pack({ kind, size, order }: Field, value: Value | undefined): string {
  if (kind === 'f' || kind === 'd') return packFloat(numberIn(value), size, order);
  if (kind !== 's' && kind !== 'c') return packInteger(numberIn(value), size, order);
  const text = stringIn(value);
  if (text.length < size) throw new LuaError("bad argument to 'pack' (string too short)");
  return kind === 's' ? `${text}\0` : text.slice(0, size || text.length);
}

function unpack({ kind, order }: Field, text: string): Value {
  if (kind === 'f' || kind === 'd') return unpackFloat(text, order);
  if (kind === 's' || kind === 'c') return kind === 's' ? text.slice(0, -1) : text;
  return unpackInteger(text, kind === kind.toLowerCase() ? 'signed' : 'unsigned', order);
}

/** An `s` ends with a zero byte. A `c0` takes its size from the value before it, which it removes. */
function variableSize({ kind }: Field, text: string | StringView, at: number, values: Value[]): number {
  if (kind === 'c') {
    if (values.length === 0) throw new LuaError("format 'c0' needs a previous size");
    return Math.trunc(numberIn(values.pop()));
  }
  const end = text.indexOf('\0', at);
  if (end < 0) throw new LuaError('unfinished string in data');
  return end + 1 - at;
}
