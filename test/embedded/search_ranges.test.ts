import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { open } from '../../src/index.ts';
import { SearchUpkeep } from '../../src/kinds/search/write/upkeep.ts';
import { scratchFolder } from '../scratch_folder.ts';

it('deleteRange lists none of many indexed keys, and no search finds them', async () => {
  const db = await open(join(scratchFolder(), 'a'), { background: 'steps' });
  onTestFinished(() => db.close());
  const users = db.bucket<{ n: number | string }>('users', { values: 'json' });
  const indexes = ['one', 'other'].map((name) => db.searchIndex(users, name));
  for (const index of indexes) await index.create({ fields: { n: 'numeric' } });
  const batch = db.batch();
  for (let n = 1000; n < 3000; n++) batch.put(users, `k${n}`, { n: n === 1500 ? 'unfit' : n });
  await batch.write({ durability: 'buffered' });
  const listing = vi.spyOn(SearchUpkeep.prototype, 'watchedIn');
  onTestFinished(() => listing.mockRestore());
  await users.deleteRange({ gte: 'k1001', lt: 'k2999' });
  expect(listing.mock.results.map(({ value }) => value)).toEqual([[]]);
  await users.put('k2000', { n: 1 });
  const expectRest = async () => {
    for (const index of indexes) {
      const { total, hits } = await index.search('@n:[0 9999]');
      expect([total, hits.map(({ key }) => key).sort()]).toEqual([3, ['k1000', 'k2000', 'k2999']]);
    }
  };
  await expectRest();
  await vi.waitFor(async () => {
    await expectRest();
    for (const index of indexes) expect(await index.info()).toMatchObject({ documents: 3, skipped: 0 });
  }, 5000);
});
