/**
 * Executes one `Relay`: commands of a proxy's client, on a connection that exists only for this call. It uses the parts of a
 * session, so the commands mean and answer what they do on a connection of their own.
 *
 * The proxy repeats a call until it has an answer. So the call's writes go into its lane as one request (`relay_plan.ts`), its
 * messages carry an id, and a failure of the cluster is an error of the call, never a reply.
 */

import { maybe, sometimes } from '../../../base/rare.ts';
import { isPoint, isWrite, operationOf } from '../../../kv/operations/operation.ts';
import { inPiecesIfLong, isInPieces } from '../../../kv/reads/long_answer.ts';
import { DEFAULT_BUCKET, type Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { InLane } from '../../../kv/shard/lane_writes.ts';
import type { Message } from '../../../kv/transactions/messages.ts';
import { hasLostAnswer, isNotOpen } from '../../../kv/transactions/sessions.ts';
import { KeyCollector } from '../../../kv/transactions/touched_keys.ts';
import type { ClientParser } from '../../../protocol/client_parser.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import { errorReply, type Reply } from '../../../protocol/reply.ts';
import type * as wire from '../../../wire/envelopedb_pb.ts';
import { ErrorCode, RelayStatus } from '../../../wire/envelopedb_pb.ts';
import { ClientState } from '../../clients/client_state.ts';
import { isFailure } from '../../clients/leader_wait.ts';
import { type Done, isUnknown } from '../../cluster/routing/router_job.ts';
import { isBlocking } from '../../connection/command_class.ts';
import type { Subscriber } from '../../connection/subscriber.ts';
import { type Body, errorBody } from '../calls/call.ts';
import { isRepeatable, NOT_REPEATABLE, type Problem, problemOfResult, refusal } from '../calls/errors.ts';
import { hasLane, inLane, NO_SESSION } from '../calls/session_claims.ts';
import { UntilCutOff } from '../calls/until_cut_off.ts';
import { NO_FUNCTION } from '../conversation/binder.ts';
import type { LongAnswerRest } from '../conversation/long_list.ts';
import { SLOT_BYTES, type Slot } from '../conversation/pending_batch.ts';
import type { MessageSink } from '../conversation/publisher.ts';
import { Responder } from '../conversation/responder.ts';
import { CatchUp } from './relay_catch_up.ts';
import { RelayCommands } from './relay_commands.ts';
import type { RelayHost } from './relay_host.ts';
import { watchedOf } from './relay_input.ts';
import { areSimpleReads, divided, merged } from './relay_plan.ts';
import { RelayWait } from './relay_wait.ts';

type Answer = Extract<Body, { case: 'relayed' }>['value'];

const MALFORMED: Problem = {
  code: ErrorCode.INVALID,
  message: 'a relay has whole commands, and the state that a node has given',
};
const STOPPING: Problem = {
  code: ErrorCode.UNAVAILABLE,
  message: 'the node is stopping, or is not a member of the cluster',
};
/** The proxy repeats the call, and a node delivers each of its messages only once. */
const CUT_OFF: Problem = { code: ErrorCode.UNAVAILABLE, message: 'most nodes have not confirmed a message' };
/** A retry that is refused in these ways may have been allowed before. */
const CHANGEABLE_REFUSAL = new RegExp(`^(NOPERM |NOAUTH |NOSCRIPT |ERR ${NO_FUNCTION})`);
const ENDED_EARLY: Problem = { code: ErrorCode.UNAVAILABLE, message: 'a long answer has ended early' };

export class Relay implements MessageSink {
  /** The reply waits for the messages, so that the node's death cannot lose them afterwards. */
  readonly isBacklogged = true;
  readonly mayPublish = true;
  readonly #host: RelayHost;
  readonly #request: wire.Request;
  readonly #relay: wire.Relay;
  readonly #done: (body: Body) => void;
  readonly #client: ClientState<ClientParser>;
  readonly #startedAtMs: number;
  readonly #commands: RelayCommands;
  readonly #requester: UntilCutOff;
  #catchUp: CatchUp | null = null;
  #wait: RelayWait | null = null;
  /** The rest of the reply, if that comes in pieces. */
  #list: LongAnswerRest | null = null;
  #isHurried = false;
  #messages = 0;
  /** The last of the call's messages that some node may lack. */
  #lagging: Uint8Array | null = null;
  #isUnconfirmed = false;

  constructor(host: RelayHost, request: wire.Request, relay: wire.Relay, done: (body: Body) => void) {
    const { parts, client, parser } = host;
    this.#host = host;
    this.#request = request;
    this.#relay = relay;
    this.#done = done;
    this.#startedAtMs = client.heardAtMs;
    this.#client = new ClientState(client.id, client.connection, parser, parts.shards, client.connectedAtMs);
    this.#client.isRelaying = true;
    this.#requester = new UntilCutOff(this.#client.wait, parts.shards);
    if (relay.tracks) this.#client.scriptKeys = new KeyCollector();
    this.#commands = new RelayCommands(host, request.id, relay, this.#client, this);
    this.#client.wait.onProgress(this.#startedAtMs);
  }

  /** The memory of its parsed commands. */
  get heldBytes(): number {
    return this.#commands.conversation.heldBytes + SLOT_BYTES * this.#commands.batch.slots.length;
  }

  start(): void {
    const { parts, client } = this.#host;
    if (!parts.pubsub.mayPublish) this.#fail(STOPPING);
    else if (this.#relay.input.length === 0 && client.subscriber !== null)
      this.#startCatchUp(client.subscriber);
    else {
      const taken = this.#commands.take();
      if (taken === 'taken') this.#execute();
      else if (taken === 'malformed') this.#fail(MALFORMED);
      else if (taken === 'needs-sources') this.#answer({ status: RelayStatus.NEEDS_SOURCES });
      else
        this.#commands.prepare(taken, (problem) => (problem === null ? this.start() : this.#fail(problem)));
    }
  }

  /** The proxy no longer waits. A write that is not proposed yet is dropped. */
  cancel(): void {
    this.#client.wait.onClosed();
    this.hurry();
  }

  /** Ends a wait, also one that has not begun, so that the proxy repeats the call elsewhere. */
  hurry(): void {
    this.#isHurried = true;
    this.#wait?.end();
    if (this.#list !== null) this.#host.pieces?.end(this.#list, null);
    if (this.#catchUp?.interrupt() === true) this.#fail(STOPPING);
  }

  /** A reply in pieces needs a call of its own. */
  get takesLongReply(): boolean {
    return this.#commands.batch.slots.length === 1 && Boolean(this.#host.pieces);
  }

  /** Takes a long answer from the `Responder`. No reply follows it. */
  add(rest: LongAnswerRest): Uint8Array[] {
    this.#list = rest;
    return [];
  }

  publish(message: Message, done: ((reply: Reply) => void) | null): void {
    const { once } = this.#request;
    const id = once && `${this.#client.userName} ${once.session} ${once.number} ${this.#messages++}`;
    const { anchor } = this.#relay;
    const onReply = (reply: Reply): void => {
      this.#isUnconfirmed ||= reply.type === 'error';
      done?.(reply);
    };
    this.#host.parts.pubsub.publish(
      { id, after: anchor.length > 0 ? anchor : undefined, ...message },
      onReply,
      (own) => {
        this.#lagging = own;
      },
    );
  }

  #isRepeated(): boolean {
    return this.#request.once?.repeated === true;
  }

  #startCatchUp(subscriber: Subscriber): void {
    this.#catchUp = new CatchUp(
      this.#host.parts,
      subscriber,
      this.#relay.anchor,
      this.#startedAtMs,
      (outcome) => ('failure' in outcome ? this.#failWith(outcome.failure) : this.#answer(outcome)),
    );
    this.#catchUp.start();
    if (this.#isHurried) this.hurry();
  }

  #execute(): void {
    const { slots, requests } = this.#commands.batch;
    const { once } = this.#request;
    const own = slots.filter(
      ({ command, request, reply }) => request !== null || (reply === null && command.verb === 'task'),
    );
    const [first] = own;
    if (
      this.#isRepeated() &&
      slots.some(({ reply }) => reply?.type === 'error' && CHANGEABLE_REFUSAL.test(reply.text))
    )
      this.#fail(NOT_REPEATABLE);
    else if (once?.session === 0n && slots.some(needsMessageId)) this.#fail(NO_SESSION);
    else if (first === undefined) this.#reply([]);
    else if (own.length === 1 && first.request === null) this.#runTask(first.command);
    else if (own.length === 1 && first.command.verb === 'ask' && first.command.waitMs > 0)
      this.#startWait(first.command, requests[0]);
    else if (own.length === 1 && isWrite(requests[0])) this.#write(first.command, requests[0]);
    else if (own.length > requests.length || own.some(({ command }) => isBlocking(command)))
      this.#answer({ status: RelayStatus.SINGLY });
    else if (own.length === 1 || areSimpleReads(requests)) this.#read(requests);
    else this.#writeTogether();
  }

  #read(reads: readonly Request[]): void {
    const onResults: Done = (results) => {
      const failed = results.findIndex(isFailure);
      if (failed === 0) this.#failWith(results[0]);
      else if (this.#host.pieces !== null && results.some((result, at) => needsPieces(reads[at], result)))
        this.#readInPieces(reads[0]);
      else
        this.#reply(
          this.#host.parts.clients.memory.refuseLongReads(
            reads,
            failed < 0 ? results : results.slice(0, failed),
            this.#client.connection,
          ),
        );
    };
    this.#client.route(reads, onResults, this.#requester);
  }

  /** A reply in pieces needs a call of its own. Most replies fit into a frame, so that is tried first. */
  #readInPieces(read: Request): void {
    if (this.#commands.batch.slots.length > 1) this.#answer({ status: RelayStatus.SINGLY });
    else this.#host.parts.clock.later(() => this.#read([inPiecesIfLong(read)]));
  }

  #write(command: ClientCommand, write: Request): void {
    const isInLane = this.#request.once !== undefined && hasLane(write);
    const mayRepeat = isInLane || write.type === 'session-write' || isRepeatable(command);
    if (this.#isRepeated() && !mayRepeat) this.#fail(NOT_REPEATABLE);
    else
      this.#route(write, mayRepeat, (result) => {
        // The client takes a session's refusal as proof that nothing was executed, since it has sent the write only once.
        if (this.#isRepeated() && write.type === 'session-write' && hasLostAnswer(result))
          this.#fail(NOT_REPEATABLE);
        else this.#reply([result]);
      });
  }

  #writeTogether(): void {
    const { slots } = this.#commands.batch;
    const write = merged(slots);
    if (write === null) this.#answer({ status: RelayStatus.SINGLY });
    else {
      sometimes('relayed commands are executed as one request');
      this.#route(write, true, (result) => {
        const results = result.type === 'transaction' ? divided(slots, result.results) : null;
        // An abort is the lane's answer. Any other failure does not show what an earlier attempt has done.
        const isSettled =
          (result.type === 'error' && result.code === 'aborted') ||
          (!this.#isRepeated() && result.type !== 'transaction');
        if (results !== null) this.#reply(results);
        else if (isSettled) this.#answer({ status: RelayStatus.SINGLY });
        else this.#fail(NOT_REPEATABLE);
      });
    }
  }

  /** Routes the write in its lane, if it has one. `done` gets only a result that is final. */
  #route(write: Request, mayRepeat: boolean, done: (result: Result) => void): void {
    const { once } = this.#request;
    const { claims } = this.#host;
    const send = (request: Request): void => {
      const onResults: Done = ([result]) => {
        claims.onError(request, result);
        if (isUnknown(result) && !mayRepeat) done(result);
        else if (this.#isFinal(result, request !== write)) done(result);
        else this.#failWith(result);
      };
      this.#client.route([request], onResults, this.#requester, this.#commands.batch.writtenBytes);
    };
    if (once === undefined || !hasLane(write)) send(write);
    else this.#claim(once, (place) => send(inLane(write, place, once)));
  }

  #claim(once: wire.Once, done: (place: InLane) => void): void {
    this.#host.claims.claim(once, (answer) => ('code' in answer ? this.#fail(answer) : done(answer)));
  }

  #isFinal(result: Result, isInLane: boolean): boolean {
    if (result.type !== 'error') return true;
    if (isFailure(result) || (isInLane && isNotOpen(result))) return false;
    // An earlier attempt may have got further.
    return !this.#isRepeated() || result.code === 'invalid' || result.code === 'aborted';
  }

  #startWait(command: ClientCommand & { verb: 'ask' }, request: Request): void {
    const { parts, client: proxy } = this.#host;
    const { once, timeoutMs } = this.#request;
    const { used } = this.#client.parser;
    const leftMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : Math.max(1, timeoutMs - this.#relay.spareMs);
    const start = (place: InLane | null): void => {
      this.#wait = new RelayWait(parts, this.#client, {
        request,
        waitMs: Math.min(command.waitMs, leftMs),
        deadlineMs: timeoutMs === 0 ? Number.POSITIVE_INFINITY : this.#startedAtMs + timeoutMs,
        anchor: this.#relay.anchor,
        place,
        isRepeated: this.#isRepeated(),
        isAllowed: () => proxy.rights?.check(command, used) === null,
        onAnchor: (anchor) => this.#answer({ status: RelayStatus.ANCHORED, anchor }),
        done: (result, isTimedOut) => {
          if (place !== null && result.type === 'error' && result.reason === 'session-unproven')
            parts.shards.sessions.doubt(place.session);
          if (this.#isFinal(result, place !== null)) this.#reply([result], isTimedOut);
          else this.#failWith(result);
        },
      });
      if (this.#isHurried) this.#wait.end();
      this.#wait.start();
    };
    if (once !== undefined && isWrite(request) && isPoint(request)) this.#claim(once, start);
    else start(null);
  }

  #runTask(command: ClientCommand): void {
    const { client, parts } = this.#host;
    if (command.verb !== 'task') return;
    const finish = (reply: Reply): void => {
      if (reply.type === 'error' && reply.code === 'unavailable') {
        this.#fail({ code: ErrorCode.UNAVAILABLE, message: reply.text.replace(/^ERR /, '') });
        return;
      }
      const { slots } = this.#commands.batch;
      const at = slots.findIndex((slot) => slot.command === command);
      slots[at] = { ...slots[at], reply };
      this.#reply([]);
    };
    const isSubscription = command.name.endsWith('subscribe');
    if (command.isDirect || (isSubscription && !client.subscriber?.outlet))
      finish(errorReply(`'${command.name}' does not work through the proxy: connect to a node`));
    else if (this.#isRepeated() && !isRepeatable(command)) this.#fail(NOT_REPEATABLE);
    else {
      client.wait.onProgress(this.#startedAtMs);
      parts.features.runTask(command.name, command.args, client, finish);
    }
  }

  /** Publishes the messages of the executed prefix of the commands, and then replies. */
  #reply(results: readonly Result[], isTimedOut = false): void {
    const { publisher, executing } = this.#commands.conversation;
    if (!this.#commands.batch.mayPublish) this.#sendReplies(results, isTimedOut);
    else {
      publisher.publish(this.#commands.batch.slots, results, executing, (plain) => {
        if (this.#host.parts.shards.first.router.isStopped) this.#fail(STOPPING, 'maybe');
        else if (this.#isUnconfirmed) this.#fail(CUT_OFF, 'maybe');
        else this.#sendReplies(plain, isTimedOut);
      });
    }
  }

  #sendReplies(results: readonly Result[], isTimedOut: boolean): void {
    const { parts } = this.#host;
    const conversation = this.#commands.conversation;
    const { parser } = this.#client;
    const isWatch = this.#commands.batch.slots[0]?.command.verb === 'watch';
    const ms = this.#wait === null ? parts.clock.monotonicMs() - this.#startedAtMs : 0;
    // Other calls have used the parser meanwhile. A SELECT in a transaction takes effect now.
    parser.bucket = this.#commands.bucket;
    const responder = new Responder(this.#client, conversation, parts, this);
    const replies =
      this.#commands.batch.slots.length === 0
        ? []
        : responder.answer(this.#commands.batch, results, 'unsafe', ms);
    const answer: Answer = { replies };
    if (parser.bucket !== (this.#relay.bucket || DEFAULT_BUCKET)) answer.bucket = parser.bucket;
    if (this.#client.scriptKeys?.hasScripts) answer.touched = this.#client.scriptKeys.take();
    if (isWatch) answer.watched = conversation.watched.map(watchedOf);
    if (this.#lagging !== null) answer.anchor = [this.#lagging];
    if (isTimedOut) answer.status = RelayStatus.TIMED_OUT;
    conversation.onClosed();
    if (this.#list === null) this.#answer(answer);
    else this.#sendPieces(replies[0], this.#list);
  }

  #sendPieces(head: Uint8Array, list: LongAnswerRest): void {
    this.#host.pieces?.start(this.#request.id, head, list, (last) =>
      last === null ? this.#fail(ENDED_EARLY) : this.#answer({ replies: [last] }),
    );
    if (this.#isHurried) this.hurry();
  }

  #answer(value: Answer): void {
    const { arrival } = this.#commands;
    if (arrival !== null) value.arrival = arrival.text;
    this.#done({ case: 'relayed', value });
  }

  /** The proxy repeats the call, unless its session has ended. */
  #failWith(result: Result): void {
    if (result.type !== 'error') return;
    const problem = isNotOpen(result)
      ? problemOfResult(result, null)
      : { code: ErrorCode.UNAVAILABLE, message: result.message };
    this.#fail(problem, isUnknown(result) ? 'maybe' : 'no');
  }

  #fail(problem: Problem, hasApplied: 'maybe' | 'no' = 'no'): void {
    const isInDoubt = this.#isRepeated() && this.#request.once?.session !== 0n;
    this.#done(
      errorBody({
        ...refusal(problem),
        mayHaveApplied: hasApplied === 'maybe' || isInDoubt || problem === NOT_REPEATABLE,
      }),
    );
  }
}

/** Whether the read was refused for a length that it may have in pieces. */
function needsPieces(read: Request, result: Result): boolean {
  const isTooLong =
    result.type === 'error'
      ? result.reason === 'answer-too-long' || result.reason === 'string-too-long'
      : maybe('relayed-in-pieces');
  return isTooLong && !isInPieces(read) && operationOf(read).list !== null;
}

/** A message's id contains the session. */
function needsMessageId({ command: { verb }, reply }: Slot): boolean {
  return reply?.type !== 'error' && ['publish', 'eval', 'evalsha', 'fcall'].includes(verb);
}
