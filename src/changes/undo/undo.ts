/**
 * Puts back into a running cluster what was lost since some time (docs/undo.md).
 *
 * It first marks its beginning in the cluster's log. From there on the cluster notes which keys are touched (`lease.ts`). A follower
 * restores the chosen time from the history, and goes on along the history and the cluster's own log up to that mark. Its records tell
 * each loss, and all that has happened to the key since (`losses.ts`). Then the keys are written (`restorer.ts`). So the undo never
 * has to keep up with the cluster. The log is its only state: a run may end at any point, and the next one goes on.
 */

import { type Cut, CutTaker } from '../../backup/cluster/cut_taker.ts';
import type { RemoteOptions } from '../../backup/cluster/remote_tables.ts';
import { ClusterSource, type ClusterSourceOptions } from '../../backup/follower/cluster_source.ts';
import { isPassing } from '../../backup/follower/fetcher.ts';
import {
  Follower,
  type FollowerEvent,
  type FollowerOptions,
  type Progress,
} from '../../backup/follower/follower.ts';
import { HistorySource } from '../../backup/follower/history_source.ts';
import type { Gap, Source } from '../../backup/follower/source.ts';
import type { Formats } from '../../backup/history/choose_moment.ts';
import { HistoryStore, type NamingStore } from '../../backup/history/history_store.ts';
import { sumOfIndices } from '../../backup/history/lines.ts';
import { drawWriter } from '../../backup/history/names.ts';
import type { Replay } from '../../backup/restore/replay.ts';
import { beginSteps, Waits } from '../../backup/waits.ts';
import { type Address, formatAddress } from '../../base/address.ts';
import { assert } from '../../base/assert.ts';
import { type Outcome as Ending, EnvelopeError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import type { Random } from '../../io/random.ts';
import type { Steps } from '../../io/steps.ts';
import { DEFAULT_BUCKET } from '../../kv/requests/request.ts';
import { BucketLink, requireSuccess } from '../../tools/exchange/bucket_link.ts';
import { NumberedWrites } from '../../tools/exchange/numbered_writes.ts';
import { type Candidate, Candidates } from './candidates.ts';
import { Lease } from './lease.ts';
import { Losses, type LossesOptions } from './losses.ts';
import { LostIndexes } from './lost_indexes.ts';
import { LostKeys } from './lost_keys.ts';
import { type Conflicts, type Finding, noCounts, type Outcome, Restorer } from './restorer.ts';
import type { Scope } from './scope.ts';
import { findStart, type Start, type Times } from './start.ts';
import { Window } from './window.ts';

const CUT_INTERVAL_MS = 250;
const POLL_MS = 20;
const RETRY_MS = 200;
/** So many pages of keys are restored at a time: this process prepares one while the cluster writes the others. */
const LANES = size('undo-lanes', 3, 1);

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
    Pick<LossesOptions, 'losses'>,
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
  /** See `Losses`. */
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
  readonly watcher: Losses;
  readonly window: Window;
  readonly lost: LostKeys;
}

/** A page that is being restored. */
interface Running {
  readonly restorer: Restorer;
  readonly ending: Steps<Ending<void>>;
}

class UndoRun {
  /** The failure that has lasted too long, for which the follower was closed. */
  trouble: Error | null = null;
  readonly #options: UndoOptions;
  readonly #lease: Lease;
  readonly #waits: Waits;
  readonly #lanes: readonly { readonly link: BucketLink; readonly writes: NumberedWrites }[];
  /** One for each address. The first has answered last. */
  readonly #takers: { readonly from: Address; readonly cuts: CutTaker }[];
  #follower: Follower | null = null;
  #lost: LostKeys | null = null;
  #window: Window | null = null;
  readonly #candidates: Candidates;
  readonly #counts = { key: noCounts(), index: noCounts() };
  /** Whether the losses of this candidate are restored. */
  #isMeant = (_candidate: number): boolean => true;

  constructor(options: UndoOptions) {
    this.#options = options;
    this.#candidates = new Candidates(options.only);
    this.#waits = new Waits(options.clock);
    const newLink = (): BucketLink =>
      new BucketLink({ ...options, bucket: DEFAULT_BUCKET, access: {} }, options);
    this.#lanes = Array.from({ length: LANES.value }, newLink).map((link) => ({
      link,
      writes: new NumberedWrites(link),
    }));
    this.#lease = new Lease(drawWriter(options.random), newLink(), options.clock);
    this.#takers = options.addresses.map((from) => ({
      from,
      cuts: new CutTaker({ ...options, from }, this.#waits),
    }));
  }

  *run(): Steps<UndoReport> {
    const { objects, scope, cluster, losses, untilMs, isDryRun, onEvent } = this.#options;
    assert(losses === 'deletions' || untilMs !== null, 'changes are undone only in a window with an end');
    // A wrong address or password fails here, and at once.
    requireSuccess(yield* this.#lanes[0].link.exchange({ commands: [['PING']] }));
    const cut = cluster === 'same' ? yield* this.#takeCut() : null;
    const target = cut && { history: cut.history, address: formatAddress(this.#takers[0].from) };
    const start = yield* findStart(new HistoryStore(objects, this.#waits), this.#options, target);
    onEvent({ type: 'start', history: start.line, momentMs: start.momentMs });
    const lease = cut === null || isDryRun ? null : this.#lease;
    if (lease !== null) yield* lease.begin();
    const end = lease === null ? cut : yield* this.#takeCut();

    const onWarning = (message: string): void => onEvent({ type: 'warning', message });
    const indexes = new LostIndexes(scope, onWarning);
    const history = new HistorySource({
      ...this.#options,
      history: start.line,
      startMs: start.momentMs,
      ignoresSuccessor: true,
    });
    const following = yield* this.#takeBase(history, start, indexes);
    const { follower, watcher, window, lost } = following;
    const isCurrent = yield* this.#catchUp(following, history, start, end);
    const knownUntilMs = isCurrent ? null : (follower.moment?.timeMs ?? null);
    const otherCandidates = start.until === null ? this.#choose(start) : 0;
    yield* this.#stopFollowing();

    const wallMs = (): number => this.#takers[0].cuts.wallMs();
    const restorers = this.#lanes.map(
      (lane) => new Restorer({ ...this.#options, ...lane, lease, isCurrent, lost, wallMs }),
    );
    yield* this.#restoreKeys(lost, restorers);
    for (const index of indexes.all.filter(({ candidate }) => this.#isMeant(candidate))) {
      yield* restorers[0].restoreIndex(index);
      this.#report(restorers[0]);
    }
    for (const { writes } of this.#lanes) yield* writes.close();
    return {
      otherCandidates,
      keys: this.#counts.key,
      indexes: this.#counts.index,
      shortLived: watcher.shortLived,
      later: watcher.later,
      earlierUndoMs: window.closedBy?.isOwn === false ? window.closedBy.wallMs : null,
      knownUntilMs,
    };
  }

  *close(): Steps<void> {
    for (const { link } of this.#lanes) link.close();
    for (const { cuts } of this.#takers) cuts.close();
    this.#lost?.close();
    yield* this.#stopFollowing();
    yield* this.#lease.end();
  }

  *#stopFollowing(): Steps<void> {
    const follower = this.#follower;
    this.#window?.release();
    this.#follower = this.#window = null;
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
    const watcher = new Losses({
      ...this.#options,
      run: this.#lease.run,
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

  /** Replays all that there is, or up to that cut of the cluster. Returns whether it has reached the cut. */
  *#catchUp(following: Following, history: Source, { endMs }: Start, cut: Cut | null): Steps<boolean> {
    const { follower, watcher, window } = following;
    const { formatTime } = this.#options;
    const hasCut = (): boolean => cut !== null && hasReached(replayOf(follower), cut);
    const isAtEnd = (): boolean =>
      hasCut() || (follower.isDrained && (follower.moment?.timeMs ?? 0) >= endMs);
    let gap = yield* this.#followUntil(following, isAtEnd);
    // The nodes may delete their log as soon as the backup has stored it, so the history may have what they lack.
    for (let reached = -1n; cut !== null && reached < progressOf(follower);) {
      const options = {
        ...this.#options,
        from: this.#takers[0].from,
        bytesPerSecond: 1,
        intervalMs: CUT_INTERVAL_MS,
      };
      follower.useSource(new ClusterSource(options));
      gap = yield* this.#followTo(following, cut);
      if (gap === null) return true;
      reached = progressOf(follower);
      follower.useSource(history);
      yield* this.#followUntil(following, () => hasCut() || follower.isDrained);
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

  *#restoreKeys(lost: LostKeys, restorers: readonly Restorer[]): Steps<void> {
    const { clock, onEvent } = this.#options;
    const running: Running[] = [];
    try {
      let page = lost.pageAfter(null);
      for (let [keys, turn] = [0, 0]; page.length > 0; page = lost.pageAfter(page[page.length - 1])) {
        if (running.length === restorers.length) throwIfFailed(yield* this.#awaitOldest(running));
        const meant = page.filter(({ candidate }) => this.#isMeant(candidate));
        if (meant.length > 0) {
          const restorer = restorers[turn++ % restorers.length];
          running.push({ restorer, ending: beginSteps(clock, restorer.restore(meant)) });
        }
        keys += page.length;
        onEvent({ type: 'restoring', keys, of: lost.count });
        yield null;
      }
      while (running.length > 0) throwIfFailed(yield* this.#awaitOldest(running));
    } finally {
      while (running.length > 0) yield* this.#awaitOldest(running);
    }
  }

  /** So the findings keep the order of their pages. */
  *#awaitOldest(running: Running[]): Steps<Ending<void>> {
    const [{ restorer, ending }] = running.splice(0, 1);
    const outcome = yield* ending;
    this.#report(restorer);
    return outcome;
  }

  #report({ findings }: Restorer): void {
    for (const finding of findings.splice(0)) {
      this.#counts[finding.of][finding.outcome]++;
      this.#options.onEvent({ type: 'finding', ...finding });
    }
  }

  /** Follows until the replay has every write that was acknowledged before the cut, in all its shards. */
  *#followTo(following: Following, cut: Cut): Steps<Gap | null> {
    const { follower } = following;
    const machines = () => [...replayOf(follower).groups.values()].map(({ machine }) => machine);
    const gap = yield* this.#followUntil(following, () => hasReached(replayOf(follower), cut));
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
    if (event.type === 'progress') this.#options.onEvent(event);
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
}

function throwIfFailed(ending: Ending<void>): void {
  if (!ending.ok) throw ending.error;
}

function replayOf({ replay }: Follower): Replay {
  assert(replay !== null, 'the follower has its base');
  return replay;
}

function progressOf({ moment }: Follower): bigint {
  return sumOfIndices(moment?.positions ?? []);
}

function hasReached({ groups }: Replay, { entries }: Cut): boolean {
  return entries.every(({ group, index }) => index <= (groups.get(group)?.machine.appliedIndex ?? 0));
}
