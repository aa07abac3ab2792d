/**
 * A **view** is all groups of a copy, pinned at one moment. It never changes, so its reads need no locks, checks or barriers.
 *
 * A transaction across shards may be open at that moment. The copy must keep it open, since the next moment ends it. So the view
 * ends it in a draft: it has committed if its home has decided so, and is invisible otherwise.
 */

import { assert } from '../../base/assert.ts';
import { SLOTS, slotOf } from '../../codec/slots.ts';
import { footprintOf } from '../../kv/operations/footprint.ts';
import { isWrite } from '../../kv/operations/operation.ts';
import type { RequestBatch } from '../../kv/operations/request_batch.ts';
import type { ReadMemory } from '../../kv/records/read_memory.ts';
import { isShard } from '../../kv/records/shard_state.ts';
import type { Read, Request } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { finishOf } from '../../kv/shard/intents.ts';
import type { StateMachine } from '../../kv/state_machine.ts';
import { mayReach } from '../../kv/transactions/reach.ts';
import type { Work } from '../../kv/work.ts';
import type { Done, Requester } from '../../server/cluster/routing/router_job.ts';
import { isError, orDefect, type ShardCalls } from '../../server/cluster/shards/shard_calls.ts';
import { ShardReads } from '../../server/cluster/transactions/shard_reads.ts';
import { reportsRevision } from '../../server/connection/command_class.ts';
import { withEarlyChanges } from './early_feed.ts';
import type { RunReads, ViewGroup } from './view_group.ts';

export interface ViewParts {
  readonly calls: ShardCalls;
  readonly joins: ReadMemory;
  readonly run: RunReads;
  /** The error for reads once the copy must not be read any more; otherwise null. */
  readonly refusal: () => Result | null;
}

export class View {
  readonly parts: ViewParts;
  /** The first group has the users and the functions. */
  readonly system: ViewGroup;
  /** The groups that have keys, in slot order: the shards, or else the first group. */
  readonly all: readonly ViewGroup[];
  readonly groups: readonly ViewGroup[];
  /** Null unless the cluster is split. */
  readonly #reads: ShardReads<ViewGroup> | null;
  #holders = 1;

  /** The caller holds it. @param number Differs from that of the last view. */
  constructor(system: ViewGroup, shards: readonly ViewGroup[], number: number, parts: ViewParts) {
    this.parts = parts;
    this.system = system;
    this.all = shards.length === 0 ? [system] : shards.toSorted((a, b) => a.first - b.first);
    this.groups = [system, ...shards];
    this.#reads = shards.length === 0 ? null : new ShardReads(this, parts.calls, parts.joins, number);
  }

  get isSplit(): boolean {
    return this.#reads !== null;
  }

  /** @throws CorruptionError, DiskError */
  *prepare(wallMs: number): Work<void> {
    const { all } = this;
    const isWhole =
      all.every(({ first }, at) => first === (all[at - 1]?.end ?? 0)) && all.at(-1)?.end === SLOTS;
    assert(isWhole && isShard(all[0].state) === this.isSplit, 'the shards of a moment have each slot once');
    const decisionsOf = new Map(all.map(({ first, state }) => [first, state?.decisions]));
    for (const group of this.groups) {
      const finishes = [...(group.state?.intents ?? [])].map(([txn, { home }]) =>
        finishOf(txn, decisionsOf.get(home)?.get(txn), group.first),
      );
      yield* group.prepare(finishes, wallMs);
    }
  }

  hold(): void {
    this.#holders++;
  }

  release(): void {
    if (--this.#holders === 0) for (const group of this.groups) group.release();
  }

  ofKey(key: Uint8Array): ViewGroup {
    const { all } = this;
    if (all.length === 1) return all[0];
    const slot = slotOf(key);
    let low = 0;
    for (let high = all.length - 1; low < high;) {
      const middle = (low + high) >> 1;
      if (slot < all[middle].end) high = middle;
      else low = middle + 1;
    }
    return all[low];
  }

  /** For `ShardReads`. A view knows all its shards. */
  learnEnd(): void {}

  /** The one group that has all that the request needs, or null. */
  groupOf(request: Request): ViewGroup | null {
    if (this.#reads === null) return this.system;
    const footprint = footprintOf(request);
    if (footprint === 'all' || mayReach(request)) return null;
    if (footprint.length === 0) return this.system;
    const group = this.ofKey(footprint[0].key);
    for (let at = 1; at < footprint.length; at++) if (this.ofKey(footprint[at].key) !== group) return null;
    return group;
  }

  /** Answers a prefix of the batch, which begins with a read. All its reads have one level, which the view meets. */
  read(batch: RequestBatch, done: Done, requester: Requester): void {
    const first = batch[0] as Read;
    const hasRevisions = reportsRevision(first.readLevel);
    const machines: StateMachine[] = [];
    for (const request of batch) {
      const group = isWrite(request) ? null : this.groupOf(request);
      // A shard's revision is a position, which `ShardReads` gives.
      if (group === null || (hasRevisions && group !== this.system)) break;
      machines.push(group.machine);
    }
    const end: Done = (results) => {
      this.release();
      done(hasRevisions && machines.length > 0 ? results.map(this.#withRevision) : results);
    };
    this.hold();
    if (this.#reads !== null && machines.length === 0)
      this.parts.calls.start(orDefect(this.#reads.execute(first, requester)), (result) =>
        end([this.#completed(first, result)]),
      );
    else {
      const reads = machines.length === batch.length ? batch : batch.slice(0, machines.length);
      this.parts.run(reads as readonly Read[], machines, end);
    }
  }

  #completed(read: Read, result: Result): Result {
    return read.type === 'feed' ? (this.parts.refusal() ?? withEarlyChanges(this.all, read, result)) : result;
  }

  readonly #withRevision = (result: Result): Result =>
    isError(result)
      ? result
      : { type: 'list', items: [{ type: 'count', count: this.system.machine.appliedIndex }, result] };
}
