/** Measures how far a follower is behind its master, by asking the master for its offset. */

import { linkToRedis } from '../from_redis/masters.ts';
import type { RedisPlace } from '../from_redis/redis_url.ts';
import { bulkOf } from '../record.ts';
import type { Follower } from './follower.ts';
import type { StreamPlace } from './replica_link.ts';

export interface Lag {
  readonly bytes: number;
  /** The follower has everything that the master had this long ago. */
  readonly ms: number;
}

const TIMEOUT_MS = 8000;

export class LagMeter {
  readonly #follower: Follower;
  readonly #from: RedisPlace;
  /** What the master answered, oldest first, as far as the follower has not reached it. */
  #samples: { readonly place: StreamPlace; readonly askedAtMs: number }[] = [];
  /** The follower has all writes that the master had at this time. */
  reachedMs = Number.NEGATIVE_INFINITY;

  constructor(follower: Follower, from: RedisPlace) {
    this.#follower = follower;
    this.#from = from;
  }

  /** Null while the master does not answer, or the follower does not stream from it. */
  async measure(): Promise<Lag | null> {
    const askedAtMs = performance.now();
    const place = await this.#askMaster();
    const { position, isStreaming } = this.#follower;
    if (place === null || !isStreaming || position?.replicationId !== place.replicationId) {
      this.#samples = [];
      return null;
    }
    this.#samples.push({ place, askedAtMs });
    const reached = this.#samples.filter((sample) => sample.place.offset <= position.offset);
    this.reachedMs = reached.at(-1)?.askedAtMs ?? this.reachedMs;
    this.#samples = this.#samples.slice(reached.length);
    const oldestMs = this.#samples.at(0)?.askedAtMs ?? askedAtMs;
    return { bytes: Math.max(0, place.offset - position.offset), ms: askedAtMs - oldestMs };
  }

  async #askMaster(): Promise<StreamPlace | null> {
    const link = linkToRedis([this.#follower.master.address], this.#from, TIMEOUT_MS);
    const sections = await link.ask(['server', 'replication'].map((name) => ['INFO', name])).catch(() => []);
    link.close();
    const text = sections.map(bulkOf).join('');
    const [replicationId, offset] = ['replid', 'repl_offset'].map(
      (name) => new RegExp(`^master_${name}:(\\w+)`, 'm').exec(text)?.[1],
    );
    if (replicationId === undefined) return null;
    this.#follower.onInfo(text, Number(offset));
    return { replicationId, offset: Number(offset) };
  }
}
