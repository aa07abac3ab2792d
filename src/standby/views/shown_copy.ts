/** All that a standby holds of one copy: the pins of its views, the reads that run on them, and its vector indexes. */

import { assert } from '../../base/assert.ts';
import { shardDirectory } from '../../directory/paths.ts';
import type { PinnedView } from '../../kv/records/key_value_store.ts';
import { OK } from '../../kv/requests/answers.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { Store } from '../../lsm/store.ts';
import { ReadBatches } from '../../replica/read_batches.ts';
import type { SharedParts } from '../../server/cluster/groups/host_group.ts';
import type { ShardCalls } from '../../server/cluster/shards/shard_calls.ts';
import { FIRST_GROUP } from '../../server/options/node_options.ts';
import type { CopiedGroup, Copy } from './copy.ts';
import { ShownIndexes } from './shown_indexes.ts';
import { View, type ViewParts } from './view.ts';
import { type RunReads, ViewGroup } from './view_group.ts';

const CLOSED = errorResult('unavailable', 'the standby has replaced its copy during the read');

export class ShownCopy {
  readonly #shared: SharedParts;
  readonly #first: CopiedGroup;
  readonly #batches: ReadBatches;
  readonly #parts: ViewParts;
  readonly #indexes = new Map<Store, ShownIndexes>();
  readonly #pins = new Set<PinnedView>();
  #refusal: Result | null = null;
  #views = 0;

  constructor(copy: Copy, shared: SharedParts, calls: ShardCalls) {
    const refusal = (): Result | null => this.#refusal;
    this.#shared = shared;
    this.#first = firstOf(copy);
    this.#batches = new ReadBatches({
      stateMachine: this.#first.machine,
      openAnswers: shared.openAnswers,
      clock: shared.options.clock,
      // Reads have no time of their own, so none waits for a tick.
      time: { tick: (done) => done(OK), nowMs: () => 0 },
      refusal,
    });
    this.#parts = { calls, joins: shared.queryMemory.joins, run: this.#run, refusal };
  }

  isOf(copy: Copy): boolean {
    return firstOf(copy).store === this.#first.store;
  }

  /** A view of the copy's present state, which is not prepared yet. */
  pin(copy: Copy): View {
    const pin = (copied: CopiedGroup): ViewGroup => new ViewGroup(copied, this.#pin(copied.store), this.#run);
    const shards = [...copy.groups].flatMap(([group, copied]) => (group === FIRST_GROUP ? [] : pin(copied)));
    return new View(pin(this.#first), shards, this.#views++, this.#parts);
  }

  /** Gives a prepared view its indexes. Call it in the turn in which requests begin to see it. */
  show(view: View, { directory, groups }: Copy): void {
    const { options, vectorMemory, queryMemory } = this.#shared;
    const shardOf = new Map([...groups].map(([group, { store }]) => [store, shardOfGroup(group)]));
    for (const { copied, pinned, machine } of view.groups) {
      let indexes = this.#indexes.get(copied.store);
      if (indexes === undefined) {
        const own = shardDirectory(directory, shardOf.get(copied.store) ?? null);
        options.disk.makeDirectory(own);
        indexes = new ShownIndexes(pinned.pin(), {
          ...options.vectors,
          onMemoryChange: vectorMemory.onChange,
          disk: options.disk,
          directory: own,
          clock: options.clock,
          logger: options.logger,
          onDamage: (error) => copied.machine.onDamage(error),
        });
        this.#indexes.set(copied.store, indexes);
        copied.machine.useIndexes(indexes);
      }
      indexes.show(pinned.pin());
      machine.useIndexes(indexes.vectors);
      machine.readMemory = queryMemory.reads;
    }
  }

  /** Its reads fail, and nothing touches its stores afterwards. */
  close(): void {
    this.#refusal = CLOSED;
    this.#batches.stop(CLOSED);
    for (const indexes of this.#indexes.values()) indexes.stop();
    for (const pin of this.#pins) pin.release();
  }

  #pin(store: Store): PinnedView {
    const state = store.pin();
    const pin: PinnedView = {
      get: (key) => state.get(key),
      peek: (key) => state.peek(key),
      iterator: state.iterator,
      memtables: state.memtables,
      release: () => {
        this.#pins.delete(pin);
        state.release();
      },
    };
    this.#pins.add(pin);
    return pin;
  }

  readonly #run: RunReads = (reads, machines, done) =>
    this.#batches.run(
      reads,
      0,
      ({ results, refusal }) => done(results.length === 0 && refusal !== null ? [refusal] : results),
      machines,
    );
}

function firstOf({ groups }: Copy): CopiedGroup {
  const first = groups.get(FIRST_GROUP);
  assert(first !== undefined, 'a copy has the first group');
  return first;
}
