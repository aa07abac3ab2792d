/** These bugs need only a few seeds. `npm run mutants` and the long run hunt all of them. */

import { expect, it } from 'vitest';
import { MUTANTS } from '../../../sim/database/mutants/index.ts';
import { type Hunt, huntMutant } from '../../../sim/database/mutants/runner.ts';
import { IS_LONG } from '../../long.ts';

function hunt(name: string, part: string): Promise<Hunt> {
  const mutant = MUTANTS.find((one) => one.name === name);
  if (mutant === undefined) throw new Error(`no mutant ${name}`);
  return huntMutant(mutant, {
    seeds: 60,
    seconds: Infinity,
    stormMs: 20_000,
    parts: [part],
    shrinkSeconds: null,
  });
}

it('a hunt finds early-acknowledgement', async () => {
  expect(await hunt('early-acknowledgement', 'core-trial')).toMatchObject({ found: true });
});

if (IS_LONG)
  it.each([
    ['configuration-lost-with-restart', 'invariant'],
    ['reads-of-a-follower-unasked', expect.stringMatching(/^(linearizability|oracle|feed|service)$/)],
  ])('the general storm finds %s', async (name, check) => {
    expect(await hunt(name, 'general')).toMatchObject({ found: true, check });
  });
