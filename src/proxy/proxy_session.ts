/**
 * One client connection of the proxy: reads commands, has them executed in order, and replies in order. Like a node's session it has
 * one batch in flight, and commands that arrive meanwhile form the next one (`proxy_batch.ts`).
 *
 * When the cluster gives no answer in time, the batch's replies are the connection's last. Otherwise a write of unknown outcome could
 * overtake later commands, or they would run without the SELECT or the AUTH before them.
 */

import { assert } from '../base/assert.ts';
import { size } from '../base/sizes.ts';
import type { Engine } from '../client/driver/engine/engine.ts';
import type { Fields } from '../client/driver/engine/requests.ts';
import { joinInSlab } from '../codec/slab.ts';
import type { Clock } from '../io/clock.ts';
import type { Connection } from '../io/network.ts';
import type { Result } from '../kv/requests/result.ts';
import { plainAnswer } from '../protocol/answer.ts';
import { errorReply, type FailureCode, failureReply, type Reply } from '../protocol/reply.ts';
import { styledReply } from '../protocol/styled_reply.ts';
import { MEMORY_FULL } from '../server/connection/client_memory.ts';
import { ClientSession, WAITING_BYTES_MAX } from '../server/connection/client_session.ts';
import { countError } from '../server/connection/command_statistics.ts';
import { NO_AUTH } from '../server/connection/hello.ts';
import { ALLOWANCE_BYTES } from '../server/connection/read_admission.ts';
import { UNREAD_MESSAGE_BYTES_MAX } from '../server/connection/subscriber.ts';
import { needsCredit } from '../server/connection/write_admission.ts';
import { type Relayed, RelayStatus } from '../wire/envelopedb_pb.ts';
import { CommandInput, type Parsed } from './command_input.ts';
import { failureOf } from './logins.ts';
import { OwnCommands, type OwnCommandsHost } from './own_commands.ts';
import { type BatchOwner, ProxyBatch } from './proxy_batch.ts';
import { ProxyClient } from './proxy_client.ts';
import { ProxyConversation } from './proxy_conversation.ts';
import type { ProxyParts } from './proxy_parts.ts';
import { Unit } from './unit.ts';

const TURN_BYTES = size('proxy-turn-bytes', 128 * 1024, 64);
const ARRAY = new Uint8Array([0x2a]);
const SENT = new Uint8Array(0);
const NO_MEMORY = failureReply('overloaded', MEMORY_FULL);

export class ProxySession extends ClientSession implements BatchOwner, OwnCommandsHost {
  readBytes = 0;
  lagging: BatchOwner['lagging'] = null;
  readonly client: ProxyClient;
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly #proxy: ProxyParts;
  readonly #input: CommandInput;
  readonly #own: OwnCommands;
  readonly #conversation: ProxyConversation;
  #batch: ProxyBatch;
  #startedAtMs = 0;
  /** The batch waits until the client has read more replies. */
  #isStalled = false;
  /** The pieces of the long replies that are still arriving. */
  #pieceBytes = 0;
  /** The long replies written since the last drain. They do not count against a subscriber. */
  #longReplyBytes = 0;
  /** The batch is not done, or a command of the proxy's own. */
  #isBusy = false;
  /** What could not join the last batch: a command that is not interpreted yet, or a unit. */
  #next: Parsed | Unit | null = null;
  /** The reply to a blocking command that CLIENT UNBLOCK has ended, if it finds nothing. */
  #unblocked: Result | null = null;
  /** Null until a batch has needed credit. */
  #releaseCredit: (() => void) | null = null;
  #activeAtMs: number;

  constructor(connection: Connection, proxy: ProxyParts) {
    super(connection, {
      clock: proxy.options.clock,
      memory: proxy.memory,
      counts: proxy.counts,
      turnBytes: TURN_BYTES,
      waitingBytes: { value: WAITING_BYTES_MAX },
      clientReads: 'after-sending',
      onFailure: proxy.options.onFailure,
    });
    this.#proxy = proxy;
    this.clock = proxy.options.clock;
    this.timeoutMs = proxy.timeoutMs;
    this.#activeAtMs = this.clock.monotonicMs();
    this.#input = new CommandInput(proxy.limits, proxy.commands);
    this.client = new ProxyClient(++proxy.counts.clients, connection, this.#input.parser, this.#activeAtMs);
    this.#batch = new ProxyBatch(this);
    this.#own = new OwnCommands(this.client, proxy, this);
    this.#conversation = new ProxyConversation(this.client, proxy);
  }

  get name(): string {
    return this.client.name;
  }

  get engine(): Engine {
    assert(this.client.login !== null, 'a client has a login before its commands are relayed');
    return this.client.login.engine;
  }

  get state(): Fields<'relay'> {
    return this.client.state;
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  override get isBlocked(): boolean {
    return this.#isBusy && this.#batch.isBlocked;
  }

  protected get ownBytes(): number {
    return this.#input.heldBytes + this.#parsedBytes + this.#pieceBytes + (this.client.tracker?.bytes ?? 0);
  }

  get inputBytes(): number {
    // A blocked client must not keep a permit. What it sends meanwhile has a limit of its own.
    return (this.isBusy ? 0 : this.#input.heldBytes) + this.#parsedBytes;
  }

  get #parsedBytes(): number {
    const nextBytes = this.#next instanceof Unit ? this.#next.heldBytes : 0;
    return this.#batch.heldBytes + nextBytes + this.#conversation.heldBytes;
  }

  protected isSilentSince(ms: number): boolean {
    return !this.#isBusy && this.#activeAtMs < ms;
  }

  override unblock(answer: Result): boolean {
    if (!this.isBlocked || this.#unblocked !== null) return false;
    this.#unblocked = answer;
    this.#batch.unblock();
    return true;
  }

  protected receive(bytes: Uint8Array): void {
    this.#activeAtMs = this.client.heardAtMs;
    this.#input.push(bytes);
  }

  onDrain(): void {
    this.#longReplyBytes = 0;
    this.#activeAtMs = this.clock.monotonicMs();
    this.#resumeBatch();
    this.proceed();
  }

  onMessage(push: Uint8Array): void {
    if (this.connection.bufferedBytes + push.length > UNREAD_MESSAGE_BYTES_MAX + this.#longReplyBytes) {
      this.#proxy.counts.closedSubscribers++;
      this.#proxy.options.logger.log('warn', 'subscriber-cut-off', {
        client: this.client.id,
        remote: this.connection.remote,
      });
      this.evict();
      return;
    }
    this.#write(this.client.protocol === 3 ? [push] : [ARRAY, push.subarray(1)]);
    this.#proxy.memory.update(this);
  }

  onRelayed(answer: Relayed): void {
    this.#conversation.onRelayed(answer);
  }

  onAnswered(unit: Unit, answer: Relayed): void {
    if (answer.status === RelayStatus.TIMED_OUT && this.#unblocked?.type === 'error')
      unit.reply = this.#encode(plainAnswer(this.#unblocked));
    this.#conversation.onAnswered(unit, answer);
  }

  onBatchDone(failure: Parameters<BatchOwner['onBatchDone']>[0]): void {
    if (failure !== null) this.#fail(failure.error, failure.units, failure.sent);
    this.#reply();
  }

  holdPieces(bytes: number): Uint8Array | null {
    this.#pieceBytes += bytes;
    this.#proxy.memory.update(this);
    return this.#proxy.memory.isFull ? this.#encode(NO_MEMORY) : null;
  }

  onProgress(): void {
    // From here on the batch may wait for its client to read.
    this.#returnCredit();
    this.#isStalled = true;
    this.#resumeBatch();
  }

  /** Sends the replies that are due, and lets the batch go on if there is room for more. */
  #resumeBatch(): void {
    if (!this.#isStalled || !this.isOpen) return;
    this.#sendReplies(this.#batch.takeAnswered());
    this.applyBackPressure();
    this.#proxy.memory.update(this);
    if (!this.#isStalled || this.hasUnread) return;
    this.#isStalled = false;
    this.#batch.send();
  }

  protected step(): boolean {
    if (this.isTaking) this.#collect();
    if (this.#batch.units.length > 0) this.#execute();
    else if (this.#next !== null && !(this.#next instanceof Unit) && this.isTaking)
      this.#executeOwn(this.#next);
    else {
      if (this.hasInputEnded || !this.isTaking) this.close();
      return false;
    }
    return true;
  }

  #collect(): void {
    const batch = this.#batch;
    this.#startedAtMs = this.#activeAtMs;
    while (!batch.isFull && this.isTaking) {
      const next = this.#next ?? this.#read();
      this.#next = next;
      if (next === null || (!(next instanceof Unit) && this.#conversation.mustWait(next))) return;
      const taken = next instanceof Unit ? next : this.#take(next);
      if (!(taken instanceof Unit)) batch.addAnswered(this.#answered(next as Parsed, taken));
      else if (!batch.add(taken)) {
        this.#next = taken;
        return;
      } else this.#conversation.onSending(taken);
      this.#next = null;
    }
  }

  #read(): Parsed | null {
    const parsed = this.#input.next(this.hasInputEnded ? 'ended' : 'open');
    if (parsed !== null || this.#input.heldBytes <= ALLOWANCE_BYTES) return parsed;
    return this.#proxy.memory.readers.refuses(this) ? this.#input.refusePart() : null;
  }

  #take(parsed: Parsed): Unit | Reply {
    const { command, bytes } = parsed;
    if (command.verb === 'quit' || (command.verb === 'invalid' && command.fatal)) this.stopTaking();
    const { isQueueing, heldBytes } = this.#conversation;
    const keptBytes = bytes.length + (isQueueing && command.verb !== 'discard' ? heldBytes : 0);
    if (keptBytes > ALLOWANCE_BYTES && this.#proxy.memory.readers.refuses(this))
      return this.#conversation.refuse(parsed, NO_MEMORY);
    return this.#conversation.take(parsed);
  }

  #answered(parsed: Parsed, reply: Reply | Uint8Array): Unit {
    const unit = new Unit([parsed]);
    this.#conversation.onOwnReply(parsed);
    unit.reply = reply instanceof Uint8Array ? reply : this.#encode(reply);
    return unit;
  }

  #execute(): void {
    if (this.#batch.relayed.length === 0) {
      this.#reply();
      return;
    }
    this.#isBusy = true;
    const bytes = this.#batch.writtenBytes;
    if (needsCredit(bytes)) this.#admit(bytes);
    else this.#sendBatch();
  }

  #admit(bytes: number): void {
    this.#proxy.writes.add({
      bytes,
      target: this.#batch.relayed[0].shardIn(this.engine.map) ?? 0,
      deadlineMs: this.#startedAtMs + this.timeoutMs,
      start: (release) => {
        this.#releaseCredit = release;
        if (this.isOpen) this.#sendBatch();
        else release();
      },
      refuse: (why) => {
        for (const unit of this.#batch.relayed) {
          unit.reply = this.#encode(plainAnswer(why));
          countError(this.#proxy.statistics.of(unit.last.found), 'overloaded');
        }
        this.#reply();
      },
    });
  }

  #sendBatch(): void {
    this.#batch.send();
    if (this.hasInputEnded && this.isBlocked) this.close();
  }

  /** Executes a command that must wait for all earlier ones, or gets the login that the command needs. */
  #executeOwn(parsed: Parsed): void {
    const finish = (reply: Reply | Uint8Array | null): void => {
      if (isUnavailable(reply)) this.stopTaking();
      if (reply !== null) {
        this.#next = null;
        this.#batch.addAnswered(this.#answered(parsed, reply));
      }
      this.#reply();
    };
    this.#isBusy = true;
    this.client.lastCommand = parsed.found?.name ?? this.client.lastCommand;
    if (this.#conversation.needsLogin(parsed))
      this.#own.confirm((refusal) => finish(refusal && this.#conversation.refuse(parsed, refusal)));
    else if (parsed.command.verb !== 'reset') this.#own.execute(parsed, finish);
    else {
      this.#own.reset();
      finish(this.#conversation.reset());
    }
  }

  #fail(error: Error, units: readonly Unit[], sent: number): void {
    const { code, message, mayHaveApplied } = failureOf(error);
    const why = (failure: FailureCode): Reply =>
      failureReply(failure, failure === 'unknown' ? `unknown outcome: ${message}` : message);
    const refusal =
      code === 'UNAUTHENTICATED'
        ? NO_AUTH
        : code === 'INVALID'
          ? errorReply(message)
          : why(code === 'OVERLOADED' ? 'overloaded' : code === 'INTERNAL' ? 'internal' : 'unavailable');
    if (mayHaveApplied || code !== 'INVALID') this.stopTaking();
    for (const [at, unit] of units.entries()) {
      const isUnknown = mayHaveApplied && at < sent && (unit.mayWrite || unit.mayPublish);
      const reply = isUnknown ? why('unknown') : refusal;
      unit.reply = this.#encode(reply);
      this.#conversation.onFailed(unit);
      if (reply.type === 'error' && reply.code !== undefined)
        countError(this.#proxy.statistics.of(unit.last.found), reply.code);
    }
  }

  /** Sends the remaining replies of the batch. */
  #reply(): void {
    const { units, relayed } = this.#batch;
    this.#isBusy = false;
    this.#returnCredit();
    if (relayed.length > 0 || !this.#conversation.isQueueing) this.#proxy.memory.readers.leave(this);
    this.#batch = new ProxyBatch(this);
    this.#unblocked = null;
    if (!this.isOpen) return;
    this.#sendReplies(units);
    this.client.tracker?.onAnswered();
    const hasWork =
      this.#next !== null || !this.client.parser.isEmpty || this.hasInputEnded || !this.isTaking;
    if (hasWork && !this.isRunning) this.proceedLater();
    else this.#proxy.memory.update(this);
  }

  #sendReplies(units: readonly Unit[]): void {
    const { statistics } = this.#proxy;
    this.#activeAtMs = this.clock.monotonicMs();
    const replies: Uint8Array[] = [];
    for (const unit of units) {
      assert(unit.reply !== null, 'a unit is answered before its turn');
      statistics.of(unit.last.found).durations.add(this.#activeAtMs - this.#startedAtMs);
      // Joining the pieces would hold the event loop, and double their memory.
      for (const piece of unit.takePieces()) {
        this.#longReplyBytes += piece.length;
        this.#write([...replies.splice(0), piece]);
      }
      replies.push(unit.reply);
      // The batch still refers to the unit.
      unit.reply = SENT;
    }
    if (replies.length > 0) this.#write(replies);
  }

  #write(parts: readonly Uint8Array[]): void {
    const bytes = joinInSlab(parts);
    this.#proxy.counts.bytesOut += bytes.length;
    this.connection.write(bytes);
  }

  #returnCredit(): void {
    this.#releaseCredit?.();
    this.#releaseCredit = null;
  }

  #encode(reply: Reply): Uint8Array {
    return styledReply(reply, this.client, 'unsafe');
  }

  protected endWaits(): void {
    if (!this.isBlocked) return;
    if (this.hasInputEnded) this.close();
    else this.#batch.unblock();
  }

  protected release(): void {
    this.#returnCredit();
    this.#batch.cancel();
    this.#isStalled = false;
    this.#input.abandon();
    this.#own.close();
  }

  protected forget(): void {
    this.#proxy.onClosed(this.client);
  }
}

function isUnavailable(reply: Reply | Uint8Array | null): boolean {
  return reply !== null && 'code' in reply && reply.code === 'unavailable';
}
