/** The world of a short scenario, and the named settings that change it. */

import { sizeNames } from '../../../../src/base/sizes.ts';
import { DEFAULT_SCRIPT_LIMITS } from '../../../../src/kv/transactions/script_limits.ts';
import { DEFAULT_LIMITS } from '../../../../src/protocol/command.ts';
import type { ProxyOptions } from '../../../../src/proxy/proxy_options.ts';
import { DEFAULT_FLOW } from '../../../../src/raft/flow.ts';
import { DEFAULT_SNAPSHOT_LIMITS } from '../../../../src/replica/transfer/snapshots.ts';
import { MEMORY_BYTES } from '../../../../src/server/options/memory_plan.ts';
import type { NodeOptions } from '../../../../src/server/options/node_options.ts';
import type { NetworkFaults } from '../../../env/network/faults.ts';
import type { Audited } from '../../world/audit/audited.ts';
import { Backups } from '../../world/audit/backups.ts';
import { startRepairs } from '../../world/audit/repairs.ts';
import { VectorIndexes } from '../../world/audit/vector_indexes.ts';
import { Drivers } from '../../world/drivers/drivers.ts';
import { PORT } from '../../world/members.ts';
import {
  NO_FAULTS,
  PLAIN_SURROUNDINGS,
  PLAIN_TUNING,
  PLAIN_WORKLOAD,
  type Surroundings,
  type Tuning,
  type WorldOptions,
} from '../../world/options.ts';
import type { Actor } from '../../world/profiles/profile.ts';
import type { Setup } from '../short_scenario.ts';

export const PORTS = {
  node: PORT,
  proxy: PORT,
  driver: PORT,
  cluster: PORT + 1,
  sentinel: PORT + 2,
} as const;

/** Just above the limit of a member, so that a value at its own limit is cheap to send. */
export const VALUE_BYTES = 1025 * 1024;

interface Setting {
  readonly tuning?: Partial<Tuning>;
  readonly surroundings?: Partial<Surroundings>;
  readonly network?: Partial<NetworkFaults>;
  readonly node?: (id: number) => Partial<NodeOptions>;
  readonly proxy?: Partial<ProxyOptions>;
  /** Works beside the steps. */
  readonly actor?: (audited: Audited) => Actor;
  /** It makes requests fail even without a fault. */
  readonly disturbs?: true;
  /** It multiplies the time of a run. */
  readonly isDear?: true;
}

const LIMITS = { ...DEFAULT_LIMITS, valueBytes: VALUE_BYTES };
const SMALL_MEMORY_BYTES = 20 * 1024;
export const SMALL_RESERVE_BYTES = 64 * 1024;
const SHORT_LOG = { ...DEFAULT_SNAPSHOT_LIMITS, logTailEntries: 0, chunkBytes: 300 };

export const SETTINGS: Readonly<Record<string, Setting>> = {
  'small-files': {
    tuning: {
      segmentBytes: 4096,
      cacheBytes: 1024,
      memtableBytes: 2048,
      blockBytes: 128,
      mergeAtTables: 2,
      stepBytes: 512,
      largeValueBytes: 200,
    },
  },
  'short-log': { tuning: { snapshots: SHORT_LOG } },
  'bounded-log': {
    tuning: {
      snapshots: { ...SHORT_LOG, logTailEntries: null, logBytesMax: 500, bytesPerSecondMax: 50_000 },
    },
  },
  'capped-log': {
    tuning: { segmentBytes: 4096, snapshots: { ...DEFAULT_SNAPSHOT_LIMITS, logBytesMax: 8192 } },
  },
  /** The reserve, the log and the tables have the proportions of a real node's, so deletions must get through a full disk. */
  'small-disk': {
    tuning: {
      segmentBytes: 4096,
      memtableBytes: 4096,
      snapshots: { ...DEFAULT_SNAPSHOT_LIMITS, logBytesMax: SMALL_RESERVE_BYTES / 2 },
    },
    node: () => ({ diskReserveBytes: SMALL_RESERVE_BYTES }),
  },
  'no-resident-set': { tuning: { residentBytes: 0 } },
  scrubbing: { tuning: { scrubBytesPerSecond: 100_000 } },
  leases: { tuning: { clockDriftPpmMax: 0, clockSettlingMs: 0 } },
  'narrow-flow': {
    tuning: { flow: { ...DEFAULT_FLOW, appendBytesMax: 1, inFlightMax: 1, uncommittedBytesMax: 200 } },
    disturbs: true,
  },
  'one-entry-in-flight': { tuning: { flow: { ...DEFAULT_FLOW, appendBytesMax: 1, inFlightMax: 1 } } },
  hasty: { tuning: { answerMs: 60, noLeaderMs: 100 }, proxy: { timeoutMs: 300 }, disturbs: true },
  'small-proxy': { proxy: { memoryBytes: SMALL_MEMORY_BYTES, connectionsMax: 3 }, disturbs: true },
  'small-memory': { actor: limitClientMemory, disturbs: true },
  'small-segments': { tuning: { segmentBytes: 4096 } },
  fragments: { surroundings: { fragmentPermille: 500, ownership: 'watched' } },
  'flipped-bits': { surroundings: { bitFlipPerMillion: 10_000 }, disturbs: true },
  /** Packets that have waited arrive in one read, as TCP's do. */
  'merged-packets': { network: { mergePermille: 900 } },
  'narrow-window': { network: { windowBytes: 512, highWaterBytes: 64 } },
  zones: { node: (id) => ({ zone: `zone${id % 3}` }) },
  secret: { node: () => ({ security: { clusterSecret: { secret: 'shared', stage: 'require' } } }) },
  /** Each vote, election and start is followed by a look at what a power cut would leave. */
  'power-cuts': { isDear: true },
  /** After the last step all machines lose power, and all keys are read again. */
  blackout: {},
  /** Of three or more founders, the last has yet to start for the first time. */
  'late-founder': {},
  /** The upgrade from `Setup.revision` is held. */
  held: {},
  /** A feed and a scan go on after each pipeline. */
  followers: {},
  backups: { actor: (audited) => new Backups(audited), isDear: true },
  repairs: { actor: startRepairs, isDear: true },
  'vector-workers': { actor: ({ world }) => new VectorIndexes(world), isDear: true },
  locks: {
    actor: ({ world }) => new Drivers(world, 1, { clients: 0, drivers: 2, isSplit: false }, () => {}),
    isDear: true,
  },
};

/** Small buffers, because allocating them dominates a short run. */
const TUNING = {
  ...PLAIN_TUNING,
  segmentBytes: 1 << 15,
  cacheBytes: 1 << 15,
  memtableBytes: 1 << 15,
  noLeaderMs: 1000,
  answerMs: 3000,
};

/** No option lets clients have less than 96 MiB, which a short run could not fill. */
function limitClientMemory({ world }: Audited): Actor {
  let bytesMax = SMALL_MEMORY_BYTES;
  world.lifecycle.hooks.onOpen = (_machine, node) => {
    Object.defineProperty(node.internals.clients.memory, 'bytesMax', { get: () => bytesMax });
  };
  return {
    onCalm: () => {
      bytesMax = MEMORY_BYTES;
    },
  };
}

/** The rare paths that delay nothing and fail nothing, and the others. */
export const HARMLESS_MAYBES = [
  'short-slice',
  'short-piece',
  'short-append',
  'unpredicted-read',
  'express-link',
  'prompt-forget',
  'slow-script',
  'low-probe',
  'lone-round',
  'relayed-in-pieces',
  'forwarded-read',
  'early-piece-repeat',
];
export const DISTURBING_MAYBES = [
  'late-call',
  'late-finish',
  'lost-coordinator',
  'needless-snapshot',
  'slow-coordinator',
  'slow-install',
  'slow-scan',
  'slow-sweep',
  'spurious-refusal',
  'unreached-shard',
];

/** This one is harmless only while it is rare, so no setup draws it. */
export const MAYBES = [...HARMLESS_MAYBES, ...DISTURBING_MAYBES, 'given-up-holder'];

export function hasSetting({ settings = [] }: Setup, name: string): boolean {
  return settings.includes(name);
}

export function settingsOf({ settings = [] }: Setup): Setting[] {
  return settings.map((name) => SETTINGS[name]);
}

export function worldOptionsOf(setup: Setup): WorldOptions {
  const { nodes, spares = 0, splits, revision, tiny = [], maybes = {} } = setup;
  const settings = settingsOf(setup);
  const isHeld = hasSetting(setup, 'held');
  return {
    nodes,
    spares,
    clients: 0,
    audit: {
      clients: 0,
      drivers: 0,
      isSplit: splits !== undefined,
      ...(revision !== undefined && { upgrade: { atMs: 1, isHeld } }),
    },
    timing: { heartbeatMs: 70, electionTimeoutMs: 280 },
    tuning: Object.assign({ ...TUNING }, ...settings.map(({ tuning }) => tuning)),
    surroundings: Object.assign(
      { ...PLAIN_SURROUNDINGS, wallClocks: 'together' },
      ...settings.map(({ surroundings }) => surroundings),
    ),
    faults: NO_FAULTS,
    workload: PLAIN_WORKLOAD,
    damage: 'recoverable',
    powerCutPermille: hasSetting(setup, 'power-cuts') ? 1000 : 0,
    maybes,
    tinySizes:
      tiny.length === 0 ? [] : sizeNames().filter((name) => tiny.some((start) => name.startsWith(start))),
  };
}

export function nodeOptionsOf(setup: Setup, id: number): Partial<NodeOptions> {
  const usage = {
    id,
    os: 'simulated',
    memoryBytes: 1536 * 1024,
    peakBytes: 1,
    machineBytes: 2 ** 30,
    userSeconds: 2,
    systemSeconds: 1,
  };
  const usual: Partial<NodeOptions> = {
    clusterPort: PORTS.cluster,
    sentinelPort: PORTS.sentinel,
    limits: LIMITS,
    // A talk lowers them for a while.
    scriptLimits: { ...DEFAULT_SCRIPT_LIMITS },
    version: '1.2.3',
    logging: { level: 'info' },
    vectors: { indexedFrom: 3, checkpointChanges: 8 },
    processUsage: () => usage,
  };
  return Object.assign(usual, ...settingsOf(setup).map(({ node }) => node?.(id)));
}

export function proxyOptionsOf(setup: Setup): Partial<ProxyOptions> {
  return Object.assign({ timeoutMs: 10_000, limits: LIMITS }, ...settingsOf(setup).map(({ proxy }) => proxy));
}
