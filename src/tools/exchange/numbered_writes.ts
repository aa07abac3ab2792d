/** Sends writes under rising numbers of one session, so that the link may repeat each. One is in flight at a time. */

import { ClientError } from '../../client/client_error.ts';
import type { CommandParts } from '../../client/command_connection.ts';
import { firstError } from '../../client/link.ts';
import type { ClientReply } from '../../client/reply_reader.ts';
import type { Steps } from '../../io/steps.ts';
import { integerOf } from '../../protocol/kind_exchange.ts';
import { type BucketLink, requireSuccess } from './bucket_link.ts';

const EXPIRED = /^ERR session \d+ is not open/;
const DENIED = /^(NOAUTH|NOPERM) /;
const FAILED = /^(INTERNAL|CORRUPTION) /;
const REFUSAL_PREFIX = /^(ERR |EXECABORT command \d+ of the transaction failed: (ERR )?)/;

export interface NumberedWrite {
  readonly words: CommandParts;
  /** By default the link's. */
  readonly bucket?: string;
  /** Commands around it in the same pipeline, such as those that an EXEC executes. */
  readonly before?: readonly CommandParts[];
  readonly after?: readonly CommandParts[];
}

/** The error reply without its code, and without the place of the command in a batch. */
export function reasonIn(refusal: string): string {
  return refusal.replace(REFUSAL_PREFIX, '');
}

export class NumberedWrites {
  /** The last write was sent, but neither acknowledged nor refused. */
  isInDoubt = false;
  readonly #link: BucketLink;
  #session: string | null = null;
  #number = 0;

  constructor(link: BucketLink) {
    this.#link = link;
  }

  /** @returns the reply, or the text of the error if the write is certainly not applied. @throws ClientError */
  *send(write: NumberedWrite): Steps<ClientReply | string> {
    const reply = yield* this.#send(write);
    if (typeof reply !== 'string' || !EXPIRED.test(reply)) return reply;
    this.#session = null;
    return yield* this.#send(write);
  }

  /** A later write opens another session. */
  *close(): Steps<void> {
    const session = this.#session;
    this.#session = null;
    if (session !== null) yield* this.#link.notify(['SESSION', 'CLOSE', session]);
  }

  *#send({ words, bucket, before = [], after = [] }: NumberedWrite): Steps<ClientReply | string> {
    const link = this.#link;
    this.#session ??= String(
      integerOf(requireSuccess(yield* link.exchange({ commands: [['SESSION', 'OPEN']], bucket }))[0]),
    );
    const numbered = ['SESSION', 'DO', this.#session, String(++this.#number)] as CommandParts;
    let isInDoubt = false;
    this.isInDoubt = true;
    try {
      const commands = [...before, numbered.concat(words), ...after];
      const replies = yield* link.exchange({ commands, bucket }, () => {
        isInDoubt = true;
      });
      const text = firstError(replies.slice(0, before.length + 1)) ?? '';
      // If an earlier attempt may have been applied, a denial or an expired session leaves the outcome unknown.
      isInDoubt = FAILED.test(text) || (isInDoubt && (DENIED.test(text) || EXPIRED.test(text)));
      if (isInDoubt) throw new ClientError('REPLY', text);
      return text === '' ? replies[before.length] : text;
    } finally {
      this.isInDoubt = isInDoubt;
    }
  }
}
