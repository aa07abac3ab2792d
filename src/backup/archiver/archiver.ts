/**
 * Keeps a cluster's history in an object store. Three tasks run side by side:
 *
 * - one takes a cut every second (`cut_taker.ts`), also while the store is unreachable;
 * - one stores the log from cut to cut (`log_shipper.ts`);
 * - one uploads a base when that is due (`base_taker.ts`), and then deletes what is too old (`pruning.ts`).
 *
 * All state is in the store, so a restart goes on from there. Two archivers write objects of different names, and either
 * one's are enough for a restore.
 *
 * After a promotion the cuts are of the successor, whose history begins with notes of its ancestors (`switches.ts`) and a base.
 */

import { EnvelopeError, type Outcome, toError } from '../../base/errors.ts';
import { sometimes } from '../../base/rare.ts';
import type { Clock } from '../../io/clock.ts';
import type { Compression } from '../../io/compression.ts';
import type { Random } from '../../io/random.ts';
import { runSteps, type Steps } from '../../io/steps.ts';
import { NEW_STORE_TERM } from '../../log/entry.ts';
import { type MarkedEntry, NO_MOMENT } from '../../wire/backup/history_transfer.ts';
import { again, CLOCK_DIFFERENCE_MS_MAX, type Cut, CutTaker } from '../cluster/cut_taker.ts';
import { type HeldGroup, HeldTables } from '../cluster/held_tables.ts';
import { NodeLinks } from '../cluster/node_links.ts';
import { isLoginRefusal, type RemoteOptions } from '../cluster/remote_tables.ts';
import { encodeContent } from '../history/contents.ts';
import { HistoryStore, hasCode, type NamingStore } from '../history/history_store.ts';
import { type BaseName, baseName, clusterOf, type LogName } from '../history/names.ts';
import { findMissing, GRACE_MS, newestBase, Pieces } from '../history/pieces.ts';
import { prune } from '../history/pruning.ts';
import { noteSwitches } from '../history/switches.ts';
import { begin, Waits } from '../waits.ts';
import { BaseTaker } from './base_taker.ts';
import { KnownNodes } from './known_nodes.ts';
import { type Chain, LogShipper } from './log_shipper.ts';
import { type Task, Vitals } from './vitals.ts';

/** An idle cluster gets a moment this often. It shows in a listing that the backup ran, and proves that the store works. */
const IDLE_MS = 30_000;
/** The store is checked this often for objects that it has lost. */
const CHECK_MS = 10 * 60_000;
/** While the store is unreachable, this many cuts are kept, evenly spread. */
const WAITING_CUTS_MAX = 256;
/** A base is also due when the log since the last one is larger than that base, and than this. */
const LOG_BYTES_MIN = 256 * 1024 * 1024;
const LOG_REPLY_MS = 10_000;
/** The pause after a failure doubles between these two. */
const RETRY_MS = { first: 50, last: 1000, ofBase: 60_000 };
/** The named node gets this long to give a first cut, before the addresses in the store are tried too. */
const RECALL_AFTER_MS = 2000;
/** A single backup gives up after failing for this long. */
const PATIENCE_MS = 10_000;

export interface Following {
  readonly intervalMs: number;
  readonly baseEveryMs: number;
  /** 0 keeps everything. */
  readonly keepMs: number;
  /** See `pieces.ts`. */
  readonly graceMs?: number;
}

export type ArchiverEvent =
  | { readonly type: 'resumed'; readonly history: string; readonly momentMs: number }
  | { readonly type: 'begun'; readonly history: string }
  /** The cluster with these members was promoted from the one whose history was being stored. */
  | { readonly type: 'switched'; readonly addresses: readonly string[] }
  /** This machine's clock has begun to differ from the nodes'. */
  | { readonly type: 'clock'; readonly aheadMs: number }
  | { readonly type: 'gap'; readonly why: string; readonly momentMs: number }
  | { readonly type: 'uploading'; readonly bytes: number; readonly of: number }
  | { readonly type: 'base'; readonly base: BaseName; readonly bytes: number; readonly uploadedBytes: number }
  /** The log up to the cut is stored. */
  | { readonly type: 'stored'; readonly cut: Cut; readonly log: LogName }
  | { readonly type: 'pruned'; readonly objects: number }
  /** Pruning frees no space in this store. */
  | { readonly type: 'space-kept'; readonly why: string }
  | { readonly type: 'prune-failed'; readonly error: Error }
  /** `error` is null when the task works again. */
  | { readonly type: 'trouble'; readonly task: Task; readonly error: Error | null; readonly forMs: number };

export interface ArchiverOptions extends RemoteOptions {
  readonly objects: NamingStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly compressions: readonly Compression[];
  readonly bytesPerSecond: number;
  /** The name of this machine, if the nodes' addresses mean something else on another one. */
  readonly machine?: string;
  /** Null makes one base, which is a backup of one moment, and ends. */
  readonly following: Following | null;
  readonly onEvent: (event: ArchiverEvent) => void;
  /** Called once, unless `stop` comes first. Without an error, the single backup is complete. */
  readonly onEnd: (error: Error | null) => void;
}

/** A base that waits for the first moment that is not before its tables. */
interface PendingBase {
  readonly chain: Chain;
  readonly groups: readonly HeldGroup[];
  moment: LogName | null;
}

export class Archiver {
  readonly vitals: Vitals;
  readonly #options: ArchiverOptions;
  readonly #waits: Waits;
  readonly #store: HistoryStore;
  readonly #cuts: CutTaker;
  readonly #shipper: LogShipper;
  readonly #knownNodes: KnownNodes;
  readonly #logLinks: NodeLinks;
  readonly #baseLinks: NodeLinks;
  /** The cuts to store, oldest first. The first may be in progress. */
  #waiting: Cut[] = [];
  #lastCut: Cut | null = null;
  /** The store has every write that was acknowledged before this time of the monotonic clock. */
  #storedAtMs: number | null = null;
  #pending: PendingBase | null = null;
  /** The first object of a chain that begins at a promoted cluster's origin. */
  #origin: { readonly chain: Chain; readonly moment: LogName } | null = null;
  #baseBytes = 0;
  /** Until a task has succeeded once, an error that needs a person ends the archiver. */
  readonly #hasSucceeded = new Set<Task>();
  /** The store may yet tell of other nodes than those that the user has named. */
  #isRecalling: boolean;
  #whyStop: Error | null = null;

  constructor(options: ArchiverOptions) {
    this.#options = options;
    this.vitals = new Vitals(options.clock);
    this.#waits = new Waits(options.clock);
    this.#store = new HistoryStore(options.objects, this.#waits, () => this.vitals.onListed());
    this.#cuts = new CutTaker({ ...options, followsSuccessor: options.following !== null }, this.#waits);
    this.#knownNodes = new KnownNodes(
      this.#store,
      [options.from, ...(options.others ?? [])],
      options.machine ?? '',
    );
    this.#isRecalling = options.following !== null;
    this.#logLinks = new NodeLinks(options, LOG_REPLY_MS);
    this.#baseLinks = new NodeLinks(options);
    this.#shipper = new LogShipper({
      store: this.#store,
      cuts: this.#cuts,
      links: this.#logLinks,
      random: options.random,
      isFollowing: options.following !== null,
      retry: (task) => this.#retry('log', task),
      onStored: (chain) => this.#onStored(chain),
    });
    for (const task of [this.#takeCuts(), this.#shipLog(), this.#takeBases()]) {
      runSteps(
        task,
        options.clock,
        () => this.#whyStop,
        (outcome) => outcome.ok || this.#end(outcome.error),
      );
    }
  }

  /** Leaves the object store open. */
  stop(): void {
    this.#whyStop ??= new Error('the backup is stopping');
    for (const links of [this.#cuts, this.#logLinks, this.#baseLinks]) links.close();
    this.#waits.wake();
  }

  #end(error: Error | null): void {
    if (this.#whyStop !== null) return;
    this.stop();
    this.#options.onEnd(error);
  }

  *#takeCuts(): Steps<void> {
    const { clock, following, onEvent } = this.#options;
    let wasClockWrong = false;
    for (let isFirst = true; ; isFirst = false) {
      // A single backup needs only the first moment after its tables.
      yield* this.#waits.until(() => following !== null || !this.#pending?.moment);
      const beganAtMs = clock.monotonicMs();
      const cut = yield* this.#retry('cut', () => this.#takeCut());
      const aheadMs = this.#cuts.clockAheadMs;
      const isClockWrong = Math.abs(aheadMs) > CLOCK_DIFFERENCE_MS_MAX;
      if (isClockWrong && !wasClockWrong) onEvent({ type: 'clock', aheadMs });
      wasClockWrong = isClockWrong;
      // The cluster must learn of the backup before the store can refuse it.
      if (isFirst && following !== null) yield* this.#cuts.report(() => null);
      if (cut !== 'unchanged') this.#enqueue(cut);
      else if (this.#waiting.length === 0) this.#storedAtMs = beganAtMs;
      const dueMs = beganAtMs + (following?.intervalMs ?? RETRY_MS.first);
      yield* this.#waits.until(() => this.#waiting.length === 0, dueMs - clock.monotonicMs());
      if (following !== null) yield* this.#cuts.report(() => this.#ageMs());
      yield* this.#waits.until(() => this.#lastCut === null, dueMs - clock.monotonicMs());
    }
  }

  *#takeCut(): Steps<Cut | 'unchanged'> {
    const wasRecalling = this.#isRecalling;
    try {
      return yield* this.#cuts.take(this.#isKnown);
    } catch (error) {
      // The named node may have become a standby, which refuses a backup.
      throw wasRecalling && hasCode(error, 'REPLY') && !isLoginRefusal(error) ? again(error.message) : error;
    }
  }

  *#recallNodes(): Steps<void> {
    yield* this.#waits.until(() => this.#waiting.length > 0, RECALL_AFTER_MS);
    const known = yield* this.#retry('log', () => this.#knownNodes.load());
    const { history } = this.#cuts;
    const isRelated =
      known !== null && (history === null || [known.history, ...known.ancestors].includes(history));
    // The user means any other cluster at the named address, unless the backup has left that, and the successor answers.
    if (
      known !== null &&
      (isRelated || (known.ancestors.length > 0 && !this.#isDescendantOf(known.history)))
    ) {
      if (history !== null && history !== known.history) {
        this.#cuts.history = null;
        this.#forgetCuts();
      }
      const members = known.members.map((address) => ({ id: 0, address }));
      this.#cuts.recall(known.history, members, known.standbys);
    }
    this.#isRecalling = false;
  }

  #isDescendantOf(history: string): boolean {
    return this.#cuts.ancestors.some((one) => one.history === history);
  }

  readonly #isKnown = (history: string, entries: readonly MarkedEntry[]): boolean => {
    const last = this.#lastCut;
    if (
      last?.history !== history ||
      this.#shipper.chain?.defect ||
      this.#shipper.chain?.bursts.isWaiting ||
      this.#options.clock.monotonicMs() >= last.beganAtMs + IDLE_MS
    )
      return false;
    const isSame = ({ group, index, term }: MarkedEntry, at: number): boolean =>
      group === last.entries[at].group && index === last.entries[at].index && term === last.entries[at].term;
    return entries.length === last.entries.length && entries.every(isSame);
  };

  #enqueue(cut: Cut): void {
    const waiting = this.#waiting;
    if (waiting.push(cut) > WAITING_CUTS_MAX) {
      // The last cut of a history stays.
      const gapsMs = waiting
        .slice(2)
        .map(({ beganAtMs, history }, at) =>
          history === waiting[at + 1].history ? beganAtMs - waiting[at].beganAtMs : Number.POSITIVE_INFINITY,
        );
      waiting.splice(1 + gapsMs.indexOf(Math.min(...gapsMs)), 1);
    }
    this.#lastCut = cut;
    this.#waits.wake();
  }

  /** Null while there is no chain to judge by. */
  #ageMs(): number | typeof NO_MOMENT | null {
    const { clock } = this.#options;
    const { chain } = this.#shipper;
    if (chain === null) return null;
    if (chain.base === null || chain.defect !== null) return NO_MOMENT;
    return this.#storedAtMs === null
      ? this.#cuts.wallMs() - chain.momentMs
      : clock.monotonicMs() - this.#storedAtMs;
  }

  *#shipLog(): Steps<void> {
    const { clock, onEvent, following } = this.#options;
    const shipper = this.#shipper;
    let history: string | null = null;
    /** How long the last two cuts took to store. An outage prolongs only one. */
    let tookMs = [0, 0];
    /** The store has nothing of a promoted cluster yet. */
    let isNewSuccessor = false;
    if (following !== null) yield* this.#recallNodes();
    for (;;) {
      yield* this.#waits.until(() => this.#waiting.length > 0);
      // A slow store gets fewer moments, so that it catches up.
      const skippedMs = this.#waiting[0].beganAtMs + 2 * Math.min(...tookMs);
      while (
        this.#waiting[1]?.history === this.#waiting[0].history &&
        this.#waiting[1].beganAtMs <= skippedMs
      )
        this.#waiting.shift();
      const [cut] = this.#waiting;
      const { chain } = shipper;
      if (cut.history !== history) {
        if (cut.ancestors.some((ancestor) => ancestor.history === history))
          onEvent({ type: 'switched', addresses: cut.members.map(({ address }) => address) });
        history = cut.history;
        shipper.chain = null;
        this.#baseLinks.close();
        this.#waits.wake();
        // Reading the newest base proves the key, before anything is written with it.
        yield* this.#retry('log', () => newestBase(this.#store));
        const switches = cut.ancestors.map((one) => ({
          ...one,
          ancestor: one.history,
          successor: cut.history,
        }));
        yield* this.#retry('log', () => noteSwitches(this.#store, switches));
        if (following !== null) yield* this.#resume(cut.history);
        else yield* this.#retry('log', () => shipper.chooseName(cut.history));
        isNewSuccessor = following !== null && shipper.chain === null && cut.ancestors.length > 0;
        continue;
      }
      if (following !== null) yield* this.#retry('log', () => this.#knownNodes.save(cut));
      // A chain that begins now could get no base, and another archiver may have stored the last writes.
      if (following !== null && this.#isLeft(cut) && (chain === null || hasAll(chain, cut))) {
        this.#waiting.shift();
        this.#waits.wake();
      } else if (isNewSuccessor) {
        isNewSuccessor = false;
        yield* this.#beginAtOrigin(cut);
      } else if (chain === null) {
        onEvent({ type: 'begun', history: yield* shipper.begin(cut) });
        this.#onShipped(cut);
      } else {
        const beganAtMs = clock.monotonicMs();
        const why = yield* shipper.extend(chain, cut);
        tookMs = [tookMs[1], clock.monotonicMs() - beganAtMs];
        if (why === null) this.#onShipped(cut);
        else {
          sometimes('a history has a gap');
          onEvent({ type: 'gap', why, momentMs: chain.momentMs });
          shipper.abandon(history, why);
          this.#forgetCuts();
        }
      }
    }
  }

  /** Makes the cluster's first state a moment, so that the history has all its writes. The nodes may no longer have that state. */
  *#beginAtOrigin(cut: Cut): Steps<void> {
    const parts = { ...this.#options, cuts: this.#cuts, links: this.#logLinks, waits: this.#waits };
    const groups = yield* this.#retry('log', function* () {
      return parts.cuts.history === cut.history ? yield* new HeldTables(parts).holdOrigin(cut.history) : null;
    });
    this.#logLinks.close();
    if (groups === null) return;
    const entries = groups.map(({ group, end, index }) => ({ group, end, index, term: NEW_STORE_TERM }));
    // The origin may have writes from after the time of the standby's last moment, but none from after its promotion.
    const [{ timeMs: lastMs, heldAtMs = 0 }] = cut.ancestors;
    const timeMs = Math.min(Math.max(lastMs + 1, heldAtMs), cut.timeMs);
    this.#options.onEvent({
      type: 'begun',
      history: yield* this.#shipper.begin({ ...cut, timeMs, entries }),
    });
    const { chain } = this.#shipper;
    this.#origin = chain && { chain, moment: chain.last };
  }

  *#resume(history: string): Steps<void> {
    yield* this.#retry('log', () => this.#shipper.resume(history));
    const { chain } = this.#shipper;
    if (chain === null) return;
    this.#options.onEvent({ type: 'resumed', history: chain.last.history, momentMs: chain.momentMs });
    // Another archiver may have stored later cuts than the waiting ones, and than the one in progress.
    const resumedAtMs = this.#options.clock.monotonicMs();
    do {
      // A cluster that was left gives no further cut.
      const last = this.#waiting.findLastIndex((cut) => cut.history === history && this.#isLeft(cut));
      if (last >= 0) return void this.#waiting.splice(0, last);
      this.#forgetCuts();
      yield* this.#waits.until(() => this.#waiting.length > 0);
    } while (this.#waiting[0].beganAtMs < resumedAtMs);
  }

  /** Whether another cluster serves in the place of the cut's. */
  #isLeft({ history, successor }: Cut): boolean {
    return successor.length > 0 || history !== this.#cuts.history;
  }

  /** The newest cut, if the chain's cluster can give a base. */
  #cutForBase(chain: Chain): Cut | null {
    const cut = this.#lastCut;
    if (cut?.history !== clusterOf(chain.last.history)) return null;
    return this.#options.following !== null && this.#isLeft(cut) ? null : cut;
  }

  #forgetCuts(): void {
    this.#waiting = [];
    this.#lastCut = null;
    this.#storedAtMs = null;
    this.#waits.wake();
  }

  #onShipped(cut: Cut): void {
    this.#waiting.shift();
    this.#storedAtMs = cut.beganAtMs;
    const { chain } = this.#shipper;
    if (chain !== null) this.#options.onEvent({ type: 'stored', cut, log: chain.last });
    this.#waits.wake();
  }

  #onStored(chain: Chain): void {
    this.#hasSucceeded.add('log');
    this.vitals.onLogStored();
    const pending = this.#pending;
    if (pending?.chain !== chain || pending.moment !== null || !chain.last.isMoment) return;
    if (pending.groups.every(({ group, index }) => index <= (chain.positions.get(group)?.index ?? 0)))
      pending.moment = chain.last;
    this.#waits.wake();
  }

  *#takeBases(): Steps<void> {
    const { clock, following } = this.#options;
    const isDue = (): boolean => {
      const { chain } = this.#shipper;
      if (chain === null || chain.defect !== null || this.#storedAtMs === null) return false;
      if (this.#cutForBase(chain) === null) return false;
      if (chain.base === null || chain.logBytes > Math.max(LOG_BYTES_MIN, this.#baseBytes)) return true;
      return following !== null && chain.momentMs >= chain.base.timeMs + following.baseEveryMs;
    };
    for (;;) {
      while (!(yield* this.#waits.until(isDue, CHECK_MS))) {
        const { chain } = this.#shipper;
        if (chain !== null) yield* this.#retry('base', () => this.#shipper.check(chain));
      }
      yield* this.#retry('base', () => this.#takeBase());
      if (following === null) return this.#end(null);
      if (following.keepMs === 0) continue;
      yield* this.#warnOfKeptSpace();
      // A clock that has jumped ahead must not delete everything, so the cluster's counts too.
      const nowMs = clock.wallMs() - Math.max(0, this.#cuts.clockAheadMs);
      const piecesFromMs = nowMs - (following.graceMs ?? GRACE_MS);
      try {
        const keeping = { fromMs: nowMs - following.keepMs, piecesFromMs };
        this.#options.onEvent({ type: 'pruned', objects: yield* prune(this.#store, keeping) });
      } catch (error) {
        // The next base must not wait for this, and tries again.
        if (!this.#mayRetry('cut', error)) throw error;
        this.#options.onEvent({ type: 'prune-failed', error });
      }
    }
  }

  /** A store that does not answer is asked again after the next base. */
  *#warnOfKeptSpace(): Steps<void> {
    const { objects, onEvent } = this.#options;
    const why = yield* begin<Outcome<string | null>>((done) => objects.whyRemovalsFreeNothing(done));
    if (why.ok && why.value !== null) onEvent({ type: 'space-kept', why: why.value });
  }

  *#takeBase(): Steps<void> {
    const { clock, following, onEvent } = this.#options;
    const pieces = new Pieces(this.#store, clock.wallMs());
    yield* pieces.load(following?.graceMs ?? GRACE_MS);
    const { chain } = this.#shipper;
    const cut = chain && this.#cutForBase(chain);
    if (chain === null || cut === null) throw again('the log has a gap, or another cluster is taking over');
    const onProgress = (bytes: number, of: number): void => onEvent({ type: 'uploading', bytes, of });
    const parts = {
      ...this.#options,
      cuts: this.#cuts,
      links: this.#baseLinks,
      waits: this.#waits,
      onProgress,
    };
    const taker = new BaseTaker(parts, pieces);
    // The tables will have all that the chain has now.
    let firstSequence = chain.last.sequence;
    try {
      const first = chain.base === null && this.#origin?.chain === chain ? this.#origin.moment : null;
      const origin = first && (yield* taker.holdOrigin(cut.history));
      const groups =
        origin ??
        (yield* taker.hold(
          cut.history,
          cut.entries.map(({ group }) => group),
        ));
      const pending: PendingBase = { chain, groups, moment: origin && first };
      firstSequence = pending.moment?.sequence ?? firstSequence;
      this.#pending = pending;
      this.#onStored(chain);
      const content = yield* taker.upload();
      this.#baseLinks.close();
      yield* this.#waits.until(() => pending.moment !== null || this.#shipper.chain !== chain);
      if (pending.moment === null) throw again('the log has a gap');
      const missing = yield* findMissing(this.#store, content);
      if (missing !== null) throw this.#store.missing(missing);
      const base = { ...pending.moment, firstSequence };
      yield* this.#store.put(baseName(base), encodeContent({ ...content, hasEarlier: chain.base !== null }));
      chain.base = base;
      chain.logBytes = 0;
      this.#baseBytes = content.files.reduce((sum, { bytes }) => sum + bytes, 0);
      onEvent({ type: 'base', base, bytes: this.#baseBytes, uploadedBytes: pieces.uploadedBytes });
    } finally {
      this.#pending = null;
      this.#waits.wake();
      this.#baseLinks.close();
    }
  }

  /** Repeats the steps until they succeed, and reports their trouble. */
  *#retry<Value>(task: Task, steps: () => Steps<Value>): Steps<Value> {
    const { clock, following, onEvent } = this.#options;
    let failedAtMs: number | null = null;
    for (let pauseMs = RETRY_MS.first; ; pauseMs *= 2) {
      try {
        const value = yield* steps();
        if (task !== 'log') this.#hasSucceeded.add(task);
        this.vitals.onSuccess(task);
        if (failedAtMs !== null)
          onEvent({ type: 'trouble', task, error: null, forMs: clock.monotonicMs() - failedAtMs });
        return value;
      } catch (error) {
        failedAtMs ??= clock.monotonicMs();
        const forMs = clock.monotonicMs() - failedAtMs;
        if (!this.#mayRetry(task, error) || (following === null && forMs > PATIENCE_MS)) throw error;
        this.vitals.onFailure(task, toError(error));
        onEvent({ type: 'trouble', task, error: toError(error), forMs });
      }
      // The failures of one cluster must not delay its successor's first base.
      const { history } = this.#cuts;
      const waitMs = Math.min(pauseMs, task === 'base' ? RETRY_MS.ofBase : RETRY_MS.last);
      if (yield* this.#waits.until(() => this.#cuts.history !== history, waitMs)) pauseMs = RETRY_MS.first;
    }
  }

  #mayRetry(task: Task, error: unknown): error is EnvelopeError {
    if (this.#whyStop !== null || !(error instanceof EnvelopeError) || error.code === 'ASSERTION')
      return false;
    // One node's disk has failed, and the next attempt prefers another replica.
    if (error.code === 'REPLY' && error.message.startsWith('INTERNAL ')) return true;
    return (
      this.#hasSucceeded.has(task) ||
      hasCode(error, 'CONNECTION', 'CLOSED', 'STORE_UNAVAILABLE', 'DAMAGED_OBJECT')
    );
  }
}

function hasAll({ positions }: Chain, { entries }: Cut): boolean {
  return entries.every(({ group, index }) => index <= (positions.get(group)?.index ?? 0));
}
