/**
 * BITOP with a source that is stored in chunks. It merges the sources' chunks by their numbers, so runs of zeros cost nothing, and it
 * holds only the result in memory. The result is stored in chunks too.
 */

import { sometimes } from '../../base/rare.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Work } from '../../kv/work.ts';
import { ChunkedString } from '../string/chunked_string.ts';
import { CHUNK_BYTES, CHUNK_COST, type ChunkReader, decodeChunk, NO_CHUNK } from '../string/chunks.ts';
import type { BitmapLimits } from '../string/long_bitmaps.ts';

export const OPERATORS = ['and', 'or', 'xor', 'not'] as const;
export type Operator = (typeof OPERATORS)[number];

export type ChunkSource = Pick<ChunkReader, 'number' | 'advance' | 'read' | 'takeCost'>;

/** The cost of looking at one source's chunk number. */
export const SOURCE_COST = 0.02;
/** What a source in chunks counts as met bytes before it is read. All stay open together, and each caches nodes of its tree. */
export const OPEN_SOURCE_BYTES = 128 * 1024;

/** Passes a plain string as chunks. */
export class PlainSource implements ChunkSource {
  #next = 0;
  readonly #value: Uint8Array;

  constructor(value: Uint8Array) {
    this.#value = value;
  }

  get number(): number {
    return this.#next * CHUNK_BYTES.value < this.#value.length ? this.#next : NO_CHUNK;
  }

  advance(): void {
    this.#next++;
  }

  read(): Uint8Array {
    const chunk = decodeChunk(null);
    chunk.set(this.#value.subarray(this.#next * chunk.length, (this.#next + 1) * chunk.length));
    return chunk;
  }

  takeCost(): number {
    return 0;
  }
}

/** Replaces the destination's value. @param length That of the longest source. @throws Refused */
export function* combineChunks(
  keys: LiveKeys,
  destination: OfKey,
  operator: Operator,
  sources: readonly ChunkSource[],
  length: number,
  limits: BitmapLimits,
): Work<void> {
  sometimes('BITOP combines chunks');
  const result = ChunkedString.zeros(keys, destination, length, limits);
  const chunkBytes = CHUNK_BYTES.value;
  // Only NOT makes something of a chunk that no source has.
  const after = (number: number): number =>
    operator === 'not' ? number + 1 : sources.reduce((least, one) => Math.min(least, one.number), NO_CHUNK);
  for (let number = after(-1); number * chunkBytes < length; number = after(number)) {
    const present = sources.filter((source) => source.number === number);
    const isZeros = operator === 'and' && present.length < sources.length;
    let chunk: Uint8Array | null = null;
    for (const source of present) {
      if (!isZeros && chunk !== null) fold(operator, chunk, source.read(), 0, chunkBytes);
      else if (!isZeros) chunk = source.read();
      source.advance();
      yield 2 * CHUNK_COST + source.takeCost();
    }
    if (operator === 'not') {
      chunk ??= decodeChunk(null);
      fold(operator, chunk, chunk, 0, chunkBytes);
    }
    if (chunk !== null) result.write(number * chunkBytes, chunk.subarray(0, length - number * chunkBytes));
    yield SOURCE_COST * sources.length + result.takeCost();
  }
  yield* result.save();
}

export function fold(
  operator: Operator,
  target: Uint8Array,
  source: Uint8Array,
  from: number,
  to: number,
): void {
  if (operator === 'and') for (let at = from; at < to; at++) target[at] &= source[at];
  else if (operator === 'or') for (let at = from; at < to; at++) target[at] |= source[at];
  else if (operator === 'xor') for (let at = from; at < to; at++) target[at] ^= source[at];
  else for (let at = from; at < to; at++) target[at] = ~source[at];
}
