import { expect, it } from 'vitest';
import {
  denseRegister,
  encodeSketch,
  mergeDense,
  REGISTERS,
} from '../../../src/kinds/string_views/sketch_format.ts';

it('merges dense sketches to the higher of any two register values, at each place in a group', () => {
  // Each pair of values comes once at each of the four places.
  const shifted = (at: number): number => ((at >> 2) + 1021 * (at & 3)) % 4096;
  const one = Uint8Array.from({ length: REGISTERS }, (_none, at) => shifted(at) >> 6);
  const other = Uint8Array.from({ length: REGISTERS }, (_none, at) => shifted(at) & 63);
  const union = mergeDense(mergeDense(null, encodeSketch(one, 'dense')), encodeSketch(other, 'dense'));
  expect([...one.keys()].filter((at) => denseRegister(union, at) !== Math.max(one[at], other[at]))).toEqual(
    [],
  );
});
