/** A transaction searches the shards that its round has locked. */
import { expect, it } from 'vitest';
import { keyIn, ShardRig } from './rig.ts';

it('finds a document that it can read, although that expires while the locks are taken', () => {
  const rig = new ShardRig(1);
  rig.operate('SHARD SPLIT INTO 2');
  const [client, key] = [rig.client(), keyIn(0, 2)];
  client.pipeline('FT.CREATE i SCHEMA w TEXT', `HSET ${key} w ant`, `PEXPIRE ${key} 200`);
  const { router } = rig.shardsOf(1).map.all[1];
  const route = router.route.bind(router);
  const held: (() => void)[] = [];
  router.route = (batch, ...rest) => void held.push(() => route(batch, ...rest));
  client.send('MULTI', `EXISTS ${key}`, 'FT.SEARCH i ant NOCONTENT', 'EXEC');
  rig.run(400);
  router.route = route;
  for (const send of held) send();
  expect([1, 2, 3, 4].map(() => client.next())[3]).toEqual([1, [1, key]]);
});

it('defines and searches an index in shards that its node lacks', () => {
  const rig = new ShardRig(4);
  rig.operate('SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 4');
  const id = [1, 2, 3, 4].find((node) => rig.shardsOf(node).map.all.some(({ hosted }) => hosted === null));
  const writes = [0, 1, 2, 3].map((shard) => `HSET ${keyIn(shard, 4)} w ant`);
  const search = 'FT.SEARCH i ant LIMIT 0 0';
  const replies = rig
    .client(id)
    .pipeline('MULTI', 'FT.CREATE i SCHEMA w TEXT', ...writes, search, 'EXEC', search);
  expect([id === undefined, ...replies.slice(-2)]).toEqual([false, ['OK', 1, 1, 1, 1, [4]], [4]]);
});
