/**
 * Sends a driver connection's requests to the cluster. Its calls have no order, so each shard has a queue for each kind of
 * request, and none waits for another. A queue sends what has gathered as one batch, and has several batches in flight. The
 * requests that need several shards share one more set of queues.
 */
import { Queue } from '../../../base/queue.ts';
import { sometimes } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import type { Clock } from '../../../io/clock.ts';
import { answersValues, isPoint, isWrite } from '../../../kv/operations/operation.ts';
import { answerBytes, isUnavailable } from '../../../kv/operations/request_batch.ts';
import { type ReadTerms, type Request, sameTerms } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { Pipeline } from '../../cluster/pipeline.ts';
import { targetOf } from '../../cluster/request_target.ts';
import type { Requester } from '../../cluster/routing/router_job.ts';
import type { Target } from '../../cluster/shards/shard_calls.ts';
import type { Shards } from '../../cluster/shards.ts';
import type { Call } from '../calls/call.ts';
import { UntilCutOff } from '../calls/until_cut_off.ts';

const BATCH_CALLS = size('driver-run-calls', 1024, 3);
const BATCH_BYTES = size('driver-run-bytes', 1024 * 1024, 256);
/** The most batches that one queue has in flight. */
const BATCHES_MAX = size('driver-runs', 32, 2);
/** The answer to a write cannot be refused. So a queue of long writes expects at most this much, going by its recent answers. */
const ANSWER_BYTES = 16 * 1024 * 1024;
const FIRST_ANSWER_BYTES = ANSWER_BYTES / 4;
const ANSWER_DECAY = 0.75;

/** An admitted call. */
export interface Routed extends Call {
  readonly request: Request;
}
/** `waiting`: a stale read that may wait for a revision. `long-write`: one that may be slow or return values. */
type Kind = 'write' | 'long-write' | 'read' | 'stale' | 'waiting' | 'scan';

export interface QueueListener {
  /** False while the client leaves too many responses unread. Call `CallQueues.pump` when that ends. */
  readonly hasRoom: boolean;
  /** These are the results of the first calls. */
  onResults(calls: readonly Routed[], results: readonly Result[]): void;
  /** Returns false, having answered the call, if it must no longer start. */
  mayStart(call: Routed, nowMs: number): boolean;
  /** `CallQueues.pump` has work. */
  wake(): void;
}

interface CallQueue {
  readonly kind: Kind;
  /** Each call forms a batch of its own. */
  readonly isSingle: boolean;
  readonly calls: Queue<Routed>;
  batches: number;
  /** The expected size of one answer. 0 unless these are long writes. */
  answerBytes: number;
}

/** The unanswered calls of a batch. It is given up as a whole when one of them is late, and the others are queued again. */
class CallBatch implements Requester {
  calls: readonly Routed[];
  readonly queue: CallQueue;
  readonly pipeline: Pipeline;
  waitingSinceMs: number;
  readonly #clock: Clock;

  constructor(calls: readonly Routed[], queue: CallQueue, shards: Shards) {
    this.calls = calls;
    this.queue = queue;
    this.pipeline = new Pipeline(shards);
    this.pipeline.scope = 'shard';
    this.waitingSinceMs = calls[0].arrivedAtMs;
    this.#clock = shards.options.clock;
  }

  onProgress(nowMs: number): void {
    this.waitingSinceMs = nowMs;
  }

  get hasGivenUp(): boolean {
    const nowMs = this.#clock.monotonicMs();
    return this.calls.some(({ deadlineMs }) => deadlineMs <= nowMs);
  }
}

export class CallQueues {
  readonly #shards: Shards;
  readonly #listener: QueueListener;
  /** Null stands for the requests that need several shards. */
  readonly #queues = new Map<Target | null, Partial<Record<Kind, CallQueue>>>();
  /** The queues that may be able to start a batch. */
  readonly #ready = new Set<CallQueue>();
  /** Batches of which only a prefix was executed. */
  readonly #unfinished = new Queue<CallBatch>();

  constructor(shards: Shards, listener: QueueListener) {
    this.#shards = shards;
    this.#listener = listener;
  }

  /** The call starts at the next `pump`. */
  add(call: Routed): void {
    const shards = this.#shards;
    const target = shards.map.isSplit ? targetOf(shards, call.request) : shards.first;
    const kind = kindOf(call.request);
    let queues = this.#queues.get(target);
    if (queues === undefined) {
      queues = {};
      this.#queues.set(target, queues);
    }
    queues[kind] ??= {
      kind,
      isSingle: target === null || kind === 'long-write' || kind === 'waiting' || kind === 'scan',
      calls: new Queue(),
      batches: 0,
      answerBytes: kind === 'long-write' ? FIRST_ANSWER_BYTES : 0,
    };
    const queue = queues[kind];
    if (queue.calls.size === 0) this.#ready.add(queue);
    queue.calls.push(call);
  }

  pump(): void {
    const listener = this.#listener;
    // A batch that is answered at once may come back as unfinished. It continues in the next turn.
    for (let left = this.#unfinished.size; left > 0 && listener.hasRoom; left--)
      this.#unfinished.shift()?.pipeline.resume();
    if (this.#ready.size === 0) return;
    const nowMs = this.#shards.options.clock.monotonicMs();
    for (const queue of [...this.#ready]) {
      // Batches that end at once do not free their places in this turn, which bounds its length.
      for (let free = batchesMaxOf(queue) - queue.batches; free > 0 && queue.calls.size > 0; free--) {
        if (!listener.hasRoom) return;
        const calls = this.#take(queue, nowMs);
        if (calls.length === 0) continue;
        queue.batches++;
        this.#route(new CallBatch(calls, queue, this.#shards));
      }
      if (queue.calls.size === 0 || queue.batches >= batchesMaxOf(queue)) this.#ready.delete(queue);
    }
  }

  #take({ kind, isSingle, calls: waiting }: CallQueue, nowMs: number): Routed[] {
    const calls: Routed[] = [];
    const callsMax = isSingle ? 1 : BATCH_CALLS.value;
    let bytes = 0;
    for (let call = waiting.first; call !== null && calls.length < callsMax; call = waiting.first) {
      bytes += call.bytes;
      if (calls.length > 0 && bytes > BATCH_BYTES.value) break;
      if (calls.length > 0 && kind !== 'write' && !sameTerms(termsOf(calls[0]), termsOf(call))) break;
      waiting.shift();
      if (this.#listener.mayStart(call, nowMs)) calls.push(call);
    }
    return calls;
  }

  #route(batch: CallBatch): void {
    const requests = batch.calls.map(({ request }) => request);
    const writtenBytes = isWrite(requests[0]) ? batch.calls.reduce((sum, { bytes }) => sum + bytes, 0) : 0;
    const requester = new UntilCutOff(batch, this.#shards);
    batch.pipeline.route(requests, (results) => this.#onResults(batch, results), requester, writtenBytes);
  }

  #onResults(batch: CallBatch, results: readonly Result[]): void {
    const { calls, queue } = batch;
    const wasGivenUp = results.some(isUnavailable) && batch.hasGivenUp;
    batch.calls = calls.slice(results.length);
    if (queue.kind === 'long-write')
      queue.answerBytes = Math.max(answerBytes(results[0]), ANSWER_DECAY * queue.answerBytes);
    if (batch.calls.length > 0) this.#unfinished.push(batch);
    else {
      queue.batches--;
      if (queue.calls.size > 0) this.#ready.add(queue);
    }
    if (wasGivenUp) {
      sometimes('the calls beside a late one are queued again');
      for (const [at, result] of results.entries())
        if (isUnavailable(result)) this.add(calls[at]);
        else this.#listener.onResults([calls[at]], [result]);
    } else this.#listener.onResults(calls, results);
    this.#listener.wake();
  }
}

function batchesMaxOf({ answerBytes: expected }: CallQueue): number {
  return Math.max(1, Math.min(BATCHES_MAX.value, Math.floor(ANSWER_BYTES / expected)));
}

function termsOf({ request }: Routed): ReadTerms | undefined {
  return 'terms' in request ? request.terms : undefined;
}

function kindOf(asked: Request): Kind {
  const request = asked.type === 'lane-write' ? asked.write : asked;
  if (isWrite(request))
    return (isPoint(request) || request.type === 'transaction') && !answersValues(request)
      ? 'write'
      : 'long-write';
  const { terms } = request;
  if (!isPoint(request)) return 'scan';
  if (terms?.consistency !== 'stale') return 'read';
  return terms.minRevision > 0 || terms.answer !== 'plain' ? 'waiting' : 'stale';
}
