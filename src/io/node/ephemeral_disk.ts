/**
 * A disk for scratch files that nobody can read once the process has ended, however it ends. It encrypts them with AES-256 in
 * counter mode, each under a key that exists only in memory. Names and sizes stay visible. Nothing is authenticated: the formats on top
 * have checksums against damage.
 *
 * It reads only files that it has made itself.
 */
import { createCipheriv, createSecretKey, randomBytes } from 'node:crypto';
import { DiskError } from '../../base/errors.ts';
import type { AppendFile, Disk, ReadFile } from '../disk.ts';

const BLOCK_BYTES = 16;
const ZEROS = new Uint8Array(BLOCK_BYTES);
const REMEMBERED_BYTES_MAX = 32 * 1024;

type Done = (error: DiskError | null) => void;

/** The cipher of one file, which all its names share. */
class FileCipher {
  /** The bytes from here on were never written. They are zeros, on the disk as for readers. */
  writtenBytes = 0;
  readonly #key = createSecretKey(randomBytes(32));

  /** Encrypts or decrypts the bytes at that offset. */
  apply(offset: number, bytes: Uint8Array): Uint8Array {
    const counter = Buffer.alloc(BLOCK_BYTES);
    counter.writeUIntBE(Math.floor(offset / BLOCK_BYTES), BLOCK_BYTES - 6, 6);
    const cipher = createCipheriv('aes-256-ctr', this.#key, counter);
    if (offset % BLOCK_BYTES > 0) cipher.update(ZEROS.subarray(0, offset % BLOCK_BYTES));
    const result = cipher.update(bytes);
    // The `slice` of a Buffer would not copy.
    return new Uint8Array(result.buffer, result.byteOffset, result.length);
  }

  read(file: Pick<ReadFile, 'view'>, offset: number, length: number): Uint8Array {
    return this.apply(offset, file.view(offset, length)).fill(0, Math.max(0, this.writtenBytes - offset));
  }
}

export class EphemeralDisk implements Disk {
  readonly concurrentSyncs: number | undefined;
  readonly #disk: Disk;
  /** By path. */
  readonly #ciphers = new Map<string, FileCipher>();

  constructor(disk: Disk) {
    this.concurrentSyncs = disk.concurrentSyncs;
    this.#disk = disk;
  }

  list(directory: string): string[] {
    return this.#disk.list(directory);
  }

  exists(path: string): boolean {
    return this.#disk.exists(path);
  }

  makeDirectory(path: string): void {
    this.#disk.makeDirectory(path);
  }

  open(path: string): ReadFile {
    const file = this.#disk.open(path);
    return new EphemeralReadFile(file, this.#cipherOf(file));
  }

  create(path: string): AppendFile {
    const file = this.#disk.create(path);
    this.#ciphers.set(path, new FileCipher());
    return new EphemeralAppendFile(file, this.#cipherOf(file));
  }

  openAppend(path: string, position: number): AppendFile {
    const file = this.#disk.openAppend(path, position);
    const cipher = this.#cipherOf(file);
    if (position <= cipher.writtenBytes) return new EphemeralAppendFile(file, cipher);
    file.close();
    const filling = this.openAppend(path, cipher.writtenBytes);
    try {
      filling.append(new Uint8Array(position - cipher.writtenBytes));
      return filling;
    } catch (error) {
      filling.close();
      throw error;
    }
  }

  preallocate(path: string, bytes: number, done: Done): void {
    this.#disk.preallocate(path, bytes, (error) => {
      if (error === null) this.#ciphers.set(path, new FileCipher());
      done(error);
    });
  }

  rename(from: string, to: string): void {
    this.#disk.rename(from, to);
    this.#share(from, to);
    // Renaming one link of a file onto another does nothing.
    if (!this.#disk.exists(from)) this.#ciphers.delete(from);
  }

  remove(path: string): void {
    this.#disk.remove(path);
    this.#ciphers.delete(path);
  }

  link(from: string, to: string): void {
    this.#disk.link(from, to);
    this.#share(from, to);
  }

  renameDirectory(from: string, to: string): void {
    this.#disk.renameDirectory(from, to);
    for (const path of [...this.#ciphers.keys()].filter((one) => one.startsWith(`${from}/`))) {
      this.#share(path, to + path.slice(from.length));
      this.#ciphers.delete(path);
    }
  }

  removeDirectory(path: string): void {
    this.#disk.removeDirectory(path);
  }

  syncDirectory(path: string, done: Done): void {
    this.#disk.syncDirectory(path, done);
  }

  #share(from: string, to: string): void {
    const cipher = this.#ciphers.get(from);
    if (cipher !== undefined) this.#ciphers.set(to, cipher);
  }

  #cipherOf(file: ReadFile | AppendFile): FileCipher {
    const cipher = this.#ciphers.get(file.path);
    if (cipher !== undefined) return cipher;
    file.close();
    throw new DiskError('open', file.path, 'EINVAL', 'another process has made this file');
  }
}

class EphemeralReadFile implements ReadFile {
  readonly mapped = null;
  readonly path: string;
  readonly size: number;
  readonly #file: ReadFile;
  readonly #cipher: FileCipher;
  /** Lookups of neighbouring keys read the same block, and setting up a cipher takes microseconds. */
  #last: { readonly offset: number; readonly bytes: Uint8Array } | null = null;

  constructor(file: ReadFile, cipher: FileCipher) {
    this.path = file.path;
    this.size = file.size;
    this.#file = file;
    this.#cipher = cipher;
  }

  view(offset: number, length: number): Uint8Array {
    if (this.#last?.offset === offset && this.#last.bytes.length === length) return this.#last.bytes;
    const bytes = this.#cipher.read(this.#file, offset, length);
    if (length <= REMEMBERED_BYTES_MAX) this.#last = { offset, bytes };
    return bytes;
  }

  close(): void {
    this.#last = null;
    this.#file.close();
  }
}

class EphemeralAppendFile implements AppendFile {
  readonly path: string;
  readonly #file: AppendFile;
  readonly #cipher: FileCipher;

  constructor(file: AppendFile, cipher: FileCipher) {
    this.path = file.path;
    this.#file = file;
    this.#cipher = cipher;
  }

  get position(): number {
    return this.#file.position;
  }

  get size(): number {
    return this.#file.size;
  }

  append(bytes: Uint8Array): void {
    this.#file.append(this.#cipher.apply(this.position, bytes));
    this.#cipher.writtenBytes = Math.max(this.#cipher.writtenBytes, this.position);
  }

  sync(done: Done): void {
    this.#file.sync(done);
  }

  truncate(size: number): void {
    this.#file.truncate(size);
    this.#cipher.writtenBytes = Math.min(this.#cipher.writtenBytes, size);
  }

  view(offset: number, length: number): Uint8Array {
    return this.#cipher.read(this.#file, offset, length);
  }

  close(): void {
    this.#file.close();
  }
}
