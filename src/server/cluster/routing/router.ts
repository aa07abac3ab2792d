/**
 * Sends each batch of one client's requests to a node that can execute it. That is this node if it leads, or if the
 * batch only reads and this follower is up to date (the replica then asks the leader for a read index). Otherwise it is the leader.
 * Without a leader the batch waits for a bounded time.
 *
 * A node may execute only a prefix of a batch. The caller gets those results and routes the rest again. The router retries a
 * write only if it certainly did not execute. If an answer is lost, `lost_batches.ts` finds out whether it did.
 *
 * A batch may itself be what has ended its leader. So it goes to one more leader, which keeps a failover a pause, but to no third.
 *
 * A read that hits disk damage is retried on the leader and on this node in turn, since one copy may be intact or repaired
 * soon. The caller sees the corruption error only when the time is up.
 *
 * Clients time out and retry, so a batch that starts late could take effect twice. The wait for a leader therefore counts from
 * the requester's start time, and a batch whose requester has given up never starts. A write that is already proposed or
 * forwarded gets the same wait, and then the result `unknown`. `write_order.ts` keeps later commands from overtaking it.
 */

import { assert } from '../../../base/assert.ts';
import { PendingMap } from '../../../base/pending_map.ts';
import { maybe, rarely, sometimes } from '../../../base/rare.ts';
import type { Timer } from '../../../io/clock.ts';
import { LOCKED } from '../../../kv/operations/footprint.ts';
import {
  type BatchOutcome,
  isDamage,
  type RequestBatch,
  unmixedPrefix,
} from '../../../kv/operations/request_batch.ts';
import { isFeedExpired } from '../../../kv/reads/feed.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { hasReason } from '../../../kv/requests/result.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { PeerFrame, Question, Response } from '../../peers/peer_protocol.ts';
import { upgradeRefusal } from './batch_frames.ts';
import { ForwardedBatches } from './forwarded_batches.ts';
import { LostBatches } from './lost_batches.ts';
import { needsOrigin, Origins } from './origins.ts';
import { ReceivedBatches } from './received_batches.ts';
import type { RouterOptions } from './router_job.ts';
import {
  type Done,
  executeOnReplica,
  hasUnknown,
  isStaleRead,
  isWriting,
  Job,
  LOST,
  LOST_TWICE,
  NO_LEADER,
  prefixUnderstoodBy,
  type Requester,
  STOPPING,
  unknownResults,
} from './router_job.ts';

const SWEEP_MS = 50;

export class Router {
  readonly #options: RouterOptions;
  /** Jobs that wait for a leader. */
  #waiting: Job[] = [];
  readonly #received: ReceivedBatches;
  /** Jobs that a peer executes. */
  readonly #forwarded: ForwardedBatches;
  readonly #origins: Origins;
  readonly #lost: LostBatches;
  /** Writes that this node has proposed. */
  readonly #proposed = new PendingMap<Job>();
  /** When this node lost its leader. Null while it knows one, and at startup until it first loses one. */
  #leaderLostAtMs: number | null = null;
  #leaderChangedAtMs = Number.NEGATIVE_INFINITY;
  /** Null once a leader has been known. */
  #startedAtMs: number | null;
  #sweep: Timer | null = null;
  #unanswered = 0;
  #draining = false;
  #stopped = false;

  constructor(options: RouterOptions) {
    this.#options = options;
    this.#startedAtMs = options.clock.monotonicMs();
    this.#received = new ReceivedBatches(options);
    const drawn = options.random.below(2 ** 20) * 2 ** 32 + options.random.below(2 ** 32);
    this.#origins = new Origins(drawn);
    this.#lost = new LostBatches({
      askLeader: (request, done) => {
        // A node that drains refuses new batches, but still finishes those that it has.
        this.#unanswered++;
        this.#start([request], ([result]) => done(result), 'leader', null);
      },
      askOwnReplica: (request, done) =>
        options.replica.execute([request], ({ results, refusal }) => done(refusal ?? results[0])),
      onRecalled: (job, results) => (results.length > 0 ? this.#finish(job, results) : this.#takeBack(job)),
      onUnknown: (job, results) => this.#finish(job, results),
    });
    this.#forwarded = new ForwardedBatches(options, drawn, {
      onOutcome: (job, outcome) =>
        this.#isKeptOnlyHere(job, outcome) ? this.#onRefused(job, LOCKED) : this.#onOutcome(job, outcome),
      onReturned: (job) => this.#takeBack(job),
      onLost: (job, why) => this.#lose(job, why),
    });
  }

  /**
   * Calls `done` once, possibly before returning, with the results of a non-empty prefix of the batch. The rest did not execute.
   * @param reader With `leader`, reads go to the leader first, because this node may lag without knowing it.
   */
  route(
    batch: RequestBatch,
    done: Done,
    reader: 'nearest' | 'leader' = 'nearest',
    requester: Requester | null = null,
  ): void {
    if (this.#stopped || this.#draining) {
      done(batch.map(() => STOPPING));
      return;
    }
    if (this.#options.fence?.isOpen === false && this.#isFenced(batch, done, reader, requester)) return;
    this.#unanswered++;
    this.#start(batch, done, reader, requester);
  }

  /** Apart from `route`, whose every call would otherwise allocate for the closure. */
  #isFenced(
    batch: RequestBatch,
    done: Done,
    reader: 'nearest' | 'leader',
    requester: Requester | null,
  ): boolean {
    return this.#options.fence?.stops(batch, done, () => this.route(batch, done, reader, requester)) === true;
  }

  #start(batch: RequestBatch, done: Done, reader: 'nearest' | 'leader', requester: Requester | null): void {
    const { clock, timeouts, replica } = this.#options;
    const nowMs = clock.monotonicMs();
    const leaderDeadlineMs = Math.max(
      (requester?.waitingSinceMs ?? nowMs) + timeouts.noLeaderMs,
      replica.expectsLeaderUntilMs ?? 0,
    );
    const job = new Job(batch, done, requester, leaderDeadlineMs, nowMs + timeouts.answerMs);
    job.isForLeader = reader === 'leader';
    this.#dispatch(job, nowMs);
  }

  onLeaderChange(): void {
    const nowMs = this.#options.clock.monotonicMs();
    const { leader } = this.#options.replica;
    if (leader !== null) this.#startedAtMs = null;
    this.#leaderLostAtMs = leader === null ? (this.#leaderLostAtMs ?? nowMs) : null;
    if (this.#proposed.size + this.#forwarded.size > 0) this.#leaderChangedAtMs = nowMs;
    if (leader !== null) this.#forwarded.onNewLeader(leader);
    this.#retryWaiting(nowMs);
    if (this.#hasUndecided) this.#planSweep();
  }

  #retryWaiting(nowMs: number): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const job of waiting) {
      if (nowMs >= job.leaderDeadlineMs) this.#end(job);
      else this.#dispatch(job, nowMs);
    }
  }

  /** This node has known no leader for longer than a batch waits for one. */
  get isLongLeaderless(): boolean {
    return this.#isLeaderlessFor(this.#options.timeouts.noLeaderMs);
  }

  /** Half of the wait for a leader is two election timeouts by default. By then the others may have one without this node. */
  get hasMissedElection(): boolean {
    return this.#isLeaderlessFor(this.#options.timeouts.noLeaderMs / 2);
  }

  #isLeaderlessFor(ms: number): boolean {
    const { replica, clock } = this.#options;
    if (replica.leader !== null) return false;
    const sinceMs = this.#leaderLostAtMs ?? this.#startedAtMs;
    // The leader was lost a moment ago, and `onLeaderChange` is still to come.
    if (sinceMs === null) return false;
    return clock.monotonicMs() > Math.max(sinceMs + ms, replica.expectsLeaderUntilMs ?? 0);
  }

  /** This node has proposed writes and knows no leader that could commit them. */
  get #hasUndecided(): boolean {
    return this.#leaderLostAtMs !== null && this.#proposed.size > 0;
  }

  /**
   * Executes a batch that a peer has forwarded.
   * @throws EnvelopeError `FORMAT`
   */
  onQuestion(frame: Question, answer: (response: PeerFrame) => void): void {
    this.#received.add(frame, answer);
  }

  /** @throws EnvelopeError `FORMAT` */
  onResponse(from: NodeId, frame: Response): void {
    this.#forwarded.onResponse(from, frame);
  }

  /** See `ForwardedBatches.onPeerDown`. */
  onPeerDown(peer: NodeId, lastRead: number | null): void {
    this.#forwarded.onPeerDown(peer, lastRead);
  }

  /** Refuses new batches from now on. Batches in flight complete as usual. */
  drain(): void {
    this.#draining = true;
    this.#received.isDraining = true;
  }

  get isIdle(): boolean {
    return this.#unanswered === 0;
  }

  get isStopped(): boolean {
    return this.#stopped;
  }

  stop(): void {
    this.#stopped = true;
    this.#sweep?.cancel();
    this.#received.stop();
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const job of waiting) this.#giveUp(job, STOPPING);
    this.#forwarded.stop();
    this.#lost.expire(Number.POSITIVE_INFINITY, () => true);
  }

  #dispatch(job: Job, nowMs: number): void {
    const { replica } = this.#options;
    const first = job.batch[0];
    job.peer = null;
    job.dispatchedAtMs = nowMs;
    const isForThisNode =
      replica.isLeader ||
      (!isWriting(job) &&
        !job.isForLeader &&
        (isStaleRead(first) || (replica.servesReads && !maybe('forwarded-read'))));
    if (this.#stopped) this.#wait(job);
    else if (job.hasGivenUp && !isStaleRead(first)) {
      sometimes('a batch is dropped since its client has given up');
      this.#end(job);
    } else if (isForThisNode) this.#executeHere(job);
    else if (replica.leader === null || !this.#forward(job, replica.leader)) this.#wait(job);
  }

  #executeHere(job: Job): void {
    const isProposal = isWriting(job);
    const id = isProposal ? this.#proposed.add(job) : 0;
    if (isProposal) this.#beginAttempt(job, []);
    const done = (outcome: BatchOutcome): void => {
      // If the write is no longer in `#proposed`, it has timed out and was already answered with `unknown`.
      if (!isProposal || this.#proposed.delete(id)) this.#onOutcome(job, outcome);
    };
    executeOnReplica(this.#options, job.batch, done, job);
  }

  /** Returns false if the job was neither sent nor answered. */
  #forward(job: Job, leader: NodeId): boolean {
    const { peerRevisionOf, earliestMember } = this.#options;
    const batch = prefixUnderstoodBy(peerRevisionOf(leader), job.batch);
    if (batch.length === 0) {
      const refused = upgradeRefusal(job.batch[0], earliestMember());
      if (refused !== null) this.#finish(job, [refused]);
      return refused !== null;
    }
    this.#beginAttempt(job, null);
    if (!this.#forwarded.send(job, batch, leader)) return false;
    // The leader waits for the lock. If it is lost meanwhile, the job lacks only a leader.
    if (hasReason(job.refusal, 'locked')) job.refusal = NO_LEADER;
    this.#planSweep();
    return true;
  }

  /** @param predictions See `Origin`. */
  #beginAttempt(job: Job, predictions: Result[] | null): void {
    const { replica } = this.#options;
    if (job.batch.some(needsOrigin) && !replica.isAlone)
      job.origin = this.#origins.next(replica.decidedIndex, predictions);
  }

  #onOutcome(job: Job, { results, refusal }: BatchOutcome): void {
    if (refusal !== null && results.length + job.results.length === 0) this.#onRefused(job, refusal);
    else if (job.origin === null || !(hasUnknown(results) || hasUnknown(job.results)))
      this.#finish(job, results);
    else {
      // The leader's reports have postponed the deadline while its own time ran out.
      job.answerDeadlineMs = Math.min(
        job.answerDeadlineMs,
        job.dispatchedAtMs + this.#options.timeouts.answerMs,
      );
      this.#recall(job, results);
    }
  }

  /** A feed waits for locks at the leader. A leader that has restarted may lack changes that this node still has. */
  #isKeptOnlyHere(job: Job, { results }: BatchOutcome): boolean {
    if (results.length === 0 || !isFeedExpired(results[0]) || job.results.length > 0) return false;
    return !isWriting(job) && this.#options.replica.keepsChangesOf?.(job.batch[0]) === true;
  }

  /** @param unknown The job's further results, if the true ones cannot be had. */
  #recall(job: Job, unknown: readonly Result[]): void {
    const { clock, timeouts } = this.#options;
    const nowMs = clock.monotonicMs();
    // A batch that has waited for a long script may lose its leader after its usual time.
    job.answerDeadlineMs = Math.max(job.answerDeadlineMs, this.#leaderChangedAtMs + timeouts.noLeaderMs);
    if (
      job.origin === null ||
      this.#stopped ||
      nowMs >= job.answerDeadlineMs ||
      this.#isStranded(job, nowMs)
    ) {
      this.#finish(job, unknown);
      return;
    }
    job.peer = null;
    this.#lost.add(job, job.origin, [...job.results.splice(0), ...unknown]);
    this.#planSweep();
  }

  #finish(job: Job, results: readonly Result[]): void {
    job.settle();
    this.#unanswered--;
    job.done(job.results.length === 0 ? results : [...job.results, ...results]);
  }

  #onRefused(job: Job, refusal: Result): void {
    const [first] = job.batch;
    if (isDamage(refusal)) {
      if (isStaleRead(first) || this.#stopped || this.#options.replica.isAlone) {
        this.#finish(job, [refusal]);
        return;
      }
      rarely('a read that meets damage is handed on');
      job.damage = refusal;
    } else if (isStaleRead(first) || hasReason(refusal, 'wrong-shard')) {
      // Only the first request is known to belong elsewhere. The caller sends the others again.
      if (hasReason(refusal, 'wrong-shard') || hasReason(refusal, 'locked')) this.#finish(job, [refusal]);
      else this.#giveUp(job, refusal);
      return;
    } else {
      // Keep a refusal that names a cause: an election will not end that cause, so it says more than "no leader".
      job.refusal = refusal.type === 'error' && refusal.reason !== undefined ? refusal : NO_LEADER;
    }
    this.#takeBack(job);
  }

  /** Answers every request of the batch with the same error. */
  #giveUp(job: Job, why: Result): void {
    this.#finish(
      job,
      job.batch.map(() => why),
    );
  }

  /** Retries a job that did not execute: at once on the leader if this node refused it, otherwise at the next sweep. */
  #takeBack(job: Job): void {
    sometimes('a request comes back unexecuted');
    if (job.results.length > 0) {
      this.#finish(job, []);
      return;
    }
    if (job.lostPeers !== null && job.lostPeers.size > 1) {
      this.#giveUp(job, LOST_TWICE);
      return;
    }
    job.settle();
    job.isForLeader = job.peer === null;
    job.peer = null;
    const { replica, clock, timeouts } = this.#options;
    const nowMs = clock.monotonicMs();
    const isInTime =
      !this.#stopped && nowMs < job.answerDeadlineMs && job.dispatchedAtMs < job.retryDeadlineMs;
    // The batch's wait has passed behind a lock, or in a frozen process. It must still get to the next leader.
    if (isInTime && job.refusal === NO_LEADER && nowMs >= job.dispatchedAtMs + timeouts.noLeaderMs / 2)
      job.leaderDeadlineMs = Math.max(
        job.leaderDeadlineMs,
        (this.#leaderLostAtMs ?? nowMs) + timeouts.noLeaderMs / 2,
      );
    if (isInTime && job.isForLeader && !replica.isLeader && replica.leader !== null)
      this.#dispatch(job, nowMs);
    else this.#wait(job);
  }

  #wait(job: Job): void {
    assert(job.peer === null, 'a batch is in one place at a time');
    job.settle();
    const { clock, waitingMax } = this.#options;
    if (this.#stopped) this.#giveUp(job, STOPPING);
    else if (this.#waiting.length >= waitingMax || clock.monotonicMs() >= job.leaderDeadlineMs)
      this.#end(job);
    else {
      this.#waiting.push(job);
      this.#planSweep();
    }
  }

  /** Fails a job that no node accepted in time. */
  #end(job: Job): void {
    // A cause such as a full disk may stop only the writes, so the reads after them get their own chance.
    if (job.refusal !== NO_LEADER) job.batch = unmixedPrefix(job.batch);
    if (job.damage === null) this.#giveUp(job, job.refusal);
    else this.#finish(job, [job.damage]);
  }

  /** A forwarded job got no response. */
  #lose(job: Job, why: Result): void {
    const unknown = unknownResults(job.batch.slice(job.results.length, job.sent), why);
    if (unknown.length > 0) this.#recall(job, unknown);
    else if (job.results.length > 0) this.#onOutcome(job, { results: [], refusal: null });
    else this.#giveUp(job, this.#stopped ? STOPPING : NO_LEADER);
  }

  #planSweep(): void {
    if (this.#sweep !== null || this.#stopped) return;
    const { clock } = this.#options;
    // Sweep at the end of the turn: after a process pause, timers fire before pending responses are read.
    this.#sweep = clock.after(SWEEP_MS, () => clock.later(this.#onSweep));
  }

  /** Retries waiting jobs and fails overdue ones. */
  readonly #onSweep = (): void => {
    this.#sweep = null;
    if (this.#stopped) return;
    const nowMs = this.#options.clock.monotonicMs();
    this.#retryWaiting(nowMs);
    for (const [id, job] of this.#proposed) {
      if (!this.#isStranded(job, nowMs)) continue;
      sometimes('a proposed write is given up for lack of a leader');
      this.#proposed.delete(id);
      job.isAbandoned = true;
      this.#finish(job, unknownResults(job.batch, LOST));
    }
    this.#forwarded.expire(nowMs, (job) => this.#isStranded(job, nowMs));
    this.#lost.expire(nowMs, (job) => this.#isStranded(job, nowMs));
    this.#lost.ask();
    if (this.#waiting.length + this.#forwarded.size + this.#lost.size > 0 || this.#hasUndecided)
      this.#planSweep();
  };

  /**
   * Whether a job in flight has used up its wait and there is still no leader. The leader must have been missing for half of
   * the wait, so that a slow write survives a quick election.
   */
  #isStranded(job: Job, nowMs: number): boolean {
    if (this.#leaderLostAtMs === null) return false;
    return (
      nowMs >= Math.max(job.leaderDeadlineMs, this.#leaderLostAtMs + this.#options.timeouts.noLeaderMs / 2)
    );
  }
}
