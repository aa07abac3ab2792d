/** Judges a generated bug: first the simulator hunts it, then the tests that reach its region. */
import type { Mutant } from '../mutant.ts';
import { type Hunt, MutantDoesNotRun } from '../runner.ts';
import type { GeneratedMutant } from './generate.ts';
import type { TestReach, TestTree } from './test_tree.ts';

export interface Verdict {
  readonly mutant: string;
  readonly killedBy: 'simulator' | 'tests' | null;
  /** The check or test that failed, or ''. */
  readonly check: string;
  /** The number of seeds that the simulator ran. */
  readonly seeds: number;
  /** The number of test files chosen for this bug. Null until the tests have run. */
  readonly tests: number | null;
  readonly seconds: number;
}

/** The simulator missed the bug, and the tests have not run yet. */
export function needsTestRun({ killedBy, tests }: Verdict): boolean {
  return killedBy === null && tests === null;
}

/** A crash at startup is a mistake in a hand-written bug, but a generated bug that crashes counts as found. */
export function verdictOf({ name }: Mutant, end: Hunt | MutantDoesNotRun): Verdict {
  const { found, seeds, check, seconds } =
    end instanceof MutantDoesNotRun ? { found: true, seeds: 1, check: 'does not run', seconds: 0 } : end;
  return { mutant: name, killedBy: found ? 'simulator' : null, check, seeds, tests: null, seconds };
}

/**
 * @param verdict The verdict of the simulator, which missed the bug.
 * @param options.seconds Limits the tests' processor time, because some regions are reached by nearly every test.
 */
export async function judgeByTests(
  mutant: GeneratedMutant,
  verdict: Verdict,
  options: { readonly tree: TestTree; readonly reach: readonly TestReach[]; readonly seconds: number },
): Promise<Verdict> {
  const { tree, reach, seconds } = options;
  const startedAt = performance.now();
  const tests = testsFor(mutant, reach, seconds * 1000);
  const failed = tests.length === 0 ? null : await tree.firstFailure(mutant, tests);
  return {
    ...verdict,
    killedBy: failed === null ? null : 'tests',
    check: failed ?? '',
    tests: tests.length,
    seconds: verdict.seconds + (performance.now() - startedAt) / 1000,
  };
}

/** Chooses tests of the same folder first, then the fastest, up to the time limit. */
function testsFor(
  { file, region }: GeneratedMutant,
  reach: readonly TestReach[],
  msMax: number,
): TestReach[] {
  const folder = file.split('/')[1];
  const isNear = ({ test }: TestReach): boolean => test.startsWith(`test/${folder}/`);
  const reaching = reach.filter(({ reached }) => reached[file]?.includes(region));
  reaching.sort((a, b) => Number(isNear(b)) - Number(isNear(a)) || a.ms - b.ms);
  let ms = 0;
  return reaching.filter((test) => {
    ms += test.ms;
    return ms <= msMax;
  });
}
