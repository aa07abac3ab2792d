/** `npm run mutants -- --generated N`: plants randomly generated bugs, and reports those that survive. */

import { cachePath } from '../database/mutants/generated/cache.ts';
import { drawFromSources, findGenerated, isEquivalent } from '../database/mutants/generated/candidates.ts';
import type { GeneratedMutant } from '../database/mutants/generated/generate.ts';
import { testReach } from '../database/mutants/generated/reach.ts';
import { formatScoreboard, formatVerdict } from '../database/mutants/generated/scoreboard.ts';
import { TestTree } from '../database/mutants/generated/test_tree.ts';
import {
  judgeByTests,
  needsTestRun,
  type Verdict,
  verdictOf,
} from '../database/mutants/generated/verdict.ts';
import { VerdictFile } from '../database/mutants/generated/verdict_file.ts';
import { runInParallel } from '../database/mutants/in_parallel.ts';
import { Hunter, type HuntLimits } from '../database/mutants/runner.ts';
import { ProgressLine } from './progress_line.ts';

export interface GeneratedOptions {
  /** Either the names of the bugs, or a count and the name of the random sample to take them from. */
  readonly choice: readonly string[] | { readonly count: number; readonly draw: string };
  readonly limits: HuntLimits;
  readonly jobs: number;
  readonly hunters: 'simulator' | 'simulator and tests';
  /** The file for verdicts. The default is in the cache, and is specific to this state of the sources. */
  readonly results: string | undefined;
  readonly isJson: boolean;
}

export async function generatedCommand(options: GeneratedOptions): Promise<number> {
  // Exiting runs the handlers that remove the project's copies and end their tests.
  process.once('SIGINT', () => process.exit(130));
  process.once('SIGTERM', () => process.exit(143));
  const { jobs, limits, isJson } = options;
  const mutants = await choose(options.choice);
  const hunted = mutants.filter((mutant) => !isEquivalent(mutant));
  const verdicts = new VerdictFile(resultsPath(options));
  const progress = new ProgressLine();
  const add = (verdict: Verdict): void => {
    verdicts.add(verdict);
    progress.end();
    if (!isJson) process.stdout.write(`${formatVerdict(verdict)}\n`);
    progress.show(() => describeProgress(hunted, verdicts));
  };

  const unseen = hunted.filter(({ name }) => verdicts.of(name) === undefined);
  const hunter = new Hunter(unseen);
  await hunter
    .huntTogether(unseen, { ...limits, jobs }, (mutant, end) => add(verdictOf(mutant, end)))
    .finally(() => hunter.end());

  const left = hunted.flatMap((mutant) => {
    const verdict = verdicts.of(mutant.name);
    return verdict !== undefined && needsTestRun(verdict) ? [{ mutant, verdict }] : [];
  });
  if (left.length > 0 && options.hunters !== 'simulator') {
    const reach = await testReach();
    const trees: TestTree[] = [];
    await runInParallel(left, jobs, async ({ mutant, verdict }, job) => {
      trees[job] ??= new TestTree();
      const options = { tree: trees[job], reach, seconds: limits.seconds };
      add(await judgeByTests(mutant, verdict, options));
    });
    for (const tree of trees) tree.remove();
  }

  const judged = hunted.flatMap((mutant) => {
    const verdict = verdicts.of(mutant.name);
    return verdict === undefined ? [] : [{ mutant, verdict }];
  });
  process.stdout.write(
    isJson
      ? `${JSON.stringify(judged, null, 2)}\n`
      : `\n${formatScoreboard(judged, mutants.length - hunted.length)}`,
  );
  for (const failed of hunter.failedRuns) process.stderr.write(`FAILED: ${failed}\n`);
  return judged.every(({ verdict }) => verdict.killedBy !== null) && hunter.failedRuns.size === 0 ? 0 : 1;
}

async function choose(choice: GeneratedOptions['choice']): Promise<readonly GeneratedMutant[]> {
  if (!('count' in choice)) return choice.map((name) => findGenerated(name)).filter((one) => one !== null);
  return drawFromSources(choice.count, choice.draw);
}

/** Verdicts on bugs given by name are not cached. */
function resultsPath({ choice, limits, results }: GeneratedOptions): string | null {
  if (results !== undefined) return results;
  if (!('count' in choice)) return null;
  return cachePath(
    `verdicts-${limits.seeds}-${limits.seconds}-${limits.stormMs}-${String(limits.parts).replaceAll(/\W/g, '-').slice(0, 80)}.jsonl`,
  );
}

function describeProgress(hunted: readonly GeneratedMutant[], verdicts: VerdictFile): string {
  const all = hunted.map(({ name }) => verdicts.of(name)).filter((verdict) => verdict !== undefined);
  const found = all.filter(({ killedBy }) => killedBy !== null).length;
  const left = all.filter(needsTestRun).length;
  return `${all.length} of ${hunted.length} generated bugs hunted: ${found} found, ${left} left to the tests`;
}
