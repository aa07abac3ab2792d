/** The state machine's state before the latest entry, for suspending or abandoning that entry. Its fields are reused. */
import type { Index } from '../log/entry.ts';
import { emptyCatalogue } from './records/collections.ts';
import type { MachineState } from './records/live_keys.ts';
import type { ShardState } from './records/shard_state.ts';

const NO_DROPS: ReadonlyMap<string, Index> = new Map();

export class StateBefore {
  #nowMs = 0;
  #wallOffsetMs = 0;
  #nextDueMs = 0;
  #catalogue = emptyCatalogue();
  #shard: ShardState | null = null;
  #drops = NO_DROPS;
  #retirement: MachineState['retirement'];

  remember({ nowMs, wallOffsetMs, nextDueMs, catalogue, shard, drops, retirement }: MachineState): void {
    this.#nowMs = nowMs;
    this.#wallOffsetMs = wallOffsetMs;
    this.#nextDueMs = nextDueMs;
    this.#catalogue = catalogue;
    this.#shard = shard;
    this.#retirement = retirement;
    this.#drops = drops.size === 0 ? NO_DROPS : new Map(drops);
  }

  copy(): MachineState {
    return {
      nowMs: this.#nowMs,
      wallOffsetMs: this.#wallOffsetMs,
      nextDueMs: this.#nextDueMs,
      catalogue: this.#catalogue,
      shard: this.#shard,
      drops: new Map(this.#drops),
      retirement: this.#retirement,
    };
  }

  restore(state: MachineState): void {
    state.nowMs = this.#nowMs;
    state.wallOffsetMs = this.#wallOffsetMs;
    state.nextDueMs = this.#nextDueMs;
    state.catalogue = this.#catalogue;
    state.shard = this.#shard;
    state.retirement = this.#retirement;
    state.drops.clear();
    for (const [bucket, revision] of this.#drops) state.drops.set(bucket, revision);
  }
}
