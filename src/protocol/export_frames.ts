/**
 * The bytes that EXPORT answers: a frame for each page of a key's records or each warning, and an empty frame at the end.
 * `export_stream.ts` has the same frames and records.
 *
 *     frame    length (4 bytes, big-endian) | MessagePack of a warning's text, or of a list of records
 *     record   [names, values, words, words for Redis or nil]
 *
 * A vector is a list of numbers. A word that repeats the key or a byte string of the values is its index among those.
 */

import { packIntoSharedBuffer } from '../codec/message_pack.ts';
import { unpack } from '../codec/message_pack_reader.ts';
import type { ExportRecord, ExportStep, Words } from './kind_exchange.ts';

export type Frame = Extract<ExportStep, { records: unknown } | { warning: unknown }>;
type Value = ExportRecord['fields'][string];
type PackedWords = readonly (Words[number] | number)[];
export type PackedRecord = [string[], (Value | readonly number[])[], PackedWords, PackedWords | null];

/** The most parts that EXPORT takes. They hold 256 GiB. */
export const EXPORT_PARTS_MAX = 2 ** 22;
const LENGTH_BYTES = 4;
export const END_FRAME: Uint8Array = new Uint8Array(LENGTH_BYTES);

export function encodeFrame(key: Uint8Array, frame: Frame): Uint8Array {
  return frameOf('warning' in frame ? frame.warning : frame.records.map((record) => packRecord(key, record)));
}

export function frameOf(content: unknown): Uint8Array {
  const bytes = Buffer.from(packIntoSharedBuffer(content, LENGTH_BYTES));
  bytes.writeUInt32BE(bytes.length - LENGTH_BYTES);
  return bytes;
}

/** Takes chunks that may be cut anywhere. */
export class FrameReader {
  #rest: Buffer = Buffer.alloc(0);
  /** The chunks after `#rest`. They are joined only once they complete a frame. */
  #chunks: Uint8Array[] = [];
  #bytes = 0;

  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
  }

  /** The content of the next frame, or undefined if that is not whole yet. */
  next(): unknown {
    if (!this.#has(LENGTH_BYTES)) return undefined;
    const end = LENGTH_BYTES + this.#rest.readUInt32BE(0);
    if (!this.#has(end)) return undefined;
    const content = this.#rest.subarray(LENGTH_BYTES, end);
    this.#rest = this.#rest.subarray(end);
    this.#bytes -= end;
    return unpack(content);
  }

  #has(bytes: number): boolean {
    if (this.#bytes < bytes) return false;
    if (this.#rest.length < bytes) this.#rest = Buffer.concat([this.#rest, ...this.#chunks.splice(0)]);
    return true;
  }
}

export function packRecord(key: Uint8Array, { fields, words, redisWords }: ExportRecord): PackedRecord {
  const values = Object.values(fields);
  const places = new Map<unknown, number>();
  for (const [at, bytes] of byteStrings(key, values).entries()) places.set(bytes, at);
  const pack = (some: Words): PackedWords => some.map((word) => places.get(word) ?? word);
  const packed = values.map((value) => (value instanceof Float32Array ? [...value] : value));
  return [Object.keys(fields), packed, pack(words), redisWords === undefined ? null : pack(redisWords)];
}

export function unpackRecord(
  key: Uint8Array,
  [names, packed, words, redisWords]: PackedRecord,
): ExportRecord {
  const values = packed.map((value) =>
    Array.isArray(value) && typeof value[0] === 'number' ? new Float32Array(value) : (value as Value),
  );
  const known = byteStrings(key, values);
  const expand = (some: PackedWords): Words =>
    some.map((word) => (typeof word === 'number' ? known[word] : word));
  const fields = Object.fromEntries(names.map((name, at) => [name, values[at]]));
  return { fields, words: expand(words), ...(redisWords !== null && { redisWords: expand(redisWords) }) };
}

function byteStrings(key: Uint8Array, values: readonly Value[]): Uint8Array[] {
  const strings = [key];
  for (const value of values) {
    if (value instanceof Uint8Array) strings.push(value);
    else if (Array.isArray(value)) for (const item of value) strings.push(item);
  }
  return strings;
}
