/**
 * The chunks of a long string, and how to read them. They are the members of a collection's tree. A member's key is the number of
 * its chunk: 4 bytes, big-endian. A chunk of zeros has no member. Any other has the shorter of two values:
 *
 *     dense   its `CHUNK_BYTES` bytes
 *     sparse  for each byte that is not 0, in order: its place in the chunk (2 bytes, big-endian), then the byte
 *
 * The bytes after the string's end are zeros. `chunked_string.ts` makes the changes.
 */

import { size } from '../../base/sizes.ts';
import { CHUNKED_TAG, encodeUint32, lastUint32, stringLength } from '../../kv/records/chunked_strings.ts';
import { LiveKeys, Refused, WrongType } from '../../kv/records/live_keys.ts';
import { PLAIN, StoredValue } from '../../kv/records/stored_value.ts';
import { type OfKey, VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import { refusalResult } from '../../kv/requests/result.ts';
import { SLICE_COST } from '../../kv/slices.ts';
import { finish, type Work } from '../../kv/work.ts';
import { readHead } from '../collection/collection_head.ts';
import { type Cursor, Tree } from '../collection/tree.ts';
import { TreeRecords } from '../collection/tree_records.ts';
import { USUAL_LIMITS } from './long_bitmaps.ts';

/** It decides what a log entry writes, so its normal value must never change. */
export const CHUNK_BYTES = size('bitmap-chunk-bytes', 2048, 7);
/** The cost of decoding, encoding or passing over one chunk, as `Work` yields it. */
export const CHUNK_COST = 8;
/** The number of a reader's chunk once it has passed the last one. */
export const NO_CHUNK = Number.POSITIVE_INFINITY;

export const SPARSE_ITEM_BYTES = 3;
/** The end of the refusal to read a long bitmap whole. An export knows such a key by it. */
export const READ_IN_PARTS = 'read it in parts with GETRANGE (max value bytes)';

/** Consecutive bytes of a string. They are a copy. */
export interface Piece {
  readonly offset: number;
  readonly bytes: Uint8Array;
  /** What reading it has cost, as `Work` yields it. */
  readonly cost: number;
}

/** The key's string in the form in which it is stored. @throws WrongType */
export function findString(keys: LiveKeys, { bucket, key }: OfKey): StoredValue | null {
  const found = keys.find(bucket, key);
  if (found !== null && found.tag !== PLAIN.tag && found.tag !== CHUNKED_TAG) throw new WrongType();
  return found;
}

/** The `wholeValueBytes` of a write that extends a plain string to at least `length`. Chunks are never rewritten as a whole. */
export function rewrittenBytes(keys: LiveKeys, { bucket, key }: OfKey, length: number): number {
  const found = keys.find(bucket, key);
  return found?.tag === CHUNKED_TAG ? 0 : Math.max(length, found?.length ?? 0);
}

/** Null if all bytes are 0. The result may be `chunk` itself. */
export function encodeChunk(chunk: Uint8Array): Uint8Array | null {
  let length = 0;
  for (let at = 0; at < chunk.length; at++) {
    if (chunk[at] === 0) continue;
    length += SPARSE_ITEM_BYTES;
    if (length >= chunk.length) return chunk;
  }
  if (length === 0) return null;
  const sparse = new Uint8Array(length);
  for (let at = 0, free = 0; free < length; at++) {
    if (chunk[at] === 0) continue;
    sparse[free++] = at >> 8;
    sparse[free++] = at;
    sparse[free++] = chunk[at];
  }
  return sparse;
}

/** @param stored Null for a chunk of zeros. The result may be `stored` itself. */
export function decodeChunk(stored: Uint8Array | null): Uint8Array {
  if (stored?.length === CHUNK_BYTES.value) return stored;
  const chunk = new Uint8Array(CHUNK_BYTES.value);
  if (stored === null) return chunk;
  for (let at = 0; at < stored.length; at += SPARSE_ITEM_BYTES)
    chunk[(stored[at] << 8) | stored[at + 1]] = stored[at + 2];
  return chunk;
}

/** Passes the chunks that are not all zeros, in order. It holds no memory of the store, so work may pause between its steps. */
export class ChunkReader {
  /** The number of the current chunk, or `NO_CHUNK`. */
  number = NO_CHUNK;
  readonly #keys: LiveKeys;
  readonly #tree: Tree;
  readonly #cursor: Cursor;
  readonly #bytesPerMetByte: number;

  /** Starts at the first chunk whose number is at least `first`. */
  constructor(keys: LiveKeys, found: StoredValue, first = 0, { bytesPerMetByte } = USUAL_LIMITS) {
    const { last, bytes, roots } = readHead(found, 1);
    this.#keys = keys;
    this.#bytesPerMetByte = bytesPerMetByte;
    this.#tree = new Tree(new TreeRecords(keys, found.collection, last, bytes), roots[0]);
    this.#cursor = this.#tree.cursor(this.#tree.rankOf(encodeUint32(first)));
    this.advance();
  }

  advance(): void {
    this.number = this.#cursor.next() ? lastUint32(this.#cursor.key()) : NO_CHUNK;
  }

  /** A copy of the current chunk. */
  read(): Uint8Array {
    return decodeChunk(this.readStored());
  }

  /** The same in the form in which it is stored. */
  readStored(): Uint8Array {
    const keys = this.#keys;
    const before = keys.touchedBytes;
    const stored = this.#cursor.value();
    keys.touchedBytes = before + Math.ceil((keys.touchedBytes - before) / this.#bytesPerMetByte);
    return stored;
  }

  takeCost(): number {
    return this.#tree.takeCost();
  }
}

/**
 * The bytes `[from, to)` of a string in either form, in order. What no piece covers is zeros.
 * @param found It is read at the first step, which must come before any pause.
 */
export function* piecesOf(keys: LiveKeys, found: StoredValue, from: number, to: number): Generator<Piece> {
  if (from >= to) return;
  if (found.tag === PLAIN.tag) {
    yield { offset: from, bytes: new Uint8Array(found.part(from, to)), cost: 0 };
    return;
  }
  const chunkBytes = CHUNK_BYTES.value;
  const reader = new ChunkReader(keys, found, Math.floor(from / chunkBytes));
  for (; reader.number * chunkBytes < to; reader.advance()) {
    const start = reader.number * chunkBytes;
    const offset = Math.max(from, start);
    const bytes = reader.read().subarray(offset - start, to - start);
    yield { offset, bytes, cost: CHUNK_COST + reader.takeCost() };
  }
}

/** The bytes `[from, to)` of a chunked string. @throws Refused if they are more than a value may have. */
export function* readRange(keys: LiveKeys, found: StoredValue, from: number, to: number): Work<Uint8Array> {
  const length = Math.max(0, to - from);
  if (length > VALUE_BYTES_MAX) {
    // A read that outlasts its first slice starts again, and in pieces if its sender takes them (`long_ranges.ts`).
    yield SLICE_COST;
    throw new Refused(
      refusalResult(
        'string-too-long',
        `value is ${length} bytes, the limit is ${VALUE_BYTES_MAX}: ${READ_IN_PARTS}`,
      ),
    );
  }
  const range = new Uint8Array(length);
  for (const { offset, bytes, cost } of piecesOf(keys, found, from, to)) {
    range.set(bytes, offset - from);
    yield cost;
  }
  return range;
}

/** All bytes of a chunked string. @param found See `piecesOf`. @throws Refused if they are more than a value may have. */
export function* readWhole(keys: LiveKeys, found: StoredValue): Work<Uint8Array> {
  // These keys have met nothing yet. So, as with a plain string, only the caller checks the limit of met bytes.
  const bytes = yield* readRange(new LiveKeys(keys.cells, keys.state), found, 0, stringLength(found));
  keys.touchedBytes += bytes.length;
  return bytes;
}

/** The value as it would be found if it were a plain string. @throws as `readWhole` */
export function joinChunks(keys: LiveKeys, found: StoredValue): StoredValue {
  const bytes = finish(readWhole(keys, found));
  return new StoredValue(bytes, 0, bytes.length, found.revision, found.expiresAtMs, PLAIN.tag, 0);
}
