/**
 * The built part of an arena as a file. It only saves time: a checkpoint that is missing, torn, damaged or of another history is
 * ignored, and the index is built again.
 *
 * | bytes | field                                                     |
 * | 7 x 8 | doubles: format, words, then the five numbers of the `Stamp` |
 * | 4 n   | the words                                                 |
 * | 4     | CRC-32 of all before                                      |
 */

import { toError } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import { crc32 } from '../codec/crc32.ts';
import type { Clock } from '../io/clock.ts';
import type { AppendFile, Disk } from '../io/disk.ts';
import type { Arena } from './arena.ts';
import { bytesOf } from './floats.ts';
import type { Steps } from './structure.ts';

/** Increase this when an arena's layout or the build algorithm changes. */
const FORMAT = 3;
const HEADER_BYTES = 56;
const CRC_BYTES = 4;
const CHUNK_WORDS = size('vector-checkpoint-chunk-words', 64 * 1024, 1024);
/** Sync after this many chunks, because one long sync would delay the log's syncs. */
const CHUNKS_PER_SYNC = 2;

/**
 * Identifies a checkpoint: sequence number and history checksum where the index began, then at its last change, and the
 * checksum of its centre.
 */
export type Stamp = readonly [base: number, baseChain: number, built: number, chain: number, centre: number];

export interface CheckpointWriteOptions {
  readonly disk: Disk;
  readonly clock: Pick<Clock, 'later'>;
  readonly path: string;
  readonly arena: Arena;
  /** The words before this address must not change during the write. */
  readonly end: number;
  readonly stamp: Stamp;
}

/** Returns a function that cancels the write. `done` is not called after that. */
export function writeCheckpoint(
  order: CheckpointWriteOptions,
  done: (error: Error | null) => void,
): () => void {
  const { disk, clock, path } = order;
  const fresh = `${path}.new`;
  const chunks = chunksOf(order);
  let file: AppendFile | null = null;
  let written = 0;
  let isOver = false;
  const end = (): void => {
    if (isOver) return;
    isOver = true;
    file?.close();
    removeIfPossible(disk, fresh);
  };
  const guarded =
    (step: () => void) =>
    (failure: Error | null = null): void => {
      if (isOver) return;
      try {
        if (failure !== null) throw failure;
        step();
      } catch (error) {
        end();
        done(toError(error));
      }
    };
  const finish = guarded(() => {
    file?.close();
    disk.rename(fresh, path);
    sometimes('a vector checkpoint gets its name');
    end();
    done(null);
  });
  const append = guarded(() => {
    if (file === null) removeIfPossible(disk, fresh);
    file ??= disk.create(fresh);
    const next = chunks.next();
    file.append(next.value);
    if (next.done === true) file.sync(finish);
    else if (++written % CHUNKS_PER_SYNC === 0) file.sync(append);
    else clock.later(append);
  });
  clock.later(append);
  return end;
}

function* chunksOf({ arena, end, stamp }: CheckpointWriteOptions): Generator<Uint8Array, Uint8Array> {
  const header = new Uint8Array(Float64Array.of(FORMAT, end - arena.start, ...stamp).buffer);
  let crc = crc32(header);
  yield header;
  for (let at = arena.start; at < end; at += CHUNK_WORDS.value) {
    const chunk = bytesOf(arena.words.subarray(at, Math.min(end, at + CHUNK_WORDS.value)));
    crc = crc32(chunk, crc);
    yield chunk;
  }
  return bytesOf(Int32Array.of(crc));
}

/**
 * The arena is unusable unless the result is `read`.
 * @throws DiskError
 */
export function* readCheckpoint(
  disk: Disk,
  path: string,
  arena: Arena,
  fits: (stamp: Stamp) => boolean,
): Steps<'read' | 'outdated' | 'damaged'> {
  const file = disk.open(path);
  try {
    if (file.size < HEADER_BYTES + CRC_BYTES) return 'damaged';
    const header = new Uint8Array(file.view(0, HEADER_BYTES));
    const [format, words, base, baseChain, built, chain, centre] = new Float64Array(header.buffer);
    if (format !== FORMAT || !fits([base, baseChain, built, chain, centre])) return 'outdated';
    if (!Number.isInteger(words) || file.size !== HEADER_BYTES + 4 * words + CRC_BYTES) return 'damaged';
    arena.reserve(arena.start + words);
    let crc = crc32(header);
    for (let at = 0; at < words; at += CHUNK_WORDS.value) {
      const chunk = file.view(HEADER_BYTES + 4 * at, 4 * Math.min(CHUNK_WORDS.value, words - at));
      crc = crc32(chunk, crc);
      bytesOf(arena.words).set(chunk, 4 * (arena.start + at));
      yield;
    }
    const [stored] = new Uint32Array(new Uint8Array(file.view(file.size - CRC_BYTES, CRC_BYTES)).buffer);
    return stored === crc ? 'read' : 'damaged';
  } finally {
    file.close();
  }
}

export function removeIfPossible(disk: Disk, path: string): void {
  try {
    if (disk.exists(path)) disk.remove(path);
  } catch {
    // Ignore the error: removal is tried again at the next start.
  }
}
