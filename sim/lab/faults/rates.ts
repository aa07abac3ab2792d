/** The rates of a lab's faults: those that it gives, and those that each seed draws for it. */
import type { SimRandom } from '../../env/random.ts';
import { drawMix, sometimes } from '../../faults/mix.ts';
import type { LabFaults } from '../lab.ts';

export type Rates = Required<Omit<LabFaults, 'others'>>;
export type RateName = Extract<keyof Rates, `${string}EveryMs`>;

/** What `faults` means by the fields that it omits. */
export const OMITTED: Rates = {
  crashEveryMs: 0,
  aimedEveryMs: 0,
  blackoutEveryMs: 0,
  restartStormEveryMs: 0,
  pauseEveryMs: 0,
  partitionEveryMs: 0,
  oneWayEveryMs: 0,
  partialEveryMs: 0,
  flappingEveryMs: 0,
  resetEveryMs: 0,
  stallEveryMs: 0,
  slowNetworkEveryMs: 0,
  lateEveryMs: 0,
  repeatEveryMs: 0,
  disconnectEveryMs: 0,
  clientCrashEveryMs: 0,
  clientPauseEveryMs: 0,
  processCrashEveryMs: 0,
  processPauseEveryMs: 0,
  processStopEveryMs: 0,
  processDisconnectEveryMs: 0,
  clockDriftEveryMs: 0,
  clockJumpEveryMs: 0,
  slowDiskEveryMs: 0,
  diskFullEveryMs: 0,
  failedWriteEveryMs: 0,
  failedSyncEveryMs: 0,
  diskDamageEveryMs: 0,
  clockDriftPpmMax: 100_000,
  clockJumpMsMax: 10_000,
  powerLossPercent: 50,
  outageMsMax: 2000,
  networkDelayMsMax: 5,
  syncMsMax: 3,
};

/** Nobody knows the time scale of a user's protocol. So a seed makes its faults this many times as frequent, and as short as this. */
const PACES = [
  [1, 5000],
  [1, 2000],
  [3, 1500],
  [3, 300],
  [10, 300],
  [10, 30],
  [30, 15],
] as const;
/** Nodes and processes take long to start, and their timeouts are about a second. */
const SLOW_PACES = PACES.slice(1, 3);

/** What the rates depend on, of a lab's settings. */
interface Given {
  readonly faults: LabFaults;
  readonly machines: number;
  readonly nodes: number;
  readonly processes: ReadonlyMap<string, unknown>;
}

export function ratesOf(settings: Given, random: SimRandom): Rates {
  const { others, ...given } = settings.faults;
  const base = others === 'drawn' ? drawRates(settings, random) : OMITTED;
  return { ...base, ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined)) };
}

function drawRates({ machines, nodes, processes }: Given, random: SimRandom): Rates {
  const mix = drawMix(random.fork('mix'));
  const [speed, outageMsMax] = random.pick(nodes + processes.size > 0 ? SLOW_PACES : PACES);
  const ofProtocol = (everyMs: number): number => (machines > 0 ? everyMs : 0);
  const usual: Partial<Record<RateName, number>> = {
    crashEveryMs: mix.crashEveryMs,
    aimedEveryMs: sometimes(random, 700, 300, 2000),
    blackoutEveryMs: mix.blackoutEveryMs,
    restartStormEveryMs: mix.restartStormEveryMs,
    pauseEveryMs: mix.pauseEveryMs,
    partitionEveryMs: mix.partitionEveryMs,
    oneWayEveryMs: mix.oneWayEveryMs,
    partialEveryMs: mix.partialEveryMs,
    flappingEveryMs: mix.flappingEveryMs,
    resetEveryMs: mix.resetEveryMs,
    stallEveryMs: sometimes(random, 600, 150, 1500),
    slowNetworkEveryMs: mix.slowNetworkEveryMs,
    lateEveryMs: sometimes(random, 400, 200, 2000),
    repeatEveryMs: sometimes(random, 400, 200, 2000),
    disconnectEveryMs: sometimes(random, 300, 1500, 6000),
    clientCrashEveryMs: sometimes(random, 300, 1500, 6000),
    clientPauseEveryMs: ofProtocol(sometimes(random, 300, 1000, 6000)),
    processCrashEveryMs: sometimes(random, 750, 1000, 4000),
    processPauseEveryMs: sometimes(random, 500, 1500, 6000),
    processStopEveryMs: sometimes(random, 500, 1500, 6000),
    processDisconnectEveryMs: sometimes(random, 500, 1500, 6000),
    clockDriftEveryMs: ofProtocol(sometimes(random, 250, 500, 4000)),
    clockJumpEveryMs: ofProtocol(sometimes(random, 250, 500, 4000)),
    slowDiskEveryMs: mix.slowDiskEveryMs,
    diskFullEveryMs: mix.diskFullEveryMs,
    failedWriteEveryMs: mix.diskErrorEveryMs,
    failedSyncEveryMs: mix.failedSyncEveryMs,
  };
  return {
    ...OMITTED,
    ...Object.fromEntries(Object.entries(usual).map(([name, everyMs]) => [name, Math.ceil(everyMs / speed)])),
    outageMsMax,
    networkDelayMsMax: random.pick([1, 5, 5, 20]),
    syncMsMax: random.pick([1, 3, 20, 20]),
  };
}
