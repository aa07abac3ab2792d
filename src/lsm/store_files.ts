/**
 * The files of a store, and how they are opened.
 *
 * `CURRENT` names the current manifest (`manifest-N`), and tables are named `table-N`. Each open writes and syncs a fresh
 * manifest with the whole state, then renames a new `CURRENT` over the old one. Only then does it remove unlisted files:
 * older manifests, and leftovers of interrupted flushes and compactions.
 */

import { CorruptionError, type Outcome, toError } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import { equalBytes, fromUtf8, utf8 } from '../codec/bytes.ts';
import { crc32 } from '../codec/crc32.ts';
import type { Disk } from '../io/disk.ts';
import { type ManifestState, ManifestWriter, readManifest } from './manifest.ts';

const CURRENT = 'CURRENT';
const NEW_CURRENT = 'CURRENT.new';
const EMPTY_STATE: ManifestState = { flushedIndex: 0, nextFile: 1, tables: [] };

export interface OpenedFiles {
  readonly state: ManifestState;
  readonly manifest: ManifestWriter;
}

export function tablePath(directory: string, number: number): string {
  return `${directory}/table-${number}`;
}

/** Reads the state, without changing anything. @throws CorruptionError, DiskError */
export function readState(disk: Disk, directory: string): ManifestState {
  const path = `${directory}/${CURRENT}`;
  if (!disk.exists(path)) {
    // `CURRENT` is written before the first table and before the manifest has any content.
    const witness = disk.list(directory).find((name) => provesStoreWasUsed(disk, directory, name));
    if (witness !== undefined) throw new CorruptionError(path, 0, `it is missing beside ${witness}`);
    return EMPTY_STATE;
  }
  const number = readCurrent(readWhole(disk, path), path);
  const manifestPath = `${directory}/manifest-${number}`;
  if (!disk.exists(manifestPath))
    throw new CorruptionError(manifestPath, 0, 'the current manifest is missing');
  return readManifest(readWhole(disk, manifestPath), manifestPath, number);
}

/** Room for one empty edit and its seal. */
const EMPTY_MANIFEST_BYTES_MAX = 32;

/** Whether this file proves that the store was used, as opposed to interrupted during its creation. */
function provesStoreWasUsed(disk: Disk, directory: string, name: string): boolean {
  if (name.startsWith('table-')) return true;
  const number = /^manifest-(\d+)$/.exec(name)?.[1];
  if (number === undefined) return false;
  const path = `${directory}/${name}`;
  const bytes = readWhole(disk, path);
  try {
    const { flushedIndex, tables } = readManifest(bytes, path, Number(number));
    return flushedIndex > 0 || tables.length > 0;
  } catch (error) {
    if (error instanceof CorruptionError) return bytes.length > EMPTY_MANIFEST_BYTES_MAX;
    throw error;
  }
}

/**
 * Makes a fresh manifest current, then removes unlisted files. A crash or error at any step leaves the old or the new
 * manifest, and both describe the same state.
 */
export function renewManifest(
  disk: Disk,
  directory: string,
  before: ManifestState,
  done: (outcome: Outcome<OpenedFiles>) => void,
): void {
  // Skips the numbers of all existing files, including those whose removal a crash has undone.
  const number = Math.max(before.nextFile, highestFile(disk.list(directory)) + 1);
  const state = { ...before, nextFile: number + 1 };
  const newCurrent = `${directory}/${NEW_CURRENT}`;
  let manifest: ManifestWriter | null = null;
  /**
   * Makes a callback that runs `step`, or reports the previous step's error. The callback returns false if either failed.
   */
  const then =
    (step: () => void) =>
    (error: Error | null): boolean => {
      try {
        if (error !== null) throw error;
        step();
        return true;
      } catch (thrown) {
        manifest?.close();
        done({ ok: false, error: toError(thrown) });
        return false;
      }
    };
  const writeManifest = (): void => {
    const { flushedIndex, nextFile, tables, mark = 0 } = state;
    manifest = new ManifestWriter(disk, disk.create(`${directory}/manifest-${number}`), number);
    manifest.append({ mark, flushedIndex, nextFile, added: tables, removed: [] }, then(writeCurrent));
  };
  const writeCurrent = (): void => {
    if (disk.exists(newCurrent)) disk.remove(newCurrent);
    const file = disk.create(newCurrent);
    try {
      file.append(encodeCurrent(number));
      // The manifest's name must be durable before `CURRENT` points at it.
      file.sync(then(() => disk.syncDirectory(directory, then(renameCurrent))));
    } finally {
      // Closing is safe: a sync that has already started still calls its callback.
      file.close();
    }
  };
  const renameCurrent = (): void => {
    disk.rename(newCurrent, `${directory}/${CURRENT}`);
    disk.syncDirectory(directory, (error) => {
      const isClean = then(() => removeOrphans(disk, directory, state, number))(error);
      // Call `done` outside `then`, which would catch its exceptions.
      if (isClean && manifest !== null) done({ ok: true, value: { state, manifest } });
    });
  };
  then(writeManifest)(null);
}

function removeOrphans(disk: Disk, directory: string, state: ManifestState, manifest: number): void {
  const known = new Set([
    CURRENT,
    `manifest-${manifest}`,
    ...state.tables.map(({ number }) => `table-${number}`),
  ]);
  for (const name of disk.list(directory)) {
    if (!known.has(name) && /^(table-|manifest-|CURRENT\.)/.test(name)) {
      if (name.startsWith('table-')) sometimes('a table that a crash left over is removed');
      disk.remove(`${directory}/${name}`);
    }
  }
}

function highestFile(names: readonly string[]): number {
  let highest = 0;
  for (const name of names) {
    const number = Number(/^(?:table|manifest)-(\d+)$/.exec(name)?.[1] ?? 0);
    highest = Math.max(highest, number);
  }
  return highest;
}

/** The manifest's name, a space, the CRC of the name in hexadecimal, LF. */
function encodeCurrent(manifest: number): Uint8Array {
  const name = `manifest-${manifest}`;
  return utf8(`${name} ${crc32(utf8(name)).toString(16).padStart(8, '0')}\n`);
}

/** Parses `CURRENT` and returns the manifest's number. @throws CorruptionError */
export function readCurrent(bytes: Uint8Array, path: string): number {
  const number = Number(/^manifest-(\d+) /.exec(fromUtf8(bytes))?.[1] ?? -1);
  if (number < 0 || !equalBytes(encodeCurrent(number), bytes)) {
    throw new CorruptionError(path, 0, 'it does not name a manifest');
  }
  return number;
}

function readWhole(disk: Disk, path: string): Uint8Array {
  const file = disk.open(path);
  try {
    return file.view(0, file.size).slice();
  } finally {
    file.close();
  }
}
