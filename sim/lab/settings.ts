/** Checks a lab and fills in its defaults. Mistakes are refused, because a lab that does nothing would always pass. */
import { closest } from 'fastest-levenshtein';
import { show } from './json.ts';
import type { Lab, LabFaults, LabSource, Nondeterminism } from './lab.ts';

type Numbers = 'nodes' | 'machines' | 'clients' | 'stormMs' | 'calmMs' | 'recoveryMs' | 'thinkMsMax';

export interface LabSettings extends Readonly<Record<Numbers, number>> {
  /** Call its functions as its methods, since they may use `this`. */
  readonly lab: Lab;
  readonly faults: LabFaults;
}

/** A mistake in a lab's definition. */
export class LabError extends RangeError {
  readonly code = 'USAGE';
}

export const NUMBER_MAX = 1_000_000_000;
/** The most nodes of a cluster without shards. */
export const NODES_MAX = 31;
export const HOSTS_MAX = 1000;
/** A simulated clock runs at more than half speed. */
export const DRIFT_PPM_MAX = 499_999;

export const DEFAULT_FAULTS = {
  crashEveryMs: 2000,
  pauseEveryMs: 4000,
  partitionEveryMs: 3000,
  disconnectEveryMs: 3000,
  clientCrashEveryMs: 4000,
  stallEveryMs: 200,
  clientPauseEveryMs: 0,
  clockDriftEveryMs: 0,
  clockJumpEveryMs: 0,
  diskDamageEveryMs: 0,
  clockDriftPpmMax: 100_000,
  clockJumpMsMax: 10_000,
  outageMsMax: 2000,
  networkDelayMsMax: 5,
  syncMsMax: 3,
} satisfies Required<LabFaults>;
const FAULT_RANGES: Readonly<Record<string, readonly [min: number, max: number]>> = {
  clockDriftPpmMax: [1, DRIFT_PPM_MAX],
  clockJumpMsMax: [1, NUMBER_MAX],
  outageMsMax: [1, NUMBER_MAX],
};
const NUMBERS: Readonly<Record<Numbers, readonly [fallback: number, min: number, max: number]>> = {
  nodes: [0, 0, NODES_MAX],
  machines: [0, 0, HOSTS_MAX],
  clients: [3, 1, HOSTS_MAX],
  stormMs: [5000, 0, NUMBER_MAX],
  calmMs: [2000, 0, NUMBER_MAX],
  recoveryMs: [10_000, 0, NUMBER_MAX],
  thinkMsMax: [300, 1, 1_000_000],
};
const FUNCTIONS = ['startMachine', 'setup', 'draw', 'perform', 'startClient', 'check'] as const;
const FIELDS = [...Object.keys(NUMBERS), ...FUNCTIONS, 'model', 'faults', 'tolerate'];
const TOLERABLE: readonly Nondeterminism[] = ['time', 'randomness', 'io'];

/** Makes the lab of one run. @throws LabError */
export function settingsOf(source: LabSource): LabSettings {
  const lab = typeof source === 'function' ? source() : source;
  if (typeof lab !== 'object' || lab === null || 'then' in lab)
    throw new LabError('a lab is an object, or a function that returns one and is not async');
  const unknown = Object.keys(lab).find((name) => !FIELDS.includes(name));
  if (unknown !== undefined)
    throw new LabError(`a lab has no field '${unknown}'; did you mean '${closest(unknown, FIELDS)}'?`);
  for (const name of FUNCTIONS)
    if (lab[name] !== undefined && typeof lab[name] !== 'function')
      throw new LabError(`${name} takes a function`);
  const numbers = Object.entries(NUMBERS).map(([name, [fallback, min, max]]) => {
    const value = lab[name as Numbers] ?? fallback;
    expectNumber(name, value, min, max);
    return [name, value];
  });
  const { faults = DEFAULT_FAULTS } = lab;
  checkFaults(faults);
  const problem = problemOf(lab);
  if (problem !== null) throw new LabError(problem);
  return { ...(Object.fromEntries(numbers) as Record<Numbers, number>), lab, faults };
}

function problemOf(lab: Lab): string | null {
  const { nodes, machines, startMachine, draw, perform, startClient, model, check, tolerate = [] } = lab;
  if (!nodes && !machines) return 'a lab needs nodes (of EnvelopeDB) or machines (for your own servers)';
  if (!machines !== !startMachine) return 'machines and startMachine go together';
  if (!machines && lab.faults?.diskDamageEveryMs) return 'faults.diskDamageEveryMs needs machines';
  if (!draw !== !perform) return 'draw and perform go together';
  if (!perform === !startClient) return 'a lab needs either draw and perform, or startClient';
  if (model !== undefined && !perform) return 'a model judges the answers of perform, which is missing';
  if (model !== undefined && typeof model?.step !== 'function') return 'a model has `initial` and `step`';
  if (!model && !check) return 'a lab needs a check or a model, or it could never fail';
  if (!Array.isArray(tolerate) || tolerate.some((kind) => !TOLERABLE.includes(kind)))
    return `tolerate takes a list of ${TOLERABLE.join(', ')}`;
  return null;
}

export function checkFaults(faults: LabFaults): void {
  if (typeof faults !== 'object' || faults === null) throw new LabError('faults takes an object');
  const known = Object.keys(DEFAULT_FAULTS);
  for (const [name, value] of Object.entries(faults)) {
    if (!known.includes(name))
      throw new LabError(`faults.${name} is not known; there are ${known.join(', ')}`);
    const [min, max] = FAULT_RANGES[name] ?? [0, NUMBER_MAX];
    if (value !== undefined) expectNumber(`faults.${name}`, value, min, max);
  }
}

export function expectNumber(name: string, value: unknown, min: number, max = NUMBER_MAX): void {
  if (Number.isSafeInteger(value) && Number(value) >= min && Number(value) <= max) return;
  throw new LabError(`${name} takes a whole number from ${min} to ${max}, not ${show(value)}`);
}

export function expectSeed(seed: unknown): void {
  if (typeof seed !== 'string' || seed === '') throw new LabError('seed takes a text that is not empty');
}
