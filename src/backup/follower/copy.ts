/**
 * One copy of a cluster's data: its stores, and the log of the moments that have been fetched for it. Its directory has:
 *
 * - `kept`: the tables of the checkpoint (`checkpoint.ts`);
 * - `live`: the stores. Each start makes them anew from `kept`, so no crash leaves them between two moments;
 * - `moments`: the log (`moment_log.ts`);
 * - `base`: downloads, until the first checkpoint.
 */

import { addTo } from '../../base/add_to.ts';
import { assert } from '../../base/assert.ts';
import { size } from '../../base/sizes.ts';
import { DIRECTORIES, removeInSteps } from '../../directory/paths.ts';
import type { Disk } from '../../io/disk.ts';
import type { Steps } from '../../io/steps.ts';
import type { GroupId, Index } from '../../log/entry.ts';
import type { EntryRun } from '../../wire/backup/history_transfer.ts';
import { SPAN_BREAK_MS } from '../history/outline.ts';
import { Replay, type ReplayOptions } from '../restore/replay.ts';
import type { GroupTables } from '../restore/store_writing.ts';
import type { Waits } from '../waits.ts';
import { Backlog, STEP_BYTES } from './backlog.ts';
import { type Checkpoint, keepOnly, linkTables, writeCheckpoint } from './checkpoint.ts';
import { type LogStart, MomentLog, type Reached } from './moment_log.ts';

/** A checkpoint flushes all stores, and a restart applies the log since then. While catching up, larger tables are cheaper. */
const CHECKPOINT_BYTES = size('follower-checkpoint-bytes', 8 * 1024 * 1024, 300);
const CATCH_UP_FACTOR = 8;
const CHECKPOINT_MS = 5 * 60_000;

export interface CopyOptions extends Omit<ReplayOptions, 'groups'> {
  readonly waits: Waits;
}

export function copyDirectory(directory: string, number: number): string {
  return `${directory}/copy-${number}`;
}

/** Fills the replay's directory anew, with links to the tables of another, and opens it. */
export function* openOnLinks(
  disk: Disk,
  replay: Replay,
  from: string,
  groups: readonly GroupTables[],
): Steps<void> {
  const to = replay.directory;
  yield* removeInSteps(disk, to);
  for (const name of DIRECTORIES) disk.makeDirectory(`${to}/${name}`);
  yield* linkTables(disk, { from, to }, groups);
  yield* replay.open(groups);
}

/** Another source or chain may name the same state by an earlier time. A longer step back is that of a clock which was set. */
function notBefore(last: Reached | null, moment: Reached): Reached {
  const backMs = (last?.timeMs ?? 0) - moment.timeMs;
  return backMs > 0 && backMs < SPAN_BREAK_MS ? { ...moment, timeMs: moment.timeMs + backMs } : moment;
}

export class Copy {
  readonly number: number;
  readonly log: MomentLog;
  readonly replay: Replay;
  /** The last moment that has been applied. Null until a base has reached its first. */
  moment: Reached | null = null;
  /** The size of the runs that this process has applied. */
  appliedBytes = 0;
  readonly #options: CopyOptions;
  readonly #directory: string;
  /** The last record of the log that has been applied whole. */
  #index: Index;
  /** False from the beginning of a moment's first run until its end. */
  #isAtMoment = true;
  /** The directories of `kept` with new names. A checkpoint that has failed may leave some. */
  readonly #unsynced = new Set<string>();
  #checkpointed: { readonly bytes: number; readonly atMs: number };

  /** Opens the log. `load` then opens the stores. */
  static *open(options: CopyOptions, number: number, start: LogStart): Steps<Copy> {
    const directory = `${copyDirectory(options.directory, number)}/moments`;
    return new Copy(options, number, yield* MomentLog.open({ ...options, directory }, start), start);
  }

  private constructor(options: CopyOptions, number: number, log: MomentLog, start: LogStart) {
    this.number = number;
    this.log = log;
    this.#options = options;
    this.#directory = copyDirectory(options.directory, number);
    this.#index = start.index;
    this.#checkpointed = { bytes: 0, atMs: options.clock.monotonicMs() };
    const groups = start.positions.length;
    this.replay = new Replay({ ...options, directory: `${this.#directory}/live`, groups });
  }

  get hasStoredMoments(): boolean {
    return this.#index < this.log.durableMomentIndex;
  }

  get isAtMoment(): boolean {
    return this.#isAtMoment;
  }

  get isCheckpointDue(): boolean {
    const bytes = this.appliedBytes - this.#checkpointed.bytes;
    if (bytes >= CHECKPOINT_BYTES.value * (this.hasStoredMoments ? CATCH_UP_FACTOR : 1)) return true;
    return bytes > 0 && this.#options.clock.monotonicMs() >= this.#checkpointed.atMs + CHECKPOINT_MS;
  }

  *loadCheckpoint({ moment, groups }: Checkpoint): Steps<void> {
    const { disk } = this.#options;
    // The stores will give the numbers of the other tables to new ones.
    yield* keepOnly(disk, `${this.#directory}/kept`, groups);
    yield* removeInSteps(disk, `${this.#directory}/base`);
    yield* this.load(`${this.#directory}/kept`, groups);
    this.moment = moment;
  }

  /** Opens the stores on links to the tables of that directory. */
  load(from: string, groups: readonly GroupTables[]): Steps<void> {
    return openOnLinks(this.#options.disk, this.replay, from, groups);
  }

  /**
   * Applies the next stored moment. After a full disk, another call goes on.
   * @param address Names the source in an error.
   * @param onWhole Runs at the whole states inside a long moment (`backlog.ts`).
   */
  *applyMoment(address: string, onWhole?: () => Steps<void>): Steps<Reached> {
    assert(this.hasStoredMoments, 'only a whole and durable moment is applied');
    if (onWhole !== undefined && this.#isAtMoment) yield* this.#applyBacklog(address, onWhole);
    for (;;) {
      const record = this.log.read(this.#index + 1);
      if ('moment' in record) {
        this.replay.assertAt(record.moment.positions, address);
        this.#index++;
        this.#isAtMoment = true;
        this.moment = notBefore(this.moment, record.moment);
        return this.moment;
      }
      this.#isAtMoment = false;
      yield* this.replay.apply(record.run, address);
      this.#index++;
      this.appliedBytes += record.run.entries.length;
    }
  }

  /** Applies the runs of the next moment, if they are many and of several groups. */
  *#applyBacklog(address: string, onWhole: () => Steps<void>): Steps<void> {
    const runs = new Map<GroupId, Index[]>();
    let [index, bytes] = [this.#index, 0];
    for (let record = this.log.read(index + 1); 'run' in record; record = this.log.read(index + 1)) {
      addTo(runs, record.run.group, ++index);
      bytes += record.run.entries.length;
      if (bytes > STEP_BYTES.value) yield null;
    }
    if (runs.size < 2 || bytes <= STEP_BYTES.value) return;
    const read = (number: Index): EntryRun => (this.log.read(number) as { readonly run: EntryRun }).run;
    this.#isAtMoment = false;
    yield* new Backlog({ replay: this.replay, runs, read, address, onWhole }).apply();
    this.#index = index;
    this.appliedBytes += bytes;
  }

  /** A copy without a checkpoint does not outlive its process, so it needs no record that it has applied. */
  forgetApplied(): void {
    this.log.trim(this.#index);
  }

  /** Makes this copy the follower's, as of its last moment. Later moments may be applied as soon as the steps have begun. */
  *checkpoint(): Steps<void> {
    const { disk, clock, directory } = this.#options;
    const { moment, appliedBytes: bytes } = this;
    const index = this.#index;
    assert(moment !== null && this.#isAtMoment, 'a checkpoint is taken at a moment');
    const groups = yield* this.replay.withFlushedTables((flushed) => this.#keep(flushed));
    yield* writeCheckpoint(disk, directory, { copy: this.number, moment, index, groups });
    this.#checkpointed = { bytes, atMs: clock.monotonicMs() };
    this.log.trim(index);
    yield* keepOnly(disk, `${this.#directory}/kept`, groups);
    yield* removeInSteps(disk, `${this.#directory}/base`);
  }

  /** `done` is called once the log's files are closed too. */
  close(done: () => void): void {
    this.replay.close();
    this.log.close(done);
  }

  /** Gives the tables durable links in `kept`, and returns them. */
  *#keep(groups: readonly GroupTables[]): Steps<readonly GroupTables[]> {
    const { disk } = this.#options;
    const places = { from: `${this.#directory}/live`, to: `${this.#directory}/kept` };
    yield* linkTables(disk, places, groups, (changed) => this.#unsynced.add(changed));
    for (const changed of this.#unsynced) yield (done) => disk.syncDirectory(changed, done);
    this.#unsynced.clear();
    return groups;
  }
}
