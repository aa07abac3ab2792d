/**
 * A restore that does not stop. The follower takes a base from its source, and then applies moment after moment with the replay
 * that `restore` uses. A standby, a change stream and an undo are its uses.
 *
 * A task fetches moments into a log on this disk (`fetcher.ts`), and the user has them applied one at a time. After a crash the
 * stores are exactly at the last checkpoint, and that log has the later moments. Only the user takes a checkpoint, so a change
 * stream takes none before its sink has confirmed the events.
 *
 * One call may run at a time, apart from `status`, `endWait`, `readLog` and `close`.
 */

import { assert } from '../../base/assert.ts';
import { EnvelopeError, type Outcome, toError } from '../../base/errors.ts';
import { sometimes } from '../../base/rare.ts';
import { removeInSteps } from '../../directory/paths.ts';
import type { Timer } from '../../io/clock.ts';
import { runSteps, type Steps } from '../../io/steps.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { GroupId, Index } from '../../log/entry.ts';
import type { EntryRun } from '../../wire/backup/history_transfer.ts';
import type { Replay, ReplayOptions } from '../restore/replay.ts';
import { Waits } from '../waits.ts';
import { readCheckpoint } from './checkpoint.ts';
import { Copy, type CopyOptions, copyDirectory } from './copy.ts';
import { Fetcher, isPassing, RETRY_MS } from './fetcher.ts';
import { diverged, mayContinue, type Reached, UNKNOWN_TERM } from './moment_log.ts';
import type { Base, Gap, Source } from './source.ts';

/** While nothing is written, the time of the last moment advances in such steps. */
const IDLE_STEP_MS = 1000;
/** Nothing reports that the disk has filled up. */
const SPACE_CHECK_MS = 500;
/** With more lag than this, the follower shows progress. */
const CATCHING_UP_MS = 5000;
const REPORT_MS = 1000;
const COPY_NAME = /^copy-(\d+)$/;

export interface Progress {
  /** The first counts the bytes of a base. The second counts a history's milliseconds, or a cluster's entries to fetch and apply. */
  readonly what: 'downloading' | 'catching up';
  readonly done: number;
  readonly of: number;
  /** While it catches up: the age of the last moment that it has applied. Null before the first. */
  readonly lagMs?: number | null;
}

export interface FollowerStatus {
  /** How old the last moment is. Null before the first. */
  readonly lagMs: number | null;
  /** Why no moments come, and for how long. Null while all is well. */
  readonly trouble: { readonly error: Error; readonly forMs: number } | null;
  readonly progress: Progress | null;
}

export type FollowerEvent =
  | ({ readonly type: 'progress' } & Progress)
  /** A new copy is complete. */
  | { readonly type: 'base'; readonly moment: Reached }
  /** `error` is null when the source works again. */
  | { readonly type: 'trouble'; readonly error: Error | null; readonly forMs: number };

export interface FollowerOptions extends Omit<ReplayOptions, 'groups'> {
  readonly source: Source;
  readonly onEvent?: (event: FollowerEvent) => void;
  /** While this is true, it does not report to the cluster. */
  readonly isSilent?: () => boolean;
}

function startOf({ groups }: Base): Reached['positions'] {
  return groups.map(({ group, index }) => ({ group, index, term: UNKNOWN_TERM, checksum: null }));
}

export class Follower {
  #options: FollowerOptions & CopyOptions;
  readonly #waits: Waits;
  #copy: Copy | null = null;
  /** The copy that `takeBase` is building. */
  #next: Copy | null = null;
  #fetcher: Fetcher | null = null;
  #isClosed = false;
  #isChanging = false;
  #isWaitEnded = false;
  #afterChange = (): void => {};
  /** A checkpoint in the background has failed with this, and no call has thrown it yet. */
  #unreported: Error | null = null;
  #hasCheckpointFailed = false;
  #trouble: { readonly error: Error; readonly sinceMs: number; readonly task: 'log' | 'base' } | null = null;
  #progress: Progress | null = null;
  /** The time of the moment with which catching up began. */
  #behindFromMs: number | null = null;
  #reportTimer: Timer | null = null;

  /**
   * Opens the copy at its checkpoint, if there is one, and begins to fetch. It does not wait for the source.
   * @throws CorruptionError, DiskError; EnvelopeError `FORMAT`
   */
  static *open(options: FollowerOptions): Steps<Follower> {
    const follower = new Follower(options);
    try {
      yield* follower.#recover();
      follower.#report();
      return follower;
    } catch (error) {
      follower.close();
      throw error;
    }
  }

  private constructor(options: FollowerOptions) {
    this.#waits = new Waits(options.clock);
    this.#options = { ...options, waits: this.#waits };
  }

  /** The last moment that has been applied. Null before the first base. */
  get moment(): Reached | null {
    return this.#copy?.moment ?? null;
  }

  /** Has the groups exactly at `moment`, whenever a call has returned without an error. */
  get replay(): Replay | null {
    return this.#copy?.replay ?? null;
  }

  /** No call can succeed any more, as after a failed disk. The user may close the follower, and open another. */
  get isBroken(): boolean {
    return this.#copy !== null && (this.#copy.replay.failure ?? this.#copy.log.failure) !== null;
  }

  /** Whether the source had no later moment than `moment` when it last answered. */
  get isDrained(): boolean {
    return this.#copy !== null && this.#next === null && this.#currentAtMs(this.#copy) !== null;
  }

  /** Whether `next` would apply a moment without the source. */
  get hasStoredMoments(): boolean {
    return this.#copy?.hasStoredMoments === true;
  }

  get isCheckpointDue(): boolean {
    return !this.#isChanging && this.#copy?.isAtMoment === true && this.#copy.isCheckpointDue;
  }

  status(): FollowerStatus {
    const { source, clock } = this.#options;
    const { moment } = this;
    const trouble = this.#trouble;
    const currentAtMs = (this.#next === null ? this.#copy && this.#currentAtMs(this.#copy) : null) ?? 0;
    return {
      lagMs: moment && Math.max(0, Math.round(source.wallMs() - Math.max(moment.timeMs, currentAtMs))),
      trouble: trouble && { error: trouble.error, forMs: clock.monotonicMs() - trouble.sinceMs },
      progress: this.#progress,
    };
  }

  /**
   * Applies one moment. While nothing is written, only the time advances. After an error it may be called again, and goes on if
   * the cause is gone.
   * @param onWhole Runs at the whole states inside a long moment (`backlog.ts`).
   * @returns `none` if no moment has come in time.
   * @throws what needs a person: EnvelopeError `WRONG_KEY`, `DAMAGED_OBJECT`, `OTHER_HISTORY`, `DIVERGED`, `STORE_REFUSED`,
   * `REPLY`; CorruptionError, DiskError
   */
  *next(waitMs = Number.POSITIVE_INFINITY, onWhole?: () => Steps<void>): Steps<'moment' | 'none' | Gap> {
    assert(this.#copy !== null, 'a follower applies moments to a base');
    this.#throwUnreported();
    this.#isWaitEnded = false;
    return yield* this.#advance(this.#copy, waitMs, 0, () => this.#isWaitEnded, onWhole);
  }

  /** Makes a running `next` return without waiting for a moment. */
  endWait(): void {
    this.#isWaitEnded = true;
    this.#waits.wake();
  }

  /** Waits until the source has answered or failed. */
  *awaitContact(waitMs: number): Steps<void> {
    const hasAnswered = (): boolean =>
      this.#fetcher?.currentAtMs !== null || this.#fetcher.ends !== undefined;
    yield* this.#waits.until(() => this.#trouble !== null || hasAnswered(), waitMs);
  }

  /** A restart opens the copy at the last moment from now on. */
  *checkpoint(): Steps<void> {
    assert(this.#copy !== null, 'a checkpoint is of a copy');
    yield* this.#changeDirectory(this.#copy.checkpoint());
    this.#hasCheckpointFailed = false;
  }

  /**
   * Like `checkpoint`, but the stores flush while later moments are applied. If that fails, a later call throws the error,
   * and this method then waits as `checkpoint` does, until one has succeeded.
   */
  *beginCheckpoint(): Steps<void> {
    const copy = this.#copy;
    assert(copy !== null, 'a checkpoint is of a copy');
    if (this.#hasCheckpointFailed) return yield* this.checkpoint();
    yield* this.#beginChange();
    let hasBegun = false;
    const waits = this.#waits;
    const steps = (function* (): Steps<void> {
      hasBegun = true;
      waits.wake();
      yield* copy.checkpoint();
    })();
    const onEnd = (outcome: Outcome<void>): void => {
      this.#unreported = outcome.ok ? null : outcome.error;
      this.#hasCheckpointFailed = !outcome.ok;
      this.#endChange();
    };
    runSteps(steps, this.#options.clock, () => null, onEnd);
    yield* waits.until(() => hasBegun);
  }

  /**
   * Builds a new copy beside the old one, up to a moment that lacks nothing of the old one's. It tries until it succeeds.
   * @param onSwitch Runs when `replay` is the new copy's, before the old one is closed.
   * @param history Without a copy: the source must have this one, or be its successor.
   * @throws As `next`. The old copy then stays.
   */
  takeBase(onSwitch?: () => Steps<void>, history: string | null = null): Steps<void> {
    return this.#changeDirectory(this.#takeBase(onSwitch, this.#copy?.log.history ?? history));
  }

  /** `close` is not done before such steps are, or the next follower could meet their changes. */
  *#changeDirectory(steps: Steps<void>): Steps<void> {
    yield* this.#beginChange();
    try {
      yield* steps;
    } finally {
      this.#endChange();
    }
  }

  /** Waits for the checkpoint in the background, if there is one. */
  *#beginChange(): Steps<void> {
    yield* this.#waits.until(() => !this.#isChanging);
    this.#assertOpen();
    this.#throwUnreported();
    this.#isChanging = true;
  }

  #endChange(): void {
    this.#isChanging = false;
    this.#waits.wake();
    this.#afterChange();
  }

  #throwUnreported(): void {
    const error = this.#unreported;
    this.#unreported = null;
    if (error !== null) throw error;
  }

  *#takeBase(onSwitch: (() => Steps<void>) | undefined, history: string | null): Steps<void> {
    const { disk, directory, onEvent } = this.#options;
    const old = this.#copy;
    for (let pauseMs = RETRY_MS.first; this.#copy === old; pauseMs = Math.min(2 * pauseMs, RETRY_MS.last)) {
      try {
        yield* this.#build(old, history);
      } catch (error) {
        if (this.#isClosed) throw error;
        this.#onTrouble(toError(error), 'base');
        if (!isPassing(error)) {
          if (old !== null) this.#fetchInto(old);
          throw error;
        }
        yield* this.#waits.pause(pauseMs);
      }
    }
    this.#onTrouble(null, 'base');
    try {
      if (this.moment !== null) onEvent?.({ type: 'base', moment: this.moment });
      if (onSwitch !== undefined) yield* onSwitch();
    } finally {
      if (old !== null) yield (done) => old.close(() => done(null));
    }
    if (old !== null) yield* removeInSteps(disk, copyDirectory(directory, old.number));
  }

  /** Goes on with another source of the same cluster. */
  useSource(source: Source): void {
    this.#endFetcher();
    this.#options = { ...this.#options, source };
    if (this.#copy !== null) this.#fetchInto(this.#copy);
  }

  /** Some of the group's entries that begin with that one, of whole moments. Null if the log on this disk lacks it. */
  *readLog(group: GroupId, from: Index): Steps<EntryRun | null> {
    return this.#copy && (yield* this.#copy.log.entriesFrom(group, from));
  }

  /** A running call then fails. @param done Called once all files are closed. */
  close(done: () => void = () => {}): void {
    const copies = this.#isClosed ? [] : [this.#copy, this.#next].filter((copy) => copy !== null);
    this.#isClosed = true;
    this.#reportTimer?.cancel();
    this.#endFetcher();
    let left = copies.length + 1;
    const onClosed = (): void => {
      if (--left === 0) this.#options.clock.later(done);
    };
    for (const copy of copies) copy.close(onClosed);
    if (!this.#isChanging) onClosed();
    else {
      const earlier = this.#afterChange;
      this.#afterChange = () => {
        this.#afterChange = () => {};
        earlier();
        onClosed();
      };
    }
  }

  *#recover(): Steps<void> {
    const { disk, directory } = this.#options;
    disk.makeDirectory(directory);
    const checkpoint = readCheckpoint(disk, directory);
    if (checkpoint === null) return;
    // The last process may have ended before its sync, and a power cut must not bring back an earlier checkpoint.
    yield (done) => disk.syncDirectory(directory, done);
    for (const name of disk.list(directory))
      if (Number(COPY_NAME.exec(name)?.[1]) < checkpoint.copy)
        yield* removeInSteps(disk, `${directory}/${name}`);
    const { moment, index } = checkpoint;
    this.#copy = yield* Copy.open(this.#options, checkpoint.copy, { ...moment, index });
    yield* this.#copy.loadCheckpoint(checkpoint);
    this.#fetchInto(this.#copy);
  }

  /** One attempt of `takeBase`. The log is fetched during the download, since the nodes keep only so much of it. */
  *#build(old: Copy | null, history: string | null): Steps<void> {
    const { disk, directory, source } = this.#options;
    this.#endFetcher();
    this.#assertOpen();
    // The switch to this copy may be durable although its checkpoint has failed. It must not be taken apart then.
    const number = Math.max(old?.number ?? 0, readCheckpoint(disk, directory)?.copy ?? 0) + 1;
    const path = copyDirectory(directory, number);
    const base = yield* source.openBase(history);
    this.#assertOpen();
    for (const name of ['moments', 'kept']) yield* removeInSteps(disk, `${path}/${name}`);
    const positions = startOf(base);
    const copy = yield* Copy.open(this.#options, number, { history: base.history, positions, index: 0 });
    this.#next = copy;
    try {
      this.#fetchInto(copy);
      yield* this.#fill(copy, base, old);
      yield* copy.checkpoint();
      this.#copy = copy;
    } catch (error) {
      this.#endFetcher();
      yield (done) => copy.close(() => done(null));
      throw error;
    } finally {
      this.#next = this.#progress = this.#behindFromMs = null;
    }
  }

  *#fill(copy: Copy, base: Base, old: Copy | null): Steps<void> {
    const { directory } = this.#options;
    const scratch = `${copyDirectory(directory, copy.number)}/base`;
    const from = yield* base.download(this.#options, scratch, (done, of) => {
      this.#assertOpen();
      this.#onProgress({ what: 'downloading', done, of });
    });
    this.#progress = null;
    const groups = base.groups.map(({ group, index, tables }) => ({
      shard: shardOfGroup(group),
      index,
      tables,
    }));
    yield* copy.load(from, groups);
    if (base.origin) copy.moment = { ...base.origin, history: base.history, positions: startOf(base) };
    while (copy.moment === null || copy.moment.timeMs < base.completeAtMs) {
      const outcome = yield* this.#advance(copy, SPACE_CHECK_MS, base.completeAtMs);
      if (typeof outcome === 'object') {
        sometimes('a base meets a gap');
        throw new EnvelopeError('CONNECTION', `${outcome.gap}, so another base is needed`);
      }
      copy.forgetApplied();
    }
    // A successor's terms begin anew.
    if (old?.log.history === base.history && !mayContinue(copy.moment.positions, old.log.last.positions))
      throw diverged(this.#options.source.address);
  }

  /** @param goalMs The time that progress counts towards, if that is not the present. */
  *#advance(
    copy: Copy,
    waitMs: number,
    goalMs: number,
    isEnded = () => false,
    onWhole?: () => Steps<void>,
  ): Steps<'moment' | 'none' | Gap> {
    const { clock, source } = this.#options;
    const currentAtMs = (): number => this.#currentAtMs(copy) ?? 0;
    const isIdle = (): boolean => currentAtMs() >= (copy.moment?.timeMs ?? 0) + IDLE_STEP_MS;
    const hasNews = (): boolean =>
      this.#isClosed ||
      copy.hasStoredMoments ||
      isIdle() ||
      copy.log.trouble !== null ||
      Boolean(this.#fetcher?.lasting) ||
      (Boolean(this.#fetcher?.gap) && copy.log.durableMomentIndex === copy.log.last.index);
    const deadlineMs = clock.monotonicMs() + waitMs;
    while (!hasNews()) {
      const leftMs = deadlineMs - clock.monotonicMs();
      if (leftMs <= 0 || isEnded()) return 'none';
      yield* this.#waits.until(() => hasNews() || isEnded(), Math.min(SPACE_CHECK_MS, leftMs));
    }
    // A user that only loops must not hold the event loop.
    yield null;
    this.#assertOpen();
    if (copy.hasStoredMoments) {
      this.#noteCatchingUp((yield* copy.applyMoment(source.address, onWhole)).timeMs, goalMs);
      this.#waits.wake();
      return 'moment';
    }
    if (copy.moment !== null && isIdle()) {
      copy.moment = { ...copy.moment, timeMs: currentAtMs() };
      this.#noteCatchingUp(copy.moment.timeMs, goalMs);
      return 'moment';
    }
    const fetcher = this.#fetcher;
    const error = copy.log.trouble ?? fetcher?.lasting ?? null;
    if (fetcher !== null) fetcher.lasting = null;
    if (error !== null) throw error;
    return fetcher?.gap ?? 'none';
  }

  /** The fetcher's `currentAtMs`, once the stores have all that it has fetched. */
  #currentAtMs(copy: Copy): number | null {
    const isApplied = !copy.hasStoredMoments && copy.log.durableMomentIndex === copy.log.last.index;
    return isApplied && copy.moment !== null ? (this.#fetcher?.currentAtMs ?? null) : null;
  }

  /** A cluster gives all that the copy lacks as one cut, so its entries are counted. */
  #countEntries(): void {
    const copy = this.#next ?? this.#copy;
    const ends = this.#fetcher?.ends;
    if (copy === null || ends === undefined || this.#progress?.what === 'downloading') return;
    let left = 0;
    for (const { group, index } of ends) {
      const applied = copy.replay.groups.get(group)?.store.appliedIndex ?? index;
      left += 2 * index - applied - (copy.log.positions.get(group)?.index ?? index);
    }
    const isFar = this.#options.source.wallMs() - (copy.moment?.timeMs ?? 0) >= CATCHING_UP_MS;
    const of = Math.max(left, this.#progress?.of ?? 0);
    if (isFar && left > 0) this.#onProgress({ what: 'catching up', done: of - left, of });
    else this.#progress = null;
  }

  #noteCatchingUp(timeMs: number, goalMs: number): void {
    if (this.#fetcher?.ends !== undefined) {
      this.#countEntries();
      return;
    }
    const untilMs = goalMs > timeMs ? goalMs : this.#options.source.wallMs();
    const hasMore = (this.#next ?? this.#copy)?.hasStoredMoments === true;
    if (!hasMore || untilMs - timeMs < CATCHING_UP_MS) this.#progress = null;
    if (untilMs - timeMs < CATCHING_UP_MS) this.#behindFromMs = null;
    else if (hasMore) {
      const fromMs = this.#behindFromMs ?? timeMs;
      this.#behindFromMs = fromMs;
      this.#onProgress({ what: 'catching up', done: timeMs - fromMs, of: Math.round(untilMs - fromMs) });
    }
  }

  #fetchInto(copy: Copy): void {
    this.#assertOpen();
    copy.log.rewind();
    const { history, members = [], standbys = [] } = copy.log.last;
    if (copy === this.#copy) this.#options.source.recall?.(history, members, standbys);
    this.#fetcher = new Fetcher(
      { ...this.#options, onTrouble: (error) => this.#onTrouble(error, 'log') },
      copy,
    );
  }

  #endFetcher(): void {
    this.#fetcher?.stop();
    this.#fetcher = null;
    this.#options.source.interrupt();
    this.#waits.wake();
  }

  #report(): void {
    const { source, clock } = this.#options;
    this.#countEntries();
    const { lagMs, progress } = this.status();
    // A user that is stuck, as on a sink, asks for no idle moments either.
    const unaskedMs = Math.round(source.wallMs() - (this.moment?.timeMs ?? 0)) - 2 * IDLE_STEP_MS;
    if (!this.#options.isSilent?.())
      source.report?.({
        lagMs: lagMs === null ? null : Math.max(lagMs, unaskedMs),
        percent: progress && Math.min(100, Math.floor((100 * progress.done) / Math.max(1, progress.of))),
      });
    this.#reportTimer = clock.after(REPORT_MS, () => this.#report());
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new EnvelopeError('CLOSED', 'the follower is closed');
  }

  #onProgress(progress: Progress): void {
    const { source, onEvent } = this.#options;
    const moment = (this.#next ?? this.#copy)?.moment ?? null;
    this.#progress = {
      ...progress,
      lagMs: moment && Math.max(0, Math.round(source.wallMs() - moment.timeMs)),
    };
    onEvent?.({ type: 'progress', ...this.#progress });
  }

  /** The log may be fetched while a base keeps failing. */
  #onTrouble(error: Error | null, task: 'log' | 'base'): void {
    const { clock, onEvent } = this.#options;
    if (error === null ? this.#trouble?.task !== task : this.#trouble?.task === 'base' && task === 'log')
      return;
    const sinceMs = this.#trouble?.sinceMs ?? clock.monotonicMs();
    this.#trouble = error && { error, sinceMs, task };
    onEvent?.({ type: 'trouble', error, forMs: clock.monotonicMs() - sinceMs });
  }
}
