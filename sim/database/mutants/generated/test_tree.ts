/**
 * A copy of the project for running tests with a planted bug, so that the tests' threads and processes have the bug too. It
 * shares the project's installed packages.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative, sep } from 'node:path';
import { ROOT } from '../../../root.ts';
import { plantIn } from '../../model_check/planting.ts';
import { MEMORY_BYTES_MAX } from '../hunt_thread.ts';
import type { Mutant } from '../mutant.ts';

/** Test folders to skip. The package and process tests take too long, and the simulator and the scenes have already run. */
const LEFT_OUT = new Set(['architecture', 'fixtures', 'package', 'process', 'scenes', 'sim']);
const COPIED = ['docs', 'entry', 'scripts', 'sim', 'src', 'test', 'package.json', 'tsconfig.json'];
const RUN_MS_MAX = 3_600_000;
/** Tests count as hung after this time plus a multiple of their normal duration. */
const HANG_MS_MIN = 60_000;
const HANG_FACTOR = 3;
/** Exit codes of the test process. */
const EXIT_CODES = { memory: 98, hang: 99 };

/** The tests run as threads of one process, which exits if one of them hangs or exhausts the memory. */
const CONFIG = `import { defineConfig } from 'vitest/config';
import { BaseSequencer } from 'vitest/node';
const order = JSON.parse(process.env.TEST_ORDER);
class InOrder extends BaseSequencer {
  async sort(files) {
    const placeOf = ({ moduleId }) => order.findIndex((test) => moduleId.endsWith('/' + test));
    return files.sort((a, b) => placeOf(a) - placeOf(b));
  }
}
setInterval(() => {
  const { user, system } = process.cpuUsage();
  if (process.memoryUsage.rss() > ${MEMORY_BYTES_MAX}) process.exit(${EXIT_CODES.memory});
  if ((user + system) / 1000 > Number(process.env.HANG_MS)) process.exit(${EXIT_CODES.hang});
}, 1000).unref();
export default defineConfig({
  test: {
    include: ['test/**/*.test.ts'],
    setupFiles: ['./reached.ts'],
    pool: 'threads',
    maxWorkers: 1,
    testTimeout: 30_000,
    sequence: { sequencer: InOrder },
  },
});
`;
/** Saves the coverage of an instrumented test file. */
const REACHED = `import { writeFileSync } from 'node:fs';
import { afterAll, expect } from 'vitest';
const before = process.cpuUsage();
afterAll(() => {
  const { user, system } = process.cpuUsage(before);
  const ms = (user + system) / 1000;
  const reached = Object.entries(globalThis.$reached ?? {}).map(([file, counts]) => [
    file, Array.from(counts.keys()).filter((region) => counts[region] > 0),
  ]);
  const { testPath } = expect.getState();
  if (reached.length > 0)
    writeFileSync('reached/' + crypto.randomUUID(), JSON.stringify({ testPath, ms, reached: Object.fromEntries(reached) }));
});
`;

export interface TestReach {
  /** From the root of the project, with slashes. */
  readonly test: string;
  /** Processor time. */
  readonly ms: number;
  /** The numbers of the regions of each source, see `regions.ts`. */
  readonly reached: Readonly<Record<string, readonly number[]>>;
}

interface Report {
  readonly testResults: readonly {
    readonly name: string;
    readonly status: string;
    readonly assertionResults: readonly { readonly status: string; readonly fullName: string }[];
  }[];
}

export class TestTree {
  readonly #root = realpathSync(mkdtempSync(join(tmpdir(), 'envelopedb-tests-')));
  readonly #onExit = (): void => this.remove();
  #child: ChildProcess | null = null;

  constructor() {
    process.once('exit', this.#onExit);
    for (const name of COPIED) cpSync(join(ROOT, name), join(this.#root, name), { recursive: true });
    symlinkSync(join(ROOT, 'node_modules'), join(this.#root, 'node_modules'), 'junction');
    writeFileSync(join(this.#root, 'vitest.config.ts'), CONFIG);
    writeFileSync(join(this.#root, 'reached.ts'), REACHED);
    mkdirSync(join(this.#root, 'reached'));
  }

  remove(): void {
    process.off('exit', this.#onExit);
    this.#child?.kill('SIGKILL');
    rmSync(this.#root, { recursive: true, force: true });
  }

  /** Runs all tests once on instrumented sources. Tests that fail without a bug are left out. */
  async measure(change: (file: string, text: string) => string | null): Promise<TestReach[]> {
    for (const path of readdirSync(join(this.#root, 'src'), { recursive: true, encoding: 'utf8' })) {
      if (!path.endsWith('.ts')) continue;
      const file = join(this.#root, 'src', path);
      const changed = change(`src/${path.split(sep).join('/')}`, readFileSync(file, 'utf8'));
      if (changed !== null) writeFileSync(file, changed);
    }
    const folders = readdirSync(join(this.#root, 'test'), { withFileTypes: true })
      .filter((entry) => entry.isDirectory() && !LEFT_OUT.has(entry.name))
      .map(({ name }) => `test/${name}/`);
    const { report } = await this.#run(folders, RUN_MS_MAX);
    const held = new Set(
      report?.testResults.filter(({ status }) => status === 'passed').map(({ name }) => name),
    );
    return readdirSync(join(this.#root, 'reached')).flatMap((name) => {
      const { testPath, ms, reached } = JSON.parse(readFileSync(join(this.#root, 'reached', name), 'utf8'));
      const test = relative(this.#root, testPath).split(sep).join('/');
      return held.has(testPath) ? [{ test, ms, reached }] : [];
    });
  }

  /** The first test that fails with the bug planted, or a word such as 'hang'. Null if all pass. */
  async firstFailure(mutant: Mutant, tests: readonly TestReach[]): Promise<string | null> {
    const path = join(this.#root, mutant.file);
    const source = readFileSync(path, 'utf8');
    writeFileSync(path, plantIn(source, mutant));
    try {
      for (let left = tests; left.length > 0;) {
        const failure = await this.#failureOf(left);
        if (failure === null) return null;
        // A test may fail because the machine is busy, so the failure must repeat.
        const at = left.findIndex(({ test }) => test === failure.test);
        if (at < 0 || (await this.#failureOf([left[at]])) !== null) return failure.what;
        left = left.slice(at + 1);
      }
      return null;
    } finally {
      writeFileSync(path, source);
    }
  }

  /** Runs the tests in order until one fails. */
  async #failureOf(
    tests: readonly TestReach[],
  ): Promise<{ readonly test: string | null; readonly what: string } | null> {
    const hangMs = HANG_MS_MIN + HANG_FACTOR * tests.reduce((sum, { ms }) => sum + ms, 0);
    const { code, report } = await this.#run(['--bail', '1', ...tests.map(({ test }) => test)], hangMs);
    if (code === 0) return null;
    if (code === EXIT_CODES.hang) return { test: null, what: 'hang' };
    if (code === EXIT_CODES.memory) return { test: null, what: 'out of memory' };
    const failed = report?.testResults.find(({ status }) => status === 'failed');
    if (failed === undefined) return { test: null, what: 'does not run' };
    const test = relative(this.#root, failed.name).split(sep).join('/');
    const name = failed.assertionResults.find(({ status }) => status === 'failed')?.fullName;
    return { test, what: `${test}: ${name ?? 'does not run'}` };
  }

  /** @param hangMs The processor time after which the tests count as hung. */
  #run(
    choice: readonly string[],
    hangMs: number,
  ): Promise<{ readonly code: number | null; readonly report: Report | null }> {
    const output = join(this.#root, 'report.json');
    rmSync(output, { force: true });
    const args = ['run', '--reporter', 'json', '--outputFile', output, ...choice];
    const child = spawn(process.execPath, ['node_modules/vitest/vitest.mjs', ...args], {
      cwd: this.#root,
      env: { ...process.env, HANG_MS: String(hangMs), TEST_ORDER: JSON.stringify(choice) },
      stdio: 'ignore',
    });
    this.#child = child;
    return new Promise((resolve, reject) => {
      child.on('error', reject);
      child.on('close', (code) => {
        this.#child = null;
        const report = existsSync(output) ? (JSON.parse(readFileSync(output, 'utf8')) as Report) : null;
        resolve({ code, report });
      });
    });
  }
}
