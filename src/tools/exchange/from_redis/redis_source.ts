/** The connection to one database of the Redis that is copied. It only reads, so it retries everything. */

import { formatAddress } from '../../../base/address.ts';
import { EnvelopeError, toError } from '../../../base/errors.ts';
import type { CommandParts } from '../../../client/command_connection.ts';
import type { ClientReply } from '../../../client/reply_reader.ts';
import { bucketOfDatabase } from '../../../protocol/databases.ts';
import { integerOf, LATEST_EXPIRY_MS } from '../../../protocol/kind_exchange.ts';
import { BucketLink, requireSuccess } from '../bucket_link.ts';
import { bulkOf } from '../record.ts';
import type { RedisPlace } from './redis_url.ts';

/** The answer of PEXPIRETIME for a key without expiry. */
const LASTING: ClientReply = { type: 'integer', value: -1 };

export class RedisSource {
  /** Redis before version 7 tells only the time that a key has left. */
  hasExactExpiry = true;
  /** The text of INFO EVERYTHING at the survey; null if Redis refused it. */
  info: string | null = null;
  /** Called for a key whose expiry is too far away to be stored. It is read as lasting. */
  onFarExpiry: (key: CommandParts[number]) => void = () => {};
  readonly #place: RedisPlace;
  readonly #timeoutMs: number;
  #link: BucketLink;
  #database = 0;

  constructor(place: RedisPlace, timeoutMs: number) {
    this.#place = place;
    this.#timeoutMs = timeoutMs;
    this.#link = this.#newLink();
  }

  /** Checks that the server can be copied, and lists the databases to copy. @throws EnvelopeError */
  async survey(): Promise<number[]> {
    const [ours, expiry, info] = await this.send([
      ['ERRORS', 'CODES'],
      ['PEXPIRETIME', ''],
      ['INFO', 'EVERYTHING'],
    ]);
    // A copy onto itself would delete each large collection before it has been read.
    if (ours.type !== 'error')
      throw this.#error('it is an EnvelopeDB node, not Redis: use envelopedb export and import, or a backup');
    this.hasExactExpiry = expiry.type !== 'error' || !expiry.text.startsWith('ERR unknown command');
    const text = info.type === 'error' ? '' : String(bulkOf(info));
    this.info = info.type === 'error' ? null : text;
    if (/^cluster_enabled:1/m.test(text))
      throw this.#error('it is a node of a Redis Cluster, and only a standalone Redis can be copied');
    if (/^redis_mode:sentinel/m.test(text)) throw this.#error('it is a Sentinel: name the primary itself');
    if (this.#place.database !== null) return [this.#place.database];
    if (info.type !== 'error')
      return [...text.matchAll(/^db(\d+):keys=/gm)].map(([, number]) => Number(number));
    const hint = info.text.startsWith('NOAUTH')
      ? 'give its password in the URL'
      : 'name a database in the URL';
    throw this.#error(`it refuses INFO: ${info.text.trim()}; ${hint}`);
  }

  /** Returns the number of keys of the database, which later commands go to. */
  async select(database: number): Promise<number> {
    // A new connection starts in database 0, which thus needs no right to SELECT.
    this.#link.close();
    this.#link = this.#newLink();
    this.#database = database;
    return integerOf((await this.ask([['DBSIZE']]))[0]);
  }

  async send(commands: readonly CommandParts[]): Promise<ClientReply[]> {
    // Each pipeline selects the database, because it may be repeated on a new connection.
    const select = this.#database === 0 ? [] : [['SELECT', String(this.#database)]];
    const sent = this.hasExactExpiry ? commands : commands.map(withoutExactExpiry);
    try {
      const replies = await this.#link.send([...select, ...sent]);
      requireSuccess(replies.splice(0, select.length));
      return replies.map((reply, at) =>
        commands[at][0] === 'PEXPIRETIME' ? this.#expiryOf(commands[at][1], reply) : reply,
      );
    } catch (error) {
      throw this.#error(toError(error).message);
    }
  }

  async ask(commands: readonly CommandParts[]): Promise<ClientReply[]> {
    const replies = await this.send(commands);
    for (const reply of replies) if (reply.type === 'error') throw this.#error(reply.text);
    return replies;
  }

  close(): void {
    this.#link.close();
  }

  #newLink(): BucketLink {
    const { address, access } = this.#place;
    const timeoutMs = this.#timeoutMs;
    return new BucketLink({
      addresses: [address],
      bucket: bucketOfDatabase(0),
      access,
      timeoutMs,
      errorCodes: 'off',
    });
  }

  #expiryOf(key: CommandParts[number], reply: ClientReply): ClientReply {
    if ((reply.type !== 'integer' && reply.type !== 'big-integer') || reply.value < 0) return reply;
    const value = Number(reply.value) + (this.hasExactExpiry ? 0 : Date.now());
    if (value <= LATEST_EXPIRY_MS) return { type: 'integer', value };
    this.onFarExpiry(key);
    return LASTING;
  }

  /** Redis repeats the arguments of a command that it does not know, and that may be AUTH. */
  #error(why: string): EnvelopeError {
    const shown = why.replace(/(unknown command .AUTH.).*/is, '$1');
    return new EnvelopeError('IMPORT', `Redis at ${formatAddress(this.#place.address)}: ${shown}`);
  }
}

function withoutExactExpiry(command: CommandParts): CommandParts {
  return command[0] === 'PEXPIRETIME' ? ['PTTL', command[1]] : command;
}
