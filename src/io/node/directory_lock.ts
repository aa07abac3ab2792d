/**
 * Keeps a second opener out of a data directory, be it another process, thread, container or copy of this package. The lock
 * is `flock(2)` on the file `LOCK` (`flock.ts`), so it ends with its holder. The file names the holder, for people and for
 * earlier versions (`lock_holder.ts`).
 *
 * The file is created locked and complete, by hard-linking a draft. So an existing file that is not locked was left by a
 * dead holder, and is removed while holding its lock.
 *
 * On Windows the holder opens the file exclusively instead.
 *
 * Without `koffi`, or on a file system without flock, only the process id shows whether the holder lives, and that means
 * nothing across containers. So before writing or reporting durability, a holder periodically checks that the path still
 * names its file. A process that takes over from a possibly live holder waits longer than that period before reading. The
 * check also stops a holder whose `LOCK` was removed by hand.
 */
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  linkSync,
  openSync,
  readFileSync,
  renameSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { DiskError, EnvelopeError } from '../../base/errors.ts';
import { closeQuietly } from './descriptor.ts';
import { attempt, toDiskError } from './disk_error.ts';
import { isOpenElsewhere, tryFlock } from './flock.ts';
import {
  describeHolder,
  type Holder,
  holderText,
  isAlive,
  isLocalHolder,
  parseHolder,
} from './lock_holder.ts';
import { monotonicMs } from './timers.ts';

const IS_WINDOWS = process.platform === 'win32';
/** libuv's flag for opening a file exclusively on Windows (`uv/win.h`). Node passes it through but does not export it. */
const UV_FS_O_EXLOCK = 0x10000000;
const ATTEMPTS_MAX = 5;
/** How long a holder may write without checking that it still holds the lock. */
const CHECK_INTERVAL_MS = 100;
/** Longer than `CHECK_INTERVAL_MS` plus the duration of one write, so the old holder has stopped writing by then. */
const TAKEOVER_WAIT_MS = 500;

/** This thread's locks, which are released when it exits. */
const held = new Set<DirectoryLock>();

function releaseAll(): void {
  for (const lock of held) lock.release();
}

export class DirectoryLock {
  readonly #directory: string;
  readonly #path: string;
  readonly #fd: number;
  #checkedMs = monotonicMs();
  #loss: string | null = null;

  /** Takes over the descriptor of the lock's file. */
  constructor(directory: string, path: string, fd: number) {
    this.#directory = directory;
    this.#path = path;
    this.#fd = fd;
    // All locks share one exit listener, because Node warns of a leak when there are more than ten.
    if (held.size === 0) process.on('exit', releaseAll);
    held.add(this);
  }

  /**
   * Checks the file system at most ten times a second.
   * @throws DiskError `ESTALE` if another process may have taken the directory.
   */
  assertHeld(): void {
    const nowMs = monotonicMs();
    if (this.#loss === null && nowMs - this.#checkedMs < CHECK_INTERVAL_MS) return;
    this.#checkedMs = nowMs;
    this.#loss ??= this.#findLoss();
    if (this.#loss !== null) throw new DiskError('lock', this.#path, 'ESTALE', this.#loss);
  }

  #findLoss(): string | null {
    const named = whichFile(this.#path, this.#fd);
    if (named === 'other') return 'another process has taken the directory; this one no longer writes to it';
    // If the whole directory is gone, there is nothing left for two processes to write to.
    if (named === 'own' || !existsSync(this.#directory)) return null;
    return 'the lock was removed, and another process may have the directory; this one no longer writes to it';
  }

  release(): void {
    if (!held.delete(this)) return;
    if (held.size === 0) process.off('exit', releaseAll);
    const isOwn = whichFile(this.#path, this.#fd) === 'own';
    if (isOwn) remove(this.#path);
    closeQuietly(this.#fd);
    // Windows can remove the file only after the close, and only if no other process has opened it since.
    if (isOwn && IS_WINDOWS) remove(this.#path);
  }
}

/**
 * Locks the directory until this process exits or releases the lock.
 * @param path The lock file, if it cannot be inside the directory.
 * @throws EnvelopeError `LOCKED`, naming the holder, or DiskError.
 */
export function lockDirectory(directory: string, path = `${directory}/LOCK`): DirectoryLock {
  if (IS_WINDOWS) return new DirectoryLock(directory, path, openExclusively(directory, path));
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const fd = tryCreate(path);
    if (fd !== null) return new DirectoryLock(directory, path, fd);
    removeAbandoned(directory, path);
  }
  throw new EnvelopeError('LOCKED', `${path} cannot be taken: other processes keep taking it`);
}

/**
 * Like `lockDirectory`, but a read-only directory, such as a backup, is only checked for a holder.
 * @returns a function that releases the lock.
 * @throws EnvelopeError `LOCKED`
 */
export function lockToRead(directory: string): () => void {
  try {
    const lock = lockDirectory(directory);
    return () => lock.release();
  } catch (error) {
    if (!(error instanceof DiskError) || !UNWRITABLE.includes(error.errno)) throw error;
    assertUnlocked(directory);
    return () => {};
  }
}

/** Opens the file exclusively on Windows. Other processes then cannot even read the holder's name. */
function openExclusively(directory: string, path: string): number {
  try {
    return openSync(path, constants.O_RDWR | constants.O_CREAT | UV_FS_O_EXLOCK);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EBUSY') throw lockedError(directory, path, null);
    throw toDiskError('lock', path, error);
  }
}

const UNWRITABLE = ['EROFS', 'EACCES', 'EPERM'];

/** Returns the descriptor of the new lock file, or null if one exists already. @throws DiskError */
function tryCreate(path: string): number | null {
  // The name is random, because process ids repeat across containers.
  const draft = `${path}.${randomBytes(6).toString('hex')}`;
  const fd = attempt('lock', path, () => openSync(draft, 'wx+'));
  try {
    attempt('lock', path, () => lockAndWriteHolder(fd));
    linkSync(draft, path);
    return fd;
  } catch (error) {
    closeSync(fd);
    if (error instanceof DiskError) throw error;
    // File systems without hard links refuse with many different errors. A real fault shows again without the link.
    return (error as NodeJS.ErrnoException).code === 'EEXIST' ? null : tryCreateWithoutLink(path);
  } finally {
    remove(draft);
  }
}

/** Creates the lock file without a hard link. The file is briefly empty, and another process may remove it meanwhile. */
function tryCreateWithoutLink(path: string): number | null {
  let fd: number;
  try {
    fd = openSync(path, 'wx+');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return null;
    throw toDiskError('lock', path, error);
  }
  const isLocked = attempt('lock', path, () => lockAndWriteHolder(fd));
  if (isLocked && whichFile(path, fd) === 'own') return fd;
  closeSync(fd);
  return null;
}

/** Returns false if another process has locked the file. */
function lockAndWriteHolder(fd: number): boolean {
  const answer = tryFlock(fd);
  if (answer === 'busy') return false;
  writeFileSync(fd, holderText(answer === 'taken' ? 'flock' : 'file'));
  return true;
}

/** Removes the lock of a dead holder. @throws EnvelopeError `LOCKED`, DiskError */
function removeAbandoned(directory: string, path: string): void {
  const fd = openExisting(path);
  if (fd === null) return;
  try {
    const answer = tryFlock(fd);
    const holder = readHolder(fd);
    if (answer === 'busy') throw lockedError(directory, path, holder);
    const isGone = holder === null || (answer === 'taken' && holder.kind === 'flock');
    // The holder may be alive without holding a flock, if it runs an earlier version or lacks the `koffi` package.
    if (!isGone && (isAlive(holder, fd) || (answer === 'taken' && isOpenElsewhere(fd)))) {
      throw lockedError(directory, path, holder);
    }
    // Another process may have replaced the file before this one locked it.
    if (whichFile(path, fd) !== 'own') return;
    moveAside(path, fd);
    // Wait until a remote holder has noticed the takeover. Earlier versions record no host and never notice, so skip the
    // wait for them.
    if (!isGone && holder.place !== null && !isLocalHolder(holder)) waitForOldHolder();
  } finally {
    closeQuietly(fd);
  }
}

function openExisting(path: string): number | null {
  try {
    return openSync(path, 'r+');
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return null;
    // Another user's file can be locked through a read-only descriptor, except on network file systems.
    if (UNWRITABLE.includes(code)) return attempt('lock', path, () => openSync(path, 'r'));
    throw toDiskError('lock', path, error);
  }
}

/** Removes the file only if it is still the one open as `fd`. An earlier version may have replaced it. */
function moveAside(path: string, fd: number): void {
  const aside = `${path}.stale.${randomBytes(6).toString('hex')}`;
  try {
    renameSync(path, aside);
  } catch {
    // Another process was faster and may have created a new lock. The caller tries again.
    return;
  }
  if (whichFile(aside, fd) !== 'own') putBack(aside, path);
  remove(aside);
}

function putBack(aside: string, path: string): void {
  try {
    linkSync(aside, path);
  } catch {
    // A third process took the path, or hard links are unsupported. The holder will notice its loss.
  }
}

function waitForOldHolder(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TAKEOVER_WAIT_MS);
}

/** @throws EnvelopeError `LOCKED` when the kernel knows of a holder. */
function assertUnlocked(directory: string): void {
  const path = `${directory}/LOCK`;
  let fd: number;
  try {
    fd = openSync(path, 'r');
  } catch {
    return;
  }
  try {
    if (tryFlock(fd) === 'busy') throw lockedError(directory, path, readHolder(fd));
  } finally {
    closeQuietly(fd);
  }
}

function lockedError(directory: string, path: string, holder: Holder | null): EnvelopeError {
  const isOwn = holder !== null && holder.pid === process.pid && isLocalHolder(holder);
  const advice = isOwn
    ? '. That is this very process: close it there first, or share what is open, on `globalThis` if a development server loads modules anew'
    : '';
  return new EnvelopeError(
    'LOCKED',
    `${directory} is in use by ${describeHolder(holder)} (see ${path})${advice}`,
  );
}

/** Null if the file names no holder or cannot be read, as happens over SMB while it is locked. */
function readHolder(fd: number): Holder | null {
  try {
    return parseHolder(readFileSync(fd, 'utf8'));
  } catch {
    return null;
  }
}

/** Whether the path names the open file. An unexpected error counts as `own`, since other operations will report it. */
function whichFile(path: string, fd: number): 'own' | 'other' | 'none' {
  try {
    const named = statSync(path, { bigint: true });
    const open = fstatSync(fd, { bigint: true });
    return named.ino === open.ino && named.dev === open.dev ? 'own' : 'other';
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? 'none' : 'own';
  }
}

function remove(path: string): void {
  try {
    unlinkSync(path);
  } catch {}
}
