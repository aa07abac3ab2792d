/** The real `SharedFile`. It appends on Node's thread pool, so that the caller can make the next bytes meanwhile. */
import {
  type BigIntStats,
  fdatasync,
  fstatSync,
  ftruncateSync,
  openSync,
  statSync,
  write,
  writeSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { EnvelopeError } from '../../base/errors.ts';
import type { Disk } from '../disk.ts';
import type { SharedFile } from '../shared_file.ts';
import type { Done } from './append_file.ts';
import { closeQuietly, readRange } from './descriptor.ts';
import { attempt, toDiskError } from './disk_error.ts';
import { tryFlock } from './flock.ts';

export class NodeSharedFile implements SharedFile {
  readonly path: string;
  readonly #disk: Disk;
  readonly #fd: number;
  readonly #opened: BigIntStats;

  /**
   * Creates the file for its owner alone, unless it exists, and locks it.
   * @throws EnvelopeError `USAGE`, `LOCKED`; DiskError
   */
  constructor(path: string, disk: Disk) {
    if (attempt('open', path, () => statSync(path, { throwIfNoEntry: false }))?.isFile() === false)
      throw new EnvelopeError('USAGE', `${path} is no regular file: name one, or use standard output`);
    this.path = path;
    this.#disk = disk;
    this.#fd = attempt('open', path, () => openSync(path, 'a+', 0o600));
    try {
      if (tryFlock(this.#fd) === 'busy')
        throw new EnvelopeError('LOCKED', `another process writes to ${path}`);
      this.#opened = attempt('open', path, () => fstatSync(this.#fd, { bigint: true }));
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** A device may get another number when the machine restarts. */
  get id(): string {
    return String(this.#opened.ino);
  }

  isNamed(): boolean {
    const { path } = this;
    const named = attempt('exists', path, () => statSync(path, { bigint: true, throwIfNoEntry: false }));
    return named !== undefined && this.#isThis(named);
  }

  #isThis({ dev, ino }: BigIntStats): boolean {
    return dev === this.#opened.dev && ino === this.#opened.ino;
  }

  size(): number {
    return attempt('view', this.path, () => fstatSync(this.#fd)).size;
  }

  read(offset: number, length: number): Uint8Array {
    return readRange(this.path, this.#fd, offset, length);
  }

  append(bytes: Uint8Array, done: Done): void {
    write(this.#fd, bytes, (error, written) => {
      if (error !== null) done(toDiskError('append', this.path, error));
      else if (written < bytes.length) this.append(bytes.subarray(written), done);
      else done(null);
    });
  }

  rewrite(offset: number, bytes: Uint8Array): void {
    // Linux appends whatever is written to the other descriptor.
    const fd = attempt('open', this.path, () => openSync(this.path, 'r+'));
    try {
      attempt('append', this.path, () => {
        if (!this.#isThis(fstatSync(fd, { bigint: true }))) return;
        for (let done = 0; done < bytes.length;) done += writeSync(fd, bytes, done, undefined, offset + done);
      });
    } finally {
      closeQuietly(fd);
    }
  }

  sync(done: Done): void {
    fdatasync(this.#fd, (error) => done(error && toDiskError('sync', this.path, error)));
  }

  syncName(done: Done): void {
    this.#disk.syncDirectory(dirname(this.path), done);
  }

  truncate(size: number): void {
    attempt('truncate', this.path, () => ftruncateSync(this.#fd, size));
  }

  close(): void {
    closeQuietly(this.#fd);
  }
}
