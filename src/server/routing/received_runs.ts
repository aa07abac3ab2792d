/**
 * The runs that peers have forwarded here, until they are answered. One that this node cannot execute returns to its sender. It is
 * never forwarded again, so runs cannot loop.
 *
 * A run may wait for a long script or a long entry, beyond its sender's timeout. So the sender regularly gets an empty part of
 * the outcome, which restarts that timeout. Earlier versions ignore an empty part.
 *
 * This is also the leader's side of a fence (`write_order.ts`). A write that its sender has abandoned may still be on a broken
 * connection, or wait in one of the leader's queues. It names the term of the leader that it was sent to, and is proposed in no
 * other. Within that term, a fence names the run ids that its sender has abandoned. So once a fence has committed, each of those
 * writes is before it in the log, or will never be in it.
 */
import { witness } from '../../base/witness.ts';
import type { Timer } from '../../io/clock.ts';
import type { Caller, Run, RunDone } from '../../kv/run.ts';
import type { Term } from '../../log/entry.ts';
import { CALLER_GONE } from '../../replica/refusal.ts';
import type { IdRange, PeerFrame } from '../peers/peer_protocol.ts';
import { LargeWrites } from './large_writes.ts';
import { executeOnReplica, type RouterOptions, STOPPING } from './router_job.ts';
import { type Question, responsesTo, runOf } from './run_frames.ts';

/** The sender's timeout may be shorter than this node's. */
const REPORT_MS_MAX = 1000;
const REPORTS_PER_TIMEOUT = 4;

class Received implements Caller {
  readonly frame: Question;
  readonly answer: (response: PeerFrame) => void;
  /** It has been here since before the last round of reports. */
  isOld = false;
  readonly #all: ReceivedRuns;

  constructor(all: ReceivedRuns, frame: Question, answer: Received['answer']) {
    this.#all = all;
    this.frame = frame;
    this.answer = answer;
  }

  get hasGivenUp(): boolean {
    const { frame } = this;
    return frame.kind === 'run' && frame.term !== undefined && this.#all.isLate(frame.id, frame.term);
  }
}

export class ReceivedRuns {
  /** Refuses all further runs. */
  isDraining = false;
  readonly #options: RouterOptions;
  readonly #unanswered = new Set<Received>();
  /** Sharing the queue of this node's clients could make two nodes wait for each other. */
  readonly #largeWrites: LargeWrites;
  #timer: Timer | null = null;
  #term: Term = 0;
  /** The last abandoned id of each sender in `#term`, by the sender's first id. That one is random, and new after a restart. */
  readonly #abandoned = new Map<number, number>();

  constructor(options: RouterOptions) {
    this.#options = options;
    // Allow half of the timeout, because the sender's timeout is already running.
    this.#largeWrites = new LargeWrites(options.clock, options.timeouts.answerMs / 2);
  }

  /** @throws EnvelopeError `FORMAT` */
  add(frame: Question, answer: Received['answer']): void {
    const run = runOf(frame);
    witness?.onReceived(frame.id, run);
    const received = new Received(this, frame, answer);
    const done: RunDone = (outcome) => {
      this.#unanswered.delete(received);
      for (const response of responsesTo(frame, outcome)) answer(response);
    };
    if (this.isDraining) {
      done({ results: [], refusal: STOPPING });
      return;
    }
    // The outcome of a single request has no parts.
    if (frame.kind === 'run') this.#unanswered.add(received);
    if (this.#timer === null) this.#planReport();
    if (frame.kind === 'run' && frame.abandoned !== undefined) this.#onFence(frame.abandoned);
    if (this.#options.replica.isLeader && LargeWrites.isLarge(run)) this.#queueLarge(run, done, received);
    else this.#executeUnlessLate(run, done, received);
  }

  isLate(id: number, term: Term): boolean {
    if (term !== this.#options.replica.leaderTerm) return true;
    if (term !== this.#term) return false;
    for (const [first, last] of this.#abandoned) if (id >= first && id <= last) return true;
    return false;
  }

  stop(): void {
    this.isDraining = true;
    this.#timer?.cancel();
    this.#largeWrites.stop(STOPPING);
  }

  #onFence([first, last]: IdRange): void {
    const { leaderTerm } = this.#options.replica;
    if (leaderTerm !== this.#term) this.#abandoned.clear();
    this.#term = leaderTerm;
    this.#abandoned.set(first, Math.max(last, this.#abandoned.get(first) ?? last));
  }

  #queueLarge(run: Run, done: RunDone, caller: Caller): void {
    this.#largeWrites.add(run, {
      start: (release) => {
        const finish: RunDone = (outcome) => {
          release();
          done(outcome);
        };
        this.#executeUnlessLate(run, finish, caller);
      },
      refuse: (why) =>
        done(
          why === STOPPING ? { results: [], refusal: why } : { results: run.map(() => why), refusal: null },
        ),
    });
  }

  #executeUnlessLate(run: Run, done: RunDone, caller: Caller): void {
    if (caller.hasGivenUp) done({ results: [], refusal: CALLER_GONE });
    else executeOnReplica(this.#options, run, done, caller);
  }

  #planReport(): void {
    const { clock, timeouts } = this.#options;
    this.#timer = clock.after(Math.min(REPORT_MS_MAX, timeouts.answerMs / REPORTS_PER_TIMEOUT), this.#report);
  }

  readonly #report = (): void => {
    this.#timer = null;
    for (const received of this.#unanswered) {
      const { group, id } = received.frame;
      if (received.isOld && this.#options.replica.isLeader)
        received.answer({ kind: 'outcome', group, id, results: [], refusal: null, isLast: false });
      received.isOld = true;
    }
    if (this.#unanswered.size > 0) this.#planReport();
  };
}
