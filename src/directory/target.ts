/**
 * The directory that receives a copy of a store. After any crash it holds either the whole copy or nothing that opens as a
 * store. The next attempt removes the leftovers.
 *
 * - A new directory is built as `NAME.partial`, synced, and then renamed.
 * - An existing directory is filled in place, because it may be a mount point or a symbolic link, its parent may be
 *   read-only, and its owner and mode must stay. It contains the `INCOMPLETE` marker until the last file is durable.
 */
import { assert } from '../base/assert.ts';
import { DiskError, EnvelopeError } from '../base/errors.ts';
import { rarely } from '../base/rare.ts';
import type { Disk } from '../io/disk.ts';
import type { Steps } from '../io/steps.ts';
import {
  DIRECTORIES,
  INCOMPLETE,
  isDirectory,
  isSystemEntry,
  LIST,
  parentOf,
  removeTree,
  shardDirectory,
  shardsWithDirectory,
  storeFiles,
  withoutSlash,
} from './paths.ts';

type Leftovers = 'remove' | 'keep-tables';

/** The directory's lock, and the marker's temporary file. */
const BOOKKEEPING = new RegExp(`^(LOCK(\\..*)?|${INCOMPLETE}\\.new)$`);

export class Target {
  readonly path: string;
  readonly #disk: Disk;
  readonly #marker: string;
  #isInPlace: boolean | null = null;
  /** In the state `named`, the copy already looks complete to other processes, but a crash may still undo that. */
  #state: 'new' | 'begun' | 'named' | 'durable' = 'new';

  constructor(disk: Disk, path: string) {
    this.#disk = disk;
    this.path = withoutSlash(path);
    this.#marker = `${this.path}/${INCOMPLETE}`;
  }

  /** Whether the directory existed at the first call. @throws DiskError */
  get isInPlace(): boolean {
    this.#isInPlace ??= this.#disk.exists(this.path);
    return this.#isInPlace;
  }

  /** Where the files are written. @throws DiskError */
  get partial(): string {
    return this.isInPlace ? this.path : `${this.path}.partial`;
  }

  /** @throws EnvelopeError `EXISTS` if the path holds anything but an unfinished copy; DiskError */
  assertFree(): void {
    const { path } = this;
    const disk = this.#disk;
    if (!disk.exists(path)) return;
    if (!isDirectory(disk, path)) throw new EnvelopeError('EXISTS', `${path} is a file`);
    const names = disk.exists(this.#marker)
      ? storeFiles(disk, path).unknown
      : // `log` and `tables` may be mount points or links themselves.
        disk.list(path).flatMap((name) => {
          const isPart = DIRECTORIES.some((part) => part === name) && isDirectory(disk, `${path}/${name}`);
          return isPart ? disk.list(`${path}/${name}`).map((inner) => `${name}/${inner}`) : [name];
        });
    const first = names.find(isInTheWay);
    if (first !== undefined) {
      throw new EnvelopeError('EXISTS', `${path} is not empty: ${first} is in it; name a new directory`);
    }
  }

  /** Creates the directories. @param earlier What to do with the files of an earlier attempt. @throws `EXISTS`, DiskError */
  *begin(earlier: Leftovers = 'remove'): Steps<void> {
    this.assertFree();
    const disk = this.#disk;
    if (this.isInPlace) {
      yield* this.#mark();
      this.#clear(earlier);
    } else if (disk.exists(this.partial)) {
      rarely('the leftovers of an earlier copy are removed');
      // `discard` may have renamed the copy back to `NAME.partial`. Sync that rename first, or a crash could restore the
      // final name with files missing.
      yield (done) => disk.syncDirectory(parentOf(this.path), done);
      this.#clear(earlier);
    }
    this.#state = 'begun';
    for (const name of DIRECTORIES) disk.makeDirectory(`${this.partial}/${name}`);
  }

  /** Writes the marker even if there is one: its sync may have failed. */
  *#mark(): Steps<void> {
    const disk = this.#disk;
    const draft = `${this.#marker}.new`;
    if (disk.exists(draft)) disk.remove(draft);
    disk.create(draft).close();
    disk.rename(draft, this.#marker);
    yield (done) =>
      disk.syncDirectory(this.path, (error) => {
        if (error === null) this.#state = 'begun';
        done(error);
      });
  }

  /** Publishes the copy, whose files must already be synced: syncs their directory entries, then the directory's own. */
  *commit(): Steps<void> {
    assert(this.#state === 'begun', 'a copy is begun before it is committed', { path: this.path });
    const disk = this.#disk;
    for (const name of DIRECTORIES) {
      const directory = `${this.partial}/${name}`;
      yield (done) => disk.syncDirectory(directory, done);
    }
    for (const shard of this.#shardDirectories()) {
      if (disk.exists(`${shard}/tables`)) yield (done) => disk.syncDirectory(`${shard}/tables`, done);
      yield (done) => disk.syncDirectory(shard, done);
    }
    yield (done) => disk.syncDirectory(this.partial, done);
    if (this.isInPlace) disk.remove(this.#marker);
    else disk.renameDirectory(this.partial, this.path);
    this.#state = 'named';
    yield* this.#syncDespiteStop(this.isInPlace ? this.path : parentOf(this.path));
    this.#state = 'durable';
  }

  /** Syncs a directory and ignores stop requests, because the copy is already complete or is being removed. */
  *#syncDespiteStop(directory: string): Steps<void> {
    const sync = { hasSucceeded: false };
    try {
      yield (done) =>
        this.#disk.syncDirectory(directory, (error) => {
          sync.hasSucceeded = error === null;
          done(error);
        });
    } catch (error) {
      if (!sync.hasSucceeded) throw error;
    }
  }

  /** Removes the copy unless it is already durable. The next attempt removes any leftovers. */
  *discard(): Steps<void> {
    if (this.#state === 'new' || this.#state === 'durable') return;
    try {
      if (this.isInPlace) yield* this.#discardInPlace();
      else this.#discardBeside();
    } catch (error) {
      // The caller reports the failure that led here.
      if (!(error instanceof EnvelopeError)) throw error;
    }
  }

  #discardBeside(): void {
    if (this.#state === 'named') {
      // A crash could leave either name, so the files must stay complete for now.
      this.#disk.renameDirectory(this.path, this.partial);
      return;
    }
    this.#clear('remove');
    for (const name of DIRECTORIES) this.#disk.removeDirectory(`${this.partial}/${name}`);
    // If a lock file remains, its holder removes the directory.
    if (this.#disk.list(this.partial).length === 0) this.#disk.removeDirectory(this.partial);
  }

  /** Removes the marker last, after the removal of all other files is durable. */
  *#discardInPlace(): Steps<void> {
    const disk = this.#disk;
    if (this.#state === 'named') yield* this.#mark();
    this.#clear('remove');
    for (const name of DIRECTORIES) {
      const directory = `${this.path}/${name}`;
      if (!disk.exists(directory)) continue;
      yield* this.#syncDespiteStop(directory);
      try {
        disk.removeDirectory(directory);
      } catch (error) {
        // A mount point or a symbolic link cannot be removed, so leave it.
        if (!(error instanceof DiskError)) throw error;
      }
    }
    yield* this.#syncDespiteStop(this.path);
    disk.remove(this.#marker);
  }

  /** Removes an earlier attempt's files. @throws EnvelopeError `EXISTS` if the directory contains foreign files. */
  #clear(leftovers: Leftovers): void {
    const { files, unknown } = storeFiles(this.#disk, this.partial);
    const foreign = unknown.find(isInTheWay);
    if (foreign !== undefined) {
      const what = `${foreign} is in it, which no copy of a store has left there`;
      throw new EnvelopeError('EXISTS', `${this.partial} is in the way: ${what}`);
    }
    const passing = DIRECTORIES.flatMap((name) => {
      const directory = `${this.partial}/${name}`;
      if (!this.#disk.exists(directory)) return [];
      return this.#disk
        .list(directory)
        .filter((inner) => !isSystemEntry(inner))
        .map((inner) => `${name}/${inner}`);
    });
    const list = this.#disk.exists(`${this.partial}/${LIST}`) ? [LIST] : [];
    for (const name of new Set([...files, ...passing, ...list]))
      if (leftovers === 'remove' || !/^(shard-\d+\/)?tables\/table-\d+$/.test(name))
        this.#disk.remove(`${this.partial}/${name}`);
    if (leftovers === 'remove') for (const shard of this.#shardDirectories()) removeTree(this.#disk, shard);
  }

  #shardDirectories(): string[] {
    return shardsWithDirectory(this.#disk, this.partial).map((shard) => shardDirectory(this.partial, shard));
  }
}

/** @param path Relative to the target. */
function isInTheWay(path: string): boolean {
  return !BOOKKEEPING.test(path) && !isSystemEntry(path.slice(path.lastIndexOf('/') + 1));
}
