/** Starts, stops and restarts the Node processes of a lab, as a service manager would. `runtime/` is what each of them runs on. */

import { assert } from '../../src/base/assert.ts';
import { PROXY_PORT, urlOf } from './cluster.ts';
import { describeError, isDiskFailure } from './errors.ts';
import { type Injector, RESTART_MS } from './faults/injector.ts';
import { type Environment, type Host, type Hosts, labelOf } from './hosts.ts';
import type { ClientContext } from './lab.ts';
import { labFetch } from './lab_fetch.ts';
import { CLUSTER } from './names.ts';
import { PORT } from './node_settings.ts';
import { Output } from './output.ts';
import { POSTGRES_VARIABLES } from './postgres/settings.ts';
import type { ProcessSettings } from './process_settings.ts';
import { EventLoop, type LoopEvents } from './runtime/event_loop.ts';
import type { Exit } from './runtime/process_object.ts';
import { Program } from './runtime/program.ts';
import type { Sources } from './runtime/sources.ts';
import { US_PER_MS } from './scenario.ts';
import type { LabSettings } from './settings.ts';

const ENDED_BY_SIGTERM = 143;

interface Life {
  readonly settings: ProcessSettings;
  readonly program: Program;
  readonly flush: () => void;
  /** After SIGTERM: how long the process stays down once it has ended. */
  downMs: number | null;
}

export interface ProcessParts {
  readonly settings: LabSettings;
  readonly nodes: number;
  readonly hosts: Hosts;
  readonly injector: Injector;
  /** Null in a lab without processes. */
  readonly sources: Sources | null;
  readonly fail: (check: string, message: string) => void;
}

export class Processes {
  readonly output: Output;
  /** Some process has printed to its standard output, or received data. */
  hasWorked = false;
  /** The hosts that have had SIGTERM, and have not started again. */
  readonly #stopping = new Set<Host>();
  #hasStarted = false;
  readonly #parts: ProcessParts;
  readonly #lives = new Map<Host, Life>();
  readonly #pids = new Map<Host, Set<number>>();
  /** The event loops on which the lab's own functions run `fetch`. */
  readonly #labLoops = new Set<EventLoop>();

  constructor(parts: ProcessParts) {
    this.#parts = parts;
    this.output = new Output(parts.hosts);
  }

  get areSettled(): boolean {
    return this.#stopping.size === 0;
  }

  /** What the lab's own functions on this host know of the processes. */
  servicesFor(
    host: Host,
    environment: Environment,
    onBug: (error: unknown) => void,
  ): Pick<ClientContext, 'output' | 'printed' | 'fetch'> {
    const { hosts, settings } = this.#parts;
    const { process } = host;
    let fetch: ClientContext['fetch'] | undefined;
    return {
      output: this.output.lines,
      printed: (pattern) =>
        new Promise((resolve) => {
          const { generation } = process;
          // The caller goes on in an event of its own, after the callback that has printed.
          this.output.onNext(pattern, (line) =>
            hosts.scheduler.soon(() => process.runAs(generation, () => resolve(line))),
          );
        }),
      fetch: (url, init) => {
        if (settings.processes.size === 0) throw new TypeError('fetch needs a lab with `processes`');
        if (!this.#hasStarted)
          throw new TypeError('processes start after the setup, so it cannot fetch: write its data with db');
        fetch ??= labFetch(this.#loopFor(host, environment, onBug));
        return fetch(url, init);
      },
    };
  }

  start(host: Host, environment: Environment): void {
    const {
      hosts,
      sources,
      fail,
      settings: { lab, processes },
    } = this.#parts;
    const settings = processes.get(host.name);
    assert(
      settings !== undefined && sources !== null && host.overlay !== null,
      'a process has settings, sources and a disk',
    );
    const { print, flush } = this.output.open(host);
    const launch = {
      ...settings,
      env: {
        HOSTNAME: host.name,
        ...this.#clusterVariables(),
        ...(lab.postgres && POSTGRES_VARIABLES),
        ...settings.env,
      },
      disk: host.overlay,
      pids: this.#pids.getOrInsert(host, new Set()),
      takenPorts: lab.proxy ? [PROXY_PORT] : [],
    };
    const program = new Program(environment, hosts.names, sources, launch, {
      print: (stream, bytes) => {
        this.hasWorked ||= stream === 'stdout';
        print(stream, bytes);
      },
      onInput: () => {
        this.hasWorked = true;
      },
      onFailure: (check, error) =>
        fail(check, `${labelOf(host)}: ${describeError(error).replace(/^Error: /, '')}`),
      onExit: (exit) => this.#onExit(host, life, exit),
    });
    const life: Life = { settings, program, flush, downMs: null };
    this.#lives.set(host, life);
    this.#hasStarted = true;
    this.#stopping.delete(host);
  }

  onCrash(host: Host): void {
    const life = this.#lives.get(host);
    this.#lives.delete(host);
    life?.program.kill();
    life?.flush();
  }

  /** False if it is down or stopping. */
  mayStop(host: Host): boolean {
    return this.#lives.get(host)?.downMs === null;
  }

  /** Sends SIGTERM, and kills the process if it is still there after its `graceMs`. */
  stop(host: Host, downMs: number): void {
    const life = this.#lives.get(host);
    assert(life !== undefined, 'only a running process is stopped');
    life.downMs = downMs;
    this.#stopping.add(host);
    this.#parts.hosts.scheduler.soon(host.process.guard(() => life.program.signal('SIGTERM')));
    this.#killAfter(life.settings.graceMs, host, downMs);
  }

  /** Frees what the processes hold, when the run is over. */
  close(): void {
    for (const { program } of this.#lives.values()) program.kill();
    this.#lives.clear();
    for (const loop of this.#labLoops) loop.end('kill');
  }

  #loopFor({ process }: Host, environment: Environment, onBug: (error: unknown) => void): EventLoop {
    const events: LoopEvents = {
      onUncaught: onBug,
      onFailure: (_check, error) => onBug(error),
      onEmpty() {},
      onInput() {},
    };
    const loop = new EventLoop(environment, this.#parts.hosts.names, events, 'lab');
    this.#labLoops.add(loop);
    process.onceCrashed(() => this.#labLoops.delete(loop) && loop.end('kill'));
    return loop;
  }

  #killAfter(ms: number, { process, name }: Host, downMs: number): void {
    const { hosts, injector } = this.#parts;
    const { generation } = process;
    hosts.scheduler.after(ms * US_PER_MS, () => {
      if (process.generation === generation) injector.inject({ kind: 'kill', node: name, forMs: downMs });
    });
  }

  #onExit(host: Host, { settings: { restart }, flush, downMs }: Life, exit: Exit): void {
    const { injector, fail } = this.#parts;
    this.#lives.delete(host);
    flush();
    const hasFailed =
      'uncaught' in exit || (exit.code !== 0 && (downMs === null || exit.code !== ENDED_BY_SIGTERM));
    const isOfDisk = host.hasDiskFailed && (!('uncaught' in exit) || isDiskFailure(exit.uncaught));
    const restarts = restart === 'always' || ((restart === 'on-failure' || isOfDisk) && hasFailed);
    injector.onExit(host, exit.code, downMs ?? (restarts ? RESTART_MS : null));
    if (!hasFailed || restarts) return;
    const last = this.output.lines.findLast((line) => line.host === host.name);
    const why =
      'uncaught' in exit
        ? `: ${describeError(exit.uncaught)}`
        : ` has exited with code ${exit.code}${last ? `, after printing: ${last.text}` : ''}`;
    const advice = /Cannot find (module|package)|^: (Syntax|Reference)Error/.test(why)
      ? ''
      : "\nIf the process may fail, give it `restart: 'on-failure'`.";
    fail('exception', `${labelOf(host)}${why}${exit.advice ? `\n${exit.advice}` : advice}`);
  }

  #clusterVariables(): Record<string, string> {
    const { nodes, settings } = this.#parts;
    if (nodes === 0) return {};
    const [host, port] = settings.lab.proxy ? ['127.0.0.1', PROXY_PORT] : [CLUSTER, PORT];
    return {
      REDIS_URL: `redis://${host}:${port}`,
      REDIS_HOST: host,
      REDIS_PORT: `${port}`,
      ENVELOPEDB_URL: urlOf('node', nodes),
      ...(settings.standby > 0 && {
        REDIS_STANDBY_URL: `redis://standby:${PORT}`,
        ENVELOPEDB_STANDBY_URL: urlOf('standby', settings.standby),
      }),
    };
  }
}
