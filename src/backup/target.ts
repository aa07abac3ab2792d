/**
 * The directory that a copy of a store comes to be in. It is made under another name, `NAME.partial`, made durable as a
 * whole, and only then given its own: whatever crashes, under the name there is nothing or all. What a crash has left of
 * an earlier attempt is removed by the next one.
 */
import { assert } from '../base/assert.ts';
import { DiskError, EnvelopeError } from '../base/errors.ts';
import { rarely } from '../base/rare.ts';
import type { Disk } from '../io/disk.ts';
import { DIRECTORIES, isDirectory, LIST, parentOf, storeFiles, withoutSlash } from './paths.ts';
import type { Steps } from './steps.ts';

type Leftovers = 'remove' | 'keep-tables';

export class Target {
  /** Where it is made. */
  readonly partial: string;
  readonly path: string;
  readonly #disk: Disk;
  #state: 'new' | 'begun' | 'named' | 'durable' = 'new';

  constructor(disk: Disk, path: string) {
    this.#disk = disk;
    this.path = withoutSlash(path);
    this.partial = `${this.path}.partial`;
  }

  /** @throws EnvelopeError `EXISTS` when there is something under the name already; DiskError */
  assertFree(): void {
    const { path } = this;
    if (path === '.')
      throw new EnvelopeError('EXISTS', 'a copy cannot replace the working directory: name a new one');
    if (!this.#disk.exists(path)) return;
    if (!isDirectory(this.#disk, path)) throw new EnvelopeError('EXISTS', `${path} is a file`);
    const [first] = this.#disk.list(path);
    if (first !== undefined) {
      throw new EnvelopeError('EXISTS', `${path} is not empty: ${first} is in it; name a new directory`);
    }
  }

  /**
   * Makes the directories.
   * @param earlier What becomes of the files of an earlier attempt.
   * @throws EnvelopeError `EXISTS`, DiskError
   */
  *begin(earlier: Leftovers = 'remove'): Steps<void> {
    this.assertFree();
    const disk = this.#disk;
    if (disk.exists(this.partial)) {
      rarely('what an earlier copy has left is removed');
      // It may have had the other name, see `discard`: no crash may bring that back with a part of the files.
      yield (done) => disk.syncDirectory(parentOf(this.path), done);
      this.#clear(earlier);
    }
    this.#state = 'begun';
    for (const name of DIRECTORIES) disk.makeDirectory(`${this.partial}/${name}`);
  }

  /** All files in it are whole and synced: makes their names durable, and then the directory itself. */
  *commit(): Steps<void> {
    assert(this.#state === 'begun', 'a copy is made before it is named', { path: this.path });
    const disk = this.#disk;
    for (const name of DIRECTORIES) {
      const directory = `${this.partial}/${name}`;
      yield (done) => disk.syncDirectory(directory, done);
    }
    yield (done) => disk.syncDirectory(this.partial, done);
    disk.renameDirectory(this.partial, this.path);
    this.#state = 'named';
    try {
      yield (done) =>
        disk.syncDirectory(parentOf(this.path), (error) => {
          if (error === null) this.#state = 'durable';
          done(error);
        });
    } catch (error) {
      // A request to stop that comes with the end of the sync is too late: the copy is there.
      if (!this.#isDurable()) throw error;
    }
  }

  #isDurable(): boolean {
    return this.#state === 'durable';
  }

  /** Removes what was made, unless that is durable under its name. What cannot be removed the next attempt removes. */
  discard(): void {
    if (this.#state === 'new' || this.#state === 'durable') return;
    try {
      if (this.#state === 'named') {
        // Nobody knows which name a crash would leave it: so it must stay whole for now.
        this.#disk.renameDirectory(this.path, this.partial);
        return;
      }
      this.#clear('remove');
      for (const name of DIRECTORIES) this.#disk.removeDirectory(`${this.partial}/${name}`);
      // Unless somebody has it locked; then it is theirs to remove.
      if (this.#disk.list(this.partial).length === 0) this.#disk.removeDirectory(this.partial);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
    }
  }

  /** @throws EnvelopeError `EXISTS` when there is something else than such a copy in it: it is not ours to remove. */
  #clear(leftovers: Leftovers): void {
    const { files, unknown } = storeFiles(this.#disk, this.partial);
    if (unknown.length > 0) {
      const what = `${unknown[0]} is in it, which no copy of a store has left there`;
      throw new EnvelopeError('EXISTS', `${this.partial} is in the way: ${what}`);
    }
    const passing = DIRECTORIES.flatMap((name) => {
      const directory = `${this.partial}/${name}`;
      if (!this.#disk.exists(directory)) return [];
      return this.#disk.list(directory).map((inner) => `${name}/${inner}`);
    });
    const list = this.#disk.exists(`${this.partial}/${LIST}`) ? [LIST] : [];
    for (const name of new Set([...files, ...passing, ...list]))
      if (leftovers === 'remove' || !/^tables\/table-\d+$/.test(name))
        this.#disk.remove(`${this.partial}/${name}`);
  }
}
