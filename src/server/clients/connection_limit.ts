/**
 * Limits the connections of a node, since its files need file descriptors too. Clients must not be able to crowd out peers.
 *
 * Only the first byte tells a peer from a client, so a few connections over the limit are accepted provisionally. A peer
 * among them stays; a client gets an error. When there are too many provisional connections, the oldest is closed. Peers
 * send their first byte at once, so they are rarely the oldest.
 */
import type { Connection } from '../../io/network.ts';

/** How many connections from peers are allowed beyond the limit. Each peer needs two. */
const PEERS_SPARE = 32;
/** How many connections that have sent nothing yet, or were refused, are allowed beyond the limit. */
const PROVISIONAL_MAX = 32;
/** A replica holds two vote files and a manifest open, and at times a table that it writes. */
const DESCRIPTORS_PER_SHARD = 4;
/** Shards leave this many connections, so that an operator can still reach the node. */
const CONNECTIONS_MIN = 16;

export interface Descriptors {
  /** The file descriptors that connections and shards share. */
  readonly max: number;
  /** All shards of the cluster, since any of them may move to this node while its connections stay open. */
  readonly shards: () => number;
}

export class ConnectionLimit implements Iterable<Connection> {
  /** The configured limit. */
  max: number;
  readonly #descriptors: Descriptors;
  readonly #all = new Set<Connection>();
  /** Connections that do not count towards the limit, oldest first. */
  readonly #provisional = new Set<Connection>();

  /** @param max Includes connections from peers. */
  constructor(max: number, descriptors: Descriptors) {
    this.max = max;
    this.#descriptors = descriptors;
  }

  /** The limit in force: `max`, or less if the shards need the descriptors. */
  get limit(): number {
    const left = this.#descriptors.max - DESCRIPTORS_PER_SHARD * this.#descriptors.shards();
    return Math.min(this.max, Math.max(CONNECTIONS_MIN, left));
  }

  get size(): number {
    return this.#all.size;
  }

  [Symbol.iterator](): IterableIterator<Connection> {
    return this.#all.values();
  }

  /** Adds a new connection, which must already have a handler. */
  add(connection: Connection): void {
    const isFull = this.#taken >= this.limit;
    this.#all.add(connection);
    if (!isFull) return;
    this.#provisional.add(connection);
    const [oldest] = this.#provisional;
    if (this.#provisional.size <= PROVISIONAL_MAX || oldest === undefined) return;
    this.delete(oldest);
    oldest.destroy();
  }

  /** Decides, after its first byte, whether a connection may stay. */
  admits(connection: Connection, who: 'client' | 'peer'): boolean {
    if (!this.#provisional.has(connection)) return true;
    if (this.#taken >= this.limit + (who === 'peer' ? PEERS_SPARE : 0)) return false;
    this.#provisional.delete(connection);
    return true;
  }

  /** Idempotent. */
  delete(connection: Connection): void {
    this.#all.delete(connection);
    this.#provisional.delete(connection);
  }

  get #taken(): number {
    return this.#all.size - this.#provisional.size;
  }
}
