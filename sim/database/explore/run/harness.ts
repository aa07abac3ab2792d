/** The connections of a short scenario, the proxy, and the checks that all clients report to. */
import type { Words } from '../../model/syntax.ts';
import { PROXY_HOST, SimProxy } from '../../world/audit/sim_proxy.ts';
import { UnknownOutcomes } from '../../world/audit/unknown_outcomes.ts';
import type { Call } from '../../world/oracle/call.ts';
import type { Failure } from '../../world/result.ts';
import { Deliveries } from '../checks/deliveries.ts';
import { Obstacles } from '../checks/obstacles.ts';
import { Refusals } from '../checks/refusals.ts';
import { WaitingCalls } from '../checks/waiting_calls.ts';
import { entranceOf } from '../short_scenario.ts';
import { Line } from './line.ts';
import { proxyOptionsOf } from './settings.ts';
import type { RunState } from './state.ts';

/** A node may execute the commands of a client that has left for this long. */
const ABANDONED_US = 1_000_000;

export class Harness {
  readonly state: RunState;
  readonly deliveries: Deliveries;
  readonly waiting: WaitingCalls;
  readonly obstacles: Obstacles;
  readonly unknownOutcomes: UnknownOutcomes;
  readonly refusals: Refusals;
  /** The calls of drivers that have not ended. */
  readonly driverCalls = new Set<Call>();
  /** It starts with its first client. */
  proxy: SimProxy | null = null;
  /** Takes a talk that began before any fault and ran to its end. */
  onTalked: (words: Words) => void = () => {};
  readonly #lines = new Map<string, Line>();
  readonly #memos = new Map<unknown, unknown>();
  readonly #all: Line[] = [];

  constructor(state: RunState) {
    this.state = state;
    this.deliveries = new Deliveries(state);
    this.unknownOutcomes = new UnknownOutcomes(state.world);
    this.refusals = new Refusals(state);
    this.waiting = new WaitingCalls(this);
    this.obstacles = new Obstacles(this);
    state.oracle.onBegin = (call) => this.deliveries.onCall(call);
  }

  /** Those that are open. */
  get lines(): Line[] {
    return this.#all.filter(({ isClosed }) => !isClosed);
  }

  get waitingCalls(): Call[] {
    return [...this.#all.flatMap(({ oldestCall }) => oldestCall ?? []), ...this.driverCalls];
  }

  /** Undefined unless the call is the oldest of a connection. */
  lineWith(call: Call): Line | undefined {
    return this.#all.find(({ oldestCall }) => oldestCall === call);
  }

  /** Whether the cluster has this client's way in. */
  admits(client: string): boolean {
    const { way, node } = entranceOf(client);
    const { world } = this.state;
    if (way === 'proxy' || way === 'driver') return true;
    return node <= world.machines.length && world.members.isWanted(node);
  }

  /** Connects the client unless it is connected. */
  lineOf(client: string): Line {
    const known = this.#lines.get(client);
    if (known !== undefined && !known.isClosed && !known.mayClose) return known;
    known?.leave();
    const { state } = this;
    const entrance = entranceOf(client);
    if (entrance.way === 'proxy' && this.proxy === null) {
      this.proxy = new SimProxy(state.world, proxyOptionsOf(state.setup));
      // Only the steps inject faults.
      this.proxy.onCalm();
      if (!state.pastFaults.has('setup')) state.otherHosts.push(PROXY_HOST);
    }
    const line = new Line(state, this.deliveries, `${client}-${this.#all.length}`, entrance);
    this.#all.push(line);
    this.#lines.set(client, line);
    return line;
  }

  /** What `make` has returned first in this run. */
  once<T>(make: (harness: Harness) => T): T {
    if (!this.#memos.has(make)) this.#memos.set(make, make(this));
    return this.#memos.get(make) as T;
  }

  /** No client waits for an answer, or has just left without one. */
  get isIdle(): boolean {
    const isBusy = ({ pending, closedAtUs }: Line): boolean =>
      pending.length > 0 && this.state.nowUs < closedAtUs + ABANDONED_US;
    return this.driverCalls.size === 0 && !this.#all.some(isBusy);
  }

  unanswered(): Failure | null {
    this.#dropDeadLines();
    return this.waiting.unanswered();
  }

  /** A message, event, invalidation or line of MONITOR that has yet to arrive, or null. */
  undelivered(): Failure | null {
    this.#dropDeadLines();
    return this.lines.reduce(
      (due, line) => due ?? line.cache?.staleRead() ?? unmonitored(line),
      this.deliveries.check(),
    );
  }

  /** The other end may have died silently. A real client would find out by its keep-alive. */
  #dropDeadLines(): void {
    if (this.state.isDisturbed) for (const line of this.lines) if (line.endpoint.peer?.isClosed) line.leave();
  }
}

function unmonitored({ monitor, label }: Line): Failure | null {
  const missed = monitor?.due.find((command) => !monitor.shown.some((line) => line.endsWith(command)));
  return missed === undefined ? null : { check: 'monitor', message: `${label} was not shown ${missed}` };
}
