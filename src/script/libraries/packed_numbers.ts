/** Numbers as strings of bytes, for `struct` and `cmsgpack`. */

export type ByteOrder = 'big' | 'little';

/** A double holds every integer of this many bytes. */
const EXACT_BYTES = 6;
const scratch = Buffer.alloc(8);

/** Bytes beyond the eighth are zero, as in C with a 64-bit `unsigned long`. */
export function packInteger(number: number, size: number, order: ByteOrder): string {
  scratch.writeBigUInt64LE(BigInt.asUintN(64, BigInt(Number.isFinite(number) ? Math.trunc(number) : 0)));
  return inOrder(scratch.toString('latin1', 0, size).padEnd(size, '\0'), order);
}

export function unpackInteger(text: string, sign: 'signed' | 'unsigned', order: ByteOrder): number {
  if (text.length <= EXACT_BYTES) {
    let number = 0;
    let limit = 1;
    for (let at = 0; at < text.length; at++, limit *= 256) number += limit * byteOf(text, at, order);
    return sign === 'signed' && 2 * number >= limit ? number - limit : number;
  }
  scratch.fill(0).write(inOrder(text, order), 'latin1');
  const bits = scratch.readBigUInt64LE();
  return Number(sign === 'signed' ? BigInt.asIntN(8 * Math.min(8, text.length), bits) : bits);
}

export function packFloat(number: number, size: number, order: ByteOrder): string {
  if (size === 4) scratch.writeFloatLE(number);
  else scratch.writeDoubleLE(number);
  return inOrder(scratch.toString('latin1', 0, size), order);
}

export function unpackFloat(text: string, order: ByteOrder): number {
  for (let at = 0; at < text.length; at++) scratch[at] = byteOf(text, at, order);
  return text.length === 4 ? scratch.readFloatLE() : scratch.readDoubleLE();
}

/** @param at 0 for the least significant byte. */
function byteOf(text: string, at: number, order: ByteOrder): number {
  return text.charCodeAt(order === 'little' ? at : text.length - 1 - at);
}

/** Converts from little-endian, or to it. */
function inOrder(text: string, order: ByteOrder): string {
  return order === 'little' ? text : [...text].reverse().join('');
}
