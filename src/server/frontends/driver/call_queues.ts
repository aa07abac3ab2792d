/**
 * Sends a driver connection's requests to the cluster. Its calls have no order, so each shard has a queue for each kind of
 * request, and none waits for another. A queue sends what has gathered as one batch, and has several batches in flight. The
 * requests that need several shards share one more set of queues. Tasks run one at a time, as on other connections.
 */
import { Queue } from '../../../base/queue.ts';
import { sometimes } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import { answersValues, isPoint, isWrite } from '../../../kv/operations/operation.ts';
import { answerBytes, isUnavailable } from '../../../kv/operations/request_batch.ts';
import { type ReadLevel, type Request, sameReadLevel } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Reply } from '../../../protocol/reply.ts';
import { Pipeline } from '../../cluster/pipeline.ts';
import { targetOf } from '../../cluster/request_target.ts';
import type { Requester } from '../../cluster/routing/router_job.ts';
import type { Target } from '../../cluster/shards/shard_calls.ts';
import type { Shards } from '../../cluster/shards.ts';
import type { FramedCall } from '../calls/framed_call.ts';

const BATCH_CALLS = size('driver-run-calls', 1024, 3);
const BATCH_BYTES = size('driver-run-bytes', 1024 * 1024, 256);
/** The most batches that one queue has in flight. */
const BATCHES_MAX = size('driver-runs', 32, 2);
/** The answer to a write cannot be refused. So a queue of long writes expects at most this much, going by its recent answers. */
const ANSWER_BYTES = 16 * 1024 * 1024;
const FIRST_ANSWER_BYTES = ANSWER_BYTES / 4;
const ANSWER_DECAY = 0.75;

/** A call of one request or task. */
export interface QueuedCall extends FramedCall {
  /** Returns false, having answered the call, if it must no longer start. */
  mayStart(nowMs: number): boolean;
  /** Takes the result of its request, which has arrived at this time. */
  onResult(result: Result, nowMs: number): void;
}

/** `waiting`: a stale read that may wait for a revision. `long-write`: one that may be slow or return values. */
type Kind = 'write' | 'long-write' | 'read' | 'stale' | 'waiting' | 'scan';

/** The connection. */
export interface Outlet {
  /** False while the client leaves too many responses unread. Call `CallQueues.pump` when that ends. */
  readonly hasRoom: boolean;
  /** Plans a turn, which calls `CallQueues.pump`. */
  wake(): void;
  /** Like `wake`, unless the current turn will still call that. */
  ensurePump(): void;
}

interface CallQueue {
  readonly kind: Kind;
  /** Each call forms a batch of its own. */
  readonly isSingle: boolean;
  readonly calls: Queue<QueuedCall>;
  batches: number;
  /** The expected size of one answer. 0 unless these are long writes. */
  answerBytes: number;
}

/** The unanswered calls of a batch. It is given up as a whole when one of them is late, and the others are queued again. */
class CallBatch implements Requester {
  calls: readonly QueuedCall[];
  readonly queue: CallQueue;
  readonly pipeline: Pipeline;
  waitingSinceMs: number;
  readonly #shards: Shards;

  constructor(calls: readonly QueuedCall[], queue: CallQueue, shards: Shards) {
    this.calls = calls;
    this.queue = queue;
    this.pipeline = new Pipeline(shards);
    this.pipeline.scope = 'shard';
    this.waitingSinceMs = calls[0].waitingSinceMs;
    this.#shards = shards;
  }

  onProgress(nowMs: number): void {
    this.waitingSinceMs = nowMs;
  }

  get isLate(): boolean {
    const nowMs = this.#shards.options.clock.monotonicMs();
    return this.calls.some(({ deadlineMs }) => deadlineMs <= nowMs);
  }

  get hasGivenUp(): boolean {
    return this.isLate || this.#shards.isCutOff;
  }
}

export class CallQueues {
  readonly #shards: Shards;
  readonly #outlet: Outlet;
  /** Null stands for the requests that need several shards. */
  readonly #queues = new Map<Target | null, Partial<Record<Kind, CallQueue>>>();
  /** The queues that may be able to start a batch. */
  readonly #ready = new Set<CallQueue>();
  /** Batches of which only a prefix was executed. */
  readonly #unfinished = new Queue<CallBatch>();
  readonly #tasks = new Queue<QueuedCall>();
  #isTaskRunning = false;
  /** While messages of scripts pile up, no more requests start. */
  #backloggedMessages = 0;

  constructor(shards: Shards, outlet: Outlet) {
    this.#shards = shards;
    this.#outlet = outlet;
  }

  /** The call's request starts at the next `pump`. */
  add(call: QueuedCall): void {
    this.#push(call);
    this.#outlet.ensurePump();
  }

  addTask(call: QueuedCall): void {
    this.#tasks.push(call);
    this.#outlet.ensurePump();
  }

  /** No other task starts until the returned function has passed on a reply. */
  untilTaskEnds(done: (reply: Reply) => void): (reply: Reply) => void {
    this.#isTaskRunning = true;
    return (reply) => {
      this.#isTaskRunning = false;
      this.#outlet.wake();
      done(reply);
    };
  }

  /** Nothing starts until the returned function has passed on a reply. */
  pauseUntil(done: (reply: Reply) => void): (reply: Reply) => void {
    this.#backloggedMessages++;
    return (reply) => {
      if (--this.#backloggedMessages === 0) this.#outlet.wake();
      done(reply);
    };
  }

  get #hasRoom(): boolean {
    return this.#outlet.hasRoom && this.#backloggedMessages === 0;
  }

  #push(call: QueuedCall): void {
    const shards = this.#shards;
    const request = call.requests[0];
    const target = shards.map.isSplit ? targetOf(shards, request) : shards.first;
    const kind = kindOf(request);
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
    const { clock } = this.#shards.options;
    const task = this.#isTaskRunning || !this.#hasRoom ? null : this.#tasks.shift();
    if (task?.mayStart(clock.monotonicMs())) task.run();
    if (task !== null) this.#outlet.wake();
    // A batch that is answered at once may come back as unfinished. It continues in the next turn.
    for (let left = this.#unfinished.size; left > 0 && this.#hasRoom; left--)
      this.#unfinished.shift()?.pipeline.resume();
    if (this.#ready.size === 0) return;
    const nowMs = clock.monotonicMs();
    for (const queue of [...this.#ready]) {
      // Batches that end at once do not free their places in this turn, which bounds its length.
      for (let free = batchesMaxOf(queue) - queue.batches; free > 0 && queue.calls.size > 0; free--) {
        if (!this.#hasRoom) return;
        const calls = this.#take(queue, nowMs);
        if (calls.length === 0) continue;
        queue.batches++;
        this.#route(new CallBatch(calls, queue, this.#shards));
      }
      if (queue.calls.size === 0 || queue.batches >= batchesMaxOf(queue)) this.#ready.delete(queue);
    }
  }

  #take({ kind, isSingle, calls: waiting }: CallQueue, nowMs: number): QueuedCall[] {
    const calls: QueuedCall[] = [];
    const callsMax = isSingle ? 1 : BATCH_CALLS.value;
    let bytes = 0;
    for (let next = waiting.first; next !== null && calls.length < callsMax; next = waiting.first) {
      bytes += next.bytes;
      if (calls.length > 0 && bytes > BATCH_BYTES.value) break;
      if (calls.length > 0 && kind !== 'write' && !sameReadLevel(readLevelOf(calls[0]), readLevelOf(next)))
        break;
      waiting.shift();
      if (next.mayStart(nowMs)) calls.push(next);
    }
    return calls;
  }

  #route(batch: CallBatch): void {
    const requests = batch.calls.map((call) => call.requests[0]);
    const writtenBytes = isWrite(requests[0]) ? batch.calls.reduce((sum, { bytes }) => sum + bytes, 0) : 0;
    batch.pipeline.route(requests, (results) => this.#onResults(batch, results), batch, writtenBytes);
  }

  #onResults(batch: CallBatch, results: readonly Result[]): void {
    const { calls, queue } = batch;
    const wasGivenUp = results.some(isUnavailable) && batch.isLate;
    batch.calls = calls.slice(results.length);
    if (queue.kind === 'long-write')
      queue.answerBytes = Math.max(answerBytes(results[0]), ANSWER_DECAY * queue.answerBytes);
    if (batch.calls.length > 0) this.#unfinished.push(batch);
    else {
      queue.batches--;
      if (queue.calls.size > 0) this.#ready.add(queue);
    }
    const nowMs = this.#shards.options.clock.monotonicMs();
    if (wasGivenUp) sometimes('the calls beside a late one are queued again');
    for (let at = 0; at < results.length; at++)
      if (wasGivenUp && isUnavailable(results[at])) this.#push(calls[at]);
      else calls[at].onResult(results[at], nowMs);
    this.#outlet.wake();
  }
}

function batchesMaxOf({ answerBytes: expected }: CallQueue): number {
  return Math.max(1, Math.min(BATCHES_MAX.value, Math.floor(ANSWER_BYTES / expected)));
}

function readLevelOf({ requests }: QueuedCall): ReadLevel | undefined {
  const request = requests[0];
  return 'readLevel' in request ? request.readLevel : undefined;
}

function kindOf(asked: Request): Kind {
  const request = asked.type === 'lane-write' ? asked.write : asked;
  if (isWrite(request))
    return (isPoint(request) || request.type === 'transaction') && !answersValues(request)
      ? 'write'
      : 'long-write';
  const { readLevel } = request;
  if (!isPoint(request)) return 'scan';
  if (readLevel?.consistency !== 'stale') return 'read';
  return readLevel.minRevision > 0 || readLevel.answer !== 'plain' ? 'waiting' : 'stale';
}
