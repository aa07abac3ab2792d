/** The client side of BACKUP, for one node. It sends one request at a time, and checks every reply against its digest. */

import type { Address } from '../../base/address.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { isTransient } from '../../client/error_reason.ts';
import { type Attempt, Link } from '../../client/link.ts';
import type { ClientSeams } from '../../client/seams.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import type { Secrets } from '../../io/secrets.ts';
import type { Steps } from '../../io/steps.ts';
import {
  decodeAnswer,
  type Piece,
  pieceDigest,
  type TransferAnswer,
} from '../../wire/backup/table_transfer.ts';
import { begin } from '../waits.ts';

/** The reply timeout is long because BACKUP KEEP waits for a flush. */
const POLICY = { dialMs: 5000, replyMs: 60_000, errorCodes: 'optional' } as const;

export interface RemoteOptions extends ClientSeams {
  readonly from: Address;
  /** Further nodes that the user has named. */
  readonly others?: readonly Address[];
  readonly secrets: Pick<Secrets, 'sha256'>;
}

export function isRetryable(error: unknown): boolean {
  return error instanceof EnvelopeError && ['CONNECTION', 'CLOSED'].includes(error.code);
}

/** Whether a node has refused the user, the password or the rights. A message may list the reasons of several nodes. */
export function isLoginRefusal(error: unknown): boolean {
  return error instanceof EnvelopeError && /(^|: )(WRONGPASS|NOAUTH|NOPERM|DENIED) /.test(error.message);
}

interface Answer {
  readonly digest: string;
  readonly bytes: Uint8Array;
}

export class RemoteTables {
  readonly address: Address;
  /** The number of requests that have failed. */
  failures = 0;
  /** Nothing repairs a node's origin, so that one is not fetched from it again. */
  hasSentDamage = false;
  readonly #options: RemoteOptions;
  readonly #link: Link;

  constructor(options: RemoteOptions, replyMs: number = POLICY.replyMs) {
    this.address = options.from;
    this.#options = options;
    this.#link = new Link({ ...POLICY, replyMs, addresses: [options.from] }, options);
  }

  /** Sends the subcommand at once, so that several nodes can work in parallel. The steps wait for its answer. */
  ask<Value extends TransferAnswer>(...words: readonly (string | number)[]): Steps<Value> {
    return this.#decode(this.#send(words)) as Steps<Value>;
  }

  *read(piece: Piece, length: number): Steps<Uint8Array> {
    const { digest, bytes } = yield* this.#send(['READ', ...wordsOf(piece, length)]);
    if (bytes.length !== length || digest !== pieceDigest(this.#options.secrets, piece, bytes))
      throw damaged();
    return bytes;
  }

  /** The SHA-256 of these bytes of the node's table. */
  *hash(piece: Piece, length: number): Steps<string> {
    const { digest, bytes } = yield* this.#send(['HASH', ...wordsOf(piece, length)]);
    if (digest !== pieceDigest(this.#options.secrets, piece, bytes)) throw damaged();
    return fromUtf8(bytes);
  }

  close(): void {
    this.#link.close();
  }

  *#decode(answer: Steps<Answer>): Steps<TransferAnswer> {
    const { digest, bytes } = yield* answer;
    if (digest !== this.#options.secrets.sha256(bytes)) throw damaged();
    return decodeAnswer(bytes);
  }

  #send(words: readonly (string | number)[]): Steps<Answer> {
    const commands = [['BACKUP', ...words.map(String)]];
    return this.#receive(begin<Attempt>((done) => this.#link.attempt({ commands }, done)));
  }

  *#receive(attempting: Steps<Attempt>): Steps<Answer> {
    const attempt = yield* attempting;
    try {
      return answerOf(attempt);
    } catch (error) {
      this.failures++;
      // The next connection may have a renewed password.
      if (isLoginRefusal(error)) this.close();
      throw error;
    }
  }
}

function wordsOf({ shard, table, offset }: Piece, length: number): number[] {
  return shard === null ? [table, offset, length] : [table, offset, length, shard];
}

function answerOf(attempt: Attempt): Answer {
  if (!attempt.ok) throw attempt.error;
  const [reply] = attempt.replies;
  if (reply.type === 'error')
    throw new EnvelopeError(isTransient(reply.text) ? 'CONNECTION' : 'REPLY', reply.text);
  const [digest, bytes] = (reply.type === 'array' ? (reply.items ?? []) : []).map((item) =>
    item.type === 'bulk' ? item.value : null,
  );
  if (!digest || !bytes) throw damaged();
  return { digest: fromUtf8(digest), bytes };
}

function damaged(): Error {
  return new EnvelopeError('CONNECTION', 'an answer was damaged on its way');
}
