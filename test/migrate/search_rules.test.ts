import { expect, it } from 'vitest';
import type { Request } from '../../src/kv/requests/request.ts';
import { loneMachine } from '../kinds/lone_machine.ts';
import { ShardRig } from '../shards/rig.ts';
import { applyOld, holdMigration } from './held_migration.ts';

it('an index of the first rules answers like a new one after its migration, in all shards', () => {
  const rig = new ShardRig(1);
  const client = rig.client();
  rig.operate('SHARD SPLIT 0');
  const creations = (name: string) => [
    `FT.CREATE ${name}-hashes FILTER @s!="x" SCHEMA s TAG`,
    `FT.CREATE ${name}-values ON JSON SCHEMA $s AS s TAG`,
  ];
  const counts = (name: string) =>
    client
      .pipeline(`FT.SEARCH ${name}-hashes * LIMIT 0 0`, `FT.SEARCH ${name}-values @s:{y} LIMIT 0 0`)
      .flat();
  const release = holdMigration();
  for (const line of creations('old'))
    applyOld(rig, { ...loneMachine(20).requestOf(line), bucket: 'default' } as Request);
  client.pipeline(
    'JSON.SET j $ {"s":"y"}',
    ...Array.from({ length: 600 }, (_none, n) => `HSET k${n} ${['s x', 's y', 'other z'][n % 3]}`),
  );
  expect(counts('old')).toEqual([400, 0]);
  release();
  rig.run(1000);
  client.pipeline(...creations('new'));
  expect([counts('old'), counts('new')]).toEqual([
    [200, 1],
    [200, 1],
  ]);
});
