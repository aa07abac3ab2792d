/** What the nodes say of the standbys and change streams that follow them, and the log that they keep for them. */
import { expect, it } from 'vitest';
import { ClusterSource } from '../../src/backup/follower/cluster_source.ts';
import { type FollowerName, followersIn } from '../../src/base/follower_report.ts';
import type { Steps } from '../../src/io/steps.ts';
import { ShardRig } from '../shards/rig.ts';
import { QUIET } from '../shards/tool_rig.ts';
import { FollowerRig } from './follower_rig.ts';

function prepared(nodes: number, life: FollowerName['life']) {
  const rig = new ShardRig(nodes, { snapshots: { logBytesMax: 2_000_000, logTailEntries: 10 } });
  rig.client().ask('SET first 1');
  const side = new FollowerRig(rig);
  const open = () =>
    side.open(
      new ClusterSource({
        ...QUIET,
        clock: side.clock,
        network: rig.network.attach(side.machine.process, 'follower'),
        from: { host: 'node1', port: 9000 },
        bytesPerSecond: 1 << 26,
        intervalMs: 1000,
        reportAs: { use: 'changes', name: 'my shop', life },
      }),
    );
  side.run(open().takeBase());
  function* following(forMs: number): Steps<void> {
    for (const endMs = side.clock.monotonicMs() + forMs; side.clock.monotonicMs() < endMs;)
      yield* side.follower.next(1000);
  }
  const follow = (forMs: number): void => {
    for (let leftMs = forMs; leftMs > 0; leftMs -= 30_000) side.run(following(Math.min(leftMs, 30_000)));
  };
  /** What INFO says at each node that runs. */
  const shown = () =>
    rig.machines
      .filter(({ node }) => node !== null)
      .map(({ id }) => {
        const fields = rig.client(id).fields('INFO replication');
        return followersIn((name) => fields[name]);
      });
  const restart = (): void => {
    for (const { id } of rig.machines) rig.crash(id);
    for (const { id } of rig.machines) rig.boot(id);
    rig.run(3000);
  };
  return { rig, side, open, follow, shown, restart };
}

it('every node shows a follower, also after the loss of the node that it names, and none has a backup', () => {
  const { rig, follow, shown } = prepared(3, 'temporary');
  const current = [
    {
      use: 'changes',
      name: 'my_shop',
      isSilent: false,
      lagMs: expect.toSatisfy((ms) => ms < 3000),
      percent: null,
    },
  ];
  follow(3000);
  expect(shown()).toEqual([current, current, current]);
  expect(rig.client().fields('INFO stats').backup_state).toBeUndefined();
  rig.crash(1);
  follow(15_000);
  expect(shown()).toEqual([current, current]);
  // Its user asks for no more moments.
  rig.run(20_000);
  expect(shown()[0][0].lagMs).toBeGreaterThan(15_000);
});

it.each([
  ['temporary', 'gap'],
  ['resumable', 'current'],
] as const)('a %s follower is not missed, and after a restart of the nodes finds: %s', (life, outcome) => {
  const { rig, side, open, follow, shown, restart } = prepared(3, life);
  follow(3000);
  side.crash();
  rig.run(11_000);
  expect(shown()).toEqual([[], [], []]);
  restart();
  const client = rig.client();
  for (let at = 0; at < 100; at++) client.ask(`SET key${at} ${'x'.repeat(4000)}`);
  for (const { id } of rig.machines) rig.client(id).ask('FLUSH');
  rig.run(3000);
  open();
  expect(side.catchUp()).toBe(outcome);
});

it('a permanent follower is missed, through restarts, until the cluster is told to forget it', () => {
  const { rig, side, follow, shown, restart } = prepared(1, 'permanent');
  follow(3000);
  side.crash();
  rig.run(20_000);
  expect(shown()).toMatchObject([[{ isSilent: true, lagMs: expect.toSatisfy((ms) => ms > 20_000) }]]);
  restart();
  expect(shown()).toMatchObject([[{ name: 'my_shop', isSilent: true, lagMs: null }]]);
  expect(String(rig.client().ask('BACKUP FORGET other'))).toContain(
    "no standby or change stream named 'other'",
  );
  expect(rig.client().ask('BACKUP FORGET my_shop')).toBe('OK');
  expect(shown()).toEqual([[]]);
});

it('a node refuses a malformed report, and holds only so many', () => {
  const { rig, side, shown } = prepared(1, 'temporary');
  side.crash();
  const client = rig.client();
  for (const words of ['other a permanent 1', 'undo a,b permanent 1', 'undo a ever 1', 'undo a permanent -1'])
    expect(String(client.ask(`BACKUP FOLLOWS ${words}`))).toContain('a report has');
  for (let at = 0; at < 150; at++) {
    client.send(`BACKUP FOLLOWS changes s${at} permanent 1`);
    rig.run(30);
  }
  expect(shown()[0].length).toBeLessThanOrEqual(128);
  rig.run(11_000);
  expect(shown()[0]).toHaveLength(64);
});
