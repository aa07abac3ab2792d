/** A split on slow disks makes clients wait, and gives them no error. */
import { expect, it } from 'vitest';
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
