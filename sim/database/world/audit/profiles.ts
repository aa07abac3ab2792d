import type { SimRandom } from '../../../env/random.ts';
import { DOCUMENTS } from '../../model/commands/documents.ts';
import { SEARCH } from '../../model/commands/search.ts';
import { VECTORS } from '../../model/commands/vectors.ts';
import { Drivers } from '../drivers/drivers.ts';
import { OnceWriters } from '../drivers/once_writers.ts';
import { type AuditOptions, followersPermille, NO_FAULTS, type WorldOptions } from '../options.ts';
import { type Actor, allOf, leanTuning, type Profile, quietWorld, thinned } from '../profiles/profile.ts';
import { ShardedCluster } from '../shards/sharded_cluster.ts';
import type { WorldState } from '../state.ts';
import { Backups } from './backups.ts';
import { callThrough } from './driver_caller.ts';
import { startCollectionCallers } from './driver_collections.ts';
import { ChangeReader } from './follower/change_reader.ts';
import { PlainCopy } from './follower/plain_copy.ts';
import { Standby } from './follower/standby.ts';
import { ContinuousBackup } from './history/continuous_backup.ts';
import { startRepairs } from './repairs.ts';
import { startRepeatedScripts } from './repeated_scripts.ts';
import { Exporter } from './targets/exporter.ts';
import { TargetStream } from './targets/target_stream.ts';
import { startUpgrade } from './upgrade.ts';
import { VectorIndexes } from './vector_indexes.ts';
import { AuditedWorkload } from './workload.ts';

interface Weights extends Pick<Profile, 'name' | 'stormMs'> {
  readonly nodes: readonly number[];
  readonly clients: number;
  /** See `AuditOptions`. */
  readonly eventsMax: number;
  readonly tellersPermille: number;
  /** Slow clients leave more of the events to faults and recoveries. */
  readonly requestsMs: readonly number[];
  /** See `thinned`. Outages are five times shorter than the general world's, so faults can come more often. */
  readonly faultRarities: readonly number[];
  readonly splitPermille: number;
  readonly driversPermille: number;
  /** The share of runs in which the drivers use collections and subscribe. */
  readonly driverCollectionsPermille: number;
  readonly proxyPermille: number;
  /** The share of runs with the general world's slow machines and long outages. They have little time with leaders. */
  readonly harshPermille: number;
  /** The share of runs without tiny memtables, chunks and slices, which cost most of the time. */
  readonly leanPermille: number;
  readonly subjects?: readonly string[];
  readonly hasTwoRegions?: true;
  /** These options take the place of drawn ones. */
  readonly own?: (random: SimRandom) => Partial<AuditOptions>;
}

/** A world that is aimed at one feature draws each other so many times less often. */
const AIMED_RARITY = 3;
const FAULTLESS_PERMILLE = 100;

const USUAL = {
  nodes: [3, 3, 3, 4],
  clients: 5,
  eventsMax: 9000,
  requestsMs: [4, 10, 10],
  faultRarities: [0.25, 0.5, 1],
  tellersPermille: 0,
  splitPermille: 1000,
  driversPermille: 250,
  driverCollectionsPermille: 0,
  proxyPermille: 250,
  harshPermille: 0,
  leanPermille: 850,
};
const DRIVEN = { stormMs: 4000, clients: 2, driversPermille: 1000, driverCollectionsPermille: 600 };
/** The cluster is small, lean and slow, which leaves the time to those who follow it. They need seconds to recover from its faults. */
const FOLLOWED = {
  ...USUAL,
  stormMs: 5000,
  eventsMax: 12_000,
  requestsMs: [15, 30, 60],
  faultRarities: [1, 2, 4],
  nodes: [1, 1, 1, 3],
  clients: 3,
  splitPermille: 600,
  proxyPermille: 0,
  leanPermille: 900,
};
const TARGETS = ['redis', 'kafka', 'file'] as const;
const WEIGHTS: readonly Weights[] = [
  { ...USUAL, name: 'one-node', stormMs: 3000, nodes: [1], splitPermille: 600, eventsMax: 4000 },
  { ...USUAL, name: 'collections', stormMs: 4000, splitPermille: 0 },
  { ...USUAL, name: 'collection-shards', stormMs: 4000, tellersPermille: 300 },
  { ...USUAL, ...DRIVEN, name: 'driver-shards' },
  { ...USUAL, name: 'proxy', stormMs: 4000, splitPermille: 500, proxyPermille: 1000 },
  {
    ...USUAL,
    name: 'shards',
    stormMs: 8000,
    nodes: [3, 4, 4, 5, 7],
    harshPermille: 300,
    eventsMax: 15_000,
    tellersPermille: 300,
  },
  { ...USUAL, ...DRIVEN, name: 'drivers', splitPermille: 0, harshPermille: 200 },
  {
    ...USUAL,
    name: 'vectors',
    stormMs: 2000,
    nodes: [3],
    splitPermille: 200,
    leanPermille: 500,
    subjects: ['vector', 'document', 'keys', 'scans'],
  },
  {
    ...USUAL,
    name: 'search',
    eventsMax: 5000,
    stormMs: 2000,
    nodes: [1, 3, 3],
    splitPermille: 500,
    subjects: ['search', 'suggestions', 'keys', 'scans'],
    own: (random) => (random.chance(FOLLOWED_SEARCH_PERMILLE) ? { hasFollowers: true } : {}),
  },
  {
    ...USUAL,
    name: 'sketches',
    stormMs: 2000,
    nodes: [1, 3, 3],
    splitPermille: 600,
    subjects: ['bloom', 'cuckoo', 'count-min', 'top-k', 't-digest', 'keys', 'scans'],
  },
  {
    ...USUAL,
    name: 'series',
    stormMs: 2000,
    nodes: [1, 3, 3],
    splitPermille: 600,
    subjects: ['series', 'keys', 'scans'],
  },
  { ...FOLLOWED, name: 'targets', own: () => ({ streamTargets: TARGETS }) },
  { ...FOLLOWED, name: 'exports', own: () => ({ hasExports: true }) },
  { ...FOLLOWED, name: 'history', own: () => ({ hasHistory: true, hasFollowers: false }) },
  {
    ...FOLLOWED,
    name: 'followers',
    own: (random) => ({ hasHistory: random.chance(400), hasFollowers: true }),
  },
  {
    ...USUAL,
    name: 'two-regions',
    stormMs: 7000,
    nodes: [1, 1, 3],
    clients: 3,
    splitPermille: 400,
    leanPermille: 900,
    eventsMax: 20_000,
    faultRarities: [1],
    hasTwoRegions: true,
  },
];
const NO_DAMAGE = { damageEveryMs: 0, tableRotEveryMs: 0, strayWriteEveryMs: 0, diskLostEveryMs: 0 };
/** The longest interval that a node allows for this timeout, because heartbeats dominate a run with shards. */
const TIMING = { heartbeatMs: 45, electionTimeoutMs: 180 };
const DRIVER_COUNT = 2;
const HASTY_PERMILLE = 250;
const HASTY_ANSWER_MS = 60;
/** With these sizes tiny, a short run builds deep trees, cuts bitmaps into chunks, and gives a new search index a backlog. */
const TINY_COLLECTIONS = [
  'tree-node-bytes',
  'plain-bitmap-bytes',
  'bitmap-chunk-bytes',
  'unstaged-bitmap-bytes',
  'whole-old-bitmap-bytes',
  'staged-step-chunks',
  'search-backlog-keys',
  'search-backlog-first-rounds',
  'search-block-bytes',
];
const WITH_VECTORS = [VECTORS.name, DOCUMENTS.name, SEARCH.name];
const BACKUPS_PERMILLE = 150;
const HISTORY_PERMILLE = 150;
/** Few other worlds with followers have indexes. */
const FOLLOWED_SEARCH_PERMILLE = 200;
const EXPORTS_PERMILLE = 100;
const TARGET_PERMILLE = 100;
const REPAIRS_PERMILLE = 300;
const REPEATED_SCRIPTS_PERMILLE = 400;
const UPGRADE_PERMILLE = 100;
/** A switch takes seconds, so the storm is long and its clients are slow. */
const REGIONS_REQUEST_MS = 30;

export const AUDITED_PROFILES: readonly Profile[] = WEIGHTS.map((weights) => ({
  name: weights.name,
  stormMs: weights.stormMs,
  options: (general, random) => optionsOf(weights, general, random),
  // A scenario from before the oracle has no `audit`, and does not list its requests.
  start: (world) => startAudit(world, world.options.audit ?? auditOf(weights, world.random.fork('audit'))),
}));

/** Drivers and the proxy would go on with the successor, and the oracle follows each call in one cluster. */
function regionsOf(
  { clients, splitPermille, tellersPermille, eventsMax }: Weights,
  random: SimRandom,
): AuditOptions {
  return {
    clients,
    drivers: 0,
    isSplit: random.chance(splitPermille),
    requestMs: REGIONS_REQUEST_MS,
    tellersPermille,
    eventsMax,
    userPermille: random.pick([0, 600]),
    hasFollowers: true,
    secondRegion: random.pick([
      'planned-switch',
      'planned-switch',
      'disaster',
      'disaster',
      'lockout',
    ] as const),
  };
}

function auditOf(weights: Weights, random: SimRandom): AuditOptions {
  if (weights.hasTwoRegions) return regionsOf(weights, random);
  const rarity = weights.own || weights.subjects ? AIMED_RARITY : 1;
  const has = (name: string, permille: number): boolean =>
    random.fork(name).chance(Math.ceil(permille / rarity));
  const atMs = random.between(1, weights.stormMs / 4);
  const upgrade = { atMs, isHeld: atMs % 2 === 0 };
  const audit: AuditOptions = {
    clients: weights.clients,
    requestMs: random.fork('pace').pick(weights.requestsMs),
    eventsMax: weights.eventsMax,
    tellersPermille: weights.tellersPermille,
    isSplit: random.chance(weights.splitPermille),
    drivers: has('drivers', weights.driversPermille) ? DRIVER_COUNT : 0,
    userPermille: random.pick([0, 0, 300, 600]),
    hasProxy: has('proxy', weights.proxyPermille),
    hasBackups: has('backups', BACKUPS_PERMILLE),
    hasHistory: has('history', HISTORY_PERMILLE),
    hasRepairs: has('repairs', REPAIRS_PERMILLE),
    hasExports: has('exports', EXPORTS_PERMILLE),
    ...(has('target', TARGET_PERMILLE) && {
      streamTargets: [random.fork('sort of target').pick(TARGETS)],
    }),
    ...(weights.subjects ? { subjects: weights.subjects } : random.chance(UPGRADE_PERMILLE) && { upgrade }),
  };
  const hasCollections = random.fork('driver collections').chance(weights.driverCollectionsPermille);
  const hasScripts = audit.isSplit && random.fork('repeated scripts').chance(REPEATED_SCRIPTS_PERMILLE);
  return {
    ...audit,
    ...(hasCollections && { hasDriverCollections: true }),
    ...(hasScripts && { hasRepeatedScripts: true }),
    hasFollowers: has('followers', followersPermille(audit)),
    ...weights.own?.(random.fork('own')),
  };
}

function optionsOf(weights: Weights, general: WorldOptions, random: SimRandom): WorldOptions {
  const audit = auditOf(weights, random);
  const nodes = random.pick(weights.nodes);
  // The atlas damages a minority of all nodes. That is a minority of each shard only if it is one node.
  const mayDamage = nodes <= 4 && random.chance(300) && !weights.hasTwoRegions;
  const isHarsh = random.chance(weights.harshPermille);
  const isLean = random.chance(weights.leanPermille);
  const isHasty = !isHarsh && random.chance(HASTY_PERMILLE);
  const rarity = random.pick(weights.faultRarities);
  const { timing, tuning, surroundings } = isHarsh ? general : quietWorld(general);
  const faults = isHarsh
    ? general.faults
    : {
        ...thinned(general.faults, random, rarity),
        sickDiskEveryMs: 0,
        crashAtMarkPermille: 0,
      };
  const maybes = isHarsh
    ? general.maybes
    : {
        ...(isLean ? rarer(general.maybes) : general.maybes),
        'spurious-refusal': random.pick([0, 0, 10]),
        'unasked-transfer': random.pick([0, 0, 2]),
      };
  return {
    ...general,
    audit,
    nodes,
    spares: mayDamage || !audit.isSplit || nodes === 1 ? 0 : random.below(nodes > 4 ? 3 : 2),
    clients: 0,
    timing: isHarsh ? timing : TIMING,
    tuning: {
      ...(isLean ? leanTuning(tuning, random) : tuning),
      // A write that is given up early is still on its way when its connection goes on.
      ...(isHasty && { answerMs: HASTY_ANSWER_MS }),
      clockDriftPpmMax: general.tuning.clockDriftPpmMax,
    },
    surroundings: {
      ...surroundings,
      ownership: general.surroundings.ownership,
      // An archiver whose clock is far behind the nodes' prunes nothing.
      ...((audit.hasHistory || weights.hasTwoRegions) && !isHarsh && { wallClocks: 'together' }),
    },
    faults: {
      ...(random.chance(FAULTLESS_PERMILLE) ? NO_FAULTS : faults),
      aimEveryMs: rarity * random.pick([0, 800, 800, 1200]),
      outagePermille: isHarsh ? 1000 : 200,
      memberChangeEveryMs: 0,
      ...(isHasty && { slowDiskEveryMs: Math.ceil(1500 / nodes) }),
      ...(audit.upgrade && { upgradeEveryMs: random.between(500, 2000) }),
      ...(!mayDamage && NO_DAMAGE),
    },
    damage: 'recoverable',
    powerCutPermille: isHarsh ? general.powerCutPermille : 0,
    maybes: {
      ...maybes,
      'slow-coordinator': random.pick([0, 20, 80]),
      'unreached-shard': random.pick([0, 20, 100, 500]),
      'late-call': random.pick([0, 0, 10, 40]),
      'slow-sweep': random.pick([0, 1000]),
      'late-finish': random.pick([0, 500]),
      'prompt-forget': random.pick([0, 500]),
      'slow-scan': random.pick(weights.subjects?.includes('search') ? [0, 500, 800] : [0, 0, 500]),
      'lone-round': random.fork('lone rounds').pick([0, 500, 1000]),
      'forwarded-read': random.fork('forwarded reads').pick([0, 0, 500]),
      'early-piece-repeat': 100,
      'given-up-holder': 60,
      'relayed-in-pieces': random.fork('relayed pieces').pick([0, 0, 500]),
      'lost-coordinator': random.fork('lost coordinators').pick([0, 50, 300]),
    },
    tinySizes: [...new Set([...general.tinySizes, ...(random.chance(700) ? TINY_COLLECTIONS : [])])],
  };
}

function rarer(maybes: WorldOptions['maybes']): WorldOptions['maybes'] {
  return Object.fromEntries(
    Object.entries(maybes).map(([name, permille]) => [name, Math.ceil(permille / 20)]),
  );
}

export function startAudit(world: WorldState, options: AuditOptions): Actor {
  const workload = new AuditedWorkload(world, options);
  const { audit } = workload;
  const drivers = new Drivers(world, world.options.clients + options.clients + 1, options, (driver) => {
    const thinkMsMax = driver.random.pick([20, 100]);
    for (let count = driver.random.between(2, 6); count > 0; count--)
      driver.loop(thinkMsMax, (next) => (audit.isQuiet() ? next() : callThrough(driver, audit, next)));
    if (options.hasRepeatedScripts) startRepeatedScripts(driver, audit);
    if (!options.hasDriverCollections) return;
    startCollectionCallers(driver, audit);
    workload.messages.subscribeThrough(driver);
  });
  const cluster = options.isSplit
    ? [new ShardedCluster(world, audit.generator.keys, options.tellersPermille)]
    : [];
  const upgrade = options.upgrade ? [startUpgrade(world, audit.oracle, options.upgrade)] : [];
  const backups = options.hasBackups ? [new Backups(audit)] : [];
  // The searched clients scan and drop the bucket that these use.
  const writers = options.drivers > 0 && world.options.clients === 0 ? [new OnceWriters(world)] : [];
  const hasVectors = audit.generator.families.some((name) => WITH_VECTORS.includes(name));
  const indexes = hasVectors ? [new VectorIndexes(world)] : [];
  const history = options.hasHistory ? new ContinuousBackup(audit) : null;
  const copies = options.hasFollowers && !options.secondRegion ? [new PlainCopy(audit, history)] : [];
  const changes = options.hasFollowers ? new ChangeReader(audit, history) : null;
  const targets = options.secondRegion ? [] : (options.streamTargets ?? []);
  return allOf(world, [
    ...upgrade,
    drivers,
    ...writers,
    ...cluster,
    ...backups,
    ...(history ? [history] : []),
    ...copies,
    ...(changes ? [changes] : []),
    ...targets.map((sort) => new TargetStream(audit, history, sort)),
    ...(options.hasExports && !options.secondRegion ? [new Exporter(audit)] : []),
    ...(options.hasRepairs ? [startRepairs(audit)] : []),
    ...indexes,
    workload,
    ...indexes.map(({ pins }) => pins),
    // A promotion retires the cluster.
    ...(changes ? [new Standby(workload, history, changes)] : []),
  ]);
}
