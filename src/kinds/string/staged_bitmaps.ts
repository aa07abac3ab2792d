/**
 * Builds a bitmap from sources in other shards that are too large for one entry. While the keys are locked, the coordinator reads a
 * **window** of chunks from the sources, combines them, and stages that **piece** in the target's shard (`kv/shard/intents.ts`). At the
 * end one write builds the bitmap from the pieces. So no entry, answer or turn is longer than a window.
 *
 * A piece has, for each chunk that is not all zeros: its number and its stored length as varints, and its stored bytes (`chunks.ts`).
 */

import { assert } from '../../base/assert.ts';
import { size } from '../../base/sizes.ts';
import { concatBytes } from '../../codec/bytes.ts';
import { VarintReader } from '../../codec/varint.ts';
import { expiryField, isFixed, resolveExpiry } from '../../kv/operations/conditions.ts';
import { pack } from '../../kv/records/collections.ts';
import { type LiveKeys, wrongTypeResult } from '../../kv/records/live_keys.ts';
import { stagedKey } from '../../kv/records/shard_state.ts';
import {
  bytesOf,
  countOf,
  type Division,
  itemsOf,
  type Staging,
  settled,
} from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import {
  type Expiry,
  type OfKey,
  type OfKeys,
  type PointWrite,
  type RequestOf,
  VALUE_BYTES_MAX,
} from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { define } from '../../protocol/definition.ts';
import { countResult } from '../collection/answer_list.ts';
import { resultTooLarge } from '../collection/stored_collection.ts';
import { ChunkedString } from './chunked_string.ts';
import { CHUNK_BYTES, CHUNK_COST, decodeChunk, encodeChunk, NO_CHUNK } from './chunks.ts';
import { LONG_LIMITS } from './long_bitmaps.ts';

/** The chunks `[first, end)`. */
export interface ChunkWindow {
  readonly first: number;
  readonly end: number;
}

/** Strings of one shard, which that shard combines. */
export interface WindowSource extends OfKeys {
  readonly operator: 'and' | 'or' | 'xor';
}

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** Answers the longest string's length, the piece, and the next chunk that a string has, or 0 for none. See `bit_windows.ts`. */
    'bit-window': WindowSource & ChunkWindow;
  }
  interface PointWrites {
    /** Replaces the key's value by the pieces that `txn` has staged in the steps `[first, end)`. Answers its length. */
    'bitmap-build': OfKey & {
      readonly length: number;
      readonly expiry: Expiry;
      readonly txn: string;
      readonly first: number;
      readonly end: number;
    };
  }
}

export interface StagedBitmap extends Pick<Staging, 'otherwise'> {
  readonly target: OfKey;
  readonly expiry: Expiry;
  readonly sources: readonly WindowSource[];
  /** Whether the result has bits where no source has a chunk. */
  readonly isDense: boolean;
  /** Makes the result's piece from those of the sources. */
  combine(pieces: readonly Uint8Array[], window: ChunkWindow): Uint8Array;
  /** The last step, which has this write among its parts. */
  finish(build: PointWrite): Division;
}

/** The windows of all sources together have this many chunks. The coordinator combines them in one turn. */
const STEP_CHUNKS = size('staged-step-chunks', 2048, 16);
const EMPTY: Uint8Array = new Uint8Array(0);

export const BITMAP_BUILD = define('bitmap-build', {
  is: 'point-write',
  fields: {
    ...field.ofKey,
    length: field.number,
    expiry: expiryField,
    txn: field.text,
    first: field.number,
    end: field.number,
  },
  run: build,
});

export function divideByStaging(bitmap: StagedBitmap): Division {
  const { target, expiry, sources, isDense, otherwise } = bitmap;
  const windowChunks = Math.ceil(STEP_CHUNKS.value / sources.length);
  let [length, steps] = [0, 0];
  /** Stages the last window's piece, and reads the window from the chunk `first` on. */
  const step = (piece: Uint8Array, first: number): Division => ({
    parts:
      first === NO_CHUNK
        ? []
        : sources.map((source) => ({ type: 'bit-window', ...source, first, end: first + windowChunks })),
    staging: { key: target.key, piece, otherwise },
    next(results, staged) {
      assert(staged !== undefined, 'a staged piece has a place');
      const { txn, number } = staged;
      steps++;
      if (first === NO_CHUNK) {
        const end = number + 1;
        return bitmap.finish({
          type: 'bitmap-build',
          ...target,
          length,
          expiry,
          txn,
          first: end - steps,
          end,
        });
      }
      const answers = results.map(itemsOf);
      length = answers.reduce((longest, [one]) => Math.max(longest, countOf(one)), 0);
      const chunks = Math.ceil(length / CHUNK_BYTES.value);
      const end = Math.min(chunks, first + windowChunks);
      const pieces = answers.map(([, one]) => bytesOf(one) ?? EMPTY);
      const next = isDense
        ? end
        : answers.reduce((least, [, , one]) => Math.min(least, countOf(one) || NO_CHUNK), NO_CHUNK);
      return step(bitmap.combine(pieces, { first, end }), next < chunks ? next : NO_CHUNK);
    },
  });
  return step(EMPTY, 0);
}

/** COPY and RENAME of a string that is longer than a value. @param whole Takes it along in one entry. */
export function divideLongBitmap(
  { bucket, key }: OfKey,
  copy: Pick<StagedBitmap, 'target' | 'expiry' | 'finish'>,
  whole: Division,
): Division {
  return {
    parts: [{ type: 'describe', bucket, key, aspect: 'bytes' }],
    next([described]) {
      const bytes = countOf(described) - key.length;
      if (bytes <= VALUE_BYTES_MAX) return whole;
      if (bytes > LONG_LIMITS.builtBytesMax)
        return settled(wrongTypeResult(resultTooLarge(LONG_LIMITS.builtBytesMax)));
      return divideByStaging({
        ...copy,
        otherwise: null,
        sources: [{ bucket, keys: [key], operator: 'or' }],
        isDense: false,
        combine: ([piece]) => piece,
      });
    },
  };
}

/** Makes a piece of the chunks of a window. */
export class PieceWriter implements ChunkWindow {
  readonly first: number;
  readonly end: number;
  readonly #parts: Uint8Array[] = [];

  constructor({ first, end }: ChunkWindow) {
    this.first = first;
    this.end = end;
  }

  /** It keeps the chunk's memory. */
  write(number: number, chunk: Uint8Array): void {
    const stored = encodeChunk(chunk);
    if (stored !== null) this.#parts.push(pack([number, stored.length]), stored);
  }

  takeCost(): number {
    return CHUNK_COST;
  }

  finish(): Uint8Array {
    return concatBytes(this.#parts);
  }
}

/** Passes the chunks of a piece, as `ChunkReader` does those of a string. */
export class PieceReader {
  number = NO_CHUNK;
  readonly #piece: Uint8Array;
  readonly #varints: VarintReader;
  #stored = EMPTY;

  constructor(piece: Uint8Array) {
    this.#piece = piece;
    this.#varints = new VarintReader(piece);
    this.advance();
  }

  advance(): void {
    const varints = this.#varints;
    this.number = varints.offset < this.#piece.length ? varints.read() : NO_CHUNK;
    if (this.number === NO_CHUNK) return;
    const length = varints.read();
    this.#stored = this.#piece.subarray(varints.offset, varints.offset + length);
    varints.offset += length;
  }

  /** The result may be the piece's memory. */
  read(): Uint8Array {
    return decodeChunk(this.#stored);
  }

  takeCost(): number {
    return 0;
  }
}

function* build(keys: LiveKeys, write: RequestOf<'bitmap-build'>): Work<Result> {
  const { bucket, key, length, txn } = write;
  const expiresAtMs = resolveExpiry(write.expiry, keys.state, null);
  const result = ChunkedString.zeros(keys, { bucket, key }, length, LONG_LIMITS, expiresAtMs);
  for (let number = write.first; number < write.end; number++) {
    // The store's memory does not outlast a pause.
    const piece = new Uint8Array(keys.cells.get(stagedKey(txn, number)) ?? EMPTY);
    yield recordCost(0, piece.length);
    for (const reader = new PieceReader(piece); reader.number !== NO_CHUNK; reader.advance()) {
      result.writeChunk(reader.number, reader.read());
      yield result.takeCost();
    }
  }
  yield* result.save();
  if (isFixed(write.expiry)) keys.fixDeadline(write, expiresAtMs);
  return countResult(length);
}
