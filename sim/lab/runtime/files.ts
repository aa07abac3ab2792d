/** `node:fs` on the disk of the process's host. An asynchronous call takes effect at once and answers in the next turn, except a sync. */
import fs from 'node:fs';
import { promisify } from 'node:util';
import type { OverlayDisk } from '../overlay_disk.ts';
import type { EventLoop } from './event_loop.ts';
import { fileCalls } from './file_calls.ts';
import { dirOf, FileHandle, type Files, isIterable, promised } from './file_handle.ts';
import { FileSystem } from './file_system.ts';
import { attempt, type OpenFile, optionsOf } from './file_values.ts';
import {
  type Callback,
  callbackOf,
  extend,
  fieldsFrom,
  functionNames,
  overlay,
  refusals,
  withCallback,
} from './overlay.ts';
import type { Print } from './process_object.ts';

/** An asynchronous sync takes this long, so that a power loss can come first. */
const SYNC_MS = 1;
/** These calls also pass their buffer to the callback. Their promises name the two results. */
const TRANSFERS = {
  read: ['bytesRead', 'buffer'],
  readv: ['bytesRead', 'buffers'],
  write: ['bytesWritten', 'buffer'],
  writev: ['bytesWritten', 'buffers'],
};

export function filesOf(
  loop: EventLoop,
  print: Print,
  disk: OverlayDisk,
  descriptors: Map<number, OpenFile>,
) {
  const system = new FileSystem(loop, disk, print, descriptors);
  const calls = fileCalls(loop, system);
  calls.opendir = (path, options) =>
    dirOf(loop, path, calls.readdir(path, { ...optionsOf(options), withFileTypes: true }) as fs.Dirent[]);
  const later = callbackForms(loop, system, calls);
  for (const { realpath } of [calls, later]) Object.assign(realpath, { native: realpath });
  const existsSync: Callback = (path) => {
    try {
      calls.access(path);
      return true;
    } catch {
      return false;
    }
  };
  const exists = (path: unknown, done: Callback): void => loop.defer(() => done(existsSync(path)));
  const [ReadStream, WriteStream] = [fs.ReadStream, fs.WriteStream].map((real) =>
    streamOf(real, () => files),
  );
  const own = {
    ...refusals(
      loop,
      'fs.',
      functionNames(fs).filter((name) => /^[a-z]/.test(name)),
    ),
    ...refusals(loop, 'fs.', ['Utf8Stream']),
    ...Object.fromEntries(Object.entries(calls).map(([name, call]) => [`${name}Sync`, call])),
    ...later,
    existsSync,
    exists: Object.assign(exists, { [promisify.custom]: promised(withCallback(loop, existsSync)) }),
    ReadStream,
    WriteStream,
    FileReadStream: ReadStream,
    FileWriteStream: WriteStream,
    createReadStream: (...args: unknown[]) => new ReadStream(...args),
    createWriteStream: (...args: unknown[]) => new WriteStream(...args),
  };
  const files: object = overlay(fs, {
    ...own,
    promises: promiseForms(loop, own as Files, Object.keys(calls)),
  });
  return files;
}

function callbackForms(loop: EventLoop, system: FileSystem, calls: Files): Files {
  const later = fieldsFrom(Object.keys(calls), (name) => withCallback(loop, calls[name]));
  for (const [name, [countName, bufferName]] of Object.entries(TRANSFERS)) {
    const call = later[name];
    const transfer: Callback = (fd, ...args) => {
      const done = callbackOf(args.pop());
      if (name === 'read' && !ArrayBuffer.isView(args[0]))
        args.unshift(Object(args[0]).buffer ?? Buffer.alloc(16_384));
      call(fd, ...args, (error: unknown, count = 0) => done(error, count, args[0]));
    };
    const withResults = (...args: unknown[]) =>
      new Promise((resolve, reject) =>
        transfer(...args, (error: unknown, count: number, buffer: unknown) =>
          error ? reject(error) : resolve({ [countName]: count, [bufferName]: buffer }),
        ),
      );
    later[name] = Object.assign(transfer, { [promisify.custom]: withResults });
  }
  const { close } = later;
  const slowSync =
    (name: string): Callback =>
    (fd, given) => {
      const done = callbackOf(given);
      if (!system.isOnDisk(fd)) return later[name](fd, done);
      const inode = system.inodeOf(fd);
      const timer = loop.after(SYNC_MS, () => {
        loop.release(timer);
        try {
          attempt(name, [], () => system.sync(inode));
        } catch (error) {
          return done(error);
        }
        return done(null);
      });
      return loop.hold(timer);
    };
  return {
    ...later,
    close: (fd, done = (): void => {}) => close(fd, done),
    ...fieldsFrom(['fsync', 'fdatasync'], slowSync),
  };
}

function promiseForms(loop: EventLoop, files: Files, simulated: readonly string[]): object {
  const names = functionNames(fs.promises);
  const open = async (...args: unknown[]) =>
    new FileHandle(files, (await promised(files.open)(...args)) as number);
  const writing =
    (name: string, flag: string) =>
    async (file: unknown, data: unknown, given?: unknown): Promise<unknown> => {
      if (file instanceof FileHandle) return file.writeFile(data, given);
      if (!isIterable(data)) return promised(files[name])(file, data, given);
      const options = optionsOf(given);
      const handle = await open(file, options.flag ?? flag, options.mode);
      return handle.writeFile(data, options).finally(() => handle.close());
    };
  const readFile = promised(files.readFile);
  return overlay(fs.promises, {
    ...refusals(loop, 'fs.promises.', names),
    ...fieldsFrom(
      names.filter((name) => simulated.includes(name)),
      (name) => promised(files[name]),
    ),
    open,
    readFile: (file: unknown, options: unknown) =>
      readFile(file instanceof FileHandle ? file.fd : file, options),
    writeFile: writing('writeFile', 'w'),
    appendFile: writing('appendFile', 'a'),
  });
}

/** Node's streams take the functions that they call as an option. */
function streamOf(real: typeof fs.ReadStream | typeof fs.WriteStream, filesNow: () => object) {
  return extend<fs.ReadStream | fs.WriteStream>(real, (stream, [path, given]) => {
    const options: Record<string, unknown> =
      typeof given === 'string' ? { encoding: given } : { ...(given as object) };
    // Without it, the stream would use the real files.
    options.fs ||= filesNow();
    const handle = options.fd;
    if (handle instanceof FileHandle) {
      const close = (_fd: number, done: () => void) => handle.close().then(done, done);
      Object.assign(options, { fd: handle.fd, fs: Object.create(filesNow(), { close: { value: close } }) });
      handle.once('close', () => stream.close());
    }
    Reflect.apply(real, stream, [path, options]);
  });
}
