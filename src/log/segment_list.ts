/**
 * Tracks the sealed segments and removes obsolete ones. They are removed oldest first and one at a time, so a power cut
 * never leaves a gap.
 */
import { DiskError, toError } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import { isShortage } from '../base/shortage.ts';
import type { Clock, Timer } from '../io/clock.ts';
import type { DirectorySync } from '../io/directory_sync.ts';
import type { Disk } from '../io/disk.ts';
import type { Logger } from '../io/logger.ts';
import type { SealedSegments } from './sealed_segments.ts';
import { segmentPath } from './segment_header.ts';

export interface SegmentListOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly names: DirectorySync;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly sealed: SealedSegments;
  /** The first segment still needed, or null if none may be removed now. */
  readonly firstNeeded: () => number | null;
  /** Called if a removal could not be made durable. */
  readonly onFailure: (error: Error) => void;
}

const RETRY_MS = 1000;

export class SegmentList {
  readonly #options: SegmentListOptions;
  #first: number;
  /** The end offset of each sealed segment, oldest first. */
  readonly #ends: number[];
  #bytes: number;
  #isRemoving = false;
  #retry: Timer | null = null;

  constructor(options: SegmentListOptions, first: number, ends: number[]) {
    this.#options = options;
    this.#first = first;
    this.#ends = ends;
    this.#bytes = ends.reduce((sum, end) => sum + end, 0);
  }

  get first(): number {
    return this.#first;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Adds a newly sealed segment with this end offset. */
  seal(end: number): void {
    this.#ends.push(end);
    this.#bytes += end;
  }

  /** The oldest segment to keep if the log must fit into `bytes`. `tail` is the size of the current segment. */
  firstWithin(bytes: number, tail: number): number {
    let segment = this.#first;
    let rest = this.#bytes + tail;
    for (const end of this.#ends) {
      if (rest <= bytes) return segment;
      rest -= end;
      segment++;
    }
    return segment;
  }

  removeObsolete(): void {
    const { disk, directory, clock, logger, sealed, firstNeeded } = this.#options;
    if (this.#isRemoving || this.#first >= (firstNeeded() ?? 0)) return;
    const path = segmentPath(directory, this.#first);
    this.#isRemoving = true;
    sometimes('a segment of the log is removed');
    try {
      sealed.forget(this.#first);
      // The file may have been missing when the log was opened.
      if (disk.exists(path)) disk.remove(path);
      this.#first++;
      this.#bytes -= this.#ends.shift() ?? 0;
      this.#sync(path);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      logger.log('warn', 'log-segment-not-removed', { path, why: error.message });
      // The next compaction retries. Until then the log is merely larger than necessary.
      clock.later(() => {
        this.#isRemoving = false;
      });
    }
  }

  /** A removal that waits for space is repeated when the log is next opened. */
  close(): void {
    this.#retry?.cancel();
  }

  /** Makes a removal durable before the next one starts. */
  #sync(path: string): void {
    const { names, onFailure } = this.#options;
    names.sync((error) => {
      if (isShortage(error)) this.#planRetry(path);
      else if (error !== null) onFailure(error);
      else {
        this.#isRemoving = false;
        this.removeObsolete();
      }
    });
  }

  #planRetry(path: string): void {
    const { clock, firstNeeded } = this.#options;
    if (firstNeeded() !== null) this.#retry = clock.after(RETRY_MS, () => this.#removeAgain(path));
  }

  /** Deletes the file again. A sync that ran out of space may have lost the deletion, which a crash would then undo. */
  #removeAgain(path: string): void {
    const { disk, onFailure, firstNeeded } = this.#options;
    if (firstNeeded() === null) return;
    try {
      repeatRemoval(disk, path);
      this.#sync(path);
    } catch (error) {
      if (isShortage(error)) this.#planRetry(path);
      else onFailure(toError(error));
    }
  }
}

/** Repeats a removal that may have reached only the page cache. */
export function repeatRemoval(disk: Disk, path: string): void {
  if (!disk.exists(path)) disk.create(path).close();
  disk.remove(path);
}
