/**
 * The tiers of the tests. A file's path names its tier, as a folder (`deploy/compose.test.ts`) or as a tag before `.test.ts`
 * (`server/watch.slow.test.ts`). The last such word counts, and a file without one is `quick`.
 *
 * Two more tags, which come last, say how a file runs, see `vitest.config.ts`: `isolated` and `alone`.
 */
import { readdirSync } from 'node:fs';
import { join, sep } from 'node:path';

export interface Tier {
  /**
   * - `always`: every run of CI has it.
   * - `changed`: it is a suite of the periphery, which CI runs when one of its `paths` has changed.
   * - `long`: only `npm run test:long` has it.
   * - `apart`: it is a command of its own.
   */
  readonly runs: 'always' | 'changed' | 'long' | 'apart';
  /** Beginnings of paths. A test also runs when it has changed itself, or a helper that it imports has. */
  readonly paths?: readonly string[];
  /** For the sum of its files' times, two at a time on two cores of 2 GHz. A run warns above it. */
  readonly budgetSeconds?: number;
}

export const TIERS = {
  quick: { runs: 'always', budgetSeconds: 160 },
  slow: { runs: 'always', budgetSeconds: 1150 },
  process: { runs: 'always', budgetSeconds: 500 },
  clients: {
    runs: 'changed',
    paths: ['test/process/clients/', 'src/server/features/sentinel/'],
    budgetSeconds: 500,
  },
  cluster: { runs: 'changed', paths: ['src/io/node/', 'src/raft/', 'src/replica/'], budgetSeconds: 400 },
  deploy: { runs: 'changed', paths: ['deploy/', 'docs/deploy.md', 'test/deploy/'], budgetSeconds: 100 },
  drivers: {
    runs: 'changed',
    paths: [
      'clients/',
      'proto/',
      'src/client/driver/',
      'src/wire/',
      'docs/drivers.md',
      'test/fixtures/released_schema/',
    ],
    budgetSeconds: 900,
  },
  exchange: {
    runs: 'changed',
    paths: [
      'src/tools/exchange/',
      'src/kinds/rdb/',
      'docs/redis.md',
      'src/cli/exchange_commands.ts',
      'src/cli/import_redis.ts',
    ],
    budgetSeconds: 300,
  },
  jobs: { runs: 'changed', paths: ['test/jobs/', 'src/proxy/'], budgetSeconds: 350 },
  lab: {
    runs: 'changed',
    paths: [
      'sim/cli/',
      'sim/env/',
      'sim/lab/',
      'sim/report/',
      'test/sim/lab/',
      'test/package/application/',
      ...pages('bank lab postgres processes tutorial'),
    ],
    budgetSeconds: 300,
  },
  limits: {
    runs: 'changed',
    paths: ['src/protocol/', 'src/script/', 'test/process/clients/long_pipeline.py'],
    budgetSeconds: 280,
  },
  package: {
    runs: 'changed',
    paths: [
      'entry/',
      'src/embedded/level/',
      'scripts/',
      'deploy/Dockerfile',
      '.dockerignore',
      'clients/typescript/',
    ],
    budgetSeconds: 260,
  },
  playground: {
    runs: 'changed',
    paths: ['sim/playground/', 'src/display/page/', 'docs/playground.md'],
    budgetSeconds: 180,
  },
  sim: {
    runs: 'changed',
    paths: ['sim/', 'test/sim/scenarios/', ...pages('histories models simulation')],
    budgetSeconds: 600,
  },
  tools: {
    runs: 'changed',
    paths: [
      'src/cli/',
      'src/tools/',
      'src/backup/',
      'src/changes/',
      'src/display/',
      'docs/monitoring',
      ...pages('backups change_stream cli console deploy operations standby undo'),
    ],
    budgetSeconds: 600,
  },
  upgrade: { runs: 'changed', paths: ['src/base/peer_revision.ts'], budgetSeconds: 200 },
  vector: {
    runs: 'changed',
    paths: ['src/vector/', 'src/kinds/vector_set/', 'src/kinds/search/vector_index/', 'docs/vectors.md'],
    budgetSeconds: 100,
  },
  web: { runs: 'changed', paths: ['web/', 'src/server/admin/', 'src/display/page/'], budgetSeconds: 60 },
  long: { runs: 'long' },
  generated: { runs: 'apart' },
  instructions: { runs: 'apart' },
} as const satisfies Record<string, Tier>;

export type TierName = keyof typeof TIERS;

/** These decide how every test runs. */
export const PATHS_OF_ALL = [
  '.ci/',
  'package.json',
  'package-lock.json',
  'tsconfig',
  'vitest.config.ts',
  'test/build.ts',
  'test/bundle.ts',
  'test/compile.ts',
  'test/runner/time_limits.ts',
];

export function isTierName(word: string): word is TierName {
  return Object.hasOwn(TIERS, word);
}

/** @param file Its path from the root of the project, with slashes. */
export function tierOf(file: string): TierName {
  const folders = file.split('/');
  const [_subject, ...tags] = (folders.pop() ?? '').split('.');
  return [...folders, ...tags].findLast(isTierName) ?? 'quick';
}

export function testFiles(root: string): string[] {
  return readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => `test/${name.replaceAll(sep, '/')}`)
    .sort();
}

function pages(names: string): string[] {
  return names.split(' ').map((name) => `docs/${name}.md`);
}
