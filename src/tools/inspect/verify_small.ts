/**
 * Verifies the files other than the log and the tables: identities, the divergence marker, fetched snapshots and a backup's
 * file list. See `docs/formats.md`.
 */

import { CorruptionError } from '../../base/errors.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import { crc32 } from '../../codec/crc32.ts';
import { FRAME_HEADER_BYTES } from '../../codec/frame.ts';
import { readList } from '../../directory/file_list.ts';
import { LIST, SHARDS_FILE } from '../../directory/paths.ts';
import { readShardsFile } from '../../directory/shards_file.ts';
import type { Disk, ReadFile } from '../../io/disk.ts';
import { readUint32 } from '../../lsm/bytes.ts';
import { KEYRING_FILE, readKeyring } from '../../replica/keyring_file.ts';
import { FrameKind } from '../../replica/transfer/snapshot_file.ts';
import {
  BROKEN_DIVERGED_MARK,
  BROKEN_IDENTITY,
  decodeAgreeingNodes,
  decodeIdentityFile,
} from './mark_files.ts';
import { readDespiteBadSectors, withFile } from './read_around.ts';

/** A longer identity or marker file counts as damaged without being read. */
const SMALL_BYTES_MAX = 64 * 1024;
/** The body size of a snapshot file's last frame: its kind, and a checksum of all earlier frames' bodies. */
const END_BODY_BYTES = 5;

/** `unfinished` means that a crash interrupted the file's creation, and nothing uses it. */
export type Finding =
  { readonly type: 'damage'; readonly error: CorruptionError } | { readonly type: 'unfinished' };

/**
 * Returns null if the file is intact.
 * @param name A file directly in a store's or a shard's directory, other than the vote files.
 * @throws DiskError
 */
export function checkSmallFile(disk: Disk, directory: string, name: string): Finding | null {
  return withFile(disk, `${directory}/${name}`, (file) => {
    if (name === 'snapshot' || name === 'mend') return checkFetched(file);
    const member = /^identity-(\d+)$/.exec(name)?.[1];
    if (member !== undefined) return checkIdentity(file, Number(member));
    if (name === 'odd') return checkDiverged(file);
    if (name === KEYRING_FILE) return checkReadable(() => readKeyring({ disk, directory }));
    if (name === SHARDS_FILE) return checkReadable(() => readShardsFile(disk, directory));
    if (name.endsWith('.json')) return checkJson(file, name);
    return name === LIST ? checkReadable(() => readList(disk, directory)) : null;
  });
}

function checkIdentity(file: ReadFile, member: number): Finding | null {
  const bytes = readSmall(file);
  if (bytes !== null && decodeIdentityFile(bytes, member) !== null) return null;
  return damage(file, 0, BROKEN_IDENTITY);
}

function checkDiverged(file: ReadFile): Finding | null {
  const bytes = readSmall(file);
  return bytes !== null && decodeAgreeingNodes(bytes) !== null ? null : damage(file, 0, BROKEN_DIVERGED_MARK);
}

function checkJson(file: ReadFile, name: string): Finding | null {
  const fields = name === 'identity.json' ? ['identity', 'node', 'cluster'] : ['identity'];
  try {
    const found = JSON.parse(fromUtf8(readSmall(file) ?? new Uint8Array(0))) as Record<
      string,
      unknown
    > | null;
    if (fields.every((field) => Number.isSafeInteger(found?.[field]) && Number(found?.[field]) >= 0))
      return null;
  } catch {
    // Invalid JSON is reported as damage below.
  }
  return damage(file, 0, `it does not hold the whole numbers ${fields.join(', ')} as JSON`);
}

function checkReadable(read: () => unknown): Finding | null {
  try {
    read();
    return null;
  } catch (error) {
    if (error instanceof CorruptionError) return { type: 'damage', error };
    throw error;
  }
}

/** Checks a fetched file frame by frame. A file without an end frame is unfinished, not damaged. */
function checkFetched(file: ReadFile): Finding | null {
  const hasEnd = hasEndFrame(file);
  let checksum = 0;
  for (let at = 0; at < file.size;) {
    const body = frameAt(file, at);
    const end = at + FRAME_HEADER_BYTES + (body?.length ?? 0);
    if (body === null) {
      if (!hasEnd && !hasIntactFrameAfter(file, at)) return { type: 'unfinished' };
      return damage(file, at, 'a frame of what was fetched is not intact');
    }
    if ((at === 0) !== (body[0] === FrameKind.Head)) return damage(file, at, 'a frame is not in its place');
    if (body[0] === FrameKind.End) {
      const isRight = body.length === END_BODY_BYTES && readUint32(body, 1) === checksum;
      if (!isRight) return damage(file, at, 'the checksum of all frames does not match');
      return end === file.size ? null : damage(file, end, 'there are bytes after its end');
    }
    checksum = crc32(body, checksum);
    at = end;
  }
  return { type: 'unfinished' };
}

function hasEndFrame(file: ReadFile): boolean {
  const at = file.size - FRAME_HEADER_BYTES - END_BODY_BYTES;
  const body = at < 0 ? null : frameAt(file, at);
  return body !== null && body.length === END_BODY_BYTES && body[0] === FrameKind.End;
}

/** Whether an intact frame follows the damaged one at `at`. If so, the damage is not a torn tail. */
function hasIntactFrameAfter(file: ReadFile, at: number): boolean {
  if (at + FRAME_HEADER_BYTES > file.size) return false;
  const next = at + FRAME_HEADER_BYTES + readUint32(readDespiteBadSectors(file, at, FRAME_HEADER_BYTES), 0);
  return frameAt(file, next) !== null;
}

/** Returns a copy of the frame's body, or null if the frame is damaged. */
function frameAt(file: ReadFile, at: number): Uint8Array | null {
  if (at + FRAME_HEADER_BYTES > file.size) return null;
  const header = readDespiteBadSectors(file, at, FRAME_HEADER_BYTES);
  const length = readUint32(header, 0);
  if (length === 0 || at + FRAME_HEADER_BYTES + length > file.size) return null;
  const body = readDespiteBadSectors(file, at + FRAME_HEADER_BYTES, length);
  return crc32(body) >>> 0 === readUint32(header, 4) ? body : null;
}

function readSmall(file: ReadFile): Uint8Array | null {
  return file.size > SMALL_BYTES_MAX ? null : readDespiteBadSectors(file, 0, file.size);
}

function damage(file: ReadFile, offset: number, what: string): Finding {
  return { type: 'damage', error: new CorruptionError(file.path, offset, what) };
}
