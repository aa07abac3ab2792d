/**
 * A promoted cluster's **origin**: the tables with which its groups began. With them and the log, a follower of the predecessor
 * misses no write of the successor. A node holds them from its first start, and only while they are of use.
 */

import type { Clock, Timer } from '../../../io/clock.ts';
import type { HeldTables } from '../../../lsm/store.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import type { ShardContext } from '../../cluster/shards/shard_context.ts';
import { readPromotion } from '../../cluster/system_keys.ts';
import { endOf } from './history_source.ts';

/** They keep deleted data on the disk. */
export const ORIGIN_KEPT_MS = 60 * 60_000;
const CHECK_MS = 5000;

export interface OriginGroup {
  readonly group: HostedGroup;
  /** The group's slots ended here. */
  readonly end: number;
  readonly held: HeldTables;
}

export class OriginTables {
  readonly #shards: ShardContext;
  readonly #isDiskShort: () => boolean;
  readonly #groups = new Map<HostedGroup, OriginGroup & { holders: number }>();
  readonly #untilMs: number;
  #timer: Timer | null = null;

  constructor(shards: ShardContext, clock: Clock, isDiskShort: () => boolean) {
    this.#shards = shards;
    this.#isDiskShort = isDiskShort;
    this.#untilMs = clock.monotonicMs() + ORIGIN_KEPT_MS;
  }

  /** Returns whether the replica is as the promotion has made it. */
  onGroup(group: HostedGroup): boolean {
    const { log, store, hardState } = group;
    const { term, vote } = hardState.initial;
    const isNew = term === 1 && vote === null && log.lastIndex < log.firstIndex && store.flushedIndex > 0;
    if (!isNew || readPromotion(this.#shards) === null) return false;
    this.#groups.set(group, { group, end: endOf(group), held: store.holdTables(), holders: 1 });
    this.#timer ??= this.#shards.options.clock.after(CHECK_MS, () => this.#check());
    return true;
  }

  /** The caller releases each. */
  hold(): OriginGroup[] {
    this.#dropUseless();
    return Array.from(this.#groups.values(), (origin) => {
      origin.holders++;
      return { ...origin, held: { ...origin.held, release: () => release(origin) } };
    });
  }

  stop(): void {
    this.#timer?.cancel();
    for (const origin of this.#groups.values()) release(origin);
    this.#groups.clear();
  }

  #check(): void {
    this.#dropUseless();
    this.#timer =
      this.#groups.size === 0 ? null : this.#shards.options.clock.after(CHECK_MS, () => this.#check());
  }

  #dropUseless(): void {
    const isOver = this.#shards.options.clock.monotonicMs() >= this.#untilMs || this.#isDiskShort();
    for (const [group, origin] of this.#groups) {
      if (!isOver && !group.replica.isStopped && group.log.firstIndex <= origin.held.flushedIndex + 1)
        continue;
      this.#groups.delete(group);
      release(origin);
    }
  }
}

function release(origin: { readonly held: HeldTables; holders: number }): void {
  if (--origin.holders === 0) origin.held.release();
}
