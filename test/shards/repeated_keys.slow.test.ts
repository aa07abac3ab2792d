import { expect, it } from 'vitest';
import { keyIn, ShardRig } from './rig.ts';

it("a command across shards copies another shard's key once, however often it names it", () => {
  const rig = new ShardRig(1);
  rig.operate('SHARD SPLIT INTO 2');
  const client = rig.client();
  const [destination, source] = [keyIn(0, 2), keyIn(1, 2)];
  client.ask(['SADD', source, 'm'.repeat(60_000)]);
  // So many copies would not fit into an answer.
  expect(client.ask(['SINTERSTORE', destination, ...Array<string>(500).fill(source)])).toBe(1);
});
