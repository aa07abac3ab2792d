/** The options of a world, and their fault-free default values. `draw_options.ts` draws the options from a seed. */

import { SETTLING_MS } from '../../../src/kv/expiry/steady_time.ts';
import { TIME_MS_MAX } from '../../../src/kv/requests/request.ts';
import type { RaftTiming } from '../../../src/raft/core.ts';
import { DEFAULT_FLOW, type FlowLimits } from '../../../src/raft/flow.ts';
import { DEFAULT_SNAPSHOT_LIMITS, type SnapshotLimits } from '../../../src/replica/transfer/snapshots.ts';
import { type FaultMix, NO_FAULTS } from '../../faults/mix.ts';
import type { Workload } from './clients/workload.ts';
import type { AtlasMode } from './faults/atlas.ts';

export { type FaultMix, NO_FAULTS };

/** Plain data, so that a scenario can hold it. */
export interface WorldOptions {
  /** The name of the world's profile. Absent in the general world. */
  readonly profile?: string;
  /** The number of founding members. */
  readonly nodes: number;
  /** Machines that an operator may add to the group. */
  readonly spares: number;
  readonly clients: number;
  /** The number of further clients that a report draws. */
  readonly profileClients?: number;
  /** The clients whose answers the oracle checks. */
  readonly audit?: AuditOptions;
  readonly timing: RaftTiming;
  readonly tuning: Tuning;
  readonly surroundings: Surroundings;
  readonly faults: FaultMix;
  readonly workload: Workload;
  /** Says whether damage is confined to a minority. If not, the cluster may never recover. */
  readonly damage: AtlasMode;
  /** The chance of a power-cut check after a node votes, wins an election or starts. */
  readonly powerCutPermille: number;
  /** The chance, in thousandths, of each rare path; see `src/base/rare.ts`. */
  readonly maybes: Readonly<Record<string, number>>;
  /** Names of the sizes that are tiny, see `src/base/sizes.ts`. */
  readonly tinySizes: readonly string[];
}

export interface AuditOptions {
  readonly clients: number;
  readonly drivers: number;
  /** An operator splits and moves shards. */
  readonly isSplit: boolean;
  /** A client sends at most one request in this time, on average. Default: 4. */
  readonly requestMs?: number;
  /** The storm ends early once it has had so many events. Many short runs find more than one that is very busy. */
  readonly eventsMax?: number;
  /** The chance that tellers (`shards/tellers.ts`) follow a storm with shards. Default: 500. */
  readonly tellersPermille?: number;
  /** The share of clients that are users with limited rights. */
  readonly userPermille?: number;
  /** Some clients and subscribers connect to a proxy. */
  readonly hasProxy?: boolean;
  /** The drivers also use collections, wait for elements and subscribe. */
  readonly hasDriverCollections?: boolean;
  /** The drivers also send scripts whose repeats meet them. */
  readonly hasRepeatedScripts?: boolean;
  readonly hasBackups?: boolean;
  /** A continuous backup runs, and its moments are restored. */
  readonly hasHistory?: boolean;
  /** Machines outside the cluster follow it, or its history if there is one. */
  readonly hasFollowers?: boolean;
  /** Their standby is in a second region, has a user of its own, and meets this event. */
  readonly secondRegion?: 'planned-switch' | 'disaster' | 'lockout';
  /** A change stream writes to a target of each of these sorts. Worlds with a second region ignore them. */
  readonly streamTargets?: readonly TargetSort[];
  /** An operator exports the databases again and again. */
  readonly hasExports?: boolean;
  readonly hasRepairs?: boolean;
  /** See `GeneratorOptions`. */
  readonly subjects?: readonly string[];
  readonly upgrade?: UpgradeOptions;
}

export type TargetSort = 'redis' | 'kafka' | 'file';

/** Whether the standby takes the cluster's place, beginning in the storm. */
export function hasSwitch(audit: AuditOptions | undefined): boolean {
  return audit?.secondRegion === 'planned-switch' || audit?.secondRegion === 'disaster';
}

/** Worlds with a history have followers more often, since they offer both sources. */
export function followersPermille({ hasHistory }: AuditOptions): number {
  return hasHistory ? 300 : 40;
}

export interface UpgradeOptions {
  /** A node that starts after this time is upgraded. */
  readonly atMs: number;
  /** The upgrade is held until the calm, and every third start goes back. */
  readonly isHeld?: boolean;
}

export interface Tuning {
  readonly segmentBytes: number;
  readonly cacheBytes: number;
  readonly memtableBytes: number;
  readonly blockBytes: number;
  readonly mergeAtTables: number;
  readonly immutableMemtablesMax: number;
  readonly stepBytes: number;
  readonly scrubBytesPerSecond: number;
  /** See `RouterTimeouts`. */
  readonly noLeaderMs: number;
  readonly answerMs: number;
  readonly flow: FlowLimits;
  readonly snapshots: SnapshotLimits;
  /** The clock drift that nodes may assume. Null disables leases. */
  readonly clockDriftPpmMax: number | null;
  /** See `NodeOptions`. */
  readonly clockSettlingMs: number;
  /** Default: that of production. */
  readonly largeValueBytes?: number;
  /** Default: that of production. */
  readonly residentBytes?: number;
  /** Default: levelled. */
  readonly compaction?: 'levelled' | 'size-tiered';
  /** Replicas compare their digests after this many entries. Default: 8. */
  readonly digestWindowEntries?: number;
}

/** The constant properties of the machines and the network. */
export interface Surroundings {
  readonly networkDelayMsMax: number;
  readonly longTailPermille: number;
  /** The share of packets between nodes that get a bit flipped. */
  readonly bitFlipPerMillion: number;
  readonly fragmentPermille: number;
  readonly syncMsMax: number;
  /** The share of syncs that take up to half a second. */
  readonly slowSyncPermille: number;
  readonly clockDriftPpm: number;
  /** Says whether the nodes' wall clocks agree, apart from drift. */
  readonly wallClocks: 'together' | 'apart';
  /** `watched` detects buffer misuse: file views are overwritten after their event, and sent buffers must not change. */
  readonly ownership: 'watched' | 'trusted';
}

/** The baseline tuning, with nothing unusual. The shrinker moves a failing run's options towards it. */
export const PLAIN_TUNING: Tuning = {
  segmentBytes: 1 << 18,
  cacheBytes: 1 << 18,
  memtableBytes: 1 << 16,
  blockBytes: 1 << 12,
  mergeAtTables: 4,
  immutableMemtablesMax: 2,
  stepBytes: 1 << 14,
  scrubBytesPerSecond: 0,
  noLeaderMs: 3000,
  answerMs: 10_000,
  flow: DEFAULT_FLOW,
  snapshots: DEFAULT_SNAPSHOT_LIMITS,
  clockDriftPpmMax: null,
  clockSettlingMs: SETTLING_MS,
};

export const PLAIN_SURROUNDINGS: Surroundings = {
  networkDelayMsMax: 1,
  longTailPermille: 0,
  bitFlipPerMillion: 0,
  fragmentPermille: 0,
  syncMsMax: 1,
  slowSyncPermille: 0,
  clockDriftPpm: 0,
  wallClocks: 'apart',
  ownership: 'trusted',
};

export const PLAIN_WORKLOAD: Workload = {
  buckets: 1,
  keysPerBucket: 1,
  hotPermille: 0,
  setPermille: 500,
  deletePermille: 0,
  existsPermille: 0,
  casPermille: 0,
  getsetPermille: 0,
  appendPermille: 0,
  manyPermille: 0,
  transactionPermille: 0,
  scanPermille: 0,
  dropPermille: 0,
  ttlPermille: 0,
  ttlMsMax: 1000,
  incrementPermille: 0,
  jsonPermille: 0,
  valueBytesMin: 0,
  valueBytesMax: 16,
  pipelineMax: 1,
  pipelinePermille: 0,
  readRunPermille: 0,
  thinkMsMax: 100,
  burstMsMax: 1000,
  silenceMsMax: 0,
  patienceMs: 5000,
  reconnectMsMax: 200,
  sessionPermille: 0,
  sessionIdleMs: TIME_MS_MAX,
  respPermille: 0,
};

/** Fills in plain values for options that a scenario's file leaves out. */
export function completeOptions(options: WorldOptions): WorldOptions {
  return {
    ...options,
    tuning: { ...PLAIN_TUNING, ...options.tuning },
    surroundings: { ...PLAIN_SURROUNDINGS, ...options.surroundings },
    faults: { ...NO_FAULTS, ...options.faults },
    workload: { ...PLAIN_WORKLOAD, ...options.workload },
    damage: options.damage ?? 'recoverable',
    spares: options.spares ?? 0,
    powerCutPermille: options.powerCutPermille ?? 0,
    maybes: options.maybes ?? {},
    tinySizes: options.tinySizes ?? [],
  };
}
