import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { KeyMap } from '../../src/kv/records/key_map.ts';
import { hashKey } from '../../src/lsm/bloom_filter.ts';

it('a key map keeps keys with the same hash apart, in the order of their first insertion', () => {
  const [one, other] = [utf8('costarring'), utf8('liquid')];
  expect(hashKey(one)).toBe(hashKey(other));
  const map = new KeyMap<{ key: Uint8Array; value: number }>();
  map.set({ key: one, value: 1 });
  expect(map.get(other)).toBeUndefined();
  for (const [value, key] of [other, utf8('third'), other, one].entries()) map.set({ key, value: value + 2 });
  expect(map.items.map(({ value }) => value)).toEqual([5, 4, 3]);
  expect([map.get(one)?.value, map.get(other)?.value]).toEqual([5, 4]);
});
