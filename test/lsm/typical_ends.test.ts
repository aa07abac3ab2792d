import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { KeyAbbreviator, keysForCommonPrefix } from '../../src/lsm/key_abbreviator.ts';

it('abbreviates keys with a long common prefix to distinct, ordered numbers, despite a few outliers', () => {
  const usual = Array.from({ length: 30 }, (_none, at) => `bucket/key:${String(98 + at).padStart(9, '0')}`);
  const keys = ['\0t', ...usual, 'other'].map(utf8);
  const clues = new KeyAbbreviator();
  clues.adapt(...keysForCommonPrefix(keys[0], keys[31], keys.toReversed()));
  const numbers = keys.map((key) => clues.of(key, 0, key.length));
  expect(numbers).toEqual([...new Set(numbers)].sort((a, b) => a - b));
});
