/** The value of a Redis module is an id and a list of tagged items. The id holds a name of 9 characters of 6 bits, and 10 bits of version. */

import type { SparseString } from './byte_queue.ts';
import * as encode from './encode.ts';
import type { KeyPart, KeyReading } from './key_writes.ts';
import { MORE, RdbError, type RdbInput, type Reading } from './rdb_input.ts';

export const Tag = { end: 0, signed: 1, unsigned: 2, float: 3, double: 4, string: 5 } as const;

export function moduleId(name: string, version: bigint): bigint {
  const bytes = Uint8Array.fromBase64(`${name}AA`, { alphabet: 'base64url' });
  return new DataView(bytes.buffer).getBigUint64(0) | version;
}

export function* unsigned(input: RdbInput): Reading<bigint> {
  if ((yield* input.length()) !== Tag.unsigned) throw new RdbError("a module's value lacks a number");
  return yield* input.exactLength();
}

/** Redis stores it like an unsigned number. */
export function* signed(input: RdbInput): Reading<bigint> {
  return BigInt.asIntN(64, yield* unsigned(input));
}

export function* double(input: RdbInput): Reading<number> {
  if ((yield* input.length()) !== Tag.double) throw new RdbError("a module's value lacks a number");
  return (yield* input.bytes(8)).readDoubleLE();
}

/** May return `TOO_LONG`. */
export function* string(input: RdbInput): Reading<Buffer> {
  if ((yield* input.length()) !== Tag.string) throw new RdbError("a module's value lacks a string");
  return yield* input.string();
}

/**
 * Reads a string of any length with bounded memory.
 * @param bytes The length that it must have.
 * @param onPiece Gets each piece that is not all zeros, and returns its commands. Only the last may have fewer than `pieceBytes`.
 */
export function* longString(
  input: RdbInput,
  { bytes, pieceBytes }: { readonly bytes: number; readonly pieceBytes: number },
  onPiece: (piece: Buffer, offset: number) => Iterable<KeyPart>,
): KeyReading {
  if ((yield* input.length()) !== Tag.string) throw new RdbError("a module's value lacks a string");
  const head = yield* input.stringHead();
  if (head.plainBytes !== bytes)
    throw new RdbError(`a module's string has ${head.plainBytes} bytes instead of ${bytes}`);
  const zeros = Buffer.alloc(Math.min(bytes, pieceBytes));
  let offset = 0;
  for (const piece of input.pieces(head, pieceBytes)) {
    if (piece === MORE) yield MORE;
    else {
      if (zeros.compare(piece, 0, piece.length, 0, piece.length) !== 0) yield* onPiece(piece, offset);
      offset += piece.length;
    }
  }
}

/** Encodes the items that the functions above read. */
export const item = {
  /** Signed or unsigned. */
  integer: (value: number | bigint): Buffer =>
    tagged(Tag.unsigned, encode.length(BigInt.asUintN(64, BigInt(value)))),
  double: (value: number): Buffer => tagged(Tag.double, encode.double(value)),
  string: (bytes: Uint8Array): Buffer => tagged(Tag.string, encode.string(bytes)),
  *longString(string: SparseString, length: number): Generator<Buffer> {
    yield Buffer.of(Tag.string);
    yield* string.chunks(length);
  },
};

function tagged(tag: number, bytes: Buffer): Buffer {
  return Buffer.concat([Buffer.of(tag), bytes]);
}
