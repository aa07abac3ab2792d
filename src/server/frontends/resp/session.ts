/**
 * A node's session for text and RESP: reads commands, executes them in order, and replies in order. The session controls order and flow;
 * the parser and `styled_reply.ts` know the bytes, and `conversation.ts` knows what each command means.
 *
 * Commands execute in batches (`pending_batch.ts`). One batch is in flight at a time, and commands that arrive meanwhile form the
 * next one. So a client always reads its own earlier writes, and its writes take effect in the order sent.
 *
 * Memory is bounded by the size of a batch, by `client_session.ts`, and across clients by `client_memory.ts`.
 */

import type { Rights } from '../../../access/rights.ts';
import { sometimes } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import { witness } from '../../../base/witness.ts';
import { joinInSlab } from '../../../codec/slab.ts';
import type { Connection } from '../../../io/network.ts';
import { isPoint, isWrite } from '../../../kv/operations/operation.ts';
import { isUnavailable } from '../../../kv/operations/request_batch.ts';
import { inPiecesIfLong } from '../../../kv/reads/long_answer.ts';
import type { Point, ReadTerms, Request } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { ClientParser } from '../../../protocol/client_parser.ts';
import type { Ask, ClientCommand, Commands, ProtocolLimits, TaskCommand } from '../../../protocol/command.ts';
import { failureReply, type Reply } from '../../../protocol/reply.ts';
import type { RetryAdvice } from '../../../protocol/styled_reply.ts';
import type { ClientState, Share } from '../../clients/client_state.ts';
import { isFailure } from '../../clients/leader_wait.ts';
import { isUnknown } from '../../cluster/routing/router_job.ts';
import { ClientSession, WAITING_BYTES_MAX } from '../../connection/client_session.ts';
import { bytesOfCommand, type CommandClass, isBlocking } from '../../connection/command_class.ts';
import { ALLOWANCE_BYTES } from '../../connection/read_admission.ts';
import type { Waits } from '../../features/blocking/index.ts';
import type { Users } from '../../features/users/users.ts';
import { type Conversation, isRequest, type OpenConversation } from '../conversation/conversation.ts';
import { PendingBatch } from '../conversation/pending_batch.ts';
import { Responder, type ResponderParts } from '../conversation/responder.ts';
import { CommandReader } from './command_reader.ts';
import { Preparation } from './preparation.ts';
import { ReplySender, type SenderParts } from './reply_sender.ts';

const WAITING_BYTES = size('session-waiting-bytes', WAITING_BYTES_MAX, 256);
const TURN_BYTES = size('session-turn-bytes', 128 * 1024, 64);
const LEAVING_BYTES_MAX = 1024 * 1024;

const TASK_NOT_STARTED = failureReply('unavailable', 'the node is stopping');
const TASK_INTERRUPTED = failureReply('unknown', 'unknown outcome: the node stops before this is done');
const RIGHTS_CHANGED = errorResult('unavailable', 'the user was changed during the read: ask again');

const INPUT_ENDED = errorResult(
  'unavailable',
  'a blocking command needs an open connection, and this one is closing',
);

export interface SessionParts extends ResponderParts, SenderParts {
  readonly limits: ProtocolLimits;
  readonly commands: Commands;
  readonly users: Users;
  readonly waits: Waits;
  readonly openConversation: OpenConversation;
  readonly onFailure: (error: Error) => void;
}

export class Session extends ClientSession {
  readonly client: ClientState<ClientParser>;
  readonly #parts: SessionParts;
  readonly #conversation: Conversation;
  readonly #reader: CommandReader;
  readonly #responder: Responder;
  readonly #sender: ReplySender;
  readonly #preparation: Preparation;
  readonly #batch = new PendingBatch();
  /** A parsed command that could not join the current batch. It will start the next one. */
  #blocked: ClientCommand | null = null;
  /** The user's rights at the time when the current batch was checked. */
  #rights: Rights | null = null;
  /** The result of fetching the users from the leader, if this batch required that. */
  #confirmation: Result | null = null;
  #inFlight: 'nothing' | 'request' | 'task' = 'nothing';
  #drainedAtMs = 0;
  /** The earliest time at which the current batch could have started. Derived from other times, to save a clock read. */
  #startedAtMs = 0;
  #answeredAtMs = Number.NEGATIVE_INFINITY;

  constructor(connection: Connection, parts: SessionParts, share: Share | null = null) {
    const { clock, clients, limits, commands, onFailure } = parts;
    super(connection, {
      clock,
      memory: clients.memory,
      counts: clients.counts,
      turnBytes: TURN_BYTES,
      waitingBytes: WAITING_BYTES,
      clientReads: 'after-sending',
      onFailure,
    });
    this.#parts = parts;
    const client = clients.add(connection, new ClientParser(limits, commands), this);
    client.share = share;
    client.review(parts.users);
    this.client = client;
    this.#conversation = parts.openConversation(client);
    this.#reader = new CommandReader(client, this.#conversation);
    this.#sender = new ReplySender(client, parts, this, this.proceed, () => this.isPaused && !this.hasUnread);
    this.#responder = new Responder(client, this.#conversation, parts, this.#sender);
    this.#preparation = new Preparation(client, this.#conversation, parts.features, this.#reader);
  }

  get isBusy(): boolean {
    return this.#sender.isBusy || this.#inFlight !== 'nothing';
  }

  override get isBlocked(): boolean {
    return this.#parts.waits.blocked.isBlocked(this.client);
  }

  override unblock(answer: Result): void {
    this.#parts.waits.blocked.unblock(this.client, answer);
  }

  get isStranger(): boolean {
    return this.client.rights === null;
  }

  protected get ownBytes(): number {
    const blocked = this.#blocked === null ? 0 : bytesOfCommand(this.#blocked);
    const commands = this.#batch.heldBytes + blocked + this.#conversation.heldBytes + this.#sender.heldBytes;
    const { parser, subscriber } = this.client;
    return commands + parser.heldBytes + (subscriber?.bytes ?? 0);
  }

  get inputBytes(): number {
    // A blocked client must not keep a permit. What it sends meanwhile has a limit of its own.
    const unparsedBytes = this.isBusy ? 0 : this.client.parser.heldBytes;
    return unparsedBytes + this.#batch.heldBytes + this.#conversation.transactionBytes;
  }

  protected isSilentSince(ms: number): boolean {
    const { parser, subscriber } = this.client;
    if (subscriber?.isListeningSince(ms) === true && parser.heldBytes <= ALLOWANCE_BYTES) return false;
    return this.#inFlight === 'nothing' && this.#activeAtMs() < ms;
  }

  override push(bytes: Uint8Array): number {
    return this.#sender.push(bytes);
  }

  /** A client that leaves its replies unread must not hold up the node. */
  override end(): void {
    const { isTaking } = this;
    this.#sender.hurry();
    super.end();
    if (isTaking && this.hasUnread) this.close();
  }

  /** Whether a request is likely soon: the client was active in the `busyMs` before `sinceMs`, and sent nothing since. */
  isExpected(sinceMs: number, busyMs: number): boolean {
    if (!this.isTaking || this.client.heardAtMs >= sinceMs) return false;
    return Math.max(this.client.heardAtMs, this.#answeredAtMs) >= sinceMs - busyMs;
  }

  /** Called at shutdown, after the routers have stopped. Answers or refuses every command received, then closes. */
  leave(): void {
    this.#reader.input = 'cut';
    // Refusing each command of a very long pipeline would hold up the stop.
    if (this.client.parser.unreadBytes > LEAVING_BYTES_MAX) this.client.parser.abandon();
    if (this.#inFlight === 'task') this.#onTaskDone(TASK_INTERRUPTED);
    this.finish();
    this.close();
  }

  protected receive(bytes: Uint8Array): void {
    this.#reader.push(bytes);
  }

  onDrain(): void {
    this.#drainedAtMs = this.#parts.clock.monotonicMs();
    if (this.#inFlight === 'nothing') this.#noteProgress(this.#drainedAtMs);
    this.#sender.onDrain();
    this.proceed();
  }

  /** The client's commands are still executed and answered. */
  override onEnd(): void {
    if (this.#reader.input === 'open') this.#reader.input = 'ended';
    this.client.wait.onInputEnded();
    super.onEnd();
  }

  #activeAtMs(): number {
    return Math.max(this.client.heardAtMs, this.#answeredAtMs, this.#drainedAtMs, this.#sender.activeAtMs);
  }

  protected step(): boolean {
    if (this.#batch.slots.length === 0) this.#collect();
    if (this.#batch.slots.length > 0) this.#execute();
    else if (this.#blocked !== null && this.isTaking) this.#prepare(this.#blocked);
    else {
      this.#conversation.publisher.refusal = null;
      if (this.#reader.input !== 'open' || !this.isTaking) this.close();
      return false;
    }
    return true;
  }

  protected override afterSteps(): void {
    this.#sender.resume();
  }

  protected override onResume(): void {
    this.client.wait.onResume();
  }

  #collect(): void {
    const batch = this.#batch;
    while (!batch.isFull && this.isTaking) {
      const { isFull, readers } = this.#parts.clients.memory;
      if (isFull && batch.heldBytes > ALLOWANCE_BYTES) return;
      const command =
        this.#blocked ?? (readers.refuses(this) ? this.#reader.nextShort() : this.#reader.next());
      if (command === null) return;
      if (batch.slots.length === 0) this.client.wait.onBatch(this.client.parser.unreadBytes);
      const kind = this.#conversation.classOf(command);
      const mayJoin = kind === 'local' || this.#mayJoin(command, kind);
      this.#blocked = mayJoin && !this.#preparation.isNeeded(command) ? null : command;
      if (this.#blocked !== null) {
        sometimes('a command waits for the next batch');
        return;
      }
      this.#add(command, kind);
    }
  }

  #mayJoin(command: ClientCommand, kind: CommandClass): boolean {
    // Earlier replies must not wait with it.
    if (kind === 'alone' && this.#batch.slots.length > 0 && isBlocking(command)) return false;
    if (this.#batch.requests.length === 0 && this.#batch.mayPublish && kind !== 'publish') return false;
    if (this.#batch.requests.length === 0 || kind === 'publish')
      return this.#confirmation !== null || this.#conversation.hasFreshUsersFor(command);
    const request = kind === 'alone' ? null : this.#conversation.preview(command);
    return request !== null && this.#batch.accepts(request, kind, this.#termsOf(command));
  }

  #termsOf(command: ClientCommand): ReadTerms | undefined {
    return command.verb === 'ask' && 'terms' in command.request ? command.request.terms : this.client.terms;
  }

  #add(command: ClientCommand, kind: CommandClass): void {
    // Nothing was parsed after this command, so the parser's state still belongs to it.
    const { protocol, usesCodes, rights, parser } = this.client;
    const { dialect } = parser;
    const counts = this.#parts.clients.statistics.of(parser.used[0]);
    if (this.#batch.slots.length === 0) this.#startedAtMs = this.#activeAtMs();
    const taken = this.#conversation.take(command);
    const isForGroup = isRequest(taken);
    // A subscriber's messages would come between the pieces.
    const request = !isForGroup ? null : this.client.isSubscribed ? taken : inPiecesIfLong(taken);
    const reply = isForGroup ? null : taken;
    witness?.onCommand(this.client, request);
    this.client.tracker?.onCommand(command, request, this.#conversation.isQueueing);
    this.#batch.add(
      { command, dialect, protocol, usesCodes, counts, request, reply },
      kind,
      this.#termsOf(command),
    );
    if (isForGroup) this.#rights = rights;
    else if (command.verb === 'quit' || (command.verb === 'invalid' && command.fatal)) this.stopTaking();
    else if ('wasCostly' in command) this.yieldTurn();
  }

  #prepare(command: ClientCommand): void {
    this.#inFlight = 'request';
    this.#preparation.start(command, (confirmation, prepared) => {
      this.#blocked = prepared;
      this.#inFlight = 'nothing';
      this.#confirmation = confirmation;
      if (!this.isRunning) this.proceedLater();
    });
  }

  #execute(): void {
    const { slots, requests } = this.#batch;
    const { command, reply } = slots[slots.length - 1];
    const request = requests.at(0);
    const refusal = this.#confirmation?.type === 'error' ? this.#confirmation : null;
    this.#confirmation = null;
    if (command.verb === 'task' && reply === null) {
      if (refusal === null) this.#runTask(command);
      else this.#onTaskDone(plainAnswer(refusal));
      return;
    }
    if (request === undefined || refusal !== null) {
      if (this.#batch.hasMaxCommands) this.yieldTurn();
      if (refusal !== null && !this.#parts.users.wasConfirmed)
        this.#conversation.publisher.refusal = plainAnswer(refusal);
      this.#answer(refusal === null ? [] : requests.map(() => refusal));
      return;
    }
    this.#inFlight = 'request';
    if (command.verb === 'ask' && command.waitMs > 0 && request.type === 'feed') {
      this.#parts.waits.feedWaits.start(request, {
        client: this.client,
        deadlineMs: this.#parts.clock.monotonicMs() + command.waitMs,
        isEnding: () => !this.isTaking,
        done: this.#onResults,
      });
    } else if (command.verb === 'ask' && command.waitMs > 0 && reply === null && isPoint(request))
      this.#block(command, request);
    else if (this.#batch.isBegun) this.client.resume();
    else this.client.route(requests, this.#onResults, this.client.wait, this.#batch.writtenBytes);
  }

  #block(command: Ask, request: Point): void {
    const client = this.client;
    if (this.#reader.input === 'ended' || !this.isTaking) {
      this.#onUnblocked(INPUT_ENDED);
      return;
    }
    this.#parts.waits.blocked.start(request, command.waitMs, {
      client,
      // Nothing is parsed while the command waits, so `used` stays its own.
      refusal: () => (client.rights?.check(command, client.parser.used) === null ? null : RIGHTS_CHANGED),
      done: (result, attemptMs) => {
        this.#startedAtMs = attemptMs;
        if (isUnknown(result)) client.onUnknown(request);
        this.#onUnblocked(result);
      },
    });
  }

  /** Redis does not answer a blocked client that leaves. BullMQ leaves that way, and would report an answer as an error. */
  #onUnblocked(result: Result): void {
    if (result === INPUT_ENDED && this.#batch.slots[0].dialect === 'resp') this.close();
    this.#onResults([result]);
  }

  #runTask({ name, args }: TaskCommand): void {
    if (this.#reader.input === 'cut') {
      this.#onTaskDone(TASK_NOT_STARTED);
      return;
    }
    this.#inFlight = 'task';
    this.#parts.features.runTask(name, args, this.client, (reply) => {
      // Drop the reply if `leave` has already answered this command at shutdown.
      if (this.#inFlight === 'task') this.#onTaskDone(reply);
    });
  }

  #onTaskDone(reply: Reply): void {
    if (reply.type !== 'error') this.#noteProgress(this.#parts.clock.monotonicMs());
    const { slots } = this.#batch;
    // HELLO is answered in the protocol that it selects.
    slots[slots.length - 1] = { ...slots[slots.length - 1], reply, protocol: this.client.protocol };
    this.#onResults([]);
  }

  readonly #onResults = (results: readonly Result[]): void => {
    this.#inFlight = 'nothing';
    const { rights, parser } = this.client;
    const { requests } = this.#batch;
    this.#conversation.publisher.reviewRefusal(this.#batch.slots, results);
    // Stale reads and feeds may wait for a long time, so the user's rights may have changed meanwhile.
    if (rights !== this.#rights && requests.some(isStaleOrFeed))
      this.#answer(requests.map(() => RIGHTS_CHANGED));
    else this.#answer(this.#parts.clients.memory.refuseLongReads(requests, results, this.connection));
    const hasInput = this.#blocked !== null || parser.unreadBytes > 0 || this.#reader.input !== 'open';
    if ((this.#batch.slots.length > 0 || hasInput) && !this.isRunning) this.proceedLater();
  };

  /** Publishes the messages of the executed prefix of the batch, and then replies. */
  #answer(results: readonly Result[]): void {
    const { publisher, executing } = this.#conversation;
    if (!this.#batch.mayPublish) {
      publisher.onResults(this.#batch.requests, results);
      this.#reply(results);
      return;
    }
    let isLater = false;
    this.#inFlight = 'request';
    publisher.publish(this.#batch.slots, results, executing, (plain) => {
      this.#inFlight = 'nothing';
      this.#reply(plain);
      if (isLater) this.proceedLater();
    });
    isLater = true;
  }

  /** Sends the replies for the executed prefix of the batch, in one write. */
  #reply(results: readonly Result[]): void {
    this.#answeredAtMs = this.#parts.clock.monotonicMs();
    if (results.length > 0) {
      if (isFailure(results[results.length - 1])) this.client.wait.onFailure();
      else this.#noteProgress(this.#answeredAtMs);
    }
    const ms = this.#answeredAtMs - this.#startedAtMs;
    const answers = this.#responder.answer(this.#batch, results, this.#retryAdvice(results), ms);
    if (results.length > 0 || !this.#conversation.isQueueing) this.#parts.clients.memory.readers.leave(this);
    if (!this.isOpen) return;
    this.connection.write(joinInSlab(answers));
    if (this.#batch.slots.length === 0) this.client.tracker?.onAnswered();
    this.#parts.clients.memory.update(this);
    if (!this.isTaking && this.#batch.slots.length === 0 && !this.#sender.isBusy) this.close();
  }

  /** go-redis repeats a whole pipeline if the first reply invites a retry. That is safe only if none of it can take effect. */
  #retryAdvice(results: readonly Result[]): RetryAdvice {
    if (!results.every(isUnavailable) || results.length !== this.#batch.requests.length) return 'unsafe';
    if (this.#blocked !== null || !this.client.parser.isEmpty) return 'unsafe';
    if (this.#batch.slots.some(({ command }) => command.verb === 'publish')) return 'unsafe';
    return this.#parts.shards.first.replica.leader === null ? 'after-election' : 'now';
  }

  /** A reply given without a leader, such as that of a stale read, does not restart the wait for a leader. */
  #noteProgress(nowMs: number): void {
    if (this.#parts.shards.first.replica.leader !== null) this.client.wait.onProgress(nowMs);
  }

  protected endWaits(): void {
    this.#parts.waits.blocked.release(this.client, INPUT_ENDED);
  }

  protected release(): void {
    if (this.isDestroyed) {
      this.client.wait.onClosed();
      this.#parts.waits.feedWaits.cancel(this.client);
      this.endWaits();
      this.client.parser.abandon();
    }
    this.#conversation.onClosed();
    this.#sender.stop();
    this.#parts.features.events.clientReset(this.client);
  }

  protected forget(): void {
    this.#parts.clients.remove(this.client, this);
  }
}

function isStaleOrFeed(request: Request): boolean {
  return !isWrite(request) && (request.type === 'feed' || request.terms?.consistency === 'stale');
}
