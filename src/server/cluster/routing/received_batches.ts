/**
 * The batches that peers have forwarded here, until they are answered. One that this node cannot execute returns to its sender. It is
 * never forwarded again, so batches cannot loop.
 *
 * A batch may wait for a long script or a long entry, beyond its sender's timeout. So the sender regularly gets an empty part of
 * the outcome, which restarts that timeout.
 *
 * This is also the leader's side of a fence (`write_order.ts`). A write that its sender has abandoned may still be on a broken
 * connection, or wait in one of the leader's queues. It names the term of the leader that it was sent to, and is proposed in no
 * other. Within that term, a fence names the batch ids that its sender has abandoned. So once a fence has committed, each of those
 * writes is before it in the log, or will never be in it.
 */

import { PendingMap } from '../../../base/pending_map.ts';
import { witness } from '../../../base/witness.ts';
import type { Timer } from '../../../io/clock.ts';
import { isWrite } from '../../../kv/operations/operation.ts';
import type { BatchDone, Caller, RequestBatch } from '../../../kv/operations/request_batch.ts';
import type { Origin } from '../../../kv/requests/origin.ts';
import type { Term } from '../../../log/entry.ts';
import { CALLER_GONE } from '../../../replica/refusal.ts';
import { bytesOfRequest } from '../../connection/command_class.ts';
import { needsCredit } from '../../connection/write_admission.ts';
import type { IdRange, PeerFrame, Question } from '../../peers/peer_protocol.ts';
import { batchOf, responsesTo } from './batch_frames.ts';
import { executeOnReplica, type RouterOptions, STOPPING } from './router_job.ts';

/** The sender's timeout may be shorter than this node's. */
const REPORT_MS_MAX = 1000;
const REPORTS_PER_TIMEOUT = 4;

class Received implements Caller {
  readonly frame: Question;
  readonly answer: (response: PeerFrame) => void;
  /** It has been here since before the last round of reports. */
  isOld = false;
  readonly #all: ReceivedBatches;

  constructor(all: ReceivedBatches, frame: Question, answer: Received['answer']) {
    this.#all = all;
    this.frame = frame;
    this.answer = answer;
  }

  get origin(): Origin | undefined {
    return this.frame.origin;
  }

  get hasGivenUp(): boolean {
    const { frame } = this;
    return frame.term !== undefined && this.#all.isLate(frame.id, frame.term);
  }
}

export class ReceivedBatches {
  /** Refuses all further batches. */
  isDraining = false;
  readonly #options: RouterOptions;
  readonly #unanswered = new PendingMap<Received>();
  #timer: Timer | null = null;
  #term: Term = 0;
  /** The last abandoned id of each sender in `#term`, by the sender's first id. That one is random, and new after a restart. */
  readonly #abandoned = new Map<number, number>();

  constructor(options: RouterOptions) {
    this.#options = options;
  }

  /** @throws EnvelopeError `FORMAT` */
  add(frame: Question, answer: Received['answer']): void {
    const batch = batchOf(frame);
    witness?.onReceived(frame.id, batch);
    const received = new Received(this, frame, answer);
    const pendingId = this.#unanswered.add(received);
    const done: BatchDone = (outcome) => {
      this.#unanswered.delete(pendingId);
      for (const response of responsesTo(frame, batch, outcome)) answer(response);
    };
    if (this.isDraining) {
      done({ results: [], refusal: STOPPING });
      return;
    }

    if (this.#timer === null) this.#planReport();
    if (frame.abandoned !== undefined) this.#onFence(frame.abandoned);
    this.#admit(batch, done, received);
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
  }

  #onFence([first, last]: IdRange): void {
    const { leaderTerm } = this.#options.replica;
    if (leaderTerm !== this.#term) this.#abandoned.clear();
    this.#term = leaderTerm;
    this.#abandoned.set(first, Math.max(last, this.#abandoned.get(first) ?? last));
  }

  #admit(batch: RequestBatch, done: BatchDone, caller: Caller): void {
    const { replica, forwardedWrites, clock, timeouts } = this.#options;
    const bytes = replica.isLeader ? bytesOfClientWrites(batch) : 0;
    if (forwardedWrites === undefined || !needsCredit(bytes)) {
      this.#executeUnlessLate(batch, done, caller);
      return;
    }
    forwardedWrites.add({
      bytes,
      target: this,
      // Allow half of the timeout, because the sender's timeout is already running.
      deadlineMs: clock.monotonicMs() + timeouts.answerMs / 2,
      start: (release) => {
        const finish: BatchDone = (outcome) => {
          release();
          done(outcome);
        };
        this.#executeUnlessLate(batch, finish, caller);
      },
      refuse: (why) => done({ results: batch.map(() => why), refusal: null }),
    });
  }

  #executeUnlessLate(batch: RequestBatch, done: BatchDone, caller: Caller): void {
    if (caller.hasGivenUp) done({ results: [], refusal: CALLER_GONE });
    else executeOnReplica(this.#options, batch, done, caller);
  }

  #planReport(): void {
    const { clock, timeouts } = this.#options;
    this.#timer = clock.after(Math.min(REPORT_MS_MAX, timeouts.answerMs / REPORTS_PER_TIMEOUT), this.#report);
  }

  readonly #report = (): void => {
    this.#timer = null;
    for (const received of this.#unanswered.values()) {
      const { group, id } = received.frame;
      if (received.isOld && this.#options.replica.isLeader)
        received.answer({ kind: 'outcome', group, id, results: [], refusal: null, isLast: false });
      received.isOld = true;
    }
    if (this.#unanswered.size > 0) this.#planReport();
  };
}

/** The steps of a transaction across shards count nothing: they hold the locks that other writes may be waiting for. */
function bytesOfClientWrites(batch: RequestBatch): number {
  let bytes = 0;
  for (const request of batch)
    if (isWrite(request) && !request.type.startsWith('txn-')) bytes += bytesOfRequest(request);
  return bytes;
}
