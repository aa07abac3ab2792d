/** The client side of STANDBY, for one node. It sends one request at a time, and repeats it after a passing failure. */

import { decode, encode } from '@msgpack/msgpack';
import { type Address, formatAddress } from '../../base/address.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { isTransient, messageOf } from '../../client/error_reason.ts';
import { type Attempt, Link } from '../../client/link.ts';
import type { ClientSeams } from '../../client/seams.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import type { Secrets } from '../../io/secrets.ts';
import type { Steps } from '../../io/steps.ts';
import { type AnswerTo, PROMOTION_REQUEST, type PromotionRequest } from '../../wire/backup/promotion.ts';
import { isRetryable } from '../cluster/remote_tables.ts';
import { begin } from '../waits.ts';

const PAUSE_MS = 50;
const DIAL_MS = 3000;

export interface LinkSeams extends ClientSeams {
  readonly secrets: Pick<Secrets, 'sha256'>;
}

export class PromotionLink {
  readonly name: string;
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
    const { clock, secrets } = this.#seams;
    const endMs = clock.monotonicMs() + forMs;
    const bytes = encode(PROMOTION_REQUEST.encode(request));
    const commands = [['STANDBY', secrets.sha256(bytes), bytes]];
    for (let attempts = 1; ; attempts++) {
      try {
        const attempt = yield* begin<Attempt>((done) => this.#link.attempt({ commands }, done));
        return this.#answerOf(attempt) as AnswerTo<Request>;
      } catch (error) {
        this.#link.close();
        const isLate = attempts >= this.#addresses.length && clock.monotonicMs() >= endMs;
        if (!isRetryable(error) || isLate) throw error;
      }
      yield (done) => clock.after(PAUSE_MS, () => done(null));
    }
  }

  close(): void {
    this.#link.close();
  }

  #answerOf(attempt: Attempt): unknown {
    const failure = (isPassing: boolean, why: string): Error =>
      new EnvelopeError(isPassing ? 'CONNECTION' : 'REPLY', `${formatAddress(this.#link.address)}: ${why}`);
    if (!attempt.ok) throw failure(isRetryable(attempt.error), attempt.error.message);
    const [reply] = attempt.replies;
    if (reply.type === 'error')
      throw failure(
        isTransient(reply.text) || reply.text.startsWith('LOADING '),
        reply.text.startsWith('ERR unknown command')
          ? 'this node runs an earlier version, which cannot retire: upgrade all nodes first'
          : messageOf(reply.text).replace(/^UNAVAILABLE /, ''),
      );
    const [digest, bytes] = (reply.type === 'array' ? (reply.items ?? []) : []).map((item) =>
      item.type === 'bulk' ? item.value : null,
    );
    if (!digest || !bytes || fromUtf8(digest) !== this.#seams.secrets.sha256(bytes))
      throw failure(true, 'an answer was damaged on its way');
    return decode(bytes);
  }
}
