/**
 * Carries the calls of the driver's engine over RESP, in a session of the `SESSION` command. It is for `OnceClient`, whose replies
 * are those of RESP2. The engine dials, repeats and replaces sessions as for any driver; this only translates.
 */

import { type Address, formatAddress } from '../base/address.ts';
import { ErrorCode } from '../wire/envelopedb_pb.ts';
import { CommandConnection, type CommandParts } from './command_connection.ts';
import type { Channel, ChannelFailure, ChannelOwner, Receiver } from './driver/engine/channel.ts';
import type { AnswerBody, SentRequest } from './driver/engine/requests.ts';
import { TICK_MS } from './driver/engine/seams.ts';
import { isDenied, isTransient, reasonOf } from './error_reason.ts';
import type { ClientReply } from './reply_reader.ts';
import type { ClientSeams } from './seams.ts';

/** For connecting, and for each reply. A hung node does not close its connections. */
const SILENCE_MS_MAX = 5000;

export class SessionChannel implements Channel {
  readonly nodeId: number;
  readonly isSuspect = false;
  readonly #name: string;
  readonly #clock: ClientSeams['clock'];
  readonly #owner: ChannelOwner;
  readonly #connection: CommandConnection;
  readonly #receivers = new Map<number, Receiver>();
  #state: 'dialling' | 'greeting' | 'open' | 'closed' = 'dialling';
  #lastId = 0;
  #silentMs = 0;

  /** @param nodeId Any number that tells this address from the others. */
  constructor(address: Address, nodeId: number, seams: ClientSeams, owner: ChannelOwner) {
    this.nodeId = nodeId;
    this.#name = formatAddress(address);
    this.#clock = seams.clock;
    this.#owner = owner;
    this.#connection = new CommandConnection(seams, address, SILENCE_MS_MAX, (error) => {
      if (error === null) this.#greet();
      else if (isDenied(error.message))
        this.close({ code: 'DENIED', message: error.message, isRefusal: true });
      else this.#drop(error.message);
    });
  }

  nextId(): number {
    return ++this.#lastId;
  }

  send({ id, once, body }: SentRequest, receiver: Receiver): null {
    const answer = (response: AnswerBody): void => {
      this.#receivers.get(id)?.onResponse(response);
      // The node may be cut off. Its next connection is the youngest, and so the last choice.
      if (response.case === 'error' && response.value.retryable) this.#drop(response.value.message);
    };
    this.#receivers.set(id, receiver);
    this.#silentMs = 0;
    if (once?.session === 0n)
      this.#clock.later(() => answer(errorOf(ErrorCode.NO_SESSION, 'no session is open')));
    else
      this.#connection.ask(
        wordsOf(body, once),
        (outcome) => outcome.ok && answer(answerOf(outcome.value, once)),
      );
    return null;
  }

  release(id: number): void {
    this.#receivers.delete(id);
  }

  /** RESP cannot take a command back, and later replies would wait for its own. */
  cancel(id: number): void {
    this.release(id);
    this.#drop('a command was given up');
  }

  credit(): void {}

  onTick(): void {
    if (this.#state === 'greeting' || this.#receivers.size > 0) this.#silentMs += TICK_MS;
    if (this.#silentMs > SILENCE_MS_MAX) this.#drop(`${this.#name}: no answer within ${SILENCE_MS_MAX} ms`);
  }

  close(failure: ChannelFailure): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#connection.close();
    this.#owner.onClosed(failure);
    for (const receiver of this.#receivers.values()) receiver.onConnectionLost(failure);
    this.#receivers.clear();
  }

  /** The user need not have the right to ERRORS. A node that has no room for the connection says so in its place. */
  #greet(): void {
    this.#state = 'greeting';
    this.#connection.onEnded = (why) => this.#drop(`${this.#name}: ${why}`);
    this.#connection.ask(['ERRORS', 'CODES'], (outcome) => {
      if (!outcome.ok) return;
      if (outcome.value.type === 'error' && isTransient(outcome.value.text)) this.#drop(outcome.value.text);
      else {
        this.#state = 'open';
        this.#owner.onWelcome({ nodeId: this.nodeId, identity: 0n });
      }
    });
  }

  #drop(message: string): void {
    this.close({ code: 'CONNECTION', message, isRefusal: false });
  }
}

function wordsOf(body: SentRequest['body'], once: SentRequest['once']): CommandParts {
  if (body.case === 'openSession') return ['SESSION', 'OPEN', 'PX', String(body.value.idleMs)];
  if (body.case === 'closeSession') return ['SESSION', 'CLOSE', String(body.value.session)];
  return ['SESSION', 'DO', String(once?.session), String(once?.number), ...(body.value as CommandParts)];
}

/** @param once Undefined if the command opens or closes a session. */
function answerOf(reply: ClientReply, once: SentRequest['once']): AnswerBody {
  const text = reply.type === 'error' ? reply.text : '';
  const isInDoubt = once?.repeated === true;
  // A denial is final only if no earlier attempt may have been executed.
  if (isTransient(text) || (isInDoubt && isDenied(text))) {
    const mayHaveApplied = once !== undefined && reasonOf(text) === 'unknown-outcome';
    return errorOf(ErrorCode.UNAVAILABLE, text, { retryable: true, mayHaveApplied });
  }
  if (once === undefined) {
    // A session that has expired is as good as closed.
    if (reply.type === 'error' && !/^ERR session \d+ is not open/.test(text))
      return errorOf(ErrorCode.INVALID, text);
    return {
      case: 'result',
      value: { number: reply.type === 'integer' ? BigInt(reply.value) : 0n },
    } as AnswerBody;
  }
  if (!text.startsWith(`ERR session ${once.session} is not open`)) return { case: 'respReply', value: reply };
  const message = `session ${once.session} has expired before the write was answered: ${text}`;
  return errorOf(ErrorCode.NO_SESSION, message, { mayHaveApplied: isInDoubt });
}

function errorOf(
  code: ErrorCode,
  message: string,
  { retryable = false, mayHaveApplied = false } = {},
): AnswerBody {
  return {
    case: 'error',
    value: { $typeName: 'envelopedb.v1.Error', code, message, retryable, mayHaveApplied },
  };
}
