/** The shards as this node knows them, for SHARD LIST, SHARD STATUS, INFO and the metrics. */
import type { NodeId } from '../../../raft/message.ts';
import type { Replica } from '../../../replica/replica.ts';
import type { HostedGroup } from '../groups/hosted_group.ts';
import type { Shard } from '../shards/shard.ts';
import type { NodeState, ShardContext } from '../shards/shard_context.ts';
import { planPlacement } from './placement.ts';

export const SHARD_STATES = ['no-leader', 'degraded', 'moving', 'sweeping', 'idle', 'active'] as const;

export interface ShardRow {
  readonly shard: Shard;
  readonly leader: NodeId | null;
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
  readonly bytes: number;
  /**
   * The first that applies. `degraded`: a voter is unreachable, or there are fewer voters than the setting `replicas`.
   * `sweeping`: it still deletes the other half of a split.
   */
  readonly state: (typeof SHARD_STATES)[number];
}

/** Placement waits for a node's first pulse, which names its zone. Nodes send none before a split, but they are not down. */
function healthOf({ id, health }: NodeState, { peers, gossip }: ShardContext): NodeState['health'] {
  return !gossip.zones.has(id) && peers.isUp(id) ? 'up' : health;
}

export function shardRows(shards: ShardContext): ShardRow[] {
  const up = shards.nodes().flatMap((node) => (healthOf(node, shards) === 'up' ? [node.id] : []));
  const { replicas } = shards.settings.current;
  return shards.map.all.map((shard) => {
    const { report, leader, hosted } = shard;
    const { voters = [], learners = [] } = report ?? hosted?.replica.raft.configuration ?? {};
    const conditions = {
      'no-leader': leader === null,
      // No voters are known while a new shard's first report is on its way.
      degraded: voters.length > 0 && (voters.length < replicas || !voters.every((id) => up.includes(id))),
      moving: learners.length > 0 || report?.isChanging === true,
      sweeping: report?.isSweeping === true,
      idle: report?.state === 'asleep',
      active: true,
    };
    return {
      shard,
      leader,
      voters,
      learners,
      bytes: report?.bytes ?? 0,
      state: SHARD_STATES.find((state) => conditions[state]) ?? 'active',
    };
  });
}

/** The replicas on this node that have the keys of group 1 or of its shards. */
export function replicasWithKeys({ map, first }: ShardContext): Replica[] {
  if (!map.isSplit) return [first.replica];
  return map.all.flatMap(({ hosted, isCurrent }) => (hosted !== null && isCurrent ? [hosted.replica] : []));
}

/** Group 1, and the replicas of shards on this node. */
export function hostedGroups({ map, first }: ShardContext): HostedGroup[] {
  return [first, ...map.all.flatMap(({ hosted }) => hosted ?? [])];
}

export function shardsWithoutLeader({ map }: Pick<ShardContext, 'map'>): number[] {
  return map.all.flatMap(({ first, leader }) => (leader === null ? [first] : []));
}

export function degradedShards(shards: ShardContext): number[] {
  return shardRows(shards).flatMap(({ shard, state }) => (state === 'degraded' ? [shard.first] : []));
}

/** The fields of INFO. A cluster that was never split has none. */
export function shardInfo(shards: ShardContext): Record<string, string | number> {
  const { map } = shards;
  if (!map.isSplit) return {};
  return {
    shards: map.all.length,
    shards_hosted: map.all.filter(({ hosted }) => hosted !== null).length,
    shards_led: map.all.filter(({ isLeader }) => isLeader).length,
    shards_without_leader: shardsWithoutLeader({ map }).join(' ') || 'none',
    shards_degraded: degradedShards(shards).join(' ') || 'none',
  };
}

/** The settings, the work that is left, and a line for each node. */
export function shardStatus(shards: ShardContext): Record<string, string | number> {
  const { map, settings } = shards;
  const { replicas, splitBytes, deadMs, splits, moves, draining, isRebalancing } = settings.current;
  const [rows, nodes] = [shardRows(shards), shards.nodes()];
  const reports = map.all.flatMap(({ report }) => report ?? []);
  const plan = planPlacement(nodes, reports, settings.current, () => true);
  const hasWishes = splits.length + moves.length > 0 || isRebalancing;
  const isSettled =
    !hasWishes &&
    plan.isSettled &&
    plan.steps.length === 0 &&
    rows.every(({ shard, leader }) => leader !== null && shard.report?.end === shard.end);
  const lines = nodes.map((node) => {
    const [{ id, zone }, health] = [node, healthOf(node, shards)];
    const held = rows.filter(({ voters, learners }) => voters.includes(id) || learners.includes(id)).length;
    const state = health === 'up' && draining.includes(id) ? (held === 0 ? 'drained' : 'draining') : health;
    return [
      `node_${id}`,
      `state=${state},replicas=${held},leaders=${rows.filter(({ leader }) => leader === id).length},zone=${zone}`,
    ];
  });
  return {
    shards: rows.length,
    replicas,
    split_bytes: splitBytes,
    dead_ms: deadMs,
    splits_left: splits.filter((slot) => !map.isSplit || map.ofSlot(slot).first !== slot).length,
    moves_left: moves.length,
    rebalancing: isRebalancing ? 'yes' : 'no',
    settled: isSettled ? 'yes' : 'no',
    degraded: rows.filter(({ state }) => state === 'degraded').length,
    ...Object.fromEntries(lines),
  };
}
