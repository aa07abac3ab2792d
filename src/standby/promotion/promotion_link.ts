/** The client side of STANDBY, for one node. It sends one request at a time, and repeats it after a passing failure. */

import { decode, encode } from '@msgpack/msgpack';
import { isRetryable } from '../../backup/cluster/remote_tables.ts';
import { begin } from '../../backup/waits.ts';
import { type Address, formatAddress } from '../../base/address.ts';
import { EnvelopeError } from '../../base/errors.ts';
import type { CommandParts } from '../../client/command_connection.ts';
import { isTransient, messageOf } from '../../client/error_reason.ts';
import { type Attempt, Link, type Pipeline } from '../../client/link.ts';
import type { ClientReply } from '../../client/reply_reader.ts';
import type { ClientSeams } from '../../client/seams.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import type { Secrets } from '../../io/secrets.ts';
import type { Steps } from '../../io/steps.ts';
import { type AnswerTo, PROMOTION_REQUEST, type PromotionRequest } from '../../wire/backup/promotion.ts';

const PAUSE_MS = 50;
const DIAL_MS = 3000;
const TLS_FAILURE = /certificate|\b(TLS|SSL)\b|altnames/;

export interface LinkSeams extends ClientSeams {
  readonly secrets: Pick<Secrets, 'sha256'>;
}

export class PromotionLink {
  readonly name: string;
  /** Whether any node has been there, even if it has refused the request, the login or the handshake. */
  hasMetNode = false;
  readonly #addresses: readonly Address[];
  readonly #seams: LinkSeams;
  readonly #link: Link;

  /** @param addresses Any of them will do. */
  constructor(addresses: readonly Address[], seams: LinkSeams, replyMs: number) {
    this.name = addresses.map(formatAddress).join();
    this.#addresses = addresses;
    this.#seams = seams;
    const dialMs = Math.min(DIAL_MS, replyMs);
    this.#link = new Link({ addresses, dialMs, replyMs, errorCodes: 'optional' }, seams);
  }

  /**
   * @param forMs How long it repeats the request. It tries each address once in any case.
   * @throws EnvelopeError `CONNECTION` if a later call may succeed; `REPLY`
   */
  *ask<Request extends PromotionRequest>(request: Request, forMs: number): Steps<AnswerTo<Request>> {
    const bytes = encode(PROMOTION_REQUEST.encode(request));
    const commands = [['STANDBY', this.#seams.secrets.sha256(bytes), bytes]];
    return (yield* this.#send({ commands }, forMs, (reply) => this.#answerIn(reply))) as AnswerTo<Request>;
  }

  /** Like `ask`, for an ordinary command that only reads. */
  *read(command: CommandParts, bucket: string, forMs: number): Steps<ClientReply> {
    return yield* this.#send({ commands: [command], bucket }, forMs, (reply) => reply);
  }

  close(): void {
    this.#link.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  *#send<Value>(pipeline: Pipeline, forMs: number, take: (reply: ClientReply) => Value): Steps<Value> {
    const { clock } = this.#seams;
    const endMs = clock.monotonicMs() + forMs;
    for (let attempts = 1; ; attempts++) {
      try {
        const attempt = yield* begin<Attempt>((done) => this.#link.attempt(pipeline, done));
        return take(this.#replyIn(attempt));
      } catch (error) {
        this.#link.close();
        const isLate = attempts >= this.#addresses.length && clock.monotonicMs() >= endMs;
        if (!isRetryable(error) || isLate) throw error;
      }
      yield (done) => clock.after(PAUSE_MS, () => done(null));
    }
  }

  #replyIn(attempt: Attempt): ClientReply {
    this.hasMetNode ||= attempt.ok || !isRetryable(attempt.error) || TLS_FAILURE.test(attempt.error.message);
    if (!attempt.ok)
      throw this.#failure(isRetryable(attempt.error) ? 'CONNECTION' : 'REPLY', attempt.error.message);
    const [reply] = attempt.replies;
    if (reply.type !== 'error') return reply;
    const { text } = reply;
    if (text.startsWith('ERR unknown command'))
      throw this.#failure('REPLY', 'this node runs an earlier version: upgrade all nodes first');
    const isPassing = isTransient(text) || text.startsWith('LOADING ');
    throw this.#failure(isPassing ? 'CONNECTION' : 'REPLY', messageOf(text).replace(/^UNAVAILABLE /, ''));
  }

  #answerIn(reply: ClientReply): unknown {
    const [digest, bytes] = itemsIn(reply).map(bytesIn);
    if (!digest || !bytes || fromUtf8(digest) !== this.#seams.secrets.sha256(bytes))
      throw this.#failure('CONNECTION', 'an answer was damaged on its way');
    return decode(bytes);
  }

  #failure(code: 'CONNECTION' | 'REPLY', why: string): Error {
    return new EnvelopeError(code, `${formatAddress(this.#link.address)}: ${why}`);
  }
}

export function itemsIn(reply: ClientReply | undefined): readonly ClientReply[] {
  return (reply?.type === 'array' && reply.items) || [];
}

export function bytesIn(reply: ClientReply | undefined): Uint8Array | null {
  return reply?.type === 'bulk' ? reply.value : null;
}
