/**
 * The suites: what chooses each in CI, and which of its files run when. CI must end in time when every suite is chosen, so a file
 * that takes long and checks a size, a tool or a foreign library is kept for the release run.
 */

export interface Suite {
  /** Beginnings of paths. CI runs the whole suite if one of them has changed, or one of its tests or their helpers. */
  readonly paths: readonly string[];
  /** The files that every run of CI has. */
  readonly smoke: readonly string[];
  /** The files that only the release run has. */
  readonly release: readonly string[];
  /** How many steps of the release run share its files, if one would take over 15 minutes. */
  readonly steps?: number;
}

/** What a request passes on its way to the disk. */
const DATA = sources('kv kinds protocol');
const STORAGE = sources('codec log lsm migrate');
const CONSENSUS = sources('raft replica server/cluster server/peers');

/** Their files start in this order. The longest come first, so that no core is idle at the end. */
const TABLE = {
  drivers: {
    paths: [
      ...sources('client/driver wire server/frontends'),
      ...DATA,
      'clients/',
      'proto/',
      'docs/drivers.md',
      'test/fixtures/released_schema/',
    ],
    smoke: tests('drivers/collections drivers/schema'),
    release: tests(`
      drivers/chaos drivers/conformance drivers/typescript`),
  },
  pairs: { paths: ['src/'], smoke: tests('pairs/pairs'), release: [] },
  clients: {
    paths: [...sources('server proxy'), ...DATA, 'test/process/clients/'],
    smoke: tests('process/redis_exporter.clients'),
    release: tests(`
      process/clients/clients process/clients/first_examples process/clients/sentinel
      process/clients/whole_keyspace process/retries.clients`),
  },
  process: {
    paths: ['src/', 'entry/', 'test/fixtures/', 'README.md'],
    smoke: tests('process/commands process/earlier_stores process/kill process/rolling_restart'),
    release: tests(`
      io/object_store.process level/exit.process process/defects process/documents_survive
      process/operation_counts.alone process/pause process/rebuild process/redis_tools process/shard_bank`),
  },
  upgrade: {
    paths: [...sources('base backup proxy standby wire'), ...DATA, ...STORAGE, ...CONSENSUS],
    smoke: tests('process/held_upgrade.upgrade'),
    release: tests(`
      process/followed_upgrade.upgrade process/half_upgraded.upgrade process/refused_upgrades.upgrade`),
  },
  jobs: {
    paths: [...sources('proxy script server'), ...DATA, 'test/jobs/', 'test/process/clients/'],
    smoke: tests('jobs/socket_io_cluster'),
    release: tests('jobs/asynq jobs/python jobs/sidekiq jobs/socket_io'),
  },
  package: {
    paths: [
      ...sources('embedded'),
      'entry/',
      'scripts/',
      'deploy/Dockerfile',
      '.dockerignore',
      'clients/typescript/',
    ],
    smoke: tests('level/suite.package'),
    release: tests('package/install'),
  },
  tools: {
    paths: [
      ...sources('backup changes cli display standby tools'),
      ...STORAGE,
      'docs/monitoring',
      ...pages('backups change_stream cli console deploy operations standby undo'),
    ],
    smoke: tests('process/backup.tools'),
    release: tests(`
      process/can_stop.tools process/cluster_command.tools process/console.tools process/discovery.tools
      process/follower_bucket.tools process/history.tools process/join_anew.tools process/join_waits.tools
      process/live_backup.tools process/manual.tools process/monitoring.tools process/readdress.tools
      process/restore_targets.tools process/shard_backup.tools process/shard_tools.tools
      process/stop_during_start.tools process/undo.tools`),
  },
  exchange: {
    paths: [
      ...sources('tools/exchange'),
      ...DATA,
      'src/cli/exchange_commands.ts',
      'src/cli/import_redis.ts',
      ...pages('redis'),
    ],
    smoke: tests('exchange/rdb exchange/restored_records'),
    release: tests(`
      exchange/restore jobs/migration.exchange jobs/move_under_load.exchange process/dump_restore.exchange
      process/exchange.exchange process/from_redis.exchange process/json_documents.exchange
      process/move.exchange process/move_files.exchange process/move_large_keys.exchange
      process/move_safety.exchange process/rdb_servers.exchange`),
  },
  cluster: {
    paths: [...sources('io/node'), ...STORAGE, ...CONSENSUS],
    smoke: tests('process/lost_founder.cluster'),
    release: tests(`
      process/idle_space.cluster process/node_versions.cluster process/peer_proofs.cluster
      process/security.cluster process/sick_disk.cluster.alone process/small_disk.cluster
      process/two_openers.cluster process/wildcard.cluster process/without_webassembly.cluster`),
  },
  limits: {
    paths: [...sources('script server'), ...DATA, 'test/process/clients/long_pipeline.py'],
    smoke: tests('kinds/collection/limits.limits'),
    release: tests(`
      kinds/collection/long_answers.limits kinds/collection/what_fits.limits
      process/large_values.limits.alone process/long_answers.limits.alone process/long_pipelines.limits
      process/long_scripts.limits.alone script/limits.limits`),
  },
  deploy: {
    paths: ['deploy/', 'test/deploy/', ...pages('deploy')],
    smoke: tests('deploy/protected_mode'),
    release: tests(`
      deploy/chart deploy/compose deploy/guards deploy/kubernetes deploy/systemd`),
  },
  web: {
    paths: [...sources('server/admin display/page'), 'web/'],
    smoke: tests('web/calls'),
    release: tests(`
      web/backup_health.alone web/browser.alone web/keys_browser`),
  },
  playground: {
    paths: [...sources('display/page'), 'sim/', ...pages('playground')],
    smoke: tests('playground/link'),
    release: tests(`
      playground/browser playground/session playground/stories playground/storms playground/typing`),
  },
  lab: {
    paths: [
      'sim/cli/',
      'sim/env/',
      'sim/faults/',
      'sim/lab/',
      'sim/property/',
      'sim/report/',
      'test/sim/lab/',
      'test/package/application/',
      ...pages('bank lab list_append postgres processes property_tests seams tutorial'),
    ],
    smoke: tests('sim/lab/run_lab'),
    release: tests(`
      package/lab_pages.lab package/process_pages.lab package/property_page.lab sim/lab/behaviour.isolated sim/lab/commands.isolated
      sim/lab/guard.isolated sim/lab/imports.isolated sim/lab/overlay_disk.isolated
      sim/lab/postgres.isolated sim/lab/processes.isolated sim/lab/service_examples.isolated
      sim/lab/shrink_command.isolated`),
  },
  vector: {
    paths: [...sources('vector kv lsm kinds/vector_set kinds/search'), ...pages('vectors')],
    smoke: tests('vector/kernel'),
    release: tests(`
      embedded/vectors.vector process/vectors.vector server/vector_load.vector vector/recall`),
  },
  search: {
    paths: [...sources('server vector'), ...DATA, ...STORAGE, ...pages('search')],
    smoke: tests('kinds/search/queries kinds/search/rules'),
    release: tests(`
      kinds/search/cursors kinds/search/long_replies kinds/search/matching kinds/search/postings`),
  },
  slow: {
    paths: ['src/', 'sim/', 'docs/'],
    smoke: tests('scenes/scenes.slow sim/saved_scenarios.slow'),
    release: tests(`
      backup/changes_rebuild.slow backup/following.slow backup/history_memory.slow cli/backup.slow
      cli/inspect.slow cli/repair.slow embedded/disk_reserve.slow embedded/fake_timers.slow.isolated
      embedded/idle_space.slow embedded/search.slow embedded/wrong_input.slow io/platforms.slow.isolated
      kinds/changes/notifications.slow kinds/collection/union_memory.slow.isolated kinds/json/resident.slow
      kinds/new_kind.slow.isolated kinds/search/bounds.slow kinds/string_views/long_bitmaps.slow
      kinds/string_views/redis.slow kinds/suggestions.slow level/level.slow proxy/across_shards.slow
      proxy/commands.slow proxy/long_replies.slow proxy/long_reply_ways.slow proxy/long_search.slow
      proxy/long_write_answers.slow proxy/script_tracking.slow proxy/search_during_build.slow
      redis/scripts.slow runner/changes.slow script/large_scripts.slow script/long_scripts.slow
      server/client_memory.slow server/disk_reserve.slow server/mixed_runs.slow server/sick_disk.slow
      server/standby/same_replies.slow server/traffic.slow server/type_pages.slow
      server/vectors.slow.isolated server/waiting_order.slow shards/balancer.slow shards/busy_scans.slow
      shards/limits.slow shards/planned_changes.slow sim/explore/recoveries.slow sim/explore/short_run.slow
      sim/explore/talks.slow sim/explore/variants.slow sim/model/generator.slow sim/profiles.slow
      sim/trials/trials.slow sim/world.slow threads/program_options.slow`),
    steps: 3,
  },
  sim: {
    paths: ['sim/', 'test/sim/scenarios/', ...pages('histories models simulation')],
    smoke: tests('sim/check/linearizability sim/mutants/switches'),
    release: tests(`
      sim/campaign sim/commands sim/explore/command sim/faults sim/history_watch sim/members sim/memory
      sim/model/rights sim/mutants/hunt sim/mutants/verdict sim/nemesis sim/options sim/report/browser
      sim/report/recorder sim/scenarios sim/shrink sim/trials/rare_bugs`),
  },
} satisfies Record<string, Suite>;

export type SuiteName = keyof typeof TABLE;
export const SUITES: Readonly<Record<SuiteName, Suite>> = TABLE;
export const SUITE_NAMES = Object.keys(TABLE) as SuiteName[];

/** These decide how every test runs. */
export const PATHS_OF_ALL = [
  '.ci/',
  'package.json',
  'package-lock.json',
  'tsconfig',
  'vitest.config.ts',
  'test/build.ts',
  'test/runner/',
];

export function isSuiteName(word: string): word is SuiteName {
  return Object.hasOwn(TABLE, word);
}

function words(names: string): string[] {
  return names.match(/\S+/g) ?? [];
}

function tests(names: string): string[] {
  return words(names).map((name) => `test/${name}.test.ts`);
}

function sources(folders: string): string[] {
  return words(folders).map((folder) => `src/${folder}/`);
}

function pages(names: string): string[] {
  return words(names).map((name) => `docs/${name}.md`);
}
