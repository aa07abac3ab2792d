/** How test files run. `test/runner/tiers.ts` says when. */
import { execFileSync } from 'node:child_process';
import { relative, sep } from 'node:path';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { COMPILED_SOURCES } from './test/compile.ts';
import { IS_LONG } from './test/long.ts';
import { recordedSeconds } from './test/runner/costs.ts';

/** They mock modules, change globals or need the TypeScript sources, so each has a process of its own. */
const ISOLATED = 'test/**/*.isolated.test.ts';
/** Their nodes keep two cores busy and must meet default timeouts, so they run last, one at a time. */
const ALONE = 'test/**/*.alone.test.ts';

const V8_OPTIONS = execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' });
/**
 * Simulated nodes allocate many buffers, and by default V8 collects its whole heap after every 64 MiB of them. These flags save
 * a quarter of the processor time. Node refuses a flag that its V8 lacks.
 */
const RARE_COLLECTIONS = [
  '--external-memory-accounted-in-global-limit',
  '--initial-old-space-size=1024',
  '--min-semi-space-size=64',
  '--max-semi-space-size=64',
  '--no-flush-bytecode',
].filter((flag) => V8_OPTIONS.includes(flag.split('=')[0].replace('--no-', '--')));

/** A long file that starts last would leave the other core idle. Isolated files go first, since each ends a shared process. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const secondsOf = recordedSeconds(IS_LONG ? 'long' : 'normal');
    const rank = ({ project, moduleId }: TestSpecification): number =>
      project.name === 'isolated'
        ? Number.MAX_SAFE_INTEGER
        : secondsOf(relative(this.ctx.config.root, moduleId).replaceAll(sep, '/'));
    return files.toSorted((a, b) => rank(b) - rank(a) || a.moduleId.localeCompare(b.moduleId));
  }
}

const compiled = { extends: true as const, plugins: [COMPILED_SOURCES] };

export default defineConfig({
  test: {
    projects: [
      {
        ...compiled,
        // Files share their processes, because V8 takes many seconds to optimise a simulated cluster.
        test: {
          name: 'shared',
          include: ['test/**/*.test.ts'],
          exclude: [ISOLATED, ALONE],
          isolate: false,
          execArgv: RARE_COLLECTIONS,
        },
      },
      { extends: true, test: { name: 'isolated', include: [ISOLATED] } },
      { ...compiled, test: { name: 'alone', include: [ALONE], fileParallelism: false } },
    ],
    setupFiles: ['test/runner/time_limits.ts', 'test/runner/address_space.ts', 'test/runner/defects.ts'],
    // Two cores are the smallest machine that the whole run must fit.
    maxWorkers: 2,
    sequence: { sequencer: LongestFirst },
  },
});
