/** What the page shows of a node. Looking reads only memory, so it never changes a run. */
import { shardOfGroup } from '../../src/kv/shard/shard_group.ts';
import type { HostedGroup } from '../../src/server/cluster/groups/hosted_group.ts';
import type { Node } from '../../src/server/node/node.ts';
import type { World } from '../database/world/world.ts';
import { fileKindOf } from '../env/disk.ts';

export interface EntryView {
  readonly index: number;
  readonly term: number;
  readonly state: 'committed' | 'uncommitted' | 'torn';
}

/** A node's replica of one Raft group. */
export interface ReplicaView {
  /** The shard's first slot. Null for the first group, which holds all keys until a split. */
  readonly shard: number | null;
  readonly role: 'leader' | 'candidate' | 'follower' | 'learner' | 'not a member';
  readonly term: number;
  /** The end of the log. */
  readonly entries: readonly EntryView[];
}

export interface TableView {
  readonly path: string;
  readonly bytes: number;
  /** The node has not yet noticed a `flipped` bit. */
  readonly state: 'sound' | 'flipped' | 'damaged';
}

export interface NodeView {
  readonly id: number;
  readonly state: 'up' | 'starting' | 'down';
  /** For a node that is not up, as they were when it went down. */
  readonly replicas: readonly ReplicaView[];
  readonly tables: readonly TableView[];
  readonly isFrozen: boolean;
  readonly willTear: boolean;
}

export const ENTRIES_SHOWN = 8;

/** @param unsynced How to show the entries that are not yet durable. */
export function replicasOf(
  id: number,
  node: Node,
  unsynced: EntryView['state'] = 'uncommitted',
): ReplicaView[] {
  return [...node.groups.values()]
    .map((hosted) => replicaOf(id, hosted, unsynced))
    .sort((a, b) => (a.shard ?? -1) - (b.shard ?? -1));
}

function replicaOf(
  id: number,
  { group, log, replica: { raft } }: HostedGroup,
  unsynced: EntryView['state'],
): ReplicaView {
  const stateOf = (index: number): EntryView['state'] =>
    index > log.durableIndex ? unsynced : index <= raft.commitIndex ? 'committed' : 'uncommitted';
  const entries: EntryView[] = [];
  for (
    let index = Math.max(log.firstIndex, log.lastIndex - ENTRIES_SHOWN + 1);
    index <= log.lastIndex;
    index++
  )
    entries.push({ index, term: log.termAt(index), state: stateOf(index) });
  const { members, learners } = raft.configuration;
  const isMember = members.some((member) => member.id === id);
  const role = learners.includes(id) ? 'learner' : isMember ? raft.role : 'not a member';
  return { shard: shardOfGroup(group), role, term: raft.term, entries };
}

/**
 * The time until the node's first election timer runs out, by its own clock. Null if none runs, as on a leader. While a
 * replica refetches damaged entries, its deadline may be another timer's, so it is left out.
 */
export function electionInMs(world: World, id: number): number | null {
  const { node, clock } = world.machine(id);
  const deadlines = [...(node?.groups.values() ?? [])]
    .filter(
      ({ replica: { raft, isAsleep } }) => raft.role !== 'leader' && !isAsleep && raft.refetchStatus === null,
    )
    .filter(({ replica }) => replica.raft.configuration.voters.includes(id))
    .map(({ replica }) => replica.raft.deadlineMs);
  return deadlines.length === 0 ? null : Math.max(0, Math.min(...deadlines) - clock.monotonicMs());
}

export function tablesOf(world: World, id: number): TableView[] {
  const { disk, node } = world.machine(id);
  const groups = [...(node?.groups.values() ?? [])];
  const damaged = new Set(groups.flatMap(({ store }) => store.quarantined.map(({ path }) => path)));
  const flipped = new Set(world.atlas.injuries(id).map(({ path }) => path));
  return disk
    .files()
    .filter((path) => fileKindOf(path) === 'table')
    .map((path) => ({
      path,
      bytes: disk.sizeOf(path),
      state: damaged.has(path) ? 'damaged' : flipped.has(path) ? 'flipped' : 'sound',
    }));
}
