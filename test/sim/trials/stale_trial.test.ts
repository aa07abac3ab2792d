/** A few seeds of what takes long; many more are tried by the simulator. */
import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { tryStaleReads } from '../../../sim/trials/cluster/stale_trial.ts';
import { limitMs, runs } from '../../long.ts';

const SEEDS_MIN = runs(3);
/** It goes on until it has met all that it is for, which takes some ten seeds. */
const SEEDS_MAX = 60;
const WANTED = [
  'a stale read waits for what it must see',
  'a stale read is refused because nothing proves how old it is',
  'a stale read is refused because its revision is not here',
];

describe('a trial of stale reads', () => {
  it(
    'holds, and meets what it is for',
    () => {
      const missing = new Set(WANTED);
      for (let seed = 1; seed <= SEEDS_MIN || (missing.size > 0 && seed <= SEEDS_MAX); seed++) {
        expect(tryStaleReads(new SimRandom(`stale ${seed}`), (name) => missing.delete(name))).toBeNull();
      }
      expect([...missing]).toEqual([]);
    },
    limitMs(60_000),
  );
});
