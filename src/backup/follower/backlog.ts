/**
 * Applies a long moment of several groups so that it passes through **whole states**. In such a state, each transaction across
 * shards is either not committed, or can be completed from the intents and its decision, as at a moment. A cluster gives all that a
 * follower has missed as one moment, and a Redis could not take that in one MULTI.
 *
 * Two-phase commit orders a transaction's entries: those that prepare it, the commit, each other shard's finish, and the entry that
 * forgets it. A finish and a forget wait for their turn here. No entry says that a shard has prepared all, so before each whole state
 * the shards that lack a committed part go on until that transaction's next entry in their logs is its finish.
 */

import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import type { Steps } from '../../io/steps.ts';
import type { ShardState } from '../../kv/records/shard_state.ts';
import { groupOfShard } from '../../kv/shard/shard_group.ts';
import type { GroupId, Index } from '../../log/entry.ts';
import type { EntryRun } from '../../wire/backup/history_transfer.ts';
import type { Replay } from '../restore/replay.ts';
import { type Stretch, Stretches } from './stretches.ts';

/** So much of the log lies between two whole states. */
export const STEP_BYTES = size('backlog-step-bytes', 1024 * 1024, 300);
/** The groups share this much for the entries that are read ahead. */
const AHEAD_BYTES = size('backlog-ahead-bytes', 16 * 1024 * 1024, 1000);

export interface BacklogOptions {
  readonly replay: Replay;
  /** The numbers of each group's runs, in order. */
  readonly runs: ReadonlyMap<GroupId, readonly Index[]>;
  readonly read: (run: Index) => EntryRun;
  /** Names the source in an error. */
  readonly address: string;
  readonly onWhole: () => Steps<void>;
}

export class Backlog {
  readonly #options: BacklogOptions;
  /** The groups that have entries left. The first has waited longest for its turn. */
  readonly #logs = new Map<GroupId, Stretches>();
  /** The new shards that have not applied their first entry. */
  readonly #unborn = new Set<GroupId>();
  /** For each committed transaction, the groups that lack its finish. */
  readonly #lacking = new Map<string, Set<GroupId>>();

  /** The replay must be at a moment. */
  constructor(options: BacklogOptions) {
    const { replay, runs, read } = options;
    this.#options = options;
    const aheadBytes = Math.min(STEP_BYTES.value / 4, AHEAD_BYTES.value / runs.size);
    for (const [group, numbers] of runs) {
      this.#logs.set(group, new Stretches(numbers, read, aheadBytes));
      if (!replay.groups.has(group)) this.#unborn.add(group);
    }
    // Sorted, since a restart loads the groups and their intents in another order.
    for (const group of [...replay.groups.keys()].sort((a, b) => a - b)) {
      const intents = [...(this.#shard(group)?.intents ?? [])].sort(
        ([, a], [, b]) => a.revision - b.revision,
      );
      for (const [txn, { home }] of intents)
        if (this.#shard(groupOfShard(home))?.decisions.has(txn))
          this.#lacking.getOrInsert(txn, new Set()).add(group);
    }
  }

  /** The same log always gives the same whole states. */
  *apply(): Steps<void> {
    for (let bytes = 0; this.#logs.size > 0;) {
      const behind = bytes < STEP_BYTES.value ? undefined : this.#behind();
      if (behind === null) {
        sometimes('a backlog passes through a whole state');
        yield* this.#options.onWhole();
        bytes = 0;
      } else bytes += yield* this.#applyNext(this.#choose(behind));
    }
  }

  /** A group that must go on before the state is whole, or null. */
  #behind(): GroupId | null {
    for (const group of this.#unborn) if (this.#options.replay.groups.has(group)) return group;
    for (const [txn, groups] of this.#lacking)
      for (const group of groups) if (this.#logs.get(group)?.mayPrepare(txn)) return group;
    return null;
  }

  #choose(wanted: GroupId | undefined): GroupId {
    const first = wanted === undefined ? null : this.#readyFor(wanted, new Set());
    if (first !== null) return first;
    for (const group of this.#logs.keys()) {
      const ready = this.#readyFor(group, new Set());
      if (ready !== null) return ready;
    }
    // The stores end the same in any order. A parent has a lower number than its children.
    return Math.min(...this.#logs.keys());
  }

  /** The group, or else one that it waits for. Null if it cannot go on before those that were `asked` have. */
  #readyFor(group: GroupId, asked: Set<GroupId>): GroupId | null {
    const log = this.#logs.get(group);
    if (log === undefined || asked.has(group) || !this.#options.replay.groups.has(group)) return null;
    asked.add(group);
    const { write } = log.first;
    if (write === null) return group;
    const awaited = this.#awaitedBy(group, write);
    if (awaited !== undefined) return this.#readyFor(awaited, asked);
    if (write.type !== 'txn-commit' || !this.#shard(group)?.intents.has(write.txn)) return group;
    // A quiet home must not run far ahead. But if the commit has no effect, another shard may have aborted already.
    const unprepared = write.others
      ?.map(groupOfShard)
      .find((other) => !this.#shard(other)?.intents.has(write.txn));
    return (unprepared === undefined ? null : this.#readyFor(unprepared, asked)) ?? group;
  }

  /** A group with an entry that must come before this write. */
  #awaitedBy(group: GroupId, write: NonNullable<Stretch['write']>): GroupId | undefined {
    if (write.type === 'txn-finish') {
      const intent = this.#shard(group)?.intents.get(write.txn);
      const isEarly = write.commits && intent !== undefined && !this.#lacking.has(write.txn);
      return isEarly ? groupOfShard(intent.home) : undefined;
    }
    const forgotten =
      write.type === 'txn-forget' ? [write.txn] : write.type === 'txn-commit' ? write.forgets : [];
    return forgotten?.flatMap((txn) => [...(this.#lacking.get(txn) ?? [])])[0];
  }

  /** Returns how many bytes it has applied. */
  *#applyNext(group: GroupId): Steps<number> {
    const log = this.#logs.get(group) as Stretches;
    const { run, write } = log.first;
    const hadIntent = write !== null && this.#shard(group)?.intents.has(write.txn) === true;
    yield* this.#options.replay.apply(run, this.#options.address);
    this.#unborn.delete(group);
    this.#logs.delete(group);
    if (log.advance()) this.#logs.set(group, log);
    if (hadIntent && write.type === 'txn-commit') {
      const decision = this.#shard(group)?.decisions.get(write.txn);
      if (decision !== undefined) this.#lacking.set(write.txn, new Set(decision.others.map(groupOfShard)));
    } else if (hadIntent && write.type === 'txn-finish') {
      const groups = this.#lacking.get(write.txn);
      if (groups?.delete(group) && groups.size === 0) this.#lacking.delete(write.txn);
    }
    return run.entries.length;
  }

  #shard(group: GroupId): ShardState | null {
    return this.#options.replay.groups.get(group)?.machine.shard ?? null;
  }
}
