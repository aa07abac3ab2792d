import { expect, it } from 'vitest';
import { compareSequence } from '../../../sim/database/explore/checks/deliveries.ts';

// A capital letter is a message that must arrive, and a small one a message that may.
it.each([
  ['AB', 'ab', 'complete'],
  ['aBc', 'b', 'complete'],
  ['aAB', 'ab', 'complete'],
  ['AB', 'a', 'incomplete'],
  ['aB', '', 'incomplete'],
  ['AB', 'b', 'wrong'],
  ['ab', 'ba', 'wrong'],
  ['A', 'aa', 'wrong'],
  ['', 'a', 'wrong'],
])('of the messages "%s", "%s" is %s', (sent, received, verdict) => {
  const expected = [...sent].map((letter) => ({ text: letter.toLowerCase(), isDue: letter < 'a' }));
  expect(compareSequence(expected, [...received])).toBe(verdict);
});
