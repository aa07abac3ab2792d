/** Numbers as strings of bytes, for `struct` and `cmsgpack`. */

export type ByteOrder = 'big' | 'little';

const scratch = Buffer.alloc(8);

/** Bytes beyond the eighth are zero, as in C with a 64-bit `unsigned long`. */
export function packInteger(number: number, size: number, order: ByteOrder): string {
  scratch.writeBigUInt64LE(BigInt.asUintN(64, BigInt(Number.isFinite(number) ? Math.trunc(number) : 0)));
  return inOrder(scratch.toString('latin1', 0, size).padEnd(size, '\0'), order);
}

export function unpackInteger(text: string, sign: 'signed' | 'unsigned', order: ByteOrder): number {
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
  scratch.write(inOrder(text, order), 'latin1');
  return text.length === 4 ? scratch.readFloatLE() : scratch.readDoubleLE();
}

/** Converts from little-endian, or to it. */
function inOrder(text: string, order: ByteOrder): string {
  return order === 'little' ? text : [...text].reverse().join('');
}
