/** One connection's subscriptions, and the messages that wait to be written to it. */
import { joinInSlab } from '../../codec/slab.ts';
import type { Connection } from '../../io/network.ts';
import type { Message } from '../../kv/transactions/messages.ts';
import type { Protocol } from '../../protocol/reply_writer.ts';
import type { MemoryHolder } from './client_memory.ts';

/** A part of at least this length is shared by all its subscribers. Shorter ones are joined into one write. */
export const SHARED_BYTES = 16 * 1024;

export interface SubscribedClient {
  readonly id: number;
  readonly connection: Connection;
  readonly protocol: Protocol;
  /** See `ClientState`. */
  readonly waitingPushBytes?: number;
}

/** A session that sends long answers has `push`, which writes between two replies. */
type Holder = MemoryHolder & { push?(bytes: Uint8Array): number };

/** A message for a proxy, which gets it from two nodes. */
export interface RelayedMessage {
  readonly id: string;
  readonly scope: Scope;
  readonly name: Uint8Array;
  readonly push: Uint8Array;
}

/** An invalidation for a proxy that tracks: a key has changed, or any may have. */
export type RelayedChange =
  { readonly scope: 'write'; readonly name: Uint8Array } | { readonly scope: 'flush' };

/** The last word to a proxy in a planned switch. The name lists the successor's addresses. */
export interface RelayedMove {
  readonly scope: 'moved';
  readonly name: Uint8Array;
}

/** Subscribers at the cluster port hear other keyspace events than those at the first. */
export type Port = 'first' | 'cluster';

export class Subscriber {
  readonly client: SubscribedClient;
  readonly holder: Holder;
  readonly port: Port;
  /** The subscriptions, each under the `nameOf` its bytes. */
  readonly names: Readonly<Record<Scope, Map<string, Uint8Array>>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  };
  /** Set if the connection is a proxy's. It takes each message in place of `push`. */
  outlet: ((message: RelayedMessage | RelayedChange | RelayedMove) => void) | null = null;
  /** Set for a driver's subscription. It takes each message in place of `push`, and bounds what it keeps. */
  sink: ((message: Message) => void) | null = null;
  /** The proxy has the same subscriptions at another node, where they are counted. */
  isStandby = false;
  /** The proxy takes the subscriptions to the cluster's successor. */
  follows = false;
  /** The memory that the subscriptions are counted as. */
  bytes = 0;
  #parts: Uint8Array[] = [];
  #partBytes = 0;
  /** When a write last found that the client had read all earlier output. */
  #caughtUpAtMs = Number.NEGATIVE_INFINITY;

  constructor(client: SubscribedClient, holder: Holder, port: Port = 'first') {
    this.port = port;
    this.client = client;
    this.holder = holder;
  }

  get isSubscribed(): boolean {
    return this.bytes > 0;
  }

  get unreadBytes(): number {
    const { connection, waitingPushBytes = 0 } = this.client;
    return this.#partBytes + waitingPushBytes + connection.bufferedBytes;
  }

  /** The number in a confirmation. Redis counts channels and patterns together, and shard channels apart. */
  countFor(scope: Scope): number {
    const { channel, pattern, shard } = this.names;
    return scope === 'shard' ? shard.size : channel.size + pattern.size;
  }

  /** Whether it waits for messages, and has had no backlog at some time since `ms`. */
  isListeningSince(ms: number): boolean {
    return this.isSubscribed && (this.unreadBytes === 0 || this.#caughtUpAtMs >= ms);
  }

  push(head: Uint8Array, tail: Uint8Array): void {
    this.#parts.push(head, tail);
    this.#partBytes += head.length + tail.length;
  }

  flush(nowMs: number): void {
    const { connection } = this.client;
    const parts = this.#parts;
    this.#parts = [];
    this.#partBytes = 0;
    if (connection.bufferedBytes === 0) this.#caughtUpAtMs = nowMs;
    let from = 0;
    for (let at = 0; at < parts.length; at++) {
      if (parts[at].length < SHARED_BYTES) continue;
      if (from < at) this.#write(joinInSlab(parts.slice(from, at)));
      this.#write(parts[at]);
      from = at + 1;
    }
    if (from < parts.length) this.#write(joinInSlab(from === 0 ? parts : parts.slice(from)));
  }

  #write(bytes: Uint8Array): void {
    if (this.holder.push === undefined) this.client.connection.write(bytes);
    else this.holder.push(bytes);
  }
}

export type Scope = Message['scope'] | 'pattern';

/** A subscriber that leaves more than this unread is cut off. It is Redis' default, and holds the longest message. */
export const UNREAD_MESSAGE_BYTES_MAX = 32 * 1024 * 1024;
