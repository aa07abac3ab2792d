/** A version without shards would serve an empty first group. It knows only version 1 of the vote files, and refuses others. */

import { expect, it } from 'vitest';
import { UNMARKED_REVISION } from '../../src/base/peer_revision.ts';
import { Target } from '../../src/directory/target.ts';
import { readWhole } from '../../src/tools/inspect/read_around.ts';
import { repairStore } from '../../src/tools/inspect/repair.ts';
import { ShardRig } from './rig.ts';
import { QUIET, runTool } from './tool_rig.ts';

/** A mark would raise the version further. */
const HELD = { holdRevision: UNMARKED_REVISION };

/** The versions of the last records in both vote files, after a power failure. */
function versionsOf(rig: ShardRig, id: number, directory = '/data'): (number | undefined)[] {
  const { disk, process } = rig.machine(id);
  rig.crash(id);
  return ['vote-a', 'vote-b'].map((name) =>
    readWhole(disk.attach(process), `${directory}/${name}`).at(4 - 48),
  );
}

it('the first split raises the version of the vote files, for good', () => {
  const rig = new ShardRig(3, HELD);
  expect(versionsOf(rig, 3)).toEqual([1, 1]);
  rig.boot(3);
  rig.run(1000);
  rig.operate('SHARD SPLIT INTO 2');
  for (const id of [1, 2, 3]) expect(versionsOf(rig, id)).toEqual([2, 2]);
  rig.boot(1);
  rig.run(1000);
  expect(versionsOf(rig, 1)).toEqual([2, 2]);
});

it('a split keeps the version of a marked node', () => {
  const rig = new ShardRig(1);
  rig.operate('SHARD SPLIT INTO 2');
  expect(versionsOf(rig, 1)).toEqual([3, 3]);
});

it('a snapshot that skips the split raises the version', () => {
  const rig = new ShardRig(3, { ...HELD, snapshots: { logBytesMax: 1 << 16 } });
  rig.operate('SHARD SPLIT INTO 2');
  const client = rig.client();
  for (let round = 0; round < 4; round++)
    client.pipeline(
      ...Array.from({ length: 500 }, (_none, at) => `SET key${at} ${'v'.repeat(200)}`),
      'SESSION OPEN',
      'FLUSH',
    );
  const id = rig.addNode();
  expect(rig.machine(id).node?.groupLog.firstIndex).toBeGreaterThan(1);
  expect(versionsOf(rig, id)).toEqual([2, 2]);
});

it('so does a repair', () => {
  const rig = new ShardRig(1, HELD);
  rig.operate('SHARD SPLIT INTO 2');
  rig.crash(1);
  runTool(rig, rig.machine(1), ({ disk, clock }) =>
    repairStore(disk, '/data', new Target(disk, '/new'), { ...QUIET, clock, as: 'server', log: 'around' }),
  );
  expect(versionsOf(rig, 1, '/new')).toEqual([2, 2]);
});
