/**
 * Runs the project's checks in turn, and prints their total count last.
 *
 * - `npm test`: lint, types, build, the quick tests and a few seeds. It needs Node alone.
 * - `npm run test:all` (`--all`): also the slow tests listed in `vitest.config.ts`, and more seeds. `--rest` leaves out what `npm test`
 *   ran.
 * - `npm run test:long` (`--all --long`): all of it with more runs and seeds, see `long.ts`.
 */
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

interface Count {
  passed: number;
  failed: number;
  /** The name and the first line of the error of each failed test. */
  failures?: readonly string[];
}

/** The parts of vitest's JSON report that are used. */
interface Report {
  numPassedTests: number;
  numFailedTests: number;
  numFailedTestSuites: number;
  testResults: {
    name: string;
    status: string;
    assertionResults: { title: string; failureMessages: string[] }[];
  }[];
}

interface Step {
  readonly name: string;
  readonly args: readonly string[];
  /** Counts passes and failures, from the exit code and the output. */
  readonly count: (code: number, output: string) => Count;
}

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const isLong = process.argv.includes('--long');
// Child processes inherit this.
if (isLong) process.env.ENVELOPEDB_LONG_TESTS = '1';
/** A seed takes several seconds of a core. */
const QUICK_SEEDS = 2;
const MORE_SEEDS = isLong ? 1000 : 4;
const OTHER_NODE_SEEDS = 20;
const scratch = mkdtempSync(join(tmpdir(), 'envelopedb-test-'));
const report = join(scratch, 'vitest.json');
const built = join(ROOT, 'node_modules/.cache/built');
process.env.ENVELOPEDB_BUILT = join(built, 'dist/src/cli/bundled.js');

const TSC = 'node_modules/typescript/bin/tsc';
const build: Step = {
  name: 'build',
  args: [...process.execArgv, 'test/build.ts', built],
  count: one,
};
const quick: readonly Step[] = [
  { name: 'lint', args: ['node_modules/@biomejs/biome/bin/biome', 'check', '.'], count: one },
  { name: 'types', args: [TSC, '--noEmit'], count: one },
  vitest('quick tests', ['--project', 'quick', '--project', 'isolated']),
  simulation(1, QUICK_SEEDS),
];
const rest: readonly Step[] = [
  vitest('slow tests', ['--project', 'slow', '--project', 'slow-shared']),
  vitest('tests of timing', ['--project', 'timed']),
  // About 200 seeds reach every mark.
  simulation(QUICK_SEEDS + 1, MORE_SEEDS, isLong ? ['--require-marks'] : []),
];
const steps = [
  build,
  ...(process.argv.includes('--rest') ? [] : quick),
  ...(process.argv.includes('--all') ? rest : []),
];

/** Another Node's executable: the same seeds must produce the same events there. */
const otherNode = process.env.ENVELOPEDB_OTHER_NODE;

const total: Count = { passed: 0, failed: 0 };
/** Repeated at the end, because a CI service may keep only the end of the output. */
const failures: string[] = [];
const startedAt = performance.now();
for (const step of steps) {
  process.stdout.write(`\n== ${step.name}\n`);
  const stepStartedAt = performance.now();
  const { code, output } = await run(step.args);
  const count = step.count(code, output);
  // A step that exits with an error has failed, even if it names no failure.
  if (code !== 0 && count.failed === 0) count.failed = 1;
  if (count.failed > 0) failures.push(...(count.failures ?? []), `in the step '${step.name}'`);
  total.passed += count.passed;
  total.failed += count.failed;
  const seconds = ((performance.now() - stepStartedAt) / 1000).toFixed(1);
  process.stdout.write(`== ${step.name}: ${count.passed} passed, ${count.failed} failed in ${seconds} s\n`);
}
if (otherNode !== undefined) {
  process.stdout.write(`\n== simulation on ${otherNode}\n`);
  const args = [...process.execArgv, 'sim/main.ts', '--seeds', String(OTHER_NODE_SEEDS)];
  const [here, there] = [await run(args), await run(args, otherNode)].map(({ output }) => hashOf(output));
  const same = here !== null && here === there;
  process.stdout.write(`== ${here} here, ${there} there\n`);
  if (same) total.passed++;
  else total.failed++;
}
rmSync(scratch, { recursive: true, force: true });
for (const failure of failures) process.stdout.write(`FAILED ${failure}\n`);
process.stdout.write(`\nall steps took ${((performance.now() - startedAt) / 1000).toFixed(0)} s\n`);
process.stdout.write(`${total.passed} passed, ${total.failed} failed\n`);
process.exitCode = total.failed === 0 && total.passed > 0 ? 0 : 1;

function vitest(name: string, options: readonly string[]): Step {
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${report}`];
  return {
    name,
    args: ['node_modules/vitest/vitest.mjs', 'run', ...reporters, ...options],
    count: vitestCount,
  };
}

function simulation(first: number, seeds: number, options: readonly string[] = []): Step {
  return {
    name: `simulation, ${seeds} seeds`,
    args: [
      ...process.execArgv,
      'sim/main.ts',
      '--first',
      String(first),
      '--seeds',
      String(seeds),
      ...options,
    ],
    count: seedCount,
  };
}

function run(
  args: readonly string[],
  node: string = process.execPath,
): Promise<{ code: number; output: string }> {
  return new Promise((resolve) => {
    const child = spawn(node, args, { cwd: ROOT, stdio: ['ignore', 'pipe', 'inherit'] });
    let output = '';
    child.stdout.on('data', (bytes: Buffer) => {
      process.stdout.write(bytes);
      output += bytes.toString();
    });
    child.on('close', (code) => resolve({ code: code ?? 1, output }));
  });
}

function hashOf(output: string): string | null {
  return /^hash ([0-9a-f]+)$/m.exec(output)?.[1] ?? null;
}

function one(code: number): Count {
  return code === 0 ? { passed: 1, failed: 0 } : { passed: 0, failed: 1 };
}

function vitestCount(): Count {
  try {
    const { numPassedTests, numFailedTests, numFailedTestSuites, testResults }: Report = JSON.parse(
      readFileSync(report, 'utf8'),
    );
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
      failed: numFailedTests > 0 ? numFailedTests : numFailedTestSuites,
      failures,
    };
  } catch {
    return { passed: 0, failed: 1 };
  }
}

function seedCount(_code: number, output: string): Count {
  const match = /^(\d+) seeds: (\d+) held, (\d+) failed$/m.exec(output);
  return match === null ? { passed: 0, failed: 1 } : { passed: Number(match[2]), failed: Number(match[3]) };
}
