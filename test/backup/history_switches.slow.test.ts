/** One backup address holds a database through its promotions. */
import { expect, it } from 'vitest';
import type { ShardRig } from '../shards/rig.ts';
import { FollowerRig } from './follower_rig.ts';
import { HistoryRig } from './history_rig.ts';
import { A, LOST, primary } from './standby_load.ts';
import { addressOf, StandbyRig } from './standby_rig.ts';
import { runUndo } from './undo_rig.ts';

/** Returns a time at which the backup has a base of that many clusters, and all their writes. */
function stored(rig: ShardRig, history: HistoryRig, clusters: number): number {
  const count = (): number => new Set(history.eventsOf('base').map(({ base }) => base.history)).size;
  const fromMs = history.nowMs;
  const isStored = (): boolean => {
    const last = history.eventsOf('stored').at(-1);
    return last !== undefined && last.cut.timeMs > fromMs;
  };
  while (count() < clusters || !isStored()) {
    expect([history.ends, history.nowMs - fromMs < 60_000]).toEqual([[], true]);
    rig.run(100);
  }
  return history.nowMs;
}

function valueAt(history: HistoryRig, timeMs?: number, name: string | null = null): unknown {
  return history.restore(timeMs, 'server', name).client().ask(`GET ${A}`);
}

it('a backup follows a planned switch and the way back, and its readers choose the history', () => {
  const rig = primary();
  const history = new HistoryRig(rig);
  const standby = new StandbyRig(rig, 'server').startAll().catchUp();
  let backup = history.start();
  const firstMs = stored(rig, history, 1);
  const reader = new FollowerRig(rig);
  const follower = reader.open(reader.history(history.store));
  reader.run(follower.takeBase());

  // The backup is down during the switch, and still gets the last write.
  backup.crash();
  rig.client().ask(`SET ${A} last`);
  standby.promote();
  standby.client().pipeline(`SET ${A} second`, 'FLUSH');
  backup = history.start();
  const secondMs = stored(rig, history, 2);
  const secondFromMs = history.eventsOf('base')[1].base.timeMs;

  // The node that the backup names is a standby at its next start.
  backup.crash();
  rig.crash(1);
  const old = new StandbyRig(rig, rig.machines, 'standby1').startAll().catchUp();
  history.start();
  stored(rig, history, 2);
  old.promote();
  old.client().ask(`SET ${A} third`);
  const thirdMs = stored(rig, history, 3);

  const names = history.names();
  expect(history.list().filter(({ type }) => type === 'switch')).toMatchObject([
    { history: names[0], successor: names[1], isPlanned: true, hasLostMoments: false },
    { history: names[1], successor: names[2], isPlanned: true, hasLostMoments: false },
  ]);
  expect([history.eventsOf('gap'), history.verify()]).toEqual([[], []]);
  // The second history begins before its first write.
  const times = [firstMs, secondFromMs, secondMs, undefined];
  expect(times.map((timeMs) => valueAt(history, timeMs))).toEqual(['0', 'last', 'second', 'third']);

  for (const [at, value] of ['last', 'second'].entries()) {
    let outcome = reader.run(follower.next(10_000));
    while (outcome === 'moment') outcome = reader.run(follower.next(10_000));
    expect([outcome, follower.moment?.history, reader.get(A)]).toMatchObject([
      { isSwitch: true },
      names[at],
      value,
    ]);
    reader.run(follower.takeBase());
  }
  old.client().ask(`SET ${A} fourth`);
  expect([reader.catchUp(), reader.get(A)]).toEqual(['current', 'fourth']);

  // A history stays as long as it has the moment for the oldest kept time.
  history.prune(secondFromMs - 1);
  expect(valueAt(history, secondFromMs - 1)).toBe('0');
  history.prune(thirdMs);
  expect([history.names(), history.verify(), valueAt(history)]).toEqual([[names[2]], [], 'fourth']);
});

it('after the loss of the primary, only the name of its history restores the lost writes', () => {
  const rig = primary();
  rig.client().ask('SET gone 1');
  const history = new HistoryRig(rig);
  const standby = new StandbyRig(rig, 'server').startAll().catchUp();
  const backup = history.start();
  const firstMs = stored(rig, history, 1);
  rig.client().ask('DEL gone');
  stored(rig, history, 1);
  standby.catchUp();
  rig.network.block('standby1', 'node1');
  rig.run(1000);
  rig.client().ask(`SET ${A} lost`);
  const lostMs = stored(rig, history, 1);
  backup.crash();
  rig.crash(1);
  standby.promote(LOST);
  standby.client().ask(`SET ${A} new`);
  history.start();
  stored(rig, history, 2);

  const [first, second] = history.names();
  expect(history.list().filter(({ type }) => type === 'switch')).toMatchObject([
    { history: first, successor: second, isPlanned: false, hasLostMoments: true },
  ]);
  const values = [valueAt(history), valueAt(history, lostMs), valueAt(history, lostMs, first)];
  expect([values, history.verify()]).toEqual([['new', '0', 'lost'], []]);

  const undoing = { atMs: firstMs, addresses: [addressOf('standby1')] };
  expect(() => runUndo(rig, history, undoing)).toThrow(/before the promotion.*--any-cluster/);
  runUndo(rig, history, { ...undoing, cluster: 'any' });
  expect(standby.client().ask(`MGET gone ${A}`)).toEqual(['1', 'new']);

  // Without its successor, the history is the database's again.
  history.delete(second);
  expect(valueAt(history)).toBe('lost');
});

it('a standby of the history knows its primary, which takes no write when it returns', () => {
  const rig = primary(3, 1);
  const history = new HistoryRig(rig);
  history.start();
  stored(rig, history, 1);
  const standby = new StandbyRig(rig, 'server', history.store).startAll();
  const monitor = rig.client().raw;
  monitor.ask('MONITOR\r\n');
  rig.run(8000);
  expect(monitor.take()).not.toContain('SUCCESSION');
  expect(rig.client().fields('INFO replication').follower_1).toMatch(/name=standby1,silent=0/);
  expect(rig.client().ask(`SUCCESSION FOLLOWS guess stranger ${'0'.repeat(64)} 0`)).toBe('UNKNOWN');
  expect(() => standby.promote(LOST)).toThrow(/still answers/);
  for (const { id } of rig.machines) rig.crash(id);
  standby.promote(LOST);
  for (const { id } of rig.machines) rig.boot(id);
  while (!rig.machine(1).node) rig.run(1);
  expect(rig.client(1).ask(`INCR ${A}`)).toMatch(/has retired/);
});
