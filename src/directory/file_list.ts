/**
 * The `BACKUP` file, which lists a backup's files with their sizes and checksums. It exposes damage that the store's own
 * checksums miss, such as a missing last log segment.
 *
 * It is text. The first line is `envelopedb backup 1`. Then comes one line per file, sorted by name: hexadecimal CRC-32,
 * length and name, separated by spaces. The last line is `end` and the CRC-32 of all earlier lines, including their line
 * feeds.
 */

import { CorruptionError } from '../base/errors.ts';
import { equalBytes, fromUtf8, utf8 } from '../codec/bytes.ts';
import { crc32 } from '../codec/crc32.ts';
import type { Disk } from '../io/disk.ts';
import type { Steps } from '../io/steps.ts';
import { type CopiedFile, checksumOf } from './file_copy.ts';
import { LIST, storeFiles } from './paths.ts';
import { writeFile } from './write_file.ts';

const HEAD = 'envelopedb backup 1';

/** Keyed by path relative to the backup's directory. */
export type FileList = ReadonlyMap<string, CopiedFile>;

/** Checksums the store's files and writes their list. */
export function* listStore(disk: Disk, directory: string): Steps<void> {
  const list = new Map<string, CopiedFile>();
  for (const name of storeFiles(disk, directory).files)
    list.set(name, yield* checksumOf(disk, `${directory}/${name}`));
  yield* writeList(disk, directory, list);
}

export function writeList(disk: Disk, directory: string, files: FileList): Steps<void> {
  return writeFile(disk, `${directory}/${LIST}`, encodeList(files));
}

/** Returns null if the directory has no list. @throws CorruptionError, DiskError */
export function readList(disk: Disk, directory: string): FileList | null {
  const path = `${directory}/${LIST}`;
  if (!disk.exists(path)) return null;
  const file = disk.open(path);
  try {
    return decodeList(file.size === 0 ? new Uint8Array(0) : file.view(0, file.size), path);
  } finally {
    file.close();
  }
}

export function encodeList(files: FileList): Uint8Array {
  const names = [...files.keys()].sort();
  const lines = names.map((name) => {
    const { bytes = 0, checksum = 0 } = files.get(name) ?? {};
    return `${hex(checksum)} ${bytes} ${name}`;
  });
  const text = `${[HEAD, ...lines].join('\n')}\n`;
  return utf8(`${text}end ${hex(crc32(utf8(text)))}\n`);
}

/** @throws CorruptionError */
export function decodeList(bytes: Uint8Array, path: string): FileList {
  const files = new Map<string, CopiedFile>();
  for (const line of fromUtf8(bytes).split('\n')) {
    const [, checksum, length, name] = /^([0-9a-f]{8}) (\d{1,15}) ([\w./-]+)$/.exec(line) ?? [];
    if (name === undefined) continue;
    files.set(name, { bytes: Number(length), checksum: Number.parseInt(checksum, 16) });
  }
  // Validate by re-encoding: any difference is damage.
  if (!equalBytes(encodeList(files), bytes)) {
    throw new CorruptionError(path, 0, 'it is not the list of files of a backup');
  }
  return files;
}

function hex(checksum: number): string {
  return (checksum >>> 0).toString(16).padStart(8, '0');
}
