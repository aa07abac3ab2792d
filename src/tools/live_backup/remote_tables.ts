/** The client's side of BACKUP: one connection, one question at a time, every answer checked against its digest. */

import type { Address } from '../../base/address.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { CommandConnection } from '../../client/command_connection.ts';
import type { ClientReply } from '../../client/reply_reader.ts';
import type { ClientSeams } from '../../client/seams.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import { resultOf, type Steps } from '../../embedded/backup/steps.ts';
import { decodeOffer, type Offer, pieceDigest } from '../../embedded/backup/table_transfer.ts';
import type { Secrets } from '../../io/secrets.ts';

const DIAL_MS = 5000;
/** OPEN waits for a flush. */
const ANSWER_MS = 60_000;

export interface RemoteOptions extends ClientSeams {
  readonly from: Address;
  readonly secrets: Pick<Secrets, 'sha256'>;
}

/** Another attempt may succeed. */
export function isPassing(error: unknown): boolean {
  return error instanceof EnvelopeError && ['CONNECTION', 'CLOSED'].includes(error.code);
}

export class RemoteTables {
  readonly #options: RemoteOptions;
  #connection: CommandConnection | null = null;

  constructor(options: RemoteOptions) {
    this.#options = options;
  }

  *open(): Steps<Offer> {
    yield (done) => {
      this.#connection = new CommandConnection(this.#options, this.#options.from, DIAL_MS, done);
    };
    this.#connection?.ask(['ERRORS', 'CODES'], () => {});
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

  /** Whether the node has these bytes at that place. */
  *has(table: number, offset: number, bytes: Uint8Array): Steps<boolean> {
    const expected = pieceDigest(this.#options.secrets, table, offset, bytes);
    return (yield* this.#ask('DIGEST', table, offset, bytes.length)).digest === expected;
  }

  close(): void {
    this.#connection?.close();
  }

  *#ask(...words: readonly (string | number)[]): Steps<{ digest: string; bytes: Uint8Array }> {
    const { clock } = this.#options;
    const reply = yield* resultOf<ClientReply>(
      (done) => {
        const patience = clock.after(ANSWER_MS, () =>
          this.#connection?.close(`${ANSWER_MS / 1000} s have passed`),
        );
        this.#connection?.ask(['BACKUP', ...words.map(String)], (outcome) => {
          patience.cancel();
          done(outcome);
        });
      },
      () => {},
    );
    if (reply.type === 'error') {
      const why = reply.text.includes("unknown command 'BACKUP'")
        ? 'the node is too old to be backed up while it runs: upgrade it'
        : reply.text;
      throw new EnvelopeError(/^(UNAVAILABLE|UNKNOWN|OVERLOADED) /.test(why) ? 'CONNECTION' : 'REPLY', why);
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
