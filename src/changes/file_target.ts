/**
 * JSON Lines appended to a file. A crash or a full disk may leave half a line at its end, which is cut off: that event has not
 * been confirmed, so it comes again. When the path names another file or none, as after a log rotation, the target syncs the
 * old file and opens the path anew.
 */
import { statSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { promisify } from 'node:util';
import { EnvelopeError } from '../base/errors.ts';
import type { Disk } from '../io/disk.ts';
import { toDiskError } from '../io/node/disk_error.ts';
import { tryFlock } from '../io/node/flock.ts';
import { LINE_START, LineEncoder } from './event_json.ts';
import type { StreamEvent } from './stream/event.ts';
import type { Target } from './target.ts';

const SEARCH_BYTES = 64 * 1024;
/** A sync begins after this much, so that `confirm` has little left to wait for. */
const UNSYNCED_BYTES_MAX = 16 * 1024 * 1024;

interface OpenFile {
  readonly handle: FileHandle;
  readonly identity: string;
}

export class FileTarget implements Target {
  readonly #path: string;
  readonly #disk: Disk;
  readonly encoder = new LineEncoder();
  #file: OpenFile;
  /** The last lines are written while the next are made. It stays rejected after a failure. */
  #writing = Promise.resolve();
  /** Likewise. */
  #syncing = Promise.resolve();
  #unsyncedBytes = 0;

  private constructor(path: string, disk: Disk, file: OpenFile) {
    this.#path = path;
    this.#disk = disk;
    this.#file = file;
  }

  /** @throws EnvelopeError `USAGE`, `LOCKED`; DiskError */
  static async open(given: string, disk: Disk): Promise<FileTarget> {
    const path = resolve(given);
    return new FileTarget(path, disk, await openFile(path, disk));
  }

  async write(events: readonly StreamEvent[]): Promise<void> {
    await this.#followRotation();
    this.#writing = this.#append(this.encoder.encode(events));
    this.#writing.catch(() => {});
  }

  onMoment(): Promise<void> {
    return this.#followRotation();
  }

  async confirm(): Promise<void> {
    await this.#writing;
    await this.#sync();
  }

  async close(): Promise<void> {
    await this.#writing.catch(() => {});
    await this.#syncing.catch(() => {});
    await this.#file.handle.close();
  }

  async #append(lines: Buffer): Promise<void> {
    const { handle } = this.#file;
    try {
      for (let at = 0; at < lines.length;) at += (await handle.write(lines, at)).bytesWritten;
    } catch (error) {
      // If this fails too, the next start cuts the line.
      await cutTornLine(handle, this.#path).catch(() => {});
      throw toDiskError('append', this.#path, error);
    }
    this.#unsyncedBytes += lines.length;
    if (this.#unsyncedBytes >= UNSYNCED_BYTES_MAX) this.#sync().catch(() => {});
  }

  #sync(): Promise<void> {
    const { handle } = this.#file;
    this.#unsyncedBytes = 0;
    this.#syncing = this.#syncing.then(() =>
      handle.datasync().catch((error: unknown) => {
        throw toDiskError('sync', this.#path, error);
      }),
    );
    return this.#syncing;
  }

  async #followRotation(): Promise<void> {
    await this.#writing;
    const named = statSync(this.#path, { bigint: true, throwIfNoEntry: false });
    if (named !== undefined && identityOf(named) === this.#file.identity) return;
    await this.confirm();
    await this.close();
    this.#file = await openFile(this.#path, this.#disk);
  }
}

function identityOf({ dev, ino }: { dev: bigint; ino: bigint }): string {
  return `${dev} ${ino}`;
}

async function openFile(path: string, disk: Disk): Promise<OpenFile> {
  let handle: FileHandle | undefined;
  try {
    if (statSync(path, { throwIfNoEntry: false })?.isFile() === false)
      throw new EnvelopeError('USAGE', `${path} is no regular file: name one, or use standard output`);
    handle = await open(path, 'a+', 0o600);
    if (tryFlock(handle.fd) === 'busy')
      throw new EnvelopeError('LOCKED', `another process writes to ${path}`);
    await cutTornLine(handle, path);
    await promisify(disk.syncDirectory).call(disk, dirname(path));
    return { handle, identity: identityOf(await handle.stat({ bigint: true })) };
  } catch (error) {
    await handle?.close();
    throw error instanceof EnvelopeError ? error : toDiskError('open', path, error);
  }
}

/** @throws EnvelopeError `USAGE` if the unfinished line is not an event's. */
async function cutTornLine(handle: FileHandle, path: string): Promise<void> {
  const { size } = await handle.stat();
  const read = async (from: number, to: number): Promise<Buffer> =>
    (await handle.read(Buffer.alloc(to - from), 0, to - from, from)).buffer;
  let lineAt = 0;
  for (let end = size; end > 0 && lineAt === 0; end -= SEARCH_BYTES) {
    const start = Math.max(0, end - SEARCH_BYTES);
    const found = (await read(start, end)).lastIndexOf('\n');
    if (found >= 0) lineAt = start + found + 1;
  }
  if (lineAt === size) return;
  // After a power failure, some file systems show zeros in place of what was not synced.
  const begins = String(await read(lineAt, Math.min(size, lineAt + LINE_START.length))).replace(/\0+$/, '');
  if (!LINE_START.startsWith(begins))
    throw new EnvelopeError('USAGE', `${path} ends with something other than an event: name another file`);
  await handle.truncate(lineAt);
}
