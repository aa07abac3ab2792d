/** The fault and workload rates ("weather") of a core trial. */
import { DEFAULT_FLOW, type FlowLimits } from '../../../../src/raft/flow.ts';
import type { SimRandom } from '../../../env/random.ts';

export const US_PER_MS = 1000;
export const ELECTION_TIMEOUT_MS = 120;
export const TIMEOUT_US = ELECTION_TIMEOUT_MS * US_PER_MS;

/** The rates that a trial draws once, at its start. */
export interface Weather {
  /** How long faults are injected, in election timeouts. */
  readonly stormTimeouts: number;
  /** The possible sizes of the initial group. */
  readonly founders: readonly number[];
  /** The possible delays of a link. Each link keeps its delay for a while. */
  readonly delaysUs: readonly number[];
  readonly flow: FlowLimits;
  readonly proposePermille: number;
  readonly lossPermille: number;
  readonly saveUsMax: number;
  /** The mean time between two random events. */
  readonly everyUs: number;
  readonly crashPermille: number;
  readonly crashLeaders: boolean;
  /** The share of crashed nodes that restart within milliseconds. */
  readonly quickPermille: number;
  /** The share of restarts that are followed by another crash within milliseconds. */
  readonly againPermille: number;
  /** A crash also loses the node's messages in flight. */
  readonly losesSent: boolean;
  /** The share of trials with spare nodes that can be added. */
  readonly joinersPermille: number;
  readonly transferPermille: number;
  readonly cutPermille: number;
  /** The share of cuts that target a leader. */
  readonly cutLeaderPermille: number;
  /** The share of cuts that isolate a node completely. */
  readonly wholePermille: number;
  readonly compactPermille: number;
  readonly memberPermille: number;
  /** The chance that a node crashes right after it becomes the only voter, before it can reply. */
  readonly endLastVoterPermille: number;
  /** The links follow the scripted schedule in `core_plot.ts` instead of failing at random. */
  readonly isPlotted: boolean;
}

/** Draws a trial's fault and workload rates: either general ones, or ones tuned to a rare kind of bug. */
export function drawWeather(random: SimRandom): Weather {
  const any = drawGeneralWeather(random);
  const quiet = withFewWrites(any);
  switch (
    random.pick([
      'any',
      'silenced leaders',
      'promises',
      'transfers',
      'snapshots',
      'members',
      'last voters',
      'rivals',
    ])
  ) {
    case 'silenced leaders':
      return { ...quiet, delaysUs: [1000, TIMEOUT_US >> 1], cutPermille: 100, wholePermille: 1000 };
    case 'promises':
      // The leader loses one follower and continues with the others, which keep restarting.
      return {
        ...quiet,
        delaysUs: [1000, TIMEOUT_US >> 1],
        crashPermille: 600,
        cutPermille: 25,
        wholePermille: 0,
      };
    case 'transfers':
      return { ...any, crashPermille: 100, transferPermille: 300, proposePermille: 300 };
    case 'snapshots':
      return {
        ...any,
        proposePermille: 600,
        everyUs: TIMEOUT_US >> 3,
        cutPermille: 100,
        compactPermille: 300,
      };
    case 'members':
      // Leaders lose office in the middle of a membership change.
      return {
        ...any,
        memberPermille: 500,
        everyUs: TIMEOUT_US >> random.pick([3, 5]),
        cutPermille: random.pick([0, 50, 150]),
        crashPermille: random.pick([0, 50, 150]),
      };
    case 'last voters':
      // The group shrinks to one voter, which restarts before the departing leader learns that its removal is committed.
      return {
        ...quiet,
        founders: [2],
        delaysUs: [1000, TIMEOUT_US >> 3],
        everyUs: TIMEOUT_US >> 5,
        proposePermille: 100,
        memberPermille: 300,
        crashPermille: random.pick([20, 300]),
        losesSent: true,
        joinersPermille: 1000,
        endLastVoterPermille: 900,
        cutPermille: 0,
      };
    case 'rivals':
      // Leaders alternate, and each one's writes reach only a few nodes.
      return {
        ...quiet,
        founders: [5],
        proposePermille: 0,
        lossPermille: 0,
        cutPermille: 0,
        crashPermille: 0,
        isPlotted: true,
      };
    default:
      return any;
  }
}

/**
 * A follower requests a read, restarts within milliseconds and requests another. Meanwhile the answer to the first waits for
 * distant nodes, and more entries are committed.
 */
export function drawReaders(random: SimRandom): Weather {
  return {
    ...withFewWrites(drawGeneralWeather(random)),
    stormTimeouts: 10,
    founders: [3, 5],
    delaysUs: [1000, TIMEOUT_US >> 3],
    proposePermille: 600,
    everyUs: TIMEOUT_US >> 5,
    crashPermille: 50,
    againPermille: 700,
    joinersPermille: 0,
    losesSent: false,
  };
}

/** An isolated leader accepts writes that never commit. It then receives the others' committed entries in small steps. */
export function drawGrownApart(random: SimRandom): Weather {
  return {
    ...withFewWrites(drawGeneralWeather(random)),
    stormTimeouts: 20,
    founders: [3, 5],
    flow: drawSmallFlow(random.fork('flow')),
    delaysUs: [1000],
    proposePermille: 600,
    everyUs: TIMEOUT_US >> 4,
    cutPermille: 25,
    wholePermille: 1000,
    cutLeaderPermille: 1000,
    // A later leader must then find the point where the logs diverge.
    transferPermille: 60,
    joinersPermille: 0,
  };
}

/** One entry per append, with a random limit on appends in flight. */
function drawSmallFlow(random: SimRandom): FlowLimits {
  return {
    ...DEFAULT_FLOW,
    appendBytesMax: 1,
    inFlightMax: random.pick([1, 4, 64]),
    appendsPerTurnMax: random.pick([1, 64]),
  };
}

function drawGeneralWeather(random: SimRandom): Weather {
  const flows = random.fork('flow');
  return {
    flow: flows.chance(500) ? DEFAULT_FLOW : drawSmallFlow(flows),
    stormTimeouts: 40,
    founders: [2, 3, 3, 3, 4, 5],
    isPlotted: false,
    endLastVoterPermille: 0,
    delaysUs: random.pick([[1000], [1000, 1000, TIMEOUT_US >> 1], [1000, TIMEOUT_US >> 3, TIMEOUT_US]]),
    proposePermille: random.pick([20, 200, 600]),
    lossPermille: random.pick([0, 20, 200]),
    saveUsMax: random.pick([100, 5000, TIMEOUT_US >> 2]),
    everyUs: random.pick([TIMEOUT_US >> 4, TIMEOUT_US >> 2, TIMEOUT_US]),
    crashPermille: random.pick([0, 50, 300]),
    crashLeaders: true,
    quickPermille: 500,
    againPermille: 0,
    losesSent: random.chance(500),
    joinersPermille: 500,
    transferPermille: random.pick([0, 50, 200]),
    cutPermille: random.pick([0, 100, 200]),
    cutLeaderPermille: 500,
    wholePermille: 500,
    compactPermille: random.pick([0, 50, 300]),
    memberPermille: random.pick([0, 20, 200]),
  };
}

/** Few writes keep the logs similar, so that any node can win an election. */
function withFewWrites(any: Weather): Weather {
  return {
    ...any,
    proposePermille: 5,
    lossPermille: 0,
    saveUsMax: 100,
    everyUs: TIMEOUT_US >> 3,
    crashPermille: 0,
    crashLeaders: false,
    quickPermille: 950,
    transferPermille: 0,
    cutLeaderPermille: 900,
    compactPermille: 0,
    memberPermille: 0,
  };
}
