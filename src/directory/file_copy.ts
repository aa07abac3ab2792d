/** Copies files, one piece per event-loop turn. */
import { DiskError } from '../base/errors.ts';
import { size } from '../base/sizes.ts';
import { crc32 } from '../codec/crc32.ts';
import type { Disk, ReadFile } from '../io/disk.ts';
import type { Steps } from '../io/steps.ts';

export const PIECE_BYTES = size('copy-file-piece-bytes', 256 * 1024, 1024);

export interface CopiedFile {
  readonly bytes: number;
  /** CRC-32 of the whole file. */
  readonly checksum: number;
}

/** Copies and syncs a file, reporting each piece's length. The caller syncs the directory. @throws DiskError */
export function* copyFile(
  disk: Disk,
  from: string,
  to: string,
  onBytes: (bytes: number) => void,
): Steps<CopiedFile> {
  const source = disk.open(from);
  try {
    const target = disk.create(to);
    try {
      const pieces = piecesOf(source, (piece) => {
        target.append(piece);
        onBytes(piece.length);
      });
      const checksum = yield* pieces;
      yield (done) => target.sync(done);
      return { bytes: source.size, checksum };
    } finally {
      target.close();
    }
  } finally {
    source.close();
  }
}

/** Reads a file to compute its size and checksum. @throws DiskError */
export function* checksumOf(
  disk: Disk,
  path: string,
  onBytes: (bytes: number) => void = () => {},
): Steps<CopiedFile> {
  const file = disk.open(path);
  try {
    return { bytes: file.size, checksum: yield* piecesOf(file, (piece) => onBytes(piece.length)) };
  } finally {
    file.close();
  }
}

/** Passes a file to `use` piece by piece, and returns its checksum. */
export function* piecesOf(file: ReadFile, use: (piece: Uint8Array) => void): Steps<number> {
  let checksum = 0;
  for (let at = 0; at < file.size; at += PIECE_BYTES.value) {
    const piece = file.view(at, Math.min(PIECE_BYTES.value, file.size - at));
    checksum = crc32(piece, checksum);
    use(piece);
    yield null;
  }
  return checksum;
}

export function* linkOrCopy(disk: Disk, from: string, to: string): Steps<void> {
  try {
    disk.link(from, to);
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    yield* copyFile(disk, from, to, () => {});
  }
}
