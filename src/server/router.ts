/**
 * Finds the node that can carry out a run of requests: this one if it leads or, for reads, follows closely (the replica asks
 * the leader for a read index), else the leader over the peer link, else it waits a bounded time for one.
 *
 * Whoever takes a run may carry out the requests in front alone: these are answered, and whoever asked comes back for the
 * rest. A run is handed on again only when it certainly was not carried out (it came back, or a leader that stops says that it
 * has not read it), or when it reads: a write whose fate is open is answered `unknown` and never repeated. A connection has one
 * run under way, so its requests take effect in their order.
 *
 * A read that meets damage on the disk of the node that was to answer it is handed on too, from this node to the leader and
 * back: one of them may be intact, or mended, or another one lead soon. The error is the answer only when time is up.
 *
 * A leader that hangs or is cut off keeps nobody waiting: whoever hears of the next one asks it the reads, and gives up the
 * writes as soon as the old one is found to be gone.
 *
 * Clients time out and retry, so a run that starts late may take effect twice. The wait for a leader therefore counts from the
 * time that the requester gives, and a run whose requester has given up is not started. A write that is already proposed or
 * forwarded waits no longer for a leader than any other: its answer is then `unknown`.
 */

import { assert } from '../base/assert.ts';
import { rarely, sometimes } from '../base/rare.ts';
import type { Clock, Timer } from '../io/clock.ts';
import type { Random } from '../io/random.ts';
import { isWrite } from '../kv/request.ts';
import { errorResult, type Result } from '../kv/result.ts';
import { isDamage, type Run, type RunOutcome } from '../kv/run.ts';
import type { GroupId } from '../log/entry.ts';
import type { NodeId } from '../raft/message.ts';
import { LEADER_REBUILDS, MENDING } from '../replica/proposals.ts';
import { BEING_REBUILT, LEADER_OUT_OF_SPACE, ODD_ONE_OUT } from '../replica/refusal.ts';
import type { Replica } from '../replica/replica.ts';
import { LargeWrites } from './large_writes.ts';
import { PEER_REVISION, type PeerFrame } from './peer_protocol.ts';
import { type Done, isOfThisNode, isWriting, type Job, knownAt, type Requester } from './router_job.ts';
import {
  type EarlierMember,
  outcomeOf,
  type Question,
  type Response,
  RUNS_REVISION,
  requestFrame,
  responsesTo,
  runFrame,
  runOf,
  upgradeRefusal,
} from './run_frames.ts';

/** What a router needs of the replica of its group on this node. */
export type RoutedReplica = Pick<Replica, 'isLeader' | 'isAlone' | 'leader' | 'servesReads' | 'execute'>;

export interface RouterOptions {
  /** Whose requests these are. */
  readonly group: GroupId;
  readonly replica: RoutedReplica;
  readonly clock: Clock;
  readonly random: Random;
  /** How long a run waits for a leader, and how long in all for an answer. */
  readonly timeouts: RouterTimeouts;
  /** Runs waiting for a leader; more are refused. */
  readonly waitingMax: number;
  /** Returns false when the frame was certainly not sent. */
  readonly send: (to: NodeId, frame: PeerFrame) => boolean;
  /** The revision of the protocol that the peer has said it knows, by the present connection; 0 until then. */
  readonly revisionOf: (peer: NodeId) => number;
  /** The member of the earliest revision when it was heard last; null: none is earlier than this node. */
  readonly earliestMember: () => EarlierMember | null;
  /** A peer that led and leads no more may not answer: if it says nothing soon, `onPeerDown` is to be called. */
  readonly doubt: (peer: NodeId) => void;
}

export interface RouterTimeouts {
  readonly noLeaderMs: number;
  readonly answerMs: number;
}

/** Between two requests of somebody who asks again and again. */
export interface Pause {
  readonly task: () => void;
  readonly timer: Timer;
}

const SWEEP_MS = 50;
/** How long an answer may come behind the end of the connection by which the run was sent. */
const LAST_WORDS_MS = 200;
/**
 * The same when the peer has read the run and stops in order: it has sent the answer, unless it could not reach us. And how
 * long a node that leads no more, but is there, may take to learn what became of a write and to answer.
 */
const ANSWER_UNDER_WAY_MS = 2000;
const STOPPING = errorResult('unavailable', 'the node is stopping');
const NO_LEADER = errorResult('unavailable', 'no leader');
/** More is said with these than with `NO_LEADER`. */
const TOLD = [MENDING, LEADER_REBUILDS, LEADER_OUT_OF_SPACE, BEING_REBUILT, ODD_ONE_OUT];
const LOST = errorResult(
  'unknown',
  'the leader was lost before it answered: the write may or may not take effect',
);
const LATE = errorResult(
  'unknown',
  'the leader did not answer in time: the write may or may not take effect',
);

export class Router {
  readonly #options: RouterOptions;
  /** Jobs that wait for a leader. */
  #waiting: Job[] = [];
  /** Jobs that a peer works on, by the id that they were sent with. */
  readonly #forwarded = new Map<number, Job>();
  /** Writes that the replica of this node works on. */
  readonly #proposed = new Set<Job>();
  /** Null: a leader is known, or none has been lost yet. */
  #leaderLostAtMs: number | null = null;
  /** One queue for this node's clients and one for its peers: a shared one could make two nodes wait for each other. */
  readonly #largeRuns: LargeWrites;
  readonly #largeQuestions: LargeWrites;
  /**
   * An answer to a run of an earlier life of this node may still arrive; it must not pass for one to a run of this life. So
   * ids don't start anew: each life counts up from a number of its own, drawn from 2^52.
   */
  #nextId: number;
  #sweep: Timer | null = null;
  /** Runs that are not answered. */
  #unanswered = 0;
  #draining = false;
  readonly #pauses = new Set<Pause>();
  #stopped = false;

  constructor(options: RouterOptions) {
    this.#options = options;
    this.#largeRuns = new LargeWrites(options.clock, options.timeouts.answerMs);
    // The peer's wait for the answer has begun.
    this.#largeQuestions = new LargeWrites(options.clock, options.timeouts.answerMs / 2);
    this.#nextId = options.random.below(2 ** 20) * 2 ** 32 + options.random.below(2 ** 32);
  }

  /**
   * `done` is called once, maybe before this returns, with the results of the requests in front, one at least. The others were
   * not carried out.
   * @param reader `leader`: reads go there first, since this node may lag without knowing it.
   */
  route(
    run: Run,
    done: Done,
    reader: 'nearest' | 'leader' = 'nearest',
    requester: Requester | null = null,
  ): void {
    if (this.#stopped || this.#draining) {
      done(run.map(() => STOPPING));
      return;
    }
    this.#unanswered++;
    if (!LargeWrites.isLarge(run)) {
      this.#start(run, done, reader, requester, requester?.waitingSinceMs);
      return;
    }
    this.#largeRuns.add(run, {
      start: (release, hasWaited) => {
        // The time spent behind other writes, under a leader, was no wait for one.
        const sinceMs =
          hasWaited && this.#options.replica.leader !== null ? undefined : requester?.waitingSinceMs;
        const finish: Done = (results) => {
          release();
          done(results);
        };
        this.#start(run, finish, reader, requester, sinceMs);
      },
      refuse: (why) => {
        this.#unanswered--;
        done(run.map(() => why));
      },
    });
  }

  #start(
    run: Run,
    done: Done,
    reader: 'nearest' | 'leader',
    requester: Requester | null,
    sinceMs?: number,
  ): void {
    const { clock, timeouts } = this.#options;
    const nowMs = clock.monotonicMs();
    const job: Job = {
      run,
      results: [],
      done,
      requester,
      leaderDeadlineMs: (sinceMs ?? nowMs) + timeouts.noLeaderMs,
      answerDeadlineMs: nowMs + timeouts.answerMs,
      peerDeadlineMs: 0,
      peer: null,
      sent: 0,
      isCutOff: false,
      isForLeader: reader === 'leader',
      damage: null,
      refusal: NO_LEADER,
    };
    this.#dispatch(job);
  }

  /** A leader may have appeared, here or elsewhere. */
  onLeaderChange(): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#leaderLostAtMs = this.#options.replica.leader === null ? (this.#leaderLostAtMs ?? nowMs) : null;
    this.#leaveDeposed();
    this.#retryWaiting(nowMs);
    if (this.#hasUndecided) this.#planSweep();
  }

  #retryWaiting(nowMs: number): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const job of waiting) {
      if (nowMs >= job.leaderDeadlineMs) this.#end(job);
      else this.#dispatch(job);
    }
  }

  /** Writes were proposed here, and no leader is known who could decide them. */
  get #hasUndecided(): boolean {
    return this.#leaderLostAtMs !== null && this.#proposed.size > 0;
  }

  /**
   * What was sent to a leader of before: reads are asked anew. A write may have been committed in its time, and then it knows
   * the answer; but it may as well hang or be cut off, which is why another one leads.
   */
  #leaveDeposed(): void {
    const { replica, clock, doubt } = this.#options;
    const { leader } = replica;
    if (leader === null) return;
    const lastMs = clock.monotonicMs() + ANSWER_UNDER_WAY_MS;
    const deposed = new Set<NodeId>();
    for (const [id, job] of this.#forwarded) {
      if (job.peer === null || job.peer === leader) continue;
      if (isWriting(job)) {
        job.peerDeadlineMs = Math.min(job.peerDeadlineMs, lastMs);
        deposed.add(job.peer);
      } else {
        sometimes('a read is taken back from a leader of before');
        this.#forwarded.delete(id);
        this.#takeBack(job);
      }
    }
    for (const peer of deposed) doubt(peer);
  }

  /**
   * The connection by which runs are sent there is gone. Reads are asked anew, and so is what the peer has not read. An
   * answer usually comes before that, by the same connection; one that could not, comes by a connection of the peer's own,
   * and which of the two ends shows first is chance.
   *
   * @param lastRead The id of the last run that the peer has read from that very connection, `NONE_READ` if it has read
   *   none; null: it has not said so.
   */
  onPeerDown(peer: NodeId, lastRead: number | null): void {
    const waitMs = lastRead === null ? LAST_WORDS_MS : ANSWER_UNDER_WAY_MS;
    const lastMs = this.#options.clock.monotonicMs() + waitMs;
    for (const [id, job] of this.#forwarded) {
      if (job.peer !== peer || job.isCutOff) continue;
      const isUnread = lastRead !== null && id > lastRead;
      if (isUnread || !isWriting(job)) {
        if (isUnread) sometimes('a peer that stops has not read a request');
        this.#forwarded.delete(id);
        this.#takeBack(job);
      } else {
        job.isCutOff = true;
        job.peerDeadlineMs = Math.min(job.peerDeadlineMs, lastMs);
      }
    }
  }

  /**
   * A peer asks us, since it takes us for the leader. What we can't carry out goes back, so nothing ever runs in a circle.
   * @throws EnvelopeError `FORMAT`
   */
  onQuestion(frame: Question, answer: (response: PeerFrame) => void): void {
    const run = runOf(frame);
    const done = (outcome: RunOutcome): void => {
      for (const response of responsesTo(frame, outcome)) answer(response);
    };
    if (this.#stopped || this.#draining) done({ results: [], refusal: STOPPING });
    else if (!this.#options.replica.isLeader || !LargeWrites.isLarge(run)) this.#execute(run, done);
    else {
      this.#largeQuestions.add(run, {
        start: (release) =>
          this.#execute(run, (outcome) => {
            release();
            done(outcome);
          }),
        refuse: (why) =>
          done(
            why === STOPPING ? { results: [], refusal: why } : { results: run.map(() => why), refusal: null },
          ),
      });
    }
  }

  /** An entry that a member cannot apply would stop that member. */
  #execute(run: Run, done: (outcome: RunOutcome) => void, requester: Requester | null = null): void {
    const { replica, earliestMember } = this.#options;
    const earliest = isWrite(run[0]) ? earliestMember() : null;
    const refused = upgradeRefusal(run[0], earliest);
    if (refused !== null) done({ results: [refused], refusal: null });
    else replica.execute(knownAt(earliest?.revision ?? PEER_REVISION, run), done, requester);
  }

  /** @throws EnvelopeError `FORMAT` */
  onResponse(from: NodeId, frame: Response): void {
    const job = this.#forwarded.get(frame.id);
    // Answers to runs that we have given up come late.
    if (job === undefined || job.peer !== from) return;
    const outcome = outcomeOf(frame, job.run.slice(job.results.length));
    if (frame.kind === 'outcome' && !frame.isLast) {
      job.results.push(...outcome.results);
      return;
    }
    this.#forwarded.delete(frame.id);
    if (job.isCutOff) sometimes('an answer comes behind the end of a connection');
    this.#onOutcome(job, outcome);
  }

  /** From now on new runs are refused; those under way are answered as they would be. */
  drain(): void {
    this.#draining = true;
  }

  get isIdle(): boolean {
    return this.#unanswered === 0;
  }

  /** It refuses everything at once. */
  get isStopped(): boolean {
    return this.#stopped;
  }

  stop(): void {
    this.#stopped = true;
    this.#sweep?.cancel();
    this.#largeRuns.stop(STOPPING);
    this.#largeQuestions.stop(STOPPING);
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const job of waiting) this.#giveUp(job, STOPPING);
    const forwarded = [...this.#forwarded.values()];
    this.#forwarded.clear();
    for (const job of forwarded) this.#lose(job, LOST);
    for (const pause of this.#pauses) {
      pause.timer.cancel();
      pause.task();
    }
    this.#pauses.clear();
  }

  /** Calls `task` after a pause, or when the node stops: somebody will ask again then. */
  pause(ms: number, task: () => void): Pause {
    const pause: Pause = {
      task,
      timer: this.#options.clock.after(ms, () => {
        this.#pauses.delete(pause);
        task();
      }),
    };
    this.#pauses.add(pause);
    return pause;
  }

  /** Idempotent; `task` is not called any more. */
  cancelPause(pause: Pause): void {
    this.#pauses.delete(pause);
    pause.timer.cancel();
  }

  #dispatch(job: Job): void {
    const { replica } = this.#options;
    const [first] = job.run;
    job.peer = null;
    const isForThisNode =
      replica.isLeader ||
      (!isWrite(first) && !job.isForLeader && (isOfThisNode(first) || replica.servesReads));
    if (this.#stopped) this.#wait(job);
    else if (job.requester?.hasGivenUp === true && !isOfThisNode(first)) {
      sometimes('a run is dropped since its client has given up');
      this.#end(job);
    } else if (isForThisNode) this.#executeHere(job);
    else if (replica.leader === null || !this.#forward(job, replica.leader)) this.#wait(job);
  }

  #executeHere(job: Job): void {
    const isProposal = isWriting(job);
    if (isProposal) this.#proposed.add(job);
    const done = (outcome: RunOutcome): void => {
      // Otherwise it has been answered `unknown`.
      if (!isProposal || this.#proposed.delete(job)) this.#onOutcome(job, outcome);
    };
    this.#execute(job.run, done, job.requester);
  }

  /** False: it was certainly not sent, and is still to be answered. */
  #forward(job: Job, leader: NodeId): boolean {
    const { send, revisionOf, earliestMember, group } = this.#options;
    const revision = revisionOf(leader);
    const run = knownAt(revision, job.run);
    if (run.length === 0) {
      const refused = upgradeRefusal(job.run[0], earliestMember());
      if (refused !== null) this.#finish(job, [refused]);
      return refused !== null;
    }
    const id = this.#nextId++;
    const isWhole = revision >= RUNS_REVISION;
    if (!send(leader, isWhole ? runFrame(group, id, run) : requestFrame(group, id, run))) return false;
    job.peer = leader;
    job.isCutOff = false;
    job.peerDeadlineMs = job.answerDeadlineMs;
    job.sent = isWhole ? run.length : 1;
    this.#forwarded.set(id, job);
    this.#planSweep();
    return true;
  }

  #onOutcome(job: Job, { results, refusal }: RunOutcome): void {
    if (refusal !== null && results.length + job.results.length === 0) this.#onRefused(job, refusal);
    else this.#finish(job, results);
  }

  /** @param results Behind those that have come before. */
  #finish(job: Job, results: readonly Result[]): void {
    this.#unanswered--;
    job.done(job.results.length === 0 ? results : [...job.results, ...results]);
  }

  #onRefused(job: Job, refusal: Result): void {
    const [first] = job.run;
    if (isDamage(refusal)) {
      // What one node's disk has lost another one holds: a read is handed to and fro between the leader and this node.
      if (isOfThisNode(first) || this.#stopped || this.#options.replica.isAlone) {
        this.#finish(job, [refusal]);
        return;
      }
      rarely('a read that meets damage is handed on');
      job.damage = refusal;
    } else if (isOfThisNode(first)) {
      this.#giveUp(job, refusal);
      return;
    } else job.refusal = toldOf(refusal) ?? NO_LEADER;
    this.#takeBack(job);
  }

  /** Nobody carries it out any more. */
  #giveUp(job: Job, why: Result): void {
    this.#finish(
      job,
      job.run.map(() => why),
    );
  }

  /** It is not carried out; at once it goes on only to the leader, for what this node could not tell. */
  #takeBack(job: Job): void {
    sometimes('a request comes back unexecuted');
    if (job.results.length > 0) {
      this.#finish(job, []);
      return;
    }
    job.isForLeader = job.peer === null;
    job.peer = null;
    const { replica, clock } = this.#options;
    const isInTime = !this.#stopped && clock.monotonicMs() < job.answerDeadlineMs;
    if (isInTime && job.isForLeader && !replica.isLeader && replica.leader !== null) this.#dispatch(job);
    else this.#wait(job);
  }

  #wait(job: Job): void {
    assert(job.peer === null, 'a run is in one place at a time');
    const { clock, waitingMax } = this.#options;
    if (this.#stopped) this.#giveUp(job, STOPPING);
    else if (this.#waiting.length >= waitingMax || clock.monotonicMs() >= job.leaderDeadlineMs)
      this.#end(job);
    else {
      this.#waiting.push(job);
      this.#planSweep();
    }
  }

  /** Nobody has taken it in time. */
  #end(job: Job): void {
    if (job.damage === null) this.#giveUp(job, job.refusal);
    else this.#finish(job, [job.damage]);
  }

  /** The peer that it was sent to does not answer. */
  #lose(job: Job, why: Result): void {
    if (isWriting(job)) this.#finish(job, Array<Result>(job.sent - job.results.length).fill(why));
    else if (job.results.length > 0) this.#finish(job, []);
    else this.#giveUp(job, this.#stopped ? STOPPING : NO_LEADER);
  }

  #planSweep(): void {
    if (this.#sweep !== null || this.#stopped) return;
    const { clock } = this.#options;
    // Behind what has come: a process that stood still sees its timers first, and the answers may be there.
    this.#sweep = clock.after(SWEEP_MS, () => clock.later(this.#onSweep));
  }

  /** Tries what waits again, and gives up what is too late. */
  readonly #onSweep = (): void => {
    this.#sweep = null;
    if (this.#stopped) return;
    const nowMs = this.#options.clock.monotonicMs();
    this.#retryWaiting(nowMs);
    for (const job of this.#proposed) {
      if (!this.#isStranded(job, nowMs)) continue;
      sometimes('a proposed write is given up for lack of a leader');
      this.#proposed.delete(job);
      this.#giveUp(job, LOST);
    }
    for (const [id, job] of this.#forwarded) {
      const isStranded = this.#isStranded(job, nowMs);
      if (job.peerDeadlineMs > nowMs && !isStranded) continue;
      this.#forwarded.delete(id);
      const isLost = isStranded || job.peerDeadlineMs < job.answerDeadlineMs;
      if (isLost) sometimes('a write is lost with its leader');
      this.#lose(job, isLost ? LOST : LATE);
    }
    if (this.#waiting.length > 0 || this.#forwarded.size > 0 || this.#hasUndecided) this.#planSweep();
  };

  /**
   * A job in flight has waited its time, and there is still no leader. Half of that time must have passed without one, so that a
   * write that is merely slow survives a quick election.
   */
  #isStranded(job: Job, nowMs: number): boolean {
    if (this.#leaderLostAtMs === null) return false;
    return (
      nowMs >= Math.max(job.leaderDeadlineMs, this.#leaderLostAtMs + this.#options.timeouts.noLeaderMs / 2)
    );
  }
}

/** Why a leader refuses for longer than an election takes, also as another node has said it; null: not for long. */
function toldOf(result: Result): Result | null {
  const isSame = (told: Result): boolean =>
    result.type === 'error' && told.type === 'error' && result.message === told.message;
  return TOLD.find(isSame) ?? null;
}
