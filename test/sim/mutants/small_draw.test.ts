/** Checks that the simulator still finds generated bugs. `npm run mutants -- --generated N` hunts any number. */
import { expect, it, onTestFinished } from 'vitest';
import { drawFromSources } from '../../../sim/mutants/generated/candidates.ts';
import { Hunter, MutantDoesNotRun } from '../../../sim/mutants/runner.ts';
import { IS_LONG } from '../../long.ts';

const BUGS = 400;
/** About two in three bugs are found. The hunt ends at this number. */
const FOUND_MIN = 0.3 * BUGS;
const LIMITS = { seeds: 1, seconds: 60, stormMs: 20_000, trials: 'all', shrinkSeconds: null } as const;

it.runIf(IS_LONG)(
  'the simulator finds many generated bugs with a single seed',
  async () => {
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
  },
  3_000_000,
);
