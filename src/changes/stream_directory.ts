/**
 * The directory of a change stream. Beside what `ChangeStream` keeps there, it has the file `TARGET`: a JSON object with the
 * stream's name, the sort of its target, and whatever that target must remember.
 */
import { CorruptionError, EnvelopeError } from '../base/errors.ts';
import { fromUtf8, utf8 } from '../codec/bytes.ts';
import type { Disk } from '../io/disk.ts';
import { replaceFile } from '../io/replace_file.ts';
import type { Steps } from '../io/steps.ts';

export const TARGET_FILE = 'TARGET';

export interface DirectoryOptions {
  readonly disk: Disk;
  /** It exists, and no other process uses it. */
  readonly path: string;
  /** That of a new stream. */
  readonly name: string;
  /** Such as `the Kafka topic shop`. Another target would lack the earlier events, so it is refused later. */
  readonly target: string;
  /** Called by `close`. */
  readonly release: () => void;
}

export class StreamDirectory {
  readonly path: string;
  readonly disk: Disk;
  readonly close: () => void;
  /** What `save` has stored last, or null. */
  state: unknown = null;
  /** Tells the stream from others of its cluster. It stays when the directory moves to another machine. */
  name: string;
  readonly #target: string;

  private constructor({ disk, path, name, target, release }: DirectoryOptions) {
    this.path = path;
    this.disk = disk;
    this.close = release;
    this.name = name;
    this.#target = target;
  }

  /** @throws EnvelopeError `USAGE`; DiskError */
  static *open(options: DirectoryOptions): Steps<StreamDirectory> {
    const directory = new StreamDirectory(options);
    try {
      if (!directory.#resume()) yield* directory.save(null);
      return directory;
    } catch (error) {
      directory.close();
      throw error;
    }
  }

  /** Returns once the state is durable. */
  *save(state: unknown): Steps<void> {
    const bytes = utf8(`${JSON.stringify({ name: this.name, target: this.#target, state })}\n`);
    yield (done) => replaceFile(this.disk, this.path, TARGET_FILE, bytes, done);
    this.state = state;
  }

  /** Returns false if no stream has begun here. */
  #resume(): boolean {
    const path = `${this.path}/${TARGET_FILE}`;
    // A run that has failed to open its target, as with a mistyped topic, has made no copy.
    if (!this.disk.exists(path) || !this.disk.exists(`${this.path}/copy`)) return false;
    const { name, target, state } = readTargetFile(this.disk, path);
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

function readTargetFile(disk: Disk, path: string): { name: string; target: string; state: unknown } {
  const file = disk.open(path);
  try {
    const { name, target, state } = JSON.parse(fromUtf8(file.view(0, file.size)));
    return { name, target, state };
  } catch (error) {
    throw error instanceof EnvelopeError ? error : new CorruptionError(path, 0, 'it is no JSON object');
  } finally {
    file.close();
  }
}
