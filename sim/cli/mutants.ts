/** `npm run mutants`: plants known bugs, and counts how long the simulator takes to find each. */

import type { Command } from 'commander';
import { drawFunctions } from '../database/mutants/blind_draw.ts';
import { findMutant, readMutants } from '../database/mutants/find.ts';
import { finderOf } from '../database/mutants/finders.ts';
import { fileOfName } from '../database/mutants/generated/generate.ts';
import { allParts } from '../database/mutants/hunt_parts.ts';
import { runInParallel } from '../database/mutants/in_parallel.ts';
import { MUTANTS } from '../database/mutants/index.ts';
import type { Mutant } from '../database/mutants/mutant.ts';
import {
  compatibleSets,
  type Hunt,
  Hunter,
  type HuntLimits,
  MutantDoesNotRun,
} from '../database/mutants/runner.ts';
import { median } from '../percentile.ts';
import { UsageError } from './arguments.ts';
import { collect, commandLine, countOption, jobsOption, refuse } from './command_line.ts';
import { generatedCommand } from './generated.ts';
import { ProgressLine } from './progress_line.ts';

const ABOUT =
  'Plants known bugs, and runs the corpus, the scenes and then seeds until one fails. The part that is known to find ' +
  'a bug goes first (sim/database/mutants/finders.ts), and all parts then get the same limits again. Bugs share ' +
  'their runs. One counts as found only when it fails alone.\n\n' +
  'Generated bugs are small changes drawn from the sources. What the simulator does not find is left to the tests ' +
  'that reach the place, for the same time again.\n\n' +
  'To look at a run that fails: npm run sim -- --seed 1/general --mutant NAME --report run.html';

interface Values {
  readonly list?: true;
  readonly file?: string[];
  readonly seeds: number;
  readonly seconds: number;
  readonly stormMs: number;
  readonly only?: string;
  readonly jobs: number;
  readonly shrink?: number;
  readonly json?: true;
  readonly functions?: number;
  readonly needingFaults?: true;
  readonly blind?: true;
  readonly generated?: number;
  readonly draw: string;
  readonly tests: boolean;
  readonly results?: string;
}

function mutantsLine(): Command {
  return commandLine('mutants', ABOUT, '0 when all were found, 1 when one was not, 2 for wrong usage')
    .argument('[name...]', 'all of them by default')
    .option('--list', 'print the names, one a line')
    .option(
      '--file <file>',
      'hunt a JSON list of {name, file, find, replace} instead; may be repeated',
      collect,
    )
    .addOption(countOption('--seeds <n>', 'seeds per bug, at most', { fallback: 100_000, min: 1 }))
    .addOption(
      countOption('--seconds <n>', 'processor time of the runs that each bug meets', { fallback: 60 }),
    )
    .addOption(countOption('--storm-ms <ms>', 'as in a run', { fallback: 20_000 }))
    .option(
      '--only <word>',
      'only the parts whose names have it, such as recoveries, corpus, trial or scenes',
    )
    .addOption(jobsOption('bugs hunted at a time'))
    .addOption(countOption('--shrink <seconds>', 'make the schedule of each storm that failed small'))
    .option('--json', 'the scoreboard as JSON')
    .optionsGroup('To measure the simulator with bugs that it was not built for:')
    .addOption(
      countOption('--functions <n>', 'print random functions to write bugs into; --draw says which', {
        min: 1,
      }),
    )
    .option('--needing-faults', 'only the bugs that their file marks with needsFault')
    .option('--blind', 'only plain seeds: no corpus, no scene, and no part that is known to find a bug')
    .optionsGroup('Generated bugs:')
    .addOption(countOption('--generated <n>', 'hunt so many', { min: 1 }))
    .option('--draw <text>', 'which: the same text draws the same ones', '1')
    .option('--no-tests', 'only the simulator hunts')
    .option(
      '--results <file>',
      'keep what came of each, and go on from it (default: under node_modules/.cache)',
    );
}

export async function mutantsCommand(args: readonly string[]): Promise<number> {
  const line = mutantsLine().parse(args, { from: 'user' });
  const values = line.opts<Values>();
  const { seeds, seconds, stormMs, jobs, draw } = values;
  const positionals = line.args;
  if (values.list === true) {
    process.stdout.write(`${MUTANTS.map(({ name }) => name).join('\n')}\n`);
    return 0;
  }
  if (values.functions !== undefined) {
    process.stdout.write(`${drawFunctions(values.functions, draw).join('\n')}\n`);
    return 0;
  }
  const limits: HuntLimits = {
    parts: values.only === undefined ? (values.blind ? 'seeds' : 'all') : partsNamed(values.only),
    seeds,
    seconds,
    stormMs,
    shrinkSeconds: values.shrink ?? null,
  };
  const names = positionals.filter((name) => fileOfName(name) !== null);
  if (values.generated !== undefined || names.length > 0) {
    refuse(line, ['shrink', 'needing-faults'], 'is for known bugs');
    if (names.length < positionals.length || (values.generated !== undefined && names.length > 0))
      throw new UsageError('generated bugs are hunted by themselves: give either --generated or their names');
    return generatedCommand({
      choice: values.generated === undefined ? names : { count: values.generated, draw },
      limits,
      jobs,
      hunters: values.tests ? 'simulator and tests' : 'simulator',
      results: values.results,
      isJson: values.json === true,
    });
  }
  refuse(line, ['draw', 'results', 'no-tests'], 'is for generated bugs: say how many with --generated');
  const named = values.file === undefined ? choose(positionals) : readMutants(values.file, positionals);
  const chosen = named.filter(({ needsFault }) => needsFault || !values.needingFaults);
  if (chosen.length === 0) throw new UsageError('none of these bugs is marked with needsFault');
  const hunter = new Hunter(chosen);
  const startedAt = performance.now();
  const hunts: Hunt[] = [];
  const width = Math.max(...chosen.map(({ name }) => name.length));
  const progress = new ProgressLine();
  const onEnd = (hunt: Hunt | MutantDoesNotRun): void => {
    if (hunt instanceof MutantDoesNotRun) throw hunt;
    hunts.push(hunt);
    progress.end();
    if (values.json !== true) process.stdout.write(`${formatHunt(hunt, width)}\n`);
    progress.show(
      () => `${hunts.length}/${chosen.length} bugs, ${hunts.filter(({ found }) => !found).length} not found`,
    );
  };
  const hunting =
    limits.parts !== 'all'
      ? hunter.huntTogether(chosen, { ...limits, jobs }, (_mutant, end) => onEnd(end))
      : huntKnownFirst(hunter, chosen, { ...limits, jobs }, onEnd);
  await hunting.finally(() => hunter.end());
  progress.end();
  if (values.json === true) process.stdout.write(`${JSON.stringify(hunts, null, 2)}\n`);
  else process.stdout.write(summarize(hunts, (performance.now() - startedAt) / 1000));
  for (const failed of hunter.failedRuns) process.stderr.write(`FAILED: ${failed}\n`);
  return hunts.every(({ found }) => found) && hunter.failedRuns.size === 0 ? 0 : 1;
}

/** The bugs that one part is known to find share its runs. The others, and those that their part misses, then meet all parts. */
async function huntKnownFirst(
  hunter: Hunter,
  mutants: readonly Mutant[],
  limits: HuntLimits & { readonly jobs: number },
  onEnd: (hunt: Hunt | MutantDoesNotRun) => void,
): Promise<void> {
  const groups = Map.groupBy(
    mutants,
    (mutant) => (MUTANTS.includes(mutant) && finderOf(mutant.name)) || null,
  );
  const missed = groups.get(null) ?? [];
  const known = [...groups].flatMap(([part, all]) =>
    part === null ? [] : compatibleSets(all).map((own) => ({ part, own })),
  );
  // Each job counts the time of the whole process.
  const jobs = Math.min(limits.jobs, known.length);
  const ofJob = { ...limits, jobs: 1, seconds: limits.seconds * jobs };
  await runInParallel(known, limits.jobs, ({ part, own }) =>
    hunter.huntTogether(own, { ...ofJob, parts: [part] }, (mutant, end) => {
      if (end instanceof MutantDoesNotRun) onEnd(end);
      else if (end.found) onEnd({ ...end, seconds: end.seconds / jobs });
      else missed.push(mutant);
    }),
  );
  await hunter.huntTogether(missed, limits, (_mutant, end) => onEnd(end));
}

/** The part of that name, or else all whose names have the word. */
function partsNamed(word: string): string[] {
  const all = allParts();
  const parts = all.includes(word) ? [word] : all.filter((part) => part.includes(word));
  if (parts.length === 0)
    throw new UsageError(`--only: no world, and no file of scenes, has '${word}' in its name`);
  return parts;
}

function choose(names: readonly string[]): readonly Mutant[] {
  if (names.length === 0) return MUTANTS;
  return names.map(findMutant);
}

function formatHunt({ mutant, found, seeds, seconds, check, part, shrunk }: Hunt, width: number): string {
  const time = `${seconds.toFixed(1)} s`.padStart(8);
  const outcome = found ? `found at seed ${seeds}/${part}` : `NOT FOUND in ${seeds} seeds`;
  const schedule = shrunk === null ? '' : `, ${shrunk.from} steps shrunk to ${shrunk.to}`;
  return `${mutant.padEnd(width)}  ${time}  ${outcome}  ${check}${schedule}`.trimEnd();
}

function summarize(hunts: readonly Hunt[], seconds: number): string {
  const found = hunts.filter((hunt) => hunt.found);
  const seeds = found.map((hunt) => hunt.seeds);
  const medianSeed = seeds.length === 0 ? '-' : median(seeds);
  return `${found.length} of ${hunts.length} found, median at seed ${medianSeed}, in ${seconds.toFixed(0)} s\n`;
}
