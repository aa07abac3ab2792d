/** The input of the offline tools: a directory, an archive, or an archive on standard input (`-`). */
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { withoutSlash } from '../directory/paths.ts';
import { withScratch } from './scratch.ts';

export const ARCHIVE = /\.(tar|tar\.gz|tgz)$/i;
const GZIP_MAGIC = '\x1f\x8b\x08';
/** Matches the octal checksum and the `ustar` magic. The magic alone could be part of a stored value. */
const TAR_HEADER = /^.{148}[ 0-7]{6}.{103}ustar/s;
const HEAD_BYTES = 512;

export interface Input {
  readonly directory: string;
  /** Replaces the path of an unpacked archive by the archive's name, in a text for the user. */
  readonly named: (text: string) => string;
  /** Why the archive was only partly unpacked. Always null unless `onDamage` is `go-on`. */
  readonly damage: string | null;
}

export interface InputOptions {
  /** An archive is unpacked near this directory, which the command is about to write. Default: under `TMPDIR`. */
  readonly target?: string;
  /** Unpacks only this file. */
  readonly member?: string;
  readonly onDamage?: 'throw' | 'go-on';
}

/** Recognises an archive by its name or its first bytes. A pipe always counts as an archive. */
export function isArchive(path: string): boolean {
  if (path === '-') return true;
  const stats = statOf(path);
  if (stats === null || stats.isDirectory()) return false;
  if (!stats.isFile() || ARCHIVE.test(path)) return true;
  const head = Buffer.alloc(HEAD_BYTES);
  const file = openSync(path, 'r');
  try {
    readSync(file, head);
  } finally {
    closeSync(file);
  }
  const text = head.toString('latin1');
  return text.startsWith(GZIP_MAGIC) || TAR_HEADER.test(text);
}

/** Splits `monday.tar/tables/CURRENT`; null when the path does not lead into an archive. */
export function splitMember(path: string): { archive: string; member: string } | null {
  let archive = path;
  while (statOf(archive) === null && dirname(archive) !== archive) archive = dirname(archive);
  if (archive === path || !isArchive(archive)) return null;
  return { archive, member: path.slice(archive.length).replaceAll('\\', '/').replace(/^\/+/, '') };
}

/**
 * Runs `use` on the directory, or on the unpacked archive.
 * @throws EnvelopeError `FORMAT`
 */
export async function withInput<T>(
  from: string,
  { target, member, onDamage = 'throw' }: InputOptions,
  use: (input: Input) => Promise<T>,
): Promise<T> {
  if (!isArchive(from)) return await use({ directory: from, named: (text) => text, damage: null });
  const { unpack } = await import('./archive.ts');
  return await withScratch(target === undefined ? tmpdir() : scratchParentFor(target), async (directory) => {
    const name = from === '-' ? 'standard input' : from;
    const named = (text: string): string => text.replaceAll(directory, () => name);
    const damage = await unpack(from, directory, member);
    try {
      if (damage !== null && onDamage === 'throw') throw damage;
      return await use({ directory, named, damage: damage?.message ?? null });
    } catch (error) {
      if (error instanceof Error) error.message = named(error.message);
      throw error;
    }
  });
}

/** Uses the target itself if it exists, because its parent may be read-only or on a smaller disk. */
export function scratchParentFor(target: string): string {
  return statOf(target)?.isDirectory() ? target : dirname(withoutSlash(target));
}

function statOf(path: string) {
  try {
    return statSync(path);
  } catch {
    // Opening the path later reports the cause.
    return null;
  }
}
