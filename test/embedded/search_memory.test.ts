/** The searches of an embedded store share one room of memory. */
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { setRareProbe } from '../../src/base/rare.ts';
import { setTinySizes } from '../../src/base/sizes.ts';
import { open } from '../../src/index.ts';
import { scratchFolder } from '../scratch_folder.ts';

it('searches that wait for memory all finish, or fail when the store closes', async () => {
  const db = await open(join(scratchFolder(), 'a'), { background: 'steps' });
  const users = db.bucket<{ tag: string }>('users', { values: 'json' });
  const index = db.searchIndex(users, 'tags');
  await index.create({ fields: { tag: 'tag' } });
  const batch = db.batch();
  for (let at = 0; at < 1000; at++) batch.put(users, `k${at}`, { tag: `u${at}` });
  await batch.write({ durability: 'buffered' });
  let onWait = (): void => {};
  const aWait = () =>
    new Promise<void>((resolve) => {
      onWait = resolve;
    });
  setTinySizes(['common-read-bytes']);
  setRareProbe({
    maybe: () => false,
    sometimes: (name) => name === 'a read waits for memory' && onWait(),
  });
  onTestFinished(() => {
    setTinySizes([]);
    setRareProbe(null);
  });
  const searches = () => Array.from({ length: 5 }, async () => (await index.search('@tag:{u*}')).total);

  const [, ...totals] = await Promise.all([aWait(), ...searches()]);
  expect(totals).toEqual([1000, 1000, 1000, 1000, 1000]);

  const hasWaited = aWait();
  const outcomes = Promise.allSettled(searches());
  await hasWaited;
  await db.close();
  expect((await outcomes).at(-1)).toMatchObject({ status: 'rejected', reason: { code: 'CLOSED' } });
});
