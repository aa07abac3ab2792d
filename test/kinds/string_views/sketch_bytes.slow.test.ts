import { expect, it } from 'vitest';
import { ShardRig } from '../../shards/rig.ts';

// Replicas of different releases must refuse the same transactions.
it('PFCOUNT counts its sketch twice against the bytes that a transaction may read, as in 1.1.0', () => {
  const rig = new ShardRig(1);
  const client = rig.client();
  client.ask(`PFADD k ${Array.from({ length: 5000 }, (_none, at) => at).join(' ')}`);
  expect(client.ask('STRLEN k')).toBe(12_304);
  const replies = client.pipeline('MULTI', 'SET a 1', ...Array(11_000).fill('PFCOUNT k'), 'EXEC');
  expect([JSON.stringify(replies.at(-1)).slice(0, 200), client.ask('GET a')]).toEqual([
    expect.stringContaining('bytes'),
    null,
  ]);
});
