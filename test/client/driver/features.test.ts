import { describe, expect, it } from 'vitest';
import type { Cluster } from '../../../src/client/index.ts';
import { OK, Stage } from './stage.ts';

const CALLS: Record<string, (db: Cluster) => Promise<unknown>> = {
  'a wait': (db) => db.bucket().list('q').waitPopFront(1000),
  'a subscription': (db) => db.subscribe(['c']),
  "a transaction's read of a collection": (db) => db.transaction((txn) => txn.list(db.bucket(), 'q').size()),
  "a transaction's write to a collection": (db) =>
    db.transaction((txn) => txn.list(db.bucket(), 'q').pushBack(['a'])),
};

describe.each(Object.entries(CALLS))('%s', (_name, call) => {
  it('goes only to a node with its feature, also when it is repeated', async () => {
    const stage = new Stage();
    stage.earlierNodes = [1, 2];
    call(await stage.connect()).catch(() => {});
    for (const number of [1, 2, 3]) (await stage.request(number)).connection.destroy();
    expect(stage.seen.map(({ node }) => node)).toEqual([3, 3, 3]);
  });

  it('times out unsent while no node has its feature', async () => {
    const stage = new Stage();
    stage.earlierNodes = [1, 2, 3];
    const db = await stage.connect('node1', { timeoutMs: 500 });
    await expect(stage.until(call(db))).rejects.toMatchObject({
      code: 'TIMEOUT',
      mayHaveApplied: false,
      message: expect.stringMatching(/no connected node has the feature '\w+': upgrade/),
    });
    expect(stage.seen).toEqual([]);
    await stage.close(db);
  });
});

it('sends all other calls to a leader without features', async () => {
  const stage = new Stage();
  stage.earlierNodes = [1];
  stage.onRequest = ({ request, answer }) =>
    answer(request.body.case === 'command' ? { case: 'reply', value: {} } : OK);
  const bucket = (await stage.connect('node1,node2')).bucket();
  await stage.pass(10);
  await stage.until(Promise.all([bucket.put('k', 'v'), bucket.list('q').popFront()]));
  expect(stage.seen.map(({ node }) => node)).toEqual([1, 1]);
});
