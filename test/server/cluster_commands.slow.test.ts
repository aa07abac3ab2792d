import { expect, it } from 'vitest';
import { ServerRig } from './rig.ts';

it.each(['0.0.0.0', '::'])('gives cluster clients the address that they dialled instead of %s', (host) => {
  const rig = new ServerRig(1, { members: [{ host, port: 9000 }] });
  const client = rig.connect(rig.leader());
  expect(client.ask('CLUSTER SLOTS\n')).toContain('$5\r\nnode1\r\n:9000\r\n');
  expect(client.ask('CLUSTER SHARDS\n')).toContain('ip\r\n$5\r\nnode1\r\n$8\r\nendpoint\r\n$5\r\nnode1\r\n');
  expect(client.ask('CLUSTER NODES\n')).toContain(' node1:9000@9000 ');
});

it('names other members by their own addresses', () => {
  const rig = new ServerRig(3);
  const client = rig.connect(rig.leader());
  expect(
    client
      .ask('CLUSTER NODES\n')
      .match(/node\d/g)
      ?.sort(),
  ).toEqual(['node1', 'node2', 'node3']);
});
