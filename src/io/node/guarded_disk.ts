/**
 * Wraps a disk and checks the directory lock before each change, and before reporting a sync as durable. After a takeover
 * this process must neither acknowledge writes that the new holder may lack, nor overwrite the new holder's data.
 */
import type { DiskError } from '../../base/errors.ts';
import type { Access, AppendFile, Disk, ReadFile } from '../disk.ts';
import type { DirectoryLock } from './directory_lock.ts';
import { toDiskError } from './disk_error.ts';

type Done = (error: DiskError | null) => void;

export class GuardedDisk implements Disk {
  readonly concurrentSyncs: number | undefined;
  readonly #disk: Disk;
  readonly #lock: DirectoryLock;

  constructor(disk: Disk, lock: DirectoryLock) {
    this.concurrentSyncs = disk.concurrentSyncs;
    this.#disk = disk;
    this.#lock = lock;
  }

  list(directory: string): string[] {
    return this.#disk.list(directory);
  }

  exists(path: string): boolean {
    return this.#disk.exists(path);
  }

  open(path: string, access?: Access): ReadFile {
    return this.#disk.open(path, access);
  }

  makeDirectory(path: string): void {
    this.#lock.assertHeld();
    this.#disk.makeDirectory(path);
  }

  create(path: string): AppendFile {
    this.#lock.assertHeld();
    return new GuardedFile(this.#disk.create(path), this.#lock);
  }

  openAppend(path: string, position: number): AppendFile {
    this.#lock.assertHeld();
    return new GuardedFile(this.#disk.openAppend(path, position), this.#lock);
  }

  preallocate(path: string, bytes: number, done: Done): void {
    this.#lock.assertHeld();
    this.#disk.preallocate(path, bytes, done);
  }

  rename(from: string, to: string): void {
    this.#lock.assertHeld();
    this.#disk.rename(from, to);
  }

  remove(path: string): void {
    this.#lock.assertHeld();
    this.#disk.remove(path);
  }

  link(from: string, to: string): void {
    this.#lock.assertHeld();
    this.#disk.link(from, to);
  }

  renameDirectory(from: string, to: string): void {
    this.#lock.assertHeld();
    this.#disk.renameDirectory(from, to);
  }

  removeDirectory(path: string): void {
    this.#lock.assertHeld();
    this.#disk.removeDirectory(path);
  }

  syncDirectory(path: string, done: Done): void {
    this.#disk.syncDirectory(path, whileHeld(this.#lock, done));
  }
}

class GuardedFile implements AppendFile {
  readonly path: string;
  readonly #file: AppendFile;
  readonly #lock: DirectoryLock;

  constructor(file: AppendFile, lock: DirectoryLock) {
    this.path = file.path;
    this.#file = file;
    this.#lock = lock;
  }

  get position(): number {
    return this.#file.position;
  }

  get size(): number {
    return this.#file.size;
  }

  append(bytes: Uint8Array): void {
    this.#lock.assertHeld();
    this.#file.append(bytes);
  }

  sync(done: Done): void {
    this.#file.sync(whileHeld(this.#lock, done));
  }

  truncate(size: number): void {
    this.#lock.assertHeld();
    this.#file.truncate(size);
  }

  view(offset: number, length: number): Uint8Array {
    return this.#file.view(offset, length);
  }

  close(): void {
    this.#file.close();
  }
}

function whileHeld(lock: DirectoryLock, done: Done): Done {
  return (error) => {
    if (error !== null) {
      done(error);
      return;
    }
    let loss: DiskError | null = null;
    try {
      lock.assertHeld();
    } catch (thrown) {
      loss = toDiskError('lock', '', thrown);
    }
    done(loss);
  };
}
