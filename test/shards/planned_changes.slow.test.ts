/** Splits, moves and changes of leader make clients wait briefly, and give them no error. */

import { expect, it } from 'vitest';
import { DEFAULT_TIMING } from '../../src/raft/core.ts';
import { finish } from '../../src/server/cluster/transactions/two_phase_commit.ts';
import { DEFAULT_TIMEOUTS } from '../../src/server/options/node_options.ts';
import { keyIn, ShardRig } from './rig.ts';

const [A, B] = [keyIn(1, 8, 'a'), keyIn(6, 8, 'b')];
const COMMANDS = [
  `INCR ${A}`,
  `INCR ${B}`,
  `GET ${B}`,
  `MSET {${A}}m 1 {${B}}m 1`,
  `INCR {${A}}m`,
  ['EVAL', `redis.call('INCR', '{${A}}s') return redis.call('INCR', KEYS[1])`, '1', `{${B}}s`],
  'DBSIZE',
];

it.each([60, 130])('answers all commands while shards split, with syncs %i times as slow', (slowness) => {
  const rig = new ShardRig(3);
  const clients = [1, 2, 3].flatMap((id) => COMMANDS.map((command) => ({ command, client: rig.client(id) })));
  const operator = rig.client();
  for (const { disk } of rig.machines) disk.setSlowness(slowness);
  for (const { client, command } of clients) client.send(command);
  expect(operator.ask('SHARD SPLIT INTO 8')).toBe('OK');
  const errors = new Set<string>();
  const isSplit = () =>
    rig.machines.every(({ id }) => rig.shardsOf(id).map.all.filter(({ leader }) => leader).length === 8);
  for (let ms = 0, leftMs = 5000; leftMs > 0; ms += 50, leftMs -= isSplit() ? 50 : 0) {
    expect(ms).toBeLessThan(120_000);
    rig.run(50);
    for (const { client, command } of clients) {
      const reply = client.poll();
      if (reply === undefined) continue;
      if (String(reply).startsWith('-')) errors.add(`${command}: ${reply}`);
      client.send(command);
    }
  }
  expect([...errors]).toEqual([]);
  rig.expectNoFailure();
});

/** Prepares a transaction of node 1 in all shards. Returns what aborts it. */
function lockAllKeys(rig: ShardRig): () => void {
  const { map, calls, gossip } = rig.shardsOf(1);
  const { first: home, epoch } = map.all[map.all.length - 1];
  const lock = {
    txn: `1.${gossip.process.toString(36)}`,
    home,
    epoch,
    patienceMs: 20_000,
    waits: false,
    locks: null,
  };
  for (const { router, end } of map.all)
    router.route([{ type: 'txn-prepare', ...lock, end, guards: [], points: [] }], () => {});
  rig.run(100);
  return () => calls.start(finish(lock.txn, map.all, 'abort'));
}

it('answers the commands that have waited long for a lock when their shard changes its leader', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  const [{ leader }] = rig.client().shards();
  const unlock = lockAllKeys(rig);
  const clients = [1, 2, 3].flatMap((id) =>
    COMMANDS.concat(`GET ${A}`).map((command) => {
      const client = rig.client(id);
      client.send(command);
      return { id, command, client };
    }),
  );
  rig.run(DEFAULT_TIMEOUTS.noLeaderMs + 300);
  const [shard] = rig.shardsOf(leader).map.all;
  shard.router.route([{ type: 'member-transfer', id: (leader % 3) + 1 }], () => {});
  rig.run(200);
  expect(shard.isLeader).toBe(false);
  unlock();
  for (const { id, command, client } of clients)
    expect.soft(String(client.next()), `${command} at node ${id}`).not.toMatch(/^-/);
});

it('needs no election timeout when a shard returns to a node that had it', () => {
  const rig = new ShardRig(4);
  rig.operate('SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 2');
  const writer = rig.client();
  const [{ leader, voters }] = writer.shards();
  const [one] = voters.filter((id) => id !== leader);
  const [other] = [1, 2, 3, 4].filter((id) => !voters.includes(id));
  rig.operate(`SHARD MOVE 0 ${one} ${other}`);
  rig.run(3000);
  expect(rig.shardsOf(one).map.all[0].hosted).toBeNull();

  expect(writer.ask(`SHARD MOVE 0 ${other} ${one}`)).toBe('OK');
  const { clock } = rig.shardsOf(leader).options;
  let longestMs = 0;
  for (let count = 1; !rig.shardsOf(one).map.all[0].isCurrent; count++) {
    expect(count).toBeLessThan(10_000);
    const startMs = clock.monotonicMs();
    expect(writer.ask(`INCR ${A}`)).toBe(count);
    longestMs = Math.max(longestMs, clock.monotonicMs() - startMs);
  }
  expect(longestMs).toBeLessThan(DEFAULT_TIMING.electionTimeoutMs / 4);
  rig.expectNoFailure();
});

it('continues a feed that waits for a lock at a leader that has restarted, and so lacks its changes', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  const reader = rig.client(1);
  const [position] = reader.ask('FEED $');
  reader.ask(`SET ${A} 1`);
  rig.run(200);
  expect(rig.client(2).ask('FLUSH')).toBe('OK');
  rig.kill(2);
  rig.boot(2);
  rig.run(2000);
  expect(rig.client(2).ask(`FEED ${position}`)).toMatch(/not kept any more/);
  const [shard] = rig.shardsOf(2).map.all;
  shard.router.route([{ type: 'member-transfer', id: 2 }], () => {});
  const unlock = lockAllKeys(rig);
  reader.send(`FEED ${position}`);
  rig.run(50);
  expect([shard.isLeader, reader.poll()]).toEqual([true, undefined]);
  unlock();
  expect(reader.next()).toEqual([expect.any(String), [expect.arrayContaining([A, '1'])]]);
});
