import { expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { tryLongWork } from '../../../sim/trials/cluster/work_trial.ts';

it('long commands cause no election and are never partly visible', { timeout: 120_000 }, () => {
  const reached = new Set<string>();
  for (let seed = 0; seed < 4; seed++)
    expect(tryLongWork(new SimRandom(`work ${seed}`), (name) => reached.add(name))).toBeNull();
  expect(reached).toContain('an entry is suspended');
});
