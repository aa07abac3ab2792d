/** Builds values in Redis' format by hand. */
import * as encode from '../../src/kinds/rdb/encode.ts';
import { Checksum } from '../../src/kinds/rdb/layout.ts';

type Piece = string | number | Buffer;

/** A number is one byte. */
export function bytesOf(...pieces: Piece[]): Buffer {
  return Buffer.concat(
    pieces.map((piece) => (typeof piece === 'number' ? Buffer.of(piece) : Buffer.from(piece))),
  );
}

export function string(bytes: string | Buffer): Buffer {
  return encode.string(Buffer.from(bytes));
}

export function payloadOf(...pieces: Piece[]): Buffer {
  const body = bytesOf(...pieces, 9, 0);
  return bytesOf(body, new Checksum().add(body).finish());
}

export function moduleId(name: string, version: number): Buffer {
  return encode.length((Buffer.from(`${name}AA`, 'base64url').readBigUInt64BE() & ~1023n) | BigInt(version));
}
