import { expect, it } from 'vitest';
import { OLDEST_PEER_REVISION } from '../../src/base/peer_revision.ts';
import { ShardRig } from '../shards/rig.ts';

it('an index from before the end of an upgrade then answers like a new one, in all shards', () => {
  const rig = new ShardRig(1, { holdRevision: OLDEST_PEER_REVISION });
  const client = rig.client();
  rig.operate('SHARD SPLIT 0');
  const create = (name: string) =>
    client.pipeline(
      `FT.CREATE ${name}-hashes FILTER @s!="x" SCHEMA s TAG`,
      `FT.CREATE ${name}-values ON JSON SCHEMA $s AS s TAG`,
    );
  const counts = (name: string) =>
    client
      .pipeline(`FT.SEARCH ${name}-hashes * LIMIT 0 0`, `FT.SEARCH ${name}-values @s:{y} LIMIT 0 0`)
      .flat();
  create('old');
  client.pipeline(
    'JSON.SET j $ {"s":"y"}',
    ...Array.from({ length: 600 }, (_none, n) => `HSET k${n} ${['s x', 's y', 'other z'][n % 3]}`),
  );
  expect(counts('old')).toEqual([400, 0]);
  rig.operate('MEMBER FINISHUPGRADE');
  rig.run(1000);
  create('new');
  expect([counts('old'), counts('new')]).toEqual([
    [200, 1],
    [200, 1],
  ]);
});
