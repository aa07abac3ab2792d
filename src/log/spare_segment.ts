/**
 * Preallocates the file of the next segment, because overwriting zeros makes syncs much cheaper than growing a file does.
 * The file is named `spare.tmp` until the log needs it. If it is not ready by then, the log uses an ordinary file.
 */

import { DiskError } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import type { AppendFile, Disk } from '../io/disk.ts';
import type { Logger } from '../io/logger.ts';

const SPARE_NAME = 'spare.tmp';

export interface SpareOptions {
  readonly disk: Disk;
  readonly logger: Logger;
  readonly directory: string;
  readonly segmentBytes: number;
  readonly preallocate: 'ahead' | 'never';
}

export class SpareSegment {
  readonly #options: SpareOptions;
  readonly #path: string;
  #state: 'absent' | 'being-made' | 'ready' = 'absent';
  #onSettled: (() => void) | null = null;

  constructor(options: SpareOptions) {
    this.#options = options;
    this.#path = `${options.directory}/${SPARE_NAME}`;
  }

  /** Deletes the preallocated file. If an earlier process left it, its contents cannot be trusted. */
  clear(): void {
    const { disk } = this.#options;
    if (disk.exists(this.#path)) disk.remove(this.#path);
    this.#state = 'absent';
  }

  /** Starts preallocating a spare, unless that is disabled or one exists. */
  prepare(): void {
    const { disk, preallocate, segmentBytes } = this.#options;
    if (preallocate === 'never' || this.#state !== 'absent') return;
    this.#state = 'being-made';
    try {
      disk.preallocate(this.#path, segmentBytes, (error) => this.#onMade(error));
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#onMade(error);
    }
  }

  /** Calls `done`, at once or later, when no preallocation is running. */
  whenSettled(done: () => void): void {
    if (this.#state === 'being-made') this.#onSettled = done;
    else done();
  }

  /** Opens the spare, or a new empty file if there is none. `install` gives it its name. */
  openUnnamed(): AppendFile {
    const { disk } = this.#options;
    return this.#state === 'ready' ? disk.openAppend(this.#path, 0) : disk.create(this.#path);
  }

  /** Renames the file from `openUnnamed` to `path`, replacing any other. The name is not durable yet. */
  install(path: string): void {
    this.#options.disk.rename(this.#path, path);
    this.#state = 'absent';
  }

  /** Creates the file `path`, from the spare if there is one. The name is not durable yet. */
  openSegment(path: string): AppendFile {
    const { disk, logger } = this.#options;
    if (this.#state === 'ready') {
      this.install(path);
      return disk.openAppend(path, 0);
    }
    sometimes('a segment is begun before its spare is ready');
    // Log only if preallocation is still running. Otherwise it was never requested, or its failure is already logged.
    if (this.#state === 'being-made') {
      const why =
        'the log was written faster than the file could be made: its syncs take longer until the next one';
      logger.log('info', 'log-segment-not-preallocated', { path, why });
    }
    // An earlier attempt may have created the file before running out of space.
    if (disk.exists(path)) disk.remove(path);
    return disk.create(path);
  }

  #onMade(error: DiskError | null): void {
    this.#state = error === null ? 'ready' : 'absent';
    if (error !== null) {
      const why = `${error.message}: the next segment grows as it is written, and its syncs take longer`;
      this.#options.logger.log('warn', 'log-preallocation-failed', { path: this.#path, why });
      this.#discard();
    }
    const settled = this.#onSettled;
    this.#onSettled = null;
    settled?.();
  }

  /** Removes a partial spare. If that fails, the file only wastes space. */
  #discard(): void {
    try {
      this.clear();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#options.logger.log('warn', 'log-spare-not-removed', { path: this.#path, why: error.message });
    }
  }
}
