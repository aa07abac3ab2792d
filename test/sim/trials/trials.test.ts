/** The trials must raise no false alarm. `rare_bugs.test.ts` and `npm run mutants` show that they find bugs. */
import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { runTrials, TRIALS } from '../../../sim/trials/all.ts';
import { tryRepairs } from '../../../sim/trials/storage/store_trial.ts';
import { runs } from '../../long.ts';

describe.each(TRIALS)('the $name', ({ run }) => {
  it('reports no failure on correct code', () => {
    for (let seed = 0; seed < runs(25); seed++)
      expect(
        run(new SimRandom(`${seed}`), () => {}),
        `seed ${seed}`,
      ).toBeNull();
  });
});

it('the store trial lets an install fail when a merge meets the file that it corrupted', () => {
  const trials = TRIALS.filter(({ name }) => name === 'store trial');
  expect(runTrials(new SimRandom('153'), () => {}, trials)).toBeNull();
});

it('a store opens after a repair and a merge have replaced the same table', () => {
  expect(tryRepairs(new SimRandom('366'))).toBeNull();
});
