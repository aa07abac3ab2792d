/**
 * The system calls for files, as one life of a process makes them: its descriptors, and the rules of POSIX for its host's disk.
 * Modes are kept but not enforced, as for root. A failed call throws a `DiskError`.
 */
import fs from 'node:fs';
import { devNull } from 'node:os';
import { sep } from 'node:path';
import type { DiskSpace } from '../../../src/io/disk.ts';
import { unwatched } from '../guard.ts';
import {
  type Attributes,
  DiskError,
  type Entry,
  Inode,
  type Kind,
  type OverlayDisk,
  type Place,
} from '../overlay_disk.ts';
import type { EventLoop } from './event_loop.ts';
import type { Device, OpenFile } from './file_values.ts';
import type { Print } from './process_object.ts';

const {
  O_APPEND,
  O_CREAT,
  O_DIRECTORY,
  O_DSYNC,
  O_EXCL,
  O_NOFOLLOW,
  O_RDONLY,
  O_RDWR,
  O_SYNC,
  O_TRUNC,
  O_WRONLY,
} = fs.constants;
const { S_IFDIR, S_IFLNK, S_IFMT, S_IFREG } = fs.constants;

const TYPES = { file: S_IFREG, directory: S_IFDIR, link: S_IFLNK, other: 0 };
const UMASK = 0o22;
const FD_MIN = 20;
/** Files are held in memory. */
const FILE_BYTES_MAX = 2 ** 30;
const DEVICES = new Map<string, Device>([
  ['/dev/stdout', 'stdout'],
  ['/dev/stderr', 'stderr'],
  [devNull, 'null'],
]);

export class FileSystem {
  readonly #loop: EventLoop;
  readonly #disk: OverlayDisk;
  readonly #print: Print;
  readonly #open: Map<number, OpenFile>;

  /** @param open By descriptor. All threads of the process share them. */
  constructor(loop: EventLoop, disk: OverlayDisk, print: Print, open: Map<number, OpenFile>) {
    // The standard input is empty.
    this.#open = open
      .set(0, openDevice('null', O_RDONLY))
      .set(1, openDevice('stdout', O_WRONLY))
      .set(2, openDevice('stderr', O_WRONLY));
    this.#loop = loop;
    this.#disk = disk;
    this.#print = print;
  }

  /** Like the disk's `locate`, for a name that must exist. */
  find(path: string, last: 'follow' | 'keep' = 'follow'): Place & { readonly inode: Inode } {
    const place = this.#disk.locate(path, last);
    if (place.inode === null) throw new DiskError('ENOENT');
    return { ...place, inode: place.inode };
  }

  /** False for a device, and for what is no open descriptor. */
  isOnDisk(fd: unknown): fd is number {
    return (this.#open.get(fd as number)?.inode.kind ?? 'other') !== 'other';
  }

  inodeOf(fd: number): Inode {
    return this.#file(fd).inode;
  }

  list(path: string): [name: string, inode: Inode][] {
    const { inode } = this.find(path);
    if (inode.kind !== 'directory') throw new DiskError('ENOTDIR');
    return this.#disk.list(inode);
  }

  open(path: string, flags: number, mode: number): number {
    const device = DEVICES.get(path);
    const file = device === undefined ? this.#openFile(path, flags, mode) : openDevice(device, flags);
    let fd = FD_MIN;
    while (this.#open.has(fd)) fd++;
    this.#open.set(fd, file);
    return fd;
  }

  close(fd: number): void {
    this.#file(fd);
    if (fd >= FD_MIN) this.#open.delete(fd);
  }

  /** @param position Null reads from the descriptor's position, and moves it. */
  read(fd: number, into: Uint8Array, position: number | null): number {
    const file = this.#file(fd);
    const { kind, content, real } = file.inode;
    if (file.flags & O_WRONLY) throw new DiskError('EBADF');
    if (kind === 'directory') throw new DiskError('EISDIR');
    if (kind !== 'file') return 0;
    const start = position ?? file.position;
    let count: number;
    if (content === null) count = unwatched(() => readReal(real as string, into, start));
    else {
      count = Math.max(0, Math.min(into.length, content.size - start));
      into.set(content.view(start, start + count));
    }
    if (position === null) file.position += count;
    return count;
  }

  /** Returns how many bytes have fitted on the disk, which is at least one. */
  write(fd: number, bytes: Uint8Array, position: number | null): number {
    const file = this.#file(fd);
    if (!isForWriting(file.flags)) throw new DiskError('EBADF');
    if (file.device === 'stdout' || file.device === 'stderr') this.#print(file.device, Buffer.from(bytes));
    if (file.device !== undefined || bytes.length === 0) return bytes.length;
    const content = this.#edit(file.inode);
    const start = file.flags & O_APPEND ? content.size : (position ?? file.position);
    if (start + bytes.length > FILE_BYTES_MAX) throw new DiskError('EFBIG');
    const count = Math.min(bytes.length, this.#disk.sizeMaxOf(content) - start);
    if (count <= 0) throw new DiskError('ENOSPC');
    if (start > content.size) content.truncate(start);
    content.write(start, bytes.subarray(0, count));
    if (position === null) file.position = start + count;
    if (file.flags & (O_SYNC | O_DSYNC)) this.sync(file.inode);
    return count;
  }

  /** Writes at the descriptor's position, until all is written or the disk is full. */
  writeAll(fd: number, bytes: Uint8Array): void {
    let count = this.write(fd, bytes, null);
    while (count < bytes.length) count += this.write(fd, bytes.subarray(count), null);
  }

  truncate(fd: number, size: number): void {
    const { inode, flags } = this.#file(fd);
    if (inode.kind !== 'file' || !isForWriting(flags)) throw new DiskError('EINVAL');
    if (size > FILE_BYTES_MAX) throw new DiskError('EFBIG');
    this.#edit(inode).truncate(size);
  }

  sync(inode: Inode): void {
    if (this.#loop.isAlive) this.#disk.sync(inode);
  }

  space(path: string): DiskSpace {
    this.find(path);
    return this.#disk.space();
  }

  makeDirectory(path: string, mode: number): void {
    this.#create(this.#freePlace(path), 'directory', mode & ~UMASK);
  }

  symlink(target: string, path: string): void {
    this.#create(this.#freePlace(path), 'link', 0o777).target = target;
  }

  link(from: string, to: string): void {
    const { inode } = this.find(from, 'keep');
    const place = this.#freePlace(to);
    if (inode.kind === 'directory') throw new DiskError('EPERM');
    this.#changeNames({ ...place, inode });
  }

  unlink(path: string): void {
    const place = this.find(path, 'keep');
    if (place.inode.kind === 'directory') throw new DiskError('EISDIR');
    this.#changeNames({ ...place, inode: null });
  }

  removeDirectory(path: string): void {
    const place = this.find(path, 'keep');
    this.#expectEmpty(place.inode);
    this.#changeNames({ ...place, inode: null });
  }

  rename(fromPath: string, toPath: string): void {
    const from = this.find(fromPath, 'keep');
    const to = this.#disk.locate(toPath, 'keep');
    if (from.inode === to.inode) return;
    if (to.path.startsWith(from.path + sep)) throw new DiskError('EINVAL');
    if (from.inode.kind === 'directory' && to.inode !== null) this.#expectEmpty(to.inode);
    else if (to.inode?.kind === 'directory') throw new DiskError('EISDIR');
    this.#changeNames({ ...to, inode: from.inode }, { ...from, inode: null });
  }

  setMode(inode: Inode, mode: number): void {
    this.setAttributes(inode, { mode: TYPES[inode.kind] | (mode & ~S_IFMT) });
  }

  setAttributes(inode: Inode, attributes: Attributes): void {
    this.#expectAlive();
    Object.assign(inode.attributes, { ctimeMs: this.#nowMs }, attributes);
  }

  get #nowMs(): number {
    return this.#loop.environment.clock.wallMs();
  }

  #openFile(path: string, flags: number, mode: number): OpenFile {
    const isExclusive = flags & O_CREAT && flags & O_EXCL;
    const place = this.#disk.locate(path, isExclusive || flags & O_NOFOLLOW ? 'keep' : 'follow');
    if (place.inode === null && !(flags & O_CREAT)) throw new DiskError('ENOENT');
    if (place.inode === null && path.endsWith(sep)) throw new DiskError('EISDIR');
    if (place.inode !== null && isExclusive) throw new DiskError('EEXIST');
    const inode = place.inode ?? this.#create(place, 'file', mode & ~UMASK);
    if (inode.kind === 'link') throw new DiskError('ELOOP');
    if (inode.kind === 'other') this.#loop.refuse('fs.open for a pipe, a socket or a device');
    if (inode.kind === 'directory' && isForWriting(flags)) throw new DiskError('EISDIR');
    if (inode.kind === 'file' && flags & O_DIRECTORY) throw new DiskError('ENOTDIR');
    if (inode.kind === 'file' && flags & O_TRUNC) this.#edit(inode).truncate(0);
    return { inode, flags, position: 0 };
  }

  #file(fd: number): OpenFile {
    const file = this.#open.get(fd);
    if (file === undefined) throw new DiskError('EBADF');
    return file;
  }

  #freePlace(path: string): Place {
    const place = this.#disk.locate(path, 'keep');
    if (place.inode !== null) throw new DiskError('EEXIST');
    return place;
  }

  #create(place: Place, kind: Kind, mode: number): Inode {
    const nowMs = this.#nowMs;
    const inode = this.#disk.make(kind, {
      uid: process.getuid?.() ?? 0,
      gid: process.getgid?.() ?? 0,
      atimeMs: nowMs,
      mtimeMs: nowMs,
      birthtimeMs: nowMs,
    });
    this.setMode(inode, mode);
    this.#changeNames({ ...place, inode });
    return inode;
  }

  #edit(inode: Inode) {
    this.setAttributes(inode, { mtimeMs: this.#nowMs });
    return this.#disk.edit(inode);
  }

  #changeNames(...entries: Entry[]): void {
    for (const { directory } of entries) this.setAttributes(directory, { mtimeMs: this.#nowMs });
    this.#disk.changeNames(entries);
  }

  #expectEmpty(inode: Inode): void {
    if (inode.kind !== 'directory') throw new DiskError('ENOTDIR');
    if (this.#disk.list(inode).length > 0) throw new DiskError('ENOTEMPTY');
  }

  /** Code that has caught the error of `process.exit` still runs, but must not change the disk. */
  #expectAlive(): void {
    if (!this.#loop.isAlive) throw new DiskError('EIO');
  }
}

function openDevice(device: Device, flags: number): OpenFile {
  return { inode: new Inode('other', devNull), flags, device, position: 0 };
}

function isForWriting(flags: number): boolean {
  return (flags & (O_WRONLY | O_RDWR)) !== 0;
}

function readReal(path: string, into: Uint8Array, position: number): number {
  const fd = fs.openSync(path, 'r');
  try {
    return fs.readSync(fd, into, 0, into.length, position);
  } finally {
    fs.closeSync(fd);
  }
}
