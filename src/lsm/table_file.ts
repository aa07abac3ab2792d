/**
 * A table's file, with retries for reads that fail with EIO. A persistent failure is a disk error, or counts as table damage
 * if the store can repair tables from another replica.
 */
import { assert } from '../base/assert.ts';
import { CorruptionError } from '../base/errors.ts';
import { isReadError, readWithRetries } from '../base/read_error.ts';
import type { Disk, ReadFile } from '../io/disk.ts';

/** How to report a persistent read failure. */
export type Unreadable = 'error' | 'damage';

export class TableFile implements ReadFile {
  readonly path: string;
  readonly size: number;
  readonly #file: ReadFile;
  readonly #unreadable: Unreadable;
  /** A split lets two stores share `#file`. The last to close it releases it. */
  readonly #users: { count: number };
  #isOpen = true;

  /** @throws DiskError, or CorruptionError if `unreadable` is `damage`. */
  static open(disk: Disk, path: string, unreadable: Unreadable): TableFile {
    try {
      const file = readWithRetries(() => disk.open(path, 'random'));
      return new TableFile(path, file, { count: 0 }, unreadable);
    } catch (error) {
      throw unreadable === 'damage' && isReadError(error) ? damageOf(path, 0, 'it cannot be opened') : error;
    }
  }

  private constructor(path: string, file: ReadFile, users: { count: number }, unreadable: Unreadable) {
    this.#file = file;
    this.#users = users;
    this.#unreadable = unreadable;
    this.path = path;
    this.size = file.size;
    users.count++;
  }

  /** The same open file under the name of a hard link to it. */
  linkedAs(path: string): TableFile {
    assert(this.#isOpen, 'only an open table is shared', { path });
    return new TableFile(path, this.#file, this.#users, this.#unreadable);
  }

  get mapped(): Uint8Array | null {
    return this.#file.mapped;
  }

  view(offset: number, length: number): Uint8Array {
    try {
      return this.#file.view(offset, length);
    } catch (error) {
      if (!isReadError(error)) throw error;
    }
    return this.#viewAgain(offset, length);
  }

  close(): void {
    if (this.#isOpen && --this.#users.count === 0) this.#file.close();
    this.#isOpen = false;
  }

  #viewAgain(offset: number, length: number): Uint8Array {
    try {
      return readWithRetries(() => this.#file.view(offset, length));
    } catch (error) {
      if (this.#unreadable === 'error' || !isReadError(error)) throw error;
      throw damageOf(this.path, offset, `the disk does not give the ${length} bytes there`);
    }
  }
}

function damageOf(path: string, offset: number, what: string): CorruptionError {
  return new CorruptionError(path, offset, `${what}, however often it is asked (EIO)`);
}
