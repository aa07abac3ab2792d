/** Checks a lab and fills in its defaults. Mistakes are refused, because a lab that does nothing would always pass. */
import { SHARDS_MAX } from '../../src/server/cluster/shards/shard_settings.ts';
import { expectFields, expectNumber, HOSTS_MAX, LabError, NUMBER_MAX } from './expect.ts';
import { OMITTED } from './faults/rates.ts';
import type { Lab, LabFaults, LabSource, Nondeterminism } from './lab.ts';
import { type NodeSettings, nodeSettingsOf } from './node_settings.ts';
import { checkPostgres } from './postgres/settings.ts';
import { type ProcessSettings, processSettings } from './process_settings.ts';

type Numbers =
  | 'nodes'
  | 'standby'
  | 'shards'
  | 'machines'
  | 'clients'
  | 'stormMs'
  | 'calmMs'
  | 'recoveryMs'
  | 'thinkMsMax';

export interface LabSettings extends Readonly<Record<Numbers, number>> {
  /** Call its functions as its methods, since they may use `this`. */
  readonly lab: Lab;
  readonly faults: LabFaults;
  readonly ofNodes: NodeSettings;
  /** By host name. */
  readonly processes: ReadonlyMap<string, ProcessSettings>;
}

/** The folder of each lab that was loaded from a file. */
export const FOLDERS = new WeakMap<LabSource, string>();

/** The most nodes of a cluster without shards. */
export const NODES_MAX = 31;

/** A simulated clock runs at more than half speed. */
const DRIFT_PPM_MAX = 499_999;

const FAULT_RANGES: Readonly<Record<string, readonly [min: number, max: number]>> = {
  clockDriftPpmMax: [1, DRIFT_PPM_MAX],
  clockJumpMsMax: [1, NUMBER_MAX],
  outageMsMax: [1, NUMBER_MAX],
  powerLossPercent: [0, 100],
};
const NUMBERS: Readonly<Record<Numbers, readonly [fallback: number, min: number, max: number]>> = {
  nodes: [0, 0, NODES_MAX],
  standby: [0, 0, NODES_MAX],
  shards: [1, 1, SHARDS_MAX],
  machines: [0, 0, HOSTS_MAX],
  clients: [3, 1, HOSTS_MAX],
  stormMs: [5000, 0, NUMBER_MAX],
  calmMs: [2000, 0, NUMBER_MAX],
  recoveryMs: [10_000, 0, NUMBER_MAX],
  thinkMsMax: [300, 1, 1_000_000],
};
const FUNCTIONS = [
  'startMachine',
  'setup',
  'draw',
  'perform',
  'startClient',
  'disturb',
  'always',
  'eventually',
  'check',
] as const;
const FIELDS = [
  ...Object.keys(NUMBERS),
  ...FUNCTIONS,
  'settings',
  'processes',
  'proxy',
  'postgres',
  'model',
  'faults',
  'tolerate',
];
const OF_NODES = ['shards', 'settings'] as const;
const OF_MACHINES = ['diskDamageEveryMs', 'failedWriteEveryMs', 'lateEveryMs', 'repeatEveryMs'] as const;
const TOLERABLE: readonly Nondeterminism[] = ['time', 'randomness', 'io'];

/** Makes the lab of one run. @throws LabError */
export function settingsOf(source: LabSource): LabSettings {
  const lab = typeof source === 'function' ? source() : source;
  if (typeof lab !== 'object' || lab === null || 'then' in lab)
    throw new LabError('a lab is an object, or a function that returns one and is not async');
  expectFields('a lab', lab, FIELDS);
  for (const name of FUNCTIONS)
    if (lab[name] !== undefined && typeof lab[name] !== 'function')
      throw new LabError(`${name} takes a function`);
  const numbers = Object.entries(NUMBERS).map(([name, [fallback, min, max]]) => {
    const value = lab[name as Numbers] ?? fallback;
    expectNumber(name, value, min, max);
    return [name, value];
  });
  const { faults = { others: 'drawn' } } = lab;
  checkFaults(faults);
  checkPostgres(lab);
  const processes = processSettings(lab, FOLDERS.get(source) ?? '.');
  const problem = problemOf(lab, processes.size);
  if (problem !== null) throw new LabError(problem);
  return {
    ...(Object.fromEntries(numbers) as Record<Numbers, number>),
    ...(!lab.perform && !lab.startClient && { clients: 0 }),
    lab,
    faults,
    ofNodes: nodeSettingsOf(lab),
    processes,
  };
}

function problemOf(lab: Lab, processes: number): string | null {
  const { nodes, machines, startMachine, draw, perform, startClient, model, check, tolerate = [] } = lab;
  if (!nodes && !machines && !processes && !lab.postgres)
    return 'a lab needs nodes (of EnvelopeDB) or machines (for your own servers) or processes';
  const ofNodes = OF_NODES.find((name) => lab[name] !== undefined);
  if (!nodes && ofNodes) return `${ofNodes} needs nodes`;
  if (!nodes && lab.standby) return 'standby needs nodes';
  if (lab.standby && lab.processes?.standby !== undefined)
    return "the hosts of the lab's standby are named 'standby': give the process another name";
  if (typeof (lab.proxy ?? false) !== 'boolean') return 'proxy takes true or false';
  if (lab.proxy && (!nodes || !processes)) return 'proxy needs nodes and processes';
  if (!machines !== !startMachine) return 'machines and startMachine go together';
  const ofMachines = OF_MACHINES.find((name) => lab.faults?.[name]);
  if (!machines && ofMachines) return `faults.${ofMachines} needs machines`;
  if (draw && !perform) return 'draw and perform go together';
  const needsClients = (processes === 0 && !lab.disturb) || lab.clients !== undefined;
  if (!perform === !startClient && (perform || needsClients))
    return 'a lab needs either draw and perform, or startClient';
  if (model !== undefined && !perform) return 'a model judges the answers of perform, which is missing';
  if (model !== undefined && typeof model?.step !== 'function') return 'a model has `initial` and `step`';
  // The commands of a property test and `disturb` may assert by themselves.
  const mayAssert = (perform && !draw) || lab.disturb;
  if (!model && !check && processes === 0 && !lab.always && !lab.eventually && !mayAssert)
    return 'a lab needs a check or a model, or it could never fail';
  if (!Array.isArray(tolerate) || tolerate.some((kind) => !TOLERABLE.includes(kind)))
    return `tolerate takes a list of ${TOLERABLE.join(', ')}`;
  return null;
}

export function checkFaults(faults: LabFaults): void {
  if (typeof faults !== 'object' || faults === null) throw new LabError('faults takes an object');
  const { others = 'off', ...numbers } = faults;
  if (others !== 'drawn' && others !== 'off') throw new LabError("faults.others takes 'drawn' or 'off'");
  expectFields('faults', faults, [...Object.keys(OMITTED), 'others']);
  for (const [name, value] of Object.entries(numbers)) {
    const [min, max] = FAULT_RANGES[name] ?? [0, NUMBER_MAX];
    if (value !== undefined) expectNumber(`faults.${name}`, value, min, max);
  }
}
