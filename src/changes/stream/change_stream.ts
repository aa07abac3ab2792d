/**
 * The change stream: a follower whose replay is watched, and a sink that takes the events.
 *
 * Its position is the follower's checkpoint, which it takes only after the sink has confirmed all events up to there. So after a
 * crash it misses nothing, and repeats the events since the checkpoint with the same ids. The directory has the follower in `copy`,
 * and the file `STREAM` with the filter and how far the snapshot has come.
 *
 * After a promotion it takes a base from the successor. The tables of its last checkpoint stay in `before` until the sink has the
 * differences (`repair.ts`).
 */

import { type Checkpoint, linkTables, readCheckpoint } from '../../backup/follower/checkpoint.ts';
import { copyDirectory, openOnLinks } from '../../backup/follower/copy.ts';
import { Follower, type FollowerOptions } from '../../backup/follower/follower.ts';
import type { Reached } from '../../backup/follower/moment_log.ts';
import type { Gap } from '../../backup/follower/source.ts';
import { Replay } from '../../backup/restore/replay.ts';
import { assert } from '../../base/assert.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import { readCheckedFile, replaceCheckedFile } from '../../directory/checked_file.ts';
import { parentOf, removeInSteps } from '../../directory/paths.ts';
import type { Steps } from '../../io/steps.ts';
import { nameOf } from '../../kv/records/key_name.ts';
import { printable } from '../../protocol/arguments.ts';
import { Deriver } from './deriver.ts';
import type { ChangeFilter, EventEncoder, Included, StreamEvent } from './event.ts';
import { EventBatch } from './event_batch.ts';
import { MomentView } from './moment_view.ts';
import { REPAIR_START, Repair, type RepairCursor } from './repair.ts';
import { SNAPSHOT_START, Snapshot, type SnapshotCursor } from './snapshot.ts';

const VERSION = 1;
/** While events flow, a checkpoint begins this often. A crash repeats the events since the last one that has ended. */
const CHECKPOINT_MS = size('change-checkpoint-ms', 5000, 100);

export interface Sink {
  /** If it has one, that gets the events. `write` then gets none, and is to pass on what the encoder has. */
  readonly encoder?: EventEncoder | undefined;
  /** Takes the next events, in order. It may return before they are durable, but must bound what it holds. */
  write(events: readonly StreamEvent[]): Steps<void>;
  /** It has all events up to a moment. That is at least each second, and before each `confirm` after the snapshot. */
  onMoment?(view: MomentView): Steps<void>;
  /** It shows transactions only whole, so `onMoment` also gets the whole states inside a long moment. */
  readonly showsState?: boolean | undefined;
  /** Returns once all written events are durable. After a crash, the sink may get all events since then again. */
  confirm(): Steps<void>;
}

export interface ChangeStreamOptions extends Omit<FollowerOptions, 'watcher'> {
  readonly sink: Sink;
  readonly filter: ChangeFilter;
  readonly included?: readonly Included[];
  /** Whether the keys of the first moment are events too. It counts only in a new directory. */
  readonly start: 'snapshot' | 'changes';
  readonly onSwitch?: (done: Switch) => void;
}

/** The stream has gone on with a successor. */
export interface Switch {
  readonly history: string;
  /** How many keys it has repaired in this run. */
  readonly keys: number;
  /** False if the successor's first writes were gone from its log, and so are among those repairs. */
  readonly isFromOrigin: boolean;
}

export type StreamStep = 'moment' | 'snapshot' | 'switch' | 'none';

interface Switching {
  /** The checkpoint whose tables are in `before`. */
  readonly before: Pick<Checkpoint, 'copy' | 'groups'>;
  readonly cursor: RepairCursor;
}

interface StreamFile {
  readonly filter: ChangeFilter;
  /** Null if no snapshot is to come. */
  readonly snapshot: SnapshotCursor | null;
  /** Events may have been written, so another base would skip changes. */
  readonly hasBase?: true;
  readonly switching?: Switching;
}

export class ChangeStream {
  readonly follower: Follower;
  readonly #options: ChangeStreamOptions;
  readonly #deriver: Deriver;
  /** As in the file. */
  #cursor: SnapshotCursor | null;
  #hasBase: boolean;
  #snapshot: Snapshot | null = null;
  /** As in the file. */
  #switching: Switching | null;
  #before: Replay | null = null;
  #repair: Repair | null = null;
  /** A step has begun and not ended, so the sink may lack events that the follower has passed. */
  #isInterrupted = false;
  #checkpointed: { readonly events: number; readonly atMs: number };

  /** @throws EnvelopeError `OTHER_FILTER`, and as `Follower.open` */
  static *open(options: ChangeStreamOptions): Steps<ChangeStream> {
    const { disk, directory, sink, filter, included = [], start } = options;
    const path = fileIn(directory);
    const isNew = !disk.exists(path);
    if (isNew && disk.exists(copyIn(directory)))
      throw new EnvelopeError('FORMAT', `${path} is missing: begin with a snapshot in an empty directory`);
    const file: StreamFile = isNew
      ? { filter, snapshot: start === 'snapshot' ? SNAPSHOT_START : null }
      : readCheckedFile<StreamFile>(disk, path, VERSION);
    if (identityOf(file.filter) !== identityOf(filter))
      throw new EnvelopeError(
        'OTHER_FILTER',
        `${directory} follows ${describe(file.filter)}, not ${describe(filter)}: give the same filter, or begin with a snapshot in an empty directory`,
      );
    disk.makeDirectory(directory);
    // The last process may have ended before its sync, and a power cut must not bring back an earlier file.
    yield* replaceCheckedFile(disk, path, VERSION, file);
    disk.makeDirectory(copyIn(directory));
    for (const parent of [directory, parentOf(directory)]) yield (done) => disk.syncDirectory(parent, done);
    if (file.switching === undefined) yield* removeInSteps(disk, beforeIn(directory));
    const watcher = new Deriver(new EventBatch(filter, included, sink.encoder), (events) =>
      sink.write(events),
    );
    const follower = yield* Follower.open({ ...options, directory: copyIn(directory), watcher });
    if (file.hasBase && follower.moment === null) {
      yield (done) => follower.close(() => done(null));
      throw new EnvelopeError(
        'GAP',
        `${copyIn(directory)} is gone, and with it the stream's position: empty the target, and begin with a snapshot in an empty directory`,
      );
    }
    return new ChangeStream(options, follower, watcher, file);
  }

  private constructor(options: ChangeStreamOptions, follower: Follower, deriver: Deriver, file: StreamFile) {
    this.follower = follower;
    this.#options = options;
    this.#deriver = deriver;
    this.#cursor = file.snapshot;
    this.#hasBase = file.hasBase === true;
    this.#switching = file.switching ?? null;
    this.#checkpointed = { events: 0, atMs: options.clock.monotonicMs() };
  }

  /** How many events it has written since it was opened. */
  get events(): number {
    return this.#deriver.written;
  }

  /** Whether events of the snapshot, or of the repair after a switch, are still to come. */
  get isInSnapshot(): boolean {
    return this.#cursor !== null || this.#switching !== null;
  }

  get isTakingBase(): boolean {
    return this.follower.moment === null || (this.#switching !== null && this.#repair === null);
  }

  /**
   * Takes the first base, or writes a part of the snapshot or the events of one moment. It takes a checkpoint when one is due.
   * @returns `none` if no moment has come in time.
   * @throws EnvelopeError `GAP`, and what the sink and the follower throw. No step may follow.
   */
  *next(waitMs = Number.POSITIVE_INFINITY): Steps<StreamStep> {
    assert(!this.#isInterrupted, 'a change stream that has failed is opened anew');
    this.#isInterrupted = true;
    const step = yield* this.#step(waitMs);
    if (step !== 'none') yield* this.#showMoment();
    this.#isInterrupted = false;
    if (typeof step === 'object') {
      yield* this.checkpoint();
      if (step.isSwitch) return yield* this.#beginSwitch();
      sometimes('the change stream meets a gap');
      throw new EnvelopeError(
        'GAP',
        `the change stream cannot go on without missing changes: ${step.gap}. Follow a continuous backup that has them, with the same directory. Otherwise empty the target, and begin with a snapshot in an empty directory`,
      );
    }
    const { events, atMs } = this.#checkpointed;
    const isOld = this.events > events && this.#options.clock.monotonicMs() >= atMs + CHECKPOINT_MS.value;
    if (isOld || this.follower.isCheckpointDue) yield* this.#savePosition(this.follower.beginCheckpoint());
    return step;
  }

  /** Has the sink confirm, and then saves the position. After a step that has not ended, it only has the sink confirm. */
  *checkpoint(): Steps<void> {
    if (!this.#isInterrupted) yield* this.#showMoment();
    yield* this.#savePosition(this.follower.checkpoint());
  }

  *#showMoment(): Steps<void> {
    const [{ moment, replay }, { sink, filter }] = [this.follower, this.#options];
    if (sink.onMoment === undefined || moment === null || replay === null || this.isInSnapshot) return;
    yield* sink.onMoment(new MomentView(replay, moment, filter));
  }

  *#showWholeState(): Steps<void> {
    yield* this.#deriver.flush();
    yield* this.#showMoment();
  }

  /** @param checkpoint Runs only if the position is the follower's. */
  *#savePosition(checkpoint: Steps<void>): Steps<void> {
    yield* this.#options.sink.confirm();
    if (this.#isInterrupted || this.follower.moment === null) return;
    if (this.#snapshot !== null) yield* this.#saveCursor(this.#snapshot.cursor);
    else if (this.#switching !== null)
      yield* this.#saveSwitching({
        ...this.#switching,
        cursor: this.#repair?.cursor ?? this.#switching.cursor,
      });
    else if (this.#cursor === null) yield* checkpoint;
    this.#checkpointed = { events: this.events, atMs: this.#options.clock.monotonicMs() };
  }

  /** @param done Called once all files are closed. */
  close(done?: () => void): void {
    this.#snapshot?.close();
    this.#closeRepair();
    this.follower.close(done);
  }

  *#step(waitMs: number): Steps<StreamStep | Gap> {
    const { follower } = this;
    const { moment, replay } = follower;
    if (moment === null || replay === null) {
      yield* follower.takeBase();
      return this.#cursor === null ? 'moment' : 'snapshot';
    }
    if (!this.#hasBase) yield* this.#saveCursor(this.#cursor);
    if (this.#switching !== null) return yield* this.#switch(this.#switching, replay, moment);
    if (this.#cursor === null) {
      this.#deriver.history = moment.history;
      const outcome = yield* follower.next(
        waitMs,
        this.#options.sink.showsState ? () => this.#showWholeState() : undefined,
      );
      yield* this.#deriver.flush();
      return outcome;
    }
    this.#snapshot ??= new Snapshot(replay, moment, this.#deriver, this.#cursor);
    if (yield* this.#snapshot.step()) {
      yield* this.#options.sink.confirm();
      yield* this.#saveCursor(null);
      this.#snapshot = null;
    }
    return 'snapshot';
  }

  /** Call it after a checkpoint, which is then the state that the sink has. */
  *#beginSwitch(): Steps<'switch'> {
    const { disk, directory } = this.#options;
    const checkpoint = readCheckpoint(disk, copyIn(directory));
    assert(checkpoint !== null, 'a stream switches at a checkpoint');
    const { copy, groups } = checkpoint;
    const places = {
      from: `${copyDirectory(copyIn(directory), copy)}/kept`,
      to: `${beforeIn(directory)}/kept`,
    };
    const changed = new Set<string>();
    yield* removeInSteps(disk, beforeIn(directory));
    yield* linkTables(disk, places, groups, (path) => changed.add(path));
    for (const path of changed) yield (done) => disk.syncDirectory(path, done);
    yield* this.#saveSwitching({ before: { copy, groups }, cursor: REPAIR_START });
    return 'switch';
  }

  *#switch({ before, cursor }: Switching, replay: Replay, moment: Reached): Steps<'switch'> {
    const { disk, clock, compressions, directory, sink, onSwitch } = this.#options;
    if (this.#repair === null) {
      this.#deriver.history = null;
      if (readCheckpoint(disk, copyIn(directory))?.copy === before.copy) {
        yield* this.follower.takeBase();
        return 'switch';
      }
      const { groups } = before;
      const live = `${beforeIn(directory)}/live`;
      this.#before = new Replay({ disk, clock, compressions, directory: live, groups: groups.length });
      yield* openOnLinks(disk, this.#before, `${beforeIn(directory)}/kept`, groups);
      this.#repair = new Repair(this.#before, replay, moment, this.#deriver, cursor);
    }
    if (!(yield* this.#repair.step())) return 'switch';
    const { keys } = this.#repair;
    yield* sink.confirm();
    yield* this.#saveSwitching(null);
    this.#closeRepair();
    yield* removeInSteps(disk, beforeIn(directory));
    onSwitch?.({ history: moment.history, keys, isFromOrigin: moment.isOrigin === true });
    return 'switch';
  }

  #closeRepair(): void {
    this.#repair?.close();
    this.#before?.close();
    this.#repair = this.#before = null;
  }

  *#saveSwitching(switching: Switching | null): Steps<void> {
    const { disk, directory, filter } = this.#options;
    const file: StreamFile = { filter, snapshot: null, hasBase: true, ...(switching && { switching }) };
    yield* replaceCheckedFile(disk, fileIn(directory), VERSION, file);
    this.#switching = switching;
  }

  *#saveCursor(snapshot: SnapshotCursor | null): Steps<void> {
    const { disk, directory, filter } = this.#options;
    const file: StreamFile = { filter, snapshot, hasBase: true };
    yield* replaceCheckedFile(disk, fileIn(directory), VERSION, file);
    this.#hasBase = true;
    this.#cursor = snapshot;
  }
}

function fileIn(directory: string): string {
  return `${directory}/STREAM`;
}

function copyIn(directory: string): string {
  return `${directory}/copy`;
}

function beforeIn(directory: string): string {
  return `${directory}/before`;
}

/** The order of a filter's items does not count. */
function identityOf({ buckets, prefixes }: ChangeFilter): string {
  return JSON.stringify([buckets, prefixes.map(nameOf)].map((names) => [...new Set(names)].sort()));
}

function describe({ buckets, prefixes }: ChangeFilter): string {
  const quoted = (names: readonly string[]): string => names.map((name) => `'${name}'`).join(', ');
  const keys =
    prefixes.length === 0
      ? 'all keys'
      : `the keys that begin with ${quoted(prefixes.map((prefix) => printable(prefix)))}`;
  return `${keys} of ${buckets.length === 0 ? 'all buckets' : quoted(buckets)}`;
}
