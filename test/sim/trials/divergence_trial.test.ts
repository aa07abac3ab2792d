import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { tryDivergence } from '../../../sim/trials/cluster/divergence_trial.ts';

/** The coverage marks that the trial exists to reach. */
const REACHED = [
  'a replica has diverged',
  'the leader has diverged',
  'a diverged replica is rebuilt',
  'a diverged node restarts',
  'replicas have done the same in a window',
];

describe('nodes with corrupted state', () => {
  it('are detected, stop giving wrong replies, and are rebuilt', { timeout: 180_000 }, () => {
    const reached = new Set<string>();
    for (let seed = 0; seed < 16; seed++) {
      const found = tryDivergence(new SimRandom(`divergence ${seed}`), (name) => reached.add(name));
      expect(found, `seed ${seed}`).toBeNull();
    }
    expect(REACHED.filter((name) => !reached.has(name))).toEqual([]);
  });
});
