/**
 * A node's session for text and RESP: reads commands, has them executed in order, and replies in order. The parser and
 * `responder.ts` know the bytes, `conversation.ts` what each command means, and `executor.ts` how it runs.
 *
 * One call is in flight at a time, and commands that arrive meanwhile form the next one (`pending_batch.ts`). So a client always
 * reads its own earlier writes, and its writes take effect in the order sent.
 *
 * Memory is bounded by the size of a batch, by `client_session.ts`, and across clients by `client_memory.ts`.
 */

import { sometimes } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import { joinInSlab } from '../../../codec/slab.ts';
import type { Connection } from '../../../io/network.ts';
import { isUnavailable } from '../../../kv/operations/request_batch.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { ClientParser } from '../../../protocol/client_parser.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import { failureReply, type Reply } from '../../../protocol/reply.ts';
import type { RetryAdvice } from '../../../protocol/styled_reply.ts';
import type { ClientState, Share } from '../../clients/client_state.ts';
import { isFailure } from '../../clients/leader_wait.ts';
import { ClientSession, WAITING_BYTES_MAX } from '../../connection/client_session.ts';
import { bytesOfCommand } from '../../connection/command_class.ts';
import { ALLOWANCE_BYTES } from '../../connection/read_admission.ts';
import { Executor, type Need } from '../calls/executor.ts';
import { Conversation } from '../conversation/conversation.ts';
import type { FrontendParts } from '../conversation/frontend_parts.ts';
import { CommandReader } from './command_reader.ts';
import { type BatchOwner, PendingBatch } from './pending_batch.ts';
import { ReplySender } from './reply_sender.ts';
import { respond } from './responder.ts';

const WAITING_BYTES = size('session-waiting-bytes', WAITING_BYTES_MAX, 256);
const TURN_BYTES = size('session-turn-bytes', 128 * 1024, 64);
const LEAVING_BYTES_MAX = 1024 * 1024;

const TASK_NOT_STARTED = failureReply('unavailable', 'the node is stopping');
const TASK_INTERRUPTED = failureReply('unknown', 'unknown outcome: the node stops before this is done');
const INPUT_ENDED = errorResult(
  'unavailable',
  'a blocking command needs an open connection, and this one is closing',
);

export class Session extends ClientSession implements BatchOwner {
  readonly client: ClientState<ClientParser>;
  readonly #parts: FrontendParts;
  readonly #conversation: Conversation;
  readonly #executor: Executor;
  readonly #reader: CommandReader;
  readonly #sender: ReplySender;
  readonly #batch: PendingBatch;
  /** A parsed command that could not join the current batch. It will start the next one. */
  #blocked: ClientCommand | null = null;
  /** The functions were confirmed after the input up to here had arrived. So a pipeline of calls needs one confirmation. */
  #confirmedBytes = 0;
  /** Why the users could not be confirmed, if this batch required that. */
  #refusal: Result | null = null;
  #isInFlight = false;
  /** Answers the task in flight. */
  #endTask: ((reply: Reply) => void) | null = null;
  #drainedAtMs = 0;
  #answeredAtMs = Number.NEGATIVE_INFINITY;

  constructor(connection: Connection, parts: FrontendParts, share: Share | null = null) {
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
    this.#conversation = new Conversation(client, parts);
    this.#executor = new Executor(client, parts);
    this.#batch = new PendingBatch(this.#conversation, this);
    this.#reader = new CommandReader(client, this.#conversation);
    this.#sender = new ReplySender(client, parts, this, this.proceed, () => this.isPaused && !this.hasUnread);
  }

  get isBusy(): boolean {
    return this.#sender.isBusy || this.#isInFlight;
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
    return !this.#isInFlight && this.#activeAtMs() < ms;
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
    this.#endTask?.(TASK_INTERRUPTED);
    this.finish();
    this.close();
  }

  protected receive(bytes: Uint8Array): void {
    this.#reader.push(bytes);
  }

  onDrain(): void {
    this.#drainedAtMs = this.#parts.clock.monotonicMs();
    if (!this.#isInFlight) this.#noteProgress(this.#drainedAtMs);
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
    const need = this.#batch.slots.length === 0 ? this.#collect() : null;
    if (this.#batch.slots.length > 0) this.#execute();
    else if (this.#blocked !== null && need !== null) this.#prepare(this.#blocked, need);
    else {
      this.#batch.withheld = null;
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

  /** Fills the batch. Returns what the command after it needs, if that has kept it out. */
  #collect(): Need | null {
    const batch = this.#batch;
    const { parser, wait } = this.client;
    // Derived from other times, to save a clock read.
    batch.startedAtMs = this.#activeAtMs();
    while (!batch.isFull && this.isTaking) {
      const { isFull, readers } = this.#parts.clients.memory;
      if (isFull && batch.heldBytes > ALLOWANCE_BYTES) break;
      const command =
        this.#blocked ?? (readers.refuses(this) ? this.#reader.nextShort() : this.#reader.next());
      if (command === null) break;
      if (batch.slots.length === 0) wait.onBatch(parser.unreadBytes);
      batch.hasFunctions &&= this.#reader.receivedBytes - parser.unreadBytes <= this.#confirmedBytes;
      const kind = this.#conversation.classOf(command);
      const mayJoin = batch.accepts(command, kind);
      const need = mayJoin ? this.#executor.needOf(batch, command, kind) : null;
      this.#blocked = mayJoin && need === null ? null : command;
      if (this.#blocked !== null) {
        sometimes('a command waits for the next batch');
        return need;
      }
      batch.take(command, kind);
      if (command.verb === 'quit' || (command.verb === 'invalid' && command.fatal)) this.stopTaking();
      else if ('wasCostly' in command && batch.requests.length === 0) this.yieldTurn();
    }
    return null;
  }

  #prepare(command: ClientCommand, need: Need): void {
    this.#isInFlight = true;
    if (need === 'functions') this.#confirmedBytes = this.#reader.receivedBytes;
    this.#executor.prepare(this.#batch, command, need, (failure) => {
      this.#isInFlight = false;
      if (need === 'users') this.#refusal = failure;
      else if (failure?.type === 'error') this.#refuse(command, failure.message);
      if (!this.isRunning) this.proceedLater();
    });
  }

  /** A message must not overtake a write. A function must not be looked up in an old copy, nor be queued. */
  #refuse({ verb }: ClientCommand, message: string): void {
    if (verb === 'exec') this.#conversation.dropTransaction(failureReply('unavailable', message));
    else this.#blocked = { verb: 'invalid', message, code: 'unavailable', fatal: false };
  }

  #execute(): void {
    const batch = this.#batch;
    const refusal = this.#refusal;
    this.#refusal = null;
    this.#isInFlight = true;
    if (batch.hasMaxCommands && (batch.requests.length === 0 || refusal !== null)) this.yieldTurn();
    if (refusal === null) {
      this.#executor.run(batch);
      return;
    }
    if (batch.taskAt >= 0) batch.slots[batch.taskAt].reply = plainAnswer(refusal);
    else if (!this.#parts.users.wasConfirmed) batch.withheld = plainAnswer(refusal);
    this.#executor.finish(
      batch,
      batch.requests.map(() => refusal),
    );
  }

  runTask(start: (done: (reply: Reply) => void) => void, done: (reply: Reply) => void): void {
    const end = (reply: Reply): void => {
      // Drop the reply if `leave` has already answered this command at shutdown.
      if (this.#endTask !== end) return;
      this.#endTask = null;
      if (reply.type !== 'error') this.#noteProgress(this.#parts.clock.monotonicMs());
      done(reply);
    };
    this.#endTask = end;
    if (this.#reader.input === 'cut') end(TASK_NOT_STARTED);
    else start(end);
  }

  /** Sends the replies for the executed prefix of the batch, in one write. */
  answer(results: readonly Result[]): void {
    const batch = this.#batch;
    const { memory } = this.#parts.clients;
    this.#isInFlight = false;
    // Redis does not answer a blocked client that leaves. BullMQ leaves that way, and would report an answer as an error.
    if (results.length === 1 && results[0] === INPUT_ENDED && batch.slots[0].dialect === 'resp') this.close();
    const nowMs = this.#parts.clock.monotonicMs();
    this.#answeredAtMs = nowMs;
    if (results.length > 0) {
      if (isFailure(results[results.length - 1])) this.client.wait.onFailure();
      else this.#noteProgress(nowMs);
    }
    const { replies, commands, longestBytes } = respond(
      this.#executor,
      batch,
      results,
      this.#sender,
      this.#retryAdvice(results),
      nowMs,
    );
    batch.removeAnswered(commands, results.length, longestBytes);
    if (results.length > 0 || !this.#conversation.isQueueing) memory.readers.leave(this);
    if (!this.isOpen) return;
    this.connection.write(joinInSlab(replies));
    const isDone = batch.slots.length === 0;
    if (isDone) this.client.tracker?.onAnswered();
    memory.update(this);
    if (!this.isTaking && isDone && !this.#sender.isBusy) this.close();
    const hasInput =
      this.#blocked !== null || this.client.parser.unreadBytes > 0 || this.#reader.input !== 'open';
    if ((!isDone || hasInput) && !this.isRunning) this.proceedLater();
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
    this.#batch.endWait(INPUT_ENDED);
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
