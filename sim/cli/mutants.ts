/** `npm run mutants`: plants known bugs, and counts how long the simulator takes to find each. */

import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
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
import { count, refuse, UsageError } from './arguments.ts';
import { generatedCommand } from './generated.ts';
import { ProgressLine } from './progress_line.ts';

const HELP = `Usage: npm run mutants -- [NAME ...] [options]

Plants known bugs, and runs the corpus, the scenes and then seeds until one fails. Without names: all of them.
The part that is known to find a bug goes first (sim/database/mutants/finders.ts), and all parts then get the same limits again.
Bugs share the runs of their part, and pool their time there. One counts as found only when it fails alone.

  --list           print the names, one a line
  --file FILE      hunt the bugs of a JSON file instead: a list of {name, file, find, replace}; may be repeated
  --seeds N        seeds per bug, at most                  (default 500)
  --seconds S      time per bug, at most                   (default 60)
  --storm-ms MS    as in a run                             (default 20000)
  --no-trials      only the general world, without short scenarios, scenes, profiles and trials
  --only WORD      only the parts whose names have this word, such as recoveries, corpus, trial or scenes
  --jobs J         bugs hunted at a time                   (default: cores)
  --shrink S       make the schedule of each run that failed small, for S seconds  (default: do not)
  --json           the scoreboard as JSON

To measure the simulator with bugs that it was not built for:

  --functions N    print so many random functions for a reviewer to write bugs into; --draw says which
  --needing-faults only the bugs that their file marks with needsFault
  --blind          give each bug exactly the runs that take --seconds of processor time without a bug, and no scene

With --generated, bugs that nobody thought of: small changes drawn from the sources. What the simulator does not find is
left to the tests that reach the place, for the same time again. In the simulator they run together and pool their time.

  --generated N    so many
  --draw D         which: the same ones each time for a D (any text)  (default 1)
  --no-tests       only the simulator hunts
  --results FILE   keep what came of each there, and go on from it    (default: under node_modules/.cache)

To look at a run that fails, name its seed and the bug: npm run sim -- --seed 1 --mutant NAME --report run.html

Exit code: 0 when all were found, 1 when one was not, 2 for wrong usage.
`;

export async function mutantsCommand(args: readonly string[]): Promise<number> {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      list: { type: 'boolean' },
      file: { type: 'string', multiple: true },
      'needing-faults': { type: 'boolean' },
      only: { type: 'string' },
      functions: { type: 'string' },
      blind: { type: 'boolean' },
      seeds: { type: 'string' },
      seconds: { type: 'string' },
      'storm-ms': { type: 'string' },
      'no-trials': { type: 'boolean' },
      jobs: { type: 'string' },
      shrink: { type: 'string' },
      json: { type: 'boolean' },
      generated: { type: 'string' },
      draw: { type: 'string' },
      'no-tests': { type: 'boolean' },
      results: { type: 'string' },
      help: { type: 'boolean' },
    },
  });
  if (values.help === true) {
    process.stdout.write(HELP);
    return 0;
  }
  if (values.list === true) {
    process.stdout.write(`${MUTANTS.map(({ name }) => name).join('\n')}\n`);
    return 0;
  }
  if (values.functions !== undefined) {
    process.stdout.write(
      `${drawFunctions(count(values.functions, 'functions', 0, 1), values.draw ?? '1').join('\n')}\n`,
    );
    return 0;
  }
  const limits = {
    // Only the general world's runs are shrunk.
    hasShortScenarios: values.shrink === undefined,
    only: values.only,
    isBlind: values.blind === true,
    seeds: count(values.seeds, 'seeds', 500, 1),
    seconds: count(values.seconds, 'seconds', 60),
    stormMs: count(values['storm-ms'], 'storm-ms', 20_000),
    trials: values['no-trials'] === true ? ('none' as const) : ('all' as const),
    shrinkSeconds: values.shrink === undefined ? null : count(values.shrink, 'shrink', 0),
  };
  if (values.only !== undefined) {
    refuse(values, ['shrink', 'no-trials'], 'hunts only in the general world, so it does not go with --only');
    checkOnly(values.only);
  }
  const jobs = count(values.jobs, 'jobs', availableParallelism(), 1);
  const names = positionals.filter((name) => fileOfName(name) !== null);
  if (values.generated !== undefined || names.length > 0) {
    refuse(values, ['shrink', 'needing-faults'], 'is for known bugs');
    if (names.length < positionals.length || (values.generated !== undefined && names.length > 0))
      throw new UsageError('generated bugs are hunted by themselves: give either --generated or their names');
    const drawn = { count: count(values.generated, 'generated', 0, 1), draw: values.draw ?? '1' };
    return generatedCommand({
      choice: names.length > 0 ? names : drawn,
      limits,
      jobs,
      hunters: values['no-tests'] === true ? 'simulator' : 'simulator and tests',
      results: values.results,
      isJson: values.json === true,
    });
  }
  refuse(values, ['draw', 'results', 'no-tests'], 'is for generated bugs: say how many with --generated');
  const named = values.file === undefined ? choose(positionals) : readMutants(values.file, positionals);
  const chosen = named.filter(({ needsFault }) => needsFault || !values['needing-faults']);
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
