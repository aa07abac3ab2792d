/**
 * The classes of faults and their rates. Each seed switches whole classes on or off, because one fault can mask another (swarm
 * testing, Groce et al., ISSTA 2012). A lab takes the classes that know nothing of Raft.
 */
import type { SimRandom } from '../env/random.ts';

/** The mean time between faults of each class, in simulated milliseconds. 0 disables a class. */
export interface FaultMix {
  readonly crashEveryMs: number;
  /** A node crashes several times in a row, each time soon after it is back. */
  readonly restartStormEveryMs: number;
  /** All nodes crash at once. */
  readonly blackoutEveryMs: number;
  readonly crashInsideEveryMs: number;
  /** The nodes restart gracefully, one after another. */
  readonly upgradeEveryMs: number;
  readonly pauseEveryMs: number;
  readonly slowCpuEveryMs: number;
  readonly partitionEveryMs: number;
  readonly oneWayEveryMs: number;
  /** Links between single pairs of nodes are cut. */
  readonly partialEveryMs: number;
  readonly flappingEveryMs: number;
  readonly resetEveryMs: number;
  readonly slowNetworkEveryMs: number;
  readonly slowDiskEveryMs: number;
  /** One disk hangs or crawls, or all crawl. The calm then ends with the episodes of `sick_disks.ts`. */
  readonly sickDiskEveryMs: number;
  readonly driftEveryMs: number;
  readonly wallJumpEveryMs: number;
  readonly freezeEveryMs: number;
  /** The leader is isolated and its clock stops, so it cannot notice that it was replaced. */
  readonly frozenLeaderEveryMs: number;
  readonly commandEveryMs: number;
  /** An operator adds a spare to the group, or removes a member. */
  readonly memberChangeEveryMs: number;
  /** A read or a write of a disk fails, once. */
  readonly diskErrorEveryMs: number;
  readonly diskFullEveryMs: number;
  /** A sync fails and its data is never written, even if later syncs succeed. */
  readonly failedSyncEveryMs: number;
  /** This fault and the next three damage durable data, on nodes that the atlas allows. */
  readonly damageEveryMs: number;
  /** Damages only tables, which a node repairs by itself. */
  readonly tableRotEveryMs: number;
  readonly strayWriteEveryMs: number;
  readonly diskLostEveryMs: number;
  /** The share of elections after which some node crashes briefly. */
  readonly crashAtElectionPermille: number;
  /** The share of votes after which the voter crashes before its sync and restarts at once. */
  readonly crashAtVotePermille: number;
  /** The share of new leaders that crash before replicating much, and return about an election later. */
  readonly crashNewLeaderPermille: number;
  /** The chance that a node crashes just after reaching a coverage mark. */
  readonly crashAtMarkPermille: number;
  /** The share of new leaders that are isolated with a minority, while the previous group is reconnected. */
  readonly carouselPermille: number;
  /** The share of starts that crash during recovery. */
  readonly crashAtBootPermille: number;
  /** A fault waits for a node to reach one coverage mark, and hits it there: between two steps of a protocol. */
  readonly aimEveryMs?: number;
  /** Outages last this share of their usual time, for worlds with short timeouts. Default: 1000. */
  readonly outagePermille?: number;
}

export const NO_FAULTS: FaultMix = {
  crashEveryMs: 0,
  restartStormEveryMs: 0,
  blackoutEveryMs: 0,
  crashInsideEveryMs: 0,
  upgradeEveryMs: 0,
  pauseEveryMs: 0,
  slowCpuEveryMs: 0,
  partitionEveryMs: 0,
  oneWayEveryMs: 0,
  partialEveryMs: 0,
  flappingEveryMs: 0,
  resetEveryMs: 0,
  slowNetworkEveryMs: 0,
  slowDiskEveryMs: 0,
  sickDiskEveryMs: 0,
  driftEveryMs: 0,
  wallJumpEveryMs: 0,
  freezeEveryMs: 0,
  frozenLeaderEveryMs: 0,
  commandEveryMs: 0,
  memberChangeEveryMs: 0,
  diskErrorEveryMs: 0,
  diskFullEveryMs: 0,
  failedSyncEveryMs: 0,
  damageEveryMs: 0,
  tableRotEveryMs: 0,
  strayWriteEveryMs: 0,
  diskLostEveryMs: 0,
  crashAtElectionPermille: 0,
  crashAtVotePermille: 0,
  crashNewLeaderPermille: 0,
  crashAtMarkPermille: 0,
  carouselPermille: 0,
  crashAtBootPermille: 0,
};

export function drawMix(random: SimRandom): FaultMix {
  return {
    ...NO_FAULTS,
    crashEveryMs: sometimes(random, 600, 800, 6000),
    restartStormEveryMs: sometimes(random, 150, 3000, 10_000),
    blackoutEveryMs: sometimes(random, 250, 4000, 15_000),
    crashInsideEveryMs: sometimes(random, 300, 500, 5000),
    upgradeEveryMs: sometimes(random, 150, 3000, 10_000),
    pauseEveryMs: sometimes(random, 300, 1000, 8000),
    slowCpuEveryMs: sometimes(random, 150, 1000, 8000),
    partitionEveryMs: sometimes(random, 500, 1000, 6000),
    oneWayEveryMs: sometimes(random, 300, 1000, 6000),
    partialEveryMs: sometimes(random, 250, 1000, 6000),
    flappingEveryMs: sometimes(random, 150, 2000, 8000),
    resetEveryMs: sometimes(random, 300, 200, 3000),
    slowNetworkEveryMs: sometimes(random, 200, 2000, 8000),
    slowDiskEveryMs: sometimes(random, 200, 2000, 8000),
    driftEveryMs: sometimes(random, 150, 2000, 8000),
    wallJumpEveryMs: sometimes(random, 150, 1000, 8000),
    freezeEveryMs: sometimes(random, 150, 2000, 8000),
    frozenLeaderEveryMs: sometimes(random, 250, 2000, 6000),
    commandEveryMs: sometimes(random, 200, 500, 5000),
    ...drawDiskFaults(random.fork('disk')),
    crashAtElectionPermille: sometimes(random, 250, 100, 700),
    crashAtVotePermille: sometimes(random, 250, 100, 700),
    crashNewLeaderPermille: sometimes(random, 300, 200, 900),
    crashAtMarkPermille: sometimes(random, 300, 1, 60),
    crashAtBootPermille: sometimes(random, 200, 100, 500),
    carouselPermille: sometimes(random, 200, 300, 950),
  };
}

function drawDiskFaults(random: SimRandom): Partial<FaultMix> {
  return {
    diskErrorEveryMs: sometimes(random, 250, 500, 6000),
    diskFullEveryMs: sometimes(random, 200, 2000, 8000),
    failedSyncEveryMs: sometimes(random, 200, 2000, 12_000),
    damageEveryMs: sometimes(random, 250, 300, 8000),
    tableRotEveryMs: sometimes(random.fork('tables'), 300, 200, 4000),
    sickDiskEveryMs: sometimes(random.fork('sick'), 350, 2000, 10_000),
    strayWriteEveryMs: sometimes(random, 200, 1000, 8000),
    diskLostEveryMs: sometimes(random, 100, 5000, 20_000),
  };
}

/** A number from `low` to `high` in `permille` of the draws, and otherwise 0. */
export function sometimes(random: SimRandom, permille: number, low: number, high: number): number {
  return random.chance(permille) ? random.between(low, high) : 0;
}
