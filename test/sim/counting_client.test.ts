import { expect, it } from 'vitest';
import { CountingClient } from '../../sim/database/world/checks/counting_client.ts';
import { PORT } from '../../sim/database/world/members.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { ShardRig } from '../shards/rig.ts';

it.each([
  ['it knows of', 0, null],
  ['came before its write', -1000, expect.stringContaining('k is 0, but')],
])(
  'a counting client accepts the loss of its key only by a flush since its write: one that %s',
  (_name, earlierMs, problem) => {
    const rig = new ShardRig(1, { listen: { host: 'node1', port: PORT } });
    const network = rig.network.attach(new SimProcess('counter', rig.scheduler), 'counter');
    const client = new CountingClient('k', network, new SimRandom('counter'));
    const other = rig.client();
    for (let step = 0; step < 100 && client.problem === null; step++) {
      client.step(rig.scheduler.nowUs / 1000, ['node1']);
      other.send('FLUSHALL');
      rig.run(50);
      client.onFlushed(rig.scheduler.nowUs / 1000 + earlierMs);
    }
    expect(client.acknowledged).toBeGreaterThan(0);
    expect(client.problem).toEqual(problem);
  },
);

it('a counting client has a write acknowledged in every third step at least', () => {
  const rig = new ShardRig(1, { listen: { host: 'node1', port: PORT } });
  const network = rig.network.attach(new SimProcess('counter', rig.scheduler), 'counter');
  const client = new CountingClient('k', network, new SimRandom('counter'));
  const counts = Array.from({ length: 300 }, () => {
    client.step(rig.scheduler.nowUs / 1000, ['node1']);
    rig.run(20);
    return client.acknowledged;
  });
  expect(counts.filter((count, at) => count === counts[at + 3])).toEqual([]);
});
