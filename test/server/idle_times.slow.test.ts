import { expect, it } from 'vitest';
import { ShardRig } from '../shards/rig.ts';

it.each([1, 6000])('%i pending entries go on idling while nothing is written', (count) => {
  const rig = new ShardRig(1);
  const client = rig.client();
  client.ask(['EVAL', `for i = 1, ${count} do redis.call('XADD', 's', '*', 'f', 'v') end`, '1', 's']);
  client.ask('XGROUP CREATE s g 0');
  client.ask('XREADGROUP GROUP g ann STREAMS s >');
  rig.run(5000);
  expect(client.ask('XPENDING s g IDLE 4000 - + 10000')).toHaveLength(count);
});
