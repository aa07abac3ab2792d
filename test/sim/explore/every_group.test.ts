import { expect, it } from 'vitest';
import { playSteps } from '../../../sim/database/explore/run/short_run.ts';
import type { Setup, Step } from '../../../sim/database/explore/short_scenario.ts';
import { groupOfShard } from '../../../src/kv/shard/shard_group.ts';
import { FIRST_GROUP } from '../../../src/server/options/node_options.ts';

const SHARD = groupOfShard(8000);

it.each<[string, Setup, Step[], number]>([
  ['a shard', { nodes: 1, splits: [8000] }, [], SHARD],
  ['a log that begins at a high index', { nodes: 1, lastIndex: 2 ** 32 - 3 }, [], FIRST_GROUP],
  ['a restored shard', { nodes: 1, splits: [8000] }, [{ restore: true }], SHARD],
])('Raft is checked in %s', (_what, setup, steps, group) => {
  const { result } = playSteps({ noise: 1, setup }, function* ({ state: { world } }) {
    yield* steps;
    const raft = world.machine(1).node?.groups.get(group)?.replica.raft;
    Object.defineProperty(raft, 'vote', { value: 2 });
    yield { waitMs: 100 };
  });
  expect(result.failure?.message).toContain('one vote a term');
});
