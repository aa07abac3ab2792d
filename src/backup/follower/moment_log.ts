/**
 * The entries that a follower has fetched, on its own disk. Each record of this log is a run of the source's entries, or the
 * moment in which the runs before it end. Only whole, durable moments are applied, so a restart reaches every moment again
 * that anybody has seen, also without the source.
 */

import { decode } from '@msgpack/msgpack';
import { assert } from '../../base/assert.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import { crc32 } from '../../codec/crc32.ts';
import { packIntoSharedBuffer } from '../../codec/message_pack.ts';
import type { Clock } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import { silentLogger } from '../../io/logger.ts';
import { resultOf, type Steps } from '../../io/steps.ts';
import { type Entry, EntryKind, type GroupId, type Index, type Term } from '../../log/entry.ts';
import type { GroupLog } from '../../log/group_log.ts';
import { Log } from '../../log/log.ts';
import { GROUP } from '../../tools/inspect/new_store.ts';
import {
  EntryCursor,
  type EntryRun,
  type Marked,
  packEntries,
  unpackEntries,
} from '../../wire/backup/history_transfer.ts';
import type { Position } from '../history/contents.ts';
import { agree } from '../history/lines.ts';
import type { Waits } from '../waits.ts';

const SEGMENT_BYTES = size('follower-segment-bytes', 16 * 1024 * 1024, 2000);
/** The source waits while this much is not durable. */
const UNSYNCED_BYTES_MAX = size('follower-unsynced-bytes', 8 * 1024 * 1024, 500);
/** This much of the applied log stays, so that a promotion can bring other followers to the same moment. */
const KEPT_BYTES = 64 * 1024 * 1024;
const PIECE_BYTES = 4 * 1024 * 1024;
const SPACE_CHECK_MS = 100;

/** Stands for the term of a base's last entry, which its tables do not tell. */
export const UNKNOWN_TERM: Term = 0;

/** A moment that a follower has. */
export interface Reached {
  /** As the cluster names it. */
  readonly history: string;
  /** On the wall clock. */
  readonly timeMs: number;
  /** See `ManifestState`. */
  readonly mark: number;
  readonly positions: readonly Position[];
  /** The name of the log object that ends in it, if it came from a history. */
  readonly logObject?: string;
  /** The cluster's, if it came from there. The log lacks the founders. */
  readonly members?: Marked['members'];
  /** Likewise. See `Cut.standbys`. */
  readonly standbys?: readonly string[];
  /** It is the state with which the successor of the last copy's cluster began. */
  readonly isOrigin?: true;
}

export type MomentRecord = { readonly run: EntryRun } | { readonly moment: Reached };

/** The place in the log that a copy's tables cover, and what they hold. */
export interface LogStart
  extends Pick<Reached, 'history' | 'positions' | 'logObject' | 'members' | 'standbys'> {
  readonly index: Index;
  /** A base has none before its first moment. */
  readonly timeMs?: number;
}

interface MomentLogOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly waits: Waits;
  readonly directory: string;
}

/** Whether every entry of `lower` is in `upper`. */
export function covers(upper: readonly Position[], lower: readonly Position[]): boolean {
  const indices = new Map(upper.map(({ group, index }) => [group, index]));
  return lower.every(({ group, index }) => index <= (indices.get(group) ?? -1));
}

/** Whether the log that ends in `upper` can have the entries `lower`. Only the last entry of each group can be compared. */
export function mayContinue(upper: readonly Position[], lower: readonly Position[]): boolean {
  const ends = new Map(upper.map((position) => [position.group, position]));
  return lower.every((position) => {
    const end = ends.get(position.group);
    if (end === undefined || end.index < position.index) return false;
    return end.index === position.index ? agree(end, position) : end.term >= position.term;
  });
}

export function diverged(address: string): EnvelopeError {
  return new EnvelopeError(
    'DIVERGED',
    `the log of ${address} does not continue that of this copy: one of them has writes that the other lacks. To follow it, begin in an empty directory`,
  );
}

export class MomentLog {
  readonly history: string;
  /** The last entry of each group that has been added. */
  readonly positions = new Map<GroupId, Position>();
  /** The size of the runs that this process has added. */
  addedBytes = 0;
  readonly #log: Log;
  readonly #records: GroupLog;
  readonly #waits: Waits;
  /** The last moment, which may not be durable yet. Before the first, the start. */
  #last: LogStart;
  /** The indices of the moments that are not durable yet. */
  readonly #unsynced: Index[] = [];
  #durableMomentIndex: Index;
  #nextIndex: Index = 0;
  #term: Term = 0;
  #unsyncedBytes = 0;

  /** @throws CorruptionError, DiskError */
  static *open({ disk, clock, waits, directory }: MomentLogOptions, start: LogStart): Steps<MomentLog> {
    const sizes = { preallocate: 'never', segmentBytes: SEGMENT_BYTES.value } as const;
    const log = yield* resultOf<Log>(
      (done) => Log.open({ disk, clock, directory, logger: silentLogger, ...sizes }, done),
      (opened) => opened.close(() => {}),
    );
    try {
      return new MomentLog(log, waits, yield* lastMomentOf(log.group(GROUP), start, directory));
    } catch (error) {
      log.close(() => {});
      throw error;
    }
  }

  private constructor(log: Log, waits: Waits, last: LogStart) {
    this.history = last.history;
    this.#log = log;
    this.#records = log.group(GROUP);
    this.#waits = waits;
    this.#last = last;
    this.#durableMomentIndex = last.index;
    this.rewind();
    log.onFailure = () => waits.wake();
    this.#records.onDurable = (index) => {
      while (this.#unsynced[0] <= index) [this.#durableMomentIndex] = this.#unsynced.splice(0, 1);
      if (index === this.#records.lastIndex) this.#unsyncedBytes = 0;
      waits.wake();
    };
  }

  /** The records up to here are whole moments, and durable. */
  get durableMomentIndex(): Index {
    return this.#durableMomentIndex;
  }

  /** The last moment that has been added. */
  get last(): LogStart {
    return this.#last;
  }

  get failure(): Error | null {
    return this.#log.failure;
  }

  /** Why nothing becomes durable, or null. */
  get trouble(): Error | null {
    return this.#log.failure ?? this.#log.outOfSpace;
  }

  /** @throws CorruptionError, DiskError */
  read(index: Index): MomentRecord {
    return recordAt(this.#records, index);
  }

  /** Up to some `PIECE_BYTES` of the group's entries, which begin with that one. Null if the log lacks it. */
  *entriesFrom(group: GroupId, from: Index): Steps<EntryRun | null> {
    const entries: Entry[] = [];
    let bytes = 0;
    let index = yield* this.#afterMomentBefore(group, from);
    for (; index >= this.#records.firstIndex && index < this.#durableMomentIndex; index++) {
      const record = this.read(index);
      if ('run' in record && record.run.group === group) {
        const { firstIndex, entries: packed } = record.run;
        if (firstIndex > from + entries.length) break;
        for (const entry of unpackEntries(packed, firstIndex)) if (entry.index >= from) entries.push(entry);
        if (entries.length > 0) bytes += packed.length;
        if (bytes >= PIECE_BYTES) break;
      }
      yield null;
    }
    return entries.length === 0 ? null : { group, firstIndex: from, entries: packEntries(entries) };
  }

  /** Forgets the runs after the last moment, since the next source may have a moment among them. */
  rewind(): void {
    this.#nextIndex = this.#last.index + 1;
    this.#term = this.#records.lastTerm + 1;
    this.positions.clear();
    for (const position of this.#last.positions) this.positions.set(position.group, position);
  }

  /** Whether the entry is the last one of its group here, as far as that can be told. */
  endsWith(entry: Position): boolean {
    const own = this.positions.get(entry.group);
    return own?.index === entry.index && (own.term === UNKNOWN_TERM || agree(own, entry));
  }

  /**
   * Adds the entries that are new. A new group's run must begin with its first entry.
   * @param address Names the source in an error.
   * @throws EnvelopeError `DIVERGED`; DiskError
   */
  *addRun(run: EntryRun, address: string): Steps<void> {
    const { group, firstIndex } = run;
    yield* this.#awaitRoom();
    const cursor = new EntryCursor(run.entries, firstIndex);
    const position = (): Position => {
      const { index, term, payload } = cursor.entry();
      return { group, index, term, checksum: crc32(payload) };
    };
    const known = this.positions.get(group)?.index ?? firstIndex - 1;
    while (cursor.index < known) if (!cursor.next()) return;
    if (known < firstIndex - 1 || (known >= firstIndex && !this.endsWith(position())))
      throw diverged(address);
    const entries = cursor.rest();
    if (entries.length === 0) return;
    while (cursor.next());
    this.#append({ run: { group, firstIndex: known + 1, entries } });
    this.addedBytes += entries.length;
    this.positions.set(group, position());
  }

  /**
   * Ends a moment, unless the log has entries beyond it. Call it after its runs.
   * @throws EnvelopeError `DIVERGED`; DiskError
   */
  *addMoment(moment: Reached, address: string): Steps<void> {
    yield* this.#awaitRoom();
    if (!covers(moment.positions, [...this.positions.values()])) return;
    if (!moment.positions.every((position) => this.endsWith(position))) throw diverged(address);
    for (const position of moment.positions)
      if (this.positions.get(position.group)?.checksum === null) this.positions.set(position.group, position);
    const positions = [...this.positions.values()].sort((a, b) => a.group - b.group);
    this.#last = { ...moment, positions, index: this.#nextIndex };
    this.#unsynced.push(this.#nextIndex);
    this.#append({ moment: { ...moment, positions } });
  }

  /** Deletes old records, of those up to that one. */
  trim(index: Index): void {
    this.#records.compact(Math.min(index, this.#records.indexWithin(KEPT_BYTES) - 1));
  }

  close(done: () => void): void {
    this.#log.close(done);
  }

  /** The record after the last moment that lacks the entry, or else the first. */
  *#afterMomentBefore(group: GroupId, entry: Index): Steps<Index> {
    let index = this.#durableMomentIndex;
    for (; index >= this.#records.firstIndex; index--) {
      const record = this.read(index);
      if (
        'moment' in record &&
        !record.moment.positions.some((one) => one.group === group && one.index >= entry)
      )
        break;
      yield null;
    }
    return Math.max(index + 1, this.#records.firstIndex);
  }

  *#awaitRoom(): Steps<void> {
    const hasRoom = (): boolean => this.#unsyncedBytes < UNSYNCED_BYTES_MAX.value;
    while (this.trouble === null && !hasRoom()) yield* this.#waits.until(hasRoom, SPACE_CHECK_MS);
    if (this.trouble !== null) throw this.trouble;
  }

  #append(record: MomentRecord): void {
    assert(this.#nextIndex > this.#durableMomentIndex, 'a durable moment is never replaced');
    const payload = packIntoSharedBuffer(record);
    this.#records.append({ index: this.#nextIndex++, term: this.#term, kind: EntryKind.Command, payload });
    this.#unsyncedBytes += payload.length;
    this.#log.flush();
  }
}

function recordAt(records: GroupLog, index: Index): MomentRecord {
  return decode(records.entry(index).payload) as MomentRecord;
}

function* lastMomentOf(records: GroupLog, start: LogStart, directory: string): Steps<LogStart> {
  if (records.lastIndex < start.index || records.firstIndex > start.index + 1)
    throw new EnvelopeError('CORRUPTION', `${directory} does not continue its checkpoint`);
  for (let index = records.lastIndex; index > start.index; index--) {
    const record = recordAt(records, index);
    if ('moment' in record) return { ...record.moment, index };
    yield null;
  }
  return start;
}
