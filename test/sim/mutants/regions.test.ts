import { transformSync } from 'esbuild';
import { describe, expect, it } from 'vitest';
import {
  COUNTS,
  type Counts,
  instrument,
  regionAt,
  regionsOf,
} from '../../../sim/database/mutants/generated/regions.ts';
import { parseSource } from '../../../sim/database/mutants/generated/syntax.ts';

const TEXT = `
function sign(n: number): string {
  if (n < 0) return 'minus';
  for (let i = 0; i < 3; i++) n += i;
  return n > 100 ? 'much' : 'plus';
}
`;

describe('an instrumented source', () => {
  it('behaves like the original, and counts how often each region is entered', () => {
    const source = parseSource('src/any.ts', TEXT);
    const { code } = transformSync(instrument(source), { loader: 'ts' });
    const world: { [COUNTS]?: Counts } = {};
    const answers = new Function('globalThis', `${code}; return [-1, 1, 2].map(sign);`)(world);
    expect(answers).toEqual(['minus', 'plus', 'plus']);
    const countAt = (text: string): number | undefined =>
      world[COUNTS]?.['src/any.ts'][regionAt(regionsOf(source), TEXT.indexOf(text))];
    expect(countAt('function')).toBe(1);
    expect(countAt('n < 0')).toBe(3);
    expect(countAt("return 'minus'")).toBe(1);
    expect(countAt('n += i')).toBe(6);
    expect(countAt('return n')).toBe(2);
    expect(countAt("'much'")).toBe(0);
    expect(countAt("'plus'")).toBe(2);
  });
});
