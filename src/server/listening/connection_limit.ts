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

export class ConnectionLimit implements Iterable<Connection> {
  max: number;
  readonly #all = new Set<Connection>();
  /** Connections that do not count towards the limit, oldest first. */
  readonly #provisional = new Set<Connection>();

  /** @param max Includes connections from peers. */
  constructor(max: number) {
    this.max = max;
  }

  get size(): number {
    return this.#all.size;
  }

  [Symbol.iterator](): IterableIterator<Connection> {
    return this.#all.values();
  }

  /** Adds a new connection, which must already have a handler. */
  add(connection: Connection): void {
    const isFull = this.#taken >= this.max;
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
    if (this.#taken >= this.max + (who === 'peer' ? PEERS_SPARE : 0)) return false;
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
