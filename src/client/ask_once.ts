/** Sends one command on a connection of its own, after the login of the seams. */
import type { Address } from '../base/address.ts';
import { fromUtf8 } from '../codec/bytes.ts';
import { isTransient } from './error_reason.ts';
import { Link } from './link.ts';
import type { ClientSeams } from './seams.ts';

export interface OnlyReply {
  /** `answered` is for a bulk string. A retry may help after `failed`, but not after `denied`. */
  readonly type: 'answered' | 'denied' | 'failed';
  readonly text: string;
}

const POLICY = { dialMs: 3000, replyMs: 10_000, errorCodes: 'off' } as const;

/** Calls `done` once, and never before it returns. */
export function askOnce(
  seams: ClientSeams,
  address: Address,
  words: readonly string[],
  done: (reply: OnlyReply) => void,
): void {
  const onError = (text: string): void => done({ type: isTransient(text) ? 'failed' : 'denied', text });
  const link = new Link({ ...POLICY, addresses: [address] }, seams);
  link.attempt({ commands: [words] }, (attempt) => {
    link.close();
    if (!attempt.ok && attempt.error.code === 'REPLY') return onError(attempt.error.message);
    if (!attempt.ok) return done({ type: 'failed', text: attempt.error.message });
    const [reply] = attempt.replies;
    if (reply.type === 'error') onError(reply.text);
    else if (reply.type === 'bulk' && reply.value !== null)
      done({ type: 'answered', text: fromUtf8(reply.value) });
    else done({ type: 'denied', text: `the reply is of type ${reply.type}` });
  });
}
