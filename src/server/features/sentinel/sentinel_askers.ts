/**
 * Recognises the connection that a client opens after asking SENTINEL for the master. ioredis drops it unless a plain INFO has
 * Redis' role, but programs written for EnvelopeDB read the Raft role there.
 */

import { RecentMap } from '../../../base/recent_map.ts';
import type { Connection } from '../../../io/network.ts';

/** A client connects within this time of the answer. */
const CONNECT_MS = 2000;
const HOSTS_MAX = 10_000;

export class SentinelAskers {
  readonly #askedAtMs = new RecentMap<number>(CONNECT_MS, HOSTS_MAX);

  onAsked(host: string, nowMs: number): void {
    this.#askedAtMs.set(host, nowMs, nowMs);
  }

  hasAsked(connection: Connection, connectedAtMs: number): boolean {
    const askedAtMs = this.#askedAtMs.get(hostOf(connection));
    // The same host may have asked again since, for another connection.
    return askedAtMs !== undefined && Math.abs(connectedAtMs - askedAtMs) < CONNECT_MS;
  }
}

export function hostOf({ remote }: Connection): string {
  return remote.replace(/:\d+$/, '');
}
