/** A small check that the simulator still finds generated bugs. `npm run mutants -- --generated N` hunts any number. */
import { expect, it, onTestFinished } from 'vitest';
import { drawFromSources } from '../../../sim/mutants/generated/candidates.ts';
import { Hunter, MutantDoesNotRun } from '../../../sim/mutants/runner.ts';
import { IS_LONG } from '../../long.ts';

const BUGS = IS_LONG ? 400 : 12;
/**
 * About two in three bugs are found. The sample changes with the sources, and a small one may be unlucky. The hunt ends at
 * this number, and each bug that is not found costs a whole seed.
 */
const FOUND_MIN = IS_LONG ? 0.3 * BUGS : 1;
const LIMITS = { seeds: 1, seconds: 60, stormMs: 20_000, trials: 'all', shrinkSeconds: null } as const;

it('the simulator finds generated bugs with a single seed', async () => {
  const mutants = await drawFromSources(BUGS, 'npm test');
  const hunter = new Hunter(mutants);
  onTestFinished(() => hunter.end());
  const left: string[] = [];
  let found = 0;
  for (const mutant of mutants) {
    // As in `npm run mutants`, a bug that keeps the program from starting counts as found.
    const hunt = await hunter.hunt(mutant, LIMITS).catch((error) => {
      if (error instanceof MutantDoesNotRun) return { found: true };
      throw error;
    });
    if (hunt.found) found++;
    else left.push(mutant.name);
    if (found >= FOUND_MIN) break;
  }
  expect(mutants.length).toBe(BUGS);
  expect(found, `not found: ${left.join(', ')}`).toBeGreaterThanOrEqual(FOUND_MIN);
}, 3_000_000);
