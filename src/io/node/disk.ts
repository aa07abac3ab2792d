/**
 * The real disk. `append_file.ts` writes files, `read_file.ts` and `mmap.ts` read immutable ones, and `preallocate.ts`
 * creates zeroed ones.
 *
 * When `append` returns the bytes are in the page cache, so they survive a killed process but not a power cut. Only a sync
 * waits for the device, on Node's thread pool (`pool_share.ts`). On macOS Node's syncs also flush the drive's cache
 * (`F_FULLFSYNC`).
 */
import {
  fdatasync,
  fstatSync,
  linkSync,
  mkdirSync,
  openSync,
  readdirSync,
  rmdirSync,
  statSync,
} from 'node:fs';
import { dirname, resolve } from 'node:path';
import { DiskError } from '../../base/errors.ts';
import type { Access, AppendFile, Disk, DiskSpace, ReadFile } from '../disk.ts';
import type { PathSync } from '../path_sync.ts';
import { type Done, NodeAppendFile, type SyncCall } from './append_file.ts';
import { closeQuietly } from './descriptor.ts';
import { makePathSync } from './directory_names.ts';
import { attempt, toDiskError } from './disk_error.ts';
import { diskSpace } from './disk_space.ts';
import { canMap } from './mmap.ts';
import { PageCache } from './page_cache.ts';
import { diskThreadsDefault, PoolShare } from './pool_share.ts';
import { preallocateFile } from './preallocate.ts';
import { openReadFile, type Reads } from './read_file.ts';
import { removeFile } from './removal.ts';
import { renamePath } from './renaming.ts';

export interface NodeDiskOptions {
  readonly reads: Reads;
  /** The size of the page cache for `direct` reads. Default: 64 MiB. */
  readonly pageCacheBytes?: number;
  /** How many threads of Node's pool may wait for this disk at once. Default: all but two. */
  readonly poolThreads?: number;
}

const PAGE_CACHE_BYTES = 64 * 1024 * 1024;

export class NodeDisk implements Disk {
  readonly #reads: Reads;
  readonly #pool: PoolShare;
  readonly #pathSync: PathSync;
  readonly pageCache: PageCache | null;
  readonly concurrentSyncs: number;

  constructor(options: NodeDiskOptions) {
    this.#reads = options.reads;
    this.concurrentSyncs = options.poolThreads ?? diskThreadsDefault();
    this.#pool = new PoolShare(this.concurrentSyncs);
    this.#pathSync = makePathSync(this.#pool);
    this.pageCache =
      options.reads === 'direct' ? new PageCache(options.pageCacheBytes ?? PAGE_CACHE_BYTES) : null;
    // Load the mmap binding now. Loading it lazily would delay the first flush by ten milliseconds or more.
    if (options.reads === 'auto' || options.reads === 'mmap') canMap();
  }

  space(directory: string): DiskSpace | null {
    return diskSpace(directory);
  }

  list(directory: string): string[] {
    return attempt('list', directory, () => readdirSync(directory)).sort();
  }

  exists(path: string): boolean {
    // `existsSync` would report a file in an unsearchable directory as missing.
    try {
      return statSync(path, { throwIfNoEntry: false }) !== undefined;
    } catch (error) {
      const failure = toDiskError('exists', path, error);
      if (failure.errno === 'ENOENT' || failure.errno === 'ENOTDIR') return false;
      throw failure;
    }
  }

  makeDirectory(path: string): void {
    const made = attempt('makeDirectory', path, () => mkdirSync(path, { recursive: true }));
    if (made !== undefined) this.#pathSync.forget(resolve(made));
  }

  open(path: string, access: Access = 'in-order'): ReadFile {
    return openReadFile(path, access === 'random' ? this.#reads : 'pread', this.pageCache);
  }

  create(path: string): AppendFile {
    const fd = attempt('create', path, () => openSync(path, 'wx+'));
    return new NodeAppendFile(path, fd, 0, 0, this.#syncCall);
  }

  openAppend(path: string, position: number): AppendFile {
    const fd = attempt('openAppend', path, () => openSync(path, 'r+'));
    try {
      const { size } = fstatSync(fd);
      if (!Number.isSafeInteger(position) || position < 0 || position > size) {
        const message = `position ${position} does not lie within ${size} bytes`;
        throw new DiskError('openAppend', path, 'EINVAL', message);
      }
      return new NodeAppendFile(path, fd, position, size, this.#syncCall);
    } catch (error) {
      closeQuietly(fd);
      throw toDiskError('openAppend', path, error);
    }
  }

  preallocate(path: string, bytes: number, done: Done): void {
    this.#pool.run((ended) => preallocateFile(path, bytes, ended), done);
  }

  rename(from: string, to: string): void {
    attempt('rename', from, () => renamePath(from, to), `to ${to}: `);
  }

  remove(path: string): void {
    attempt('remove', path, () => removeFile(path, this.#pool));
  }

  link(from: string, to: string): void {
    attempt('link', from, () => linkSync(from, to), `to ${to}: `);
  }

  renameDirectory(from: string, to: string): void {
    const target = resolve(to);
    const isFromDirectory = attempt('renameDirectory', from, () => statSync(from)).isDirectory();
    if (!isFromDirectory) throw new DiskError('renameDirectory', from, 'ENOTDIR', 'this is a file');
    if (dirname(resolve(from)) !== dirname(target) || resolve(from) === target) {
      throw new DiskError(
        'renameDirectory',
        from,
        'EINVAL',
        `${to} is not another name in the same directory`,
      );
    }
    if (this.exists(to)) {
      if (!statSync(to).isDirectory()) {
        throw new DiskError('renameDirectory', to, 'EEXIST', 'a file has this name');
      }
      // Remove it explicitly: not every system replaces an empty directory, and a non-empty one must cause an error.
      this.removeDirectory(to);
    }
    attempt('renameDirectory', from, () => renamePath(from, to), `to ${to}: `);
    for (const path of [from, to]) this.#pathSync.forget(resolve(path));
  }

  removeDirectory(path: string): void {
    attempt('removeDirectory', path, () => rmdirSync(path));
    this.#pathSync.forget(resolve(path));
  }

  syncDirectory(path: string, done: Done): void {
    this.#pathSync.sync(path, done);
  }

  readonly #syncCall: SyncCall = (fd, done) => this.#pool.run((ended) => fdatasync(fd, ended), done);
}
