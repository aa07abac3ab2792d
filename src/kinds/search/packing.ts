/**
 * Values as byte texts, in which an aggregation keeps its lines and groups. A short line then takes about 100 bytes, and 600 as objects.
 *
 * `pack` keeps all of a value, and is also how shards send it:
 *
 *     0 null | 1 varint | 2 double | 3 length bytes | 4 length bytes (ignores case) | 5 length bytes first | 6 count items
 *
 * `orderOf` gives a text that sorts as a rank does. It is never stored, sent or read back.
 */

import { type ByteText, bytesOfText, byteTextOf, lendTextBytes } from '../../codec/byte_text.ts';
import { firstIn, ignoresCase, ignoringCase, isList, standingFor, type Value } from './values.ts';
import { refuse } from './words.ts';

const Tag = { Null: 0, Whole: 1, Double: 2, Bytes: 3, Caseless: 4, Json: 5, List: 6 } as const;
/** In the order of `compareValues`. Null is also above the others when they are inverted. */
const Order = { End: 0, Number: 0x10, NaN: 0x20, Bytes: 0x30, List: 0x40, Null: 0xf0 } as const;
const KEPT_BYTES = 8 * 1024;

const double = new DataView(new ArrayBuffer(8));
const kept = lendTextBytes(KEPT_BYTES);
let output = kept;
let length = 0;

export function pack(value: Value): ByteText {
  write(value);
  return written();
}

/** Texts compare as `compareRanks` compares ranks of equal length. The text of a rank is those of its items, joined. */
export function orderOf(rank: readonly Value[], isDescending: readonly boolean[]): ByteText {
  for (const [at, value] of rank.entries()) {
    const start = length;
    writeOrdered(value);
    if (isDescending[at] && value !== null)
      for (let byte = start; byte < length; byte++) output[byte] ^= 0xff;
  }
  return written();
}

/** A packed value, and its place among others. */
export interface Ordered {
  readonly order: ByteText;
  readonly text: ByteText;
}

export function byOrder(one: Ordered, other: Ordered): number {
  return one.order < other.order ? -1 : 1;
}

/** About what it takes on the heap. */
export function bytesOfOrdered(item: Ordered | undefined): number {
  return item === undefined ? 0 : 96 + item.order.length + item.text.length;
}

export function unpack(text: ByteText): Value {
  return new Unpacker(text).next();
}

/** Reads packed values that follow each other. */
export class Unpacker {
  at: number;
  readonly #text: ByteText;

  constructor(text: ByteText, at = 0) {
    this.#text = text;
    this.at = at;
  }

  get hasMore(): boolean {
    return this.at < this.#text.length;
  }

  /** @throws Refused */
  next(): Value {
    const tag = this.#byte();
    switch (tag) {
      case Tag.Null:
        return null;
      case Tag.Whole:
        return this.#varint();
      case Tag.Double:
        for (let at = 0; at < 8; at++) double.setUint8(at, this.#byte());
        return double.getFloat64(0);
      case Tag.List: {
        const items: Value[] = [];
        for (let left = this.#varint(); left > 0; left--) items.push(this.next());
        return items;
      }
      default: {
        const size = this.#varint();
        this.at += size;
        const bytes = bytesOfText(this.#text, this.at - size, Math.min(this.at, this.#text.length));
        if (tag === Tag.Json) return standingFor(this.next(), bytes);
        return tag === Tag.Caseless ? ignoringCase(bytes) : bytes;
      }
    }
  }

  #varint(): number {
    for (let [value, unit] = [0, 1]; ; unit *= 128) {
      const byte = this.#byte();
      value += unit * (byte & 127);
      if (byte < 128) return value;
    }
  }

  #byte(): number {
    return this.hasMore
      ? this.#text.charCodeAt(this.at++)
      : refuse('the rows of the aggregation are cut short');
  }
}

function write(value: Value): void {
  reserve(9 + (value instanceof Uint8Array ? value.length : 0));
  if (value === null) output[length++] = Tag.Null;
  else if (isList(value)) {
    writeHead(Tag.List, value.length);
    for (const item of value) write(item);
  } else if (typeof value !== 'number') {
    const first = firstIn(value);
    writeHead(first !== value ? Tag.Json : ignoresCase(value) ? Tag.Caseless : Tag.Bytes, value.length);
    output.set(value, length);
    length += value.length;
    if (first !== value) write(first);
  } else if (value === value >>> 0) writeHead(Tag.Whole, value);
  else {
    output[length++] = Tag.Double;
    double.setFloat64(0, value);
    for (let at = 0; at < 8; at++) output[length++] = double.getUint8(at);
  }
}

function writeHead(tag: number, whole: number): void {
  output[length++] = tag;
  let rest = whole;
  for (; rest >= 128; rest >>>= 7) output[length++] = 128 | (rest & 127);
  output[length++] = rest;
}

function writeOrdered(value: Value): void {
  reserve(9 + (value instanceof Uint8Array ? 2 * value.length : 0));
  if (value === null) output[length++] = Order.Null;
  else if (isList(value)) {
    output[length++] = Order.List;
    for (const item of value) writeOrdered(item);
    reserve(1);
    output[length++] = Order.End;
  } else if (typeof value !== 'number') {
    // Two zeros end the string, so a zero in it is followed by a one.
    const bytes = output;
    let end = length;
    bytes[end++] = Order.Bytes;
    for (let at = 0; at < value.length; at++) {
      bytes[end++] = value[at];
      if (value[at] === 0) bytes[end++] = 1;
    }
    bytes[end++] = 0;
    bytes[end++] = 0;
    length = end;
  } else if (Number.isNaN(value)) output[length++] = Order.NaN;
  else {
    output[length++] = Order.Number;
    double.setFloat64(0, value === 0 ? 0 : value);
    for (let at = 0; at < 8; at++)
      output[length++] = double.getUint8(at) ^ (value < 0 ? 0xff : at === 0 ? 0x80 : 0);
  }
}

function reserve(bytes: number): void {
  if (length + bytes <= output.length) return;
  const larger = new Uint8Array(Math.max(2 * output.length, length + bytes + KEPT_BYTES));
  larger.set(output.subarray(0, length));
  output = larger;
}

function written(): ByteText {
  const text = byteTextOf(output, 0, length);
  output = kept;
  length = 0;
  return text;
}
