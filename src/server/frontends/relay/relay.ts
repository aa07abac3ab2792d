/**
 * A `Relay` as a call: commands of a proxy's client, with a conversation that exists only for them. They mean and answer what they do
 * on a connection of their own.
 *
 * The proxy repeats a call until it has an answer. So the call's writes go into its lane as one request (`relay_plan.ts`), its
 * messages carry an id, and a failure of the cluster is an error of the call, never a reply.
 */

import { assert } from '../../../base/assert.ts';
import { maybe, sometimes } from '../../../base/rare.ts';
import { RETIRED_MESSAGE } from '../../../base/retirement.ts';
import { witness } from '../../../base/witness.ts';
import { joinInSlab } from '../../../codec/slab.ts';
import {
  isCollectionScan,
  isPoint,
  isPointWrite,
  isWrite,
  operationOf,
} from '../../../kv/operations/operation.ts';
import { inPiecesIfLong, isInPieces } from '../../../kv/reads/long_answer.ts';
import { bytesOf, itemsOf } from '../../../kv/requests/division.ts';
import { DEFAULT_BUCKET, type PointWrite, type Request } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { SLICE_COST } from '../../../kv/slices.ts';
import type { Message } from '../../../kv/transactions/messages.ts';
import { isEmptyAnswer } from '../../../kv/transactions/readiness.ts';
import { hasLostAnswer, isNotOpen } from '../../../kv/transactions/sessions.ts';
import { KeyCollector } from '../../../kv/transactions/touched_keys.ts';
import type { Work } from '../../../kv/work.ts';
import { ClientParser } from '../../../protocol/client_parser.ts';
import type { ClientCommand, TaskCommand } from '../../../protocol/command.ts';
import { say } from '../../../protocol/node_commands.ts';
import { errorReply, OK, QUEUED, type Reply } from '../../../protocol/reply.ts';
import type * as wire from '../../../wire/envelopedb_pb.ts';
import { ErrorCode, RelayStatus } from '../../../wire/envelopedb_pb.ts';
import { RESPONSE_BYTES_MAX } from '../../../wire/frame_reader.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { isFailure } from '../../clients/leader_wait.ts';
import { type Done, isUnknown } from '../../cluster/routing/router_job.ts';
import { bytesOfRequest } from '../../connection/command_class.ts';
import { catchUp } from '../../features/pubsub/catch_up.ts';
import { SLOT_BYTES, type Slot } from '../calls/call.ts';
import {
  type Body,
  errorBody,
  isInLane,
  NOT_REPEATABLE,
  type Problem,
  problemOfResult,
  refusal,
} from '../calls/errors.ts';
import { type CallDone, FramedCall } from '../calls/framed_call.ts';
import { memoryOf } from '../calls/long_responses.ts';
import { NO_SESSION } from '../calls/session_claims.ts';
import { NO_FUNCTION } from '../conversation/binder.ts';
import { Conversation, isRequest } from '../conversation/conversation.ts';
import type { LongAnswerRest } from '../resp/long_list.ts';
import { type LongAnswerSender, respond } from '../resp/responder.ts';
import { Arrival } from './arrival.ts';
import { anchorResultOf, bucketOf, guardOf, learnScripts, watchedOf } from './relay_input.ts';
import { areSimpleReads, divided, merged } from './relay_plan.ts';
import type { Relays } from './relays.ts';

type Answer = Extract<Body, { case: 'relayed' }>['value'];

interface Rest {
  readonly rest: LongAnswerRest;
  readonly following: Uint8Array[];
}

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
const BAD_ANCHOR = errorResult('invalid', 'the anchor is not that of this command');
/** A call has no more commands than a batch, or than one transaction. */
const UNITS_MAX = 4096;
/** The proxy collects a reply whole. One with the default memory has room for several of these, and a write must not lose a longer value. */
const OLD_BYTES_MAX = 64 * 1024 * 1024;
const QUEUED_COMMAND = say('queued', QUEUED);

export class Relay extends FramedCall implements LongAnswerSender {
  readonly #relays: Relays;
  readonly #relay: wire.Relay;
  /** Its own, since it holds the client's bucket until the call is answered. */
  readonly #parser: ClientParser;
  /** The command that has been prepared, and is taken next. */
  #prepared: ClientCommand | null = null;
  #units = 0;
  /** The proxy has told its client that the commands up to EXEC are queued, so they must not run by themselves. */
  #refusedMulti: Reply | null = null;
  /** Null unless the call has a stale read. */
  #arrival: Arrival | null = null;
  /** The requests of the slots, while a merged one or the read of an anchor stands for them. */
  #own: Request[] | null = null;
  #writtenBytes = 0;
  /** Ends the wait for messages, or the sending of a long reply. */
  #interrupt: (() => void) | null = null;
  /** The rests of the replies that come in pieces, each with the replies after it. Null if there are none. */
  #rests: Rest[] | null = null;
  #messages = 0;
  /** The last of the call's messages that some node may lack. */
  #lagging: Uint8Array | null = null;
  #isUnconfirmed = false;

  constructor(relays: Relays, request: wire.Request, relay: wire.Relay, bytes: number, done: CallDone) {
    const { executor } = relays;
    const parser = new ClientParser(executor.parts.limits, executor.parts.commands);
    const client = executor.client.fork(parser);
    super(
      executor,
      new Conversation(client, executor.parts),
      request,
      bytes,
      executor.client.heardAtMs,
      done,
    );
    this.#relays = relays;
    this.#relay = relay;
    this.#parser = parser;
    client.protocol = relay.resp3 ? 3 : 2;
    if (relay.tracks) client.scriptKeys = new KeyCollector();
  }

  /** The memory of its parsed commands. */
  get heldBytes(): number {
    return this.conversation.heldBytes + SLOT_BYTES * this.slots.length;
  }

  /** `start` has checked it. A message that was left out would give its id to the next one. */
  override get reachesSubscribers(): boolean {
    return true;
  }

  /** The reply waits for the messages, so that the node's death cannot lose them afterwards. */
  override get awaitsMessages(): boolean {
    return true;
  }

  /** The proxy puts all pieces before the reply to the first unit, which is one command or one transaction. */
  get #sendsPieces(): boolean {
    return this.#units === 1 && this.#relays.takesPieces;
  }

  get #isRepeated(): boolean {
    return this.once?.repeated === true;
  }

  start(): void {
    const { parts, client: proxy } = this.executor;
    this.client.rights = proxy.rights;
    if (!parts.pubsub.mayPublish) this.refuse(STOPPING);
    else if (this.#relay.input.length === 0 && proxy.subscriber !== null) {
      this.#interrupt = catchUp(parts, proxy.subscriber, this.#relay.anchor, this.startedAtMs, (outcome) =>
        'type' in outcome ? this.#failWith(outcome) : this.#end(outcome),
      );
      if (this.ending !== null) this.hurry();
    } else {
      const outcome = this.#prepared !== null || this.#begin() ? this.#takeCommands() : 'malformed';
      if (outcome === 'taken') this.#execute();
      else if (outcome === 'malformed') this.refuse(MALFORMED);
      else if (outcome === 'needs-sources') this.#end({ status: RelayStatus.NEEDS_SOURCES });
    }
  }

  override hurry(): void {
    super.hurry();
    this.#interrupt?.();
  }

  route(done: Done): void {
    this.client.route(this.requests, done, this, this.#writtenBytes);
  }

  override runTask(command: TaskCommand, proxy: ClientState, done: (reply: Reply) => void): void {
    if (command.isDirect || (command.name.endsWith('subscribe') && !proxy.subscriber?.outlet))
      done(errorReply(`'${command.name}' does not work through the proxy: connect to a node`));
    else
      super.runTask(command, proxy, (reply) =>
        reply.type === 'error' && (reply.code === 'unavailable' || RETIRED_MESSAGE.test(reply.text))
          ? this.refuse({ code: ErrorCode.UNAVAILABLE, message: reply.text.replace(/^ERR /, '') })
          : done(reply),
      );
  }

  override publish(message: Message, done: ((reply: Reply) => void) | null): void {
    const { once } = this;
    const id = once && `${this.client.userName} ${once.session} ${once.number} ${this.#messages++}`;
    const { anchor } = this.#relay;
    const onReply = (reply: Reply): void => {
      this.#isUnconfirmed ||= reply.type === 'error';
      done?.(reply);
    };
    this.executor.parts.pubsub.publish(
      { id, after: anchor.length > 0 ? anchor : undefined, ...message },
      onReply,
      (own) => {
        this.#lagging = own;
      },
    );
  }

  override review(results: readonly Result[]): readonly Result[] | null {
    if (results.length === 0) return results;
    const [[result], [sent]] = [results, this.requests];
    if (!isWrite(sent) && this.waitMs === 0) return this.#reviewReads(results);
    const isMerged = this.#own !== null;
    const isLast = isUnknown(result) && !isMerged && !isInLane(sent) && !this.isRepeatable;
    if (!isLast && !this.#isFinal(result, sent)) this.#failWith(result);
    // The client takes a session's refusal as proof that nothing was executed, since it has sent the write only once.
    else if (this.#isRepeated && sent.type === 'session-write' && hasLostAnswer(result))
      this.refuse(NOT_REPEATABLE);
    else return isMerged ? this.#divide(result) : results;
    return null;
  }

  answer(results: readonly Result[]): void {
    if (this.mayPublish && this.executor.parts.shards.first.router.isStopped) this.refuse(STOPPING, 'maybe');
    else if (this.#isUnconfirmed) this.refuse(CUT_OFF, 'maybe');
    else this.#sendReplies(results);
  }

  #sendReplies(results: readonly Result[]): void {
    const { executor, conversation, client, slots } = this;
    const { replies } = respond(executor, this, results, this, 'unsafe', executor.parts.clock.monotonicMs());
    const answer: Answer = { replies };
    if (this.#parser.bucket !== (this.#relay.bucket || DEFAULT_BUCKET)) answer.bucket = this.#parser.bucket;
    if (client.scriptKeys?.hasScripts) answer.touched = client.scriptKeys.take();
    if (slots[0]?.command.verb === 'watch') answer.watched = conversation.watched.map(watchedOf);
    if (this.#lagging !== null) answer.anchor = [this.#lagging];
    if (this.waitMs > 0 && isEmptyAnswer(results[0])) answer.status = RelayStatus.TIMED_OUT;
    conversation.onClosed();
    const rests = this.#rests;
    if (rests === null) this.#end(answer);
    else if (this.#sendsPieces) this.#sendPieces(answer, replies, rests[0].rest);
    else
      this.#relays.longResponses.add(this, memoryOf({ type: 'list', items: results }), (hold) =>
        this.#collect(answer, replies, rests, hold),
      );
  }

  addLongAnswer(rest: LongAnswerRest): Uint8Array[] {
    const following: Uint8Array[] = [];
    this.#rests ??= [];
    this.#rests.push({ rest, following });
    return following;
  }

  refuse(problem: Problem, hasApplied: 'maybe' | 'no' = 'no'): void {
    const isInDoubt = this.#isRepeated && this.once?.session !== 0n;
    const mayHaveApplied = hasApplied === 'maybe' || isInDoubt || problem === NOT_REPEATABLE;
    this.done(this, errorBody({ ...refusal(problem), mayHaveApplied }));
  }

  /** A message has an id. */
  protected override mayRunAgain(slot: Slot): boolean {
    return slot.command.verb === 'publish' || super.mayRunAgain(slot);
  }

  /** Gives the conversation the state of the proxy's client, and the parser the input. Returns false if that state is not valid. */
  #begin(): boolean {
    const { parts } = this.executor;
    const { bucket, input, settings, watched, sources } = this.#relay;
    const parser = this.#parser;
    const name = bucketOf(bucket);
    if (name === null) return false;
    parser.bucket = name;
    if (sources.length > 0) learnScripts(sources, this.client, parts);
    for (const one of watched) {
      const guard = guardOf(one, parts.limits);
      if (guard === null) return false;
      this.conversation.watched.push(guard);
    }
    parser.push(settings);
    parser.push(input);
    return true;
  }

  #takeCommands(): 'taken' | 'malformed' | 'needs-sources' | 'preparing' {
    const { conversation } = this;
    const { input, sources } = this.#relay;
    const parser = this.#parser;
    for (let command = this.#prepared ?? parser.next(); command !== null; command = parser.next()) {
      const isSetting = parser.unreadBytes >= input.length;
      if (
        isSetting
          ? command.verb !== 'errors' && command.verb !== 'consistency'
          : command.verb === 'invalid' && command.fatal
      )
        return 'malformed';
      this.#prepared = command;
      if (!this.isPrepared(command)) return 'preparing';
      if (
        command.verb === 'evalsha' &&
        sources.length === 0 &&
        this.executor.parts.scripts.find(command.request.source) === null
      )
        return 'needs-sources';
      if (isSetting) conversation.take(command);
      else if (!conversation.isQueueing && ++this.#units > UNITS_MAX) return 'malformed';
      else this.#take(command);
    }
    return parser.isEmpty && !conversation.isQueueing ? 'taken' : 'malformed';
  }

  #take(command: ClientCommand): void {
    const { conversation, client } = this;
    const taken = this.#relay.checksOnly
      ? (conversation.refusalOf(command, client.parser.used) ?? OK)
      : (this.#refusedMulti ?? conversation.take(command));
    // The transaction has its own copy of a queued request.
    const kept = taken === QUEUED && command.verb === 'ask' ? QUEUED_COMMAND : command;
    const { request, reply } = this.add(kept, isRequest(taken) ? this.#sinceArrival(taken) : taken);
    if (command.verb === 'exec') this.#refusedMulti = null;
    else if (command.verb === 'multi' && !conversation.isQueueing) this.#refusedMulti = reply;
    witness?.onRelayed(client.connection, this.id, this.slots.length - 1, request);
  }

  #sinceArrival(request: Request): Request {
    if (!('readLevel' in request) || request.readLevel?.consistency !== 'stale') return request;
    const { runId, clock } = this.executor.parts;
    this.#arrival ??= new Arrival(this.#relay.arrival, runId, clock.monotonicMs());
    return { ...request, readLevel: this.#arrival.limit(request.readLevel) };
  }

  #execute(): void {
    const { slots, requests } = this;
    const hasSeveral = slots.length > 1 && slots.filter(isExecuted).length > 1;
    if (requests.some(isWrite)) for (const request of requests) this.#writtenBytes += bytesOfRequest(request);
    if (
      this.#isRepeated &&
      slots.some(({ reply }) => reply?.type === 'error' && CHANGEABLE_REFUSAL.test(reply.text))
    )
      this.refuse(NOT_REPEATABLE);
    else if (this.once?.session === 0n && slots.some(needsMessageId)) this.refuse(NO_SESSION);
    // An earlier attempt at a node of the last release may have executed them together.
    else if (this.#units > 1 && !this.#isRepeated && requests.some(mayOutgrowFrame))
      this.#end({ status: RelayStatus.SINGLY });
    else if (hasSeveral && (this.taskAt >= 0 || this.waitMs > 0)) this.#end({ status: RelayStatus.SINGLY });
    else if (hasSeveral && !areSimpleReads(requests)) this.#runMerged();
    else if (this.waitMs > 0) this.#runWaiting(requests[0]);
    else {
      if (requests.length === 1 && this.#sendsPieces && isPointWrite(requests[0]))
        this.#allowPieces(requests[0]);
      this.run();
    }
  }

  /** Unlike a read, a write cannot try a whole answer first: its lane would keep the refusal. */
  #allowPieces(write: PointWrite): void {
    const marked = inPiecesIfLong(write);
    if (marked === write) return;
    this.requests = [{ oldBytesMax: OLD_BYTES_MAX, ...marked } as Request];
    witness?.onDerived(this.requests[0], write);
  }

  #runMerged(): void {
    const write = merged(this.slots);
    if (write === null) this.#end({ status: RelayStatus.SINGLY });
    else {
      sometimes('relayed commands are executed as one request');
      this.#runInstead(write);
    }
  }

  #runInstead(request: Request): void {
    this.#own = this.requests;
    this.requests = [request];
    this.run();
  }

  /** "Now" would be later at each repeat. So the proxy first gets the place that it stands for, and gives that to each attempt. */
  #runWaiting(request: Request): void {
    const { anchor: given, spareMs } = this.#relay;
    this.waitMs = Math.min(this.waitMs, Math.max(1, this.deadlineMs - this.startedAtMs - spareMs));
    const anchor = isPoint(request) ? operationOf(request).anchor(request) : null;
    const known = anchor !== null && isPoint(request) ? anchorResultOf(given, request) : null;
    if (anchor !== null && known !== null) this.requests = [anchor.bind(known)];
    if (anchor === null || known !== null) this.run();
    else if (given.length > 0) this.executor.finish(this, [BAD_ANCHOR]);
    else {
      this.waitMs = 0;
      this.#runInstead(anchor.read);
    }
  }

  #reviewReads(results: readonly Result[]): readonly Result[] | null {
    const { requests } = this;
    const failed = results.findIndex(isFailure);
    if (failed === 0) this.#failWith(results[0]);
    else if (this.#own !== null && results[0].type === 'list')
      this.#end({
        status: RelayStatus.ANCHORED,
        anchor: itemsOf(results[0]).flatMap((item) => bytesOf(item) ?? []),
      });
    else if (!this.#relays.takesPieces || !results.some((result, at) => needsPieces(requests[at], result)))
      return failed < 0 ? results : results.slice(0, failed);
    else if (!this.#sendsPieces) this.#end({ status: RelayStatus.SINGLY });
    else {
      // Most replies fit into a frame, so that was tried first.
      this.requests = [inPiecesIfLong(requests[0])];
      this.executor.parts.clock.later(() => this.run());
    }
    return null;
  }

  #isFinal(result: Result, sent: Request): boolean {
    if (result.type !== 'error') return true;
    // The proxy repeats the write until it is sent to the successor.
    if (result.reason === 'retired') return false;
    if (isFailure(result) || (isInLane(sent) && isNotOpen(result))) return false;
    // An earlier attempt may have got further.
    return !this.#isRepeated || result.code === 'invalid' || result.code === 'aborted';
  }

  #divide(result: Result): readonly Result[] | null {
    const results = result.type === 'transaction' ? divided(this.slots, result.results) : null;
    // An abort is the lane's answer. Any other failure does not show what an earlier attempt has done.
    const isSettled =
      (result.type === 'error' && result.code === 'aborted') ||
      (!this.#isRepeated && result.type !== 'transaction');
    if (results !== null) this.requests = this.#own ?? this.requests;
    else if (isSettled) this.#end({ status: RelayStatus.SINGLY });
    else this.refuse(NOT_REPEATABLE);
    return results;
  }

  /**
   * Sends a reply that is too long for one frame as several responses. The proxy always reads, so only the connection sets the pace.
   * It gives its client nothing before the last piece, and so can repeat the call if the answer ends early.
   * @param replies The last is the first piece.
   */
  #sendPieces(answer: Answer, replies: readonly Uint8Array[], rest: LongAnswerRest): void {
    const { longReplies, send } = this.#relays;
    // A repeat cannot get a write's answer again.
    const hasWritten = this.requests.some(isWrite);
    const patience = hasWritten ? 'all-attempts' : 'while-linked';
    const sendPiece = (bytes: Uint8Array): void =>
      send(this.id, { case: 'relayed', value: { status: RelayStatus.PIECE, replies: [bytes] } });
    const end = (last: Uint8Array | null): void => {
      rest.close();
      if (!longReplies.delete(rest)) return;
      if (last === null) this.refuse(ENDED_EARLY, hasWritten ? 'maybe' : 'no');
      else this.#end({ ...answer, replies: replies.with(-1, last) });
    };
    let isFetching = false;
    const onPiece = (bytes: Uint8Array | null): void => {
      isFetching = false;
      if (bytes === null || rest.isDone) end(bytes);
      else if (longReplies.has(rest)) sendPiece(bytes);
    };
    longReplies.set(rest, () => {
      if (isFetching) return;
      isFetching = true;
      try {
        rest.next(onPiece, patience);
      } catch (error) {
        rest.close();
        longReplies.delete(rest);
        this.onDefect(error);
      }
    });
    this.#interrupt = () => end(null);
    sendPiece(replies[replies.length - 1]);
    if (this.ending !== null) end(null);
  }

  /** Joins the pieces of each long reply, for a call whose replies share one frame. Only a call of one command has pinned answers. */
  *#collect(
    answer: Answer,
    replies: Uint8Array[],
    rests: readonly Rest[],
    hold: (bytes: number) => void,
  ): Work<void> {
    let bytes = 0;
    for (const { rest, following } of rests) {
      const pieces = replies.splice(-1);
      while (!rest.isDone) {
        if (this.isCancelled) return this.refuse(ENDED_EARLY, 'maybe');
        const piece = takePiece(rest);
        pieces.push(piece);
        bytes += piece.length;
        hold(piece.length);
        if (bytes > RESPONSE_BYTES_MAX) return this.refuse(NOT_REPEATABLE);
        yield SLICE_COST;
      }
      replies.push(joinInSlab(pieces), ...following);
    }
    this.#end(answer);
  }

  #end(value: Answer): void {
    if (this.#arrival !== null) value.arrival = this.#arrival.text;
    this.done(this, { case: 'relayed', value });
  }

  /** The proxy repeats the call, unless its session has ended. */
  #failWith(result: Result): void {
    if (result.type !== 'error') return;
    const problem = isNotOpen(result)
      ? problemOfResult(result, null)
      : { code: ErrorCode.UNAVAILABLE, message: result.message };
    this.refuse(problem, isUnknown(result) ? 'maybe' : 'no');
  }
}

/** Whether the command has a request, or is a task. */
function isExecuted({ command, request, reply }: Slot): boolean {
  return request !== null || (reply === null && command.verb === 'task');
}

function takePiece(rest: LongAnswerRest): Uint8Array {
  const pieces: (Uint8Array | null)[] = [];
  rest.next((bytes) => pieces.push(bytes));
  assert(pieces[0] instanceof Uint8Array, 'a reply whose result is here gives its pieces at once');
  return pieces[0];
}

/** The result of a scan of collections may be packed, so that its limit does not bound the reply. */
function mayOutgrowFrame(request: Request): boolean {
  return 'steps' in request ? request.steps.some(isCollectionScan) : isCollectionScan(request);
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
