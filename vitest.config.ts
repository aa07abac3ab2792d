import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { defineConfig, type Plugin } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { bundle } from './test/bundle.ts';

const ROOT = fileURLToPath(new URL('.', import.meta.url));

/** Their nodes keep two cores busy and must meet default timeouts, so they run alone. */
const TIMED = ['test/process/{large_values,limits,long_scripts,operation_counts,sick_disk}.test.ts'];

/** Tests that take long, or need more than Node. `npm test` leaves them to `npm run test:all`. */
const SLOW = [
  'test/{process,package,deploy,bench,threads,drivers,jobs}/**/*.test.ts',
  'test/sim/{mutants,trials,model_check}/**/*.test.ts',
  'test/sim/{commands,world,campaign,shrink,scenarios,memory,comparison,compile}.test.ts',
  'test/sim/{nemesis,profiles,history_watch,faults,disk_crash,lab/commands,lab/run_lab,members,report/recorder}.test.ts',
  'test/{embedded/vectors,embedded/database,embedded/idle_space,level/suite,backup/live_copy}.test.ts',
  'test/{script/long_scripts,script/limits,inspect/repair,cli/backup,cli/repair,lsm/every_failure}.test.ts',
  'test/server/{table_repair,divergence,sick_disk,log_damage}.test.ts',
  'test/io/tls.test.ts',
  'test/playground/{browser,build,storms}.test.ts',
  'test/kinds/**/*redis.test.ts',
  'test/shards/{backup,commands,limits,repair,split}.test.ts',
  'test/{kinds/collection/limits,kv/long_payloads,lsm/every_operation,redis/scripts,server/vector_load}.test.ts',
  'test/vector/recall.test.ts',
];

/** Quick tests that change modules or globals. All others share their processes, which saves a second for each file. */
const ISOLATED = [
  'test/io/{directory_lock,late_starter,node_clock,node_network,path_sync,platforms}.test.ts',
  'test/{embedded/fake_timers,exchange/faults,kinds/new_kind,server/vectors}.test.ts',
];

const LONG = /profiles\.test|test\/package\/|clients\.test|sim\/(commands|world|trials\/trials)\./;

/** Slow tests that spend their time in simulated worlds. Each runs as one bundle, so it cannot mock modules. */
const BUNDLED =
  /test\/(sim\/(profiles|world|nemesis|scenarios|faults|report\/recorder|trials\/trials)|playground\/(session|storms))\.test\.ts$/;

const bundling: Plugin = {
  name: 'bundling',
  enforce: 'pre',
  async load(path) {
    if (!BUNDLED.test(path)) return null;
    // Vitest leaves what lies in `node_modules` to Node.
    const outfile = join(ROOT, 'node_modules/.cache/bundled', `${relative(ROOT, path)}.mjs`);
    await bundle({ entryPoints: [path], outfile, sourcemap: 'inline', sourcesContent: false });
    return `import ${JSON.stringify(outfile)};`;
  },
};

/** A long file that starts last leaves the other core idle. */
class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files)).sort(
      (a, b) => Number(LONG.test(b.moduleId)) - Number(LONG.test(a.moduleId)),
    );
  }
}

/** These limits only catch hangs, so they leave room for a machine that is several times slower than usual. */
function timeouts(ms: number): { testTimeout: number; hookTimeout: number } {
  const limit = process.env.ENVELOPEDB_LONG_TESTS === '1' ? 3_600_000 : ms;
  return { testTimeout: limit, hookTimeout: limit };
}

export default defineConfig({
  plugins: [bundling],
  test: {
    projects: [
      {
        extends: true,
        test: {
          name: 'quick',
          include: ['test/**/*.test.ts'],
          exclude: [...SLOW, ...TIMED, ...ISOLATED],
          isolate: false,
        },
      },
      { extends: true, test: { name: 'isolated', include: ISOLATED } },
      { extends: true, test: { name: 'slow', include: SLOW, exclude: TIMED, ...timeouts(300_000) } },
      {
        extends: true,
        test: { name: 'timed', include: TIMED, fileParallelism: false, ...timeouts(300_000) },
      },
    ],
    // Two cores are the smallest machine that the whole run must fit.
    maxWorkers: 2,
    sequence: { sequencer: LongFirst },
    ...timeouts(90_000),
  },
});
