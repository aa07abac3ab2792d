/**
 * The connections to one database of the Redis that is copied. It only reads, so it retries everything. A Redis Cluster looks like
 * one server: each command goes to the master of its key, and SCAN visits the masters in turn.
 */

import { type Address, formatAddress } from '../../../base/address.ts';
import { EnvelopeError, toError } from '../../../base/errors.ts';
import type { CommandParts } from '../../../client/command_connection.ts';
import type { ClientReply } from '../../../client/reply_reader.ts';
import { integerOf, itemsOf } from '../../../protocol/kind_exchange.ts';
import { type BucketLink, requireSuccess } from '../bucket_link.ts';
import { bulkOf, toBuffer } from '../record.ts';
import { findMasters, holdsKey, linkToRedis, type Topology } from './masters.ts';
import type { RedisPlace } from './redis_url.ts';

/** An expiry that is computed from the time left is off by the delay of its reply. */
const INEXACT_EXPIRY_MS = 10_000;

export class RedisSource {
  /** Redis before version 7 tells only the time that a key has left. */
  hasExactExpiry = true;
  /** The text of each master's INFO EVERYTHING at the survey; null if Redis refused it. */
  info: string | null = null;
  /** Until the survey, the server of the URL. */
  topology: Topology;
  readonly #place: RedisPlace;
  readonly #timeoutMs: number;
  /** One for each master. */
  #links: BucketLink[] = [];
  #database = 0;

  /** @param seeds The servers to ask for the masters. The one of the URL may have failed since an earlier survey. */
  constructor(place: RedisPlace, timeoutMs: number, seeds: readonly Address[] = [place.address]) {
    this.#place = place;
    this.#timeoutMs = timeoutMs;
    this.topology = { masters: [{ address: place.address, slots: [] }], seeds };
    this.#links = [linkToRedis(seeds, place, timeoutMs)];
  }

  /** For commands that have no key. */
  get masterLinks(): readonly BucketLink[] {
    return this.#links;
  }

  /** How far an expiry time of the copy may be from the one that was read. */
  get toleranceMs(): number {
    return this.hasExactExpiry ? 0 : INEXACT_EXPIRY_MS;
  }

  /** Checks that the server can be copied, and lists the databases to copy. @throws EnvelopeError */
  async survey(): Promise<number[]> {
    // A copy onto itself would delete each large collection before it has been read.
    if ((await this.send([['ERRORS', 'CODES']]))[0].type !== 'error')
      throw this.#error('it is an EnvelopeDB node, not Redis: use envelopedb export and import, or a backup');
    this.topology = await findMasters(this.#place, this.topology.seeds, this.#timeoutMs).catch(
      (error: unknown) => {
        throw this.#error(toError(error).message);
      },
    );
    this.#connect();
    const [expiry] = await this.send([['PEXPIRETIME', '']]);
    this.hasExactExpiry = expiry.type !== 'error' || !expiry.text.startsWith('ERR unknown command');
    // Redis 5 knows only ALL, which leaves out modules in later versions.
    const infos = await this.#sendToAll(['INFO', this.hasExactExpiry ? 'EVERYTHING' : 'ALL']);
    const refusal = infos.find((info) => info.type === 'error');
    this.info = refusal === undefined ? infos.map(bulkOf).join('') : null;
    if (this.#place.database !== null) return [this.#place.database];
    if (refusal?.type !== 'error') {
      const numbers = [...String(this.info).matchAll(/^db(\d+):keys=/gm)].map(([, number]) => Number(number));
      return [...new Set(numbers)];
    }
    const hint = refusal.text.startsWith('NOAUTH')
      ? 'give its password in the URL'
      : 'name a database in the URL';
    throw this.#error(`it refuses INFO: ${refusal.text.trim()}; ${hint}`);
  }

  /** Returns the number of keys of the database, which later commands go to. */
  async select(database: number): Promise<number> {
    // A new connection starts in database 0, which thus needs no right to SELECT.
    this.#connect();
    this.#database = database;
    return this.#succeeded(await this.#sendToAll(['DBSIZE'])).reduce((sum, size) => sum + integerOf(size), 0);
  }

  async send(commands: readonly CommandParts[]): Promise<ClientReply[]> {
    if (this.#links.length === 1) return await this.#sendTo(0, commands);
    if (commands[0][0] === 'SCAN') return [await this.#scan(commands[0])];
    const masters = commands.map((command) => this.#masterOf(command));
    const replies = await Promise.all(
      this.#links.map(async (_link, master) => {
        const own = commands.filter((_command, at) => masters[at] === master);
        return own.length === 0 ? [] : await this.#sendTo(master, own);
      }),
    );
    const taken = this.#links.map(() => 0);
    return masters.map((master) => replies[master][taken[master]++]);
  }

  async ask(commands: readonly CommandParts[]): Promise<ClientReply[]> {
    return this.#succeeded(await this.send(commands));
  }

  close(): void {
    for (const link of this.#links) link.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #connect(): void {
    this.close();
    this.#links = this.topology.masters.map(({ address }) =>
      linkToRedis([address], this.#place, this.#timeoutMs),
    );
  }

  /** A command without a key may go to any master. */
  #masterOf([verb, first = '', second = '']: CommandParts): number {
    const key = toBuffer(verb === 'MEMORY' || verb === 'XINFO' ? second : first);
    return this.topology.masters.findIndex((master) => holdsKey(master, key));
  }

  /** The cursor is `0`, or the number of a master, a colon, and that master's cursor. */
  async #scan([verb, cursor, ...options]: CommandParts): Promise<ClientReply> {
    const [master, own = '0'] = String(cursor).split(':');
    const [reply] = this.#succeeded(await this.#sendTo(Number(master), [[verb, own, ...options]]));
    const [next, keys] = itemsOf(reply);
    const isEnd = String(bulkOf(next)) === '0';
    const nextMaster = Number(master) + Number(isEnd);
    const text = nextMaster === this.#links.length ? '0' : `${nextMaster}:${bulkOf(next)}`;
    return { type: 'array', items: [{ type: 'bulk', value: toBuffer(text) }, keys] };
  }

  async #sendToAll(command: CommandParts): Promise<ClientReply[]> {
    return (await Promise.all(this.#links.map((_link, master) => this.#sendTo(master, [command])))).flat();
  }

  async #sendTo(master: number, commands: readonly CommandParts[]): Promise<ClientReply[]> {
    const sent = this.hasExactExpiry ? commands : commands.map(withoutExactExpiry);
    try {
      const replies = await this.#sendOrSplit(this.#links[master], sent);
      return replies.map((reply, at) => (commands[at][0] === 'PEXPIRETIME' ? this.#expiryOf(reply) : reply));
    } catch (error) {
      throw this.#error(toError(error).message);
    }
  }

  /** Redis 8.8 with TLS fails to write some sequences of long replies, and hangs up at each attempt. Shorter pipelines get through. */
  async #sendOrSplit(link: BucketLink, commands: readonly CommandParts[]): Promise<ClientReply[]> {
    // Each pipeline selects the database, because it may be repeated on a new connection.
    const select = this.#database === 0 ? [] : [['SELECT', String(this.#database)]];
    let isSplit = false;
    try {
      const replies = await link.send([...select, ...commands], ({ isTimeout }) => {
        isSplit = commands.length > 1 && isTimeout !== true;
        return isSplit;
      });
      requireSuccess(replies.splice(0, select.length));
      return replies;
    } catch (error) {
      if (!isSplit) throw error;
      const half = commands.length >> 1;
      const first = await this.#sendOrSplit(link, commands.slice(0, half));
      return first.concat(await this.#sendOrSplit(link, commands.slice(half)));
    }
  }

  #succeeded(replies: ClientReply[]): ClientReply[] {
    for (const reply of replies) if (reply.type === 'error') throw this.#error(reply.text);
    return replies;
  }

  #expiryOf(reply: ClientReply): ClientReply {
    if ((reply.type !== 'integer' && reply.type !== 'big-integer') || reply.value < 0) return reply;
    const value = Number(reply.value) + (this.hasExactExpiry ? 0 : Date.now());
    // A node keeps no later deadline.
    return { type: 'integer', value: Math.min(value, Number.MAX_SAFE_INTEGER) };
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
