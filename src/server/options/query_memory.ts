/** The memory of a node's searches and other long reads. It is a part of the clients' share of the budget. */

import { ReadMemory } from '../../kv/records/read_memory.ts';
import { memoryPlan } from './memory_plan.ts';
import type { NodeOptions } from './node_options.ts';

/** Of the clients' share, what the reads may pin in memtables beyond those that the plan has. */
const PINNED_SHARE = 1 / 8;

export class QueryMemory {
  /** What the node's replicas hold for reads. */
  readonly reads: ReadMemory;
  /** The answers of shards that it joins for its clients. They wait for `reads`, so they must not take its room. */
  readonly joins: ReadMemory;

  constructor(options: NodeOptions, budget: { readonly clientBytesMax: number }) {
    const { memtables, clients } = memoryPlan(options);
    const room = {
      bytes: () => budget.clientBytesMax,
      pinnedBytes: memtables + PINNED_SHARE * clients,
      later: (task: () => void) => options.clock.later(task),
    };
    this.reads = new ReadMemory(room);
    this.joins = new ReadMemory(room);
  }

  get bytes(): number {
    return this.reads.bytes + this.joins.bytes;
  }
}
