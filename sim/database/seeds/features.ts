/** The features of the product: the code of each, and the worlds that test it. */

export interface Feature {
  /** Folders of `src`. A file belongs to the feature that names the longest beginning of its path. */
  readonly folders: readonly string[];
  /** The proportions in which these worlds share the feature's time. */
  readonly worlds: Readonly<Record<string, number>>;
}

function feature(folders: string, worlds: Feature['worlds']): Feature {
  return { folders: folders.split(' '), worlds };
}

export const FEATURES: Readonly<Record<string, Feature>> = {
  search: feature('kinds/search kinds/suggestions', { 'direct-search': 7, search: 3 }),
  series: feature('kinds/time_series', { 'direct-series': 8, series: 2 }),
  sketches: feature('kinds/bloom kinds/cuckoo kinds/count_min kinds/top_k kinds/t_digest', {
    'direct-sketches': 8,
    sketches: 2,
  }),
  vectors: feature('vector kinds/vector_set', { 'direct-vectors': 3, vectors: 7 }),
  json: feature('kinds/json', { 'direct-json': 7, commands: 3 }),
  streams: feature('kinds/stream', { 'direct-streams': 6, commands: 3, collections: 1 }),
  collections: feature('kinds', {
    'direct-collections': 5,
    commands: 2,
    collections: 1,
    'collection-shards': 2,
  }),
  strings: feature('kinds/string kinds/string_views kinds/keyspace', {
    'direct-strings': 5,
    commands: 3,
    talks: 1,
    'one-node': 1,
  }),
  'dumps and exports': feature('kinds/rdb tools/exchange server/features/exports', {
    copies: 2,
    exports: 2,
    'direct-collections': 1,
  }),
  'state machine': feature('kv', {
    'command-trial': 4,
    'time-trial': 1,
    'steady-time-trial': 0.2,
    'one-node': 2,
    'collection-shards': 4,
    crowds: 3,
    faults: 3,
    general: 1,
  }),
  'protocol and scripts': feature('protocol script codec base', { commands: 3, talks: 4, faults: 1 }),
  store: feature('lsm migrate io', { 'store-trial': 4, 'repair-trial': 3, 'table-repair': 1, general: 1 }),
  log: feature('log', { 'log-trial': 3, 'damage-trial': 2, general: 1 }),
  raft: feature('raft', { 'core-trial': 4, 'reads-trial': 1, membership: 2, general: 1 }),
  replica: feature('replica', {
    recoveries: 6,
    crowds: 3,
    general: 3,
    'install-trial': 1,
    'vote-trial': 0.3,
    'divergence-trial': 2,
    'catch-up': 0.5,
    'table-repair': 1,
  }),
  cluster: feature('server directory', {
    recoveries: 8,
    requests: 3,
    crowds: 4,
    faults: 4,
    shards: 4,
    general: 2,
    'paused-leader': 0.5,
    flood: 0.5,
    'discovery-trial': 2,
    'lost-disk-trial': 0.5,
  }),
  clients: feature('server/frontends server/connection server/clients server/features server/admin access', {
    talks: 6,
    commands: 2,
    faults: 5,
    requests: 2,
    crowds: 3,
  }),
  proxy: feature('proxy', { proxy: 1, crowds: 1, faults: 1 }),
  drivers: feature('client wire', { drivers: 3, 'driver-shards': 3, requests: 1, 'dial-trial': 0.3 }),
  backups: feature('backup server/features/backup', { history: 5, followers: 3, 'backup-trial': 1 }),
  standby: feature('standby server/features/promotion server/features/handover', {
    followers: 1,
    'two-regions': 2,
  }),
  'change stream': feature('changes', { followers: 1, targets: 3 }),
  undo: feature('changes/undo', { undo: 1 }),
  'embedded store': feature('embedded tools/inspect', { 'embedded-trial': 3, 'copy-trial': 2 }),
};

/** Null for code that no world runs, such as the command line. @param file Its path from the root of the project. */
export function featureOf(file: string): string | null {
  if (file.startsWith('src/io/node/')) return null;
  const fitting = Object.entries(FEATURES).flatMap(([name, { folders }]) =>
    folders.filter((folder) => file.startsWith(`src/${folder}/`)).map(({ length }) => ({ name, length })),
  );
  return fitting.sort((one, other) => other.length - one.length)[0]?.name ?? null;
}
