/** When a node with shards is ready. */
import { expect, it } from 'vitest';
import { ShardRig } from './rig.ts';

function split(nodes: number, replicas: number, options = {}): ShardRig {
  const rig = new ShardRig(nodes, options);
  rig.operate(`SHARD SET REPLICAS ${replicas}`, 'SHARD SPLIT INTO 4');
  return rig;
}

const isReady = (rig: ShardRig, id: number) => rig.machine(id).node?.whyNotReady().length === 0;

function bootUntilReady(rig: ShardRig, id: number): number {
  rig.boot(id);
  for (let ms = 0; ms < 20_000; ms++) {
    if (isReady(rig, id)) return ms;
    rig.run(1);
  }
  throw new Error(`not ready: ${rig.machine(id).node?.whyNotReady()}`);
}

it.each([
  ['entries', 20],
  ['snapshots', 3000],
])('a restarted node is ready only once its replicas have fetched the %s', (_what, writes) => {
  const rig = split(3, 3, { snapshots: { logBytesMax: 1 << 16 } });
  rig.kill(3);
  rig.run(2000);
  const sets = Array.from({ length: writes }, (_none, at) => `SET key${at} ${'v'.repeat(200)}`);
  rig.client(1).pipeline(...sets);
  const indices = (id: number) =>
    rig.shardsOf(id).map.all.map(({ hosted }) => hosted?.store.appliedIndex ?? 0);
  const before = indices(1);
  bootUntilReady(rig, 3);
  for (const [at, index] of indices(3).entries()) expect(index).toBeGreaterThanOrEqual(before[at]);
});

it('a node that was down during the splits is ready only once it has the new shards', () => {
  const rig = split(3, 3);
  rig.kill(3);
  rig.run(2000);
  rig.operate('SHARD SPLIT INTO 8');
  bootUntilReady(rig, 3);
  expect(rig.shardsOf(3).map.all.map(({ isCurrent }) => isCurrent)).toEqual(Array(8).fill(true));
});

it('a node whose shards sleep is ready soon after a restart', () => {
  const rig = split(3, 3);
  rig.run(3000);
  rig.kill(3);
  rig.run(3000);
  expect(bootUntilReady(rig, 3)).toBeLessThan(2000);
});

it('nodes stay ready while shards split and move', () => {
  const rig = split(3, 2);
  const allReady = () => [1, 2, 3].every((id) => isReady(rig, id));
  expect(allReady()).toBe(true);
  for (const command of ['SHARD SPLIT INTO 8', 'SHARD SET REPLICAS 3']) {
    rig.client().send(command);
    for (let ms = 0; ms < 4000; ms++) {
      rig.run(1);
      expect(allReady(), `${command} after ${ms} ms`).toBe(true);
    }
  }
  expect(
    rig
      .client()
      .shards()
      .map(({ voters }) => voters.length),
  ).toEqual(Array(8).fill(3));
});

it('a shard without a majority leaves the nodes ready, also after a restart, and is named', () => {
  const rig = split(5, 3);
  const [survivor, ...lost] = rig.client().shards()[0].voters;
  for (const id of lost) rig.kill(id);
  rig.run(3000);
  for (const { id, node } of rig.machines) if (node !== null) expect(isReady(rig, id)).toBe(true);
  rig.kill(survivor);
  bootUntilReady(rig, survivor);
  expect(rig.machine(survivor).node?.readiness()).toEqual({
    isReady: true,
    text: expect.stringMatching(/^ok\nshards without a leader: 0\b/),
  });
});
