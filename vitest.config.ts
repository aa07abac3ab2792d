/** How test files run. `test/runner/tiers.ts` says when. */
import { relative, sep } from 'node:path';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { SUITE_NAMES } from './test/runner/suites.ts';
import { type Group, groupOf } from './test/runner/tiers.ts';

/** They mock modules or change globals, so each has a process of its own. */
const ISOLATED = 'test/**/*.isolated.test.ts';
/** Their nodes keep two cores busy and must meet default timeouts, so they run last, one at a time. */
const ALONE = 'test/**/*.alone.test.ts';

/**
 * Simulated nodes allocate many buffers, and by default V8 collects its whole heap after every 64 MiB of them. These flags save
 * a quarter of the processor time.
 */
const RARE_COLLECTIONS = [
  '--external-memory-accounted-in-global-limit',
  '--initial-old-space-size=1024',
  '--min-semi-space-size=64',
  '--max-semi-space-size=64',
  '--no-flush-bytecode',
];

/** The order is the same on every machine. Isolated files go first, since each ends a shared process. */
class BySuite extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const order: Group[] = ['long', ...SUITE_NAMES, 'quick'];
    const rank = ({ project, moduleId }: TestSpecification): number =>
      project.name === 'isolated'
        ? -1
        : order.indexOf(groupOf(relative(this.ctx.config.root, moduleId).replaceAll(sep, '/')));
    return files.toSorted((a, b) => rank(a) - rank(b) || (a.moduleId < b.moduleId ? -1 : 1));
  }
}

/**
 * Node loads the sources itself. Vitest would take seconds for each test file, and turn each use of an import into the call of a
 * getter. Such a test cannot mock modules.
 */
const ROOT = import.meta.dirname.replaceAll(sep, '/');
const server = { deps: { external: [new RegExp(`^${RegExp.escape(ROOT)}/(src|sim)/`)] } };

export default defineConfig({
  test: {
    // A shared server would hand the other projects its copies of the sources that isolated files have loaded.
    sharedViteServer: false,
    projects: [
      {
        extends: true,
        // Files share their processes, because V8 takes many seconds to optimise a simulated cluster.
        test: {
          name: 'shared',
          include: ['test/**/*.test.ts'],
          exclude: [ISOLATED, ALONE],
          isolate: false,
          server,
          execArgv: RARE_COLLECTIONS,
        },
      },
      { extends: true, test: { name: 'isolated', include: [ISOLATED] } },
      { extends: true, test: { name: 'alone', include: [ALONE], server, fileParallelism: false } },
    ],
    setupFiles: [
      'test/runner/code_cache.ts',
      'test/runner/time_limits.ts',
      'test/runner/address_space.ts',
      'test/runner/defects.ts',
    ],
    // Two cores are the smallest machine that the whole run must fit.
    maxWorkers: 2,
    sequence: { sequencer: BySuite },
  },
});
