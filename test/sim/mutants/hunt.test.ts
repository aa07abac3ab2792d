/** These bugs need only a few seeds. `npm run mutants` and the long run hunt all of them. */

import { expect, it } from 'vitest';
import { MUTANTS } from '../../../sim/database/mutants/index.ts';
import { type Hunt, huntMutant } from '../../../sim/database/mutants/runner.ts';
import { IS_LONG } from '../../long.ts';

function hunt(name: string, trials: 'all' | 'none'): Promise<Hunt> {
  const mutant = MUTANTS.find((one) => one.name === name);
  if (mutant === undefined) throw new Error(`no mutant ${name}`);
  return huntMutant(mutant, { seeds: 60, seconds: Infinity, stormMs: 20_000, trials, shrinkSeconds: null });
}

it('a hunt finds early-acknowledgement', async () => {
  expect(await hunt('early-acknowledgement', 'all')).toMatchObject({ found: true });
});

if (IS_LONG)
  it.each([
    ['configuration-lost-with-restart', 'invariant'],
    ['reads-of-a-follower-unasked', expect.stringMatching(/^(linearizability|oracle|feed|service)$/)],
  ])('the general world finds %s without profiles and trials', async (name, check) => {
    expect(await hunt(name, 'none')).toMatchObject({ found: true, check });
  });
