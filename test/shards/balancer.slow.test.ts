/** The balancer under faults of its own node and of other shards. */

import { expect, it } from 'vitest';
import { oversizedAt } from '../../src/server/cluster/placement/balancer.ts';
import { SHARDS_MAX } from '../../src/server/cluster/shards/shard_settings.ts';
import { ShardRig } from './rig.ts';

it('removes no voter when its node could not read the settings at its start', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 4');
  // The sessions keep the settings in a block of their own, so that the node can start without them.
  rig.client().pipeline(...Array<string>(600).fill('SESSION OPEN'));
  rig.operate('SHARD SET DEAD-MS 700000');
  const machine = rig.machine(rig.leader() === 2 ? 3 : 2);
  const { id, disk } = machine;
  rig.run(500);
  machine.node?.store.flush(() => {});
  rig.run(500);
  rig.crash(id);
  for (const path of disk.files().filter((one) => one.startsWith('/data/tables/table-'))) {
    const offset = Buffer.from(disk.readRaw(path)).lastIndexOf('"deadMs":700000');
    if (offset >= 0) disk.flipByte(path, offset);
  }
  rig.boot(id);
  rig.run(5000);
  expect(rig.shardsOf(id).settings.revision).toBe(0);
  expect(rig.client().ask(`MEMBER TRANSFER ${id}`)).toBe('OK');
  const counts = new Set<number | undefined>();
  for (let ms = 0; ms < 3000; ms += 5) {
    rig.run(5);
    for (const { report } of rig.shardsOf(id).map.all) counts.add(report?.voters.length);
  }
  expect([rig.leader(), ...counts]).toEqual([id, 3]);
});

it('rebuilds the replicas of dead nodes while the split of a shard without a majority waits', () => {
  const rig = new ShardRig(5);
  rig.operate('SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 4');
  rig.operate('SHARD SET DEAD-MS 5000');
  const before = rig.client().shards();
  const dead = before[0].voters.slice(0, 2);
  const deadIn = (voters: number[]): number => voters.filter((id) => dead.includes(id)).length;
  expect(before.map(({ voters }) => deadIn(voters))).toContain(1);
  for (const id of dead) rig.crash(id);
  rig.run(2500);
  expect(rig.client().ask('SHARD SPLIT AT 100')).toBe('OK');
  rig.run(15_000);
  const after = rig.client().shards();
  expect(after.map(({ voters }) => deadIn(voters))).not.toContain(1);
});

it('splits by size only up to the limit of shards, and only shards with a leader', () => {
  const shards = Array.from({ length: SHARDS_MAX - 2 }, (_none, at) => {
    const [first, end] = [16 * at, 16 * at + 16];
    const report = { end, bytes: 2000, middle: first + 8, isSweeping: false };
    return { first, end, leader: at === 0 ? null : 1, report };
  });
  expect(oversizedAt(shards, 1000)).toEqual([24, 40]);
});

it.each([
  [3, 2, 40],
  [5, 8, 55],
])('comes to rest with %i nodes and %i shards when a message takes %i ms', (nodes, shards, ms) => {
  const rig = new ShardRig(nodes);
  rig.network.setFaults({ latencyUs: { min: 900 * ms, max: 1100 * ms } });
  rig.client().send('SHARD SET REPLICAS 3', `SHARD SPLIT INTO ${shards}`);
  rig.run(8000);
  const placement = () =>
    rig.shardsOf(1).map.all.map(({ report }) => [report?.term, report?.leader, report?.voters]);
  const before = placement();
  rig.run(2000);
  expect(before).toHaveLength(shards);
  expect(placement()).toEqual(before);
});
