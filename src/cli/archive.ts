/** A backup as one tar file, or on a standard stream (`-`). */
import { createReadStream, createWriteStream, mkdirSync, renameSync } from 'node:fs';
import { dirname } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { create, extract } from 'tar';
import { DIRECTORIES, LIST, storeFiles } from '../backup/paths.ts';
import { EnvelopeError, toError } from '../base/errors.ts';
import { syncDirectoryNow } from '../io/node/directory_names.ts';
import { offlineDisk } from './store_directory.ts';

/** A file is durable when it has its name. */
export async function pack(directory: string, to: string): Promise<void> {
  // The list comes first, so an archive that is cut short always tells what it lacks.
  const names = [LIST, ...storeFiles(offlineDisk(), directory).files];
  const archive = create({ cwd: directory, portable: true, strict: true, gzip: /gz$/i.test(to) }, names);
  if (to === '-') return await pipeline(archive, process.stdout);
  await pipeline(archive, createWriteStream(`${directory}.tar`, { flush: true }));
  renameSync(`${directory}.tar`, to);
  syncDirectoryNow(dirname(to));
}

/** Takes plain files only. @throws EnvelopeError `FORMAT` */
export async function unpack(from: string, directory: string): Promise<void> {
  for (const name of DIRECTORIES) mkdirSync(`${directory}/${name}`);
  try {
    const files = extract({
      cwd: directory,
      sync: true,
      strict: true,
      preserveOwner: false,
      filter: (_path, entry) => 'type' in entry && entry.type === 'File',
    });
    for await (const piece of from === '-' ? process.stdin : createReadStream(from)) files.write(piece);
    files.end();
    if (!offlineDisk().exists(`${directory}/${LIST}`))
      throw new Error(`it has no file ${LIST} at its top; unpack it, and name the directory that has one`);
  } catch (error) {
    throw new EnvelopeError(
      'FORMAT',
      `${from === '-' ? 'standard input' : from} cannot be unpacked as a backup: ${toError(error).message}`,
    );
  }
}
