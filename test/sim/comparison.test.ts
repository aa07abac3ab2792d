/** How `npm run sim -- --seed S --twice` compares two runs. */
import { describe, expect, it } from 'vitest';
import { Comparison } from '../../sim/cli/comparison.ts';

function differenceOf(first: readonly string[], second: readonly string[]): string | null {
  const comparison = new Comparison();
  for (const line of first) comparison.first(line);
  for (const line of second) comparison.second(line);
  return comparison.difference;
}

describe('two runs of a seed', () => {
  it('are equal when all their events are equal', () => {
    expect(differenceOf(['a', 'b'], ['a', 'b'])).toBeNull();
    expect(differenceOf([], [])).toBeNull();
  });

  it('diverge at the first differing event, whatever follows it', () => {
    expect(differenceOf(['a', 'b', 'c', 'd'], ['a', 'x', 'c', 'y'])).toBe('event 2:\n  first  b\n  second x');
  });

  it('diverge where the shorter one ends', () => {
    expect(differenceOf(['a', 'b'], ['a'])).toBe('event 2:\n  first  b\n  second (none)');
    expect(differenceOf(['a'], ['a', 'b', 'c'])).toBe('event 2:\n  first  (none)\n  second b');
  });
});
