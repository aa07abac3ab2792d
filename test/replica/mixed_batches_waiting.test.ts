import { expect, it } from 'vitest';
import '../../src/kinds/index.ts';
import { MixedBatches, type MixedBatchesOptions } from '../../src/replica/mixed_batches.ts';
import { loneMachine } from '../kinds/lone_machine.ts';

it.each([
  [false, 0],
  [true, 1],
])(
  'a batch with RENAME counts as a waiting script only if it must be rehearsed (%s)',
  (isLinked, expected) => {
    const batch = ['RENAME a b', 'GET b'].map((line) => loneMachine().requestOf(line));
    const options = {
      shard: {},
      clock: { monotonicMs: () => 0 },
      planTurn() {},
      mayRehearse: () => true,
      mustRehearse: () => isLinked,
    };
    const batches = new MixedBatches(options as unknown as MixedBatchesOptions);
    let refused = 0;
    for (let at = 0; at <= 10_000; at++) batches.add(batch, () => refused++, null);
    expect(refused).toBe(expected);
  },
);
