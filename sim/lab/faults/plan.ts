/**
 * Draws a lab's faults before its run, with the database's nemesis. Each class has a stream of its own, so that turning it on moves
 * no other fault of the seed. A fault that is aimed at a step of the protocol carries a trigger, and waits for that step in the run.
 */
import { drawCrashShape } from '../../env/disk/crash_model.ts';
import type { SimRandom } from '../../env/random.ts';
import { Scheduler } from '../../env/scheduler.ts';
import { endOf, type Fault } from '../../faults/fault.ts';
import { type FaultMix, NO_FAULTS } from '../../faults/mix.ts';
import { DRIFT_PPM_MAX, Nemesis, type Target } from '../../faults/nemesis.ts';
import { checkCount } from '../expect.ts';
import type { LabSettings } from '../settings.ts';
import { Cast, stall } from './cast.ts';
import { type HostFault, type LabFault, type Outage, STEPS, type Trigger } from './lab_fault.ts';
import type { RateName, Rates } from './rates.ts';

const US_PER_MS = 1000;
const STALL_MS_MAX = 300;
/** Few of the nemesis' own outages are longer. */
const USUAL_OUTAGE_MS_MAX = 3000;
const DAMAGES = ['rot', 'lost-write', 'bad-sector', 'lost-name'] as const;

/** The faults of one class. `how` is that class in the nemesis' mix, or draws one fault of a class that only labs have. */
type Class = readonly [among: readonly string[], how: keyof FaultMix | ((drawing: Drawing) => void)];

export function planFaults(
  settings: LabSettings,
  rates: Rates,
  stormMs: number,
  random: SimRandom,
): LabFault[] {
  const cast = new Cast(settings);
  const planned: LabFault[] = [];
  for (const [name, [among, how]] of Object.entries(classesOf(cast, settings))) {
    const everyMs = rates[name as RateName];
    if (everyMs === 0 || among.length === 0) continue;
    const scheduler = new Scheduler();
    const mix = { ...NO_FAULTS, ...(typeof how === 'string' && { [how]: everyMs }) };
    const drawing = new Drawing({ cast, among, rates, mix, scheduler, planned }, random.fork(name));
    if (typeof how === 'string') drawing.start();
    else drawing.nemesis.repeat(everyMs, () => how(drawing));
    scheduler.runUntil(stormMs * US_PER_MS - 1);
  }
  return planned.sort((one, other) => one.atUs - other.atUs);
}

function classesOf(cast: Cast, { faults }: LabSettings): Record<RateName, Class> {
  const { servers, machines, processes, clients, faulty } = cast;
  // Few applications promise anything under a wrong clock, so a seed by itself changes only those of a protocol.
  const clocksOf = (name: RateName) => (faults[name] === undefined ? [...machines, ...clients] : faulty);
  const disconnect = (drawing: Drawing): void => drawing.addFor(cast.disconnection(drawing.nemesis.pick()));
  const ofRequest = (kind: 'late' | 'repeat') => (drawing: Drawing) => {
    const { random, nemesis } = drawing;
    drawing.add({
      kind,
      node: nemesis.pick(),
      count: random.between(1, 4),
      forMs: random.between(1, random.pick([30, 300, 2000])),
    });
  };
  return {
    crashEveryMs: [servers, 'crashEveryMs'],
    aimedEveryMs: [
      [...servers, ...servers, ...processes, ...(machines.length > 0 ? clients : [])],
      (drawing) => drawing.aim(),
    ],
    blackoutEveryMs: [servers, 'blackoutEveryMs'],
    restartStormEveryMs: [servers, 'restartStormEveryMs'],
    pauseEveryMs: [servers, 'pauseEveryMs'],
    partitionEveryMs: [servers, 'partitionEveryMs'],
    oneWayEveryMs: [servers, 'oneWayEveryMs'],
    partialEveryMs: [faulty, 'partialEveryMs'],
    flappingEveryMs: [servers, 'flappingEveryMs'],
    resetEveryMs: [faulty, 'resetEveryMs'],
    stallEveryMs: [faulty, (drawing) => drawing.stall()],
    slowNetworkEveryMs: [faulty, 'slowNetworkEveryMs'],
    lateEveryMs: [machines, ofRequest('late')],
    repeatEveryMs: [machines, ofRequest('repeat')],
    disconnectEveryMs: [clients, disconnect],
    clientCrashEveryMs: [clients, 'crashEveryMs'],
    clientPauseEveryMs: [clients, 'pauseEveryMs'],
    processCrashEveryMs: [processes, 'crashEveryMs'],
    processPauseEveryMs: [processes, 'pauseEveryMs'],
    processStopEveryMs: [
      processes,
      (drawing) => drawing.addFor({ kind: 'stop', node: drawing.nemesis.pick() }),
    ],
    processDisconnectEveryMs: [processes, disconnect],
    clockDriftEveryMs: [clocksOf('clockDriftEveryMs'), 'driftEveryMs'],
    clockJumpEveryMs: [clocksOf('clockJumpEveryMs'), 'wallJumpEveryMs'],
    slowDiskEveryMs: [cast.withDisks, 'slowDiskEveryMs'],
    diskFullEveryMs: [[...machines, ...processes], 'diskFullEveryMs'],
    failedWriteEveryMs: [machines, 'diskErrorEveryMs'],
    failedSyncEveryMs: [[...machines, ...processes], 'failedSyncEveryMs'],
    diskDamageEveryMs: [machines, (drawing) => drawing.damage()],
  };
}

interface DrawingParts {
  readonly cast: Cast;
  readonly among: readonly string[];
  readonly rates: Rates;
  readonly mix: FaultMix;
  readonly scheduler: Scheduler;
  readonly planned: LabFault[];
}

/** Draws the faults of one class. */
class Drawing {
  readonly nemesis: Nemesis<string>;
  readonly random: SimRandom;
  readonly #parts: DrawingParts;

  constructor(parts: DrawingParts, random: SimRandom) {
    const { cast, among, rates, mix, scheduler } = parts;
    const target: Target<string> = {
      hosts: among,
      outsideOf: (inside) => cast.outsideOf(inside),
      hasTwoSides: true,
      files: ['any'],
      killPermille: 0,
      after: (us, task) => scheduler.after(us, task),
      strike: (fault, forMs) => this.#strike(fault, forMs),
      isUp: () => true,
      leader: () => null,
    };
    this.#parts = parts;
    this.random = random;
    this.nemesis = new Nemesis(
      target,
      { ...mix, outagePermille: (1000 * rates.outageMsMax) / USUAL_OUTAGE_MS_MAX },
      random,
    );
  }

  start(): void {
    this.nemesis.start();
    this.nemesis.startDiskErrors();
  }

  add(outage: Outage, when?: Trigger): void {
    const { planned, scheduler } = this.#parts;
    checkCount(planned.push({ atUs: scheduler.nowUs, ...(when && { when }), ...outage }));
  }

  addFor(fault: HostFault): void {
    this.add({ ...fault, forMs: this.random.between(1, this.#parts.rates.outageMsMax) });
  }

  /** Hits a host right after one of its steps, or all servers at once. */
  aim(): void {
    const [{ cast, rates }, random, host] = [this.#parts, this.random, this.nemesis.pick()];
    const hasDisk = cast.withDisks.includes(host);
    const step = random.pick(STEPS.filter((one) => hasDisk || one !== 'sync'));
    const when = { host, step, count: random.between(1, random.pick([1, 3, 8])) };
    const forMs = random.between(1, Math.min(rates.outageMsMax, random.pick([5, 50, 5000])));
    const crashOf = (node: string): Fault<string> => ({ kind: 'crash', node });
    const hit = [this.nemesis.drawHit(host, cast.peersOf(host))];
    const faults = random.pick([hit, hit, [crashOf(host)], [crashOf(host)], cast.servers.map(crashOf)]);
    for (const fault of faults) this.#strike(fault, forMs, when);
  }

  stall(): void {
    const from = this.nemesis.pick();
    const peers = this.#parts.cast.peersOf(from);
    const receivers = peers.filter(() => this.random.chance(500));
    if (peers.length > 0)
      this.add({
        ...stall(from, receivers.length > 0 ? receivers : [this.random.pick(peers)]),
        forMs: this.random.between(1, STALL_MS_MAX),
      });
  }

  damage(): void {
    const { random } = this;
    const [how, which, where] = [random.pick(DAMAGES), random.below(1000), random.below(1000)];
    this.add({ kind: 'damage', node: this.nemesis.pick(), how, file: 'any', which, where, forMs: 0 });
  }

  #strike(drawn: Fault<string>, forMs: number | null, when?: Trigger): void {
    const fault = this.#withinLimits(drawn);
    const { outageMsMax } = this.#parts.rates;
    if (fault === null) return;
    const lastingMs = endOf(fault) === null ? 0 : this.random.between(1, outageMsMax);
    this.add({ ...fault, forMs: Math.min(forMs ?? lastingMs, outageMsMax) }, when);
  }

  /** The fault as docs/lab.md promises it. Null if it would do nothing. */
  #withinLimits(fault: Fault<string>): HostFault | null {
    const [{ cast, rates }, random] = [this.#parts, this.random];
    switch (fault.kind) {
      case 'crash':
      case 'kill': {
        const { node } = fault;
        if (cast.processes.includes(node))
          return { kind: random.below(100) < rates.powerLossPercent ? 'crash' : 'kill', node };
        // The scenario says what the crash loses, or dropping an earlier one would change that.
        const shape = random.chance(400) ? 'lose-all' : drawCrashShape(random);
        return { kind: 'crash', node, ...(!cast.clients.includes(node) && { shape }) };
      }
      case 'cut':
        return fault.routes.length === 0 ? null : fault;
      case 'drift':
        return fault.ppm === 0
          ? null
          : { ...fault, ppm: Math.trunc((fault.ppm * rates.clockDriftPpmMax) / DRIFT_PPM_MAX) };
      case 'wall-jump':
        return {
          ...fault,
          ms:
            Math.sign(fault.ms) * random.between(1, Math.min(Math.abs(fault.ms) || 1, rates.clockJumpMsMax)),
        };
      case 'disk-short':
        return { kind: 'disk-full', node: fault.node, leftBytes: random.below(20) };
      case 'disk-error':
        // A longer count would keep earlier operations in a shrunk scenario. Two reach both syncs of a `save`.
        return {
          ...fault,
          operation: fault.operation === 'read' ? 'write' : fault.operation,
          after: 1 + (fault.after % 2),
        };
      default:
        return fault as HostFault;
    }
  }
}
