import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { COMPILED_SOURCES } from './test/compile.ts';

/** Their nodes keep two cores busy and must meet default timeouts, so they run alone. */
const TIMED = [
  'test/process/{large_values,limits,long_scripts,operation_counts,planned_changes,shard_storm,sick_disk}.test.ts',
];

/** Slow tests that start programs or load other libraries, or need more than Node. Each has a process of its own. */
const SLOW = [
  'test/{process,package,deploy,bench,threads,drivers,jobs}/**/*.test.ts',
  'test/sim/{mutants,model_check}/**/*.test.ts',
  'test/sim/{commands,memory,comparison,compile,explore/command}.test.ts',
  'test/{embedded/vectors,embedded/database,embedded/idle_space,level/suite,io/tls}.test.ts',
  'test/playground/{browser,build}.test.ts',
  'test/web/{browser,calls}.test.ts',
];

/** Slow tests that only compute. They share their processes, because V8 takes many seconds to optimise a simulated cluster. */
const SLOW_SHARED = [
  'test/sim/trials/**/*.test.ts',
  'test/sim/{world,campaign,shrink,scenarios,nemesis,profiles,history_watch,faults,disk_crash,members,explore/short_run}.test.ts',
  'test/{sim/lab/run_lab,sim/report/recorder,playground/storms,backup/live_copy,embedded/disk_reserve}.test.ts',
  'test/{script/long_scripts,script/large_scripts,script/limits,inspect/repair,cli/backup,cli/repair,lsm/every_failure}.test.ts',
  'test/server/{disk_reserve,table_repair,divergence,sick_disk,log_damage,vector_load,upgrade}.test.ts',
  'test/server/{driver/{locks,waits,subscriptions},scan_cursors,waiting_order,watch}.test.ts',
  'test/proxy/across_shards.test.ts',
  'test/kinds/**/*redis.test.ts',
  'test/kinds/json/resident.test.ts',
  'test/shards/{backup,cluster_port,commands,degraded,limits,repair,split}.test.ts',
  'test/{kinds/collection/{limits,what_fits,long_answers},kv/long_payloads,lsm/every_operation,redis/scripts,vector/recall}.test.ts',
];

/** Like the quick tests, but `npm test` has no time for them in its three minutes. */
const MORE = [
  'test/{backup,exchange,inspect,level,playground,proxy,script,shards,sim,vector}/**/*.test.ts',
  'test/server/{driver/*,!(session|exactly_once|failover|snapshot)}.test.ts',
  'test/lsm/{block_lookup,damage,large_values,metamorphic,range_repair}.test.ts',
  'test/kinds/{changes,collection}/*.test.ts',
];

/** Tests that change modules or globals, or need the TypeScript sources. */
const ISOLATED = [
  'test/io/{directory_lock,late_starter,node_clock,node_network,path_sync,platforms,without_links}.test.ts',
  'test/{embedded/fake_timers,exchange/faults,kinds/new_kind,server/vectors}.test.ts',
  'test/sim/lab/{behaviour,commands,guard,processes}.test.ts',
];

/** A long file that starts last leaves the other core idle. */
const LONGEST =
  /test\/(package\/|drivers\/rust|process\/held_upgrade|sim\/(mutants\/small_draw|profiles|world|report\/recorder|trials\/trials)\.)/;

/** Keeps the projects together, since only consecutive files share a process. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => Number(!LONGEST.test(moduleId));
    return (await super.sort(files)).sort(
      (a, b) => a.project.name.localeCompare(b.project.name) || rank(a) - rank(b),
    );
  }
}

/** These limits only catch hangs, so they leave room for a machine that is several times slower than usual. */
function timeouts(ms: number): { testTimeout: number; hookTimeout: number } {
  const limit = process.env.ENVELOPEDB_LONG_TESTS === '1' ? 3_600_000 : ms;
  return { testTimeout: limit, hookTimeout: limit };
}

const compiled = { extends: true as const, plugins: [COMPILED_SOURCES] };

export default defineConfig({
  test: {
    projects: [
      {
        ...compiled,
        test: {
          name: 'quick',
          include: ['test/**/*.test.ts'],
          exclude: [...SLOW, ...SLOW_SHARED, ...TIMED, ...ISOLATED, ...MORE],
          isolate: false,
        },
      },
      {
        ...compiled,
        test: {
          name: 'more',
          include: MORE,
          exclude: [...SLOW, ...SLOW_SHARED, ...ISOLATED],
          isolate: false,
        },
      },
      { extends: true, test: { name: 'isolated', include: ISOLATED } },
      { ...compiled, test: { name: 'slow', include: SLOW, exclude: TIMED, ...timeouts(600_000) } },
      {
        ...compiled,
        test: { name: 'slow-shared', include: SLOW_SHARED, isolate: false, ...timeouts(300_000) },
      },
      {
        ...compiled,
        test: { name: 'timed', include: TIMED, fileParallelism: false, ...timeouts(300_000) },
      },
    ],
    // Two cores are the smallest machine that the whole run must fit.
    maxWorkers: 2,
    sequence: { sequencer: LongestFirst },
    ...timeouts(90_000),
  },
});
