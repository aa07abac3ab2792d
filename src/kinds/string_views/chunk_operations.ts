/**
 * BITOP with a source that is stored in chunks. It merges the sources' chunks by their numbers, so runs of zeros cost nothing, and it
 * holds only the result in memory. The result is stored in chunks too.
 */

import { sometimes } from '../../base/rare.ts';
import { CHUNKED_TAG, stringLength } from '../../kv/records/chunked_strings.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { tooManyBytesRead } from '../../kv/requests/answers.ts';
import { MET_BYTES_MAX, type OfKey, type OfKeys } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { ChunkedString } from '../string/chunked_string.ts';
import { CHUNK_BYTES, CHUNK_COST, ChunkReader, decodeChunk, findString, NO_CHUNK } from '../string/chunks.ts';
import type { BitmapLimits } from '../string/long_bitmaps.ts';
import type { ChunkWindow } from '../string/staged_bitmaps.ts';
import { EMPTY, inSlices } from './in_slices.ts';

export const OPERATORS = ['and', 'or', 'xor', 'not'] as const;
export type Operator = (typeof OPERATORS)[number];

export type ChunkSource = Pick<ChunkReader, 'number' | 'advance' | 'read' | 'takeCost'>;

/** Takes the result's chunks within its window, in order. */
export interface ChunkSink extends ChunkWindow {
  write(number: number, chunk: Uint8Array): void;
  takeCost(): number;
}

export interface OpenedSources {
  readonly chunked: readonly ChunkSource[];
  /** The window's bytes of the other sources, folded. Null if there are no others. */
  readonly plain: Uint8Array | null;
  /** The length of the longest source, and of the longest plain one. */
  readonly length: number;
  readonly plainLength: number;
}

const WHOLE: ChunkWindow = { first: 0, end: NO_CHUNK };
/** The cost of looking at one source's chunk number. */
export const SOURCE_COST = 0.02;
/** What a source in chunks counts as met bytes before it is read. All stay open together, and each caches nodes of its tree. */
export const OPEN_SOURCE_BYTES = 128 * 1024;

/** Passes a plain string as chunks. */
export class PlainSource implements ChunkSource {
  #next = 0;
  readonly #value: Uint8Array;
  readonly #first: number;

  /** @param first The chunk at which the value begins. */
  constructor(value: Uint8Array, first = 0) {
    this.#value = value;
    this.#first = first;
  }

  get number(): number {
    return this.#next * CHUNK_BYTES.value < this.#value.length ? this.#first + this.#next : NO_CHUNK;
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

/** Opens the sources that are in chunks, and folds the others. Returns an error if that reads too much. @throws WrongType */
export function* openSources(
  keys: LiveKeys,
  { bucket, keys: names }: OfKeys,
  operator: Operator,
  limits: BitmapLimits,
  { first, end } = WHOLE,
): Work<OpenedSources | Result> {
  const bytesMax = keys.touchedBytes + MET_BYTES_MAX;
  let result = EMPTY;
  let shortest = Number.POSITIVE_INFINITY;
  const chunked: ChunkSource[] = [];
  let [length, plainLength] = [0, 0];
  for (const key of names) {
    const found = findString(keys, { bucket, key });
    if (keys.touchedBytes > bytesMax) return tooManyBytesRead();
    length = Math.max(length, found === null ? 0 : stringLength(found));
    if (found?.tag === CHUNKED_TAG) {
      keys.touchedBytes += OPEN_SOURCE_BYTES;
      const reader = new ChunkReader(keys, found, first, limits);
      chunked.push(reader);
      yield recordCost(key.length, found.length) + reader.takeCost();
      continue;
    }
    plainLength = Math.max(plainLength, found?.length ?? 0);
    const source = new Uint8Array(found?.part(first * CHUNK_BYTES.value, end * CHUNK_BYTES.value) ?? EMPTY);
    yield recordCost(key.length, 2 * source.length);
    // The operators commute. Folding into the longer string makes a source cost no more than its own length.
    const [longer, shorter] = source.length > result.length ? [source, result] : [result, source];
    const other = operator === 'not' ? longer : shorter;
    yield* inSlices(other.length, (from, to) => fold(operator, longer, other, from, to));
    result = longer;
    shortest = Math.min(shortest, source.length);
  }
  if (operator === 'and') result.fill(0, shortest);
  return { chunked, plain: chunked.length < names.length ? result : null, length, plainLength };
}

/** The plain sources count as one. @param first The first chunk of their window. */
export function allSourcesOf({ chunked, plain }: OpenedSources, first = 0): readonly ChunkSource[] {
  return plain === null ? chunked : [...chunked, new PlainSource(plain, first)];
}

export function leastChunkOf(sources: readonly ChunkSource[]): number {
  return sources.reduce((least, one) => Math.min(least, one.number), NO_CHUNK);
}

/** Replaces the destination's value by what `fill` writes. @param length That of the longest source. @throws Refused */
export function* storeChunks(
  keys: LiveKeys,
  destination: OfKey,
  length: number,
  limits: BitmapLimits,
  fill: (result: ChunkSink) => Work<void>,
): Work<void> {
  const result = ChunkedString.zeros(keys, destination, length, limits);
  yield* fill({
    first: 0,
    end: Math.ceil(length / CHUNK_BYTES.value),
    write: (number, chunk) => result.writeChunk(number, chunk),
    takeCost: () => result.takeCost(),
  });
  yield* result.save();
}

export function* combineChunks(
  operator: Operator,
  sources: readonly ChunkSource[],
  result: ChunkSink,
): Work<void> {
  sometimes('BITOP combines chunks');
  const chunkBytes = CHUNK_BYTES.value;
  // Only NOT makes something of a chunk that no source has.
  const after = (number: number): number => (operator === 'not' ? number + 1 : leastChunkOf(sources));
  for (let number = after(result.first - 1); number < result.end; number = after(number)) {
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
    if (chunk !== null) result.write(number, chunk);
    yield SOURCE_COST * sources.length + result.takeCost();
  }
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
