/**
 * Wraps the disk for one task of a process. A listener sees each operation first and may fail it. This lets a trial count
 * one task's operations and inject errors into that task alone.
 */
import { DiskError } from '../../../src/base/errors.ts';
import type { Clock } from '../../../src/io/clock.ts';
import type { Access, AppendFile, Disk, ReadFile } from '../../../src/io/disk.ts';

type Done = (error: DiskError | null) => void;

/** `bytes` is the amount read or written. If the listener throws a `DiskError`, the operation fails with it. */
export type OnOperation = (operation: keyof Disk | keyof AppendFile, path: string, bytes: number) => void;

export class TaskDisk implements Disk {
  /** Files that the task has open. */
  openFiles = 0;
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #tell: OnOperation;

  constructor(disk: Disk, clock: Clock, onOperation: OnOperation) {
    this.#disk = disk;
    this.#clock = clock;
    this.#tell = onOperation;
  }

  list(directory: string): string[] {
    this.#tell('list', directory, 0);
    return this.#disk.list(directory);
  }

  exists(path: string): boolean {
    this.#tell('exists', path, 0);
    return this.#disk.exists(path);
  }

  makeDirectory(path: string): void {
    this.#tell('makeDirectory', path, 0);
    this.#disk.makeDirectory(path);
  }

  open(path: string, access?: Access): ReadFile {
    this.#tell('open', path, 0);
    const file = this.#disk.open(path, access);
    const view = (offset: number, length: number): Uint8Array => {
      this.#tell('view', path, length);
      return file.view(offset, length);
    };
    return { path, size: file.size, mapped: null, view, close: this.#closing(file) };
  }

  create(path: string): AppendFile {
    this.#tell('create', path, 0);
    return this.#appending(this.#disk.create(path));
  }

  openAppend(path: string, position: number): AppendFile {
    this.#tell('openAppend', path, 0);
    return this.#appending(this.#disk.openAppend(path, position));
  }

  preallocate(path: string, bytes: number, done: Done): void {
    if (this.#succeeds('preallocate', path, done)) this.#disk.preallocate(path, bytes, done);
  }

  rename(from: string, to: string): void {
    this.#tell('rename', from, 0);
    this.#disk.rename(from, to);
  }

  remove(path: string): void {
    this.#tell('remove', path, 0);
    this.#disk.remove(path);
  }

  link(from: string, to: string): void {
    this.#tell('link', from, 0);
    this.#disk.link(from, to);
  }

  renameDirectory(from: string, to: string): void {
    this.#tell('renameDirectory', from, 0);
    this.#disk.renameDirectory(from, to);
  }

  removeDirectory(path: string): void {
    this.#tell('removeDirectory', path, 0);
    this.#disk.removeDirectory(path);
  }

  syncDirectory(path: string, done: Done): void {
    if (this.#succeeds('syncDirectory', path, done)) this.#disk.syncDirectory(path, done);
  }

  #appending(file: AppendFile): AppendFile {
    const { path } = file;
    return {
      path,
      get position() {
        return file.position;
      },
      get size() {
        return file.size;
      },
      append: (bytes) => {
        this.#tell('append', path, bytes.length);
        file.append(bytes);
      },
      sync: (done) => {
        if (this.#succeeds('sync', path, done)) file.sync(done);
      },
      truncate: (size) => {
        this.#tell('truncate', path, 0);
        file.truncate(size);
      },
      view: (offset, length) => file.view(offset, length),
      close: this.#closing(file),
    };
  }

  /** Counts the file as open, and returns an idempotent function that closes it. */
  #closing(file: ReadFile | AppendFile): () => void {
    let isOpen = true;
    this.openFiles++;
    return () => {
      if (isOpen) this.openFiles--;
      isOpen = false;
      file.close();
    };
  }

  /** Returns false if the operation fails. `done` then gets the error later. */
  #succeeds(operation: 'preallocate' | 'syncDirectory' | 'sync', path: string, done: Done): boolean {
    try {
      this.#tell(operation, path, 0);
      return true;
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#clock.later(() => done(error));
      return false;
    }
  }
}
