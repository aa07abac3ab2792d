/**
 * The batches that this node has forwarded to a leader, until they are answered, returned or lost.
 *
 * A forwarded write is never sent again unless it certainly did not execute: the leader refused it, or shut down and reported
 * that it had not read it. Otherwise it is lost (`lost_batches.ts`), and the next fence tells the leader to refuse it if it has not
 * proposed it yet (`received_batches.ts`). Reads may always be sent again.
 */

import { PendingMap } from '../../../base/pending_map.ts';
import { sometimes } from '../../../base/rare.ts';
import { witness } from '../../../base/witness.ts';
import { isAdministration } from '../../../kv/operations/operation.ts';
import type { BatchOutcome, RequestBatch } from '../../../kv/operations/request_batch.ts';
import { withSharedSources } from '../../../kv/operations/shared_sources.ts';
import { defectResult } from '../../../kv/requests/defect.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { IdRange, PeerFrame, Response } from '../../peers/peer_protocol.ts';
import { batchFrame, outcomeOf } from './batch_frames.ts';
import { needsOrigin } from './origins.ts';
import type { RouterOptions } from './router_job.ts';
import { isWriting, type Job, LOST } from './router_job.ts';

/** How long to wait for a response after the connection that carried the batch has ended. */
const LATE_RESPONSE_MS = 200;
/** A longer wait, used when a response is likely: the peer read the requests before shutting down, or was deposed. */
const LIKELY_RESPONSE_MS = 2000;
/** The wait for a deposed leader's response, if the next leader can be asked instead. */
const RECALL_AFTER_MS = 20;
const LATE = errorResult(
  'unknown',
  'the leader did not answer in time: the write may or may not take effect',
);

/** Exactly one of these is called for each forwarded job. */
export interface ForwardEvents {
  readonly onOutcome: (job: Job, outcome: BatchOutcome) => void;
  /** It is safe to send the job again. */
  readonly onReturned: (job: Job) => void;
  /** The peer may have executed the job, and has not answered. */
  readonly onLost: (job: Job, why: Result) => void;
}

export class ForwardedBatches {
  readonly #options: RouterOptions;
  readonly #events: ForwardEvents;
  /** The forwarded jobs that await a response, by request id. */
  readonly #jobs = new PendingMap<Job>();
  #nextId: number;
  readonly #firstId: number;
  /** The ids up to the last batch that was given up without a response. */
  #abandoned: IdRange | undefined;

  /** @param firstId A random number below 2^52, so that a response from before a restart cannot match a new batch. */
  constructor(options: RouterOptions, firstId: number, events: ForwardEvents) {
    this.#options = options;
    this.#events = events;
    this.#nextId = firstId;
    this.#firstId = firstId;
  }

  get size(): number {
    return this.#jobs.size;
  }

  /**
   * Returns false if the job was neither sent nor answered.
   * @param batch The prefix of the job's batch that the leader understands.
   */
  send(job: Job, batch: RequestBatch, leader: NodeId): boolean {
    const { send, group, replica } = this.#options;
    const id = this.#nextId++;
    const term = isWriting(job) ? replica.leaderTerm : undefined;
    const abandoned = batch[0].type === 'tick' ? this.#abandoned : undefined;
    let frame: PeerFrame;
    try {
      frame = batchFrame(group, id, withSharedSources(batch), term, abandoned, job.origin ?? undefined);
    } catch (error) {
      const failure = defectResult(error, 'command');
      // The caller sends the rest again, until the request that cannot be encoded is alone.
      if (batch.length > 1) return this.send(job, batch.slice(0, batch.length >> 1), leader);
      this.#events.onOutcome(job, { results: [failure], refusal: null });
      return true;
    }
    witness?.onSent(id, batch);
    if (!send(leader, frame)) return false;
    job.peer = leader;
    job.isCutOff = false;
    job.peerDeadlineMs = job.answerDeadlineMs;
    job.sent = batch.length;
    this.#jobs.set(id, job);
    return true;
  }

  /** @throws EnvelopeError `FORMAT` */
  onResponse(from: NodeId, frame: Response): void {
    const job = this.#jobs.get(frame.id);
    // Ignore a late response to a batch that was abandoned.
    if (job === undefined || job.peer !== from) return;
    const outcome = outcomeOf(frame, job.batch.slice(job.results.length));
    if (!frame.isLast) {
      job.results.push(...outcome.results);
      // The peer still works on the batch: see `received_batches.ts`. One that was deposed or cut off gets no more time.
      const untilMs = this.#options.clock.monotonicMs() + this.#options.timeouts.answerMs;
      if (job.peerDeadlineMs === job.answerDeadlineMs) job.peerDeadlineMs = job.answerDeadlineMs = untilMs;
      return;
    }
    this.#jobs.delete(frame.id);
    if (job.isCutOff) sometimes('a response arrives after its connection has ended');
    this.#events.onOutcome(job, outcome);
  }

  /** Reroutes reads that were sent to an old leader. Writes may have committed, so they wait briefly for a response. */
  onNewLeader(leader: NodeId): void {
    const nowMs = this.#options.clock.monotonicMs();
    const deposed = new Set<NodeId>();
    for (const [id, job] of this.#jobs) {
      if (job.peer === null || job.peer === leader) continue;
      if (isWriting(job)) {
        const waitMs = job.origin === null && !isRepeatable(job) ? LIKELY_RESPONSE_MS : RECALL_AFTER_MS;
        job.peerDeadlineMs = Math.min(job.peerDeadlineMs, nowMs + waitMs);
        deposed.add(job.peer);
      } else {
        sometimes('a read is taken back from a deposed leader');
        this.#jobs.delete(id);
        this.#events.onReturned(job);
      }
    }
    for (const peer of deposed) this.#options.doubt(peer);
  }

  /**
   * The connection to the peer has ended. Takes back reads and the batches that the peer has not read. Other writes wait a short
   * time, because the response may still arrive on the peer's own connection.
   * @param lastRead The id of the last batch that the peer read from this connection, or `NONE_READ`. Null if it did not say.
   */
  onPeerDown(peer: NodeId, lastRead: number | null): void {
    const waitMs = lastRead === null ? LATE_RESPONSE_MS : LIKELY_RESPONSE_MS;
    const lastMs = this.#options.clock.monotonicMs() + waitMs;
    for (const [id, job] of this.#jobs) {
      if (job.peer !== peer || job.isCutOff) continue;
      if (lastRead === null) job.lostPeers = (job.lostPeers ?? new Set()).add(peer);
      const isUnread = lastRead !== null && id > lastRead;
      if (isUnread || !isWriting(job)) {
        if (isUnread) sometimes('a peer that stops has not read a request');
        this.#jobs.delete(id);
        this.#events.onReturned(job);
      } else {
        job.isCutOff = true;
        job.peerDeadlineMs = Math.min(job.peerDeadlineMs, lastMs);
      }
    }
  }

  /** Abandons the jobs that are past their deadline or stranded without a leader. */
  expire(nowMs: number, isStranded: (job: Job) => boolean): void {
    for (const [id, job] of this.#jobs) {
      const hasNoLeader = isStranded(job);
      if (job.peerDeadlineMs > nowMs && !hasNoLeader) continue;
      this.#jobs.delete(id);
      this.#abandoned = [this.#firstId, Math.max(id, this.#abandoned?.[1] ?? id)];
      const isLost = hasNoLeader || job.peerDeadlineMs < job.answerDeadlineMs;
      if (isLost) sometimes('a write is lost with its leader');
      this.#events.onLost(job, isLost ? LOST : LATE);
    }
  }

  stop(): void {
    const jobs = [...this.#jobs.values()];
    this.#jobs.clear();
    for (const job of jobs) this.#events.onLost(job, LOST);
  }
}

/** Whether the job's sender simply repeats it: a fence, a recall, a write in a lane, or a step of a transaction across shards. */
function isRepeatable({ batch }: Job): boolean {
  return batch.every((request) =>
    isAdministration(request)
      ? request.type === 'recall' || request.type === 'txn-run'
      : !needsOrigin(request),
  );
}
