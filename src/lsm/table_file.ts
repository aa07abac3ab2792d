/**
 * A table's file, with retries for reads that fail with EIO. A persistent failure is a disk error, or counts as table damage
 * if the store can repair tables from another replica.
 */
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

  /** @throws DiskError, or CorruptionError if `unreadable` is `damage`. */
  static open(disk: Disk, path: string, unreadable: Unreadable): TableFile {
    try {
      return new TableFile(
        readWithRetries(() => disk.open(path, 'random')),
        unreadable,
      );
    } catch (error) {
      throw unreadable === 'damage' && isReadError(error) ? damageOf(path, 0, 'it cannot be opened') : error;
    }
  }

  private constructor(file: ReadFile, unreadable: Unreadable) {
    this.#file = file;
    this.#unreadable = unreadable;
    this.path = file.path;
    this.size = file.size;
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
    this.#file.close();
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
