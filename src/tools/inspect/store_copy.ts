/**
 * Copies a stopped store file by file, for backups and restores. The copy is checked with `verify`, and against the backup's
 * file list if there is one.
 */

import { CorruptionError, EnvelopeError } from '../../base/errors.ts';
import { type CopiedFile, copyFile } from '../../directory/file_copy.ts';
import { type FileList, readList, writeList } from '../../directory/file_list.ts';
import { parentOf, SHARDS_FILE, shardOfPath, storeFiles } from '../../directory/paths.ts';
import type { Target } from '../../directory/target.ts';
import type { Compression } from '../../io/compression.ts';
import type { Disk } from '../../io/disk.ts';
import type { Steps } from '../../io/steps.ts';
import { sizeOf } from './read_around.ts';
import { isStore, verify } from './verify.ts';

export interface StoreCopyOptions {
  /** `backup` writes a file list into the copy. `restore` checks the files against the source's list, if it has one. */
  readonly purpose: 'backup' | 'restore';
  /** Codecs for reading compressed blocks. For an unknown codec only block checksums are verified, not records. */
  readonly compressions: readonly Compression[];
  /** Reports bytes copied or checked so far, and their total. */
  readonly onProgress: (what: 'copying' | 'checking', bytes: number, of: number) => void;
  /** Selects the shards to copy. Default: all. A backup of a running cluster's shards is only restored with it. */
  readonly hasShard?: (shard: number) => boolean;
  /** May modify the copy after it is checked and before it is renamed into place. */
  readonly finish?: () => Steps<void>;
}

export interface StoreCopy {
  readonly files: number;
  readonly bytes: number;
  readonly tables: number;
  readonly logRecords: number;
  /** Whether the source had a file list. */
  readonly hasList: boolean;
  /** Whether the source has vote files. */
  readonly isNode: boolean;
  /** Files that do not belong to a store, and were not copied. */
  readonly unknown: readonly string[];
}

/**
 * Copies the store into a temporary directory and renames it into place. On an error nothing is left behind.
 * @throws EnvelopeError `USAGE`, `EXISTS`; CorruptionError that names the damaged source file; DiskError
 */
export function* copyStore(
  disk: Disk,
  directory: string,
  target: Target,
  options: StoreCopyOptions,
): Steps<StoreCopy> {
  if (!isStore(disk, directory)) throw new EnvelopeError('USAGE', `${directory} holds no store`);
  if (
    options.purpose === 'restore' &&
    options.hasShard === undefined &&
    disk.exists(`${directory}/${SHARDS_FILE}`)
  ) {
    const advice = 'restore it with --peers or --as server';
    throw new EnvelopeError(
      'USAGE',
      `${directory} has shards, which an embedded store cannot have: ${advice}`,
    );
  }
  try {
    yield* target.begin();
    const copy = yield* fill(disk, directory, target, options);
    if (options.finish !== undefined) yield* options.finish();
    yield* target.commit();
    return copy;
  } catch (error) {
    yield* target.discard();
    throw error;
  }
}

function* fill(
  disk: Disk,
  directory: string,
  target: Target,
  { purpose, compressions, onProgress, hasShard = () => true }: StoreCopyOptions,
): Steps<StoreCopy> {
  const { files: all, unknown } = storeFiles(disk, directory);
  const known = purpose === 'restore' ? readList(disk, directory) : null;
  if (known !== null) assertNames(known, all, directory);
  const files = all.filter((name) => {
    const shard = shardOfPath(name);
    return shard === null || hasShard(shard);
  });
  const totalBytes = files.reduce((sum, name) => sum + sizeOf(disk, `${directory}/${name}`), 0);
  const list = new Map<string, CopiedFile>();
  let bytes = 0;
  for (const name of files) {
    const path = `${directory}/${name}`;
    if (shardOfPath(name) !== null) disk.makeDirectory(parentOf(`${target.partial}/${name}`));
    const copied = yield* copyFile(disk, path, `${target.partial}/${name}`, (more) => {
      bytes += more;
      onProgress('copying', bytes, totalBytes);
    });
    const expected = known?.get(name);
    if (expected !== undefined && !isSame(expected, copied)) {
      throw new CorruptionError(path, 0, 'it is not what was backed up');
    }
    list.set(name, copied);
  }
  // Verify the copy rather than the source, since the copy is what will be used.
  const found = verify(disk, target.partial, {
    compressions,
    onProgress: (checked, of) => onProgress('checking', checked, of),
  });
  const [damage] = found.damage;
  if (damage !== undefined) {
    const path = `${directory}${damage.path.slice(target.partial.length)}`;
    const others = found.damage.length === 1 ? '' : `; ${found.damage.length} places are damaged in all`;
    throw new CorruptionError(path, damage.offset, `${damage.what}${others}`);
  }
  if (purpose === 'backup') yield* writeList(disk, target.partial, list);
  return {
    files: files.length,
    bytes: totalBytes,
    tables: found.tables,
    logRecords: found.logRecords,
    hasList: known !== null,
    isNode: files.includes('vote-a') || files.includes('vote-b'),
    unknown,
  };
}

/** @throws CorruptionError */
function assertNames(list: FileList, files: readonly string[], directory: string): void {
  const there = new Set(files);
  for (const name of list.keys()) {
    if (!there.has(name))
      throw new CorruptionError(`${directory}/${name}`, 0, 'a file of the backup is missing');
  }
  for (const name of files) {
    if (list.has(name)) continue;
    const what = 'it is not in the list of the backup: somebody has opened the backup, or added to it';
    throw new CorruptionError(`${directory}/${name}`, 0, what);
  }
}

function isSame(a: CopiedFile, b: CopiedFile): boolean {
  return a.bytes === b.bytes && a.checksum === b.checksum;
}
