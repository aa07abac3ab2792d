/** Wakes the sleeping streams of a node when it has applied an entry that they may show. One timer serves them all. */

import { size } from '../../../base/sizes.ts';
import type { Timer } from '../../../io/clock.ts';
import { progressOf, rereadMsOf } from '../../cluster/feed_progress.ts';
import type { Shards } from '../../cluster/shards.ts';

const POLL_MS = 10;
/** The most sleepers that one poll wakes, which bounds the share of the processor that waiting can take. */
const WAKES_MAX = size('driver-wakes', 256, 1);

export interface Sleeper {
  /** The key whose shard it watches; null for all shards. */
  readonly key: Uint8Array | null;
  /** `ProgressWatch.of` its key, and the time, when its last read began. */
  readonly progress: number;
  readonly readAtMs: number;
  /** It is not woken before this time. */
  readonly restsUntilMs: number;
  wake(): void;
}

export class ProgressWatch {
  readonly #shards: Shards;
  /** In the order in which they went to sleep. */
  readonly #sleepers = new Set<Sleeper>();
  #timer: Timer | null = null;

  constructor(shards: Shards) {
    this.#shards = shards;
  }

  /** A number that changes whenever this node applies an entry of the key's shard, or of any shard. */
  of(key: Uint8Array | null): number {
    const { map, first, standby } = this.#shards;
    if (standby !== null) return standby.progress;
    if (!map.isSplit) return first.store.appliedIndex;
    return key === null ? progressOf(this.#shards) : (map.ofKey(key).hosted?.store.appliedIndex ?? 0);
  }

  add(sleeper: Sleeper): void {
    this.#sleepers.add(sleeper);
    this.#timer ??= this.#shards.options.clock.after(POLL_MS, this.#poll);
  }

  remove(sleeper: Sleeper): void {
    this.#sleepers.delete(sleeper);
    if (this.#sleepers.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  readonly #poll = (): void => {
    const { map, options } = this.#shards;
    const rereadMs = rereadMsOf(map);
    const nowMs = options.clock.monotonicMs();
    const dueAtMs = nowMs - rereadMs;
    const ofAll = this.of(null);
    const due: Sleeper[] = [];
    for (const sleeper of this.#sleepers) {
      const { key, progress, readAtMs, restsUntilMs } = sleeper;
      if (nowMs < restsUntilMs) continue;
      if (readAtMs > dueAtMs && progress === (key === null ? ofAll : this.of(key))) continue;
      this.#sleepers.delete(sleeper);
      if (due.push(sleeper) >= WAKES_MAX.value) break;
    }
    this.#timer = this.#sleepers.size > 0 ? options.clock.after(POLL_MS, this.#poll) : null;
    for (const sleeper of due) sleeper.wake();
  };
}
