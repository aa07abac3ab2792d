/**
 * Admits the answers of shards that a node joins for a search. Their size is known only when they arrive, and they cannot be paused.
 * So if they find no room, the node drops them, waits for the permit of `read_memory.ts`, and asks the shards again.
 */

import { sometimes } from '../../../base/rare.ts';
import { wrongTypeResult } from '../../../kv/records/live_keys.ts';
import type { HeldMemory, Holder, ReadMemory } from '../../../kv/records/read_memory.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import type { Requester } from '../routing/router_job.ts';
import { Alarm, type ShardCalls, type Task } from '../shards/shard_calls.ts';

const NO_ROOM = errorResult(
  'overloaded',
  'overloaded: the memory for joining the answers of shards is used up',
);
/** A join that waits looks this often whether its client is still there. */
const LOOK_MS = 1000;
/** A result and the value that a join makes of it, besides their contents. */
const ITEM_BYTES = { list: 100, string: 150, other: 60 };

export class JoinMemory implements Holder {
  readonly #held: HeldMemory;
  #hasDropped = false;

  private constructor(held: HeldMemory) {
    this.#held = held;
  }

  /** Runs the join, and again if it has returned the error of `admit`. */
  static *run(
    memory: ReadMemory,
    calls: Pick<ShardCalls, 'isStopped'>,
    requester: Requester,
    join: (memory: JoinMemory) => Task<Result>,
  ): Task<Result> {
    const held = memory.open();
    try {
      const result = yield* join(new JoinMemory(held));
      if (result !== NO_ROOM) return result;
      sometimes('a join of shards waits for memory');
      held.hold(-held.bytes);
      held.needsPermit = true;
      for (const alarm = new Alarm(); held.pauses(alarm.ring); yield { pauseMs: LOOK_MS, alarm })
        if (calls.isStopped || requester.hasGivenUp) return NO_ROOM;
      return yield* join(new JoinMemory(held));
    } finally {
      held.close();
    }
  }

  /** Call it as soon as an answer arrives. Returns the answer, or an error in its place. */
  readonly admit = (answer: Result): Result => {
    if (this.#hasDropped) return NO_ROOM;
    try {
      this.#held.hold(heapBytesOf(answer));
    } catch (error) {
      return wrongTypeResult(error);
    }
    this.#hasDropped = !this.#held.mayGoOn();
    if (this.#hasDropped) this.forget(answer);
    return this.#hasDropped ? NO_ROOM : answer;
  };

  /** The answer is no longer kept. */
  forget(answer: Result): void {
    this.#held.hold(-heapBytesOf(answer));
  }

  hold(bytes: number): void {
    this.#held.hold(bytes);
  }
}

export function heapBytesOf(result: Result): number {
  if (result.type === 'value') return ITEM_BYTES.string + (result.value?.length ?? 0);
  if (result.type !== 'list' && result.type !== 'map') return ITEM_BYTES.other;
  let bytes = ITEM_BYTES.list;
  for (const item of result.items) bytes += heapBytesOf(item);
  return bytes;
}
