/**
 * A lab's run as data: its faults and operations. A seed is run by drawing its scenario first, so whatever fails can be shrunk.
 * Latencies and the draws of the code under test are not saved. They come from the seed and `noise`.
 */

import { describeModelOp } from '../check/describe_model_op.ts';
import { SimRandom } from '../env/random.ts';
import { checkCount, LabError } from './expect.ts';
import { describePlanned } from './faults/fault_texts.ts';
import type { LabFault } from './faults/lab_fault.ts';
import { planFaults } from './faults/plan.ts';
import { ratesOf } from './faults/rates.ts';
import { strictJson } from './json.ts';
import type { LabSettings } from './settings.ts';

export const US_PER_MS = 1000;

/** It starts later if its client is still busy. `atUs` counts from the start of the storm. */
export interface PlannedOperation {
  readonly atUs: number;
  readonly client: number;
  readonly op: unknown;
}

export interface LabScenario {
  readonly seed: string;
  readonly noise: number;
  /** `by time`: a latency depends on its instant, and so stays when shrinking drops an earlier event. 2.0.0 drew `in order`. */
  readonly draws: 'by time' | 'in order';
  readonly nodes: number;
  readonly clients: number;
  readonly stormMs: number;
  readonly networkDelayMsMax: number;
  readonly syncMsMax: number;
  /** Whether `maybe` is ever true. */
  readonly rareBranches: boolean;
  /** Both are sorted by time. */
  readonly faults: readonly LabFault[];
  readonly operations: readonly PlannedOperation[];
}

export function eventCount({ faults, operations }: LabScenario): number {
  return faults.length + operations.length;
}

export function byTime(a: { readonly atUs: number }, b: { readonly atUs: number }): number {
  return a.atUs - b.atUs;
}

/** @throws LabError, and what the lab's `draw` throws. */
export function drawScenario(settings: LabSettings, seed: string, stormMs = settings.stormMs): LabScenario {
  const { lab } = settings;
  if (lab.perform !== undefined && lab.draw === undefined)
    throw new LabError('draw and perform go together, unless `scenarios` gets the operations');
  const randoms = new Map<number, SimRandom>();
  return drawScenarioWith(settings, seed, stormMs, (client, count) => {
    const random = randoms.getOrInsertComputed(
      client,
      () => new SimRandom(`${seed}/operations/client ${client}`),
    );
    return JSON.parse(strictJson('the result of draw', lab.draw?.({ random, client, count })));
  });
}

/** @param drawOp Gets the number of operations that the client has so far. */
export function drawScenarioWith(
  settings: LabSettings,
  seed: string,
  stormMs: number,
  drawOp: (client: number, count: number) => unknown,
): LabScenario {
  const { nodes, clients } = settings;
  const random = new SimRandom(seed);
  const rates = ratesOf(settings, random.fork('rates'));
  const { networkDelayMsMax, syncMsMax } = rates;
  const faults = planFaults(settings, rates, stormMs, random.fork('faults'));
  const operations: PlannedOperation[] = [];
  for (let client = 1; client <= clients && settings.lab.perform !== undefined; client++) {
    let count = 0;
    for (const atUs of startsOf(settings, stormMs, client, random.fork('starts')))
      checkCount(operations.push({ atUs, client, op: drawOp(client, count++) }));
  }
  const head = {
    seed,
    noise: 0,
    draws: 'by time',
    nodes,
    clients,
    stormMs,
    networkDelayMsMax,
    syncMsMax,
  } as const;
  return { ...head, rareBranches: true, faults, operations: operations.sort(byTime) };
}

/** Operations go on into the calm, so that some succeed however bad the storm is. In half of the seeds, all clients start them together. */
function* startsOf(
  { calmMs, thinkMsMax }: LabSettings,
  stormMs: number,
  client: number,
  shared: SimRandom,
): Generator<number> {
  const own = shared.fork(`client ${client}`);
  const spreadMs = Math.min(shared.pick([0, 0, 0, 2, 10, 40]), thinkMsMax >> 1);
  const pauses = spreadMs > 0 ? shared : own;
  for (let atMs = 0; atMs === 0 || atMs < stormMs + calmMs / 2;) {
    atMs += pauses.between(Math.min(1 + spreadMs, thinkMsMax - spreadMs), thinkMsMax - spreadMs);
    yield atMs * US_PER_MS + own.below(1 + spreadMs * US_PER_MS);
  }
}

/** Lists the faults and operations in time order, one per line. */
export function describeScenario({ faults, operations }: LabScenario): string {
  return [
    ...faults.map((fault) => ({ atUs: fault.atUs, text: describePlanned(fault) })),
    ...operations.map(({ atUs, client, op }) => ({ atUs, text: `client ${client}: ${describeModelOp(op)}` })),
  ]
    .sort(byTime)
    .map(({ atUs, text }) => `${(atUs / US_PER_MS).toFixed(3).padStart(9)} ms into the storm  ${text}`)
    .join('\n');
}
