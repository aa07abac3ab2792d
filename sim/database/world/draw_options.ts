/**
 * Draws the topology, tuning, faults and workload of a run. Each run switches whole classes of faults on or off, because
 * one fault can mask another (swarm testing, Groce et al., ISSTA 2012).
 */

import { SETTLING_MS } from '../../../src/kv/expiry/steady_time.ts';
import { TIME_MS_MAX } from '../../../src/kv/requests/request.ts';
import { DEFAULT_FLOW, type FlowLimits } from '../../../src/raft/flow.ts';
import type { SnapshotLimits } from '../../../src/replica/transfer/snapshots.ts';
import type { SimRandom } from '../../env/random.ts';
import { drawTinySizes } from '../../env/tiny_sizes.ts';
import { drawMix, sometimes } from '../../faults/mix.ts';
import { withLowDriftAndDelay, withoutRestarts } from './checks/kept_time.ts';
import type { Workload } from './clients/workload.ts';
import type { AtlasMode } from './faults/atlas.ts';
import { type FaultMix, followersPermille, type Surroundings, type WorldOptions } from './options.ts';

/** The rare code paths that a run may force to be taken often, by their name in `maybe`; see `src/base/rare.ts`. */
const MAYBES = [
  'slow-script',
  'unpredicted-read',
  'short-append',
  'equal-election-timeout',
  'low-probe',
  'read-by-lease',
  'needless-snapshot',
  'slow-install',
  'express-link',
] as const;

const SIX_NODES_PERMILLE = 20;
const MANY_BESIDE_RUNS_PERMILLE = 10;
const UNRECOVERABLE_PERMILLE = 60;
const MEMBER_CHANGES_PERMILLE = 250;
const KEPT_TIME_PERMILLE = 500;
/** TTLs must be long enough for an early expiry to be noticed. */
const KEPT_TTL_MS_MAX = 5000;
const CLOCKS_LEFT_ALONE = { driftEveryMs: 0, wallJumpEveryMs: 0, freezeEveryMs: 0, frozenLeaderEveryMs: 0 };

export function drawOptions(random: SimRandom): WorldOptions {
  const topology = random.fork('topology');
  const tuning = random.fork('tuning');
  const workload = random.fork('workload');
  const timing = random.fork('timing');
  const changes = drawRareCommandShares(random.fork('changes'));
  const drawn = drawSurroundings(random.fork('surroundings'));
  // Timely expiry can only be checked when the wall clocks agree.
  const isPunctual = changes.ttlPermille > 0 && drawn.wallClocks === 'together';
  const anyFaults = drawMix(random.fork('faults'));
  const keeping = random.fork('steady time');
  const keepsTime = changes.ttlPermille > 0 && !isPunctual && keeping.chance(KEPT_TIME_PERMILLE);
  const surroundings = keepsTime
    ? withLowDriftAndDelay(drawn)
    : isPunctual
      ? { ...drawn, clockDriftPpm: 0 }
      : drawn;
  const faults = keepsTime
    ? { ...withoutRestarts(anyFaults), wallJumpEveryMs: keeping.between(300, 3000) }
    : isPunctual
      ? { ...anyFaults, ...CLOCKS_LEFT_ALONE }
      : anyFaults;
  const heartbeatMs = timing.pick([50, 50, 100, 150]);
  const damage = random.fork('damage').chance(UNRECOVERABLE_PERMILLE) ? 'unrecoverable' : 'recoverable';
  const members = random.fork('members');
  const { spares, ...memberFaults } = keepsTime ? { spares: 0 } : drawMemberChanges(members, damage);
  const nodes = topology.pick([3, 3, 3, 3, 3, 3, 5, 5, 1, 2, 4, 7]);
  return {
    nodes: random.fork('six nodes').chance(SIX_NODES_PERMILLE) ? 6 : nodes,
    spares,
    clients: topology.between(2, 7),
    ...drawAudit(random.fork('audit')),
    timing: { heartbeatMs, electionTimeoutMs: heartbeatMs * timing.between(6, 12) },
    tuning: {
      segmentBytes: 1 << tuning.between(12, 18),
      cacheBytes: 1 << tuning.between(10, 18),
      memtableBytes: 1 << tuning.between(11, 16),
      blockBytes: 1 << tuning.between(7, 12),
      largeValueBytes: random.fork('large values').pick([33, 200, 8192]),
      mergeAtTables: tuning.between(2, 6),
      immutableMemtablesMax: tuning.pick([1, 2, 4]),
      stepBytes: 1 << tuning.between(8, 14),
      scrubBytesPerSecond: random.fork('scrub').pick([0, 0, 3000, 100_000]),
      noLeaderMs: tuning.pick([100, 1000, 3000]),
      answerMs: tuning.pick([500, 3000, 10_000]),
      flow: drawFlow(random.fork('flow')),
      snapshots: drawSnapshots(random.fork('snapshots')),
      clockDriftPpmMax: drawDriftBound(random.fork('leases'), surroundings, faults),
      clockSettlingMs: keepsTime ? 0 : keeping.pick([isPunctual ? SETTLING_MS : 0, SETTLING_MS]),
    },
    surroundings,
    faults: { ...faults, ...memberFaults },
    workload: {
      buckets: workload.between(1, 3),
      keysPerBucket: workload.pick([1, 3, 10, 40]),
      hotPermille: workload.pick([0, 0, 300, 800]),
      setPermille: workload.between(250, 600),
      deletePermille: workload.pick([0, 50, 100, 150, 400]),
      existsPermille: workload.between(0, 100),
      ...changes,
      ...(keepsTime ? { ttlMsMax: KEPT_TTL_MS_MAX } : {}),
      jsonPermille: workload.chance(250) ? workload.between(100, 600) : 0,
      ...drawValueBytes(workload),
      pipelineMax: workload.pick([1, 4, 12]),
      pipelinePermille: workload.pick([0, 200, 700]),
      thinkMsMax: workload.pick([5, 20, 100, 400]),
      burstMsMax: workload.pick([200, 1000, 4000]),
      silenceMsMax: workload.pick([0, 1000, 4000, 8000]),
      patienceMs: workload.pick([1000, 5000, 15_000]),
      respPermille: workload.pick([0, 300, 1000]),
      reconnectMsMax: workload.pick([5, 50, 200]),
      sessionPermille: sometimes(random.fork('sessions'), 300, 200, 1000),
      sessionIdleMs: random.fork('session idle').pick([1000, 4000, TIME_MS_MAX]),
    },
    damage,
    powerCutPermille: sometimes(random.fork('power cut'), 300, 100, 600),
    maybes: drawMaybes(random.fork('maybes')),
    tinySizes: drawTinySizes(random.fork('tiny sizes')),
  };
}

/** The searched clients cost much time, and a storm is long, so the audited ones beside them are slow. */
function drawAudit(random: SimRandom): Pick<WorldOptions, 'audit'> {
  const clients = random.pick([0, 0, 0, 1, 2, 3]);
  const audit = {
    clients,
    drivers: random.pick([0, 0, 1]),
    isSplit: false,
    requestMs: 40,
    userPermille: random.pick([0, 500]),
    hasProxy: random.fork('proxy').chance(300),
    hasHistory: random.fork('history').chance(150),
  };
  const hasFollowers = random.fork('followers').chance(followersPermille(audit));
  return clients === 0 ? {} : { audit: { ...audit, hasFollowers } };
}

/** Membership is fixed when any node may be damaged, because a change could leave only damaged nodes. */
function drawMemberChanges(
  random: SimRandom,
  damage: AtlasMode,
): { readonly spares: number } & Partial<FaultMix> {
  if (damage === 'unrecoverable' || !random.chance(MEMBER_CHANGES_PERMILLE)) return { spares: 0 };
  return {
    spares: random.pick([1, 2, 2, 3]),
    memberChangeEveryMs: random.between(500, 4000),
    // Lost disks give the operator nodes to replace.
    ...(random.chance(400) ? { diskLostEveryMs: random.between(2000, 6000) } : {}),
  };
}

/** Draws the shares of the rarer commands. Their sum leaves room for plain reads. */
function drawRareCommandShares(
  random: SimRandom,
): Pick<
  Workload,
  | 'casPermille'
  | 'getsetPermille'
  | 'appendPermille'
  | 'manyPermille'
  | 'transactionPermille'
  | 'scanPermille'
  | 'dropPermille'
  | 'ttlPermille'
  | 'ttlMsMax'
  | 'incrementPermille'
  | 'readRunPermille'
> {
  const expiry = random.fork('expiry');
  const runs = random.fork('read runs');
  const readRunPermille = sometimes(runs, 250, 100, 800);
  const drawnTtlPermille = sometimes(expiry, 300, 50, 600);
  // Give read pipelines many expiring values: a read of an expired value may wait while the next read does not.
  const ttlPermille = readRunPermille > 0 && runs.chance(500) ? 500 : drawnTtlPermille;
  const drawn = {
    readRunPermille,
    ttlPermille,
    ttlMsMax: expiry.pick([20, 500, 5000]),
    dropPermille: sometimes(random.fork('drop'), 200, 2, 20),
    casPermille: sometimes(random, 300, 10, 80),
    getsetPermille: sometimes(random, 250, 5, 50),
    appendPermille: ttlPermille > 0 ? 0 : sometimes(random, 250, 5, 40),
    manyPermille: sometimes(random, 200, 10, 60),
    incrementPermille: sometimes(random, 300, 10, 80),
    transactionPermille: sometimes(random, 250, 10, 80),
    scanPermille: sometimes(random, 200, 3, 30),
  };
  // Read pipelines need multi-key reads, because reordering is visible only if one read covers several keys.
  return readRunPermille > 0 && drawn.manyPermille === 0
    ? { ...drawn, manyPermille: MANY_BESIDE_RUNS_PERMILLE }
    : drawn;
}

/** Draws the drift bound that nodes may assume. Always null if a fault could make a clock exceed it. */
function drawDriftBound(random: SimRandom, { clockDriftPpm }: Surroundings, faults: FaultMix): number | null {
  if (faults.driftEveryMs + faults.freezeEveryMs + faults.frozenLeaderEveryMs > 0) return null;
  return random.chance(750) ? clockDriftPpm : null;
}

/** Log tails are short, so that a node needs a snapshot after a brief absence. */
function drawSnapshots(random: SimRandom): SnapshotLimits {
  const log = random.fork('bytes of the log');
  return {
    ...(log.chance(400) ? { logBytesMax: log.pick([500, 5000, 50_000]) } : {}),
    logTailEntries: random.pick([null, 0, 0, 3, 20, 200]),
    chunkBytes: random.pick([1, 200, 4000]),
    bytesPerSecondMax: random.pick([100_000, 10_000_000]),
  };
}

/** Some runs allow only one entry in flight and refuse a second writer. */
function drawFlow(random: SimRandom): FlowLimits {
  if (random.chance(500)) return DEFAULT_FLOW;
  const entries = random.fork('entries');
  return {
    ...DEFAULT_FLOW,
    ...(entries.chance(300) ? { appendEntriesMax: entries.pick([1, 3, 20]) } : {}),
    ...(entries.chance(300) ? { appendsPerTurnMax: entries.pick([2, 64]) } : {}),
    appendBytesMax: random.pick([1, 100, 4000]),
    inFlightMax: random.pick([1, 2, 64]),
    inFlightBytesMax: random.pick([1, 1000, 100_000]),
    uncommittedBytesMax: random.pick([1, 1000, 100_000]),
  };
}

/** When all records have one size, stale bytes of an old record can look like the next record. */
function drawValueBytes(random: SimRandom): { valueBytesMin: number; valueBytesMax: number } {
  const valueBytesMax = random.pick([16, 300, 3000]);
  return { valueBytesMin: random.chance(250) ? valueBytesMax : 0, valueBytesMax };
}

function drawSurroundings(random: SimRandom): Surroundings {
  return {
    networkDelayMsMax: random.pick([1, 5, 30]),
    longTailPermille: sometimes(random, 300, 1, 30),
    bitFlipPerMillion: sometimes(random, 150, 20, 500),
    fragmentPermille: random.pick([0, 50, 50, 300]),
    syncMsMax: random.pick([1, 3, 20]),
    slowSyncPermille: sometimes(random, 300, 1, 50),
    clockDriftPpm: random.pick([0, 100, 20_000]),
    wallClocks: random.fork('wall').pick(['together', 'apart']),
    ownership: random.chance(300) ? 'watched' : 'trusted',
  };
}

function drawMaybes(random: SimRandom): Record<string, number> {
  const maybes: Record<string, number> = {};
  for (const name of MAYBES) if (random.chance(500)) maybes[name] = random.between(50, 950);
  if (random.fork('slices').chance(500)) maybes['short-slice'] = random.fork('slice').between(50, 950);
  // Keep this rate low: each refusal forces a retry, and retries would crowd out other behaviour.
  if (random.chance(300)) maybes['spurious-refusal'] = random.between(10, 200);
  // Keep this rate low: each leadership transfer makes writers wait for an election.
  if (random.chance(300)) maybes['unasked-transfer'] = random.between(2, 40);
  return maybes;
}
