import { expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { trySlowLink } from '../../../sim/trials/cluster/slow_link_trial.ts';

it('large values on a slow link cause no election and no lost connection', { timeout: 120_000 }, () => {
  const reached = new Set<string>();
  for (let seed = 0; seed < 4; seed++) {
    expect(trySlowLink(new SimRandom(`slow_link ${seed}`), (name) => reached.add(name))).toBeNull();
  }
  expect(reached).toContain('a message takes the express link');
  expect(reached).toContain('a follower is offered a snapshot');
});
