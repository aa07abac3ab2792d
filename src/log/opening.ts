/**
 * Opens a log: reads what is there, and makes durable what the log is going to rest on.
 *
 * What was read may be in the system's memory only, and a sync alone does not change that: after one that has failed the
 * system takes what it could not write for clean, shows it to the next process, and lets its syncs succeed (Rebello et al.,
 * "Can applications recover from fsync failures?", USENIX ATC 2020). So whatever no attestation vouches for is written again
 * before it is synced:
 * - the last segment from its last attestation on, the same bytes to the same place;
 * - without an attestation in it, all of it, which is one batch at most, to a new file that takes its name; so is the first
 *   segment of a new log, and one that a crash kept from being begun;
 * - zeros over a torn tail, to the end of the file. Before these are durable a mark at their beginning, which is no record,
 *   has the next opening do it again: the old bytes must never come back to life behind new records;
 * - the last removal of a segment.
 * A crash in between leaves what was there, or a torn tail that nothing attests.
 */

import { EnvelopeError, type Outcome } from '../base/errors.ts';
import { rarely, sometimes } from '../base/rare.ts';
import { readStubbornly } from '../base/read_error.ts';
import type { Clock } from '../io/clock.ts';
import type { AppendFile, Disk } from '../io/disk.ts';
import type { Logger } from '../io/logger.ts';
import { type RecoveredLog, recoverLog } from './recovery.ts';
import { SEGMENT_HEADER_BYTES, segmentPath, writeSegmentHeader } from './segment_header.ts';
import { repeatRemoval } from './segment_row.ts';
import type { SpareSegment } from './spare_segment.ts';

const PIECE_BYTES = 256 * 1024;
/** No record begins like this. */
const CUT_MARK = new Uint8Array([0xff]);
/** Bad places that the node's log names one by one. */
const REPORTED_MAX = 100;

export interface OpeningOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly directory: string;
  readonly spare: SpareSegment;
  readonly damage: 'refuse' | 'name';
}

export interface OpenedLog {
  readonly recovered: RecoveredLog;
  /** Number of the segment that the log goes on in. */
  readonly segment: number;
  /** That segment's file, at the place where the next record goes. All before that place is durable. */
  readonly file: AppendFile;
}

type Done = (outcome: Outcome<OpenedLog>) => void;

/** `done` is called later, never from within the call. */
export function openSegments(options: OpeningOptions, done: Done): void {
  new Opening(options, done).start();
}

class Opening {
  readonly #options: OpeningOptions;
  readonly #done: Done;
  #file: AppendFile | null = null;
  #isOver = false;
  #syncsInFlight = 0;

  constructor(options: OpeningOptions, done: Done) {
    this.#options = options;
    this.#done = done;
  }

  start(): void {
    this.#attempt(() => {
      const { disk, directory, spare, damage } = this.#options;
      disk.makeDirectory(directory);
      spare.clear();
      const recovered = recoverLog(disk, directory, damage);
      this.#report(recovered);
      // Were the one before it to come back when it is gone, there would be a gap.
      if (recovered.firstSegment > 1) repeatRemoval(disk, this.#path(recovered.firstSegment - 1));
      if (recovered.attestedEnd > 0) {
        this.#writeTail(recovered);
        return;
      }
      spare.prepare();
      spare.whenSettled(() => this.#attempt(() => this.#writeAnew(recovered)));
    });
  }

  /** A line for each bad place, up to a bound, and one for a torn tail. */
  #report({ damage, segment, position, dirtyEnd }: RecoveredLog): void {
    const { logger } = this.#options;
    if (dirtyEnd > position) {
      sometimes('a torn tail of the log is cut');
      const tail = { path: this.#path(segment), offset: position, bytes: dirtyEnd - position };
      logger.log('info', 'log-torn-tail-cut', tail);
    }
    for (const { path, offset, message } of damage.slice(0, REPORTED_MAX)) {
      logger.log('warn', 'log-damaged', { path, offset, why: message });
    }
    if (damage.length > REPORTED_MAX) logger.log('warn', 'log-damaged-further', { places: damage.length });
  }

  #writeAnew(recovered: RecoveredLog): void {
    const { disk, spare } = this.#options;
    const { position, previousEnd } = recovered;
    const segment = Math.max(1, recovered.segment);
    const path = this.#path(segment);
    const file = spare.openUnnamed();
    this.#file = file;
    if (position > 0) this.#copy(path, 0, position, file);
    else {
      if (segment > 1) rarely('a segment that a crash interrupted is begun again');
      const header = new Uint8Array(SEGMENT_HEADER_BYTES);
      writeSegmentHeader(header, 0, { segment, previousEnd });
      file.append(header);
    }
    file.sync(
      this.#then(() => {
        file.close();
        spare.install(path);
        this.#finish(recovered, segment, disk.openAppend(path, file.position));
      }),
    );
  }

  #writeTail(recovered: RecoveredLog): void {
    const { disk } = this.#options;
    const { segment, attestedEnd, position, dirtyEnd } = recovered;
    const path = this.#path(segment);
    const file = disk.openAppend(path, attestedEnd);
    this.#file = file;
    this.#copy(path, attestedEnd, position, file);
    if (dirtyEnd <= position) {
      this.#finish(recovered, segment, file);
      return;
    }
    file.append(CUT_MARK);
    const zeros = new Uint8Array(PIECE_BYTES);
    while (file.position < file.size) {
      file.append(zeros.subarray(0, Math.min(zeros.length, file.size - file.position)));
    }
    file.sync(
      this.#then(() => {
        file.close();
        const marked = disk.openAppend(path, position);
        this.#file = marked;
        marked.append(zeros.subarray(0, CUT_MARK.length));
        marked.close();
        this.#finish(recovered, segment, disk.openAppend(path, position));
      }),
    );
  }

  /** Appends what stands in a file from `start` to `end`: where it stands already, it is written once more. */
  #copy(path: string, start: number, end: number, to: AppendFile): void {
    const from = this.#options.disk.open(path);
    try {
      for (let at = start; at < end; at += PIECE_BYTES) {
        to.append(readStubbornly(() => from.view(at, Math.min(PIECE_BYTES, end - at))));
      }
    } finally {
      from.close();
    }
  }

  /** Makes all durable and reports. */
  #finish(recovered: RecoveredLog, segment: number, file: AppendFile): void {
    const { disk, directory } = this.#options;
    this.#file = file;
    const onSynced = this.#then(() => {
      this.#syncsInFlight--;
      if (this.#syncsInFlight > 0) return;
      this.#isOver = true;
      this.#done({ ok: true, value: { recovered, segment, file } });
    });
    this.#syncsInFlight = 2;
    file.sync(onSynced);
    disk.syncDirectory(directory, onSynced);
  }

  /** The callback of a sync: goes on with the next step, or ends with the error. */
  #then(step: () => void): (error: Error | null) => void {
    return (error) => {
      if (this.#isOver) return;
      if (error === null) this.#attempt(step);
      else this.#fail(error);
    };
  }

  /** Runs a step; what it throws about the log or the disk is the outcome, anything else is not ours to handle. */
  #attempt(step: () => void): void {
    try {
      step();
    } catch (error) {
      if (!(error instanceof EnvelopeError) || error.code === 'ASSERTION') throw error;
      this.#options.clock.later(() => this.#fail(error));
    }
  }

  #fail(error: Error): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#file?.close();
    this.#done({ ok: false, error });
  }

  #path(segment: number): string {
    return segmentPath(this.#options.directory, segment);
  }
}
