/** Key expiry when the leader's wall clock is set back or ahead. */
import { expect, it } from 'vitest';
import { format } from '../../sim/database/world/clients/dialect.ts';
import { ServerRig } from './rig.ts';

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;

it('expires a new key on time after the wall clock was set back', () => {
  const rig = new ServerRig(1);
  const { clock } = rig.machine(rig.leader());
  const client = rig.connect(1);
  expect(client.ask('PSETEX old 1000 v\n')).toBe('+OK\r\n');
  clock.jumpWallMs(-HOUR_MS);
  expect(client.ask('PSETEX new 1500 v\n')).toBe('+OK\r\n');
  expect(client.ask('GET new\n', 900)).toBe('$1\r\nv\r\n');
  expect(client.ask('GET new\n', 900)).toBe('$1\r\nv\r\n');
  expect(client.ask('GET new\n')).toBe('$-1\r\n');
});

it('expires a new key on time after a wall clock that was years ahead is corrected', () => {
  const rig = new ServerRig(1);
  const { clock } = rig.machine(rig.leader());
  const client = rig.connect(1);
  clock.jumpWallMs(10 * YEAR_MS);
  expect(client.ask('PSETEX old 1000 v\n')).toBe('+OK\r\n');
  clock.jumpWallMs(-10 * YEAR_MS);
  expect(client.ask('PSETEX new 1500 v\n')).toBe('+OK\r\n');
  expect(client.ask('GET new\n', 1200)).toBe('$1\r\nv\r\n');
  expect(client.ask('GET new\n')).toBe('$-1\r\n');
});

it('keeps the cluster time when the wall clock of a new leader is ahead or behind', () => {
  const rig = new ServerRig(3, { clockSettlingMs: 0 });
  const first = rig.leader();
  rig.run(100);
  let ahead = HOUR_MS;
  for (const { id, clock } of rig.machines) {
    if (id === first) continue;
    clock.jumpWallMs(ahead);
    ahead = -ahead;
  }
  const client = rig.connect(first);
  // Each key lives a little longer than the next two leader changes take.
  expect(client.ask('PSETEX a 20000 v\n')).toBe('+OK\r\n');
  const setAtUs = rig.scheduler.nowUs;
  for (let times = 0; times < 4; times++) {
    const leader = rig.leader();
    const next = (leader % 3) + 1;
    rig.connect(leader).ask(`MEMBER TRANSFER ${next}\n`, 1000);
    expect(rig.leader()).toBe(next);
    expect(rig.connect(next).ask('GET a\n')).toBe('$1\r\nv\r\n');
  }
  const passedMs = (rig.scheduler.nowUs - setAtUs) / 1000;
  rig.run(20_000 - passedMs - 800);
  expect(rig.connect(1).ask('GET a\n', 300)).toBe('$1\r\nv\r\n');
  rig.run(800);
  expect(rig.connect(1).ask('GET a\n')).toBe('$-1\r\n');
});

it('ignores the wall clock of a node that starts in a running cluster and becomes leader', () => {
  const rig = new ServerRig(3, { clockSettlingMs: 0 });
  const first = rig.leader();
  expect(rig.connect(first).ask('PSETEX a 20000 v\n')).toBe('+OK\r\n');
  const next = (first % 3) + 1;
  rig.kill(next);
  rig.boot(next);
  rig.machine(next).clock.jumpWallMs(10 * YEAR_MS);
  rig.run(500);
  rig.connect(first).ask(`MEMBER TRANSFER ${next}\n`, 1000);
  expect(rig.leader()).toBe(next);
  expect(rig.connect(next).ask('GET a\n')).toBe('$1\r\nv\r\n');
  expect(rig.machine(next).node?.status().clock_ahead_ms).toBeGreaterThan(9 * YEAR_MS);
});

it('continues from a cluster time that is years ahead after a leader change', () => {
  const rig = new ServerRig(3);
  const first = rig.leader();
  const { clock } = rig.machine(first);
  const client = rig.connect(first);
  clock.jumpWallMs(10 * YEAR_MS);
  expect(client.ask('PSETEX old 1000 v\n')).toBe('+OK\r\n');
  clock.jumpWallMs(-10 * YEAR_MS);
  expect(client.ask('PSETEX new 5000 v\n')).toBe('+OK\r\n');
  // No write happens meanwhile, so the log does not show the next leader how much time has passed.
  rig.run(3000);
  const next = (first % 3) + 1;
  client.ask(`MEMBER TRANSFER ${next}\n`, 1000);
  expect(rig.leader()).toBe(next);
  expect(rig.connect(next).ask('GET new\n', 300)).toBe('$1\r\nv\r\n');
  expect(rig.connect(next).ask('GET new\n')).toBe('$1\r\nv\r\n');
  expect(rig.connect(next).ask('GET new\n')).toBe('$-1\r\n');
});

it('deletes 4,000 keys with one deadline within ten slow syncs', () => {
  const rig = new ServerRig(1);
  const { disk, node } = rig.machine(rig.leader());
  const fill = "for i = 1, 4000 do redis.call('PSETEX', i, 5000, 'v') end";
  expect(rig.connect(1).askUntilAnswered(format(['EVAL', fill, '0'], 'resp'))).toBe('$-1\r\n');
  disk.setFaults({ syncUs: { min: 100_000, max: 100_000 } });
  rig.run(5000 + 10 * 100);
  expect(node?.internals.shards.first.stateMachine.expiredKeys).toBe(4000);
});
