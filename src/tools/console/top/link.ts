/** A connection that opens on demand and gives each command a deadline. It never repeats a command that was sent. */
import { type Address, formatAddress } from '../../../base/address.ts';
import { Client, ClientError } from '../../../client/client.ts';
import type { CommandParts } from '../../../client/command_connection.ts';
import type { ClientReply } from '../../../client/reply_reader.ts';
import type { AccessOptions } from '../../../client/seams.ts';

/** @throws ClientError for an error reply too. */
export type Ask = (...parts: CommandParts) => Promise<ClientReply>;

const TIMEOUT_MS = 15_000;

export class Link {
  readonly address: Address;
  readonly #access: AccessOptions;
  #client: Client | null = null;
  #bucket = 'default';
  /** Commands take turns, so that none runs in the bucket of another. */
  #last: Promise<unknown> = Promise.resolve();
  /** Counts closes. A command that waited through one is not sent late. */
  #epoch = 0;

  constructor(address: Address, access: AccessOptions) {
    this.address = address;
    this.#access = access;
  }

  /** @param bucket Left out for a command that does not depend on it. */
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

  /** Fails the commands under way. The next one connects again. */
  close(): void {
    this.#epoch++;
    this.#client?.close();
    this.#client = null;
  }

  async #send(parts: CommandParts, bucket: string | undefined, epoch: number): Promise<ClientReply> {
    if (this.#client === null && epoch === this.#epoch) {
      const client = await Client.connect(this.address, this.#access);
      if (epoch === this.#epoch) this.#client = client;
      else client.close();
      this.#bucket = 'default';
    }
    const client = this.#client;
    const name = formatAddress(this.address);
    if (client === null || epoch !== this.#epoch)
      throw new ClientError('CONNECTION', `not sent: ${name} does not answer`);
    const deadline = setTimeout(() => this.close(), TIMEOUT_MS);
    try {
      if (bucket !== undefined && bucket !== this.#bucket) {
        await client.use(bucket);
        this.#bucket = bucket;
      }
      const reply = await client.command(...parts);
      if (reply.type === 'error') throw new ClientError('REPLY', reply.text);
      return reply;
    } catch (error) {
      if (!(error instanceof ClientError) || error.code === 'REPLY') throw error;
      this.#client = null;
      throw new ClientError(error.code, `no answer from ${name}`);
    } finally {
      clearTimeout(deadline);
    }
  }
}
