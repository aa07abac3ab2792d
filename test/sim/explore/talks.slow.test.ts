/** A search meets a talk at a rare way in only after minutes, so a wrong row would fail a stranger's seed. */
import { expect, it } from 'vitest';
import { playSteps } from '../../../sim/database/explore/run/short_run.ts';
import { StepDraws } from '../../../sim/database/explore/search/step_draws.ts';
import { preferredSetupOf, TALKS } from '../../../sim/database/explore/talks/all.ts';
import { SimRandom } from '../../../sim/env/random.ts';

it.each(TALKS)('$syntax holds at each of its ways in', (row) => {
  const { result } = playSteps({ noise: 1, setup: preferredSetupOf(row) }, function* (harness) {
    const draws = new StepDraws(harness, new SimRandom(row.syntax), 'fast');
    for (const way of row.ways)
      yield* draws.saying(row, `t@${way === 'proxy' ? way : way === 'node' ? 1 : `1:${way}`}`);
  });
  expect(result.failure).toBeNull();
});
