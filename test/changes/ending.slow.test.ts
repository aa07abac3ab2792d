/** A stream may end at a moment at which only some shards have written their parts of a transaction. */
import { expect, it } from 'vitest';
import { ClusterSource } from '../../src/backup/follower/cluster_source.ts';
import { Goal } from '../../src/changes/goal.ts';
import { openNoSource } from '../../src/changes/open_source.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { ChangesRig } from '../backup/changes_rig.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';
import { QUIET } from '../shards/tool_rig.ts';

function inHalfATransaction() {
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
      client.send(`MSET ${keys[0]} ${++count} ${keys[1]} ${count}`);
  };
  const values = (): string[] =>
    keys.map((name) => {
      const last = changes.events.findLast(({ key }) => key !== null && fromUtf8(key) === name);
      return last?.op === 'update' && last.after ? fromUtf8(last.after) : '';
    });
  for (let moments = 0; values()[0] === values()[1]; moments++) {
    expect(moments).toBeLessThan(100);
    changes.run(changes.stream.next(60_000), write);
  }
  return { changes, values };
}

it('writes the rest if it ends for good, also after a crash, and otherwise follows on until it comes', () => {
  const { changes, values } = inHalfATransaction();
  changes.run(changes.stream.checkpoint());
  const before = changes.events.length;
  const restart = (): void => {
    changes.crash();
    changes.start();
  };
  changes.run(changes.stream.endTransactions());
  expect(values()[0]).toBe(values()[1]);
  const rest = changes.events.slice(before);
  restart();
  changes.run(changes.stream.endTransactions());
  expect(changes.events.slice(before)).toEqual([...rest, ...rest]);

  restart();
  const goal = new Goal(openNoSource('leave'), 'wait');
  expect(goal.isReached(changes.stream)).toBe(false);
  changes.take();
  expect([goal.isReached(changes.stream), goal.halves]).toEqual([true, []]);
});
