/** `npm run mutants`: plants known bugs, and counts how long the simulator takes to find each. */

import type { Command } from 'commander';
import { partsWithShortOnes, sceneParts } from '../database/explore/hunt_parts.ts';
import { drawFunctions } from '../database/mutants/blind_draw.ts';
import { findMutant, readMutants } from '../database/mutants/find.ts';
import { finderOf } from '../database/mutants/finders.ts';
import { fileOfName } from '../database/mutants/generated/generate.ts';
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
import { PROFILES } from '../database/world/profiles/all.ts';
import { median } from '../percentile.ts';
import { UsageError } from './arguments.ts';
import { collect, commandLine, countOption, jobsOption, refuse } from './command_line.ts';
import { generatedCommand } from './generated.ts';
import { ProgressLine } from './progress_line.ts';

const ABOUT =
  'Plants known bugs, and runs the corpus, the scenes and then seeds until one fails. The part that is known to find ' +
  'a bug goes first (sim/database/mutants/finders.ts), and all parts then get the same limits again. Bugs share the ' +
  'runs of their part, and pool their time there. One counts as found only when it fails alone.\n\n' +
  'Generated bugs are small changes drawn from the sources. What the simulator does not find is left to the tests ' +
  'that reach the place, for the same time again.\n\n' +
  'To look at a run that fails: npm run sim -- --seed 1 --mutant NAME --report run.html';

interface Values {
  readonly list?: true;
  readonly file?: string[];
  readonly seeds: number;
  readonly seconds: number;
  readonly stormMs: number;
  readonly trials: boolean;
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
    .addOption(countOption('--seeds <n>', 'seeds per bug, at most', { fallback: 500, min: 1 }))
    .addOption(countOption('--seconds <n>', 'time per bug, at most', { fallback: 60 }))
    .addOption(countOption('--storm-ms <ms>', 'as in a run', { fallback: 20_000 }))
    .option('--no-trials', 'only the general world, without short scenarios, scenes, profiles and trials')
    .option(
      '--only <word>',
      'only the parts whose names have it, such as recoveries, corpus, trial or scenes',
    )
    .addOption(jobsOption('bugs hunted at a time'))
    .addOption(countOption('--shrink <seconds>', 'make the schedule of each run that failed small'))
    .option('--json', 'the scoreboard as JSON')
    .optionsGroup('To measure the simulator with bugs that it was not built for:')
    .addOption(
      countOption('--functions <n>', 'print random functions to write bugs into; --draw says which', {
        min: 1,
      }),
    )
    .option('--needing-faults', 'only the bugs that their file marks with needsFault')
    .option(
      '--blind',
      'give each bug the runs that take --seconds of processor time without a bug, and no scene',
    )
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
  const limits = {
    // Only the general world's runs are shrunk.
    hasShortScenarios: values.shrink === undefined,
    only: values.only,
    isBlind: values.blind === true,
    seeds,
    seconds,
    stormMs,
    trials: values.trials ? ('all' as const) : ('none' as const),
    shrinkSeconds: values.shrink ?? null,
  };
  if (values.only !== undefined) {
    refuse(line, ['shrink', 'no-trials'], 'hunts only in the general world, so it does not go with --only');
    checkOnly(values.only);
  }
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
  const hunting = limits.isBlind
    ? hunter.huntTogether(chosen, { ...limits, jobs }, (_mutant, end) => onEnd(end))
    : huntKnownFirst(hunter, chosen, { ...limits, jobs }, onEnd);
  await hunting.finally(() => hunter.end());
  progress.end();
  if (values.json === true) process.stdout.write(`${JSON.stringify(hunts, null, 2)}\n`);
  else process.stdout.write(summarize(hunts, (performance.now() - startedAt) / 1000));
  return hunts.every(({ found }) => found) ? 0 : 1;
}

/** The bugs that one part is known to find share its runs. Each of the others, and each that its part misses, meets all parts. */
async function huntKnownFirst(
  hunter: Hunter,
  mutants: readonly Mutant[],
  limits: HuntLimits & { readonly jobs: number },
  onEnd: (hunt: Hunt | MutantDoesNotRun) => void,
): Promise<void> {
  // Only the general world can be shrunk.
  const isFree = limits.trials === 'all' && limits.shrinkSeconds === null && limits.only === undefined;
  const partOf = (mutant: Mutant) => (isFree && MUTANTS.includes(mutant) ? finderOf(mutant.name) : undefined);
  const huntEverywhere = async (mutant: Mutant, earlierSeconds = 0): Promise<void> => {
    const hunt = await hunter.hunt(mutant, limits);
    onEnd({ ...hunt, seconds: earlierSeconds + hunt.seconds });
  };
  const huntIn = async (part: string, own: readonly Mutant[]): Promise<void> => {
    const missed = new Map<Mutant, number>();
    await hunter.huntTogether(own, { ...limits, part, jobs: 1 }, (mutant, end) => {
      if (end instanceof MutantDoesNotRun || end.found) onEnd(end);
      else missed.set(mutant, end.seconds);
    });
    for (const [mutant, seconds] of missed) await huntEverywhere(mutant, seconds);
  };
  const unknown = mutants.flatMap((mutant) => (partOf(mutant) ? [] : () => huntEverywhere(mutant)));
  const known = [...new Set(mutants.flatMap((mutant) => partOf(mutant) ?? []))].flatMap((part) =>
    compatibleSets(mutants.filter((mutant) => partOf(mutant) === part)).map((own) => () => huntIn(part, own)),
  );
  // The first hunt in all parts surveys them, and another one would only wait for that.
  const hunts = [...unknown.slice(0, 1), ...known, ...unknown.slice(1)];
  await runInParallel(hunts, limits.jobs, (hunt) => hunt());
}

function checkOnly(word: string): void {
  const parts = [...partsWithShortOnes(1), ...sceneParts(), ...PROFILES.map(({ name }) => `${name} profile`)];
  if (!parts.some((part) => part.includes(word)))
    throw new UsageError(`--only: no part of a seed has '${word}' in its name`);
}

function choose(names: readonly string[]): readonly Mutant[] {
  if (names.length === 0) return MUTANTS;
  return names.map(findMutant);
}

function formatHunt({ mutant, found, seeds, seconds, check, shrunk }: Hunt, width: number): string {
  const time = `${seconds.toFixed(1)} s`.padStart(8);
  const outcome = found ? `found at seed ${String(seeds).padStart(4)}` : `NOT FOUND in ${seeds} seeds`;
  const schedule = shrunk === null ? '' : `, ${shrunk.from} steps shrunk to ${shrunk.to}`;
  return `${mutant.padEnd(width)}  ${time}  ${outcome}  ${check}${schedule}`.trimEnd();
}

function summarize(hunts: readonly Hunt[], seconds: number): string {
  const found = hunts.filter((hunt) => hunt.found);
  const seeds = found.map((hunt) => hunt.seeds);
  const medianSeed = seeds.length === 0 ? '-' : median(seeds);
  return `${found.length} of ${hunts.length} found, median at seed ${medianSeed}, in ${seconds.toFixed(0)} s\n`;
}
