/**
 * The playground's world. The network is slow, so that messages can be watched, and memtables are tiny, so that tables
 * appear within seconds. Changing anything here changes what saved links show.
 */
import {
  NO_FAULTS,
  PLAIN_SURROUNDINGS,
  PLAIN_TUNING,
  PLAIN_WORKLOAD,
  type WorldOptions,
} from '../database/world/options.ts';
import { FOUNDERS, NODES_MAX } from './limits.ts';

export const LATENCY_US = { min: 22_000, max: 26_000 };
export const SYNC_US = { min: 3000, max: 6000 };
/** The clients that keep the cluster busy are 1 and 2. */
export const VISITOR = 3;

export const WORLD_OPTIONS: WorldOptions = {
  nodes: FOUNDERS,
  spares: NODES_MAX - FOUNDERS,
  clients: 0,
  profileClients: VISITOR,
  timing: { heartbeatMs: 100, electionTimeoutMs: 400 },
  tuning: {
    ...PLAIN_TUNING,
    segmentBytes: 1 << 14,
    memtableBytes: 256,
    blockBytes: 256,
    scrubBytesPerSecond: 400,
    snapshots: { ...PLAIN_TUNING.snapshots, logTailEntries: null },
    noLeaderMs: 1000,
    answerMs: 1500,
    digestWindowEntries: 64,
  },
  surroundings: {
    ...PLAIN_SURROUNDINGS,
    networkDelayMsMax: LATENCY_US.max / 1000,
    syncMsMax: SYNC_US.max / 1000,
    wallClocks: 'together',
  },
  faults: NO_FAULTS,
  workload: PLAIN_WORKLOAD,
  // The visitor may damage any node.
  damage: 'unrecoverable',
  powerCutPermille: 0,
  maybes: {},
  // The scrubber does not rest between passes, so it soon finds a flipped bit.
  tinySizes: ['scrub-pass-ms'],
};
