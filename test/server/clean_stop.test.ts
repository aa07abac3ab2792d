import { expect, it } from 'vitest';
import { ShardRig } from '../shards/rig.ts';

it('a node that stops cleanly leaves no applied entry of any shard to replay', () => {
  const rig = new ShardRig(1);
  rig.operate('SHARD SPLIT INTO 2');
  rig.client().pipeline('SET a 1', 'SET b 2');
  const machine = rig.machine(1);
  const stores = [...(machine.node?.groups.values() ?? [])].map(({ store }) => store);
  const tails = () => stores.map((store) => store.appliedIndex - store.flushedIndex);
  expect(tails().slice(1)).not.toContain(0);
  let outcome: Error | null | undefined;
  machine.process.run(() =>
    machine.node?.stop((error) => {
      outcome = error;
    }),
  );
  rig.run(3000);
  expect([outcome, ...tails()]).toEqual([null, 0, 0, 0]);
});
