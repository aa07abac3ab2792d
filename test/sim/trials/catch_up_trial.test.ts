import { expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { tryCatchingUp } from '../../../sim/trials/cluster/catch_up_trial.ts';
import { runs } from '../../long.ts';

it('a node that was away catches up while writes go on, however little of the log is kept', {
  timeout: 120_000,
}, () => {
  for (let seed = 0; seed < runs(10); seed++) expect(tryCatchingUp(new SimRandom(`${seed}`))).toBeNull();
});
