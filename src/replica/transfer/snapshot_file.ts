/**
 * The file that holds a fetched snapshot, as frames (`codec/frame.ts`): one with index and term, one per chunk of records,
 * and a final checksum over all of them, which exposes a missing frame.
 *
 * The file outlives the installation. After a crash between the store's switch and the log's reset, its first frame says
 * where the log must continue.
 */

import { CorruptionError } from '../../base/errors.ts';
import { compareBytes, concatBytes } from '../../codec/bytes.ts';
import { crc32, crc32Combine } from '../../codec/crc32.ts';
import { FRAME_HEADER_BYTES, writeFrameInParts } from '../../codec/frame.ts';
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../../codec/varint.ts';
import type { AppendFile, Disk, ReadFile } from '../../io/disk.ts';
import type { Index, Term } from '../../log/entry.ts';
import { type Cursor, RecordKind } from '../../lsm/record.ts';
import { RecordUnpacker } from './codec.ts';

export interface SnapshotIdentity {
  readonly index: Index;
  readonly term: Term;
}

/** The first byte of a frame's body. No body is empty, so the zeros of a lost write never parse as a frame. */
export const FrameKind = { Head: 1, Records: 2, End: 3 } as const;
const CHECKSUM_BYTES = 4;
const EMPTY = new Uint8Array(0);

/** Creates the file, replacing an existing one. @throws DiskError */
export class SnapshotFileWriter {
  readonly file: AppendFile;
  /** Running checksum of all frame bodies. */
  #checksum = 0;

  constructor(disk: Disk, path: string, { index, term }: SnapshotIdentity) {
    if (disk.exists(path)) disk.remove(path);
    this.file = disk.create(path);
    const head = new Uint8Array(2 * VARINT_BYTES_MAX);
    const end = writeVarint(head, writeVarint(head, 0, index), term);
    try {
      this.#append(FrameKind.Head, head.subarray(0, end));
    } catch (error) {
      this.file.close();
      throw error;
    }
  }

  append(records: Uint8Array): void {
    if (records.length > 0) this.#append(FrameKind.Records, records);
  }

  /** Writes the final frame, which marks the file as complete. */
  end(): void {
    const checksum = new Uint8Array(CHECKSUM_BYTES);
    new DataView(checksum.buffer).setUint32(0, this.#checksum, true);
    this.#append(FrameKind.End, checksum);
  }

  #append(kind: number, content: Uint8Array): void {
    // Chunks are large, so each is checksummed once and never copied.
    const [header, start] = writeFrameInParts([Uint8Array.of(kind), content]);
    const checksum = new DataView(header.buffer, header.byteOffset).getUint32(4, true);
    this.#checksum = crc32Combine(this.#checksum, checksum, 1 + content.length);
    this.file.append(concatBytes([header, start]));
    this.file.append(content);
  }
}

/** The snapshot's index and term, or null if the file is missing or incomplete. */
export function readSnapshotIdentity(disk: Disk, path: string): SnapshotIdentity | null {
  if (!disk.exists(path)) return null;
  const file = disk.open(path);
  try {
    const frames = new Frames(file);
    const head = frames.next();
    if (head === null || head[0] !== FrameKind.Head) return null;
    const reader = new VarintReader(head.subarray(1));
    const identity = { index: reader.read(), term: reader.read() };
    for (;;) {
      const body = frames.next();
      if (body === null) return null;
      if (body[0] === FrameKind.End) return identity;
    }
  } finally {
    file.close();
  }
}

/** Reads the frame bodies of a file in order. */
class Frames {
  readonly #file: ReadFile;
  #checksum = 0;
  at = 0;

  constructor(file: ReadFile) {
    this.#file = file;
  }

  /** A view of the next body. Null if the frame is damaged, or if the final checksum shows a missing frame. */
  next(): Uint8Array | null {
    const frame = frameAt(this.#file, this.at);
    if (frame === null) return null;
    const { body, checksum } = frame;
    if (body[0] === FrameKind.End && checksumIn(body) !== this.#checksum) return null;
    this.#checksum = crc32Combine(this.#checksum, checksum, body.length);
    this.at += FRAME_HEADER_BYTES + body.length;
    return body;
  }
}

/** A cursor over the records of a complete file. The caller must close it. */
export class SnapshotFileCursor implements Cursor {
  readonly kind = RecordKind.Put;
  readonly #file: ReadFile;
  #frames: Frames;
  #chunk: RecordUnpacker | null = null;

  constructor(disk: Disk, path: string) {
    this.#file = disk.open(path);
    this.#frames = new Frames(this.#file);
  }

  get isValid(): boolean {
    return this.#chunk !== null;
  }

  get key(): Uint8Array {
    return this.#chunk?.key ?? EMPTY;
  }

  get sequence(): Index {
    return this.#chunk?.sequence ?? 0;
  }

  get value(): Uint8Array {
    return this.#chunk?.value ?? EMPTY;
  }

  seekToFirst(): void {
    this.#frames = new Frames(this.#file);
    this.#nextFrame();
    this.#openChunk();
  }

  next(): void {
    if (this.#chunk?.next() !== true) this.#openChunk();
  }

  /** Linear in the number of records. Callers normally read the file from start to end. */
  seek(key: Uint8Array): void {
    this.seekToFirst();
    while (this.isValid && compareBytes(this.key, key) < 0) this.next();
  }

  close(): void {
    this.#file.close();
  }

  #openChunk(): void {
    const body = this.#nextFrame();
    // Copy the chunk, because a file view is valid only within one turn.
    this.#chunk = body[0] === FrameKind.End ? null : new RecordUnpacker(body.slice(1));
    this.#chunk?.next();
  }

  #nextFrame(): Uint8Array {
    const { at } = this.#frames;
    const body = this.#frames.next();
    if (body === null)
      throw new CorruptionError(this.#file.path, at, 'a part of a fetched snapshot is damaged');
    return body;
  }
}

/** The frame at an offset, with its body as a view; null when it is not intact. */
function frameAt(file: ReadFile, at: number): { body: Uint8Array; checksum: number } | null {
  if (at + FRAME_HEADER_BYTES > file.size) return null;
  const header = file.view(at, FRAME_HEADER_BYTES);
  const view = new DataView(header.buffer, header.byteOffset, header.byteLength);
  const length = view.getUint32(0, true);
  const checksum = view.getUint32(4, true);
  if (length === 0 || at + FRAME_HEADER_BYTES + length > file.size) return null;
  const body = file.view(at + FRAME_HEADER_BYTES, length);
  return crc32(body) === checksum ? { body, checksum } : null;
}

function checksumIn(end: Uint8Array): number | null {
  if (end.length !== 1 + CHECKSUM_BYTES) return null;
  return new DataView(end.buffer, end.byteOffset, end.byteLength).getUint32(1, true);
}
