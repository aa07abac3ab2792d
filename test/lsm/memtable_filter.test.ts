import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { hashKey } from '../../src/lsm/bloom_filter.ts';
import { MemtableFilter } from '../../src/lsm/memtable_filter.ts';

it('matches every key of a full memtable, few other keys, and none once cleared', () => {
  const filter = new MemtableFilter(1024 * 1024);
  const keys = (name: string) => Array.from({ length: 6500 }, (_none, n) => utf8(`${name}:${n}`));
  const held = (name: string) => keys(name).filter((key) => filter.mayHold(hashKey(key))).length;
  for (const key of keys('user')) filter.add(hashKey(key));
  expect(held('user')).toBe(6500);
  expect(held('order')).toBeLessThan(200);
  filter.clear();
  expect(held('user')).toBe(0);
});
