/** Checks that the simulator still finds generated bugs. `npm run mutants -- --generated N` hunts any number. */
import { expect, it, onTestFinished } from 'vitest';
import { drawFromSources } from '../../../sim/mutants/generated/candidates.ts';
import { verdictOf } from '../../../sim/mutants/generated/verdict.ts';
import { Hunter } from '../../../sim/mutants/runner.ts';
import { IS_LONG } from '../../long.ts';

const BUGS = 400;
/** Five seeds find about half, and a draw varies by a few percent. */
const FOUND_MIN = 0.4 * BUGS;
const LIMITS = {
  seeds: 5,
  seconds: 60,
  stormMs: 20_000,
  trials: 'all',
  shrinkSeconds: null,
  jobs: 1,
} as const;

it.runIf(IS_LONG)(
  'the simulator finds many generated bugs with five seeds',
  async () => {
    const mutants = await drawFromSources(BUGS, 'npm test');
    const hunter = new Hunter(mutants);
    onTestFinished(() => hunter.end());
    const left: string[] = [];
    await hunter.huntTogether(mutants, LIMITS, (mutant, end) => {
      if (verdictOf(mutant, end).killedBy === null) left.push(mutant.name);
    });
    expect(mutants.length).toBe(BUGS);
    expect(BUGS - left.length, `not found: ${left.join(', ')}`).toBeGreaterThanOrEqual(FOUND_MIN);
  },
  3_000_000,
);
