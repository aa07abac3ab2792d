/**
 * Preload this module to make Node's file system and `process.platform` behave as on Windows, following libuv's
 * `src/win/fs.c`. Paths keep this system's form.
 *
 * - A sync needs a writable descriptor (`EPERM`), so directories cannot be synced.
 * - A file opened with `UV_FS_O_EXLOCK` cannot be opened again, and an open file cannot be opened with it (`EBUSY`).
 * - An open file can be renamed or removed, but not replaced by a rename (`EPERM`). A removed file keeps its name until it
 *   is closed, but cannot be opened (`EPERM`).
 * - A directory with open files cannot be renamed (`EPERM`).
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

const EXLOCK = 0x10000000;
const WRITING = fs.constants.O_WRONLY | fs.constants.O_RDWR;

interface OpenFile {
  path: string;
  readonly canWrite: boolean;
  readonly isAlone: boolean;
  isRemoved: boolean;
}

type Callback = (error: Error | null, ...rest: never[]) => void;

const real = { ...fs };
const open = new Map<number, OpenFile>();

function refusal(code: string, syscall: string, path: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${code}: refused as on Windows, ${syscall} '${path}'`), {
    code,
    syscall,
    path,
  });
}

function users(path: string): OpenFile[] {
  return [...open.values()].filter((file) => file.path === path);
}

function openSync(path: string, flags: string | number = 'r', mode?: number): number {
  const number = typeof flags === 'number' ? flags : 0;
  const isAlone = (number & EXLOCK) !== 0;
  const others = users(path);
  if (others.some(({ isRemoved }) => isRemoved)) throw refusal('EPERM', 'open', path);
  if (others.some((other) => other.isAlone) || (isAlone && others.length > 0))
    throw refusal('EBUSY', 'open', path);
  const fd = real.openSync(path, typeof flags === 'number' ? number & ~EXLOCK : flags, mode);
  const canWrite = typeof flags === 'number' ? (number & WRITING) !== 0 : flags !== 'r';
  open.set(fd, { path, canWrite, isAlone, isRemoved: false });
  return fd;
}

function closeSync(fd: number): void {
  const file = open.get(fd);
  open.delete(fd);
  real.closeSync(fd);
  if (file?.isRemoved === true && users(file.path).length === 0) real.unlinkSync(file.path);
}

function syncWith(call: (fd: number) => void): (fd: number) => void {
  return (fd) => {
    const file = open.get(fd);
    if (file?.canWrite === false) throw refusal('EPERM', 'fsync', file.path);
    call(fd);
  };
}

function renameSync(from: string, to: string): void {
  const isWithin = ({ path }: OpenFile): boolean => path.startsWith(`${from}/`);
  if (users(from).some(({ isAlone }) => isAlone)) throw refusal('EBUSY', 'rename', from);
  if (users(to).length > 0 || [...open.values()].some(isWithin)) throw refusal('EPERM', 'rename', from);
  real.renameSync(from, to);
  for (const file of users(from)) file.path = to;
}

function unlinkSync(path: string): void {
  const files = users(path);
  if (files.some(({ isAlone }) => isAlone)) throw refusal('EBUSY', 'unlink', path);
  if (files.length === 0) real.unlinkSync(path);
  for (const file of files) file.isRemoved = true;
}

function later(call: (...args: never[]) => unknown) {
  return (...args: unknown[]): void => {
    const done = args.pop() as Callback;
    setImmediate(() => {
      let result: unknown;
      try {
        result = call(...(args as never[]));
      } catch (error) {
        done(error as Error);
        return;
      }
      done(null, result as never);
    });
  };
}

const fsyncSync = syncWith(real.fsyncSync);
const fdatasyncSync = syncWith(real.fdatasyncSync);
Object.assign(fs, { openSync, closeSync, renameSync, unlinkSync, fsyncSync, fdatasyncSync });
Object.assign(fs, {
  open: later(openSync),
  close: later(closeSync),
  unlink: later(unlinkSync),
  fsync: later(fsyncSync),
  fdatasync: later(fdatasyncSync),
});
syncBuiltinESMExports();
Object.defineProperty(process, 'platform', { value: 'win32' });
