/** Checks that the simulator still finds generated bugs. `npm run mutants -- --generated N` hunts any number. */
import { expect, it, onTestFinished } from 'vitest';
import { drawFromSources } from '../../../sim/database/mutants/generated/candidates.ts';
import { verdictOf } from '../../../sim/database/mutants/generated/verdict.ts';
import { Hunter } from '../../../sim/database/mutants/runner.ts';
import { IS_LONG } from '../../long.ts';
import { PROGRESS } from '../../runner/run_steps.ts';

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
/** Only catches a hang: the hunt may spend its seconds on each bug that survives. */
const TIMEOUT_MS = (BUGS - FOUND_MIN) * LIMITS.seconds * 1000;

it.runIf(IS_LONG)(
  'the simulator finds many generated bugs with five seeds',
  async () => {
    const mutants = await drawFromSources(BUGS, 'npm test');
    const hunter = new Hunter(mutants);
    onTestFinished(() => hunter.end());
    const left: string[] = [];
    let found = 0;
    // Hunting the rest would take hours, and could not change the verdict.
    const enough = new AbortController();
    await hunter.huntTogether(mutants, { ...LIMITS, signal: enough.signal }, (mutant, end) => {
      if (verdictOf(mutant, end).killedBy === null) left.push(mutant.name);
      else if (++found >= FOUND_MIN) enough.abort();
      const seed = 'seeds' in end ? ` by seed ${end.seeds}` : '';
      process.stderr.write(`${PROGRESS}${found} of ${BUGS} generated bugs found${seed}\n`);
    });
    expect(mutants.length).toBe(BUGS);
    expect(found, `not found: ${left.join(', ')}`).toBeGreaterThanOrEqual(FOUND_MIN);
  },
  TIMEOUT_MS,
);
