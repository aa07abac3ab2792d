/**
 * A string in chunks (`chunks.ts`), opened for one command that reads or changes it at any offsets. It keeps one chunk decoded.
 * Nothing is written before `save`.
 */

import { sometimes } from '../../base/rare.ts';
import {
  BITMAP_BYTES_MAX,
  CHUNKED_TAG,
  encodeUint32,
  PLAIN_BITMAP_BYTES_MAX,
  stringLength,
} from '../../kv/records/chunked_strings.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { NEVER, type StoredValue } from '../../kv/records/stored_value.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Work } from '../../kv/work.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import { CHUNK_BYTES, CHUNK_COST, decodeChunk, encodeChunk, NO_CHUNK, rewrittenBytes } from './chunks.ts';
import { type BitmapLimits, USUAL_LIMITS } from './long_bitmaps.ts';

export const BITMAP_TOO_LONG = `string exceeds maximum allowed size of ${BITMAP_BYTES_MAX} bytes (max bitmap bytes)`;

const EMPTY: Uint8Array = new Uint8Array(0);
/** It comes before the length of a string that is no bitmap. */
const TEXT_MARK = 0;

/** Whether a write leaves the string in chunks. @param end Where the write ends. */
export function writesChunks(found: StoredValue | null, end: number, plainBytesMax: number): boolean {
  return found?.tag === CHUNKED_TAG || Math.max(end, found?.length ?? 0) > plainBytesMax;
}

/** The `wholeValueBytes` of a write that extends the string to `end`. */
export function extendedBytes(keys: LiveKeys, key: OfKey, end: number): number {
  return rewrittenBytes(keys, key, end > PLAIN_BITMAP_BYTES_MAX.value ? 0 : end);
}

export class ChunkedString {
  #length: number;
  readonly #stored: StoredCollection;
  /** The decoded chunk, and its number. */
  #chunk = EMPTY;
  #number = NO_CHUNK;
  /** The tree does not have the decoded chunk's bytes yet. */
  #isChunkChanged = false;
  #cost = 0;
  #limits = USUAL_LIMITS;

  /** @param found The key's value, which has the `CHUNKED_TAG`. Null begins an empty string, which replaces the key's value. */
  constructor(keys: LiveKeys, key: OfKey, found: StoredValue | null, expiresAtMs = found?.expiresAtMs) {
    this.#length = found === null ? 0 : stringLength(found);
    this.#stored = new StoredCollection(keys, key, LAYOUTS.bitmap, found, expiresAtMs ?? NEVER);
  }

  /** Begins a string of zeros, which replaces the key's value. @throws Refused */
  static zeros(
    keys: LiveKeys,
    key: OfKey,
    length: number,
    limits: BitmapLimits,
    expiresAtMs = NEVER,
  ): ChunkedString {
    const string = new ChunkedString(keys, key, null, expiresAtMs);
    string.#limits = limits;
    string.extend(length);
    return string;
  }

  /** Opens a string of either form. A plain one is cut into chunks. */
  static *from(keys: LiveKeys, key: OfKey, found: StoredValue | null): Work<ChunkedString> {
    if (found === null || found.tag === CHUNKED_TAG) return new ChunkedString(keys, key, found);
    sometimes('a plain string is cut into chunks');
    const string = new ChunkedString(keys, key, null, found.expiresAtMs);
    yield* string.writeInSlices(0, new Uint8Array(found.value));
    return string;
  }

  /** Appends zeros until the string has at least that length. @throws Refused */
  extend(length: number): void {
    if (length > BITMAP_BYTES_MAX) throw new Refused(BITMAP_TOO_LONG);
    this.#length = Math.max(this.#length, length);
  }

  /** A copy of a few bytes. Those after the end are zeros. */
  read(offset: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    for (let at = 0; at < length; at++) {
      const place = this.#moveTo(offset + at);
      bytes[at] = this.#chunk[place];
    }
    return bytes;
  }

  /** For a few bytes. It extends the string as needed. @throws Refused */
  write(offset: number, bytes: Uint8Array): void {
    this.extend(offset + bytes.length);
    for (let at = 0; at < bytes.length;) at += this.#writeToChunk(offset + at, bytes.subarray(at));
  }

  /** Like `write`, for a whole chunk. It leaves out what lies after the end. */
  writeChunk(number: number, chunk: Uint8Array): void {
    const offset = number * CHUNK_BYTES.value;
    this.write(offset, chunk.subarray(0, this.#length - offset));
  }

  /** Like `write`, for any number of bytes. They must not be a view of the store's memory. */
  *writeInSlices(offset: number, bytes: Uint8Array): Work<void> {
    this.extend(offset + bytes.length);
    for (let at = 0; at < bytes.length;) {
      at += this.#writeToChunk(offset + at, bytes.subarray(at));
      yield this.takeCost();
    }
  }

  /** The cost of the work since the last call, as `Work` yields it. */
  takeCost(): number {
    const cost = this.#cost;
    this.#cost = 0;
    return cost + this.#stored.members.takeCost();
  }

  /** Call it once, and only if something changed. @throws Refused, before it writes anything */
  *save(form: 'bitmap' | 'text' = 'bitmap'): Work<void> {
    this.#storeChunk();
    const length = encodeUint32(this.#length);
    this.#stored.extra = form === 'bitmap' ? length : Uint8Array.of(TEXT_MARK, ...length);
    yield* this.#stored.save();
  }

  /** Writes as many of the bytes as lie in one chunk, and returns their number. */
  #writeToChunk(offset: number, bytes: Uint8Array): number {
    const place = this.#moveTo(offset);
    const part = bytes.subarray(0, this.#chunk.length - place);
    this.#chunk.set(part, place);
    this.#isChunkChanged = true;
    return part.length;
  }

  /** Decodes the chunk of a byte, and returns the byte's place in it. */
  #moveTo(offset: number): number {
    const number = Math.floor(offset / CHUNK_BYTES.value);
    if (number !== this.#number) {
      this.#storeChunk();
      this.#chunk = decodeChunk(this.#stored.members.get(encodeUint32(number)));
      this.#number = number;
      this.#cost += CHUNK_COST;
    }
    return offset - number * CHUNK_BYTES.value;
  }

  /** The tree may keep the chunk's memory, so the caller must not change that afterwards. */
  #storeChunk(): void {
    if (!this.#isChunkChanged) return;
    this.#isChunkChanged = false;
    this.#cost += CHUNK_COST;
    const [name, stored] = [encodeUint32(this.#number), encodeChunk(this.#chunk)];
    if (stored === null) this.#stored.members.delete(name);
    else this.#stored.members.set(name, stored);
    this.#stored.checkBuiltBytes(this.#limits.builtBytesMax);
  }
}
