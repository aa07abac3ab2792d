/** Makes a lab a test of vitest or `node:test`. */
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { formatSummary } from '../cli/summary.ts';
import { expectNumber } from './expect.ts';

export interface LabTestOptions {
  /** The number of seeds, from `first` on. Defaults: 20 and 1. */
  readonly seeds?: number;
  readonly first?: number;
  /** Worker threads. Default: 1, since a test runner already uses all cores. */
  readonly jobs?: number;
  /** Default: ten minutes. */
  readonly timeoutMs?: number;
}

/** `test` of vitest or `node:test`. */
export type DeclareTest = (name: string, options: { timeout: number }, body: () => Promise<void>) => unknown;

/**
 * Declares a test that runs the lab's seeds until one fails. Its error has the commands that replay and shrink that seed. The
 * lab runs in threads of its own, so the runner's mocks and fake timers do not reach it.
 * @param file The lab's file, as a URL or as a path from the working directory.
 */
export function testLab(test: DeclareTest, file: string | URL, options: LabTestOptions = {}): void {
  const { seeds = 20, first = 1, jobs = 1, timeoutMs = 600_000 } = options;
  for (const [name, value] of Object.entries({ seeds, jobs, timeoutMs })) expectNumber(name, value, 1);
  expectNumber('first', first, 0);
  const isUrl = typeof file !== 'string' || file.startsWith('file:');
  const lab = relative('.', isUrl ? fileURLToPath(String(file)) : file);
  test(`${lab} holds for ${seeds} seeds`, { timeout: timeoutMs }, async () => {
    // Imported by a computed name, so that a bundle of `envelopedb/sim` does not take in the command line.
    const path = `../cli/campaign${import.meta.url.endsWith('.ts') ? '.ts' : '.js'}`;
    const { Campaign }: typeof import('../cli/campaign.ts') = await import(
      new URL(path, import.meta.url).href
    );
    const summary = await new Campaign({
      lab,
      first,
      seeds,
      jobs,
      seconds: null,
      stormMs: null,
      trials: 'none',
      untilFailure: true,
      failures: null,
      requireMarks: false,
    }).run();
    if (!summary.ok) throw new Error(formatSummary(summary));
  });
}
