/**
 * The entries of all groups, in the order in which they were first applied. It tells whether a cut is one instant, and which
 * keys the model has there.
 *
 * A right cut need not be a prefix of this order: one leader may commit an entry after its mark while another still replicates
 * its marked one. Those two overlap, so either may come first. A cut is wrong if it lacks an entry that was applied before one
 * of its own was proposed.
 *
 * The moment before a drop on shards is no cut: groups that the drop leaves alone may be further. It must have every write of
 * keys that was applied before the drop's transaction began to commit.
 */

import { droppedBy } from '../../../../../src/backup/archiver/drops.ts';
import { rarely } from '../../../../../src/base/rare.ts';
import type { Write } from '../../../../../src/kv/requests/request.ts';
import { shardOfGroup } from '../../../../../src/kv/shard/shard_group.ts';
import type { Records } from '../../../model/database.ts';
import type { LogWatcher } from '../../oracle/commit_order.ts';
import { type ShardTime, shardAt, type Timeline } from '../../oracle/timeline.ts';

/** Backups end after this many entries, so that a long run needs no more memory. */
export const ENTRIES_MAX = 20_000;

/** The last entry of each group that a cut has. */
export type Ends = readonly { readonly group: number; readonly index: number }[];

interface Proposal {
  /** Counts the events of this order, since several may share a microsecond. */
  readonly proposedAt: number;
  readonly proposedAtUs: number;
  /** The transaction that the entry commits or finishes. */
  readonly txn: string | null;
  /** It empties a bucket, or commits a transaction that does. */
  readonly isDrop: boolean;
}

/** Stands for an entry that Raft itself has appended. */
const UNPROPOSED: Proposal = { proposedAt: 0, proposedAtUs: 0, txn: null, isDrop: false };

interface Applied extends Proposal {
  readonly group: number;
  readonly index: number;
  readonly appliedAt: number;
  readonly appliedAtUs: number;
  /** The model's records after it. A transaction across shards counts at its home's commit. */
  readonly records: Records;
  readonly shards: readonly ShardTime[];
}

export class EntryOrder implements LogWatcher {
  readonly #timeline: Timeline;
  readonly #nowUs: () => number;
  readonly #firstRecords: Records;
  readonly #applied: Applied[] = [];
  /** By group, index and term. */
  readonly #proposals = new Map<string, Proposal>();
  readonly #dropping = new Set<string>();
  /** The last applied index of each group. */
  readonly #lastOf = new Map<number, number>();
  #events = 0;

  constructor(timeline: Timeline, nowUs: () => number) {
    this.#timeline = timeline;
    this.#nowUs = nowUs;
    this.#firstRecords = timeline.latest.records;
  }

  get size(): number {
    return this.#applied.length;
  }

  onProposed(group: number, index: number, term: number, write: Write): void {
    const drops = droppedBy(write).length > 0;
    if (drops && 'txn' in write) this.#dropping.add(write.txn);
    this.#proposals.set(`${group} ${index} ${term}`, {
      proposedAt: ++this.#events,
      proposedAtUs: this.#nowUs(),
      txn: write.type === 'txn-commit' || write.type === 'txn-finish' ? write.txn : null,
      isDrop: 'txn' in write ? write.type === 'txn-commit' && this.#dropping.has(write.txn) : drops,
    });
  }

  onApplied(group: number, index: number, term: number): void {
    const name = `${group} ${index} ${term}`;
    const proposal = this.#proposals.get(name) ?? UNPROPOSED;
    this.#proposals.delete(name);
    const { records, shards } = this.#timeline.latest;
    this.#lastOf.set(group, index);
    this.#applied.push({
      group,
      index,
      ...proposal,
      appliedAt: ++this.#events,
      appliedAtUs: this.#nowUs(),
      records,
      shards,
    });
  }

  /**
   * Says why the cut is not the cluster at one instant between the two times, or returns null. Without times, it may also be the
   * moment before a drop.
   */
  problemOf(ends: Ends, fromUs?: number, toUs = Number.POSITIVE_INFINITY): string | null {
    const problem = this.#whyNoInstant(ends, fromUs ?? 0, toUs);
    if (problem === null || fromUs !== undefined) return problem;
    const isInside = insideOf(ends);
    const lacked = this.#applied.filter((entry) => !isInside(entry));
    const drop = lacked.find(({ isDrop }) => isDrop);
    if (drop === undefined) return problem;
    const before = lacked.find(
      ({ group, appliedAt }) =>
        appliedAt < drop.proposedAt &&
        (group === drop.group || (drop.txn !== null && shardOfGroup(group) !== null)),
    );
    return before === undefined
      ? null
      : `is the moment before ${describe(drop)}, but lacks ${describe(before)}`;
  }

  #whyNoInstant(ends: Ends, fromUs: number, toUs: number): string | null {
    const isInside = insideOf(ends);
    const lacked = this.#applied.find((entry) => !isInside(entry));
    if (lacked !== undefined && lacked.appliedAtUs < fromUs)
      return `lacks ${describe(lacked)}, though it began at ${fromUs} us`;
    for (const entry of this.#applied.filter(isInside)) {
      if (entry.proposedAtUs > toUs) return `has ${describe(entry)}, though it ended at ${toUs} us`;
      if (lacked !== undefined && entry.proposedAt > lacked.appliedAt)
        return `has ${describe(entry)}, but lacks ${describe(lacked)}`;
    }
    return null;
  }

  /** Whether the cut has a transaction's commit, and lacks the entry that brings it to some shard. */
  dividesTransaction(ends: Ends): boolean {
    const isInside = insideOf(ends);
    const ending = this.#applied.filter(({ txn }) => txn !== null);
    const unfinished = new Set(ending.filter((entry) => !isInside(entry)).map(({ txn }) => txn));
    return ending.some((entry) => isInside(entry) && unfinished.has(entry.txn));
  }

  /** A cut may have committed entries that no replica has applied yet. The model does not know their effect until then. */
  knows(ends: Ends): boolean {
    return ends.every(({ group, index }) => index <= this.lastIndexOf(group));
  }

  lastIndexOf(group: number): number {
    return this.#lastOf.get(group) ?? 0;
  }

  /** When the cut became outdated. Infinite if it has all entries. */
  outdatedAtUs(ends: Ends): number {
    const isInside = insideOf(ends);
    return this.#applied.find((entry) => !isInside(entry))?.appliedAtUs ?? Number.POSITIVE_INFINITY;
  }

  /** The time of each shard after the entries of the cut, in slot order. */
  timesAt(ends: Ends): ShardTime[] {
    const shards = ends.length === 1 ? ends : ends.filter(({ group }) => shardOfGroup(group) !== null);
    const times = shards.map(({ group, index }) => {
      const last = this.#applied.findLast((entry) => entry.group === group && entry.index <= index);
      const first = shardOfGroup(group) ?? 0;
      return { nowMs: 0, ...(last && shardAt(last.shards, first)), first };
    });
    return times.sort((one, other) => one.first - other.first);
  }

  /** The model's records after the entries of the cut. */
  recordsAt(ends: Ends): Records {
    const isInside = insideOf(ends);
    const lacked = this.#applied.findIndex((entry) => !isInside(entry));
    const prefix = lacked < 0 ? this.size : lacked;
    const records = new Map(this.#applied[prefix - 1]?.records ?? this.#firstRecords);
    for (let at = prefix + 1; at < this.size; at++) {
      const [{ records: before }, { records: after }] = [this.#applied[at - 1], this.#applied[at]];
      if (before === after || !isInside(this.#applied[at])) continue;
      rarely('a restored moment orders concurrent writes otherwise than the oracle');
      for (const name of before.keys()) if (!after.has(name)) records.delete(name);
      for (const [name, stored] of after) if (before.get(name) !== stored) records.set(name, stored);
    }
    return records;
  }
}

function insideOf(ends: Ends): (entry: Applied) => boolean {
  const lastOf = new Map(ends.map(({ group, index }) => [group, index]));
  return ({ group, index }) => index <= (lastOf.get(group) ?? 0);
}

function describe({ group, index, proposedAtUs, appliedAtUs }: Applied): string {
  return `entry ${index} of group ${group} (proposed at ${proposedAtUs} us, applied at ${appliedAtUs} us)`;
}
