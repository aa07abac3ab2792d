import { expect, it } from 'vitest';
import { ReplayBudget } from '../../src/replica/replay_budget.ts';
import { ShardRig } from '../shards/rig.ts';

function storeOf(budget: ReplayBudget) {
  const store = {
    appliedIndex: 0,
    flushedIndex: 0,
    flushes: 0,
    flush(done: (error: null) => void) {
      store.flushes++;
      store.flushedIndex = store.appliedIndex;
      done(null);
    },
    /** Applies entries of 1 ms each. */
    apply(entries: number) {
      for (let left = entries; left > 0; left--) {
        store.appliedIndex++;
        budget.add(store, 1);
      }
    },
  };
  return store;
}

it('keeps the unflushed work of many shards together within the limit', () => {
  const budget = new ReplayBudget();
  const stores = Array.from({ length: 16 }, () => storeOf(budget));
  for (let round = 0; round < 200; round++) {
    for (const store of stores) store.apply(7);
    expect(stores.reduce((ms, store) => ms + store.appliedIndex - store.flushedIndex, 0)).toBeLessThan(1400);
  }
});

it('adds no flush while memtables fill often enough', () => {
  const store = storeOf(new ReplayBudget());
  for (let round = 0; round < 10; round++) {
    store.apply(1000);
    store.flushedIndex = store.appliedIndex;
  }
  expect(store.flushes).toBe(0);
});

it('a node flushes entries that take long and write nothing', () => {
  const rig = new ShardRig(1);
  const client = rig.client();
  const { store } = rig.machine(1).node ?? expect.fail();
  client.ask(['RPUSH', 'jobs', ...Array.from({ length: 50_000 }, (_none, n) => `job:${n}`)]);
  const pushedIndex = store.appliedIndex;
  for (let left = 400; left > 0 && store.flushedIndex <= pushedIndex; left--)
    client.ask('LREM jobs 0 missing');
  expect(store.flushedIndex).toBeGreaterThan(pushedIndex);
});
