/** The connection to a Redis that is kept in step. It never repeats a command, since a new connection has lost its WATCH. */
import { type Address, formatAddress } from '../../base/address.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { CommandConnection, type CommandParts } from '../../client/command_connection.ts';
import { firstError } from '../../client/link.ts';
import type { ClientReply } from '../../client/reply_reader.ts';
import type { ClientSeams } from '../../client/seams.ts';
import { infoFieldsOf } from '../../display/replies.ts';
import type { Steps } from '../../io/steps.ts';
import { bulkOf } from '../../tools/exchange/record.ts';
import { Trouble } from '../target.ts';

const DIAL_MS = 5000;
const REPLY_MS = 120_000;
const OLDEST_VERSION = 7;
/** Redis is starting, busy, full or not the primary just now. */
const PASSING = /^(LOADING|BUSY|OOM|MISCONF|READONLY|MASTERDOWN|NOREPLICAS|ERR max number of clients)\b/;

export interface LinkOptions {
  readonly address: Address;
  readonly seams: ClientSeams;
}

export class RedisLink {
  readonly #options: LinkOptions;
  #connection: CommandConnection | null = null;

  constructor(options: LinkOptions) {
    this.#options = options;
  }

  /** Connects, unless it is connected. @throws Trouble; EnvelopeError `TARGET` if that server cannot be kept in step. */
  *connect(): Steps<void> {
    if (this.#connection !== null) return;
    try {
      yield (done) => {
        const { seams, address } = this.#options;
        this.#connection = new CommandConnection(seams, address, DIAL_MS, (error) => {
          if (error === null) done(null);
          else done(error.code === 'REPLY' ? this.refusal(error.message) : this.#trouble(error.message));
        });
      };
      yield* this.#survey();
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** @throws Trouble if the connection ends first. */
  *send(commands: readonly CommandParts[]): Steps<ClientReply[]> {
    const [connection, { clock }] = [this.#connection, this.#options.seams];
    if (connection === null) throw this.#trouble('the connection is closed');
    const replies: ClientReply[] = [];
    if (commands.length === 0) return replies;
    yield (done) => {
      const timer = clock.after(REPLY_MS, () => connection.close(`${REPLY_MS / 1000} s have passed`));
      let isOver = false;
      connection.askAll(commands, (outcome) => {
        if (isOver || (outcome.ok && replies.push(outcome.value) < commands.length)) return;
        isOver = true;
        timer.cancel();
        if (!outcome.ok && this.#connection === connection) this.#connection = null;
        clock.later(() => done(outcome.ok ? null : this.#trouble(outcome.error.message)));
      });
    };
    return replies;
  }

  /** Like `send`, but throws the first error reply. */
  *ask(commands: readonly CommandParts[]): Steps<ClientReply[]> {
    const replies = yield* this.send(commands);
    const error = firstError(replies);
    if (error !== undefined) throw this.refusal(error);
    return replies;
  }

  /** Turns an error reply into what is thrown. After a failover, a new connection may reach the new primary. */
  refusal(text: string): Error {
    if (!PASSING.test(text)) return this.error(text.replace(/(unknown command .AUTH.).*/is, '$1'));
    this.close();
    return this.#trouble(text);
  }

  error(why: string): EnvelopeError {
    return new EnvelopeError('TARGET', this.#trouble(why).message);
  }

  close(): void {
    this.#connection?.close();
    this.#connection = null;
  }

  #trouble(why: string): Trouble {
    return new Trouble(`Redis at ${formatAddress(this.#options.address)}: ${why}`);
  }

  *#survey(): Steps<void> {
    // The source itself would get each of its own changes back, without end.
    if ((yield* this.send([['ERRORS', 'CODES']]))[0].type !== 'error')
      throw this.error('it is an EnvelopeDB node, not Redis: run that as a standby');
    // A user who may not send MULTI would have the commands after it executed one by one.
    const [reply] = yield* this.ask([['INFO'], ['MULTI'], ['EXEC']]);
    const info = infoFieldsOf(String(bulkOf(reply)));
    if (Number.parseInt(info.get('redis_version') ?? '', 10) < OLDEST_VERSION)
      throw this.error(`it has version ${info.get('redis_version')}, and ${OLDEST_VERSION} is needed`);
    const mode = info.get('redis_mode') ?? info.get('server_mode') ?? 'standalone';
    if (mode !== 'standalone') throw this.error(`it runs in ${mode} mode: name a primary without a cluster`);
    if (Number(info.get('maxmemory')) > 0 && info.get('maxmemory_policy') !== 'noeviction')
      throw this.error('it would evict keys unnoticed: set its maxmemory-policy to noeviction');
  }
}
