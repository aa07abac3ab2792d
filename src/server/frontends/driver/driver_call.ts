/** A driver's request as a call of one command, and its result as a response. A stream makes one for each of its reads. */

import { witness } from '../../../base/witness.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import { DEFECT_AFTER_WRITE } from '../../../kv/requests/defect.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Message } from '../../../kv/transactions/messages.ts';
import type { Work } from '../../../kv/work.ts';
import type { FoundCommand, TaskCommand } from '../../../protocol/command.ts';
import { type FailureCode, inProtocol, type Reply } from '../../../protocol/reply.ts';
import { isShort } from '../../../protocol/reply_parts.ts';
import { ErrorCode } from '../../../wire/envelopedb_pb.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Done } from '../../cluster/routing/router_job.ts';
import type { ParserState } from '../../connection/connection_state.ts';
import {
  type Body,
  errorBody,
  errorOfCall,
  type Problem,
  problemOfReply,
  problemOfResult,
} from '../calls/errors.ts';
import type { Executor } from '../calls/executor.ts';
import { type CallDone, type Frame, FramedCall } from '../calls/framed_call.ts';
import { type LongResponses, memoryOf } from '../calls/long_responses.ts';
import { NO_SESSION } from '../calls/session_claims.ts';
import { type Conversation, isRequest } from '../conversation/conversation.ts';
import type { CallQueues } from './call_queues.ts';
import { encodeLongValue } from './long_value.ts';
import type { Meaning } from './meaning.ts';
import { wireValueOf } from './responses.ts';

const LATE: Problem = { code: ErrorCode.TIMEOUT, message: 'the time was up before the request started' };
const RIGHTS_CHANGED: Problem = {
  code: ErrorCode.UNAVAILABLE,
  message: 'the user was changed while the request waited',
};
const TOO_LONG = problemOfResult(answerTooLong() as Result & { type: 'error' }, null);
const COUNTED_AS = new Map<ErrorCode, FailureCode>([
  [ErrorCode.UNAVAILABLE, 'unavailable'],
  [ErrorCode.TIMEOUT, 'unavailable'],
  [ErrorCode.OVERLOADED, 'overloaded'],
  [ErrorCode.UNKNOWN_OUTCOME, 'unknown'],
  [ErrorCode.CORRUPTION, 'corruption'],
  [ErrorCode.INTERNAL, 'internal'],
]);

/** What the shared handlers read of a connection's parser. */
export interface DriverInput extends ParserState {
  used: readonly FoundCommand[];
}

/** What the calls of one connection share. */
export interface DriverCallHost {
  readonly client: ClientState<DriverInput>;
  readonly executor: Executor;
  readonly conversation: Conversation;
  readonly queues: CallQueues;
  readonly longResponses: LongResponses;
}

export class DriverCall extends FramedCall {
  readonly #host: DriverCallHost;
  readonly #meaning: Meaning;
  #messages = 0;
  /** Saves a clock read for each call of a batch. */
  #answeredAtMs: number | null = null;

  constructor(
    host: DriverCallHost,
    frame: Frame,
    bytes: number,
    arrivedAtMs: number,
    meaning: Meaning,
    done: CallDone,
  ) {
    super(host.executor, host.conversation, frame, bytes, arrivedAtMs, done);
    this.#host = host;
    this.#meaning = meaning;
  }

  start(): void {
    const { client } = this.#host;
    const { command, used, substitute } = this.#meaning;
    client.parser.used = used;
    if (!this.isPrepared(command)) return;
    const allowed = this.conversation.take(command);
    const taken = substitute !== undefined && isRequest(allowed) ? substitute : allowed;
    // A driver follows its own map, even after CLUSTER SLOTS.
    client.followsMoved = false;
    if (this.once !== undefined && taken !== null) witness?.onCall(client, Number(this.once.number), taken);
    this.add(command, taken);
    if (this.waitMs > 0) {
      // The answer must arrive before the caller gives up, or an element would be taken for nobody.
      this.waitMs = Math.max(
        1,
        Math.min(this.waitMs, (this.deadlineMs - this.executor.parts.clock.monotonicMs()) / 2),
      );
      this.client = client.fork(client.parser);
    }
    if (this.taskAt >= 0) this.#host.queues.addTask(this);
    else this.run();
  }

  route(done: Done): void {
    if (this.waitMs > 0) this.client.route(this.requests, done, this);
    else this.#host.queues.add(this);
  }

  onResult(result: Result, nowMs: number): void {
    this.#answeredAtMs = nowMs;
    this.executor.finish(this, [result]);
  }

  /** Returns false, having answered the call, if it has waited in a queue and must no longer start. */
  mayStart(nowMs: number): boolean {
    if (nowMs >= this.deadlineMs) this.refuse(LATE);
    else if (this.rights !== this.#host.client.rights) this.refuse(RIGHTS_CHANGED);
    else return true;
    return false;
  }

  override runTask(command: TaskCommand, client: ClientState, done: (reply: Reply) => void): void {
    const end = this.#host.queues.untilTaskEnds(done);
    const { task } = this.#meaning;
    if (task === undefined) super.runTask(command, client, end);
    else task(command.args, end);
  }

  override publish(message: Message, done: ((reply: Reply) => void) | null): void {
    const script = this.requests.at(0);
    if (script?.type !== 'script') super.publish(message, done);
    else {
      // A script in a lane may be repeated at another node. Its messages get ids, so that nodes drop the copies.
      const id = script.once && `${script.once.session} ${script.once.number} ${this.#messages++}`;
      super.publish({ id, ...message }, done && this.#host.queues.pauseUntil(done));
    }
  }

  answer(results: readonly Result[]): void {
    const { command, request, reply } = this.slots[0];
    const { respond } = this.#meaning;
    const result = request === null ? null : results[0];
    if (request === null || result === null) {
      if (reply?.type === 'error') this.refuse(problemOfReply(reply));
      else this.#endWith(reply as Reply, null);
    } else if (result.type === 'error' || result.type === 'script-error') {
      // The conversation logs what a script was denied.
      if (result.type === 'script-error') this.conversation.replyTo('resp', command, request, result);
      this.refuse(problemOfResult(result, this.requests[0]), result);
    } else if (
      respond !== null &&
      result.type === 'transaction' &&
      result.results.some(({ type }) => type === 'error')
    ) {
      // A typed result has no place for the error of a read that has met a defect.
      this.refuse(problemOfResult(DEFECT_AFTER_WRITE, this.requests[0]), DEFECT_AFTER_WRITE);
    } else if (respond !== null) {
      const { counts } = this.executor.parts.clients;
      if (request.type === 'get-revision') counts[result.type === 'list' ? 'hits' : 'misses']++;
      this.#end(respond(result), result, null);
    } else {
      // The text dialect's cursors hold the whole key, so a SCAN may continue at any node.
      const dialect = command.verb === 'ask' && command.form === 'page' ? 'text' : 'resp';
      this.#endWith(this.conversation.replyTo(dialect, command, request, result), result);
    }
  }

  #endWith(given: Reply, result: Result | null): void {
    const reply = inProtocol(given, 3);
    if (isShort(reply)) this.#end({ case: 'reply', value: wireValueOf(reply) }, result, null);
    else
      this.#host.longResponses.add(this, memoryOf(result), (hold) => this.#endInSlices(reply, result, hold));
  }

  *#endInSlices(reply: Reply, result: Result | null, hold: (bytes: number) => void): Work<void> {
    const value = yield* encodeLongValue(reply, hold);
    if (value === null) this.refuse(TOO_LONG, result);
    else this.#end({ case: 'reply', value }, result, null);
  }

  refuse(problem: Problem, result: Result | null = null): void {
    const body = errorBody(errorOfCall(this.#meaning.command, this.once, this.requests[0] ?? null, problem));
    // Every client begins like this, so it is not counted.
    if (problem === NO_SESSION) this.done(this, body);
    else this.#end(body, result, this.isCancelled ? null : (COUNTED_AS.get(problem.code) ?? 'rejected'));
  }

  #end(body: Body, result: Result | null, error: FailureCode | 'rejected' | null): void {
    const { executor, slots } = this;
    const ms = (this.#answeredAtMs ?? executor.parts.clock.monotonicMs()) - this.startedAtMs;
    executor.count(slots[0] ?? { used: this.#meaning.used, request: null }, result, error, ms);
    executor.report(this, slots.length, ms);
    this.done(this, body);
  }
}
