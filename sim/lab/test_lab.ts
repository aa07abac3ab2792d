/** Makes a lab a test of vitest or `node:test`. */
import { existsSync } from 'node:fs';
import { dirname, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { counted } from '../cli/counted.ts';
import { expectFields, expectNumber, LabError } from './expect.ts';

export interface LabTestOptions {
  /** The number of seeds, from `first` on. Defaults: 20 and 1. */
  readonly seeds?: number;
  readonly first?: number;
  /** Files that `shrink` has saved, given like the lab's, or by a path from its folder. Each becomes a test of its own. */
  readonly scenarios?: readonly (string | URL)[];
  /** Worker threads. Default: 1, since a test runner already uses all cores. */
  readonly jobs?: number;
  /** Default: ten minutes. */
  readonly timeoutMs?: number;
}

/** `test` of vitest or `node:test`. */
export type DeclareTest = (name: string, options: { timeout: number }, body: () => Promise<void>) => unknown;

/**
 * Declares a test for each saved scenario, and one that runs the lab's seeds until one fails. An error says how to replay the
 * run. The lab runs in threads of its own, so the runner's mocks and fake timers do not reach it.
 * @param file The lab's file, as a URL or as a path from the working directory.
 */
export function testLab(test: DeclareTest, file: string | URL, options: LabTestOptions = {}): void {
  const { seeds = 20, first = 1, jobs = 1, timeoutMs = 600_000, scenarios = [] } = options;
  expectFields('the options of testLab', options, ['seeds', 'first', 'scenarios', 'jobs', 'timeoutMs']);
  for (const [name, value] of Object.entries({ seeds, jobs, timeoutMs })) expectNumber(name, value, 1);
  expectNumber('first', first, 0);
  if (!Array.isArray(scenarios)) throw new LabError('scenarios must be a list of files');
  const lab = pathOf(file);
  for (const scenario of scenarios.map((one) => scenarioPathOf(one, lab)))
    test(`${lab} holds for ${scenario}`, { timeout: timeoutMs }, async () =>
      (await bodies()).testScenario({ lab, scenario }),
    );
  test(`${lab} holds for ${counted(seeds, 'seed')}`, { timeout: timeoutMs }, async () =>
    (await bodies()).testSeeds({ lab, first, seeds, jobs }),
  );
}

function scenarioPathOf(file: string | URL, lab: string): string {
  const isBeside = typeof file === 'string' && !file.startsWith('file:') && !existsSync(file);
  return pathOf(isBeside ? resolve(dirname(lab), file) : file);
}

function pathOf(file: string | URL): string {
  const isUrl = typeof file !== 'string' || file.startsWith('file:');
  return relative('.', isUrl ? fileURLToPath(String(file)) : file);
}

/** The name is computed, so that a bundle of `envelopedb/sim` does not take in the command line. */
function bodies(): Promise<typeof import('../cli/lab_tests.ts')> {
  const path = `../cli/lab_tests${import.meta.url.endsWith('.ts') ? '.ts' : '.js'}`;
  return import(new URL(path, import.meta.url).href);
}
