/** The kinds of steps that `plans.ts` puts together, and how each counts its passes and failures. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../sim/root.ts';
import type { FileReport } from './reporter.ts';
import type { Count, Step } from './run_steps.ts';

const CACHE = join(ROOT, 'node_modules/.cache');
/** The file to which `reporter.ts` appends. */
export const REPORT = join(CACHE, 'test-report.jsonl');
const SIM = [...process.execArgv, 'sim/main.ts'];
const OTHER_NODE_SEEDS = 20;

export function program(name: string, args: readonly string[]): Step {
  return { name, check: async (run) => one(name, (await run(args)).code === 0) };
}

/** Builds the package. The real processes of later steps run it. */
export function preparation(name: string, file: string): Step {
  return {
    name,
    isPreparation: true,
    check: async (run) => {
      const { code } = await run([...process.execArgv, file]);
      process.env.ENVELOPEDB_BUILT = '1';
      return one(name, code === 0);
    },
  };
}

export function types(name: string, projects: readonly string[]): Step {
  // Each further checker repeats much of the work, and other steps have the other core.
  const tsc = ['node_modules/typescript/bin/tsc', '--checkers', '1', '--project'];
  return { ...together(...projects.map((path) => program(`the types of ${path}`, [...tsc, path]))), name };
}

/** For steps that would each leave a core idle. */
export function together(...parts: Step[]): Step {
  return {
    name: parts.map(({ name }) => name).join(', '),
    check: async (run) => {
      const counts = await Promise.all(parts.map((part) => part.check(run)));
      return {
        passed: counts.reduce((sum, { passed }) => sum + passed, 0),
        failed: counts.reduce((sum, { failed }) => sum + failed, 0),
        failures: counts.flatMap(({ failures = [] }) => failures),
        skipped: counts.flatMap(({ skipped = [] }) => skipped),
      };
    },
  };
}

export function tests(name: string, files: readonly string[]): Step {
  return {
    name,
    check: async (run) => {
      const earlier = readReport().length;
      await run(['node_modules/vitest/vitest.mjs', 'run', '--reporter=./test/runner/reporter.ts', ...files]);
      return countTests(files, readReport().slice(earlier));
    },
  };
}

export function readReport(): FileReport[] {
  const lines = existsSync(REPORT) ? readFileSync(REPORT, 'utf8').split('\n') : [];
  return lines.filter(Boolean).map((line) => JSON.parse(line));
}

/** A file that is missing from the reports, or that has failed outside its tests, counts as a failure. */
export function countTests(files: readonly string[], reports: readonly FileReport[]): Count {
  let passed = 0;
  const [failures, skipped]: string[][] = [[], []];
  for (const file of files) {
    const { errors, tests } = reports.find((report) => report.file === file) ?? {
      errors: ['it did not run to its end'],
      tests: [],
    };
    failures.push(...errors.map((error) => `${file}: ${error}`));
    for (const { name, state, error = 'it did not end' } of tests) {
      if (state === 'passed') passed++;
      else if (state !== 'skipped') failures.push(`${file}: ${name}: ${error}`);
      // A hook that fails skips its tests.
      else if (errors.length === 0) skipped.push(`${file}: ${name}`);
    }
  }
  return { passed, failed: failures.length, failures, skipped };
}

export function simulation(first: number, options: readonly string[]): Step {
  return {
    name: 'seeds',
    check: async (run) => countSeeds((await run([...SIM, '--first', String(first), ...options])).output),
  };
}

/** Counts each scenario, and the gate of reached branches as one more. */
export function corpusReplay(): Step {
  return {
    name: 'corpus',
    check: async (run) => {
      const { code, output } = await run([...SIM, 'explore', '--minutes', '0']);
      const { passed } = countSeeds(output);
      const failures = output.match(/^FAILED: .*/gm) ?? [];
      return code === 0
        ? { passed: passed + 1, failed: 0 }
        : { passed, failed: failures.length || 1, failures };
    },
  };
}

/**
 * Hunts one of `limits.steps` parts of the planted bugs, and saves the time of each in `CACHE`.
 * @param part From 0.
 */
export function hunt(name: string, part: number, limits: { steps: number; seconds: number }): Step {
  return {
    name,
    check: async (run) => {
      const { MUTANTS } = await import('../../sim/database/mutants/index.ts');
      const { finderOf, NOT_FOUND } = await import('../../sim/database/mutants/finders.ts');
      // Bugs with the same finder share its runs, so they stay together. Each of the others is hunted alone.
      const all = MUTANTS.map((bug) => bug.name).filter((bug) => !NOT_FOUND.includes(bug));
      const bugs = [...Map.groupBy(all, (bug) => finderOf(bug) ?? bug).values()]
        .filter((_bugs, at) => at % limits.steps === part)
        .flat();
      const { output } = await run([...SIM, 'mutants', ...bugs, '--seconds', String(limits.seconds)]);
      writeFileSync(join(CACHE, `${name}.txt`), output);
      const passed = output.match(/^\S+ .* found at seed /gm)?.length ?? 0;
      return { passed, failed: bugs.length - passed, failures: output.match(/^.* NOT FOUND .*/gm) ?? [] };
    },
  };
}

/** @param node Another Node's executable: the same seeds must produce the same events there. */
export function comparisonWith(node: string): Step {
  const args = [...SIM, '--seeds', String(OTHER_NODE_SEEDS)];
  return {
    name: 'other-node',
    check: async (run) => {
      const [here, there] = [await run(args), await run(args, node)].map(({ output }) => hashOf(output));
      return one(`hash ${here} here, ${there} there`, here !== null && here === there);
    },
  };
}

function hashOf(output: string): string | null {
  return /^hash ([0-9a-f]+)$/m.exec(output)?.[1] ?? null;
}

function one(failure: string, isPassed: boolean): Count {
  return isPassed ? { passed: 1, failed: 0 } : { passed: 0, failed: 1, failures: [failure] };
}

function countSeeds(output: string): Count {
  const match = /^(\d+) (?:seeds|scenarios): (\d+) held, (\d+) failed$/m.exec(output);
  if (match === null) return one('the simulator did not run to its end', false);
  return {
    passed: Number(match[2]),
    failed: Number(match[3]),
    failures: [...new Set(output.match(/^seed \S+ FAILED: .*/gm))],
  };
}
