import { expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { tryHanging } from '../../../sim/trials/cluster/hang_trial.ts';

it('a leader that stands still keeps nobody waiting for long, whatever the seed', {
  timeout: 120_000,
}, () => {
  const reached = new Set<string>();
  for (let seed = 0; seed < 6; seed++) {
    expect(tryHanging(new SimRandom(`hang ${seed}`), (name) => reached.add(name))).toBeNull();
  }
  expect(reached).toContain('a link doubts its peer');
  expect(reached).toContain('a write is lost with its leader');
});
