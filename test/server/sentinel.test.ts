/** Each node is a sentinel, and names itself as the master. Real clients are in test/process/clients. */
import { expect, it } from 'vitest';
import { ShardRig } from '../shards/rig.ts';

const fieldsOf = (items: string[]) =>
  Object.fromEntries(items.flatMap((name, at) => (at % 2 ? [] : [[name, items[at + 1]]])));

it('names itself for any name, and lists the others', () => {
  const rig = new ShardRig(3, { sentinelNames: ['jobs', 'cache'] });
  const client = rig.client(2);
  const ask = (words: string, field: string) =>
    client.ask(`SENTINEL ${words}`).map((one: string[]) => fieldsOf(one)[field]);
  expect(client.ask('sentinel get-master-addr-by-name any')).toEqual(['node2', '9000']);
  expect(ask('MASTERS', 'name')).toEqual(['jobs', 'cache']);
  expect(ask('SENTINELS any', 'ip')).toEqual(['node1', 'node3']);
  rig.kill(3);
  rig.run(1000);
  expect(ask('REPLICAS any', 'ip')).toEqual(['node1']);
  expect(client.ask('SENTINEL FAILOVER any')).toMatch(/^-ERR SENTINEL takes/);
});

it('names no master while it is cut off', () => {
  const rig = new ShardRig(3);
  for (const id of [1, 3]) rig.kill(id);
  rig.run(10_000);
  expect(rig.client(2).ask('SENTINEL GET-MASTER-ADDR-BY-NAME mymaster')).toBe('-ERR no leader');
});

it("gives Redis' role only to the first INFO of a connection that follows the question", () => {
  const rig = new ShardRig(1);
  const roles = (count: number) => {
    const client = rig.client();
    return Array.from({ length: count }, () => client.fields('INFO').role);
  };
  expect(roles(1)).toEqual(['leader']);
  rig.client().ask('SENTINEL GET-MASTER-ADDR-BY-NAME mymaster');
  expect(roles(2)).toEqual(['master', 'leader']);
  rig.run(2000);
  expect(roles(1)).toEqual(['leader']);
});
