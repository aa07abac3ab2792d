/** Runs the project's checks in steps (`run_steps.ts`), and ends with their costs and their count. See `USAGE`. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { NOT_FOUND } from '../../sim/database/mutants/finders.ts';
import { MUTANTS } from '../../sim/database/mutants/index.ts';
import { ROOT } from '../../sim/root.ts';
import { firstSeed, recentChanges } from './changes.ts';
import { describeCosts, recordCosts, recordedSeconds } from './costs.ts';
import { helpersOf } from './helpers_of.ts';
import { runSteps, type Step, stepNumbers } from './run_steps.ts';
import { type Selection, secondsThatFit, select } from './selection.ts';
import * as steps from './steps.ts';
import { isTierName, TIERS, type Tier, testFiles, tierOf } from './tiers.ts';

const USAGE = `Usage: npm test -- [options]

Without options: lint, types and the quick tests. docs/development.md says when to run what.

  --changed       also the tiers that CI always runs, the suites whose paths have changed, and a share of the others
  --all           also every suite
  --long          everything at its long size, many seeds, and a hunt of the planted bugs
  --only LIST     only these tiers: ${Object.keys(TIERS).join(', ')}
  --within S      with --changed: leave out the suites' files, and then the dearest others, that would not end in time
  --rest          leave out what runs without options
  --steps LIST    only these steps, to continue a run or to spread it over machines
  --strict        count a test that lacks a tool as failed
  --record-costs  save the files' times in test/runner/costs.json, which orders the queue
`;
const REPORT = join(ROOT, 'node_modules/.cache/test-report.jsonl');
const HUNT_REPORT = join(ROOT, 'node_modules/.cache/hunt-report.txt');
/** The same for every commit, so that CI fails only for what the commit has changed. */
const CI_SEEDS = { first: 2, count: 2 };
/** The long run goes on past the first number until its seeds have reached every coverage mark. */
const LONG_SEEDS = { min: 30, max: 1000 };
const HUNT_SECONDS = 300;
/** With a limit on the time, files whose recorded time is at least this run last, so that a slow machine can leave some out. */
const DEAR_SECONDS = 22;

const [FLAG, TEXT] = [{ type: 'boolean' }, { type: 'string' }] as const;
const flags = parseFlags();
const only = flags.only?.split(',');
if (only?.every(isTierName) === false) refuse(`--only takes some of the tiers, not '${flags.only}'`);
const filesThatRun = (...when: Tier['runs'][]): string[] =>
  testFiles(ROOT).filter((file) => when.includes(TIERS[tierOf(file)].runs));
const needsLong = filesThatRun('long', 'apart').some((file) => only?.includes(tierOf(file)));
const length = flags.long || needsLong ? 'long' : 'normal';
const withinSeconds = Number(flags.within ?? Number.POSITIVE_INFINITY);
if (Number.isNaN(withinSeconds)) refuse(`--within takes seconds, not '${flags.within}'`);
/** The files of the suites that have waited for their turn. */
let leftOut = 0;
const plan = only === undefined ? wholePlan() : planOf(only);

const chosen = flags.steps === undefined ? undefined : stepNumbers(flags.steps, plan);
if (chosen === null) {
  const names = plan.map(({ name }, at) => `${String(at + 1).padStart(4)} ${name}`);
  refuse(`--steps takes some of these numbers, with commas between them:\n${names.join('\n')}`);
}

const scratch = mkdtempSync(join(tmpdir(), 'envelopedb-test-'));
mkdirSync(dirname(REPORT), { recursive: true });
if (!flags.rest) rmSync(REPORT, { force: true });
const earlierLines = steps.readReport(REPORT).length;
// Child processes inherit these.
process.env.TEST_REPORT = REPORT;
if (length === 'long') process.env.ENVELOPEDB_LONG_TESTS = '1';
if (plan.some(({ isPreparation }) => isPreparation)) process.env.ENVELOPEDB_BUILT = '1';
// From Node 22 on, this saves each of the tests' programs a quarter of its start.
process.env.NODE_COMPILE_CACHE = join(scratch, 'compiled');

console.log(`Node ${process.version}`);
const isPassed = await runSteps(plan, {
  directory: ROOT,
  out: process.stdout,
  chosen,
  skips: flags.strict ? 'fail' : 'count',
  plannedSkips: () => leftOut,
  summary,
});
process.exitCode = isPassed ? 0 : 1;
rmSync(scratch, { recursive: true, force: true });

function parseFlags() {
  const lengths = { changed: FLAG, all: FLAG, long: FLAG, only: TEXT, within: TEXT, rest: FLAG, steps: TEXT };
  try {
    const { values } = parseArgs({ options: { ...lengths, strict: FLAG, 'record-costs': FLAG, help: FLAG } });
    if (!values.help) return values;
  } catch (error) {
    refuse(String((error as Error).message));
  }
  console.log(USAGE);
  process.exit(0);
}

function refuse(message: string): never {
  console.error(`${message}\n\n${USAGE}`);
  process.exit(2);
}

/** The suites come last, when it is known how fast this machine is and how much time is left. */
function chosenSuites(): Step {
  return {
    name: 'suites',
    check: async (run) => {
      const selection = selectSuites();
      console.log(selection.reasons.join('\n'));
      leftOut = selection.leftOut.length;
      if (selection.chosen.length === 0) return { passed: 0, failed: 0 };
      return await steps.tests('suites', selection.chosen, REPORT).check(run);
    },
  };
}

function selectSuites(): Selection {
  const secondsOf = recordedSeconds('normal');
  const timed = steps.readReport(REPORT).filter(({ file }) => secondsOf(file) > 1);
  const sum = (seconds: number[]): number => seconds.reduce((all, one) => all + one, 0);
  const slowness =
    sum(timed.map(({ seconds }) => seconds)) / sum(timed.map(({ file }) => secondsOf(file))) || 1;
  const secondsMax = secondsThatFit(withinSeconds - process.uptime(), slowness);
  const options = { changes: recentChanges(ROOT), helpersOf: helpersOf(ROOT), secondsOf, secondsMax };
  return select(filesThatRun('changed'), { ...options, dearest: dearestFiles() });
}

function dearestFiles(): string[] {
  if (flags.within === undefined || !flags.changed || flags.all || flags.long) return [];
  const secondsOf = recordedSeconds('normal');
  return filesThatRun('always').filter((file) => tierOf(file) !== 'quick' && secondsOf(file) >= DEAR_SECONDS);
}

function wholePlan(): Step[] {
  const always = filesThatRun('always');
  const quick = always.filter((file) => tierOf(file) === 'quick');
  const hasAllSuites = flags.all || flags.long;
  const dearest = dearestFiles();
  const periphery = hasAllSuites ? filesThatRun('changed') : [];
  const others = [...always, ...periphery, ...(flags.long ? filesThatRun('long') : [])].filter(
    (file) => !quick.includes(file) && !dearest.includes(file),
  );
  const first = [
    steps.together(
      steps.program('lint', ['node_modules/@biomejs/biome/bin/biome', 'check', '.']),
      // Each further checker repeats much of the work, and lint has the other core.
      steps.program('types', ['node_modules/typescript/bin/tsc', '--noEmit', '--checkers', '1']),
    ),
    steps.tests('quick tests', quick, REPORT),
  ];
  // Only the long run's seeds are new with each commit, so they come first.
  const rest = flags.long
    ? [longSimulation(), build(), steps.tests('tests', others, REPORT), steps.corpusReplay(), hunt()]
    : [steps.together(build(), ciSimulation()), steps.tests('tests', others, REPORT)];
  const otherNode = process.env.ENVELOPEDB_OTHER_NODE;
  return [
    ...(flags.rest ? [] : first),
    ...(flags.changed || flags.all || flags.long ? rest : []),
    ...(flags.changed && !hasAllSuites ? [chosenSuites()] : []),
    ...(otherNode === undefined ? [] : [steps.comparisonWith(otherNode)]),
  ];
}

function planOf(tiers: readonly string[]): Step[] {
  const files = testFiles(ROOT).filter((file) => tiers.includes(tierOf(file)));
  return [build(), steps.tests('tests', files, REPORT)];
}

function build(): Step {
  return steps.preparation('build', 'test/build.ts');
}

function ciSimulation(): Step {
  return steps.simulation(CI_SEEDS.first, ['--seeds', `${CI_SEEDS.count}`, '--jobs', '1']);
}

function longSimulation(): Step {
  return steps.simulation(firstSeed(ROOT), [
    '--seeds',
    `${LONG_SEEDS.max}`,
    '--until-marks',
    `${LONG_SEEDS.min}`,
  ]);
}

function hunt(): Step {
  return steps.hunt(
    MUTANTS.map(({ name }) => name).filter((name) => !NOT_FOUND.includes(name)),
    HUNT_SECONDS,
    HUNT_REPORT,
  );
}

function summary(): string[] {
  const costs = steps.readReport(REPORT).slice(earlierLines);
  if (costs.length === 0) return [];
  if (flags['record-costs']) recordCosts(length, costs);
  return [...describeCosts(length, costs), `The time of each test is in ${relative(ROOT, REPORT)}`];
}
