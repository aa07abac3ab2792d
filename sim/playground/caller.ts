/** A client's connections, one to each node. It sends commands, and tells the checker what they did. */

import { encodeCommand } from '../../src/client/command_connection.ts';
import { type ClientReply, ReplyReader } from '../../src/client/reply_reader.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import type { Connection, Network } from '../../src/io/network.ts';
import type { Operation } from '../check/history.ts';
import { isRefused } from '../database/world/clients/refusals.ts';
import type { World } from '../database/world/world.ts';
import type { Checker } from './checker.ts';
import { effectsOf } from './command_effects.ts';

/** `unreachable`: the command was never sent. `lost`: it may have been executed. */
export type Outcome = ClientReply | { readonly type: 'unreachable' | 'lost' };

interface Request {
  readonly operation: Operation | null;
  readonly isSubscription: boolean;
  readonly done: (outcome: Outcome) => void;
}

interface NodeConnection {
  readonly socket: Connection;
  readonly waiting: Request[];
  /** The life of the node's process that it was made to. */
  readonly generation: number;
  isOpen: boolean;
  /** After MONITOR or SUBSCRIBE, the node also sends what answers no command. */
  isListening: boolean;
  /** False after a command such as USE or MONITOR. The checker then takes no reply on it as evidence. */
  isPlain: boolean;
}

export interface CallerOptions {
  readonly world: World;
  readonly checker: Checker;
  readonly client: number;
  /** A connection is closed if a reply takes longer. */
  readonly patienceMs: number;
  /** Receives replies to no request, such as published messages. */
  readonly onPush?: (node: number, reply: ClientReply) => void;
}

const SUBSCRIPTION = /^[ps]?(un)?subscribe$/i;
const MESSAGE = /^[ps]?message$/;
const MONITOR_LINE = /^\d+\.\d+ \[/;

export class Caller {
  readonly #options: CallerOptions;
  readonly #network: Network;
  readonly #connections = new Map<number, NodeConnection>();

  constructor(options: CallerOptions) {
    this.#options = options;
    this.#network = options.world.attachOutside(`client${options.client}`);
  }

  call(node: number, words: readonly Uint8Array[], done: (outcome: Outcome) => void): void {
    const { world, checker, patienceMs } = this.#options;
    const old = this.#connections.get(node);
    // A process may die without a word to its clients. A command on such a connection would be lost.
    if (old !== undefined && old.generation !== world.machine(node).process.generation)
      this.#close(node, old);
    const connection = this.#connections.get(node) ?? this.#connect(node);
    const isSubscription = SUBSCRIPTION.test(fromUtf8(words[0]));
    const request = { operation: this.#invoke(connection, words), isSubscription, done };
    if (request.operation !== null) checker.receivers.set(request.operation.id, node);
    connection.waiting.push(request);
    connection.socket.write(encodeCommand(words));
    world.scheduler.after(patienceMs * 1000, () => {
      if (connection.waiting.includes(request)) this.#close(node, connection);
    });
  }

  #invoke(connection: NodeConnection, words: readonly Uint8Array[]): Operation | null {
    const { world, checker, client } = this.#options;
    const { nowUs } = world.scheduler;
    const [name, key, value] = words.map(fromUtf8);
    const verb = name.toUpperCase();
    // Different keys that are not UTF-8 would look alike.
    if (connection.isPlain && words.length > 1 && !key.includes('\ufffd')) {
      if (verb === 'GET' && words.length === 2) return checker.invoke(client, 'get', key, null, nowUs);
      if (verb === 'DEL' && words.length === 2) return checker.invoke(client, 'delete', key, null, nowUs);
      if (verb === 'SET' && words.length === 3) return checker.invoke(client, 'set', key, value, nowUs);
    }
    const { keys, changesReads, listens } = effectsOf(words);
    if (listens) connection.isListening = true;
    if (listens || changesReads) connection.isPlain = false;
    checker.stopChecking(keys, nowUs);
    return null;
  }

  #connect(node: number): NodeConnection {
    const reader = new ReplyReader();
    const close = (): void => this.#close(node, connection);
    const socket = this.#network.connect(this.#options.world.addresses[node - 1], {
      onOpen: () => {
        connection.isOpen = true;
      },
      onData: (bytes) => {
        reader.push(bytes);
        for (let reply = reader.next(); reply !== null; reply = reader.next()) {
          const request = isPush(reply, connection) ? undefined : connection.waiting.shift();
          if (request === undefined) this.#options.onPush?.(node, reply);
          else this.#end(request, reply);
        }
      },
      onEnd: close,
      onClose: close,
    });
    const { generation } = this.#options.world.machine(node).process;
    const connection: NodeConnection = {
      socket,
      waiting: [],
      generation,
      isOpen: false,
      isListening: false,
      isPlain: true,
    };
    this.#connections.set(node, connection);
    return connection;
  }

  #close(node: number, connection: NodeConnection): void {
    if (this.#connections.get(node) !== connection) return;
    this.#connections.delete(node);
    connection.socket.destroy();
    for (const request of connection.waiting.splice(0))
      this.#end(request, { type: connection.isOpen ? 'lost' : 'unreachable' });
  }

  #end({ operation, done }: Request, outcome: Outcome): void {
    const { world, checker } = this.#options;
    if (operation !== null) {
      if (outcome.type === 'unreachable' || (outcome.type === 'error' && isRefused(outcome.text))) {
        checker.refused(operation);
      } else if (outcome.type === 'simple' && outcome.text === 'QUEUED') {
        checker.refused(operation);
        if (operation.kind !== 'get') checker.stopChecking([operation.key], operation.invokedAt);
      } else if (outcome.type === 'lost' || outcome.type === 'error') checker.history.unknown(operation);
      else {
        const value = outcome.type === 'bulk' ? outcome.value : null;
        checker.ok(operation, value === null ? null : fromUtf8(value), world.scheduler.nowUs);
      }
    }
    done(outcome);
  }
}

/** RESP2 does not mark what answers no command, so its form must tell. */
function isPush(reply: ClientReply, { isListening, waiting }: NodeConnection): boolean {
  if (!isListening) return false;
  if (reply.type === 'simple') return MONITOR_LINE.test(reply.text);
  const first = reply.type === 'array' ? reply.items?.[0] : undefined;
  const kind = first?.type === 'bulk' && first.value !== null ? fromUtf8(first.value) : '';
  // A subscription is confirmed once for each channel.
  return MESSAGE.test(kind) || (SUBSCRIPTION.test(kind) && waiting[0]?.isSubscription !== true);
}
