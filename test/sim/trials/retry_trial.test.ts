import { expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { tryRetries } from '../../../sim/trials/cluster/retry_trial.ts';

it('clients that retry get replies in time, and their writes apply once', { timeout: 120_000 }, () => {
  const reached = new Set<string>();
  for (let seed = 0; seed < 10; seed++) {
    expect(tryRetries(new SimRandom(`retry ${seed}`), (name) => reached.add(name))).toBeNull();
  }
  expect(reached).toContain('a run is dropped since its client has given up');
  expect(reached).toContain('a proposed write is given up for lack of a leader');
});
