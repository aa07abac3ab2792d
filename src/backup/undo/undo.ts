/**
 * Puts back into a running cluster what was lost since some time (docs/undo.md).
 *
 * A follower restores that time from the history, and goes on to the history's end and then along the cluster's own log. A watcher
 * notes each loss and all that happens to the key afterwards (`loss_watcher.ts`). Then the keys are written (`restorer.ts`), while the
 * follower keeps that knowledge current. The log is the only state, so a run may end at any point, and the next one goes on.
 */

import { type Address, formatAddress } from '../../base/address.ts';
import { assert } from '../../base/assert.ts';
import { type Outcome as Ending, EnvelopeError } from '../../base/errors.ts';
import { ClientError } from '../../client/client_error.ts';
import { slotOf } from '../../codec/slots.ts';
import type { Random } from '../../io/random.ts';
import { runSteps, type Steps } from '../../io/steps.ts';
import { DEFAULT_BUCKET, type OfKey } from '../../kv/requests/request.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { GroupId } from '../../log/entry.ts';
import { BucketLink, requireSuccess } from '../../tools/exchange/bucket_link.ts';
import type { FollowedLog } from '../../tools/exchange/key_writer.ts';
import { NumberedWrites } from '../../tools/exchange/numbered_writes.ts';
import { signingCommand } from '../archiver/deletions.ts';
import { type Cut, CutTaker } from '../cluster/cut_taker.ts';
import type { RemoteOptions } from '../cluster/remote_tables.ts';
import { ClusterSource, type ClusterSourceOptions } from '../follower/cluster_source.ts';
import { isPassing } from '../follower/fetcher.ts';
import { Follower, type FollowerEvent, type FollowerOptions, type Progress } from '../follower/follower.ts';
import { HistorySource } from '../follower/history_source.ts';
import type { Gap, Source } from '../follower/source.ts';
import type { Formats } from '../history/choose_moment.ts';
import { HistoryStore, type NamingStore } from '../history/history_store.ts';
import { sumOfIndices } from '../history/lines.ts';
import { drawWriter } from '../history/names.ts';
import type { Replay } from '../restore/replay.ts';
import { begin, Waits } from '../waits.ts';
import { type Candidate, Candidates } from './candidates.ts';
import { LossWatcher, type LossWatcherOptions } from './loss_watcher.ts';
import { LostIndexes } from './lost_indexes.ts';
import { type Loss, LostKeys } from './lost_keys.ts';
import { type Conflicts, type Finding, type Outcome, Restorer } from './restorer.ts';
import type { Scope } from './scope.ts';
import { findStart, type Start, type Times } from './start.ts';
import { Window } from './window.ts';

/** Writing pauses while the replay is further behind the cluster. */
const LAG_MS_MAX = 2000;
const CUT_INTERVAL_MS = 250;
const POLL_MS = 20;
const RETRY_MS = 200;

export type UndoEvent =
  | { readonly type: 'start'; readonly history: string; readonly momentMs: number }
  | ({ readonly type: 'progress' } & Progress)
  /** So many lost keys are known. */
  | { readonly type: 'searching'; readonly keys: number }
  | { readonly type: 'restoring'; readonly keys: number; readonly of: number }
  | { readonly type: 'warning'; readonly message: string }
  | ({ readonly type: 'finding' } & Finding);

export interface UndoOptions
  extends Pick<FollowerOptions, 'disk' | 'clock' | 'compressions' | 'memtableBytes'>,
    Omit<RemoteOptions, 'from' | 'clock'>,
    Pick<LossWatcherOptions, 'losses'>,
    Pick<ClusterSourceOptions, 'reportAs'>,
    Times,
    Formats {
  /** For scratch files. It must not exist, and the caller deletes it. */
  readonly directory: string;
  readonly objects: NamingStore;
  readonly random: Random;
  /** Nodes of the cluster. */
  readonly addresses: readonly Address[];
  /** How long the cluster or the store may fail. */
  readonly timeoutMs: number;
  readonly scope: Scope;
  /** Without an end: the ids of the candidates that are meant. With none, it must be plain. */
  readonly only: readonly string[];
  readonly conflicts: Conflicts;
  readonly isDryRun: boolean;
  /** `any`: it need not be the history's, and its log is not read. */
  readonly cluster: 'same' | 'any';
  /** With `accept`, whatever the last moment before a gap has counts as lost. */
  readonly gap: 'refuse' | 'accept';
  readonly onEvent: (event: UndoEvent) => void;
}

/** It is not plain which deletions are meant, and no key was written. */
export class AmbiguousUndo extends EnvelopeError {
  readonly candidates: readonly Candidate[];
  /** How many more commands have deleted something. */
  readonly further: number;

  constructor({ all, further, unknown }: Candidates) {
    const why =
      unknown.length > 0
        ? `no deletion since that time has the id ${unknown.join(' or ')}`
        : 'several commands have deleted something since that time, and some may be on purpose';
    super('USAGE', `${why}, so nothing was restored. Name the accident with --only, or its end with --until`);
    this.candidates = all;
    this.further = further;
  }
}

export interface UndoReport {
  /** How many candidates were not meant. */
  readonly otherCandidates: number;
  readonly keys: Readonly<Record<Outcome, number>>;
  readonly indexes: Readonly<Record<Outcome, number>>;
  /** See `LossWatcher`. */
  readonly shortLived: number;
  readonly later: number;
  /** When an earlier undo began, if that has ended the window. */
  readonly earlierUndoMs: number | null;
  /** The last moment of the log that it has read, unless that is the cluster's present. */
  readonly knownUntilMs: number | null;
}

/** @throws EnvelopeError, ClientError, CorruptionError, DiskError. No key is then half written. */
export function* undo(options: UndoOptions): Steps<UndoReport> {
  const run = new UndoRun(options);
  try {
    return yield* run.run();
  } catch (error) {
    throw run.trouble ?? error;
  } finally {
    yield* run.close();
  }
}

/** What exists once the follower has its base. */
interface Following {
  readonly follower: Follower;
  readonly watcher: LossWatcher;
  readonly window: Window;
  readonly lost: LostKeys;
}

class UndoRun {
  /** The failure that has lasted too long, for which the follower was closed. */
  trouble: Error | null = null;
  readonly #options: UndoOptions;
  /** Names this run in its signatures. */
  readonly #run: string;
  readonly #waits: Waits;
  readonly #link: BucketLink;
  readonly #writes: NumberedWrites;
  /** One for each address. The first has answered last. */
  readonly #takers: { readonly from: Address; readonly cuts: CutTaker }[];
  #follower: Follower | null = null;
  #lost: LostKeys | null = null;
  #window: Window | null = null;
  readonly #candidates: Candidates;
  /** Whether the losses of this candidate are restored. */
  #isMeant = (_candidate: number): boolean => true;
  #isRestoring = false;

  constructor(options: UndoOptions) {
    this.#options = options;
    this.#candidates = new Candidates(options.only);
    this.#run = drawWriter(options.random);
    this.#waits = new Waits(options.clock);
    this.#link = new BucketLink({ ...options, bucket: DEFAULT_BUCKET, access: {} }, options);
    this.#writes = new NumberedWrites(this.#link);
    this.#takers = options.addresses.map((from) => ({
      from,
      cuts: new CutTaker({ ...options, from }, this.#waits),
    }));
  }

  *run(): Steps<UndoReport> {
    const { objects, scope, cluster, losses, untilMs, onEvent } = this.#options;
    assert(losses === 'deletions' || untilMs !== null, 'changes are undone only in a window with an end');
    // A wrong address or password fails here, and at once.
    requireSuccess(yield* this.#link.exchange({ commands: [['PING']] }));
    const cut = cluster === 'same' ? yield* this.#takeCut() : null;
    const target = cut && { history: cut.history, address: formatAddress(this.#takers[0].from) };
    const start = yield* findStart(new HistoryStore(objects, this.#waits), this.#options, target);
    onEvent({ type: 'start', history: start.line, momentMs: start.momentMs });
    if (cut !== null) yield* this.#sign(cut.entries.map(({ group }) => group));

    const onWarning = (message: string): void => onEvent({ type: 'warning', message });
    const indexes = new LostIndexes(scope, onWarning);
    const history = new HistorySource({
      ...this.#options,
      history: start.line,
      startMs: start.momentMs,
      ignoresSuccessor: true,
    });
    const following = yield* this.#takeBase(history, start, indexes);
    const { follower, watcher, window } = following;
    const isCurrent = yield* this.#catchUp(following, history, start);
    const otherCandidates = start.until === null ? this.#choose(start) : 0;
    const { closedBy } = window;
    const isEarlier = closedBy !== null && (cut === null || closedBy.index <= indexOf(cut, closedBy.group));
    if (cut === null) yield* this.#sign([...replayOf(follower).groups.keys()]);

    this.#isRestoring = true;
    const groupsNow = (): GroupId[] => [
      ...replayOf(follower).groups.keys(),
      ...(cut?.entries ?? []).map(({ group }) => group),
    ];
    const restorerOf = (log: FollowedLog<OfKey> | null): Restorer =>
      new Restorer({
        ...this.#options,
        log,
        isCurrent,
        lost: following.lost,
        link: this.#link,
        writes: this.#writes,
        run: this.#run,
        slotsOf: (keys) => oneSlotOfEach(groupsNow(), keys),
        wallMs: () => this.#takers[0].cuts.wallMs(),
        onFinding: (finding) => onEvent({ type: 'finding', ...finding }),
      });
    const follows = isCurrent && !this.#options.isDryRun;
    const restorer = follows ? yield* this.#restoreWhileFollowing(following, restorerOf) : restorerOf(null);
    if (!follows) yield* this.#restoreKeys(following.lost, restorer, null);
    else if (indexes.all.length > 0) assertNoGap(yield* this.#followToPresent(following));
    for (const index of indexes.all) if (this.#isMeant(index.candidate)) yield* restorer.restoreIndex(index);
    yield* this.#writes.close();
    return {
      otherCandidates,
      keys: restorer.keys,
      indexes: restorer.indexes,
      shortLived: watcher.shortLived,
      later: watcher.later,
      earlierUndoMs: isEarlier ? closedBy.wallMs : null,
      knownUntilMs: isCurrent ? null : (follower.moment?.timeMs ?? null),
    };
  }

  *close(): Steps<void> {
    const follower = this.#follower;
    this.#link.close();
    for (const { cuts } of this.#takers) cuts.close();
    this.#window?.release();
    this.#lost?.close();
    if (follower !== null) yield (done) => follower.close(() => done(null));
  }

  /** Returns how many candidates it has left out. @throws AmbiguousUndo */
  #choose({ at }: Start): number {
    const candidates = this.#candidates;
    const chosen = candidates.choose(at);
    if (chosen === null) throw new AmbiguousUndo(candidates);
    this.#isMeant = (candidate) => chosen.has(candidate);
    return candidates.all.length + candidates.further - chosen.size;
  }

  *#takeBase(source: Source, start: Start, indexes: LostIndexes): Steps<Following> {
    const { directory, conflicts, onEvent } = this.#options;
    const onWarning = (message: string): void => onEvent({ type: 'warning', message });
    const lost = yield* LostKeys.open({ ...this.#options, directory: `${directory}/lost`, onWarning });
    this.#lost = lost;
    const copyPrefix = typeof conflicts === 'string' ? null : conflicts.prefix;
    const watcher = new LossWatcher({
      ...this.#options,
      run: this.#run,
      lost,
      indexes,
      candidates: this.#candidates,
      bursts: start.bursts,
      copyPrefix,
      onProgress: () => onEvent({ type: 'searching', keys: lost.count }),
    });
    const follower = yield* Follower.open({
      ...this.#options,
      directory: `${directory}/follower`,
      source,
      watcher,
      onEvent: (event) => this.#onFollowerEvent(event),
    });
    this.#follower = follower;
    yield* follower.takeBase();
    const window = new Window(start.at, start.until, replayOf(follower));
    this.#window = window;
    watcher.onMoment(start.momentMs, replayOf(follower), window);
    return { follower, watcher, window, lost };
  }

  /** Replays all that there is. Returns whether the follower is at the cluster's present, and follows it. */
  *#catchUp(following: Following, history: Source, { endMs }: Start): Steps<boolean> {
    const { follower, watcher, window } = following;
    const { cluster, formatTime } = this.#options;
    const isAtEnd = (): boolean => follower.isDrained && (follower.moment?.timeMs ?? 0) >= endMs;
    let gap = yield* this.#followUntil(following, isAtEnd);
    // The nodes may delete their log as soon as the backup has stored it, so the history may have what they lack.
    for (let reached = -1n; cluster === 'same' && reached < progressOf(follower);) {
      const options = {
        ...this.#options,
        from: this.#takers[0].from,
        bytesPerSecond: 1,
        intervalMs: CUT_INTERVAL_MS,
      };
      follower.useSource(new ClusterSource(options));
      gap = yield* this.#followToPresent(following);
      if (gap === null) return true;
      reached = progressOf(follower);
      follower.useSource(history);
      yield* this.#followUntil(following, () => follower.isDrained);
    }
    if (gap === null) return false;
    if (this.#options.gap === 'refuse')
      throw new EnvelopeError(
        'GAP',
        `nothing tells what has happened after ${formatTime(follower.moment?.timeMs ?? 0)}: ${gap.gap}. With --accept-gap, every key of that time that is missing now comes back as it was then, also if it was deleted on purpose`,
      );
    yield* watcher.loseAll(replayOf(follower), window, follower.moment?.timeMs ?? 0);
    return false;
  }

  *#restoreWhileFollowing(
    following: Following,
    restorerOf: (log: FollowedLog<OfKey>) => Restorer,
  ): Steps<Restorer> {
    const { follower, watcher } = following;
    const { clock, timeoutMs } = this.#options;
    const waits = this.#waits;
    let [isWritten, hasEnded] = [false, false];
    const task = begin<Ending<Gap | null>>((done) =>
      runSteps(
        this.#followUntil(following, () => isWritten),
        clock,
        () => null,
        (ending) => {
          hasEnded = true;
          waits.wake();
          done(ending);
        },
      ),
    );
    function* endTask(): Steps<void> {
      const ending = yield* task;
      if (!ending.ok) throw ending.error;
      assertNoGap(ending.value);
    }
    function* pauseUntil(isDone: () => boolean): Steps<void> {
      while (!hasEnded && !isDone()) yield* waits.pause(POLL_MS);
      if (hasEnded) yield* endTask();
    }
    const takeCut = (): Steps<Cut> => this.#takeCut();
    const restorer = restorerOf({
      untouchedUntil: (key) => watcher.untouchedUntil(key),
      nowMs: () => clock.monotonicMs(),
      *catchUp(startMs) {
        if (clock.monotonicMs() > startMs + timeoutMs) return false;
        const { entries } = yield* takeCut();
        yield* pauseUntil(() => entries.every(({ group, index }) => index <= watcher.seenIndex(group)));
        return true;
      },
    });
    try {
      yield* this.#restoreKeys(following.lost, restorer, () =>
        pauseUntil(() => (follower.status().lagMs ?? 0) <= LAG_MS_MAX),
      );
    } finally {
      isWritten = true;
    }
    yield* endTask();
    return restorer;
  }

  *#restoreKeys(lost: LostKeys, restorer: Restorer, beforePage: (() => Steps<void>) | null): Steps<void> {
    let last: Loss | null = null;
    for (let keys = 0; ;) {
      yield* beforePage?.() ?? [null];
      const page = lost.pageAfter(last);
      if (page.length === 0) return;
      last = page[page.length - 1];
      const meant = page.filter(({ candidate }) => this.#isMeant(candidate));
      if (meant.length > 0) yield* restorer.restore(meant);
      keys += page.length;
      this.#options.onEvent({ type: 'restoring', keys, of: lost.count });
    }
  }

  /** Follows until the replay has every write that has been acknowledged by now, in all its shards. */
  *#followToPresent(following: Following): Steps<Gap | null> {
    const { follower } = following;
    const { entries } = yield* this.#takeCut();
    const machines = () => [...replayOf(follower).groups.values()].map(({ machine }) => machine);
    const gap = yield* this.#followUntil(following, () =>
      entries.every(
        ({ group, index }) => index <= (replayOf(follower).groups.get(group)?.machine.appliedIndex ?? 0),
      ),
    );
    const decided = machines().flatMap(({ shard }) => [...(shard?.decisions.keys() ?? [])]);
    const areExecuted = (): boolean =>
      machines().every(({ shard }) => !decided.some((txn) => shard?.intents.has(txn)));
    return gap ?? (yield* this.#followUntil(following, areExecuted));
  }

  *#followUntil({ follower, watcher, window }: Following, isDone: () => boolean): Steps<Gap | null> {
    while (!isDone()) {
      const outcome = yield* follower.next(POLL_MS);
      if (typeof outcome === 'object') return outcome;
      if (outcome === 'none') continue;
      watcher.onMoment(follower.moment?.timeMs ?? 0, replayOf(follower), window);
      // A checkpoint lets the follower delete its log.
      if (follower.isCheckpointDue) yield* follower.checkpoint();
    }
    return null;
  }

  #onFollowerEvent(event: FollowerEvent): void {
    if (event.type === 'progress' && !this.#isRestoring) this.#options.onEvent(event);
    if (event.type !== 'trouble' || event.error === null || event.forMs < this.#options.timeoutMs) return;
    this.trouble = event.error;
    this.#options.clock.later(() => this.#follower?.close());
  }

  *#takeCut(): Steps<Cut> {
    const { clock, timeoutMs } = this.#options;
    const takers = this.#takers;
    for (const deadlineMs = clock.monotonicMs() + timeoutMs; ; takers.push(...takers.splice(0, 1))) {
      try {
        return yield* takers[0].cuts.take();
      } catch (error) {
        if (!isPassing(error) || clock.monotonicMs() >= deadlineMs) throw error;
      }
      yield* this.#waits.pause(RETRY_MS);
    }
  }

  /** Ends the window of this run and of its repeats. */
  *#sign(groups: readonly GroupId[]): Steps<void> {
    const reply = this.#options.isDryRun
      ? null
      : yield* this.#writes.send({
          words: signingCommand({ kind: 'begins', run: this.#run }, shardsOf(groups)),
        });
    if (typeof reply === 'string') throw new ClientError('REPLY', reply);
  }
}

/** The first slot of each shard, in order. */
function shardsOf(groups: readonly GroupId[]): number[] {
  return [...new Set(groups.map((group) => shardOfGroup(group) ?? 0))].sort((a, b) => a - b);
}

/** For each shard that has some of the keys, the slot of one. */
function oneSlotOfEach(groups: readonly GroupId[], keys: readonly Uint8Array[]): number[] {
  const shards = shardsOf(groups);
  const slots = new Map<number, number>();
  for (const key of keys) {
    const slot = slotOf(key);
    slots.set(
      shards.findLastIndex((first) => first <= slot),
      slot,
    );
    if (slots.size === shards.length) break;
  }
  return [...slots.values()];
}

function replayOf({ replay }: Follower): Replay {
  assert(replay !== null, 'the follower has its base');
  return replay;
}

function progressOf({ moment }: Follower): bigint {
  return sumOfIndices(moment?.positions ?? []);
}

/** A shard that the cut lacks has only later entries. */
function indexOf({ entries }: Cut, group: GroupId): number {
  return entries.find((entry) => entry.group === group)?.index ?? 0;
}

function assertNoGap(gap: Gap | null): void {
  if (gap !== null) throw new EnvelopeError('GAP', `the undo has fallen behind the cluster: ${gap.gap}`);
}
