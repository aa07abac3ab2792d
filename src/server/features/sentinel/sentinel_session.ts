/**
 * A connection to the sentinel port, which needs no login. It is no client session, so it cannot reach keys, users or the
 * messages of clients: it answers SENTINEL, subscribes to the sentinel's events, and takes what libraries send when they connect.
 */

import { containDefect } from '../../../base/defects.ts';
import { toError } from '../../../base/errors.ts';
import type { Connection, ConnectionHandler } from '../../../io/network.ts';
import { fatal } from '../../../protocol/arguments.ts';
import { ClientParser } from '../../../protocol/client_parser.ts';
import { type ClientCommand, DEFAULT_LIMITS } from '../../../protocol/command.ts';
import { REDIS_VERSION } from '../../../protocol/redis_version.ts';
import { errorReply, OK, type Reply, replyOf } from '../../../protocol/reply.ts';
import { type Protocol, writeReply } from '../../../protocol/reply_writer.ts';
import type { MemoryHolder } from '../../connection/client_memory.ts';
import { helloReply, parseHello } from '../../connection/hello.ts';
import { replyWhileSubscribed } from '../../connection/subscribed_mode.ts';
import { Subscriber } from '../../connection/subscriber.ts';
import type { Services } from '../feature.ts';
import { bytesOfSubscription } from '../pubsub/subscriptions.ts';
import type { Users } from '../users/users.ts';
import type { Sentinel } from './sentinel.ts';

interface SentinelParts extends Pick<Services, 'options' | 'clients' | 'commands' | 'onFailure'> {
  readonly sentinel: Sentinel;
  /** Confirming them ends when a leader has answered. */
  readonly users: Pick<Users, 'confirm'>;
}

/** For a connection's input, unread replies and subscriptions together. */
const HELD_BYTES_MAX = 32 * 1024;
const TOO_MUCH = `a connection to the sentinel port holds at most ${HELD_BYTES_MAX} bytes`;
/** No other command is even parsed. */
const VERBS = /^(sentinel|p?(un)?subscribe|ping|hello|auth|client|role|info|quit)$/;
const INFO = `# Server\r\nredis_version:${REDIS_VERSION}\r\nredis_mode:sentinel\r\n`;

export class SentinelSession implements ConnectionHandler {
  readonly id: number;
  readonly connection: Connection;
  protocol: Protocol = 2;
  readonly #parts: SentinelParts;
  readonly #parser: ClientParser;
  readonly #subscriber: Subscriber;
  /** `waiting`: for a leader. */
  #state: 'reading' | 'waiting' | 'closed' = 'reading';
  #hasInputEnded = false;

  constructor(connection: Connection, parts: SentinelParts) {
    this.id = ++parts.clients.counts.clients;
    this.connection = connection;
    this.#parts = parts;
    parts.sentinel.portConnections++;
    this.#parser = new ClientParser(DEFAULT_LIMITS, {
      all: [],
      find: (verb, start, end) => {
        const found = parts.commands.find(verb, start, end);
        return found !== null && VERBS.test(found.name) ? found : null;
      },
    });
    // `HELD_BYTES_MAX` bounds this connection, so the clients' memory does not count it.
    const holder: MemoryHolder = {
      heldBytes: 0,
      countedBytes: 0,
      isIdleSince: () => false,
      evict: () => connection.destroy(),
    };
    this.#subscriber = new Subscriber(this, holder);
  }

  onData(bytes: Uint8Array): void {
    if (this.#state === 'closed') return;
    this.#parser.push(bytes);
    this.#proceed();
  }

  onEnd(): void {
    this.#hasInputEnded = true;
    this.#proceed();
  }

  onClose(): void {
    this.#state = 'closed';
    this.#parts.sentinel.subscriptions.removeAll(this.#subscriber);
    this.#parts.sentinel.portConnections--;
    this.#parts.clients.connections.delete(this.connection);
  }

  get #heldBytes(): number {
    return this.#parser.heldBytes + this.#subscriber.bytes + this.connection.bufferedBytes;
  }

  #proceed(): void {
    try {
      while (this.#state === 'reading' && this.#heldBytes <= HELD_BYTES_MAX) {
        const command = this.#parser.next();
        if (command === null) break;
        const isQuestion = command.verb === 'node' && command.name === 'sentinel';
        if (isQuestion && this.#parts.sentinel.expectsElection) this.#awaitLeader(command);
        else this.#execute(command);
      }
      if (this.#state !== 'closed' && this.#heldBytes > HELD_BYTES_MAX) this.#execute(fatal(TOO_MUCH));
      if (this.#state === 'reading' && this.#hasInputEnded) this.#close();
    } catch (error) {
      if (containDefect(error, 'connection')) this.#close();
      else this.#parts.onFailure(toError(error));
    }
  }

  #awaitLeader(command: ClientCommand): void {
    this.#state = 'waiting';
    this.#parts.users.confirm(() => {
      if (this.#state === 'closed') return;
      this.#state = 'reading';
      this.#execute(command);
      this.#parts.options.clock.later(() => this.#proceed());
    });
  }

  #execute(command: ClientCommand): void {
    const reply = this.#answer(command);
    this.connection.write(writeReply(reply, this.protocol));
    if (command.verb === 'quit' || (command.verb === 'invalid' && command.fatal)) this.#close();
  }

  #close(): void {
    this.#state = 'closed';
    this.#parser.abandon();
    this.connection.close();
  }

  #answer(command: ClientCommand): Reply {
    if (command.verb === 'invalid') return errorReply(`${command.message} (at the sentinel port)`);
    const { sentinel } = this.#parts;
    const [{ name }] = this.#parser.used;
    const inMode =
      this.#subscriber.isSubscribed && this.protocol === 2 ? replyWhileSubscribed(command, name) : null;
    if (inMode !== null) return inMode;
    if (command.verb === 'say') return command.reply;
    const args = 'args' in command ? command.args : [];
    switch (name) {
      case 'sentinel':
        return sentinel.answer(args, this.connection, 'sentinel');
      case 'subscribe':
      case 'psubscribe':
        return this.#subscribe(name, args);
      case 'unsubscribe':
      case 'punsubscribe':
        return sentinel.subscriptions.unsubscribe(
          this.#subscriber,
          name === 'unsubscribe' ? 'channel' : 'pattern',
          args,
        );
      case 'hello':
        return this.#hello(args);
      case 'role':
        return replyOf(['sentinel', sentinel.names]);
      case 'info':
        return { type: 'verbatim', text: INFO };
      case 'client|id':
        return replyOf(this.id);
      // Some libraries send the master's password to their sentinels too.
      case 'auth':
      case 'client|setname':
      case 'client|setinfo':
      case 'quit':
        return OK;
      default:
        return errorReply(`unknown command '${name}' (at the sentinel port)`);
    }
  }

  #hello(args: readonly Uint8Array[]): Reply {
    const asked = parseHello(args);
    if ('type' in asked) return asked;
    this.protocol = asked.protocol ?? this.protocol;
    return helloReply(this, 'sentinel', this.#parts.options.serverName);
  }

  #subscribe(verb: 'subscribe' | 'psubscribe', names: readonly Uint8Array[]): Reply {
    const { sentinel } = this.#parts;
    const scope = verb === 'subscribe' ? 'channel' : 'pattern';
    const bytes = names.reduce((sum, name) => sum + bytesOfSubscription(scope, name), this.#heldBytes);
    if (bytes > HELD_BYTES_MAX) return errorReply(TOO_MUCH);
    const reply = sentinel.subscriptions.subscribe(this.#subscriber, scope, names);
    sentinel.onSubscribed(this.connection);
    return reply;
  }
}
