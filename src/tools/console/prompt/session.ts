/**
 * The prompt's connection, and a copy of the state that the node keeps for it.
 *
 * A new connection gets the same user, bucket and settings before it carries a command. A transaction cannot be
 * restored, so after losing one the session refuses commands until the user ends it. No command is sent twice.
 */

import { type Address, formatAddress } from '../../../base/address.ts';
import { Client, ClientError } from '../../../client/client.ts';
import type { CommandParts } from '../../../client/command_connection.ts';
import type { ClientReply } from '../../../client/reply_reader.ts';
import type { AccessOptions } from '../../../client/seams.ts';
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { escapeText } from '../../../display/escape.ts';
import { isExec, keywordOf, type Words } from '../../../display/words.ts';
import { DATABASES_MAX, parseDatabase } from '../../../protocol/databases.ts';
import { listen } from './listen.ts';

const DEFAULT = 'default';

export class Session {
  readonly #address: Address;
  readonly #transport: AccessOptions;
  readonly #warn: (text: string) => void;
  #client: Client | null = null;
  /** The arguments of the last successful AUTH. */
  #login: Words;
  #bucket: string;
  /** For each setting other than the user and the bucket, the command that last set it. A reconnect replays these. */
  readonly #settings = new Map<string, CommandParts>();
  #transaction: 'none' | 'watch' | 'multi' | 'aborted' = 'none';
  /** Commands queued by MULTI. They change the session's state only if EXEC succeeds. */
  #queued: Words[] = [];
  #listening: AbortController | null = null;

  constructor(
    address: Address,
    { user = DEFAULT, password, ...transport }: AccessOptions,
    warn: (text: string) => void,
    bucket = DEFAULT,
  ) {
    this.#address = address;
    this.#transport = transport;
    this.#login = password === undefined ? [] : [utf8(user), utf8(password)];
    this.#warn = warn;
    this.#bucket = bucket;
  }

  get prompt(): string {
    const state = this.#transaction === 'none' ? '' : `(${this.#transaction})`;
    return escapeText(`${this.#place}${state}${this.#client === null ? '(offline)' : ''}> `);
  }

  get isQueueing(): boolean {
    return this.#transaction === 'multi';
  }

  /** The commands of the latest transaction, in the order of the replies of its EXEC. */
  get queued(): readonly Words[] {
    return this.#queued;
  }

  get #place(): string {
    const user = this.#login.length === 2 ? `${fromUtf8(this.#login[0])}@` : '';
    return `${user}${formatAddress(this.#address)}[${this.#bucket}]`;
  }

  /** @throws ClientError unless the whole state was restored. */
  async connect(login = this.#login): Promise<Client> {
    const client = await Client.connect(this.#address, this.#transport);
    this.#client = client;
    const steps = [...this.#settings.values()];
    if (login.length > 0) steps.unshift(['AUTH', ...login]);
    if (this.#bucket !== DEFAULT) steps.push(['USE', this.#bucket]);
    try {
      for (const step of steps) {
        const reply = await client.command(...step);
        if (reply.type === 'error')
          throw new ClientError('REPLY', `cannot connect as ${this.#place}: ${reply.text}`);
      }
    } catch (error) {
      this.disconnect();
      throw error;
    }
    this.#login = login;
    return client;
  }

  disconnect(): void {
    this.#client?.close();
    this.#client = null;
    if (this.#transaction !== 'none') this.#transaction = 'aborted';
  }

  /** Aborts an open transaction, which must not commit with one of its lines missing. */
  onInvalidLine(): void {
    if (this.#transaction !== 'none') this.disconnect();
  }

  /** Whether the command is for `listen`. Inside MULTI the node refuses these itself. */
  listensTo(words: Words): boolean {
    const isOutside = this.#transaction === 'none' || this.#transaction === 'watch';
    return isOutside && /^([PS]?SUBSCRIBE|MONITOR)$/.test(keywordOf(words[0]));
  }

  /** Yields replies and messages until `stopListening`. @throws ClientError if the connection ends. */
  async *listen(command: Words): AsyncGenerator<ClientReply> {
    this.#listening = new AbortController();
    const { signal } = this.#listening;
    try {
      yield* listen({
        address: this.#address,
        transport: this.#transport,
        login: this.#login,
        command,
        signal,
      });
    } finally {
      this.#listening = null;
    }
  }

  /** Returns false if the session was not listening. */
  stopListening(): boolean {
    this.#listening?.abort();
    return this.#listening !== null;
  }

  /** @throws ClientError if the node gave no answer. */
  async send(words: Words): Promise<ClientReply> {
    // The prompt reads one reply for each command. Inside MULTI the node refuses these itself.
    if (this.#transaction !== 'multi' && /^[PS]?UNSUBSCRIBE$/.test(keywordOf(words[0])))
      return { type: 'error', text: 'not sent: there is no subscription; Ctrl-C ends one' };
    if (this.#client !== null) {
      const reply = await this.#exchange(this.#client, words);
      if (reply !== null) return reply;
    }
    const verb = keywordOf(words[0]);
    if (verb === 'RESET' && words.length === 1) this.#apply(words);
    if (this.#transaction === 'aborted') return this.#answerAborted(words);
    const client = await this.connect(verb === 'AUTH' && words.length > 1 ? words.slice(1) : this.#login);
    this.#warn(`reconnected to ${this.#place}`);
    const reply = await this.#exchange(client, words);
    if (reply === null) throw new ClientError('CLOSED', 'not sent: the node closed the new connection');
    return reply;
  }

  /** Returns null if the connection had ended and nothing was sent. */
  async #exchange(client: Client, words: Words): Promise<ClientReply | null> {
    try {
      const reply = await client.command(...words);
      // A malformed EXEC leaves the transaction open at the node; any other error ends it.
      if (reply.type === 'error' && this.#transaction === 'multi' && isExec(words))
        await client.command('DISCARD');
      this.#onReply(words, reply);
      return reply;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const verb = keywordOf(words[0]);
      this.disconnect();
      if (error.code === 'CLOSED') return null;
      // The outcome is unknown. Lines that the user has already typed assume success, so update the state to match.
      if (verb === 'MULTI' || verb === 'WATCH') this.#transaction = 'aborted';
      else if (isExec(words)) this.#transaction = 'none';
      else if (this.#transaction === 'none') this.#apply(words);
      throw new ClientError(error.code, `${error.message}; the command may or may not have taken effect`);
    }
  }

  #answerAborted(words: Words): ClientReply {
    if (!isExec(words) && keywordOf(words[0]) !== 'DISCARD') {
      return {
        type: 'error',
        text: 'not sent: the transaction was aborted with its connection; type DISCARD',
      };
    }
    this.#transaction = 'none';
    return isExec(words)
      ? { type: 'error', text: 'EXECABORT the transaction was aborted; nothing was written' }
      : { type: 'simple', text: 'OK' };
  }

  #onReply(words: Words, reply: ClientReply): void {
    if (this.#transaction === 'multi' && isExec(words)) {
      this.#transaction = 'none';
      if (reply.type !== 'array') return;
      for (const [at, queued] of this.#queued.entries()) {
        if (reply.items?.[at]?.type === 'simple') this.#apply(queued);
      }
    } else if (reply.type === 'simple' && reply.text === 'QUEUED') this.#queued.push(words);
    else if (reply.type !== 'error') this.#apply(words);
    // After a failed WATCH the node fails the next EXEC. Track this as a transaction, because a new connection would not
    // fail it.
    else if (keywordOf(words[0]) === 'WATCH' && this.#transaction === 'none') this.#transaction = 'watch';
  }

  #apply(words: Words): void {
    const verb = keywordOf(words[0]);
    if (verb === 'MULTI') {
      this.#transaction = 'multi';
      this.#queued = [];
    } else if (verb === 'WATCH') this.#transaction = 'watch';
    else if (verb === 'DISCARD' || verb === 'UNWATCH') this.#transaction = 'none';
    else if (verb === 'RESET') {
      this.#transaction = 'none';
      this.#login = [];
      this.#bucket = DEFAULT;
      this.#settings.clear();
    } else if (words.length > 1) this.#applySetting(verb, words.slice(1));
  }

  #applySetting(verb: string, args: Words): void {
    switch (verb) {
      case 'AUTH':
        this.#login = args;
        break;
      case 'USE':
      case 'SELECT': {
        const bucket = verb === 'USE' ? fromUtf8(args[0]) : parseDatabase(args[0], DATABASES_MAX);
        if (typeof bucket === 'string') this.#bucket = bucket;
        break;
      }
      case 'HELLO':
        this.#settings.set(verb, [verb, args[0]]);
        for (let at = 1; at < args.length; at += keywordOf(args[at]) === 'AUTH' ? 3 : 2) {
          if (keywordOf(args[at]) === 'AUTH') this.#login = args.slice(at + 1, at + 3);
          else this.#applySetting('CLIENT', args.slice(at, at + 2));
        }
        break;
      case 'CLIENT':
        if (keywordOf(args[0]) === 'SETNAME') this.#settings.set(verb, [verb, ...args]);
        break;
      case 'CONSISTENCY':
      case 'ERRORS':
        this.#settings.set(verb, [verb, ...args]);
    }
  }
}
