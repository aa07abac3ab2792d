/**
 * Opens a log: reads it, and makes everything that it will rely on durable.
 *
 * The bytes read may exist only in the page cache, and a sync does not fix that. After a failed sync the kernel marks the
 * lost pages clean, serves them to the next process, and lets its syncs succeed (Rebello et al., "Can applications recover
 * from fsync failures?", USENIX ATC 2020). So everything without an attestation is rewritten before it is synced:
 * - The last segment from its last attestation on, in place.
 * - A segment without any attestation (at most one batch), to a new file that takes its name. The first segment of a new
 *   log, and a segment whose creation was interrupted, are written the same way.
 * - Zeros over a torn tail, up to the end of the file. Until they are durable, a mark at their start makes the next opening
 *   repeat this. The old bytes must never reappear after new records.
 * - The last removal of a segment.
 *
 * A crash during these steps leaves the old contents, or an unattested torn tail.
 */

import { EnvelopeError, type Outcome } from '../base/errors.ts';
import { rarely, sometimes } from '../base/rare.ts';
import { readWithRetries } from '../base/read_error.ts';
import { size } from '../base/sizes.ts';
import type { Clock } from '../io/clock.ts';
import type { AppendFile, Disk } from '../io/disk.ts';
import type { Logger } from '../io/logger.ts';
import { type RecoveredLog, recoverLog } from './recovery.ts';
import { SEGMENT_HEADER_BYTES, segmentPath, writeSegmentHeader } from './segment_header.ts';
import { repeatRemoval } from './segment_list.ts';
import type { SpareSegment } from './spare_segment.ts';

const PIECE_BYTES = size('log-rewrite-bytes', 256 * 1024, 1024);
/** Marks the start of a torn tail while the tail is being zeroed. No valid record starts with this byte. */
const CUT_MARK = new Uint8Array([0xff]);
/** At most this many damaged places are logged individually. */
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
  /** The segment to append to. */
  readonly segment: number;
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
      // The last segment deletion may not be durable, so repeat it. If the file reappeared later, the log could have a gap.
      if (recovered.firstSegment > 1) repeatRemoval(disk, this.#path(recovered.firstSegment - 1));
      if (recovered.attestedEnd > 0) {
        this.#writeTail(recovered);
        return;
      }
      spare.prepare();
      spare.whenSettled(() => this.#attempt(() => this.#writeAnew(recovered)));
    });
  }

  /** Logs a torn tail, and each damaged place up to a limit. */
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
    const zeros = new Uint8Array(PIECE_BYTES.value);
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

  /** Copies the bytes `[start, end)` of a file to `to`, which may be the same file at the same offset. */
  #copy(path: string, start: number, end: number, to: AppendFile): void {
    const from = this.#options.disk.open(path);
    try {
      for (let at = start; at < end; at += PIECE_BYTES.value) {
        to.append(readWithRetries(() => from.view(at, Math.min(PIECE_BYTES.value, end - at))));
      }
    } finally {
      from.close();
    }
  }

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

  /** Makes a sync's callback, which runs the next step or reports the error. */
  #then(step: () => void): (error: Error | null) => void {
    return (error) => {
      if (this.#isOver) return;
      if (error === null) this.#attempt(step);
      else this.#fail(error);
    };
  }

  /** Runs a step. Log and disk errors become the outcome, and other exceptions propagate. */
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
