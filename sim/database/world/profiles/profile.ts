/** A profile is a named set of drawn options, which aims the world at one subject. Some add a client of their own. */

import { DEFAULT_FLOW } from '../../../../src/raft/flow.ts';
import type { SimRandom } from '../../../env/random.ts';
import {
  type FaultMix,
  NO_FAULTS,
  PLAIN_SURROUNDINGS,
  PLAIN_TUNING,
  PLAIN_WORKLOAD,
  type Tuning,
  type WorldOptions,
} from '../options.ts';
import type { WorldState } from '../state.ts';

export interface Profile {
  /** The seed `7/name` runs this profile. */
  readonly name: string;
  readonly stormMs: number;
  /** @param general The options that the seed would give a general world. */
  options(general: WorldOptions, random: SimRandom): WorldOptions;
  /** Starts the profile's own clients before the storm. Scenarios do not list their requests, which follow from the seed. */
  start?(world: WorldState): Actor;
}

export interface Actor {
  /** The answers that it has checked by itself. */
  readonly operations?: number;
  /** What its clients use, such as the families of their commands. */
  readonly features?: readonly string[];
  /** Called when the storm ends. */
  onCalm(): void;
  /** Called once the cluster has recovered. Makes the last checks and closes the actor's connections. */
  finish?(): void;
  /** Called once the nodes are back from the blackout. */
  afterBlackout?(): void;
  /** Called in place of those two in a world with a switch, whose cluster serves no more. */
  finishSwitch?(): void;
}

/** The actors take their turns in this order, until a check fails. */
export function allOf(world: WorldState, actors: readonly Actor[]): Actor {
  const each = (turn: 'onCalm' | 'finish' | 'afterBlackout' | 'finishSwitch') => (): void => {
    for (const actor of actors) if (!world.failed) actor[turn]?.();
  };
  return {
    get operations() {
      return actors.reduce((sum, { operations = 0 }) => sum + operations, 0);
    },
    features: actors.flatMap(({ features = [] }) => features),
    onCalm: each('onCalm'),
    finish: each('finish'),
    afterBlackout: each('afterBlackout'),
    finishSwitch: each('finishSwitch'),
  };
}

/** Keeps about half of the kinds of faults. They come `rarity` times less often, and at events a third as often. */
export function thinned(faults: FaultMix, random: SimRandom, rarity = 3): FaultMix {
  const thin = ([name, value]: [string, number]): [string, number] => {
    if (random.chance(500)) return [name, 0];
    return [name, name.endsWith('EveryMs') ? Math.ceil(rarity * value) : Math.floor(value / 3)];
  };
  return { ...faults, ...Object.fromEntries(Object.entries(faults).map(thin)) };
}

/** For a world whose subject is not the store or Raft. Tiny files, chunks and windows would take most of its time. */
export function leanTuning(tuning: Tuning, random: SimRandom): Tuning {
  // A bound below the size of a segment flushes a table for nearly each entry.
  const { logBytesMax: _bound, ...snapshots } = tuning.snapshots;
  return {
    ...tuning,
    memtableBytes: 1 << random.pick([13, 14, 16]),
    segmentBytes: 1 << 16,
    blockBytes: 1 << 10,
    stepBytes: 1 << 14,
    flow: DEFAULT_FLOW,
    snapshots: { ...snapshots, chunkBytes: 1 << 14 },
  };
}

/** Calls `step` at an interval, until the returned function is called. */
export function repeat(
  { scheduler }: WorldState,
  everyMs: number,
  step: (nowMs: number) => void,
): () => void {
  let isStopped = false;
  const next = (): void => {
    if (isStopped) return;
    step(scheduler.nowUs / 1000);
    scheduler.after(everyMs * 1000, next);
  };
  scheduler.after(everyMs * 1000, next);
  return () => {
    isStopped = true;
  };
}

/** Plans faults for a time in the storm. A replay skips this, because its scenario already lists them. */
export function planFaults(world: WorldState, atMs: number, inject: () => void): void {
  if (!world.isScripted) world.scheduler.at(atMs * 1000, inject);
}

/** Three fast nodes, one slow client and no faults. Keeps the drawn tuning, rare paths and tiny sizes. */
export function quietWorld({ audit: _audit, ...general }: WorldOptions): WorldOptions {
  return {
    ...general,
    nodes: 3,
    spares: 0,
    clients: 1,
    timing: { heartbeatMs: 30, electionTimeoutMs: 180 },
    tuning: {
      ...general.tuning,
      noLeaderMs: 600,
      answerMs: 1000,
      clockDriftPpmMax: null,
      clockSettlingMs: PLAIN_TUNING.clockSettlingMs,
    },
    surroundings: { ...PLAIN_SURROUNDINGS, fragmentPermille: 50 },
    faults: NO_FAULTS,
    workload: { ...PLAIN_WORKLOAD, thinkMsMax: 400, patienceMs: 1200 },
    damage: 'recoverable',
    powerCutPermille: 0,
  };
}
