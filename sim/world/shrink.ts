/**
 * Shrinks a failing scenario. It drops faults, requests, nodes and unusual options while the same check still fails, until
 * nothing more can go or the budget ends. Lists use delta debugging (Zeller and Hildebrandt, TSE 2002).
 *
 * Dropping an event shifts the latencies that a race may depend on. Each candidate therefore runs with several values of
 * `noise`, and keeps the one that fails.
 */

import type { OperatorCommand, TimedFault } from './faults/faults.ts';
import {
  NO_FAULTS,
  PLAIN_SURROUNDINGS,
  PLAIN_TUNING,
  type Surroundings,
  type Tuning,
  type WorldOptions,
} from './options.ts';
import { isDirected } from './profiles/all.ts';
import type { RunResult } from './result.ts';
import { eventCount, type Scenario } from './scenario.ts';
import { runScenario } from './world.ts';

export interface ShrinkOptions {
  /** The check that must keep failing. */
  readonly check: string;
  /** The limit on candidate runs. */
  readonly runsMax: number;
  /** How many runs to try per candidate, each with different random latencies (`Scenario.noise`). */
  readonly noises: number;
  /** Polled before each run; true ends the shrinking. */
  readonly isOver: () => boolean;
  readonly onProgress: (scenario: Scenario, runs: number) => void;
  /** Runs a candidate. Default: `runScenario`. */
  readonly run?: (scenario: Scenario) => RunResult;
}

export interface Shrunk {
  readonly scenario: Scenario;
  readonly result: RunResult;
  readonly runs: number;
}

/** The candidate lengths of the storm after its last event. */
const AFTERMATH_MS = [200, 1000, 3000] as const;
/** The original scenario gets this many times as many tries to reproduce its failure as a candidate does. */
const FIRST_EFFORT = 10;
const LONG_EVENTS = 300;

export class Shrinker {
  readonly #options: ShrinkOptions;
  #best: Scenario;
  #result: RunResult | null = null;
  #runs = 0;

  constructor(scenario: Scenario, options: ShrinkOptions) {
    this.#best = scenario;
    this.#options = options;
  }

  /** Returns null if the original scenario fails with none of the noise values tried. */
  run(): Shrunk | null {
    if (!this.#attempt(this.#best, FIRST_EFFORT * this.#options.noises)) return null;
    // Each step of a directed profile depends on the earlier ones, so none can be dropped.
    if (!isDirected(this.#best.options)) this.#shrink();
    const result = this.#result;
    return result === null ? null : { scenario: this.#best, result, runs: this.#runs };
  }

  #shrink(): void {
    for (let before = Number.POSITIVE_INFINITY; this.#size() < before && !this.#isOver(); ) {
      before = this.#size();
      this.#shortenStorm();
      this.#dropClients();
      this.#dropFaults();
      this.#dropRequests();
      this.#dropNodes();
      this.#simplifyOptions();
      this.#pairUp();
    }
  }

  #isOver(): boolean {
    return this.#runs >= this.#options.runsMax || this.#options.isOver();
  }

  /** Counts events and nodes, plus a little for the options. */
  #size(): number {
    const { options } = this.#best;
    return eventCount(this.#best) + options.nodes + options.spares + JSON.stringify(options).length / 1000;
  }

  /** Runs the candidate; one that fails in the same way becomes the best. */
  #attempt(candidate: Scenario, noises = this.#noisesFor(candidate)): boolean {
    for (let i = 0; i < noises && !this.#isOver(); i++) {
      // Try the `noise` seed of the last failure first, because it is the likeliest to fail again.
      const noise = i === 0 ? candidate.noise : candidate.noise + i;
      const tried = { ...candidate, noise };
      this.#runs++;
      const result = (this.#options.run ?? runScenario)(tried);
      if (result.failure?.check !== this.#options.check) continue;
      this.#best = untilFailure(tried, result);
      this.#result = result;
      this.#options.onProgress(this.#best, this.#runs);
      return true;
    }
    return false;
  }

  /** Long schedules are slow and have many ways to fail, so they get fewer tries. */
  #noisesFor(candidate: Scenario): number {
    const { noises } = this.#options;
    return eventCount(candidate) > LONG_EVENTS ? Math.ceil(noises / 2) : noises;
  }

  #shortenStorm(): void {
    const { strokes, batches, stormMs } = this.#best;
    const lastUs = Math.max(strokes.at(-1)?.atUs ?? 0, batches.at(-1)?.atUs ?? 0);
    for (const aftermathMs of AFTERMATH_MS) {
      const shorter = Math.ceil(lastUs / 1000) + aftermathMs;
      if (shorter < stormMs && this.#attempt({ ...this.#best, stormMs: shorter })) return;
    }
  }

  #dropClients(): void {
    const clients = [...new Set(this.#best.batches.map(({ client }) => client))];
    for (const client of clients) {
      const batches = this.#best.batches.filter((batch) => batch.client !== client);
      this.#attempt({ ...this.#best, batches });
    }
    for (let fewer = 0; fewer < (this.#best.options.profileClients ?? 0); fewer++)
      this.#attemptOptions({ profileClients: fewer });
  }

  #dropFaults(): void {
    this.#minimize(
      () => this.#best.strokes,
      (strokes) => ({ ...this.#best, strokes }),
    );
  }

  #dropRequests(): void {
    this.#minimize(
      () => this.#best.batches,
      (batches) => ({ ...this.#best, batches }),
    );
    // Drop single requests from pipelines.
    for (let at = this.#best.batches.length - 1; at >= 0; at--) {
      for (let i = this.#best.batches[at].requests.length - 1; i >= 0; i--) {
        const batch = this.#best.batches[at];
        if (batch.requests.length < 2) break;
        const requests = batch.requests.toSpliced(i, 1);
        this.#attempt({ ...this.#best, batches: this.#best.batches.with(at, { ...batch, requests }) });
      }
    }
  }

  /** ddmin: leaves out ever smaller parts of the list, the later ones first. */
  #minimize<T>(list: () => readonly T[], without: (kept: readonly T[]) => Scenario): void {
    for (let part = Math.ceil(list().length / 2); part >= 1 && !this.#isOver(); ) {
      let hasShrunk = false;
      for (let end = list().length; end > 0 && !this.#isOver(); end -= part) {
        const items = list();
        const start = Math.max(0, end - part);
        if (this.#attempt(without([...items.slice(0, start), ...items.slice(end)]))) hasShrunk = true;
      }
      if (part === 1 && !hasShrunk) return;
      part = part === 1 ? 1 : Math.ceil(part / 2);
    }
  }

  /** Drops pairs such as a crash and its restart, which often can only be removed together. */
  #pairUp(): void {
    for (let first = this.#best.strokes.length - 1; first >= 0; first--) {
      for (let second = this.#best.strokes.length - 1; second > first; second--) {
        const { strokes } = this.#best;
        if (!haveSameTarget(strokes[first], strokes[second])) continue;
        if (this.#attempt({ ...this.#best, strokes: strokes.toSpliced(second, 1).toSpliced(first, 1) }))
          break;
      }
    }
  }

  #dropNodes(): void {
    const { nodes, spares } = this.#best.options;
    for (let node = nodes + spares; node >= 1; node--) {
      const isSpare = node > this.#best.options.nodes;
      if (isSpare || this.#best.options.nodes > 1) this.#attempt(withoutNode(this.#best, node));
    }
  }

  #simplifyOptions(): void {
    this.#attemptOptions({ faults: NO_FAULTS });
    this.#attemptOptions({ maybes: {} });
    this.#attemptOptions({ tinySizes: [] });
    for (const name of this.#best.options.tinySizes) {
      this.#attemptOptions({ tinySizes: this.#best.options.tinySizes.filter((other) => other !== name) });
    }
    this.#attemptOptions({ watchers: 0 });
    this.#attemptOptions({ explorers: 0 });
    for (const name of Object.keys(this.#best.options.maybes)) {
      const { [name]: _left, ...maybes } = this.#best.options.maybes;
      this.#attemptOptions({ maybes });
    }
    this.#attemptOptions({ surroundings: PLAIN_SURROUNDINGS });
    for (const name of Object.keys(PLAIN_SURROUNDINGS) as (keyof Surroundings)[]) {
      this.#attemptOptions({
        surroundings: { ...this.#best.options.surroundings, [name]: PLAIN_SURROUNDINGS[name] },
      });
    }
    this.#attemptOptions({ tuning: PLAIN_TUNING });
    for (const name of Object.keys(PLAIN_TUNING) as (keyof Tuning)[]) {
      this.#attemptOptions({ tuning: { ...this.#best.options.tuning, [name]: PLAIN_TUNING[name] } });
    }
    this.#attemptOptions({ workload: { ...this.#best.options.workload, respPermille: 0 } });
  }

  #attemptOptions(changed: Partial<WorldOptions>): void {
    const options = { ...this.#best.options, ...changed };
    if (JSON.stringify(options) === JSON.stringify(this.#best.options)) return;
    this.#attempt({ ...this.#best, options });
  }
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
