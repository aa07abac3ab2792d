/**
 * The balancer's pause after a slow split. A split holds up its slots for a dozen syncs and an election, and a call across shards
 * needs all its shards at once. Without a pause it would wait for one split or transfer after another, until its time is up.
 */
import type { ShardMap } from '../shards/shard_map.ts';

/** The longest pause, in election timeouts. A split that has waited for a majority says little about the disks. */
const PAUSE_TIMEOUTS_MAX = 8;

export class SplitPause {
  readonly #map: ShardMap;
  readonly #electionTimeoutMs: number;
  /** When each split began, by the first slot of its new shard, until that has a leader. */
  readonly #beganAtMs = new Map<number, number>();
  #untilMs = 0;

  constructor(map: ShardMap, electionTimeoutMs: number) {
    this.#map = map;
    this.#electionTimeoutMs = electionTimeoutMs;
  }

  onSplit(slot: number, beganAtMs: number): void {
    this.#beganAtMs.set(slot, beganAtMs);
  }

  clear(): void {
    this.#beganAtMs.clear();
  }

  /** The pause lasts until the new shards have leaders, and then as long as their splits have taken. */
  isOver(nowMs: number): boolean {
    const pauseMsMax = PAUSE_TIMEOUTS_MAX * this.#electionTimeoutMs;
    for (const [slot, beganAtMs] of this.#beganAtMs) {
      const tookMs = Math.min(nowMs - beganAtMs, pauseMsMax);
      if (tookMs < pauseMsMax && !this.#hasLeader(slot)) continue;
      this.#beganAtMs.delete(slot);
      if (tookMs > this.#electionTimeoutMs) this.#untilMs = Math.max(this.#untilMs, nowMs + tookMs);
    }
    return this.#beganAtMs.size === 0 && nowMs >= this.#untilMs;
  }

  #hasLeader(slot: number): boolean {
    const shard = this.#map.isSplit ? this.#map.ofSlot(slot) : null;
    return shard?.first === slot && shard.leader !== null;
  }
}
