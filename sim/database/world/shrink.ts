/** Shrinks a failing scenario of the world: it drops faults, requests, nodes and unusual options. `reducer.ts` has the search. */

import type { OperatorCommand, TimedFault } from './faults/faults.ts';
import {
  NO_FAULTS,
  PLAIN_SURROUNDINGS,
  PLAIN_TUNING,
  type Surroundings,
  type Tuning,
  type WorldOptions,
} from './options.ts';
import { Reducer, type ShrinkOptions, type Shrunk } from './reducer.ts';
import type { RunResult } from './result.ts';
import { runScenario } from './run.ts';
import { eventCount, type Scenario } from './scenario.ts';

type Search = Reducer<Scenario>;

/** The candidate lengths of the storm after its last event. */
const AFTERMATH_MS = [200, 1000, 3000] as const;

/** Returns null if the scenario does not fail. */
export function shrinkScenario(
  scenario: Scenario,
  options: ShrinkOptions<Scenario>,
  run: (candidate: Scenario) => RunResult = runScenario,
): Promise<Shrunk<Scenario> | null> {
  const search = new Reducer(scenario, options, { run, eventCount, size, untilFailure });
  const steps = [shortenStorm, dropClients, dropFaults, dropRequests, dropNodes, simplifyOptions, pairUp];
  return search.run(async () => {
    for (const step of steps) await step(search);
  });
}

/** Counts events and nodes, plus a little for the options. */
function size(scenario: Scenario): number {
  const { options } = scenario;
  return eventCount(scenario) + options.nodes + options.spares + JSON.stringify(options).length / 1000;
}

async function shortenStorm(search: Search): Promise<void> {
  const { strokes, batches, stormMs } = search.best;
  const lastUs = Math.max(strokes.at(-1)?.atUs ?? 0, batches.at(-1)?.atUs ?? 0);
  for (const aftermathMs of AFTERMATH_MS) {
    const shorter = Math.ceil(lastUs / 1000) + aftermathMs;
    if (shorter < stormMs && (await search.change({ stormMs: shorter }))) return;
  }
}

async function dropClients(search: Search): Promise<void> {
  for (const client of new Set(search.best.batches.map((batch) => batch.client)))
    await search.change({ batches: search.best.batches.filter((batch) => batch.client !== client) });
  const { audit } = search.best.options;
  for (let drivers = 0; audit !== undefined && drivers < audit.drivers; drivers++)
    if (await changeOptions(search, { audit: { ...audit, drivers } })) break;
}

function dropFaults(search: Search): Promise<void> {
  return search.minimize(
    ({ strokes }) => strokes,
    (strokes) => ({ strokes }),
  );
}

async function dropRequests(search: Search): Promise<void> {
  await search.minimize(
    ({ batches }) => batches,
    (batches) => ({ batches }),
  );
  // Drop single requests from pipelines.
  for (let at = search.best.batches.length - 1; at >= 0; at--) {
    for (let i = (search.best.batches[at]?.requests.length ?? 0) - 1; i >= 0; i--) {
      const batch = search.best.batches[at];
      if (batch === undefined || batch.requests.length < 2) break;
      const requests = batch.requests.toSpliced(i, 1);
      await search.change({ batches: search.best.batches.with(at, { ...batch, requests }) });
    }
  }
}

/** Drops pairs such as a crash and its restart, which often can only be removed together. */
async function pairUp(search: Search): Promise<void> {
  for (let first = search.best.strokes.length - 1; first >= 0; first--) {
    for (let second = search.best.strokes.length - 1; second > first; second--) {
      const { strokes } = search.best;
      if (!haveSameTarget(strokes[first], strokes[second])) continue;
      if (await search.change({ strokes: strokes.toSpliced(second, 1).toSpliced(first, 1) })) break;
    }
  }
}

async function dropNodes(search: Search): Promise<void> {
  const { nodes, spares } = search.best.options;
  for (let node = nodes + spares; node >= 1; node--) {
    const isSpare = node > search.best.options.nodes;
    if (isSpare || search.best.options.nodes > 1) await search.change(withoutNode(search.best, node));
  }
}

async function simplifyOptions(search: Search): Promise<void> {
  const now = (): WorldOptions => search.best.options;
  const attempt = (changed: Partial<WorldOptions>): Promise<boolean> => changeOptions(search, changed);
  await attempt({ faults: NO_FAULTS });
  await attempt({ maybes: {} });
  await attempt({ tinySizes: [] });
  for (const name of now().tinySizes)
    await attempt({ tinySizes: now().tinySizes.filter((other) => other !== name) });
  const { audit, ...unaudited } = now();
  if (audit !== undefined && now().profile === undefined) await search.change({ options: unaudited });
  for (const plain of [
    { hasProxy: false },
    { hasBackups: false },
    { hasFollowers: false },
    { hasHistory: false },
    { hasRepairs: false },
    { hasExports: false },
    { hasDriverCollections: false },
    { drivers: 0 },
    { userPermille: 0 },
  ]) {
    const { audit: drawn } = now();
    if (drawn !== undefined) await attempt({ audit: { ...drawn, ...plain } });
  }
  for (const name of Object.keys(now().maybes)) {
    const { [name]: _left, ...maybes } = now().maybes;
    await attempt({ maybes });
  }
  await attempt({ surroundings: PLAIN_SURROUNDINGS });
  for (const name of Object.keys(PLAIN_SURROUNDINGS) as (keyof Surroundings)[])
    await attempt({ surroundings: { ...now().surroundings, [name]: PLAIN_SURROUNDINGS[name] } });
  await attempt({ tuning: PLAIN_TUNING });
  for (const name of Object.keys(PLAIN_TUNING) as (keyof Tuning)[])
    await attempt({ tuning: { ...now().tuning, [name]: PLAIN_TUNING[name] } });
  await attempt({ workload: { ...now().workload, respPermille: 0 } });
}

function changeOptions(search: Search, changed: Partial<WorldOptions>): Promise<boolean> {
  return search.change({ options: { ...search.best.options, ...changed } });
}

/** Drops the events after the failure. */
function untilFailure(scenario: Scenario, result: RunResult): Scenario {
  const endUs = Math.ceil(result.simulatedSeconds * 1e6);
  if (endUs >= scenario.stormMs * 1000) return scenario;
  return {
    ...scenario,
    strokes: scenario.strokes.filter(({ atUs }) => atUs <= endUs),
    batches: scenario.batches.filter(({ atUs }) => atUs <= endUs),
  };
}

function haveSameTarget(a: TimedFault, b: TimedFault): boolean {
  if ('node' in a && 'node' in b) return a.node === b.node;
  return 'routes' in a && 'routes' in b && JSON.stringify(a.routes) === JSON.stringify(b.routes);
}

/** Removes a node and its faults from a scenario, and renumbers the other nodes. */
export function withoutNode(scenario: Scenario, node: number): Scenario {
  const renumber = (other: number): number => (other > node ? other - 1 : other);
  const strokes: TimedFault[] = [];
  for (const fault of scenario.strokes) {
    if ('routes' in fault) {
      const routes = fault.routes
        .filter((route) => !route.includes(node))
        .map(([from, to]) => [renumber(from), renumber(to)] as const);
      if (routes.length > 0) strokes.push({ ...fault, routes });
    } else if (fault.kind === 'reset') {
      if (fault.node !== node && fault.peer !== node) {
        strokes.push({ ...fault, node: renumber(fault.node), peer: renumber(fault.peer) });
      }
    } else if (fault.kind === 'member') {
      if (fault.node !== node && fault.subject !== node) {
        strokes.push({ ...fault, node: renumber(fault.node), subject: renumber(fault.subject) });
      }
    } else if (fault.kind === 'command') {
      const text = renumberCommandTarget(fault.text, node, renumber);
      if (fault.node !== node && text !== null) strokes.push({ ...fault, node: renumber(fault.node), text });
    } else if (!('node' in fault)) {
      strokes.push(fault);
    } else if (fault.node !== node) {
      strokes.push({ ...fault, node: renumber(fault.node) });
    }
  }
  const before = scenario.options;
  const isSpare = node > before.nodes;
  const nodes = before.nodes - (isSpare ? 0 : 1);
  return {
    ...scenario,
    options: { ...before, nodes, spares: before.spares - (isSpare ? 1 : 0) },
    strokes,
    // Send the removed node's requests to another node.
    batches: scenario.batches.map((batch) => ({
      ...batch,
      node: batch.node === node ? (node % nodes) + 1 : renumber(batch.node),
    })),
  };
}

/** Renumbers the node that a command names. Returns null if it names the removed node. */
function renumberCommandTarget(
  text: OperatorCommand,
  node: number,
  renumber: (other: number) => number,
): OperatorCommand | null {
  const [, verb, subject] = /^MEMBER (TRANSFER|PROMOTE) (\d+)$/.exec(text) ?? [];
  if (verb !== 'TRANSFER' && verb !== 'PROMOTE') return text;
  return Number(subject) === node ? null : `MEMBER ${verb} ${renumber(Number(subject))}`;
}
