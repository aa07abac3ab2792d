/** Stops a stream at a moment at which only one shard has executed its part of a transaction. Each pushes its number to two lists. */
import { expect } from 'vitest';
import { ClusterSource } from '../../src/backup/follower/cluster_source.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { ChangesRig } from '../backup/changes_rig.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';
import { QUIET } from '../shards/tool_rig.ts';

export function inHalfATransaction() {
  const rig = new ShardRig(1);
  rig.operate('SHARD SPLIT INTO 2');
  const keys = [keyIn(0, 2), keyIn(1, 2)];
  const changes = new ChangesRig(rig);
  const network = rig.network.attach(changes.machine.process, 'follower');
  const place = { from: { host: 'node1', port: 9000 }, network, clock: changes.clock };
  // Each moment is a chance, and the time between two only costs.
  changes.start({
    source: new ClusterSource({ ...QUIET, ...place, bytesPerSecond: 1 << 26, intervalMs: 20 }),
  });
  const client = rig.client();
  let count = 0;
  const write = (): void => {
    if (count === 0 || client.poll() !== undefined)
      client.send([
        'EVAL',
        `for _, key in ipairs(KEYS) do redis.call('RPUSH', key, ${++count}) end`,
        '2',
        ...keys,
      ]);
  };
  /** How many events each list has had. */
  const counts = (): number[] =>
    keys.map((name) => changes.events.filter(({ key }) => key !== null && fromUtf8(key) === name).length);
  for (let moments = 0; counts()[0] === counts()[1]; moments++) {
    expect(moments).toBeLessThan(100);
    changes.run(changes.stream.next(60_000), write);
  }
  return { rig, changes, keys, counts };
}
