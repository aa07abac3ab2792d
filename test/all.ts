/**
 * Runs the project's checks in turn (`run_steps.ts`), and prints their total count last.
 *
 * - `npm test`: lint, types, build, the quick tests and a few seeds. It needs Node alone.
 * - `npm run test:all` (`--all`): also the slow tests listed in `vitest.config.ts`, more seeds, and the corpus with its gate.
 *   `--rest` leaves out what `npm test` ran.
 * - `npm run test:long` (`--all --long`): all of it with more runs and seeds, see `long.ts`.
 *
 * `--steps 7,9` runs only those steps, so that a run of hours can be continued, or spread over machines.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { type Count, runSteps, type Step, stepNumbers } from './run_steps.ts';

/** The parts of vitest's JSON report that are used. */
interface Report {
  numPassedTests: number;
  numPendingTests: number;
  numFailedTests: number;
  numFailedTestSuites: number;
  testResults: {
    name: string;
    status: string;
    assertionResults: { title: string; failureMessages: string[] }[];
  }[];
}

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const FLAG = { type: 'boolean' } as const;
const { values: flags } = parseArgs({
  options: { all: FLAG, rest: FLAG, long: FLAG, steps: { type: 'string' } },
  strict: false,
});
const isLong = flags.long === true;
// Child processes inherit this.
if (isLong) process.env.ENVELOPEDB_LONG_TESTS = '1';
/** Seed 1 draws the dearest profiles, and takes several times as long. */
const QUICK_SEED = 2;
const MORE_SEEDS = isLong ? 1001 : 5;
const OTHER_NODE_SEEDS = 20;
const scratch = mkdtempSync(join(tmpdir(), 'envelopedb-test-'));
const report = join(scratch, 'vitest.json');
const built = join(ROOT, 'node_modules/.cache/built');
process.env.ENVELOPEDB_BUILT = join(built, 'dist/src/cli/bundled.js');
// From Node 22 on, this saves each of the tests' programs a quarter of its start.
process.env.NODE_COMPILE_CACHE = join(scratch, 'compiled');

const TSC = 'node_modules/typescript/bin/tsc';
const build = preparation('build', ['test/build.ts', built]);
const quick: readonly Step[] = [
  program('lint', ['node_modules/@biomejs/biome/bin/biome', 'check', '.']),
  program('types', [TSC, '--noEmit']),
  vitest('quick tests', ['--project', 'quick']),
  simulation(QUICK_SEED, 1),
];
const rest: readonly Step[] = [
  vitest('more tests', ['--project', 'more', '--project', 'isolated']),
  preparation('earlier releases', ['test/build_earlier.ts']),
  ...(isLong
    ? [
        vitest('slow tests of programs', ['--project', 'slow']),
        vitest('slow tests that compute', ['--project', 'slow-shared']),
      ]
    : [vitest('slow tests', ['--project', 'slow', '--project', 'slow-shared'])]),
  vitest('tests of timing', ['--project', 'timed']),
  // About 200 seeds reach every mark.
  simulation(QUICK_SEED + 1, MORE_SEEDS, isLong ? ['--require-marks'] : []),
  corpusReplay(),
];
/** Another Node's executable: the same seeds must produce the same events there. */
const otherNode = process.env.ENVELOPEDB_OTHER_NODE;
const steps = [
  build,
  ...(flags.rest ? [] : quick),
  ...(flags.all ? rest : []),
  ...(otherNode === undefined ? [] : [comparisonWith(otherNode)]),
];

const chosen = flags.steps === undefined ? undefined : stepNumbers(String(flags.steps), steps);
if (chosen === null) {
  console.error('--steps takes some of these numbers, with commas between them:');
  for (const [at, { name }] of steps.entries()) console.error(`${String(at + 1).padStart(4)} ${name}`);
  process.exitCode = 2;
} else {
  console.log(`Node ${process.version}`);
  process.exitCode = (await runSteps(steps, { directory: ROOT, out: process.stdout, chosen })) ? 0 : 1;
}
rmSync(scratch, { recursive: true, force: true });

function preparation(name: string, args: readonly string[]): Step {
  return { ...program(name, [...process.execArgv, ...args]), isPreparation: true };
}

function program(name: string, args: readonly string[]): Step {
  return { name, check: async (run) => one((await run(args)).code === 0) };
}

function vitest(name: string, options: readonly string[]): Step {
  const reporters = [
    '--reporter=./test/progress_reporter.ts',
    '--reporter=json',
    `--outputFile.json=${report}`,
  ];
  return {
    name,
    check: async (run) => {
      await run(['node_modules/vitest/vitest.mjs', 'run', ...reporters, ...options]);
      return vitestCount();
    },
  };
}

function simulation(first: number, seeds: number, options: readonly string[] = []): Step {
  const args = [...process.execArgv, 'sim/main.ts', '--first', String(first), '--seeds', String(seeds)];
  return {
    name: `simulation, ${seeds} seeds`,
    check: async (run) => seedCount((await run([...args, ...options])).output),
  };
}

/** Counts each scenario, and the gate of reached branches as one more. */
function corpusReplay(): Step {
  return {
    name: 'corpus of short scenarios',
    check: async (run) => {
      const { code, output } = await run([...process.execArgv, 'sim/main.ts', 'explore', '--minutes', '0']);
      const { passed } = seedCount(output);
      const failures = output.match(/^FAILED: .*/gm) ?? [];
      return code === 0
        ? { passed: passed + 1, failed: 0 }
        : { passed, failed: failures.length || 1, failures };
    },
  };
}

function comparisonWith(node: string): Step {
  const args = [...process.execArgv, 'sim/main.ts', '--seeds', String(OTHER_NODE_SEEDS)];
  return {
    name: `simulation on ${node}`,
    check: async (run) => {
      const [here, there] = [await run(args), await run(args, node)].map(({ output }) => hashOf(output));
      return { ...one(here !== null && here === there), failures: [`hash ${here} here, ${there} there`] };
    },
  };
}

function hashOf(output: string): string | null {
  return /^hash ([0-9a-f]+)$/m.exec(output)?.[1] ?? null;
}

function one(isPassed: boolean): Count {
  return isPassed ? { passed: 1, failed: 0 } : { passed: 0, failed: 1 };
}

function vitestCount(): Count {
  try {
    const { numPassedTests, numPendingTests, numFailedTests, numFailedTestSuites, testResults }: Report =
      JSON.parse(readFileSync(report, 'utf8'));
    rmSync(report);
    const failures = testResults
      .filter(({ status }) => status === 'failed')
      .flatMap(({ name, assertionResults }) => {
        const tests = assertionResults.flatMap(({ title, failureMessages }) =>
          failureMessages.map((message) => `${title}: ${message.split('\n')[0]}`),
        );
        return (tests.length > 0 ? tests : ['in a hook, or while loading']).map(
          (what) => `${relative(ROOT, name)}: ${what}`,
        );
      });
    // A file that fails to load has no failed tests, but counts as a failure.
    return {
      passed: numPassedTests,
      skipped: numPendingTests,
      failed: numFailedTests > 0 ? numFailedTests : numFailedTestSuites,
      failures,
    };
  } catch {
    return { passed: 0, failed: 1 };
  }
}

function seedCount(output: string): Count {
  const match = /^(\d+) (?:seeds|scenarios): (\d+) held, (\d+) failed$/m.exec(output);
  if (match === null) return one(false);
  return {
    passed: Number(match[2]),
    failed: Number(match[3]),
    failures: [...new Set(output.match(/^seed \S+ FAILED: .*/gm))],
  };
}
