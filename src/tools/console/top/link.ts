/** The commands that `top` sends to one node. They run one at a time, and none is sent twice. */
import { type Address, formatAddress } from '../../../base/address.ts';
import { ClientError } from '../../../client/client_error.ts';
import type { CommandParts } from '../../../client/command_connection.ts';
import { type Attempt, Link } from '../../../client/link.ts';
import type { ClientReply } from '../../../client/reply_reader.ts';
import { type AccessOptions, seamsFor } from '../../../client/seams.ts';

const POLICY = { dialMs: 5000, replyMs: 15_000, errorCodes: 'off' } as const;

export class CommandQueue {
  readonly name: string;
  readonly #link: Link;
  /** Each command waits for the previous one, so that none runs in another's bucket. */
  #last: Promise<unknown> = Promise.resolve();
  /** Counts calls of `close`. Commands that were queued before a close are dropped. */
  #epoch = 0;

  constructor(address: Address, access: AccessOptions) {
    this.name = formatAddress(address);
    this.#link = new Link({ ...POLICY, addresses: [address] }, seamsFor(access));
  }

  /** @param bucket Omit it for a command that works in any bucket. */
  ask(parts: CommandParts, bucket?: string): Promise<ClientReply> {
    const epoch = this.#epoch;
    const send = (): Promise<ClientReply> => this.#send(parts, bucket, epoch);
    const reply = this.#last.then(send).catch((error: unknown) => {
      if (error instanceof ClientError && error.code === 'CLOSED') return send();
      throw error;
    });
    this.#last = reply.catch(() => {});
    return reply;
  }

  /** Fails all pending commands. The next command reconnects. */
  close(): void {
    this.#epoch++;
    this.#link.close();
  }

  async #send(parts: CommandParts, bucket: string | undefined, epoch: number): Promise<ClientReply> {
    if (epoch !== this.#epoch) throw new ClientError('CONNECTION', `not sent: ${this.name} does not answer`);
    const attempt = await new Promise<Attempt>((done) =>
      this.#link.attempt({ commands: [parts], bucket }, done),
    );
    if (!attempt.ok) {
      const { stage, error, isTimeout } = attempt;
      if (isTimeout) this.close();
      throw stage === 'dial' || error.code === 'REPLY'
        ? error
        : new ClientError(error.code, `no answer from ${this.name}`);
    }
    const [reply] = attempt.replies;
    if (reply.type === 'error') throw new ClientError('REPLY', reply.text);
    return reply;
  }
}
