/** The synchronous functions of `node:fs`, without `Sync` in their names. All its other forms are made from these. */
import fs from 'node:fs';
import { dirname, join, resolve, sep } from 'node:path';
import { DiskError, type Inode } from '../overlay_disk.ts';
import type { EventLoop } from './event_loop.ts';
import type { FileSystem } from './file_system.ts';
import {
  attempt,
  bytesOf,
  direntOf,
  type FileOptions,
  flagsOf,
  invalid,
  modeOf,
  nameAs,
  optionsOf,
  pathOf,
  positionOf,
  rangeOf,
  statfsOf,
  statsOf,
  timeMsOf,
  viewOf,
} from './file_values.ts';
import { type Callback, codedError } from './overlay.ts';

const LETTERS = [...'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789'];

export function fileCalls(loop: EventLoop, system: FileSystem): Record<string, Callback> {
  const descriptors = descriptorCalls(system);
  const calls = {
    ...descriptors,
    ...wholeFileCalls(system, descriptors),
    ...attributeCalls(system),
    ...nameCalls(system),
    ...directoryCalls(loop, system),
  };
  return { ...calls, cp: treeCopier(loop, calls) };
}

function onPath<Result>(syscall: string, work: (path: string, ...rest: unknown[]) => Result) {
  return (given: unknown, ...rest: unknown[]): Result => {
    const path = pathOf(given);
    return attempt(syscall, [path], () => work(path, ...rest));
  };
}

function onTwoPaths(syscall: string, work: (from: string, to: string, ...rest: unknown[]) => void): Callback {
  return (from, to, ...rest) =>
    attempt(syscall, [pathOf(from), pathOf(to)], () => work(pathOf(from), pathOf(to), ...rest));
}

function onDescriptor<Result>(syscall: string, work: (fd: number, ...rest: unknown[]) => Result) {
  return (fd: unknown, ...rest: unknown[]): Result => {
    if (typeof fd !== 'number') throw invalid('fd', fd);
    return attempt(syscall, [], () => work(fd, ...rest));
  };
}

function descriptorCalls(system: FileSystem) {
  return {
    open: onPath('open', (path, flags, mode) => system.open(path, flagsOf(flags), modeOf(mode, 0o666))),
    close: onDescriptor('close', (fd) => system.close(fd)),
    read: onDescriptor('read', (fd, buffer, ...range) => system.read(fd, ...rangeOf(buffer, range))),
    readv: onDescriptor('read', (fd, buffers, position) => {
      const start = positionOf(position);
      let count = 0;
      for (const buffer of buffers as unknown[])
        count += system.read(fd, viewOf(buffer), start === null ? null : start + count);
      return count;
    }),
    write: onDescriptor('write', (fd, data, ...rest) =>
      typeof data === 'string'
        ? system.write(fd, bytesOf(data, rest[1]), positionOf(rest[0]))
        : system.write(fd, ...rangeOf(data, rest)),
    ),
    writev: onDescriptor('write', (fd, buffers, position) =>
      system.write(fd, Buffer.concat((buffers as unknown[]).map(viewOf)), positionOf(position)),
    ),
    ftruncate: onDescriptor('ftruncate', (fd, size) => system.truncate(fd, positionOf(size) ?? 0)),
    fsync: onDescriptor('fsync', (fd) => system.sync(system.inodeOf(fd))),
    fdatasync: onDescriptor('fdatasync', (fd) => system.sync(system.inodeOf(fd))),
  };
}

function wholeFileCalls(
  system: FileSystem,
  calls: ReturnType<typeof descriptorCalls>,
): Record<string, Callback> {
  const using = <Result>(
    file: unknown,
    { flag, mode }: FileOptions,
    work: (fd: number) => Result,
  ): Result => {
    if (typeof file === 'number') return work(file);
    const fd = calls.open(file, flag, mode);
    try {
      return work(fd);
    } finally {
      calls.close(fd);
    }
  };
  const readRest = (fd: number): Buffer => {
    const bytes = Buffer.alloc(attempt('fstat', [], () => statsOf(system.inodeOf(fd)).size));
    return bytes.subarray(0, calls.read(fd, bytes));
  };
  const writing =
    (flag: string): Callback =>
    (file, data, given) => {
      const options = optionsOf(given);
      const bytes = bytesOf(data, options.encoding);
      using(file, { flag: options.flag || flag, mode: options.mode }, (fd) => {
        attempt('write', [], () => system.writeAll(fd, bytes));
        if (options.flush) calls.fsync(fd);
      });
    };
  return {
    readFile(file, given) {
      const options = optionsOf(given);
      const bytes = using(file, options, readRest);
      return options.encoding ? bytes.toString(options.encoding as BufferEncoding) : bytes;
    },
    writeFile: writing('w'),
    appendFile: writing('a'),
    truncate: (file, size) => using(file, { flag: 'r+' }, (fd) => calls.ftruncate(fd, size)),
    copyFile: onTwoPaths('copyfile', (from, to, mode) => {
      const { inode } = system.find(from);
      if (inode.kind === 'directory') throw new DiskError('EISDIR');
      const bytes = using(from, {}, readRest);
      const fd = system.open(to, flagsOf(Number(mode) & fs.constants.COPYFILE_EXCL ? 'wx' : 'w'), 0);
      try {
        system.setMode(system.inodeOf(fd), statsOf(inode).mode);
        system.writeAll(fd, bytes);
      } catch (error) {
        system.unlink(to);
        throw error;
      } finally {
        system.close(fd);
      }
    }),
  };
}

/** Each has three forms, as in `chmod`, `lchmod` and `fchmod`. */
function attributeCalls(system: FileSystem): Record<string, Callback> {
  const forms = (
    name: string,
    work: (inode: Inode, ...rest: unknown[]) => unknown,
  ): Record<string, Callback> => {
    const syscall = name.replace(/s$/, '');
    return {
      [name]: onPath(syscall, (path, ...rest) => work(system.find(path).inode, ...rest)),
      [`l${name}`]: onPath(`l${syscall}`, (path, ...rest) => work(system.find(path, 'keep').inode, ...rest)),
      [`f${name}`]: onDescriptor(`f${syscall}`, (fd, ...rest) => work(system.inodeOf(fd), ...rest)),
    };
  };
  const { stat, lstat, fstat } = forms('stat', (inode, options) => statsOf(inode, optionsOf(options)));
  const orNothing =
    (call: Callback): Callback =>
    (path, options) =>
      optionsOf(options).throwIfNoEntry === false
        ? unless(['ENOENT', 'ENOTDIR'], () => call(path, options))
        : call(path, options);
  return {
    stat: orNothing(stat),
    lstat: orNothing(lstat),
    fstat,
    ...forms('chmod', (inode, mode) => system.setMode(inode, modeOf(mode))),
    ...forms('chown', (inode, uid, gid) => {
      const given = Object.entries({ uid, gid }).filter(([, id]) => id !== -1);
      system.setAttributes(inode, Object.fromEntries(given));
    }),
    ...forms('utimes', (inode, atime, mtime) =>
      system.setAttributes(inode, { atimeMs: timeMsOf(atime), mtimeMs: timeMsOf(mtime) }),
    ),
    statfs: onPath('statfs', (path, options) => statfsOf(system.space(path), optionsOf(options))),
    access: onPath('access', (path, mode) => {
      const { inode } = system.find(path);
      if (Number(mode) & fs.constants.X_OK && !(statsOf(inode).mode & 0o111)) throw new DiskError('EACCES');
    }),
  };
}

function nameCalls(system: FileSystem): Record<string, Callback> {
  return {
    rename: onTwoPaths('rename', (from, to) => system.rename(from, to)),
    link: onTwoPaths('link', (from, to) => system.link(from, to)),
    symlink: onTwoPaths('symlink', (target, path) => system.symlink(target, path)),
    unlink: onPath('unlink', (path) => system.unlink(path)),
    realpath: onPath('realpath', (path, options) =>
      nameAs(optionsOf(options), system.find(path || '.').path),
    ),
    readlink: onPath('readlink', (path, options) => {
      const { kind, target } = system.find(path, 'keep').inode;
      if (kind !== 'link') throw new DiskError('EINVAL');
      return nameAs(optionsOf(options), target);
    }),
  };
}

function directoryCalls(loop: EventLoop, system: FileSystem): Record<string, Callback> {
  /** Returns the first directory that it has made. */
  const makeAll = (path: string, mode: number): string | undefined => {
    const found = unless(['ENOENT'], () => system.find(path));
    if (found?.inode.kind === 'directory') return undefined;
    const first = found === undefined && path !== '' ? makeAll(dirname(path), mode) : undefined;
    // A path that ends in a dot or two exists as soon as its parent does.
    if (!/(^|[/\\])\.\.?$/.test(path)) system.makeDirectory(path, mode);
    return first ?? resolve(path);
  };
  const removeAll = (path: string): void => {
    if (system.find(path, 'keep').inode.kind !== 'directory') system.unlink(path);
    else {
      for (const [name] of system.list(path)) removeAll(path + sep + name);
      system.removeDirectory(path);
    }
  };
  return {
    mkdir: onPath('mkdir', (path, given) => {
      const { recursive, mode } =
        typeof given === 'object' ? optionsOf(given) : { recursive: false, mode: given };
      return recursive ? makeAll(path, modeOf(mode, 0o777)) : system.makeDirectory(path, modeOf(mode, 0o777));
    }),
    mkdtemp: onPath('mkdtemp', (prefix, options) => {
      const path = prefix + Array.from({ length: 6 }, () => loop.environment.random.pick(LETTERS)).join('');
      system.makeDirectory(path, 0o700);
      return nameAs(optionsOf(options), path);
    }),
    rmdir: onPath('rmdir', (path, options) =>
      optionsOf(options).recursive ? removeAll(path) : system.removeDirectory(path),
    ),
    rm: onPath('lstat', (path, given) => {
      const { force, recursive } = optionsOf(given);
      const found = unless(force ? ['ENOENT'] : [], () => system.find(path, 'keep'));
      if (found?.inode.kind === 'directory' && !recursive)
        throw codedError('ERR_FS_EISDIR', `Path is a directory: rm returned EISDIR (is a directory) ${path}`);
      if (found !== undefined) removeAll(path);
    }),
    readdir: onPath('scandir', (path, given) => {
      const options = optionsOf(given);
      const found: unknown[] = [];
      const folders = [''];
      for (const folder of folders) {
        const parent = folder === '' ? path : join(path, folder);
        for (const [name, inode] of system.list(parent)) {
          const below = join(folder, name);
          found.push(
            options.withFileTypes ? direntOf(nameAs(options, name), inode, parent) : nameAs(options, below),
          );
          if (options.recursive && inode.kind === 'directory') folders.push(below);
        }
      }
      return found;
    }),
  };
}

function treeCopier(loop: EventLoop, calls: Record<string, Callback>): Callback {
  const copy = (from: string, to: string, options: fs.CopyOptions): void => {
    const { filter, dereference, recursive, force = true, errorOnExist, preserveTimestamps } = options;
    const isWanted = filter?.(from, to) ?? filter === undefined;
    if (isWanted instanceof Promise) loop.refuse('fs.cp with an async filter');
    if (!isWanted) return;
    const stats = calls[dereference ? 'stat' : 'lstat'](from) as fs.Stats;
    if (stats.isDirectory()) {
      if (!recursive) throw codedError('ERR_FS_EISDIR', `Recursive option is required to copy ${from}`);
      calls.mkdir(to, { recursive, mode: stats.mode });
      for (const name of calls.readdir(from) as string[]) copy(join(from, name), join(to, name), options);
      return;
    }
    const isThere = calls.lstat(to, { throwIfNoEntry: false }) !== undefined;
    if (isThere && !force && errorOnExist) throw codedError('ERR_FS_CP_EEXIST', `${to} already exists`);
    if (isThere && !force) return;
    if (isThere) calls.unlink(to);
    calls.mkdir(dirname(to), { recursive: true });
    if (stats.isSymbolicLink()) {
      const target = String(calls.readlink(from));
      calls.symlink(options.verbatimSymlinks ? target : resolve(dirname(from), target), to);
    } else calls.copyFile(from, to);
    if (preserveTimestamps) calls.lutimes(to, stats.atime, stats.mtime);
  };
  return (fromGiven, toGiven, options) => {
    const [from, to] = [pathOf(fromGiven), pathOf(toGiven)];
    if ((resolve(to) + sep).startsWith(resolve(from) + sep))
      throw codedError('ERR_FS_CP_EINVAL', `Cannot copy ${from} into itself`);
    copy(from, to, options ?? {});
  };
}

/** Returns undefined if the work fails with one of these codes. */
function unless<Result>(codes: readonly unknown[], work: () => Result): Result | undefined {
  try {
    return work();
  } catch (error) {
    if (codes.includes((error as NodeJS.ErrnoException).code)) return undefined;
    throw error;
  }
}
