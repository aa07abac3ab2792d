/**
 * Decides the next step for each shard, from the shards' reports and the settings alone. It keeps no state, so any node can
 * take over at any time.
 *
 * A replica moves in two steps: the new one is added as a learner, which Raft promotes, and then the surplus voter is removed.
 * A shard therefore never has fewer voters than before.
 */

import type { NodeId } from '../../../raft/message.ts';
import type { NodeState } from '../shards/shard_context.ts';
import type { ShardReport } from '../shards/shard_report.ts';
import type { Move, Settings } from '../shards/shard_settings.ts';

export type Placed = Pick<
  ShardReport,
  'first' | 'leader' | 'voters' | 'learners' | 'isChanging' | 'isSweeping'
>;

export interface Step {
  readonly shard: number;
  readonly type: 'add' | 'remove' | 'transfer';
  readonly node: NodeId;
}

export interface Plan {
  readonly steps: readonly Step[];
  /** No replica is being moved, and none needs to be. */
  readonly isSettled: boolean;
}

/** At most this many replicas are copied to one node at a time. */
const LEARNERS_MAX = 4;

export function replicasWanted({ replicas }: Settings, nodes: readonly NodeState[]): number {
  return Math.max(1, Math.min(replicas, nodes.length));
}

/** @param mayAct False for a shard that has no leader, or whose last step is not reported yet. */
export function planPlacement(
  nodes: readonly NodeState[],
  shards: readonly Placed[],
  settings: Settings,
  mayAct: (shard: Placed) => boolean,
): Plan {
  const placement = new Placement(nodes, shards, settings);
  const steps: Step[] = [];
  let isSettled = true;
  for (const shard of shards) {
    const step = !mayAct(shard) || shard.isChanging ? 'wait' : placement.replicaStep(shard);
    if (step !== null) isSettled = false;
    const taken = step ?? placement.leaderStep(shard);
    if (taken === 'wait' || taken === null) continue;
    placement.count(shard, taken);
    steps.push(taken);
  }
  return { steps, isSettled };
}

class Placement {
  readonly #nodes: ReadonlyMap<NodeId, NodeState>;
  readonly #settings: Settings;
  readonly #wanted: number;
  /** By node: the replicas that it will have once the moves in progress are done, its learners, and the shards it leads. */
  readonly #load = new Map<NodeId, number>();
  readonly #learners = new Map<NodeId, number>();
  readonly #leads = new Map<NodeId, number>();
  /** For each shard with a replica too many, the voter that goes. */
  readonly #surplus = new Map<Placed, NodeId>();

  constructor(nodes: readonly NodeState[], shards: readonly Placed[], settings: Settings) {
    this.#nodes = new Map(nodes.map((node) => [node.id, node]));
    this.#settings = settings;
    this.#wanted = replicasWanted(settings, nodes);
    for (const { voters, learners, leader } of shards) {
      for (const id of [...voters, ...learners]) add(this.#load, id, 1);
      for (const id of learners) add(this.#learners, id, 1);
      add(this.#leads, leader, 1);
    }
    for (const shard of shards) {
      if (shard.voters.length + shard.learners.length <= this.#wanted) continue;
      const leaving = this.#worst(shard, shard.learners);
      this.#surplus.set(shard, leaving);
      add(this.#load, leaving, -1);
    }
  }

  /** Null if the shard has the replicas that it should have. */
  replicaStep(shard: Placed): Step | 'wait' | null {
    const step = (type: Step['type'], node: NodeId): Step => ({ shard: shard.first, type, node });
    const { voters, learners, leader } = shard;
    const stuck = learners.find((id) => !this.#takesReplicas(id));
    if (stuck !== undefined) return step('remove', stuck);
    if (learners.length > 0) return 'wait';
    const surplus = this.#surplus.get(shard);
    if (surplus !== undefined) {
      const others = voters.filter((id) => id !== surplus);
      // Removing a live replica beside a dead one could cost the majority. Replace or await that one first.
      if (this.#isUp(surplus) && !others.every((id) => this.#isUp(id))) return 'wait';
      return surplus === leader ? step('transfer', least(others, this.#leads)) : step('remove', surplus);
    }
    const target = this.#target(shard);
    if (target === null) return null;
    // A snapshot would still carry the other half's keys.
    const isUrgent = !voters.every((id) => this.#isUp(id));
    return (this.#learners.get(target) ?? 0) >= LEARNERS_MAX || (shard.isSweeping && !isUrgent)
      ? 'wait'
      : step('add', target);
  }

  leaderStep({ first, leader, voters }: Placed): Step | null {
    const best = least(
      voters.filter((id) => this.#takesReplicas(id)),
      this.#leads,
    );
    if (best === undefined || best === leader) return null;
    const isReady = this.#nodes.get(best)?.isCatchingUp !== true;
    const isBetter = isReady && (this.#leads.get(leader) ?? 0) - (this.#leads.get(best) ?? 0) >= 2;
    return isBetter || this.#mustLeave(leader) ? { shard: first, type: 'transfer', node: best } : null;
  }

  /** Counts a step as done, for the decisions after it. */
  count(shard: Placed, { type, node }: Step): void {
    if (type === 'transfer') {
      add(this.#leads, shard.leader, -1);
      add(this.#leads, node, 1);
    } else if (type === 'add') {
      if (shard.voters.length >= this.#wanted) add(this.#load, this.#worst(shard, [node]), -1);
      add(this.#load, node, 1);
      add(this.#learners, node, 1);
    }
  }

  /** The node that should get a replica of the shard, or null. */
  #target(shard: Placed): NodeId | null {
    const { voters } = shard;
    const move = this.#moveOf(shard);
    if (move !== undefined && !voters.includes(move.to) && this.#takesReplicas(move.to)) return move.to;
    const free = [...this.#nodes.keys()].filter((id) => !voters.includes(id) && this.#takesReplicas(id));
    free.sort((a, b) => this.#loadOf(a) - this.#loadOf(b));
    const staying = voters.filter((id) => !this.#mustLeave(id));
    const inNewZone = free.find((id) => !staying.some((other) => this.#zoneOf(other) === this.#zoneOf(id)));
    if (staying.length < this.#wanted) return inNewZone ?? free[0] ?? null;
    if (inNewZone !== undefined && voters.some((id) => this.#sharesZone(id, voters))) return inNewZone;
    if (!this.#settings.isRebalancing || !voters.every((id) => this.#isUp(id))) return null;
    const zones = (ids: readonly NodeId[]): number => new Set(ids.map((id) => this.#zoneOf(id))).size;
    const evensOut = (id: NodeId): boolean => {
      const leaving = this.#worst(shard, [id]);
      const keepsZones = zones([...voters.filter((other) => other !== leaving), id]) >= zones(voters);
      return keepsZones && this.#loadOf(leaving) - this.#loadOf(id) >= 2;
    };
    return free.find(evensOut) ?? null;
  }

  /** The voter to give up once these nodes have been added. */
  #worst(shard: Placed, added: readonly NodeId[]): NodeId {
    const all = [...shard.voters, ...added];
    const move = this.#moveOf(shard);
    const rank = (id: NodeId): number[] => [
      Number(this.#mustLeave(id) && !this.#isUp(id)),
      Number(this.#mustLeave(id)),
      Number(id === move?.from),
      Number(id !== move?.to),
      Number(this.#sharesZone(id, all)),
      Number(!this.#isUp(id)),
      this.#loadOf(id),
      Number(id !== shard.leader),
    ];
    const compare = (a: number[], b: number[]): number =>
      b.map((value, at) => value - a[at]).find((difference) => difference !== 0) ?? 0;
    return shard.voters.toSorted((a, b) => compare(rank(a), rank(b)))[0];
  }

  #moveOf({ first }: Placed): Move | undefined {
    return this.#settings.moves.find(({ shard }) => shard === first);
  }

  #sharesZone(id: NodeId, ids: readonly NodeId[]): boolean {
    return ids.some((other) => other !== id && this.#zoneOf(other) === this.#zoneOf(id));
  }

  #zoneOf(id: NodeId): string {
    return this.#nodes.get(id)?.zone || `\0${id}`;
  }

  #loadOf(id: NodeId): number {
    return this.#load.get(id) ?? 0;
  }

  #isUp(id: NodeId): boolean {
    return this.#nodes.get(id)?.health === 'up';
  }

  /** The node is dead, is being drained, or was removed from the cluster. */
  #mustLeave(id: NodeId): boolean {
    return (this.#nodes.get(id)?.health ?? 'dead') === 'dead' || this.#settings.draining.includes(id);
  }

  #takesReplicas(id: NodeId): boolean {
    return this.#isUp(id) && !this.#mustLeave(id);
  }
}

function add(counts: Map<NodeId, number>, id: NodeId, amount: number): void {
  counts.set(id, (counts.get(id) ?? 0) + amount);
}

function least(ids: readonly NodeId[], counts: ReadonlyMap<NodeId, number>): NodeId {
  return ids.toSorted((a, b) => (counts.get(a) ?? 0) - (counts.get(b) ?? 0))[0];
}
