/** Readiness, the slow log, and BACKUP. */

import { describe, expect, it } from 'vitest';
import { Histogram } from '../../src/base/histogram.ts';
import { ServerRig } from './rig.ts';

function started(nodes: number, options = {}) {
  const rig = new ServerRig(nodes, options);
  const leader = rig.leader();
  rig.run(500);
  return { rig, leader, follower: (leader % nodes) + 1, client: rig.connect(leader) };
}

it('counts a duration in the first bucket that includes it', () => {
  const histogram = new Histogram();
  histogram.add(0.25, 2);
  histogram.add(20_000);
  expect([histogram.cumulative(), histogram.sumMs]).toEqual([[0, ...Array(15).fill(2), 3], 20_000.5]);
});

describe('a node is not ready', () => {
  it('without a leader, or without space', () => {
    const { rig, leader, follower, client } = started(3);
    const { node, disk } = rig.machine(follower);
    expect(node?.whyNotReady()).toEqual([]);
    disk.fill(0);
    client.ask(`SET k ${'v'.repeat(100_000)}\n`);
    node?.store.flush(() => {});
    rig.run(500);
    expect(node?.whyNotReady()).toEqual(['disk full']);
    disk.restoreSpace();
    rig.run(3000);
    for (const id of [leader, 6 - leader - follower]) rig.crash(id);
    rig.run(2000);
    expect(node?.status().ready).toBe('no leader');
  });

  it.each([null, 0])('while it catches up, with logTailEntries set to %s', (logTailEntries) => {
    const { rig, follower, client } = started(3, {
      snapshots: { logTailEntries },
      log: { segmentBytes: 2 ** 16 },
    });
    rig.crash(follower);
    client.ask(`${'SET k v\n'.repeat(15_000)}FLUSH\nSET k v\n`, 3000);
    rig.boot(follower);
    const seen = new Set();
    for (let ms = 0; ms < 3000; ms++) {
      rig.run(1);
      seen.add(rig.machine(follower).node?.whyNotReady().join());
    }
    expect(seen).toContain('catching up');
    expect(rig.machine(follower).node?.whyNotReady()).toEqual([]);
  });
});

describe('the slow log', () => {
  it('records the command and key of slow requests, but not waiting feeds', () => {
    const { rig, client } = started(1);
    expect(client.ask('SET quick v\nFEED $ WAIT 300\nSLOWLOG LEN\n')).toMatch(/:0\r\n$/);
    rig.machine(1).disk.setSlowness(1000);
    client.ask('SET slow secret\nSET next v\n', 9000);
    expect(client.ask('SLOWLOG GET\n').split('\r\n').join(' ')).toMatch(
      /^\*1 \*6 :0 :\d+ :\d{6,} \*3 \$3 SET \$4 slow \$28 \.\.\. \(1 more in the pipeline\) /,
    );
    expect(client.ask('SLOWLOG RESET\nSLOWLOG LEN\n')).toBe('+OK\r\n:0\r\n');
  });

  it('is configured atomically at run time, and records no password', () => {
    const { client } = started(1);
    expect(client.ask('CONFIG SET slowlog-log-slower-than 0 slowlog-max-len x\n')).toMatch(/^-ERR/);
    expect(client.ask('SLOWLOG LEN\n')).toBe(':0\r\n');
    client.ask('CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2\n');
    client.ask('ACL SETUSER ann on +@all >secret\nAUTH ann secret\n');
    const entries = client.ask('SLOWLOG GET -1\n');
    expect(entries).toMatch(/^\*2\r\n.*AUTH.*SETUSER/s);
    expect(entries).not.toContain('secret');
  });
});

it('answers more long scans than it can run concurrently', () => {
  const { rig, client } = started(1);
  client.ask(`MSET ${Array.from({ length: 5000 }, (_none, n) => `k${n} v`).join(' ')}\n`);
  const scanners = Array.from({ length: 30 }, () => rig.connect(1));
  for (const scanner of scanners) scanner.send('KEYS *4999\n');
  rig.run(1000);
  expect(new Set(scanners.map((scanner) => scanner.take()))).toEqual(new Set(['*1\r\n$5\r\nk4999\r\n']));
});

it('refuses SLOWLOG without a subcommand, and accepts an ACL category that has no commands', () => {
  expect(started(1).client.ask('SLOWLOG\nACL SETUSER ann -@pubsub\n')).toMatch(
    /^-ERR wrong number.*\r\n\+OK/,
  );
});

it('keeps no table file of a bucket that was dropped and compacted away', () => {
  const { rig, client } = started(1);
  client.ask('SET k v\nFLUSH\nFLUSHDB\n', 2000);
  client.ask('MERGE\n', 2000);
  const { disk, node } = rig.machine(1);
  expect(disk.files().filter((path) => path.includes('/table-')).length).toBe(
    node?.store.statistics().tables,
  );
});
