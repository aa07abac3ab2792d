/** Runs the steps of a tier (`plans.ts`), and ends with their count. See `USAGE`. */
import { mkdirSync, mkdtempDisposableSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { ROOT } from '../../sim/root.ts';
import { LAST_RELEASE_COMMIT } from '../earlier.ts';
import { changesSince } from './changes.ts';
import { helpersOf } from './helpers_of.ts';
import { ciPlan, planOf, quickPlan, releasePlan, requiredSteps } from './plans.ts';
import { ReleaseRecord, releaseRefusal } from './release_record.ts';
import { runSteps, type Step, type StepOptions } from './run_steps.ts';
import { select } from './selection.ts';
import { REPORT, readReport } from './steps.ts';
import { SUITE_NAMES } from './suites.ts';
import { isGroup, testFiles } from './tiers.ts';

const USAGE = `Usage: npm test -- [options]

Without options: lint, the types of src, and the quick tests. docs/development.md says when to run what.

  --changed       CI: also all types, a smoke test of each suite, and the suites whose paths have changed
  --since COMMIT  with --changed: take the changes since this commit, instead of the last release
  --all           CI, as if every path had changed
  --rest          with --changed or --all: leave out what runs without options
  --long          the release run: those of its steps that have not passed at this commit
  --steps LIST    with --long: these steps, even if they have passed
  --list          with --long: print the steps, and which have passed
  --only LIST     all files of these suites: quick, ${SUITE_NAMES.join(', ')}, long
  --strict        count a test that lacks a tool as failed, as the release run always does
`;
const LONGEST_SHOWN = 10;

type Run = { readonly plan: readonly Step[] } & Partial<StepOptions>;

const flags = parseFlags();
const { plan, ...options } = chooseRun();

using scratch = mkdtempDisposableSync(join(tmpdir(), 'envelopedb-test-'));
mkdirSync(dirname(REPORT), { recursive: true });
if (!flags.rest) rmSync(REPORT, { force: true });
// Child processes inherit these.
process.env.TEST_REPORT = REPORT;
// This saves each of the tests' programs a quarter of its start.
process.env.NODE_COMPILE_CACHE = scratch.path;

console.log(`Node ${process.version}`);
const isPassed = await runSteps(plan, {
  directory: ROOT,
  out: process.stdout,
  skips: flags.strict ? 'fail' : 'count',
  summary: longestFiles,
  ...options,
});
process.exitCode = isPassed ? 0 : 1;

function parseFlags() {
  const [FLAG, TEXT] = [{ type: 'boolean' }, { type: 'string' }] as const;
  const ofCi = { changed: FLAG, since: TEXT, all: FLAG, rest: FLAG };
  const ofRelease = { long: FLAG, steps: TEXT, list: FLAG };
  try {
    const { values } = parseArgs({
      options: { ...ofCi, ...ofRelease, only: TEXT, strict: FLAG, help: FLAG },
    });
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

function chooseRun(): Run {
  if (!flags.long && (flags.list || flags.steps !== undefined)) refuse('--list and --steps go with --long');
  if (flags.only !== undefined) return runOfSuites(flags.only.split(','));
  if (flags.long) return releaseRun();
  return flags.changed || flags.all ? runOfCi() : { plan: quickPlan(ROOT) };
}

function runOfSuites(names: string[]): Run {
  if (!names.every(isGroup)) refuse(`--only takes some of the suites, not '${names}'`);
  if (flags.long || names.includes('long')) process.env.ENVELOPEDB_LONG_TESTS = '1';
  return { plan: planOf(ROOT, names) };
}

function runOfCi(): Run {
  const base = flags.since ?? LAST_RELEASE_COMMIT;
  const changes = flags.all ? null : changesSince(ROOT, base);
  const { chosen, leftOut, reasons } = select(testFiles(ROOT), changes, helpersOf(ROOT));
  const allRun = `Every suite runs${flags.all ? '' : `, since git cannot compare the files with ${base}`}:`;
  console.log([changes === null ? allRun : `The changes since ${base} choose:`, ...reasons].join('\n  '));
  return { plan: [...(flags.rest ? [] : quickPlan(ROOT)), ...ciPlan(chosen)], plannedSkips: leftOut.length };
}

function releaseRun(): Run {
  const [record, names] = [ReleaseRecord.of(ROOT), requiredSteps(ROOT)];
  const chosen = flags.steps?.split(',') ?? names.filter((name) => !record?.hasPassed(name));
  const list = names.map((name) => `${record?.hasPassed(name) ? 'passed' : '      '} ${name}`).join('\n');
  const verdict = (): string =>
    `Release: ${releaseRefusal(ROOT, names) ?? 'every step has passed at this commit'}`;
  if (!chosen.every((name) => names.includes(name))) refuse(`--steps takes some of these names:\n${list}`);
  if (flags.list || chosen.length === 0) {
    console.log(`${list}\n${verdict()}`);
    process.exit(0);
  }
  if (record === null) console.log('No step will be recorded, since the files are not those of a commit');
  process.env.ENVELOPEDB_LONG_TESTS = '1';
  return {
    plan: releasePlan(ROOT),
    chosen,
    skips: 'fail',
    onEnd(name, outcome) {
      if (record?.note(name, outcome) === false)
        console.log(`${name} is not recorded: the files have changed`);
    },
    summary: () => [...longestFiles(), verdict()],
  };
}

function longestFiles(): string[] {
  const longest = readReport()
    .sort((a, b) => b.seconds - a.seconds)
    .slice(0, LONGEST_SHOWN);
  if (longest.length === 0) return [];
  return [
    `The longest files (${relative(ROOT, REPORT)} has the time of each test):`,
    ...longest.map(({ file, seconds }) => `${seconds.toFixed(0).padStart(6)} s  ${file}`),
  ];
}
