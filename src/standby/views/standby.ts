/**
 * Serves a standby node's requests from a follower's copy, in place of the routers. The node's own group keeps only its sessions.
 *
 * The follower applies a moment over many turns. So between two moments it has the standby pin a view (`view.ts`). Each request runs
 * on the view that is the latest when it starts. It therefore sees one moment of all shards, and no older one than an earlier request.
 */

import { toError } from '../../base/errors.ts';
import type { Steps } from '../../io/steps.ts';
import { TurnShare } from '../../io/turn_share.ts';
import { DEFAULT_JOURNAL_LIMITS, type JournalLimits } from '../../kv/changes/journal.ts';
import { isWrite } from '../../kv/operations/operation.ts';
import type { RequestBatch } from '../../kv/operations/request_batch.ts';
import type { FollowedChange } from '../../kv/reads/change_pages.ts';

import { isEvaluated, type ReadLevel } from '../../kv/requests/request.ts';
import { errorResult } from '../../kv/requests/result.ts';
import { Slices } from '../../kv/slices.ts';
import type { StateMachine } from '../../kv/state_machine.ts';
import { DEFAULT_SCRIPT_LIMITS } from '../../kv/transactions/script_limits.ts';
import type { Store } from '../../lsm/store.ts';
import { interpreterOf, type SharedParts } from '../../server/cluster/groups/host_group.ts';
import { type Done, type Requester, STOPPING } from '../../server/cluster/routing/router_job.ts';
import { isError, type ShardCalls } from '../../server/cluster/shards/shard_calls.ts';
import type { StandbyFront, StandbyParts } from '../../server/cluster/standby/front.ts';
import {
  BEHIND,
  changesPrimary,
  isOwn,
  LOADING,
  LOCKED_OUT,
  READ_ONLY,
  unwrapped,
} from '../../server/cluster/standby/refusals.ts';
import { DEFAULT_TIMEOUTS } from '../../server/options/node_options.ts';
import type { StandbyOptions } from '../../server/options/standby_options.ts';
import type { Copy, Moment } from './copy.ts';
import { Evaluations } from './evaluations.ts';
import { isFeedAhead, needsLaterMoment, refusalOfLevel, withoutBounds } from './read_levels.ts';
import { ShownCopy } from './shown_copy.ts';
import type { View } from './view.ts';

/** The shards share the capacity of one journal, but each has at least this part of it, as at the primary. */
const JOURNAL_SHARES_MAX = 64;
/** A read that waits for a revision looks this often whether a moment has brought it. */
const REVISION_POLL_MS = 10;
/** As long as a slice of the follower's work. */
const TURN_MS = 8;
/** With less lag than this, only the primary's log expires a key: it may have been prolonged at the last moment. */
const EXPIRY_LAG_MS = 2000;
const NO_COPY = errorResult('unavailable', LOADING);
const NOBODY: Requester = { waitingSinceMs: Number.NEGATIVE_INFINITY, hasGivenUp: false };

export class Standby implements StandbyFront {
  /** For the journal of each of the copy's state machines. It shrinks as the shards multiply. */
  readonly journalLimits = { ...DEFAULT_JOURNAL_LIMITS, marksFinishes: true } satisfies JournalLimits;
  readonly following: StandbyOptions;
  /** The moment that new requests see. Null before the first, and after `release`. */
  moment: Moment | null = null;
  offset = 0n;
  progress = 0;
  onMoment: (early: readonly FollowedChange[]) => void = () => {};
  isLockedOut = false;
  onLockedOut: () => void = () => {};
  overdueMs = 0;
  readonly #shared: SharedParts;
  readonly #calls: ShardCalls;
  readonly #evaluations: Evaluations;
  /** Most requests are answered at once, so one connection's pipeline could otherwise take a turn of any length. */
  readonly #share: TurnShare;
  #copy: ShownCopy | null = null;
  /** Another copy, while its first view is being prepared. */
  #coming: ShownCopy | null = null;
  #view: View | null = null;
  #isStopped = false;

  constructor({ shared, calls, following }: StandbyParts) {
    const { clock, scriptLimits: limits = DEFAULT_SCRIPT_LIMITS } = shared.options;
    this.following = following;
    this.#shared = shared;
    this.#calls = calls;
    this.#share = new TurnShare(clock, TURN_MS);
    this.#evaluations = new Evaluations({ clock, limits, interpret: interpreterOf(shared) }, calls);
  }

  get machines(): StateMachine[] {
    return this.#view?.all.map(({ machine }) => machine) ?? [];
  }

  get system(): StateMachine | null {
    return this.#view?.system.machine ?? null;
  }

  get stores(): Store[] | null {
    return this.#view?.groups.map(({ copied }) => copied.store) ?? null;
  }

  setLockedOut(isLockedOut: boolean): void {
    const isNew = isLockedOut && !this.isLockedOut;
    this.isLockedOut = isLockedOut;
    if (isNew) this.onLockedOut();
  }

  /** Hides the keys that have expired while no moment came, as a replica of Redis does. Time stands still for a running script. */
  expireOverdue(): void {
    if (this.#evaluations.isIdle) this.#expireOverdue();
  }

  #expireOverdue(): void {
    const { lagMs, ageMs = lagMs } = this.following.status();
    const overdueMs = (ageMs ?? 0) - EXPIRY_LAG_MS;
    if (overdueMs <= this.overdueMs) return;
    for (const group of this.#view?.groups ?? []) group.passTime(overdueMs - this.overdueMs);
    this.overdueMs = overdueMs;
  }

  /**
   * Lets new requests see this moment. The copy must not change until the steps end. If it is another copy than the last one, that
   * one is released, and the requests that ran on it start again.
   * @throws CorruptionError, DiskError. The last moment is then still shown.
   */
  *show(copy: Copy, moment: Moment): Steps<void> {
    if (this.#isStopped) return;
    const shown = this.#copy?.isOf(copy) ? this.#copy : new ShownCopy(copy, this.#shared, this.#calls);
    const view = shown.pin(copy);
    if (shown !== this.#copy) this.#coming = shown;
    try {
      for (const slices = new Slices(view.prepare(moment.timeMs)); slices.next() === 'unfinished';) {
        yield null;
        if (view.parts.refusal() !== null) return;
      }
      shown.show(view, copy);
      this.#switchTo(shown, view, moment);
    } finally {
      view.release();
      this.#coming?.close();
      this.#coming = null;
    }
  }

  /** Ends all use of the copy, whose stores may then be closed. */
  release(): void {
    const copies = [this.#copy, this.#coming];
    this.#view = this.#copy = this.#coming = this.moment = null;
    for (const copy of copies) copy?.close();
    this.#evaluations.review();
  }

  stop(): void {
    this.#isStopped = true;
    this.release();
  }

  /** See `Router.route`. */
  route(batch: RequestBatch, done: Done, _reader?: unknown, requester: Requester | null = null): void {
    const start = (): void => this.#orFail(() => this.#start(batch, done, requester));
    if (this.#isStopped) start();
    else this.#share.run(start);
  }

  #orFail(task: () => void): void {
    try {
      task();
    } catch (error) {
      this.#shared.onFailure(toError(error));
    }
  }

  #start(batch: RequestBatch, done: Done, requester: Requester | null): void {
    const view = this.#view;
    const [first] = batch;
    if (isOwn(first)) this.#shared.first().router.route([first], done, 'nearest', requester);
    else if (this.isLockedOut) done(batch.map(() => LOCKED_OUT));
    else if (view === null) done(batch.map(() => (this.#isStopped ? STOPPING : NO_COPY)));
    else {
      const again = (): void => this.route(batch, done, 'nearest', requester);
      const end: Done = (results) => {
        if (!results.some(isError)) done(results);
        else if (isError(results[0]) && view.parts.refusal() !== null) again();
        else if (needsLaterMoment(results[0]) && this.#mayWait(requester ?? NOBODY))
          this.#calls.pause(REVISION_POLL_MS, again);
        else done(results.map((result) => (needsLaterMoment(result) ? BEHIND : result)));
      };
      if (isWrite(first)) this.#evaluate(view, batch, end, again);
      else this.#read(view, batch, first.readLevel, end, requester ?? NOBODY);
    }
  }

  #mayWait({ waitingSinceMs, hasGivenUp }: Requester): boolean {
    const { clock, timeouts = DEFAULT_TIMEOUTS } = this.#shared.options;
    return clock.monotonicMs() < waitingSinceMs + timeouts.noLeaderMs && !hasGivenUp;
  }

  #switchTo(copy: ShownCopy, view: View, moment: Moment): void {
    const [oldCopy, oldView] = [this.#copy, this.#view];
    const offset = view.groups.reduce((sum, { machine }) => sum + BigInt(machine.appliedIndex), 0n);
    const isNew = offset !== this.offset || copy !== oldCopy;
    const shares = Math.min(JOURNAL_SHARES_MAX, view.all.length);
    this.journalLimits.changes = Math.ceil(DEFAULT_JOURNAL_LIMITS.changes / shares);
    this.journalLimits.keyBytes = Math.ceil(DEFAULT_JOURNAL_LIMITS.keyBytes / shares);
    view.hold();
    [this.#copy, this.#coming, this.#view, this.moment, this.offset] = [copy, null, view, moment, offset];
    this.overdueMs = 0;
    this.#expireOverdue();
    for (const group of oldView?.groups ?? []) group.outdate();
    oldView?.release();
    if (isNew) {
      this.progress++;
      // A node that could not take over the users must not go on with the old ones.
      this.#orFail(() => this.onMoment(view.groups.flatMap(({ early }) => early)));
    }
    if (copy === oldCopy) return;
    oldCopy?.close();
    this.#evaluations.review();
  }

  #evaluate(view: View, batch: RequestBatch, done: Done, again: () => void): void {
    const request = unwrapped(batch[0]);
    if (request.type === 'script-kill')
      this.#calls.start(this.#evaluations.kill(), (result) => done([result]));
    else if (changesPrimary(request) || !(isEvaluated(request) || request.type === 'transaction'))
      done([READ_ONLY]);
    else if (this.#evaluations.isFull) this.#evaluations.awaitRoom(again);
    else this.#evaluations.run(view, request, (result) => done([result]));
  }

  #read(
    view: View,
    batch: RequestBatch,
    level: ReadLevel | undefined,
    done: Done,
    requester: Requester,
  ): void {
    const refusal = level === undefined ? null : refusalOfLevel(level, view, this.following.status().lagMs);
    const aheadAt = batch.findIndex((request) => isFeedAhead(request, view));
    const reads = aheadAt < 0 ? batch : batch.slice(0, aheadAt);
    if (refusal !== null || aheadAt === 0) done([refusal ?? BEHIND]);
    else view.read(level === undefined ? reads : reads.map(withoutBounds), done, requester);
  }
}
