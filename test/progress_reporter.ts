/** Vitest's reporter for `run_steps.ts`: progress, and the failures in full, but no line for a file that passes. */
import { DefaultReporter, type TestCase, type TestSpecification } from 'vitest/node';
import { FAILING, PROGRESS } from './run_steps.ts';

// biome-ignore lint/style/noDefaultExport: vitest loads a reporter by its default export
export default class ProgressReporter extends DefaultReporter {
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
    if (state !== 'failed') return;
    const why = errors[0]?.message.split('\n')[0];
    this.log(`${FAILING}${test.module.relativeModuleId}: ${test.name}: ${why}`);
  }

  override onTestModuleEnd(): void {
    this.log(`${PROGRESS}${++this.#endedFiles} of ${this.#files} files, ${this.#passed} tests passed`);
  }
}
