/**
 * Chooses the shards that a pulse reviews, so that sleeping ones cost almost nothing. Those with work are reviewed every time,
 * the others in turn, and all when a peer has come, gone or fallen silent.
 */
import { size } from '../../../base/sizes.ts';
import { DEFAULT_TIMING } from '../../../raft/core.ts';
import type { Shard } from './shard.ts';
import type { ShardContext } from './shard_context.ts';

/** Each pulse reviews this many shards in turn. */
const IN_TURN = size('shards-reviewed-in-turn', 32, 1);

export class ReviewSchedule {
  readonly #shards: ShardContext;
  readonly #busy = new Set<Shard>();
  #next = 0;
  #peerStates = '';

  constructor(shards: ShardContext) {
    this.#shards = shards;
  }

  onTurn(shard: Shard): void {
    if (!shard.isAtRest) this.#busy.add(shard);
  }

  due(nowMs: number): readonly Shard[] {
    const { map, peers, options } = this.#shards;
    const { electionTimeoutMs } = options.timing ?? DEFAULT_TIMING;
    const before = this.#peerStates;
    this.#peerStates = [...peers.linked()]
      .map((id) => [id, peers.isUp(id), nowMs - peers.watch.heardAtMs(id) < electionTimeoutMs])
      .join();
    if (before !== this.#peerStates || map.all.length <= IN_TURN.value) return map.all;
    const due = new Set(this.#busy);
    for (const shard of due) if (shard.isAtRest) this.#busy.delete(shard);
    for (let left = IN_TURN.value; left > 0; left--) due.add(map.all[this.#next++ % map.all.length]);
    return [...due];
  }
}
