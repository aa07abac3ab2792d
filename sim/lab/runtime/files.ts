/** `node:fs`. A process reads real files, and writes only to its output, as loggers do through descriptors 1 and 2. */
import fs from 'node:fs';
import { devNull } from 'node:os';
import { promisify } from 'node:util';
import type { EventLoop } from './event_loop.ts';
import {
  type Callback,
  callbackOf,
  fieldsFrom,
  functionNames,
  overlay,
  refusals,
  systemError,
  trusted,
  withCallback,
} from './overlay.ts';
import type { Print } from './process_object.ts';

const READS_BY_PATH = ['access', 'lstat', 'readdir', 'readFile', 'readlink', 'realpath', 'stat'];
/** These differ between runs, and not every system has them. */
const CHANGING = /^\/(proc|sys|dev(?!\/null$|\/shm\/))\//;
const STREAMS = new Map<unknown, 'stdout' | 'stderr'>([
  [1, 'stdout'],
  [2, 'stderr'],
]);

export function filesOf(loop: EventLoop, print: Print) {
  const calls = synchronousCalls(loop, print);
  const later = fieldsFrom(Object.keys(calls), (name) => withCallback(loop, calls[name]));
  for (const { realpath } of [calls, later]) Object.assign(realpath, { native: realpath });
  const existsSync: Callback = (path) => !CHANGING.test(String(path)) && trusted(fs, 'existsSync')(path);
  const createReadStream = (path: fs.PathLike, options?: string | object): fs.ReadStream =>
    fs.createReadStream(path, {
      ...(typeof options === 'string' ? { encoding: options } : options),
      fs: own,
    } as object);
  const own = overlay(fs, {
    ...refusals(
      loop,
      'fs.',
      functionNames(fs).filter((name) => /^[a-z]/.test(name)),
    ),
    ...refusals(loop, 'fs.', [
      'opendir',
      'opendirSync',
      'ReadStream',
      'WriteStream',
      'FileReadStream',
      'FileWriteStream',
      'Utf8Stream',
    ]),
    ...Object.fromEntries(Object.entries(calls).map(([name, call]) => [`${name}Sync`, call])),
    ...later,
    close: (fd: unknown, done = (): void => {}) => later.close(fd, done),
    read(...args: unknown[]): void {
      const done = callbackOf(args.pop());
      later.read(...args, (error: unknown, count: unknown) => done(error, count, args[1]));
    },
    existsSync,
    exists: (path: unknown, done: Callback) => loop.defer(() => done(existsSync(path))),
    createReadStream,
    promises: overlay(fs.promises, {
      ...refusals(loop, 'fs.promises.', functionNames(fs.promises)),
      ...fieldsFrom(READS_BY_PATH, (name) => promisify(later[name])),
    }),
  });
  const read = promisify(later.read) as Callback;
  Object.assign(own.read, {
    [promisify.custom]: async (...args: unknown[]) => ({ bytesRead: await read(...args), buffer: args[1] }),
  });
  Object.assign(own.exists, { [promisify.custom]: promisify(withCallback(loop, existsSync)) });
  return own;
}

function synchronousCalls(loop: EventLoop, print: Print): Record<string, Callback> {
  const real =
    (name: string): Callback =>
    (path, ...rest) => {
      if (CHANGING.test(String(path))) throw systemError(name, 'ENOENT');
      return trusted(fs, `${name}Sync`)(path, ...rest);
    };
  const expectReading = (flags: unknown = 'r'): void => {
    if (!loop.isAlive || (flags !== 'r' && flags !== fs.constants.O_RDONLY))
      loop.refuse('fs.open for writing');
  };
  const opened = new Set<unknown>();
  loop.cleanups.add(() => {
    for (const fd of opened) real('close')(fd);
    opened.clear();
  });
  return {
    ...fieldsFrom([...READS_BY_PATH, 'fstat'], real),
    read: (fd, ...rest) => (fd === 0 ? 0 : real('read')(fd, ...rest)),
    readFile(path, options) {
      expectReading((options as { flag?: unknown } | undefined)?.flag);
      // The standard input is empty.
      return real('readFile')(path === 0 ? devNull : path, options);
    },
    open(path, flags) {
      expectReading(flags);
      const fd = real('open')(path, flags);
      opened.add(fd);
      return fd;
    },
    close(fd) {
      if (opened.delete(fd)) real('close')(fd);
      else if (!STREAMS.has(fd)) throw systemError('close', 'EBADF');
    },
    write(fd, data, offset, length) {
      let bytes = Buffer.from(data as string);
      if (typeof data !== 'string' && typeof offset === 'number')
        bytes = bytes.subarray(offset).subarray(0, length as number | undefined);
      print(STREAMS.get(fd) ?? loop.refuse('fs.write'), bytes);
      return bytes.length;
    },
    fsync() {},
  };
}
