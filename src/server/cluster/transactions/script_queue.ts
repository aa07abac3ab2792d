/** The scripts of one connection that wait to run across shards, in order, and the shards that they are known to need. */

import { SLOTS, slotOf } from '../../../codec/slots.ts';
import { footprintOf } from '../../../kv/operations/footprint.ts';
import type { Evaluated, Guard } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Done, Requester } from '../routing/router_job.ts';
import type { Shard } from '../shards/shard.ts';
import type { ShardMap } from '../shards/shard_map.ts';

/** A script that has missed a shard this often gets all of them, so that it finishes. */
const MISSES_MAX = 3;

export class ScriptQueue {
  /** A request with guards stands alone, since they are compared as the shards are locked. */
  readonly requests: readonly Evaluated[];
  readonly requester: Requester;
  /** Takes the results of a non-empty prefix. */
  readonly done: Done;
  /** The rounds that have failed, and when the queue stops trying. */
  failures = 0;
  deadlineMs = Number.POSITIVE_INFINITY;
  /** How long the locks must last, if a round has shown that. */
  patienceMs = 0;
  #slots: number[] | 'all' = [];
  #misses = 0;

  constructor(requests: readonly Evaluated[], requester: Requester, done: Done) {
    const guarded = requests.findIndex((request) => guardsOf(request).length > 0);
    this.requests = guarded < 0 ? requests : requests.slice(0, Math.max(1, guarded));
    this.requester = requester;
    this.done = done;
    for (const request of this.requests) this.#need(declaredSlots(request));
  }

  get guards(): readonly Guard[] {
    return guardsOf(this.requests[0]);
  }

  /** Its first script has touched these slots without having their locks. */
  onMiss(slots: readonly number[] | 'all'): void {
    this.#need(++this.#misses < MISSES_MAX ? slots : 'all');
  }

  shardsIn(map: ShardMap): readonly Shard[] {
    return this.#slots === 'all' ? map.all : this.#slots.map((slot) => map.ofSlot(slot));
  }

  fail(error: Result): void {
    this.done([error]);
  }

  #need(slots: readonly number[] | 'all'): void {
    this.#slots = slots === 'all' || this.#slots === 'all' ? 'all' : [...new Set([...this.#slots, ...slots])];
  }
}

/** The slot whose shard keeps the request's lane. If it stays in one shard, it is routed there too, before and after any split. */
export function laneSlotOf(request: Evaluated): number {
  const slots = declaredSlots(request);
  return slots === 'all' ? SLOTS - 1 : slots.reduce((highest, slot) => Math.max(highest, slot));
}

function declaredSlots(request: Evaluated): number[] | 'all' {
  const footprint = footprintOf(request);
  if (footprint === 'all') return 'all';
  return footprint.length === 0 ? [0] : footprint.map(({ key }) => slotOf(key));
}

function guardsOf(request: Evaluated): readonly Guard[] {
  return request.type === 'program' ? request.guards : [];
}
