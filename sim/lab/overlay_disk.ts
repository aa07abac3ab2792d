/**
 * The disk of a process's host. It starts as a view of the real files, which never change: a real file is copied into memory
 * when it is first written. It outlives the process, and only a power loss takes anything from it.
 *
 * Contents are `SimFile`s, which lose or tear unsynced sectors. Names change through a journal: a power loss keeps the changes
 * up to some point, and undoes the rest. Only the sync of a directory commits its changes, and with them all earlier ones.
 * Modes, owners and times are durable at once. Only the contents that a process has written take space.
 *
 * `SimDisk` does not fit here, since it has no links, no attributes and no real files below it.
 */
import fs from 'node:fs';
import { isAbsolute, join, parse, sep } from 'node:path';
import type { DiskSpace } from '../../src/io/disk.ts';
import type { Seen } from '../env/disk/armed.ts';
import { drawCrashShape } from '../env/disk/crash_model.ts';
import { SimFile } from '../env/disk/file.ts';
import type { SimRandom } from '../env/random.ts';
import { unwatched } from './guard.ts';

export type Kind = 'file' | 'directory' | 'link' | 'other';
export type Attributes = Partial<
  Record<'dev' | 'ino' | 'mode' | 'uid' | 'gid' | `${'a' | 'm' | 'c' | 'birth'}timeMs`, number>
>;

export class Inode {
  readonly kind: Kind;
  /** The real file that it started as. Null if a process has made it. */
  readonly real: string | null;
  /** Those that differ from the real file's. */
  readonly attributes: Attributes = {};
  /** Of a directory: the names looked up or changed so far. Null hides a real name. */
  readonly entries = new Map<string, Inode | null>();
  /** Of a file. Null while it is the real file's. */
  content: SimFile | null = null;
  /** Of a symbolic link. */
  target = '';
  links = 0;

  constructor(kind: Kind, real: string | null) {
    this.kind = kind;
    this.real = real;
  }
}

/** A name in a directory, and what it refers to. */
export interface Entry {
  readonly directory: Inode;
  readonly name: string;
  readonly inode: Inode | null;
}

export interface Place extends Entry {
  /** Absolute, and without symbolic links. */
  readonly path: string;
}

/** A failed system call. Its caller adds the call's name and paths. */
export class DiskError extends Error {
  readonly code: string;

  constructor(code: string) {
    super(code);
    this.code = code;
  }
}

/** These differ between runs, and not every system has them. */
const HIDDEN = /^\/(proc|sys|dev(?!\/null$|\/shm(\/|$)))\//;
const SEPARATOR = sep === '/' ? '/' : /[/\\]/;
const LINKS_MAX = 40;
const TOTAL_BYTES = 64 * 2 ** 30;

export class OverlayDisk {
  readonly #random: SimRandom;
  /** Its entries are the roots: `/`, or the drives of Windows. */
  readonly #top = new Inode('directory', '');
  /** For each uncommitted change of names, oldest first, the entries as they were before it. */
  #journal: Entry[][] = [];
  readonly #unsynced = new Set<SimFile>();
  #inodes = 0;
  /** The used bytes at which `fill` has made the disk full, or null. */
  #fullAtBytes: number | null = null;
  /** Set while the next sync is to fail. */
  #failingSync: Seen | null = null;

  constructor(random: SimRandom) {
    this.#random = random;
  }

  /** The last name need not exist. @param last Whether to follow it if it is a link. @throws DiskError */
  locate(path: string, last: 'follow' | 'keep'): Place {
    if (path === '') throw new DiskError('ENOENT');
    const left = namesIn(isAbsolute(path) ? path : process.cwd() + sep + path);
    const trail: Place[] = [];
    let links = 0;
    for (let name = left.shift(); name !== undefined; name = left.shift()) {
      const { inode: directory, path: above } = trail.at(-1) ?? { inode: this.#top, path: '' };
      if (directory === null && name === '' && left.every((rest) => rest === '')) break;
      if (directory === null) throw new DiskError('ENOENT');
      if (directory.kind !== 'directory') throw new DiskError('ENOTDIR');
      if (name === '..' && trail.length > 1) trail.pop();
      if (['', '.', '..'].includes(name)) continue;
      const inode = this.find(directory, name);
      if (inode?.kind !== 'link' || (left.length === 0 && last === 'keep')) {
        trail.push({ directory, name, inode, path: join(above, name) });
        continue;
      }
      if (++links > LINKS_MAX) throw new DiskError('ELOOP');
      if (isAbsolute(inode.target)) trail.length = 0;
      left.unshift(...namesIn(inode.target));
    }
    return trail[trail.length - 1];
  }

  find(directory: Inode, name: string): Inode | null {
    if (!directory.entries.has(name) && directory.real !== null)
      put({ directory, name, inode: realInode(join(directory.real, name)) });
    return directory.entries.get(name) ?? null;
  }

  /** Sorted by name. */
  list(directory: Inode): [name: string, inode: Inode][] {
    const { real, entries } = directory;
    const names = new Set([
      ...(real === null ? [] : unwatched(() => fs.readdirSync(real))),
      ...entries.keys(),
    ]);
    return [...names].sort().flatMap((name) => {
      const inode = this.find(directory, name);
      return inode === null ? [] : [[name, inode]];
    });
  }

  /** It has no name yet. */
  make(kind: Kind, attributes: Attributes): Inode {
    const inode = new Inode(kind, null);
    Object.assign(inode.attributes, attributes, { dev: 1, ino: ++this.#inodes });
    if (kind === 'file') inode.content = new SimFile(this.#inodes);
    return inode;
  }

  /** Sets the entries in one atomic step. */
  changeNames(entries: readonly Entry[]): void {
    this.#journal.push(entries.map(put).reverse());
  }

  /** Returns the file's content, which the caller is about to change. */
  edit(inode: Inode): SimFile {
    const { real } = inode;
    if (inode.content === null && real !== null) {
      const bytes = unwatched(() => fs.readFileSync(real));
      inode.content = new SimFile(++this.#inodes);
      inode.content.write(0, bytes);
      inode.content.land(inode.content.startSync());
    }
    const content = inode.content as SimFile;
    this.#unsynced.add(content);
    return content;
  }

  /** @throws DiskError `EIO` after `failSync` */
  sync(inode: Inode): void {
    const { content } = inode;
    const seen = this.#failingSync;
    this.#failingSync = null;
    if (seen !== null) {
      content?.failSync(content.startSync(), seen === 'at-crash' ? 'ghosts' : 'reverted');
      throw new DiskError('EIO');
    }
    if (content !== null) {
      content.land(content.startSync());
      if (!content.isUnsynced) this.#unsynced.delete(content);
      return;
    }
    const last = this.#journal.findLastIndex((change) => change.some(({ directory }) => directory === inode));
    this.#journal.splice(0, last + 1);
  }

  /** What `statfs` says. */
  space(): DiskSpace {
    const freeBytes = Math.max(0, (this.#fullAtBytes ?? TOTAL_BYTES) - this.#usedBytes());
    return { freeBytes, totalBytes: TOTAL_BYTES };
  }

  /** The size to which the file can grow. */
  sizeMaxOf(content: SimFile): number {
    return this.#fullAtBytes === null ? TOTAL_BYTES : content.size + this.space().freeBytes;
  }

  /** Leaves only `leftBytes` of free space, until `restoreSpace`. */
  fill(leftBytes: number): void {
    this.#fullAtBytes = this.#usedBytes() + leftBytes;
  }

  restoreSpace(): void {
    this.#fullAtBytes = null;
  }

  /** Makes the next sync fail with EIO. What it covered of a file is lost, even if a later sync succeeds. */
  failSync({ seen }: { readonly seen: Seen }): void {
    this.#failingSync = seen;
  }

  /** Whether a write or a sync may fail. */
  get isFailing(): boolean {
    return this.#fullAtBytes !== null || this.#failingSync !== null;
  }

  /** Ends `fill` and `failSync`. What a failed sync has lost stays lost. */
  heal(): void {
    this.restoreSpace();
    this.#failingSync = null;
  }

  /** Returns false if everything was synced. */
  losePower(): boolean {
    const random = this.#random;
    const { length } = this.#journal;
    if (length === 0 && this.#unsynced.size === 0) return false;
    // Names and contents reach a disk independently, so a renamed file can turn out empty.
    const kept = random.pick([0, length, random.between(0, length)]);
    for (const change of this.#journal.slice(kept).reverse()) change.forEach(put);
    const shape = drawCrashShape(random);
    for (const content of this.#unsynced) content.crash(shape, random);
    this.#journal = [];
    this.#unsynced.clear();
    return true;
  }

  #usedBytes(): number {
    let bytes = 0;
    // The loop also visits what it adds, and a file with several names once.
    const named = new Set([this.#top]);
    for (const { content, entries } of named) {
      bytes += content?.size ?? 0;
      for (const inode of entries.values()) if (inode !== null) named.add(inode);
    }
    return bytes;
  }
}

/** Returns the entry as it was. */
function put({ directory, name, inode }: Entry): Entry {
  const old = directory.entries.get(name) ?? null;
  if (old !== null) old.links--;
  if (inode !== null) inode.links++;
  if (inode === null && directory.real === null) directory.entries.delete(name);
  else directory.entries.set(name, inode);
  return { directory, name, inode: old };
}

/** The root of an absolute path is its first name. */
function namesIn(path: string): string[] {
  const { root } = parse(path);
  return [...(root === '' ? [] : [root]), ...path.slice(root.length).split(SEPARATOR)];
}

function realInode(path: string): Inode | null {
  const stats = HIDDEN.test(path)
    ? undefined
    : unwatched(() => fs.lstatSync(path, { throwIfNoEntry: false }));
  if (stats === undefined) return null;
  if (stats.isSymbolicLink())
    return Object.assign(new Inode('link', path), { target: unwatched(() => fs.readlinkSync(path)) });
  if (stats.isDirectory()) return new Inode('directory', path);
  return new Inode(stats.isFile() ? 'file' : 'other', path);
}
