/**
 * The directory of a change stream. Beside what `ChangeStream` keeps there, it has the file `TARGET`: a JSON object with the
 * stream's name, the sort of its target, and whatever that target must remember.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { basename, resolve } from 'node:path';
import { promisify } from 'node:util';
import { CorruptionError, EnvelopeError } from '../base/errors.ts';
import { utf8 } from '../codec/bytes.ts';
import { isSystemEntry } from '../directory/paths.ts';
import type { Disk } from '../io/disk.ts';
import { type DirectoryLock, lockDirectory } from '../io/node/directory_lock.ts';
import { NodeDisk } from '../io/node/disk.ts';
import { attempt } from '../io/node/disk_error.ts';
import { GuardedDisk } from '../io/node/guarded_disk.ts';
import { ScratchDirectory } from '../io/node/scratch_directory.ts';
import { replaceFile } from '../io/replace_file.ts';

const FILE = 'TARGET';

export class StreamDirectory {
  readonly path: string;
  readonly disk: Disk;
  /** What `save` has stored last, or null. */
  state: unknown = null;
  /** Tells the stream from others of its cluster. It stays when the directory moves to another machine. */
  name: string;
  readonly #target: string;
  readonly #release: () => void;

  private constructor(path: string, target: string, lock: DirectoryLock, release: () => void) {
    this.path = path;
    this.disk = new GuardedDisk(new NodeDisk({ reads: 'auto' }), lock);
    this.name = `${hostname()}:${basename(path)}`;
    this.#target = target;
    this.#release = release;
  }

  /**
   * @param given Null: a temporary directory, which `close` removes.
   * @param target Such as `the Kafka topic shop`. Another target would lack the earlier events, so it is refused later.
   * @throws EnvelopeError `USAGE`, `LOCKED`; DiskError
   */
  static async open(given: string | null, target: string): Promise<StreamDirectory> {
    if (given === null) {
      const scratch = new ScratchDirectory(tmpdir());
      return new StreamDirectory(scratch.path, target, scratch.lock, () => scratch.remove());
    }
    const path = resolve(given);
    attempt('mkdir', path, () => mkdirSync(path, { recursive: true, mode: 0o700 }));
    assertMayHoldStream(path);
    const lock = lockDirectory(path);
    const directory = new StreamDirectory(path, target, lock, () => lock.release());
    try {
      if (!directory.#resume()) await directory.save(null);
      return directory;
    } catch (error) {
      directory.close();
      throw error;
    }
  }

  /** Returns once the state is durable. */
  async save(state: unknown): Promise<void> {
    const bytes = utf8(`${JSON.stringify({ name: this.name, target: this.#target, state })}\n`);
    await promisify(replaceFile)(this.disk, this.path, FILE, bytes);
    this.state = state;
  }

  close(): void {
    this.#release();
  }

  /** Returns false if no stream has begun here. */
  #resume(): boolean {
    const path = `${this.path}/${FILE}`;
    // A run that has failed to open its target, as with a mistyped topic, has made no copy.
    if (!existsSync(path) || !existsSync(`${this.path}/copy`)) return false;
    const { name, target, state } = readTargetFile(path);
    if (target !== this.#target)
      throw new EnvelopeError(
        'USAGE',
        `${this.path} has the position of a stream to ${target}, not to ${this.#target}: give each stream a directory of its own`,
      );
    this.name = name;
    this.state = state;
    return true;
  }
}

function readTargetFile(path: string): { name: string; target: string; state: unknown } {
  const text = attempt('view', path, () => readFileSync(path, 'utf8'));
  try {
    const { name, target, state } = JSON.parse(text);
    return { name, target, state };
  } catch {
    throw new CorruptionError(path, 0, 'it is no JSON object');
  }
}

/** A mistyped path must not put the copy among a node's files, or anybody else's. */
function assertMayHoldStream(path: string): void {
  const names = attempt('list', path, () => readdirSync(path));
  const other = names.find((name) => !isSystemEntry(name) && !/^(LOCK.*|TARGET\.new)$/.test(name));
  if (other !== undefined && !names.includes(FILE))
    throw new EnvelopeError(
      'USAGE',
      `${path} is neither empty nor a change stream's directory: ${other} is in it; name a new one`,
    );
}
