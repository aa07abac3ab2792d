/** The file of a lab's scenario. It also reads format 1, which 2.0.0 has saved. */

import { EnvelopeError, toError } from '../../src/base/errors.ts';
import {
  FAULT_FIELDS,
  type Fields,
  type KnownHosts,
  problemOfFault,
  problemOfFields,
} from '../faults/fault_shape.ts';
import { HOSTS_MAX, NUMBER_MAX } from './expect.ts';
import { Cast, stall } from './faults/cast.ts';
import { KINDS, type LabFault, STEPS } from './faults/lab_fault.ts';
import { OMITTED } from './faults/rates.ts';
import { byTime, type LabScenario, type PlannedOperation, US_PER_MS } from './scenario.ts';
import { type LabSettings, NODES_MAX } from './settings.ts';

const FORMAT = 2;
const OF_REQUEST: Fields = { node: 'node', count: 'positive' };
const SHAPES = [undefined, 'lose-all', 'keep-all', 'keep-prefix', 'keep-any'] as readonly unknown[];
const FIELDS: Readonly<Record<string, Fields>> = {
  ...Object.fromEntries(KINDS.map((kind) => [kind, FAULT_FIELDS[kind]])),
  crash: {
    node: 'node',
    shape: { what: `one of ${SHAPES.slice(1).join(', ')}`, fits: (shape) => SHAPES.includes(shape) },
  },
  late: OF_REQUEST,
  repeat: OF_REQUEST,
};
const TRIGGER: Fields = { host: 'node', step: STEPS, count: 'positive' };

/** @param lab The path of the lab's file, from the folder of the scenario's file. Null if the lab has none. */
export function encodeScenario({ faults, operations, ...head }: LabScenario, lab: string | null): string {
  const rows = (items: readonly unknown[]): string =>
    items.length === 0 ? '[]' : `[\n${items.map((item) => `    ${JSON.stringify(item)}`).join(',\n')}\n  ]`;
  const fields = Object.entries({ format: FORMAT, lab, ...head }).map(
    ([name, value]) => `  "${name}": ${JSON.stringify(value)},\n`,
  );
  const inStorm = faults.filter(({ atUs }) => atUs < head.stormMs * US_PER_MS);
  return `{\n${fields.join('')}  "faults": ${rows(inStorm)},\n  "operations": ${rows(operations)}\n}\n`;
}

/** The lab that a scenario's text names. Null if a property test has saved it, and undefined for any other text. */
export function labOfScenario(text: string): string | null | undefined {
  try {
    const { lab } = JSON.parse(text);
    return typeof lab === 'string' || lab === null ? lab : undefined;
  } catch {
    return undefined;
  }
}

/** @throws EnvelopeError `FORMAT`, naming the invalid field. */
export function parseScenario(text: string, file: string, settings: LabSettings): LabScenario {
  try {
    const value = JSON.parse(text);
    if (![1, FORMAT].includes(value?.format) || labOfScenario(text) === undefined)
      throw new Error(`it needs the fields "lab" and "format": ${FORMAT}`);
    checkSizes(value, settings);
    const cast = new Cast(settings, value);
    const saved: LabScenario = value.format === 1 ? fromFormat1(value, settings, cast) : value;
    const {
      seed,
      noise,
      draws,
      nodes,
      clients,
      stormMs,
      networkDelayMsMax,
      syncMsMax,
      rareBranches,
      faults,
      operations,
    } = saved;
    checkEvents(saved, settings, cast);
    const head = { seed, noise, draws, nodes, clients, stormMs, networkDelayMsMax, syncMsMax, rareBranches };
    return { ...head, faults: faults.toSorted(byTime), operations: operations.toSorted(byTime) };
  } catch (error) {
    throw new EnvelopeError('FORMAT', `${file} is not a scenario of this lab: ${toError(error).message}`);
  }
}

function expect(name: string, value: unknown, min: number, max: number): void {
  if (!Number.isSafeInteger(value) || Number(value) < min || Number(value) > max)
    throw new Error(`\`${name}\` is not a whole number from ${min} to ${max}`);
}

function checkSizes(
  { seed, noise, nodes, clients, stormMs, faults, operations }: LabScenario,
  settings: LabSettings,
): void {
  if (typeof seed !== 'string') throw new Error('`seed` is not a text');
  expect('noise', noise, 0, NUMBER_MAX);
  expect('nodes', nodes, Math.min(1, settings.nodes), settings.nodes && NODES_MAX);
  expect('clients', clients, Math.min(1, settings.clients), settings.clients && HOSTS_MAX);
  expect('stormMs', stormMs, 0, NUMBER_MAX);
  if (!Array.isArray(faults) || !Array.isArray(operations))
    throw new Error('`faults` and `operations` must be lists');
  if (operations.length > 0 && settings.lab.perform === undefined)
    throw new Error('it has operations, but the lab has no `perform`');
}

function checkEvents(scenario: LabScenario, settings: LabSettings, cast: Cast): void {
  const { draws, clients, stormMs, faults, operations } = scenario;
  const names = cast.all.join(', ');
  const hosts: KnownHosts = {
    one: `one of ${names}`,
    several: names,
    has: (host) => cast.all.includes(host as string),
  };
  if (draws !== 'by time' && draws !== 'in order') throw new Error('`draws` is not "by time" or "in order"');
  if (typeof scenario.rareBranches !== 'boolean') throw new Error('`rareBranches` is not true or false');
  for (const name of ['networkDelayMsMax', 'syncMsMax'] as const) expect(name, scenario[name], 0, NUMBER_MAX);
  for (const [at, fault] of faults.entries()) {
    expect(`faults[${at}].atUs`, fault?.atUs, 0, NUMBER_MAX * US_PER_MS);
    if (fault.atUs >= stormMs * US_PER_MS)
      throw new Error(`\`faults[${at}]\` comes after the storm: raise \`stormMs\``);
    expect(`faults[${at}].forMs`, fault.forMs, 0, NUMBER_MAX);
    const problem =
      problemOfFault({ ...fault }, FIELDS, hosts) ??
      (fault.when === undefined ? null : problemOfFields({ ...fault.when }, TRIGGER, hosts)) ??
      problemOfHost(fault, settings, cast);
    if (problem !== null) throw new Error(`in \`faults[${at}]\`, ${problem}`);
  }
  for (const [at, planned] of (operations as Partial<PlannedOperation>[]).entries()) {
    expect(`operations[${at}].atUs`, planned?.atUs, 0, 2 * NUMBER_MAX * US_PER_MS);
    expect(`operations[${at}].client`, planned.client, 1, clients);
    if (planned.op === undefined) throw new Error(`\`operations[${at}].op\` is missing`);
  }
}

function problemOfHost(fault: LabFault, { processes }: LabSettings, { machines }: Cast): string | null {
  if (fault.kind === 'stop') return processes.has(fault.node) ? null : 'node is not a process';
  if (fault.kind === 'damage' && Math.max(fault.which, fault.where) > 999)
    return 'which or where is above 999';
  const isOfMachine = fault.kind === 'damage' || fault.kind === 'late' || fault.kind === 'repeat';
  return isOfMachine && !machines.includes(fault.node) ? 'node is not a machine' : null;
}

/** There a fault has `hosts`: the inside of a partition, the sender and the receivers of a stall, or else one. */
function fromFormat1(saved: LabScenario, { faults: given, processes }: LabSettings, cast: Cast): LabScenario {
  const faults = (saved.faults as readonly unknown[]).map((old) => {
    const { kind, hosts, losesPower, byMs, ...rest } = (old ?? {}) as Record<string, unknown>;
    const [node, ...others] = Array.isArray(hosts) ? (hosts as string[]) : [];
    if (kind === 'partition') return { ...rest, ...cast.partition([node, ...others]) };
    if (kind === 'disconnect') return { ...rest, ...cast.disconnection(node) };
    if (kind === 'stall') return { ...rest, ...stall(node, others) };
    if (kind === 'jump') return { ...rest, kind: 'wall-jump', node, ms: byMs };
    if (kind === 'crash' && processes.has(node) && losesPower !== true)
      return { ...rest, kind: 'kill', node };
    return { ...rest, kind, node, ...(kind === 'damage' && { file: 'any' }) };
  });
  const { networkDelayMsMax = OMITTED.networkDelayMsMax, syncMsMax = OMITTED.syncMsMax } = given;
  return {
    ...saved,
    draws: 'in order',
    networkDelayMsMax,
    syncMsMax,
    rareBranches: false,
    faults: faults as LabFault[],
  };
}
