/** One round of changes that shrink a lab's scenario: fewer faults, operations, clients and nodes, in less time. */
import { type Changes, withoutParts } from '../database/world/reducer.ts';
import { type LabFault, renamed } from './faults/lab_fault.ts';
import { byTime, eventCount, type LabScenario, type PlannedOperation, US_PER_MS } from './scenario.ts';

/** The candidate lengths of the storm after its last event. */
const AFTERMATH_MS = [100, 1000, 2500] as const;
const FEW_EVENTS = 32;
const SHORT_OUTAGES_MS = [10, 100] as const;
/** Clients have connected by then. */
const LEAD_US = 100_000;

/** The search ends after a round that does not lower it. */
export function sizeOf(scenario: LabScenario): number {
  return eventCount(scenario) + scenario.nodes + scenario.clients + scenario.stormMs / 1e9;
}

/** @param played What `asPlayed` says of the best scenario. */
export function* smallerScenarios(
  best: () => LabScenario,
  played: () => readonly Partial<LabScenario>[],
): Changes<LabScenario> {
  yield* firstOf(played());
  // Many races need no fault, only operations that overlap.
  if (!(yield { faults: [] }))
    yield { faults: [], operations: best().operations.map((one) => ({ ...one, atUs: LEAD_US })) };
  if (best().nodes > 1)
    yield { nodes: 1, faults: withHosts(best(), (host) => (/^node(?!1$)\d/.test(host) ? null : host)) };
  const events = () => [...best().faults, ...best().operations].sort(byTime);
  if (eventCount(best()) > FEW_EVENTS) yield* shortestStart(events(), best().stormMs);
  yield* withoutParts(events, eventsAmong);
  yield* firstOf(played());
  for (let client = best().clients; client >= 1 && best().clients > 1; client--)
    yield withoutClient(best(), client);
  yield { rareBranches: false };
  for (let at = 0; at < best().faults.length; at++) yield* simplerFault(best, at);
  yield startingAtOnce(best());
  for (const aftermathMs of AFTERMATH_MS) {
    const stormMs = Math.ceil(lastUs(best()) / US_PER_MS) + aftermathMs;
    if (stormMs < best().stormMs && (yield { stormMs })) break;
  }
}

/** Cuts off what follows the failure, by bisection. That moves nothing before it, and makes all later runs cheaper. */
function* shortestStart(
  events: readonly (LabFault | PlannedOperation)[],
  stormMs: number,
): Changes<LabScenario> {
  for (let [holds, fails] = [0, events.length]; fails - holds > FEW_EVENTS / 4;) {
    const count = (holds + fails) >> 1;
    const endMs = Math.ceil(events[count].atUs / US_PER_MS) + AFTERMATH_MS[0];
    if (yield { ...eventsAmong(events.slice(0, count)), stormMs: Math.min(stormMs, endMs) }) fails = count;
    else holds = count;
  }
}

function* firstOf(changes: readonly Partial<LabScenario>[]): Changes<LabScenario> {
  for (const change of changes) if (yield change) return;
}

function eventsAmong(events: readonly (LabFault | PlannedOperation)[]): Partial<LabScenario> {
  return {
    faults: events.filter((event) => 'kind' in event),
    operations: events.filter((event) => 'op' in event),
  };
}

function* simplerFault(best: () => LabScenario, at: number): Changes<LabScenario> {
  const changed = (change: Partial<LabFault>): Partial<LabScenario> => {
    const { faults } = best();
    return { faults: faults.with(at, { ...faults[at], ...change } as LabFault) };
  };
  const fault = best().faults[at];
  for (const forMs of SHORT_OUTAGES_MS) if (forMs < fault.forMs && (yield changed({ forMs }))) break;
  if (fault.kind === 'disk-error') yield changed({ after: 1 });
  if (fault.kind === 'crash' && fault.shape !== undefined) yield changed({ shape: 'lose-all' });
}

function withHosts({ faults }: LabScenario, rename: (host: string) => string | null): LabFault[] {
  return faults.flatMap((fault) => renamed(fault, rename) ?? []);
}

/** Renumbers the later clients. */
function withoutClient(scenario: LabScenario, gone: number): Partial<LabScenario> {
  const renumber = (client: number): number => (client > gone ? client - 1 : client);
  const rename = (host: string): string | null =>
    host === `client${gone}`
      ? null
      : host.replace(/(?<=^client)\d+/, (number) => String(renumber(Number(number))));
  return {
    clients: scenario.clients - 1,
    faults: withHosts(scenario, rename),
    operations: scenario.operations
      .filter(({ client }) => client !== gone)
      .map((planned) => ({ ...planned, client: renumber(planned.client) })),
  };
}

/** Cuts the idle time before the first event. */
function startingAtOnce({ faults, operations, stormMs }: LabScenario): Partial<LabScenario> {
  const [first] = [...faults.slice(0, 1), ...operations.slice(0, 1)].sort(byTime);
  const idleMs = Math.floor(((first?.atUs ?? 0) - LEAD_US) / US_PER_MS);
  if (idleMs <= 0) return {};
  const earlier = <T extends { readonly atUs: number }>(event: T): T => ({
    ...event,
    atUs: event.atUs - idleMs * US_PER_MS,
  });
  return {
    faults: faults.map(earlier),
    operations: operations.map(earlier),
    stormMs: Math.max(0, stormMs - idleMs),
  };
}

function lastUs({ faults, operations }: LabScenario): number {
  return Math.max(faults.at(-1)?.atUs ?? 0, operations.at(-1)?.atUs ?? 0);
}
