import { expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { type Placed, planPlacement } from '../../src/server/cluster/placement/placement.ts';
import type { NodeState } from '../../src/server/cluster/shards/shard_context.ts';
import { DEFAULT_SETTINGS, type Settings } from '../../src/server/cluster/shards/shard_settings.ts';

/** Carries out each plan at once, until there is nothing to do. No shard may ever have fewer voters than wanted. */
function converge(nodes: NodeState[], start: Placed[], settings: Settings): Placed[] {
  let shards = start;
  for (let round = 0; round < 500; round++) {
    const { steps, isSettled } = planPlacement(nodes, shards, settings, () => true);
    if (isSettled && steps.length === 0) return shards;
    shards = shards.map((shard) => {
      const step = steps.find((one) => one.shard === shard.first);
      const voters = [...shard.voters, ...shard.learners].filter(
        (id) => step?.type !== 'remove' || id !== step.node,
      );
      expect(voters.length).toBeGreaterThanOrEqual(settings.replicas);
      const leader = step?.type === 'transfer' ? step.node : shard.leader;
      expect(voters).toContain(leader);
      return { ...shard, voters, leader, learners: step?.type === 'add' ? [step.node] : [] };
    });
  }
  throw new Error('the balancer does not come to rest');
}

it.each(Array.from({ length: 40 }, (_none, seed) => seed))(
  'placement comes to rest, by zones and evenly, seed %i',
  (seed) => {
    const random = new SimRandom(`placement${seed}`);
    const [zones, perZone] = [random.between(3, 6), random.between(1, 3)];
    const nodes = Array.from(
      { length: zones * perZone + 1 },
      (_none, at): NodeState => ({ id: at + 1, zone: `z${Math.floor(at / perZone) % zones}`, health: 'up' }),
    );
    const drained = nodes.length;
    const voters = nodes.slice(-random.between(3, Math.min(5, nodes.length))).map(({ id }) => id);
    const start = Array.from({ length: random.between(1, 60) }, (_none, first) => ({
      first,
      leader: drained,
      voters,
      learners: [],
      isChanging: false,
      isSweeping: false,
    }));
    const shards = converge(nodes, start, {
      ...DEFAULT_SETTINGS,
      replicas: 3,
      isRebalancing: true,
      draining: [drained],
    });
    for (const shard of shards) {
      expect(shard.voters).not.toContain(drained);
      expect(new Set(shard.voters.map((id) => nodes[id - 1].zone)).size).toBe(3);
      expect(shard.voters).toHaveLength(3);
    }
    const loads = nodes
      .slice(0, -1)
      .map(({ id }) => shards.filter((shard) => shard.voters.includes(id)).length);
    expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(2);
  },
);

it('gives a node that is catching up no leaders for balance', () => {
  const idle = { leader: 1, voters: [1, 2], learners: [], isChanging: false, isSweeping: false };
  const leadersWith = (isCatchingUp: boolean): number[] => {
    const nodes = [1, 2].map(
      (id): NodeState => ({ id, zone: '', health: 'up', isCatchingUp: isCatchingUp && id === 2 }),
    );
    const shards = [0, 1].map((first) => ({ first, ...idle }));
    return converge(nodes, shards, { ...DEFAULT_SETTINGS, replicas: 2 }).map(({ leader }) => leader);
  };
  expect(leadersWith(true)).toEqual([1, 1]);
  expect(leadersWith(false)).toEqual([2, 1]);
});
