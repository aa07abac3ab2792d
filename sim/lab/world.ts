/**
 * One run of a lab: its setup, a storm with faults, a calm in which all are healed, and its checks.
 *
 * `run` is a generator that yields after each event that ran the lab's own code. Its caller then lets all promises settle, so
 * `async` code advances between two events and never races with them.
 */

import { toError } from '../../src/base/errors.ts';
import { EVENTS_SETTING } from '../../src/kv/changes/event_flags.ts';
import type { Node } from '../../src/server/node/node.ts';
import { describeModelOp } from '../check/describe_model_op.ts';
import { checkModel, type Model, type ModelCall } from '../check/own_model.ts';
import type { Failure } from '../database/world/result.ts';
import type { TraceProbe } from '../env/probes.ts';
import { SimCrash } from '../env/process.ts';
import type { Recorder } from '../report/recorder.ts';
import { connectTo, type NodeStart, split, startNode, startProxy, urlOf } from './cluster.ts';
import { clientContext, type Drivers, machineContext, type Topology } from './contexts.ts';
import { describeError, isDiskFailure, outcomeOfError, placesIn } from './errors.ts';
import { Failover } from './failover.ts';
import { Cast } from './faults/cast.ts';
import { disturbContext } from './faults/disturb_context.ts';
import { faultyExchange } from './faults/faulty_exchange.ts';
import { Injector } from './faults/injector.ts';
import { type Environment, type Host, Hosts, isNode, labelOf } from './hosts.ts';
import { isThenable } from './json.ts';
import type { ClientContext } from './lab.ts';
import { Marks } from './marks.ts';
import { Database } from './postgres/database.ts';
import type { Engine } from './postgres/engine.ts';
import { Processes } from './processes.ts';
import type { Sources } from './runtime/sources.ts';
import { type LabScenario, US_PER_MS } from './scenario.ts';
import type { LabSettings } from './settings.ts';
import { startStandby } from './standby.ts';
import { Invariant, lastingProblem, problemIn } from './verdict.ts';
import { Workload } from './workload.ts';

export interface WorldOptions {
  /** A lab with processes needs them. */
  readonly sources?: Sources | null;
  /** A lab with `postgres` needs it. */
  readonly postgres?: Engine | null;
  readonly onLine?: ((line: string) => void) | null | undefined;
  readonly recorder?: Recorder | undefined;
  readonly probe?: TraceProbe | undefined;
}

type Steps<Result = void> = Generator<void, Result, void>;

/** Without faults, an operation, the setup or the check may take this long. The driver gives up after 30 s. */
const PATIENCE_MS = 60_000;
/** More events or calls of `isOver` at one instant mean that the code spins. */
const SPINS_MAX = 200_000;
/** The storm starts at a round time. */
const ROUND_US = 100_000;
/** A primary knows its standby once that has followed it for this long. */
const ENROLMENT_MS = 2000;
/** The failures in which something may wait for the network. */
const STANDSTILLS: ReadonlySet<string> = new Set(['eventually', 'hang', 'no recovery']);

export class LabWorld {
  readonly hosts: Hosts;
  readonly injector: Injector;
  readonly marks: Marks;
  readonly workload: Workload;
  readonly processes: Processes;
  failure: Failure | null = null;
  /** The host and the error, if the failure is an exception. */
  thrown: { readonly host: Host; readonly error: unknown } | null = null;
  /** The calls that contradict the model. */
  evidence: readonly ModelCall[] = [];
  isUndecided = false;
  /** For a survey of the run's steps. The first is called when a fault at the storm's start would strike. */
  onStorm: (() => void) | null = null;
  onRequest: ((machine: string) => void) | null = null;
  readonly #settings: LabSettings;
  readonly #scenario: LabScenario;
  readonly #database: Database;
  readonly #recorder: Recorder | null;
  readonly #nodes = new Map<Host, Node>();
  readonly #failover = new Failover();
  /** The clients whose `async` loop still runs. */
  readonly #looping = new Set<Host>();
  #operator: ClientContext | null = null;
  #isOver = false;
  #isDisturbing = false;
  #hasDisturbed = false;
  #invariant: Invariant | null = null;
  #spins = 0;
  #spinsAtUs = 0;

  constructor(
    settings: LabSettings,
    scenario: LabScenario,
    { onLine, recorder, probe, sources = null, postgres = null }: WorldOptions,
  ) {
    this.#settings = settings;
    this.#scenario = scenario;
    this.#recorder = recorder ?? null;
    this.#database = new Database(postgres);
    this.hosts = new Hosts(
      settings,
      scenario,
      {
        onStart: (host, environment) => this.#start(host, environment),
        onPanic: (host, error) => this.#onThrown(host, error),
      },
      this.#recorder,
    );
    this.injector = new Injector(
      this.hosts,
      {
        onCrash: (host) => {
          this.#nodes.delete(host);
          this.processes.onCrash(host);
          this.#looping.delete(host);
          if (host.role === 'postgres') this.#database.onCrash();
          if (host.role === 'client') this.workload.onClientCrash(host.number);
        },
        mayStop: (host) => this.processes.mayStop(host),
        onStop: (host, downMs) => this.processes.stop(host, downMs),
      },
      this.#recorder,
    );
    this.marks = new Marks(this.hosts, this.injector, scenario);
    this.workload = new Workload(settings, scenario, this.hosts);
    this.processes = new Processes({
      settings,
      nodes: scenario.nodes,
      hosts: this.hosts,
      injector: this.injector,
      sources,
      fail: (check, message) => this.fail(check, message),
    });
    this.hosts.trace.onLine = onLine ?? null;
    this.hosts.trace.probe = {
      onEvent: (label, name, a, b) => {
        this.hosts.triggers.onEvent(label);
        (recorder ?? probe)?.onEvent(label, name, a, b);
      },
    };
    recorder?.onStart(() => this.nowUs);
  }

  get nowUs(): number {
    return this.hosts.scheduler.nowUs;
  }

  /** True while an EnvelopeDB node runs, and not the lab's own code. */
  get isInNode(): boolean {
    return this.hosts.all.some((host) => isNode(host) && host.process.isRunning);
  }

  fail(check: string, problem: string): void {
    const message = problem + this.#database.warning;
    this.failure ??= {
      check,
      message: message + (STANDSTILLS.has(check) ? this.hosts.describeWaiting() : ''),
    };
  }

  /** Takes an error of the lab's own code that only Node has seen. */
  onUncaught(error: unknown, isRejection: boolean): void {
    if (!this.#endsAtDiskError(this.hosts.running, error))
      this.fail(
        'exception',
        `${isRejection ? 'nobody awaits a promise that was rejected: ' : ''}${describeError(error)}`,
      );
  }

  /** The whole run, with its checks. */
  *steps(): Steps {
    yield* this.run();
    yield* this.#check();
    this.processes.close();
  }

  /** The setup, the storm and the calm. */
  *run(): Steps {
    const { hosts, workload, injector, marks } = this;
    const { stormMs, faults } = this.#scenario;
    yield* this.#setUp();
    workload.startUs = this.nowUs;
    hosts.note('phase', 'storm');
    marks.isInStorm = true;
    for (const host of hosts.all)
      if (!isServer(host) && host.role !== 'operator' && this.failure === null) hosts.boot(host);
    this.#watchStorm();
    yield;
    for (const fault of faults) if (fault.atUs < stormMs * US_PER_MS) injector.plan(fault);
    if (this.onStorm !== null) hosts.scheduler.soon(this.onStorm);
    yield* this.#advance(this.nowUs + stormMs * US_PER_MS);
    if (this.#isDisturbing && injector.faults === 0)
      this.fail(
        'disturb',
        'the storm has ended without any fault, while disturb still waits. Is stormMs too short, or its line never printed?',
      );
    if (this.failure !== null) return;
    this.#isOver = true;
    workload.calmUs = this.nowUs;
    marks.isInStorm = false;
    injector.healAll();
    hosts.note('phase', 'calm');
    yield;
    yield* this.#advance(this.nowUs + this.#settings.calmMs * US_PER_MS);
    yield* this.#finishPromotion();
    yield* this.#finishOperations();
    yield* this.#finishLoops();
    yield* this.#advance(this.nowUs + PATIENCE_MS * US_PER_MS, () => this.processes.areSettled);
  }

  #watchStorm(): void {
    const { lab } = this.#settings;
    const [{ hosts, injector }, context] = [this, this.#operator];
    if (context === null || this.failure !== null) return;
    if (lab.always !== undefined)
      this.#invariant = new Invariant(lab, context, (problem) => this.fail('always', problem));
    const disturb = async (): Promise<void> => {
      this.#isDisturbing = true;
      const parts = { hosts, injector, cast: new Cast(this.#settings, this.#scenario) };
      await lab.disturb?.(
        Object.assign(disturbContext(context, parts), this.#failover.calls(context, parts)),
      );
      this.#isDisturbing = false;
      this.#hasDisturbed = true;
    };
    if (lab.disturb !== undefined)
      disturb().catch((error: unknown) => this.fail('disturb', describeError(error)));
  }

  *#check(): Steps {
    const { lab, recoveryMs, clients } = this.#settings;
    const calls = this.workload.performed.map(({ call }) => call);
    const hasWorked = this.#settings.processes.size > 0 ? this.processes.hasWorked : this.#hasDisturbed;
    if (clients > 0 ? this.workload.successes === 0 : !hasWorked)
      this.fail('nothing succeeded', this.#whyNothingSucceeded());
    if (!this.workload.hasRecovered) {
      this.fail(
        'no recovery',
        `no operation was answered after the faults had ended, not even ${recoveryMs} ms later (recoveryMs)`,
      );
    }
    if (this.failure !== null) return;
    if (lab.model !== undefined) this.#checkModel(lab.model, calls);
    const names = (['eventually', 'always', 'check'] as const).filter((name) => lab[name] !== undefined);
    if (this.failure !== null || names.length === 0) return;
    this.hosts.note('phase', 'check');
    for (const name of names) {
      const task = (operator: ClientContext): unknown => {
        const context = Object.assign(operator, { calls });
        return name === 'eventually' ? lastingProblem(lab, context, recoveryMs) : lab[name]?.(context);
      };
      const problem = problemIn(
        name,
        yield* this.#operate(name, task, PATIENCE_MS + (name === 'eventually' ? recoveryMs : 0)),
      );
      if (problem !== null) this.fail(name, problem);
    }
  }

  #checkModel(model: Model, calls: readonly ModelCall[]): void {
    try {
      const verdict = checkModel(model, calls, { processNoun: 'client' });
      this.isUndecided = verdict.type === 'undecided';
      if (verdict.type !== 'not-linearizable') return;
      this.evidence = verdict.evidence;
      this.fail('model', verdict.message);
    } catch (error) {
      const { message, cause } = error as Error;
      this.fail('exception', [message, ...placesIn((cause as Error | undefined)?.stack)].join('\n'));
    }
  }

  *#setUp(): Steps {
    const { lab } = this.#settings;
    const [operator, ...others] = this.hosts.all;
    this.hosts.note('phase', 'setup');
    for (const host of others.filter(isServer)) {
      this.hosts.boot(host);
      if (host.role === 'machine') yield;
    }
    this.hosts.boot(operator);
    yield;
    if (this.#scenario.nodes === 0 && lab.setup === undefined) return;
    yield* this.#advance(PATIENCE_MS * US_PER_MS, () => this.#operator !== null);
    // A read waits for the first leader.
    if (this.#scenario.nodes > 0) yield* this.#operate('setup', ({ db }) => db.bucket().get('leader'));
    const { shards, ofNodes } = this.#settings;
    if (shards > 1) yield* this.#operate('setup', (context) => split(context, shards));
    const { keyspaceEvents } = ofNodes;
    if (keyspaceEvents !== null)
      yield* this.#operate('setup', ({ db }) =>
        db.command(['CONFIG', 'SET', EVENTS_SETTING, keyspaceEvents]),
      );
    for (const host of lab.proxy ? others.filter(({ role }) => role === 'process') : [])
      this.hosts.bootBeside(host, (environment) =>
        startProxy(environment, this.#scenario.nodes, (error) => this.#onThrown(host, error)),
      );
    const hasStandby = this.#settings.standby > 0;
    if (hasStandby) {
      yield* this.#catchUp();
      yield* this.#advance(this.nowUs + ENROLMENT_MS * US_PER_MS);
    }
    yield* this.#operate('setup', (context) => lab.setup?.(context));
    if (hasStandby) yield* this.#catchUp();
    yield* this.#advance(Math.ceil(this.nowUs / ROUND_US) * ROUND_US);
  }

  /** Waits until each node of the standby shows all writes so far. */
  *#catchUp(): Steps {
    const { all } = this.hosts;
    const nowMs = all[0].clock.wallMs();
    const isCaughtUp = (): boolean =>
      all.every(
        (host) => host.role !== 'standby' || (this.#nodes.get(host)?.standby?.moment?.timeMs ?? 0) > nowMs,
      );
    yield* this.#advance(this.nowUs + PATIENCE_MS * US_PER_MS, isCaughtUp);
    if (!isCaughtUp()) this.fail('hang', 'the standby does not follow the nodes');
  }

  *#finishPromotion(): Steps {
    const failover = this.#failover;
    if (failover.obstacle === null) return;
    yield* this.#advance(this.nowUs + PATIENCE_MS * US_PER_MS, () => failover.obstacle === null);
    if (failover.obstacle !== null)
      this.fail(
        'hang',
        `promote has not ended, after ${PATIENCE_MS / 1000} s without faults: ${failover.obstacle}`,
      );
  }

  /** Runs a function of the lab on the operator's host, until it has returned. */
  *#operate(
    name: string,
    task: (context: ClientContext) => unknown,
    patienceMs = PATIENCE_MS,
  ): Steps<unknown> {
    const context = this.#operator;
    if (context === null) this.fail('hang', 'the cluster did not start');
    if (context === null || this.failure !== null) return undefined;
    let ending: { readonly value: unknown } | null = null;
    (async () => {
      ending = { value: await task(context) };
    })().catch((error: unknown) => this.fail(name, describeError(error)));
    yield;
    yield* this.#advance(this.nowUs + patienceMs * US_PER_MS, () => ending !== null);
    if (ending === null) this.fail('hang', `${name} did not return within ${patienceMs / 1000} s`);
    return (ending as { readonly value: unknown } | null)?.value;
  }

  *#finishOperations(): Steps {
    const { workload } = this;
    const patienceUs = PATIENCE_MS * US_PER_MS;
    const calmUs = this.nowUs;
    const lastUs =
      workload.startUs +
      (this.#scenario.operations.at(-1)?.atUs ?? 0) +
      this.#settings.recoveryMs * US_PER_MS;
    while (this.failure === null && !workload.isDone) {
      yield* this.#advance(this.nowUs + ROUND_US, () => workload.isDone);
      for (const [client, { call, startUs }] of workload.running) {
        if (this.nowUs < Math.max(calmUs, startUs) + patienceUs) continue;
        this.fail(
          'hang',
          `client ${client} still waits for ${describeModelOp(call.op)}, after ${PATIENCE_MS / 1000} s without faults`,
        );
      }
      const idleSinceUs = Math.max(calmUs, lastUs, workload.performed.at(-1)?.startUs ?? 0);
      if (this.nowUs > idleSinceUs + 2 * patienceUs) this.fail('hang', 'a client cannot connect');
    }
  }

  *#finishLoops(): Steps {
    yield* this.#advance(this.nowUs + PATIENCE_MS * US_PER_MS, () => this.#looping.size === 0);
    for (const host of this.#looping)
      this.fail(
        'hang',
        `startClient of ${labelOf(host)} has not returned, after ${PATIENCE_MS / 1000} s without faults`,
      );
  }

  *#advance(untilUs: number, isDone = (): boolean => false): Steps {
    const { scheduler, all } = this.hosts;
    while (this.failure === null && !isDone() && scheduler.stepUntil(untilUs)) {
      if (this.#isSpinning()) this.fail('hang', `${SPINS_MAX} events ran at one instant`);
      let hasLabRun = false;
      for (const host of all) {
        if (!host.process.hasRun) continue;
        host.process.hasRun = false;
        const node = this.#nodes.get(host);
        // The group of a standby's front has only its sessions.
        if (node?.standby === null) this.#recorder?.onNode(host.lane, node);
        if (!isNode(host)) [hasLabRun, this.hosts.lastRun] = [true, host];
      }
      if (!hasLabRun) continue;
      yield;
      this.hosts.lastRun = null;
      this.#invariant?.onEvent();
    }
  }

  #isSpinning(): boolean {
    if (this.#spinsAtUs !== this.nowUs) this.#spins = 0;
    this.#spinsAtUs = this.nowUs;
    return ++this.#spins > SPINS_MAX;
  }

  #start(host: Host, environment: Environment): void {
    const onBug = (error: unknown): void => this.#onThrown(host, error);
    const watch = (started: unknown): void => {
      if (isThenable(started)) started.then(undefined, onBug);
    };
    const disk = host.disk?.attach(host.process);
    if (host.role === 'process') this.processes.start(host, environment);
    else if (host.role === 'postgres')
      this.#database.start(environment, {
        probe: () => this.hosts.probeFrom(host),
        onUnsupported: (problem) => this.fail('not simulated', problem),
      });
    else if (disk === undefined && this.#scenario.nodes > 0)
      watch(this.#connect(environment).then((drivers) => this.#startClient(host, environment, drivers)));
    else if (disk === undefined) watch(this.#startClient(host, environment, { db: null, standbyDb: null }));
    else if (host.role === 'machine')
      watch(
        this.#settings.lab.startMachine?.(
          machineContext(environment, this.#topologyOf(host, environment), disk, { host, onError: onBug }),
        ),
      );
    else if (host.role === 'node') startNode({ ...environment, disk }, this.#startOf(host));
    else startStandby({ ...environment, disk }, this.#startOf(host), this.#settings.standby);
  }

  #startOf(host: Host): NodeStart {
    return {
      id: host.number,
      nodes: this.#scenario.nodes,
      tuning: this.#settings.ofNodes.tuning,
      logger: { log: (level, event, fields = {}) => this.#recorder?.onLog(host.lane, level, event, fields) },
      onOpen: (node) => {
        this.#nodes.set(host, node);
        this.#recorder?.onUp(host.lane);
      },
      onFailure: (error) => this.#onThrown(host, error),
    };
  }

  async #connect(environment: Environment): Promise<Drivers> {
    const { standby } = this.#settings;
    const db = await connectTo(urlOf('node', this.#scenario.nodes), environment);
    return { db, standbyDb: standby === 0 ? null : await connectTo(urlOf('standby', standby), environment) };
  }

  #topologyOf(host: Host, { network }: Environment): Topology {
    const onRequest = ({ role, number }: Host, machine: string): void => {
      if (role === 'client') this.workload.onRequest(number);
      this.onRequest?.(machine);
    };
    const exchange = faultyExchange({ hosts: this.hosts, injector: this.injector, onRequest }, host, network);
    const { standby, machines } = this.#settings;
    return { nodes: this.#scenario.nodes, standby, machines, exchange };
  }

  #startClient(host: Host, environment: Environment, drivers: Drivers): unknown {
    const { lab } = this.#settings;
    const context = clientContext(environment, this.#topologyOf(host, environment), drivers, {
      ...this.processes.servicesFor(host, environment, (error) => this.#onThrown(host, error)),
      sql: this.#database.sqlFor(environment),
      nowUs: () => this.nowUs,
      isOver: () => this.#askIsOver(),
      succeeded: () => {
        if (host.role === 'client') this.workload.successes++;
      },
    });
    if (host.role === 'operator') {
      this.#operator = context;
      return null;
    }
    if (lab.startClient === undefined) return this.workload.runClient(host, context);
    const started = lab.startClient(context);
    if (!isThenable(started)) return null;
    this.#looping.add(host);
    return started.then(() => this.#looping.delete(host));
  }

  /** A loop whose awaits all fail at once would never let time pass. */
  #askIsOver(): boolean {
    if (this.#isSpinning())
      this.fail(
        'hang',
        describeError(new Error('this loop never waits, so time stands still: await sleep(ms) in it')),
      );
    return this.#isOver || this.failure !== null;
  }

  /** Restarts a machine that has left an error of its disk uncaught. */
  #endsAtDiskError(host: Host | null, error: unknown): boolean {
    if (host?.role !== 'machine' || !host.hasDiskFailed || !isDiskFailure(error)) return false;
    this.injector.onDiskError(host, toError(error).message);
    return true;
  }

  #onThrown(host: Host, error: unknown): void {
    // Code of a crashed process has used that process's disk or network.
    if (error instanceof SimCrash || this.failure !== null) return;
    if (this.#endsAtDiskError(host, error)) return;
    this.thrown = { host, error };
    const running = host.role === 'client' ? this.workload.running.get(host.number) : undefined;
    const during = running === undefined ? '' : `, performing ${describeModelOp(running.call.op)}`;
    const hint =
      outcomeOfError(error) === null
        ? ''
        : '\nFaults cause such errors. Only `perform` and the handler of `serve` may leave them uncaught.';
    this.fail('exception', `${labelOf(host)}${during}: ${describeError(error)}${hint}`);
  }

  #whyNothingSucceeded(): string {
    const { performed } = this.workload;
    if (this.#settings.clients === 0 && this.#settings.processes.size === 0)
      return 'disturb has not returned, so the run has tested nothing';
    if (this.#settings.clients === 0)
      return `no process has received data or printed to its standard output, so the run has tested nothing${this.#scenario.nodes === 0 ? '. If they need Redis, give the lab `nodes: 1`' : ''}`;
    if (this.#settings.lab.startClient !== undefined)
      return 'no client called succeeded(), so the run has tested nothing';
    if (performed.length === 0) return 'there were no operations, so the run has tested nothing';
    return `none of ${performed.length} operations succeeded, so the run has tested nothing. The last one ended with: ${performed.at(-1)?.text}`;
  }
}

/** Servers start before the setup, and the others after it. */
function isServer({ role }: Host): boolean {
  return isNode({ role }) || role === 'machine' || role === 'postgres';
}
