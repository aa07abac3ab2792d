/**
 * A call that has come in a frame of the driver protocol, from a driver or a proxy. Its sender repeats it until it has an answer, and
 * can ask another node. So it stops waiting for a leader once this node seems to be cut off.
 */

import type { ClientCommand } from '../../../protocol/command.ts';
import type * as wire from '../../../wire/envelopedb_pb.ts';
import { ErrorCode } from '../../../wire/envelopedb_pb.ts';
import { isStaleRead, type Requester } from '../../cluster/routing/router_job.ts';
import type { Conversation } from '../conversation/conversation.ts';
import { Call, type Retrier, type Slot } from './call.ts';
import { type Body, defectBody, isRepeatable, type Problem, problemOfResult } from './errors.ts';
import type { Executor } from './executor.ts';
import { WAIT_ENDED } from './wait.ts';

const CUT_OFF: Problem = { code: ErrorCode.UNAVAILABLE, message: 'no leader' };

export type Frame = Pick<wire.Request, 'id' | 'once' | 'timeoutMs'>;
export type CallDone = (call: FramedCall, body: Body) => void;

export abstract class FramedCall extends Call implements Retrier, Requester {
  readonly id: number;
  readonly once: wire.Once | undefined;
  /** The size of its frame. */
  readonly bytes: number;
  /** Cancelling moves it into the past. */
  deadlineMs: number;
  waitingSinceMs: number;
  protected readonly executor: Executor;
  readonly #done: CallDone;
  #isDone = false;

  constructor(
    executor: Executor,
    conversation: Conversation,
    { id, once, timeoutMs }: Frame,
    bytes: number,
    arrivedAtMs: number,
    done: CallDone,
  ) {
    super(conversation);
    this.id = id;
    this.once = once;
    this.bytes = bytes;
    this.startedAtMs = arrivedAtMs;
    this.waitingSinceMs = arrivedAtMs;
    this.deadlineMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : arrivedAtMs + timeoutMs;
    this.executor = executor;
    this.#done = done;
  }

  /** Takes its commands, and runs them. It is called again after each command that had to be prepared. */
  abstract start(): void;
  abstract refuse(problem: Problem): void;

  get retrier(): Retrier {
    return this;
  }

  get requester(): Requester {
    return this;
  }

  get isRepeatable(): boolean {
    return this.slots.every((slot) => this.mayRunAgain(slot));
  }

  get hasGivenUp(): boolean {
    const { clock, shards } = this.executor.parts;
    return (
      clock.monotonicMs() >= this.deadlineMs || shards.isCutOff || (this.waitMs > 0 && this.ending !== null)
    );
  }

  get isCancelled(): boolean {
    return this.deadlineMs === Number.NEGATIVE_INFINITY;
  }

  onProgress(nowMs: number): void {
    this.waitingSinceMs = nowMs;
  }

  /** The sender no longer waits. A write that is not proposed yet is dropped. */
  cancel(): void {
    this.deadlineMs = Number.NEGATIVE_INFINITY;
    this.hurry();
  }

  /** Ends a wait, also one that has not begun, so that the sender repeats the call elsewhere. */
  hurry(): void {
    this.endWait(WAIT_ENDED);
  }

  protected done(call: FramedCall, body: Body): void {
    this.#isDone = true;
    this.#done(call, body);
  }

  /** The connection's other calls go on, unless the defect lay in the connection's own handling of this response. */
  protected override abort(): void {
    const { client, parts } = this.executor;
    if (this.#isDone) parts.clients.sessions.get(client)?.evict();
    else this.done(this, defectBody(this.once === undefined ? 'no' : 'maybe'));
  }

  /** Only its request tells whether a function writes. The client's own session recognizes a repeat of its write. */
  protected mayRunAgain({ command, request, reply }: Slot): boolean {
    if (request?.type === 'script') return request.mode === 'read';
    return reply !== null || request?.type === 'session-write' || isRepeatable(command);
  }

  /** Whether the command can be taken now. Otherwise the call is refused, or started again later. */
  protected isPrepared(command: ClientCommand): boolean {
    const { executor } = this;
    const need = executor.needOf(this, command, this.conversation.classOf(command));
    if (need === null) return true;
    const { clock, shards } = executor.parts;
    this.client.wait.onProgress(this.waitingSinceMs);
    if (shards.isCutOff && typeof need !== 'function') this.refuse(CUT_OFF);
    else
      executor.prepare(this, command, need, (failure) =>
        // The call must not re-enter the router or the replica.
        clock.later(() =>
          failure?.type === 'error' ? this.refuse(problemOfResult(failure, null)) : this.start(),
        ),
      );
    return false;
  }

  run(): void {
    const { requests, executor } = this;
    if (requests.length > 0 && executor.parts.shards.isCutOff && !isStaleRead(requests[0]))
      this.refuse(CUT_OFF);
    else {
      // A task waits for a leader as its connection does.
      if (this.taskAt >= 0) executor.client.wait.onProgress(executor.parts.clock.monotonicMs());
      executor.run(this);
    }
  }
}
