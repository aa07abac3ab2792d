import { closeSync, constants, fstatSync, openSync } from 'node:fs';
import { DiskError } from '../../base/errors.ts';
import type { ReadFile } from '../disk.ts';
import { closeQuietly, readRange } from './descriptor.ts';
import { attempt, checkRange, closedError, toDiskError } from './disk_error.ts';
import { type Mapping, mapFile } from './mmap.ts';
import type { DirectSource, PageCache } from './page_cache.ts';

/**
 * How files opened for `random` access are read:
 * - `auto` maps a file, and falls back to `pread` if it cannot (no `koffi`, over 2 GiB, too many mappings).
 * - `mmap` maps a file or fails.
 * - `pread` never maps.
 * - `direct` uses O_DIRECT and its own cache (`page_cache.ts`), and falls back to `pread` if the file system cannot.
 */
export type Reads = 'auto' | 'mmap' | 'pread' | 'direct';

export function openReadFile(path: string, reads: Reads, cache: PageCache | null): ReadFile {
  const fd = attempt('open', path, () => openSync(path, 'r'));
  try {
    const stat = fstatSync(fd);
    if (stat.isDirectory()) throw new DiskError('open', path, 'EISDIR', 'this is a directory');
    if (reads === 'direct' && cache !== null && stat.size > 0) {
      const file = openDirect(path, stat.size, cache);
      if (file === null) cache.noteFallback();
      else closeSync(fd);
      return file ?? new PreadFile(path, fd, stat.size);
    }
    // An empty file cannot be mapped.
    if (reads === 'pread' || reads === 'direct' || stat.size === 0) return new PreadFile(path, fd, stat.size);
    const outcome = mapFile(fd, stat.size);
    if (outcome.ok) {
      closeSync(fd);
      return new MappedFile(path, outcome.mapping);
    }
    if (reads === 'auto') return new PreadFile(path, fd, stat.size);
    throw new DiskError('open', path, outcome.errno, outcome.message);
  } catch (error) {
    closeQuietly(fd);
    throw toDiskError('open', path, error);
  }
}

/** Returns null if O_DIRECT does not work for this file. */
function openDirect(path: string, size: number, cache: PageCache): ReadFile | null {
  const fd = openUncached(path);
  if (fd === null) return null;
  const file = new DirectFile({ id: cache.nextId(), path, fd, size }, cache);
  // A file system may accept the flag and still refuse every read.
  if (file.canRead()) return file;
  file.close();
  return null;
}

/** Returns null if the system or file system does not support O_DIRECT. */
function openUncached(path: string): number | null {
  const flag: number | undefined = constants.O_DIRECT;
  if (flag === undefined) return null;
  try {
    return openSync(path, constants.O_RDONLY | flag);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EINVAL') return null;
    throw error;
  }
}

class DirectFile implements ReadFile {
  readonly mapped = null;
  readonly path: string;
  readonly size: number;
  readonly #source: DirectSource;
  readonly #cache: PageCache;
  #isOpen = true;

  constructor(source: DirectSource, cache: PageCache) {
    this.path = source.path;
    this.size = source.size;
    this.#source = source;
    this.#cache = cache;
  }

  /** Tests whether O_DIRECT reads work. It reads the last page, which opening a table needs first anyway. */
  canRead(): boolean {
    try {
      this.#cache.view(this.#source, this.size - 1, 1);
      return true;
    } catch (error) {
      if (error instanceof DiskError && error.errno === 'EINVAL') return false;
      throw error;
    }
  }

  view(offset: number, length: number): Uint8Array {
    if (!this.#isOpen) throw closedError('view', this.path);
    checkRange(this.path, offset, length, this.size);
    return this.#cache.view(this.#source, offset, length);
  }

  close(): void {
    if (this.#isOpen) closeQuietly(this.#source.fd);
    this.#isOpen = false;
  }
}

class MappedFile implements ReadFile {
  readonly path: string;
  readonly size: number;
  #mapping: Mapping | null;

  constructor(path: string, mapping: Mapping) {
    this.path = path;
    this.size = mapping.bytes.length;
    this.#mapping = mapping;
  }

  get mapped(): Uint8Array | null {
    return this.#mapping === null ? null : this.#mapping.bytes;
  }

  view(offset: number, length: number): Uint8Array {
    if (this.#mapping === null) throw closedError('view', this.path);
    checkRange(this.path, offset, length, this.size);
    return this.#mapping.bytes.subarray(offset, offset + length);
  }

  close(): void {
    this.#mapping?.close();
    this.#mapping = null;
  }
}

class PreadFile implements ReadFile {
  readonly mapped = null;
  readonly path: string;
  readonly size: number;
  #fd: number | null;

  constructor(path: string, fd: number, size: number) {
    this.path = path;
    this.#fd = fd;
    this.size = size;
  }

  view(offset: number, length: number): Uint8Array {
    if (this.#fd === null) throw closedError('view', this.path);
    checkRange(this.path, offset, length, this.size);
    return readRange(this.path, this.#fd, offset, length);
  }

  close(): void {
    if (this.#fd !== null) closeQuietly(this.#fd);
    this.#fd = null;
  }
}
