/** Writes the lengths, strings and listpacks of the RDB format. */

import { LENGTH_32, LENGTH_64, STREAM_ID_BYTES } from './layout.ts';
import { backLengthBytes } from './packed_lists.ts';

/** The head of a listpack's string of 64 bytes or more. */
const LONG_HEAD_BYTES = 5;

export function length(value: number | bigint): Buffer {
  if (value < 0x40) return Buffer.of(Number(value));
  if (value < 0x4000) return Buffer.of(0x40 | (Number(value) >> 8), Number(value) & 0xff);
  const bytes = Buffer.alloc(value < 2 ** 32 ? 5 : 9, value < 2 ** 32 ? LENGTH_32 : LENGTH_64);
  if (value < 2 ** 32) bytes.writeUInt32BE(Number(value), 1);
  else bytes.writeBigUInt64BE(BigInt(value), 1);
  return bytes;
}

export function string(bytes: Uint8Array): Buffer {
  return Buffer.concat([length(bytes.length), bytes]);
}

export function time(ms: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64LE(BigInt(ms));
  return bytes;
}

export function double(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeDoubleLE(value);
  return bytes;
}

export function idParts(id: string): bigint[] {
  return id.split('-').map(BigInt);
}

export function id(text: string): Buffer {
  return Buffer.concat(idParts(text).map(length));
}

export function rawId(text: string): Buffer {
  const bytes = Buffer.alloc(STREAM_ID_BYTES);
  for (const [at, part] of idParts(text).entries()) bytes.writeBigUInt64BE(part, 8 * at);
  return bytes;
}

export type ListpackItem = Uint8Array | number | bigint;

/**
 * How an item of a listpack ends whose length is 2^14 - 1, 2^21 - 1 or 2^28 - 1. Redis and Valkey put a zero before that length.
 * Redis 8.8.0 to 8.8.4 and 8.10.0 to 8.10.3, and Valkey 9.1.0 to 9.1.2, left it out by mistake, and misread the usual form.
 * No form suits both, and a string of that size has no other encoding.
 */
export type BackLengths = 'usual' | 'short';

export function listpack(items: readonly ListpackItem[], form: BackLengths = 'usual'): Buffer {
  const encoded = items.map(listpackItem).flatMap((item) => [item, backLength(item.length, form)]);
  const bytes = Buffer.concat([Buffer.alloc(6), ...encoded, Buffer.of(0xff)]);
  bytes.writeUInt32LE(bytes.length);
  bytes.writeUInt16LE(Math.min(items.length, 0xffff), 4);
  return bytes;
}

function listpackItem(item: ListpackItem): Buffer {
  if (typeof item !== 'object') {
    if (item >= 0 && item < 0x80) return Buffer.of(Number(item));
    const bytes = Buffer.alloc(9, 0xf4);
    bytes.writeBigInt64LE(BigInt.asIntN(64, BigInt(item)), 1);
    return bytes;
  }
  if (item.length < 0x40) return Buffer.concat([Buffer.of(0x80 | item.length), item]);
  const head = Buffer.alloc(LONG_HEAD_BYTES, 0xf0);
  head.writeUInt32LE(item.length, 1);
  return Buffer.concat([head, item]);
}

/** It is read from its end, so every byte but the first has the high bit. */
function backLength(value: number, form: BackLengths): Buffer {
  const bytes = Buffer.alloc(backLengthBytes(form === 'usual' && value > 0x7f ? value + 1 : value));
  for (let at = 0; at < bytes.length; at++)
    bytes[at] = ((value >>> (7 * (bytes.length - 1 - at))) & 0x7f) | (at === 0 ? 0 : 0x80);
  return bytes;
}
