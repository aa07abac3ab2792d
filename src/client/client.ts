/**
 * A small client for Node programs and tests: one connection, commands answered in order.
 *
 * It never repeats a command by itself: when the connection breaks, whatever was sent and not answered is rejected with
 * `ClientError` code `CONNECTION`, and whether a write among it took effect is unknown. What is asked of a connection that
 * has ended is rejected with code `CLOSED`: it was not sent, and may be asked elsewhere.
 */
import type { Address } from '../base/address.ts';
import { ClientError } from './client_error.ts';
import { CommandConnection } from './command_connection.ts';
import type { ClientReply } from './reply_reader.ts';
import { type AccessOptions, seamsFor } from './seams.ts';

export { ClientError };

/** What a read is content with, as `READ` and `CONSISTENCY` take it: see docs/commands.md. */
export type ReadChoice =
  | { readonly consistency: 'linearizable' | 'lease' }
  | ({ readonly consistency: 'stale' } & StaleChoice);

export interface StaleChoice {
  /** Everything that was acknowledged so long before the read is in the answer; the server's default is 10 s. */
  readonly maxAgeMs?: number;
  /** So is everything up to this revision. */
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
   * @param options A number is `timeoutMs`.
   * @throws ClientError `CONNECTION` when nobody answers within `timeoutMs`, `REPLY` when the login is refused.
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
   * Sends one command as a RESP array, so that keys and values may hold any bytes.
   * @throws ClientError `CONNECTION` or `CLOSED`; an error that the server answers is a reply.
   */
  command(...parts: readonly (string | Uint8Array)[]): Promise<ClientReply> {
    return new Promise((resolve, reject) => {
      this.#connection.ask(parts, (outcome) => {
        if (outcome.ok) resolve(outcome.value);
        else reject(outcome.error);
      });
    });
  }

  /** @throws ClientError `REPLY` with the server's words. */
  async set(key: string | Uint8Array, value: string | Uint8Array): Promise<void> {
    await this.#ask('SET', key, value);
  }

  /**
   * Null when there is no such key. The bytes are the caller's.
   * @param choice Left out: as this connection reads, see `setConsistency`.
   */
  async get(key: string | Uint8Array, choice?: ReadChoice): Promise<Uint8Array | null> {
    const read = choice === undefined ? [] : ['READ', ...wordsOf(choice)];
    const reply = await this.#ask(...read, 'GET', key);
    if (reply.type !== 'bulk') throw new ClientError('REPLY', `GET was answered with a ${reply.type} reply`);
    return reply.value;
  }

  /**
   * A stale read, with the revision that it was answered at. Handed to the next read as `minRevision`, at whatever node,
   * it keeps that one from seeing less; so does the revision of a write for what it wrote.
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

  /** What reads of this connection keep to from now on that say nothing else. */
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
   * Writes only if the key still has this revision; 0: only if there is no such key.
   * @returns the revision written; null when another was there, and nothing was written.
   */
  async setIfRevision(
    key: string | Uint8Array,
    value: string | Uint8Array,
    revision: number,
  ): Promise<number | null> {
    const reply = await this.#ask('SET', key, value, 'IFREV', String(revision), 'REV');
    return reply.type === 'integer' ? reply.value : null;
  }

  /** Whether the key was there. */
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
