/**
 * An append-only file: `pwrite` at a tracked position, and `fdatasync` on the thread pool.
 *
 * Syncs of one file never overlap, and all requests made during a sync share the next one. This saves work, and safety needs
 * it: the kernel reports lost pages to only one `fdatasync`, so a concurrent one could report success for lost data.
 *
 * A failed sync is remembered, because the kernel may have marked the lost pages clean. Every later append, truncate and
 * sync fails with that error.
 */
import { fdatasync, ftruncateSync } from 'node:fs';
import { DiskError } from '../../base/errors.ts';
import type { AppendFile } from '../disk.ts';
import { closeQuietly, readRange, writeSome } from './descriptor.ts';
import { checkRange, closedError, toDiskError } from './disk_error.ts';
import { setImmediate } from './timers.ts';

export type Done = (error: DiskError | null) => void;

/** `fs.fdatasync`, or a test's replacement for it. */
export type SyncCall = (fd: number, done: (error: NodeJS.ErrnoException | null) => void) => void;

export class NodeAppendFile implements AppendFile {
  readonly path: string;
  readonly #fd: number;
  readonly #syncCall: SyncCall;
  #position: number;
  #size: number;
  #isClosed = false;
  /** The error of the first failed sync. */
  #failure: DiskError | null = null;
  /** The callbacks of the running sync, or null if none is running. */
  #answered: Done[] | null = null;
  /** The callbacks of the next sync. Empty unless a sync is running. */
  #waiting: Done[] = [];

  /** Takes over the descriptor, opened for reading and writing. `position` and `size` are in bytes. */
  constructor(path: string, fd: number, position: number, size: number, syncCall: SyncCall = fdatasync) {
    this.path = path;
    this.#fd = fd;
    this.#position = position;
    this.#size = size;
    this.#syncCall = syncCall;
  }

  get position(): number {
    return this.#position;
  }

  get size(): number {
    return this.#size;
  }

  append(bytes: Uint8Array): void {
    this.#check('append');
    let written = 0;
    try {
      while (written < bytes.length) {
        written += writeSome(this.#fd, bytes, written, this.#position + written);
      }
    } catch (error) {
      this.#size = Math.max(this.#size, this.#position + written);
      throw toDiskError('append', this.path, error);
    }
    this.#position += written;
    if (this.#position > this.#size) this.#size = this.#position;
  }

  sync(done: Done): void {
    if (this.#isClosed) throw closedError('sync', this.path);
    if (this.#failure !== null) {
      setImmediate(done, this.#failure);
      return;
    }
    this.#waiting.push(done);
    if (this.#answered === null) this.#startSync();
  }

  truncate(size: number): void {
    this.#check('truncate');
    // Node would treat a negative size as zero.
    if (!Number.isSafeInteger(size) || size < 0) {
      throw new DiskError('truncate', this.path, 'EINVAL', `${size} is not a size`);
    }
    try {
      ftruncateSync(this.#fd, size);
    } catch (error) {
      throw toDiskError('truncate', this.path, error);
    }
    this.#size = size;
    this.#position = Math.min(this.#position, size);
  }

  /** Returns a copy. The file may be truncated, and touching a truncated mapping kills the process with SIGBUS. */
  view(offset: number, length: number): Uint8Array {
    if (this.#isClosed) throw closedError('view', this.path);
    checkRange(this.path, offset, length, this.#size);
    return readRange(this.path, this.#fd, offset, length);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    // A running sync still needs the descriptor, whose number must not be reused before it ends.
    if (this.#answered === null) closeQuietly(this.#fd);
  }

  #startSync(): void {
    this.#answered = this.#waiting;
    this.#waiting = [];
    this.#syncCall(this.#fd, this.#onSynced);
  }

  readonly #onSynced = (error: NodeJS.ErrnoException | null): void => {
    let answered = this.#answered ?? [];
    this.#answered = null;
    if (error !== null) {
      this.#failure = toDiskError('sync', this.path, error);
      answered = answered.concat(this.#waiting);
      this.#waiting = [];
    }
    if (this.#waiting.length > 0) this.#startSync();
    else if (this.#isClosed) closeQuietly(this.#fd);
    for (const done of answered) done(this.#failure);
  };

  #check(operation: string): void {
    if (this.#isClosed) throw closedError(operation, this.path);
    if (this.#failure !== null) throw this.#failure;
  }
}
