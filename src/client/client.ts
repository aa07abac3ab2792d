/**
 * A small client for Node programs and tests. It has one connection, and replies arrive in order.
 *
 * It never retries. When the connection breaks, unanswered commands are rejected with `ClientError` code `CONNECTION`, and
 * writes among them may or may not have taken effect. Later commands are rejected with code `CLOSED`: they were not sent and
 * are safe to retry.
 */
import type { Address } from '../base/address.ts';
import { ClientError } from './client_error.ts';
import { CommandConnection } from './command_connection.ts';
import type { ClientReply } from './reply_reader.ts';
import { type AccessOptions, seamsFor } from './seams.ts';

export { ClientError };

/** The consistency level of a read, as in `READ` and `CONSISTENCY`. See docs/commands.md. */
export type ReadChoice =
  { readonly consistency: 'linearizable' | 'lease' } | ({ readonly consistency: 'stale' } & StaleChoice);

export interface StaleChoice {
  /** The read sees every write acknowledged at least this long ago. The server's default is 10 s. */
  readonly maxAgeMs?: number;
  /** The read sees every write up to this revision. */
  readonly minRevision?: number;
}

export interface ConnectOptions extends AccessOptions {
  readonly timeoutMs?: number;
}

export class Client {
  readonly #connection: CommandConnection;

  private constructor(connection: CommandConnection) {
    this.#connection = connection;
  }

  /**
   * @param options A number means `timeoutMs`.
   * @throws ClientError `CONNECTION` if the node does not answer within `timeoutMs`, `REPLY` if the login is refused.
   */
  static connect(address: Address, options: number | ConnectOptions = {}): Promise<Client> {
    const { timeoutMs = 5000, ...access } = typeof options === 'number' ? { timeoutMs: options } : options;
    return new Promise((resolve, reject) => {
      const connection = new CommandConnection(seamsFor(access), address, timeoutMs, (error) => {
        if (error === null) resolve(new Client(connection));
        else reject(error);
      });
    });
  }

  /**
   * Sends one command as a RESP array, so that keys and values may hold any bytes. Error replies are returned, not thrown.
   * @throws ClientError `CONNECTION` or `CLOSED`
   */
  command(...parts: readonly (string | Uint8Array)[]): Promise<ClientReply> {
    return new Promise((resolve, reject) => {
      this.#connection.ask(parts, (outcome) => {
        if (outcome.ok) resolve(outcome.value);
        else reject(outcome.error);
      });
    });
  }

  /** @throws ClientError `REPLY` with the server's message. */
  async set(key: string | Uint8Array, value: string | Uint8Array): Promise<void> {
    await this.#ask('SET', key, value);
  }

  /**
   * Returns null if the key does not exist. The caller owns the bytes.
   * @param choice Defaults to the connection's level; see `setConsistency`.
   */
  async get(key: string | Uint8Array, choice?: ReadChoice): Promise<Uint8Array | null> {
    const read = choice === undefined ? [] : ['READ', ...wordsOf(choice)];
    const reply = await this.#ask(...read, 'GET', key);
    if (reply.type !== 'bulk') throw new ClientError('REPLY', `GET was answered with a ${reply.type} reply`);
    return reply.value;
  }

  /**
   * A stale read that also returns the revision it saw. Pass that revision, or a write's, as `minRevision` of a later read
   * on any node, and that read will see nothing older.
   */
  async getStale(
    key: string | Uint8Array,
    choice: StaleChoice = {},
  ): Promise<{ revision: number; value: Uint8Array | null }> {
    const reply = await this.#ask('READ', ...wordsOf({ consistency: 'stale', ...choice }), 'REV', 'GET', key);
    const [revision, value] = reply.type === 'array' ? (reply.items ?? []) : [];
    if (revision?.type !== 'integer' || value?.type !== 'bulk') {
      throw new ClientError('REPLY', `READ was answered with a ${reply.type} reply`);
    }
    return { revision: revision.value, value: value.value };
  }

  /** Sets the default consistency level for this connection's reads. */
  async setConsistency(choice: ReadChoice): Promise<void> {
    await this.#ask('CONSISTENCY', ...wordsOf(choice));
  }

  /** The value with the revision that wrote it; null when there is no such key. */
  async getRevision(key: string | Uint8Array): Promise<{ revision: number; value: Uint8Array } | null> {
    const reply = await this.#ask('GETREV', key);
    if (reply.type === 'array' && reply.items === null) return null;
    const [revision, value] = reply.type === 'array' ? (reply.items ?? []) : [];
    if (revision?.type !== 'integer' || value?.type !== 'bulk' || value.value === null) {
      throw new ClientError('REPLY', `GETREV was answered with a ${reply.type} reply`);
    }
    return { revision: revision.value, value: value.value };
  }

  /**
   * Writes only if the key still has this revision. Revision 0 means that the key must not exist.
   * @returns the new revision, or null if the condition failed.
   */
  async setIfRevision(
    key: string | Uint8Array,
    value: string | Uint8Array,
    revision: number,
  ): Promise<number | null> {
    const reply = await this.#ask('SET', key, value, 'IFREV', String(revision), 'REV');
    return reply.type === 'integer' ? reply.value : null;
  }

  /** Returns whether the key existed. */
  async delete(key: string | Uint8Array): Promise<boolean> {
    const reply = await this.#ask('DEL', key);
    return reply.type === 'integer' && reply.value > 0;
  }

  /** Later commands of this connection read and write this bucket. */
  async use(bucket: string): Promise<void> {
    await this.#ask('USE', bucket);
  }

  close(): void {
    this.#connection.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async #ask(...parts: readonly (string | Uint8Array)[]): Promise<ClientReply> {
    const reply = await this.command(...parts);
    if (reply.type === 'error') throw new ClientError('REPLY', reply.text);
    return reply;
  }
}

function wordsOf(choice: ReadChoice): string[] {
  const words: string[] = [choice.consistency];
  if (choice.consistency !== 'stale') return words;
  if (choice.maxAgeMs !== undefined) words.push('MAXAGE', String(choice.maxAgeMs));
  if (choice.minRevision !== undefined) words.push('MINREV', String(choice.minRevision));
  return words;
}
