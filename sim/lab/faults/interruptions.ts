/**
 * Lists the faults that can interrupt a short run of a lab. A **survey** counts each host's steps in the run without a fault. The same
 * scenario then gives the same run up to any of those steps, where a fault strikes.
 */
import { drawScenario, type LabScenario, US_PER_MS } from '../scenario.ts';
import type { LabSettings } from '../settings.ts';
import type { LabWorld } from '../world.ts';
import { Cast } from './cast.ts';
import type { LabFault, Outage, Step, Trigger } from './lab_fault.ts';
import type { RateName } from './rates.ts';

/** The host is back within the same exchange. */
const QUICK_MS = 2;
/** Longer than `ask` waits. */
const LONG_MS = 1500;
/** The last operation's messages end within this time. */
const AFTERMATH_MS = 500;
const REQUEST_DELAYS_MS = [20, 300, LONG_MS];

/** The seed's first operations, and one more of each client, which sees in the calm what a fault has done. */
export function shortScenario(settings: LabSettings, seed: string, count: number): LabScenario {
  const drawn = drawScenario(settings, seed);
  if (drawn.operations.length === 0) return { ...drawn, faults: [], rareBranches: false };
  const first = drawn.operations.slice(0, count);
  const neededMs = Math.ceil((first.at(-1)?.atUs ?? 0) / US_PER_MS) + AFTERMATH_MS;
  const stormMs = Math.max(neededMs, settings.lab.disturb === undefined ? 0 : drawn.stormMs);
  const last = [...Map.groupBy(drawn.operations.slice(count), ({ client }) => client).values()].map(
    ([next], at) => ({
      ...next,
      atUs: (stormMs + (at + 1) * AFTERMATH_MS) * US_PER_MS,
    }),
  );
  return { ...drawn, stormMs, faults: [], rareBranches: false, operations: [...first, ...last] };
}

export class Survey {
  readonly #steps: Trigger[] = [];
  readonly #counts = new Map<string, number>();
  /** The machine that each request goes to. */
  readonly #requests: string[] = [];

  get steps(): number {
    return this.#steps.length;
  }

  watch(world: LabWorld): void {
    const onStep = (host: string, step: Step): void => {
      if (!world.marks.isInStorm) return;
      const count = (this.#counts.get(`${step} ${host}`) ?? 0) + 1;
      this.#counts.set(`${step} ${host}`, count);
      this.#steps.push({ host, step, count });
    };
    world.onStorm = () => {
      world.hosts.triggers.onStep = onStep;
      world.onRequest = (machine) => void (world.marks.isInStorm && this.#requests.push(machine));
    };
  }

  /** The faults of each run. */
  interruptions(settings: LabSettings): LabFault[][] {
    const cast = new Cast(settings);
    const crash = (node: string, forMs: number): Outage => ({
      kind: 'crash',
      node,
      shape: 'lose-all',
      forMs,
    });
    const isOn = (name: RateName): boolean => settings.faults[name] !== 0;
    const ofSteps = this.#steps
      .filter(({ host }) => cast.faulty.includes(host))
      .flatMap((when): LabFault[][] => {
        const { host, step, count } = when;
        const outages: Outage[][] = [
          [crash(host, QUICK_MS)],
          [crash(host, LONG_MS)],
          [{ kind: 'pause', node: host, forMs: LONG_MS }],
          [{ ...cast.isolation(host), forMs: LONG_MS }],
          ...(cast.servers.length > 1 && isOn('blackoutEveryMs')
            ? [cast.servers.map((server) => crash(server, QUICK_MS))]
            : []),
        ];
        const failure = {
          kind: 'disk-error',
          node: host,
          operation: 'sync',
          file: 'any',
          after: count,
          seen: 'at-crash',
        } as const;
        return [
          ...outages.map((all) => all.map((outage) => ({ atUs: 0, when, ...outage }))),
          ...(step === 'sync' && cast.machines.includes(host) && isOn('failedSyncEveryMs')
            ? [[{ atUs: 0, ...failure, forMs: 0 }]]
            : []),
        ];
      });
    const ofRequests = [...Map.groupBy(this.#requests, (machine) => machine).values()].flatMap((requests) =>
      requests.flatMap((node, at) =>
        (['late', 'repeat'] as const)
          .filter((kind) => isOn(`${kind}EveryMs`))
          .flatMap((kind) =>
            REQUEST_DELAYS_MS.map((forMs) => [{ atUs: 0, kind, node, count: at + 1, forMs }]),
          ),
      ),
    );
    return [...ofSteps, ...ofRequests];
  }
}
