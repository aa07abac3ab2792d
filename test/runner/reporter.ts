/**
 * Vitest's reporter for `run_steps.ts`: progress, and the failures in full, but no line for a file that passes. It also appends a
 * line for each file to the report that `TEST_REPORT` names.
 */
import { appendFileSync } from 'node:fs';
import { DefaultReporter, type TestCase, type TestModule, type TestSpecification } from 'vitest/node';
import { FAILING, PROGRESS } from './run_steps.ts';

export interface FileReport {
  /** From the root of the project, with slashes. */
  readonly file: string;
  readonly seconds: number;
  /** The first line of each error outside the tests: in a hook, or while loading. */
  readonly errors: readonly string[];
  readonly tests: readonly {
    readonly name: string;
    readonly state: 'passed' | 'failed' | 'skipped' | 'pending';
    readonly ms: number;
    readonly error?: string | undefined;
  }[];
}

// biome-ignore lint/style/noDefaultExport: vitest loads a reporter by its default export
export default class Reporter extends DefaultReporter {
  #files = 0;
  #endedFiles = 0;
  #passed = 0;

  constructor() {
    super({ summary: false });
  }

  override onTestRunStart(specifications: readonly TestSpecification[]): void {
    super.onTestRunStart(specifications);
    this.#files = specifications.length;
  }

  override onTestCaseResult(test: TestCase): void {
    super.onTestCaseResult(test);
    const { state, errors } = test.result();
    if (state === 'passed') this.#passed++;
    if (state === 'failed')
      this.log(`${FAILING}${test.module.relativeModuleId}: ${test.name}: ${errors.map(firstLine)[0]}`);
  }

  override onTestModuleEnd(module: TestModule): void {
    this.log(`${PROGRESS}${++this.#endedFiles} of ${this.#files} files, ${this.#passed} tests passed`);
    const { TEST_REPORT: report } = process.env;
    if (report !== undefined) appendFileSync(report, `${JSON.stringify(reportOf(module))}\n`);
  }
}

function reportOf(module: TestModule): FileReport {
  const { setupDuration, collectDuration, duration } = module.diagnostic();
  return {
    file: module.relativeModuleId,
    seconds: Math.round(setupDuration + collectDuration + duration) / 1000,
    errors: [module, ...module.children.allSuites()].flatMap((suite) => suite.errors().map(firstLine)),
    tests: [...module.children.allTests()].map((test) => ({
      name: test.fullName,
      state: test.result().state,
      ms: Math.round(test.diagnostic()?.duration ?? 0),
      error: test.result().errors?.map(firstLine)[0],
    })),
  };
}

function firstLine({ message }: { readonly message: string }): string {
  return String(message).split('\n')[0];
}
