import { expect, it } from 'vitest';
import { ShardRig } from '../../shards/rig.ts';

it('answers a stale read of collections in two shards, and names each shard once in its position', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  const client = rig.client();
  client.pipeline('ZADD a 1 x', 'ZADD b 2 y', 'ZADD c 3 z');
  rig.run(200);
  expect(client.ask('READ STALE REV ZUNION 3 a b c')).toEqual([
    expect.stringMatching(/^0-8191@\d+,8192-16383@\d+$/),
    ['x', 'y', 'z'],
  ]);
});

it('copies a collection at a node that has not heard from every member since its start', () => {
  const rig = new ShardRig(3);
  rig.client().ask('HSET h f v');
  for (const id of [1, 2]) rig.crash(id);
  rig.boot(1);
  rig.run(3000);
  expect(rig.client(1).pipeline('COPY h copy', 'HGET copy f')).toEqual([1, 'v']);
});
