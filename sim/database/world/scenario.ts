/**
 * A scenario is a run saved as data: its options, faults and requests. Unlike a seed, it can be shrunk, and it keeps its
 * meaning when the code changes.
 *
 * Small draws, such as latencies and torn sectors, are not saved. They come from the seed and `noise`, so another noise
 * gives another run of the same schedule.
 */
import { assert } from '../../../src/base/assert.ts';
import { EnvelopeError } from '../../../src/base/errors.ts';
import { describeRequest as describeAudited } from '../model/request.ts';
import type { ClientRequest } from './clients/client_request.ts';
import { type Batch, describeRequest } from './clients/workload.ts';
import { describeFault, faultProblem, type TimedFault } from './faults/faults.ts';
import { completeOptions, type WorldOptions } from './options.ts';
import { optionsProblem } from './options_shape.ts';

export const SCENARIO_FORMAT = 1;
/** The limit on each of nodes, spares and clients. */
const COUNT_MAX = 7;

export type { ClientRequest };

export interface Scenario {
  readonly format: typeof SCENARIO_FORMAT;
  readonly seed: string;
  readonly noise: number;
  readonly options: WorldOptions;
  /** Simulated milliseconds of faults and workload, before everything is healed. */
  readonly stormMs: number;
  /** The faults and operator actions, sorted by time. */
  readonly strokes: readonly TimedFault[];
  /** The clients' requests, sorted by time. */
  readonly batches: readonly Batch<ClientRequest>[];
}

/** For a world whose faults and requests come from elsewhere. */
export function scenarioWithoutEvents(seed: string, options: WorldOptions, noise = 0): Scenario {
  return { format: SCENARIO_FORMAT, seed, noise, options, stormMs: 0, strokes: [], batches: [] };
}

/** Counts faults and requests. */
export function eventCount(scenario: Scenario): number {
  let requests = 0;
  for (const batch of scenario.batches) requests += batch.requests.length;
  return scenario.strokes.length + requests;
}

/** Lists the faults and requests in time order, one per line. */
export function describeScenario(scenario: Scenario): string {
  const lines: { readonly atUs: number; readonly text: string }[] = [];
  for (const fault of scenario.strokes) lines.push({ atUs: fault.atUs, text: describeFault(fault) });
  for (const { atUs, client, node, requests } of scenario.batches) {
    for (const request of requests) {
      lines.push({ atUs, text: `client ${client} asks node ${node}: ${describe(request)}` });
    }
  }
  lines.sort((a, b) => a.atUs - b.atUs);
  const width = (lines.at(-1)?.atUs ?? 0).toString().length + 1;
  return lines.map(({ atUs, text }) => `${(atUs / 1000).toFixed(3).padStart(width)} ms  ${text}`).join('\n');
}

export function encodeScenario(scenario: Scenario): string {
  const { strokes, batches, options, ...head } = scenario;
  const rows = (items: readonly unknown[]): string =>
    items.length === 0 ? '[]' : `[\n${items.map((item) => `    ${JSON.stringify(item)}`).join(',\n')}\n  ]`;
  // One event per line makes the file easy to read, edit and compare.
  return `{
  ${Object.entries(head)
    .map(([name, value]) => `"${name}": ${JSON.stringify(value)}`)
    .join(',\n  ')},
  "options": ${JSON.stringify(options, null, 2).replaceAll('\n', '\n  ')},
  "strokes": ${rows(strokes)},
  "batches": ${rows(batches)}
}
`;
}

/**
 * @param file The file name for error messages.
 * @throws EnvelopeError `FORMAT`, naming the invalid field.
 */
export function parseScenario(text: string, file = 'the text'): Scenario {
  const invalid = (why: string): EnvelopeError =>
    new EnvelopeError('FORMAT', `${file} is not a scenario: ${why}`);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw invalid(error instanceof Error ? error.message : String(error));
  }
  if (typeof value !== 'object' || value === null) throw invalid('it is not an object');
  const scenario = value as Partial<Scenario>;
  if (scenario.format !== SCENARIO_FORMAT) {
    throw invalid(`its format is ${JSON.stringify(scenario.format)}, this version reads ${SCENARIO_FORMAT}`);
  }
  if (typeof scenario.seed !== 'string') throw invalid('`seed` is not a text');
  if (!isCount(scenario.noise)) throw invalid('`noise` is not a whole number');
  if (!isCount(scenario.stormMs)) throw invalid('`stormMs` is not a whole number');
  if (typeof scenario.options !== 'object' || scenario.options === null)
    throw invalid('`options` is missing');
  for (const name of ['strokes', 'batches'] as const) {
    const items: unknown = scenario[name];
    if (!Array.isArray(items)) throw invalid(`\`${name}\` is not a list`);
    for (const [at, item] of (items as { atUs?: unknown }[]).entries()) {
      if (!isCount(item?.atUs)) throw invalid(`\`${name}[${at}].atUs\` is not a whole number`);
    }
  }
  const complete = { ...(scenario as Scenario), options: completeOptions(scenario.options) };
  const problem = problemOf(complete);
  if (problem !== null) throw invalid(problem);
  return complete;
}

/** Describes a field that would break the world, or returns null. Faults without effect are allowed. */
function problemOf({ options, strokes, batches }: Scenario): string | null {
  for (const name of ['nodes', 'spares', 'clients'] as const) {
    const min = name === 'nodes' ? 1 : 0;
    if (!isWithin(options[name], min, COUNT_MAX))
      return `\`options.${name}\` is not a whole number from ${min} to ${COUNT_MAX}`;
  }
  for (const name of ['heartbeatMs', 'electionTimeoutMs'] as const) {
    if (!isWithin(options.timing?.[name], 1, Number.MAX_SAFE_INTEGER))
      return `\`options.timing.${name}\` is not a whole number from 1`;
  }
  const badOption = optionsProblem(options);
  if (badOption !== null) return badOption;
  const machines = options.nodes + options.spares;
  for (const [at, fault] of strokes.entries()) {
    const problem = faultProblem({ ...fault }, machines);
    if (problem !== null) return `\`strokes[${at}]\`: ${problem}, in ${JSON.stringify(fault)}`;
  }
  for (const [at, { client, node, requests }] of batches.entries()) {
    if (!isWithin(client, 1, 2 * COUNT_MAX))
      return `\`batches[${at}].client\` is not a number from 1 to ${2 * COUNT_MAX}`;
    // 0 stands for the proxy.
    if (!isWithin(node, options.audit === undefined ? 1 : 0, machines))
      return `\`batches[${at}].node\` is not a node from 1 to ${machines}`;
    if (!Array.isArray(requests)) return `\`batches[${at}].requests\` is not a list`;
    for (const [place, request] of requests.entries()) {
      if (!canBeDescribed(() => describe(request)))
        return `\`batches[${at}].requests[${place}]\` is not a request that is known: ${JSON.stringify(request)}`;
    }
  }
  return null;
}

/** @throws Error if the request is malformed. */
function describe(request: ClientRequest): string {
  if ('action' in request) return describeAudited(request);
  assert(isCount(request.bucket), 'a request names its bucket');
  return describeRequest(request);
}

function canBeDescribed(describe: () => string): boolean {
  try {
    return typeof describe() === 'string';
  } catch {
    return false;
  }
}

function isWithin(value: unknown, min: number, max: number): boolean {
  return isCount(value) && value >= min && value <= max;
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
