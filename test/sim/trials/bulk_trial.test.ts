import { expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { tryBulk } from '../../../sim/trials/cluster/bulk_trial.ts';
import { runs } from '../../long.ts';

it('every node matches a reference map of thousands of keys', { timeout: 120_000 }, () => {
  for (let seed = 0; seed < runs(3); seed++) expect(tryBulk(new SimRandom(`${seed}`))).toBeNull();
});
