/** Reads the arguments of `node:fs`, and builds its results and errors, as Node does. */
import fs from 'node:fs';
import { fileURLToPath } from 'node:url';
import { getSystemErrorMap, inspect } from 'node:util';
import type { DiskSpace } from '../../../src/io/disk.ts';
import { unwatched } from '../guard.ts';
import { DiskError, type Inode } from '../overlay_disk.ts';

export type Device = 'stdout' | 'stderr' | 'null';

/** What a descriptor refers to. */
export interface OpenFile {
  readonly inode: Inode;
  readonly flags: number;
  readonly device?: Device;
  position: number;
}

export interface FileOptions {
  readonly encoding?: BufferEncoding | 'buffer' | null;
  readonly flag?: unknown;
  readonly mode?: unknown;
  readonly flush?: boolean;
  readonly recursive?: boolean;
  readonly force?: boolean;
  readonly bigint?: boolean;
  readonly throwIfNoEntry?: boolean;
  readonly withFileTypes?: boolean;
  readonly signal?: AbortSignal;
}

const { O_APPEND, O_CREAT, O_EXCL, O_RDONLY, O_RDWR, O_SYNC, O_TRUNC, O_WRONLY } = fs.constants;
const FLAGS: Readonly<Record<string, number>> = {
  r: O_RDONLY,
  w: O_CREAT | O_TRUNC,
  a: O_CREAT | O_APPEND,
  x: O_EXCL,
  s: O_SYNC,
};
/** The numbers of libuv. */
const ENTRY_TYPES = { other: 0, file: 1, directory: 2, link: 3 };
const BLOCK_BYTES = 4096;
const EXT4 = 0xef53;

export function invalid(name: string, value: unknown, code = 'ERR_INVALID_ARG_TYPE'): Error {
  const Class = code === 'ERR_OUT_OF_RANGE' ? RangeError : TypeError;
  return Object.assign(new Class(`The "${name}" argument is invalid. Received ${inspect(value)}`), { code });
}

export function pathOf(given: unknown): string {
  if (given instanceof URL) return fileURLToPath(given);
  if (typeof given !== 'string' && !(given instanceof Uint8Array)) throw invalid('path', given);
  const path = typeof given === 'string' ? given : Buffer.from(given).toString();
  if (path.includes('\0')) throw invalid('path', given, 'ERR_INVALID_ARG_VALUE');
  return path;
}

export function optionsOf(given: unknown): FileOptions {
  const options = (typeof given === 'string' ? { encoding: given } : (given ?? {})) as FileOptions;
  if (options.signal?.aborted)
    throw Object.assign(new Error('The operation was aborted', { cause: options.signal.reason }), {
      name: 'AbortError',
      code: 'ABORT_ERR',
    });
  return options;
}

export function flagsOf(given: unknown): number {
  if (typeof given === 'number') return given;
  const text = String(given ?? 'r');
  if (!/^([rwa]|[wa]x|x[wa]|[ra]s|s[ra])\+?$/.test(text))
    throw invalid('flags', given, 'ERR_INVALID_ARG_VALUE');
  const writing = text.includes('r') ? 0 : O_WRONLY;
  return [...text].reduce(
    (flags, letter) => flags | (FLAGS[letter] ?? 0),
    text.endsWith('+') ? O_RDWR : writing,
  );
}

export function modeOf(given: unknown, fallback?: number): number {
  const mode = typeof given === 'string' ? Number.parseInt(given, 8) : (given ?? fallback);
  if (!Number.isInteger(mode)) throw invalid('mode', given);
  return mode as number;
}

/** Null stands for the descriptor's own position. */
export function positionOf(given: unknown): number | null {
  if ((typeof given !== 'number' && typeof given !== 'bigint') || given < 0) return null;
  if (!Number.isSafeInteger(Number(given))) throw invalid('position', given, 'ERR_OUT_OF_RANGE');
  return Number(given);
}

/** A number counts seconds. */
export function timeMsOf(given: unknown): number {
  const ms = given instanceof Date ? given.getTime() : 1000 * Number(given);
  if (!Number.isFinite(ms)) throw invalid('time', given);
  return ms;
}

/** Of a buffer, without a copy. */
export function viewOf(given: unknown): Buffer {
  if (!ArrayBuffer.isView(given)) throw invalid('buffer', given);
  return Buffer.from(given.buffer, given.byteOffset, given.byteLength);
}

export function bytesOf(data: unknown, encoding?: unknown): Buffer {
  return typeof data === 'string' ? Buffer.from(data, (encoding ?? 'utf8') as BufferEncoding) : viewOf(data);
}

/** The part of a buffer and the position that `read` or `write` names, in a list or in an object. */
export function rangeOf(buffer: unknown, [first, ...rest]: readonly unknown[]): [Buffer, number | null] {
  const whole = viewOf(buffer);
  const { offset, length, position } =
    typeof first === 'object' && first !== null
      ? (first as Record<string, unknown>)
      : { offset: first, length: rest[0], position: rest[1] };
  const start = Number(offset ?? 0);
  const end = typeof length === 'number' ? start + length : whole.length;
  if (!(start >= 0 && start <= end && end <= whole.length))
    throw invalid('length', length, 'ERR_OUT_OF_RANGE');
  return [whole.subarray(start, end), positionOf(position)];
}

export function nameAs({ encoding }: FileOptions, name: string): string | Buffer {
  return encoding === 'buffer' ? Buffer.from(name) : Buffer.from(name).toString(encoding ?? 'utf8');
}

export function direntOf(name: string | Buffer, { kind }: Inode, parentPath: string): fs.Dirent {
  return Reflect.construct(fs.Dirent, [name, ENTRY_TYPES[kind], parentPath]);
}

/** Node has no public constructor, so this changes the stats of a real file. */
export function statsOf(inode: Inode, { bigint = false }: FileOptions = {}): fs.Stats {
  const { real, content, attributes, kind, target, links } = inode;
  const stats = unwatched(() => fs.lstatSync(real ?? process.execPath, { bigint })) as fs.Stats;
  // Reading a real file changes its time of access, which the next run would see.
  const numbers: Record<string, number> = { atimeMs: Number(stats.mtimeMs), ...attributes };
  if (real === null || content !== null) {
    const size = content?.size ?? (kind === 'link' ? Buffer.byteLength(target) : BLOCK_BYTES);
    const blocks = 8 * Math.ceil(size / BLOCK_BYTES);
    Object.assign(numbers, { size, blocks, blksize: BLOCK_BYTES, rdev: 0, nlink: links });
  }
  const set = (name: string, value: unknown): unknown =>
    Object.defineProperty(stats, name, { value, enumerable: true, writable: true, configurable: true });
  for (const [name, value] of Object.entries(numbers)) {
    set(name, bigint ? BigInt(Math.floor(value)) : value);
    if (!name.endsWith('Ms')) continue;
    set(name.replace('Ms', ''), new Date(Math.round(value)));
    if (bigint) set(name.replace('Ms', 'Ns'), BigInt(Math.round(value * 1000)) * 1000n);
  }
  return stats;
}

export function statfsOf({ freeBytes, totalBytes }: DiskSpace, { bigint = false }: FileOptions): object {
  const [free, all] = [freeBytes, totalBytes].map((bytes) => Math.floor(bytes / BLOCK_BYTES));
  const sizes = { type: EXT4, bsize: BLOCK_BYTES, frsize: BLOCK_BYTES };
  const numbers = { ...sizes, blocks: all, bfree: free, bavail: free, files: all, ffree: all };
  return Object.fromEntries(Object.entries(numbers).map(([name, n]) => [name, bigint ? BigInt(n) : n]));
}

/** Runs a system call, and turns its `DiskError` into Node's error. */
export function attempt<Result>(syscall: string, paths: readonly string[], work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    const { code } = error;
    const [errno, [, text] = []] = [...getSystemErrorMap()].find(([, [name]]) => name === code) ?? [];
    const [path, dest] = paths;
    const message = `${code}: ${text}, ${syscall} ${paths.map((one) => `'${one}'`).join(' -> ')}`;
    throw Object.assign(
      new Error(message.trimEnd()),
      { errno, code, syscall },
      path !== undefined && { path },
      dest !== undefined && { dest },
    );
  }
}
