/** The kinds of steps that `main.ts` puts together, and how each counts its passes and failures. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import type { FileReport } from './reporter.ts';
import type { Count, Step } from './run_steps.ts';

const SIM = [...process.execArgv, 'sim/main.ts'];
const OTHER_NODE_SEEDS = 20;

export function program(name: string, args: readonly string[]): Step {
  return { name, check: async (run) => one((await run(args)).code === 0) };
}

export function preparation(name: string, file: string): Step {
  return { ...program(name, [...process.execArgv, file]), isPreparation: true };
}

/** For two steps that each keep one core busy. */
export function together(first: Step, second: Step): Step {
  return {
    ...first,
    name: `${first.name}, and ${second.name}`,
    check: async (run) => {
      const [one, other] = await Promise.all([first.check(run), second.check(run)]);
      const failures = [one, other].flatMap((count) => count.failures ?? []);
      return { passed: one.passed + other.passed, failed: one.failed + other.failed, failures };
    },
  };
}

/** @param report The file to which `reporter.ts` appends. */
export function tests(name: string, files: readonly string[], report: string): Step {
  return {
    name,
    check: async (run) => {
      const earlier = readReport(report).length;
      await run(['node_modules/vitest/vitest.mjs', 'run', '--reporter=./test/runner/reporter.ts', ...files]);
      return countTests(files, readReport(report).slice(earlier));
    },
  };
}

export function readReport(report: string): FileReport[] {
  const lines = existsSync(report) ? readFileSync(report, 'utf8').split('\n') : [];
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
    name: `seeds from ${first} on`,
    check: async (run) => countSeeds((await run([...SIM, '--first', String(first), ...options])).output),
  };
}

/** Counts each scenario, and the gate of reached branches as one more. */
export function corpusReplay(): Step {
  return {
    name: 'corpus of short scenarios',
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

/** @param report The file that gets the time of each bug. */
export function hunt(bugs: readonly string[], seconds: number, report: string): Step {
  return {
    name: 'hunt of planted bugs',
    check: async (run) => {
      const { output } = await run([...SIM, 'mutants', ...bugs, '--seconds', String(seconds)]);
      writeFileSync(report, output);
      const passed = output.match(/^\S+ .* found at seed /gm)?.length ?? 0;
      return { passed, failed: bugs.length - passed, failures: output.match(/^.* NOT FOUND .*/gm) ?? [] };
    },
  };
}

/** @param node Another Node's executable: the same seeds must produce the same events there. */
export function comparisonWith(node: string): Step {
  const args = [...SIM, '--seeds', String(OTHER_NODE_SEEDS)];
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

function countSeeds(output: string): Count {
  const match = /^(\d+) (?:seeds|scenarios): (\d+) held, (\d+) failed$/m.exec(output);
  if (match === null) return one(false);
  return {
    passed: Number(match[2]),
    failed: Number(match[3]),
    failures: [...new Set(output.match(/^seed \S+ FAILED: .*/gm))],
  };
}
