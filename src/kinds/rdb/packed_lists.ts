/**
 * Reads the forms in which Redis packs a small collection, or a part of a large one, into one string: listpack, ziplist, intset and
 * zipmap. Each function yields the items in order, with integers as decimal text, and throws `RdbError` at damage.
 */

import { RdbError } from './rdb_input.ts';

export type Unpack = (bytes: Buffer) => Generator<Buffer, void>;

const END = 0xff;
/** A header with this count does not know the number of items. */
const UNCOUNTED = 0xffff;
/** The widths of integers, by their first byte. */
const LISTPACK_WIDTHS: Readonly<Record<number, number>> = { 241: 2, 242: 3, 243: 4, 244: 8 };
const ZIPLIST_WIDTHS: Readonly<Record<number, number>> = { 192: 2, 208: 4, 224: 8, 240: 3, 254: 1 };
/** In a ziplist or zipmap, four bytes of length follow this one. */
const LONG_LENGTH = 254;

class Cursor {
  at = 0;
  readonly #bytes: Buffer;
  readonly #form: string;

  constructor(bytes: Buffer, form: string) {
    this.#bytes = bytes;
    this.#form = form;
  }

  check(isSound: boolean): void {
    if (!isSound) throw new RdbError(`a value's ${this.#form} is damaged`);
  }

  byte(): number {
    this.check(this.at < this.#bytes.length);
    return this.#bytes[this.at++];
  }

  take(count: number): Buffer {
    this.at += count;
    this.check(this.at <= this.#bytes.length);
    return this.#bytes.subarray(this.at - count, this.at);
  }

  integer(width: number | undefined): Buffer {
    this.check(width !== undefined);
    const bytes = this.take(width ?? 0);
    return decimal(width === 8 ? bytes.readBigInt64LE() : bytes.readIntLE(0, bytes.length));
  }

  checkEnd(claimedItems: number, items: number): void {
    this.check(this.at === this.#bytes.length && (claimedItems === items || claimedItems === UNCOUNTED));
  }
}

export function* listpackItems(bytes: Buffer): Generator<Buffer, void> {
  const cursor = new Cursor(bytes, 'listpack');
  cursor.check(cursor.take(4).readUInt32LE() === bytes.length);
  const claimed = cursor.take(2).readUInt16LE();
  let items = 0;
  for (let first = cursor.byte(); first !== END; first = cursor.byte(), items++) {
    const start = cursor.at - 1;
    const item = listpackItem(cursor, first);
    const width = backLengthBytes(cursor.at - start);
    // A length whose bits are all set may have a leading zero: see `BackLengths` in `encode.ts`.
    if (cursor.take(width)[0] === 0) cursor.take(1);
    yield item;
  }
  cursor.checkEnd(claimed, items);
}

function listpackItem(cursor: Cursor, first: number): Buffer {
  if (first < 0x80) return decimal(first);
  if (first < 0xc0) return cursor.take(first & 0x3f);
  // The shifts extend the sign of 13 bits.
  if (first < 0xe0) return decimal((((first << 8) | cursor.byte()) << 19) >> 19);
  if (first < 0xf0) return cursor.take(((first & 0x0f) << 8) | cursor.byte());
  if (first === 0xf0) return cursor.take(cursor.take(4).readUInt32LE());
  return cursor.integer(LISTPACK_WIDTHS[first]);
}

/** An item of a listpack ends with its own length, 7 bits to a byte. */
export function backLengthBytes(length: number): number {
  return Math.ceil((32 - Math.clz32(length)) / 7);
}

export function* ziplistItems(bytes: Buffer): Generator<Buffer, void> {
  const cursor = new Cursor(bytes, 'ziplist');
  cursor.check(cursor.take(8).readUInt32LE() === bytes.length);
  const claimed = cursor.take(2).readUInt16LE();
  let items = 0;
  for (let previous = cursor.byte(); previous !== END; previous = cursor.byte(), items++) {
    if (previous === LONG_LENGTH) cursor.take(4);
    const first = cursor.byte();
    if (first < 0x40) yield cursor.take(first);
    else if (first < 0x80) yield cursor.take(((first & 0x3f) << 8) | cursor.byte());
    else if (first < 0xc0) yield cursor.take(cursor.take(4).readUInt32BE());
    else if (first > 0xf0 && first < 0xfe) yield decimal(first - 0xf1);
    else yield cursor.integer(ZIPLIST_WIDTHS[first]);
  }
  cursor.checkEnd(claimed, items);
}

export function* intsetItems(bytes: Buffer): Generator<Buffer, void> {
  const cursor = new Cursor(bytes, 'intset');
  const [width, count] = [cursor.take(4).readUInt32LE(), cursor.take(4).readUInt32LE()];
  cursor.check([2, 4, 8].includes(width) && cursor.at + width * count === bytes.length);
  for (let item = 0; item < count; item++) yield cursor.integer(width);
}

/** Yields fields and values, alternating. */
export function* zipmapItems(bytes: Buffer): Generator<Buffer, void> {
  const cursor = new Cursor(bytes, 'zipmap');
  const lengthAfter = (first: number): number =>
    first < LONG_LENGTH ? first : cursor.take(4).readUInt32LE();
  const claimed = cursor.byte();
  let pairs = 0;
  for (let first = cursor.byte(); first !== END; first = cursor.byte(), pairs++) {
    yield cursor.take(lengthAfter(first));
    const [length, unused] = [lengthAfter(cursor.byte()), cursor.byte()];
    yield cursor.take(length);
    cursor.take(unused);
  }
  cursor.checkEnd(claimed < LONG_LENGTH ? claimed : UNCOUNTED, pairs);
}

/** @throws RdbError if there is none */
export function nextItem(items: Iterator<Buffer, void>): Buffer {
  const { done, value } = items.next();
  if (done === true) throw new RdbError('a packed value ends too early');
  return value;
}

function decimal(value: number | bigint): Buffer {
  return Buffer.from(String(value), 'latin1');
}
