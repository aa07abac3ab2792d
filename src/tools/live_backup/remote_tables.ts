/** The client side of BACKUP. It sends one request at a time, and checks every reply against its digest. */

import type { Address } from '../../base/address.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { isTransient } from '../../client/error_reason.ts';
import { type Attempt, Link } from '../../client/link.ts';
import type { ClientSeams } from '../../client/seams.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import { resultOf, type Steps } from '../../embedded/backup/steps.ts';
import { decodeOffer, type Offer, pieceDigest } from '../../embedded/backup/table_transfer.ts';
import type { Secrets } from '../../io/secrets.ts';

/** The reply timeout is long because BACKUP OPEN waits for a flush. */
const POLICY = { dialMs: 5000, replyMs: 60_000, errorCodes: 'optional' } as const;

export interface RemoteOptions extends ClientSeams {
  readonly from: Address;
  readonly secrets: Pick<Secrets, 'sha256'>;
}

export function isRetryable(error: unknown): boolean {
  return error instanceof EnvelopeError && ['CONNECTION', 'CLOSED'].includes(error.code);
}

export class RemoteTables {
  readonly #options: RemoteOptions;
  readonly #link: Link;

  constructor(options: RemoteOptions) {
    this.#options = options;
    this.#link = new Link({ ...POLICY, addresses: [options.from] }, options);
  }

  *open(): Steps<Offer> {
    const { digest, bytes } = yield* this.#ask('OPEN');
    if (digest !== this.#options.secrets.sha256(bytes)) throw damaged();
    return decodeOffer(bytes);
  }

  *read(table: number, offset: number, length: number): Steps<Uint8Array> {
    const { digest, bytes } = yield* this.#ask('READ', table, offset, length);
    if (bytes.length !== length || digest !== pieceDigest(this.#options.secrets, table, offset, bytes))
      throw damaged();
    return bytes;
  }

  /** Whether the node's table has the same bytes at this offset. */
  *has(table: number, offset: number, bytes: Uint8Array): Steps<boolean> {
    const expected = pieceDigest(this.#options.secrets, table, offset, bytes);
    return (yield* this.#ask('DIGEST', table, offset, bytes.length)).digest === expected;
  }

  close(): void {
    this.#link.close();
  }

  *#ask(...words: readonly (string | number)[]): Steps<{ digest: string; bytes: Uint8Array }> {
    const commands = [['BACKUP', ...words.map(String)]];
    const attempt = yield* resultOf<Attempt>(
      (done) => this.#link.attempt({ commands }, (value) => done({ ok: true, value })),
      () => {},
    );
    if (!attempt.ok) throw attempt.error;
    const [reply] = attempt.replies;
    if (reply.type === 'error') {
      const why = reply.text.includes("unknown command 'BACKUP'")
        ? 'the node is too old to be backed up while it runs: upgrade it'
        : reply.text;
      throw new EnvelopeError(isTransient(why) ? 'CONNECTION' : 'REPLY', why);
    }
    const [digest, bytes] = (reply.type === 'array' ? (reply.items ?? []) : []).map((item) =>
      item.type === 'bulk' ? item.value : null,
    );
    if (!digest || !bytes) throw damaged();
    return { digest: fromUtf8(digest), bytes };
  }
}

function damaged(): Error {
  return new EnvelopeError('CONNECTION', 'an answer was damaged on its way');
}
