/** Packs and unpacks a backup as one tar file, or on a standard stream (`-`). */
import { createReadStream, createWriteStream, existsSync, mkdirSync, renameSync } from 'node:fs';
import { dirname, posix } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { create, extract } from 'tar';
import { EnvelopeError, toError } from '../base/errors.ts';
import { DIRECTORIES, LIST, storeFiles } from '../directory/paths.ts';
import { syncDirectoryNow } from '../io/node/directory_names.ts';
import { offlineDisk } from './store_directory.ts';

const { normalize } = posix;

/** The archive gets its final name only after it is durable. */
export async function pack(directory: string, to: string): Promise<void> {
  // The file list comes first, so a truncated archive always shows which files are missing.
  const names = [LIST, ...storeFiles(offlineDisk(), directory).files];
  const archive = create({ cwd: directory, portable: true, strict: true, gzip: /gz$/i.test(to) }, names);
  if (to === '-') return await pipeline(archive, process.stdout);
  await pipeline(archive, createWriteStream(`${directory}.tar`, { flush: true }));
  renameSync(`${directory}.tar`, to);
  syncDirectoryNow(dirname(to));
}

/**
 * Unpacks regular files only.
 * @param member Unpacks only this file and the file list.
 * @returns why the archive ended early, or null. The files before that point are unpacked.
 * @throws EnvelopeError `FORMAT` if the archive is not a backup, or a file cannot be written.
 */
export async function unpack(from: string, directory: string, member?: string): Promise<Error | null> {
  const failure = (why: string): Error =>
    new EnvelopeError(
      'FORMAT',
      `${from === '-' ? 'standard input' : from} cannot be unpacked as a backup: ${why}`,
    );
  const hasList = (): boolean => existsSync(`${directory}/${LIST}`);
  for (const name of DIRECTORIES) mkdirSync(`${directory}/${name}`, { recursive: true });
  try {
    await extract({
      input: from === '-' ? process.stdin : createReadStream(from),
      cwd: directory,
      strict: true,
      preserveOwner: false,
      // Zero-filled values and the preallocated end of a log can compress by any factor.
      maxDecompressionRatio: Number.POSITIVE_INFINITY,
      filter: (path, entry) =>
        entry.type === 'File' && [LIST, member ?? normalize(path)].includes(normalize(path)),
    });
  } catch (error) {
    const { message, syscall, code } = toError(error) as NodeJS.ErrnoException;
    if (code === 'ENOSPC' || code === 'EDQUOT')
      throw failure(`${message}: it needs room in ${dirname(dirname(directory))}`);
    if (!hasList() || (syscall !== undefined && syscall !== 'read')) throw failure(message);
    return failure(message);
  }
  if (hasList()) return null;
  throw failure(`it has no file ${LIST} at its top; unpack it, and name the directory that has one`);
}
