/** The trials must raise no false alarm. `rare_bugs.test.ts` and `npm run mutants` show that they find bugs. */
import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { TRIALS } from '../../../sim/trials/all.ts';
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
