/**
 * A connection to one bucket that survives elections and nodes that fail or hang: it repeats a pipeline at one
 * node after the other until all of it is answered. Callers send only reads and numbered writes of a session.
 *
 * `OnceClient` retries in the same way, but it cannot read or choose a bucket.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { type Address, formatAddress } from '../../base/address.ts';
import { ClientError } from '../../client/client_error.ts';
import { CommandConnection, type CommandParts } from '../../client/command_connection.ts';
import { TRANSIENT } from '../../client/once_writer.ts';
import type { ClientReply } from '../../client/reply_reader.ts';
import { type AccessOptions, seamsFor } from '../../client/seams.ts';

export interface LinkOptions {
  /** Nodes of one cluster, tried in turn. */
  readonly addresses: readonly Address[];
  readonly bucket: string;
  readonly access: AccessOptions;
  /** For one pipeline, with all its attempts. */
  readonly timeoutMs: number;
}

const PAUSE_MS = 100;
/** An attempt gets this share of the timeout, so that a node that hangs leaves time for the others. */
const ATTEMPT_SHARE = 1 / 4;
const RETRIED = ['UNAVAILABLE ', 'OVERLOADED ', 'UNKNOWN ', ...TRANSIENT];

export class BucketLink {
  readonly #options: LinkOptions;
  #connection: CommandConnection | null = null;
  #failures = 0;
  #hasConnected = false;

  constructor(options: LinkOptions) {
    this.#options = options;
  }

  /**
   * @param commands At least one.
   * @param onDoubt Called when an attempt has failed but may take effect all the same.
   * @throws ClientError `CONNECTION` when the time is up, `REPLY` when the login or the bucket is refused.
   */
  async send(commands: readonly CommandParts[], onDoubt?: () => void): Promise<ClientReply[]> {
    const { addresses, timeoutMs } = this.#options;
    const deadlineMs = performance.now() + timeoutMs;
    for (;;) {
      const address = addresses[this.#failures % addresses.length];
      let isSent = false;
      try {
        const connection = this.#connection ?? (await this.#connect(address));
        isSent = true;
        const replies = await this.#attempt(connection, commands);
        requireSuccess(replies.filter((reply) => reply.type === 'error' && isRetried(reply.text)));
        return replies;
      } catch (error) {
        this.close();
        if (!(error instanceof ClientError)) throw error;
        const { code, message } = error;
        if (code === 'REPLY' && !isRetried(message)) throw error;
        if (isSent && (code === 'CONNECTION' || message.startsWith('UNKNOWN '))) onDoubt?.();
        this.#failures++;
        // A mistyped address fails at once.
        if (code === 'CONNECTION' && !this.#hasConnected && this.#failures >= addresses.length) throw error;
        if (performance.now() >= deadlineMs) {
          throw new ClientError(
            'CONNECTION',
            `gave up on ${formatAddress(address)} after ${timeoutMs / 1000} s: ${message}`,
          );
        }
      }
      await pause(PAUSE_MS);
    }
  }

  /** As `send`, but throws the first error reply. */
  async ask(commands: readonly CommandParts[]): Promise<ClientReply[]> {
    return requireSuccess(await this.send(commands));
  }

  /** Tries once, if there is a connection, and ignores the outcome. */
  async notify(command: CommandParts): Promise<void> {
    if (this.#connection !== null) await this.#attempt(this.#connection, [command]).catch(() => {});
  }

  close(): void {
    this.#connection?.close();
    this.#connection = null;
  }

  async #connect(address: Address): Promise<CommandConnection> {
    const { access, bucket, timeoutMs } = this.#options;
    const connection = await new Promise<CommandConnection>((resolve, reject) => {
      const opened: CommandConnection = new CommandConnection(
        seamsFor(access),
        address,
        timeoutMs * ATTEMPT_SHARE,
        (error) => (error === null ? resolve(opened) : reject(error)),
      );
    });
    this.#connection = connection;
    this.#hasConnected = true;
    requireSuccess(await this.#attempt(connection, [['ERRORS', 'CODES']]));
    // A user of that bucket alone need not have the right to USE.
    if (bucket !== 'default') requireSuccess(await this.#attempt(connection, [['USE', bucket]]));
    return connection;
  }

  #attempt(connection: CommandConnection, commands: readonly CommandParts[]): Promise<ClientReply[]> {
    return new Promise((resolve, reject) => {
      const giveUp = (): void => reject(new ClientError('CONNECTION', 'the node does not answer'));
      const timer = setTimeout(giveUp, this.#options.timeoutMs * ATTEMPT_SHARE);
      const replies: ClientReply[] = [];
      for (const parts of commands) {
        connection.ask(parts, (outcome) => {
          if (outcome.ok && replies.push(outcome.value) < commands.length) return;
          clearTimeout(timer);
          if (outcome.ok) resolve(replies);
          else reject(outcome.error);
        });
      }
    });
  }
}

function isRetried(message: string): boolean {
  return RETRIED.some((start) => message.startsWith(start));
}

export function requireSuccess(replies: ClientReply[]): ClientReply[] {
  for (const reply of replies) if (reply.type === 'error') throw new ClientError('REPLY', reply.text);
  return replies;
}
