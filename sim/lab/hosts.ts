/** The hosts of a lab, with their clocks, disks and network. */

import { assert } from '../../src/base/assert.ts';
import type { Network } from '../../src/io/network.ts';
import { KEEP_ALIVE_MS } from '../../src/io/node/connection.ts';
import { SimClock } from '../env/clock.ts';
import { SimDisk } from '../env/disk.ts';
import { SimNetwork } from '../env/network.ts';
import { SimProcess } from '../env/process.ts';
import { SimRandom } from '../env/random.ts';
import { Scheduler } from '../env/scheduler.ts';
import { Trace } from '../env/trace.ts';
import type { Recorder } from '../report/recorder.ts';
import { hostNames } from './faults/cast.ts';
import { Triggers } from './faults/triggers.ts';
import type { LabEnvironment } from './lab.ts';
import { Names } from './names.ts';
import { OverlayDisk } from './overlay_disk.ts';
import { postgresHosts } from './postgres/settings.ts';
import { type LabScenario, US_PER_MS } from './scenario.ts';
import type { LabSettings } from './settings.ts';
import { Traffic } from './traffic.ts';

export interface Host {
  /** The operator runs the lab's `setup` and `check`. */
  readonly role: 'operator' | 'node' | 'standby' | 'machine' | 'process' | 'postgres' | 'client';
  /** From 1, within its role. */
  readonly number: number;
  readonly name: string;
  /** Its lane in a report. */
  readonly lane: number;
  readonly process: SimProcess;
  readonly clock: SimClock;
  readonly disk: SimDisk | null;
  /** The disk of a process's host. */
  readonly overlay: OverlayDisk | null;
  lives: number;
  /** A fault of its disk has met this life, and so explains an error that ends it. */
  hasDiskFailed: boolean;
  /** The calls of `save` that have not ended, in this life. */
  savesInFlight: number;
}

export type Environment = LabEnvironment & { readonly random: SimRandom };

export interface HostEvents {
  /** Runs inside the host's new process. */
  onStart(host: Host, environment: Environment): void;
  onPanic(host: Host, error: Error): void;
}

const DISK_FAILURES: ReadonlySet<string> = new Set(['full', 'failed-write', 'failed-sync']);

export class Hosts {
  readonly scheduler = new Scheduler();
  readonly trace = new Trace();
  readonly network: SimNetwork;
  readonly triggers: Triggers;
  /** In the order of their lanes. */
  readonly all: Host[] = [];
  readonly names: Names;
  /** See `LabScenario.draws`. */
  readonly random: SimRandom;
  /** The host that has run last. The promises that settle before the next event are its own. */
  lastRun: Host | null = null;
  readonly #inOrder: SimRandom;
  readonly #byName = new Map<string, Host>();
  readonly #traffic: Traffic;
  readonly #events: HostEvents;
  readonly #recorder: Recorder | null;

  constructor(settings: LabSettings, scenario: LabScenario, events: HostEvents, recorder: Recorder | null) {
    const { scheduler, trace } = this;
    const { seed, noise, draws, networkDelayMsMax, syncMsMax } = scenario;
    this.#inOrder = new SimRandom(noise === 0 ? seed : `${seed}#${noise}`);
    const random =
      draws === 'in order' ? this.#inOrder : new SimRandom(this.#inOrder.seed, () => scheduler.nowUs);
    this.random = random;
    this.#events = events;
    this.#recorder = recorder;
    this.#traffic = new Traffic(
      () => scheduler.nowUs,
      recorder,
      settings.standby > 0 ? ['node', 'standby'] : ['node'],
    );
    this.triggers = new Triggers(scheduler, this.#traffic);
    this.network = new SimNetwork({
      scheduler,
      random: random.fork('network'),
      trace,
      probe: this.triggers,
      faults: { latencyUs: { min: 50, max: Math.max(100, networkDelayMsMax * US_PER_MS) } },
    });
    const add = (role: Host['role'], name: string, at: number): void => {
      const process = new SimProcess(name, scheduler);
      const clock = new SimClock(scheduler, process, { offsetMs: 0, driftPpm: 0 });
      const faults = { syncUs: { min: 100, max: Math.max(200, syncMsMax * US_PER_MS) } };
      const ofDisk = random.fork(`disk of ${name}`);
      const onInjury = ({ kind }: { readonly kind: string }): void => {
        host.hasDiskFailed ||= DISK_FAILURES.has(kind);
      };
      const host: Host = {
        ...{ role, number: at + 1, name, lane: this.all.length, process, clock },
        disk:
          isNode({ role }) || role === 'machine'
            ? new SimDisk({ scheduler, random: ofDisk, trace, faults, onInjury })
            : null,
        overlay: role === 'process' ? new OverlayDisk(ofDisk) : null,
        lives: 0,
        hasDiskFailed: false,
        savesInFlight: 0,
      };
      process.onPanic = (error) => events.onPanic(host, error);
      this.all.push(host);
      this.#byName.set(name, host);
      // Probes would change the saved scenarios of labs without processes.
      if (role === 'postgres' || (isNode(host) && settings.processes.size > 0)) this.#planProbes(process);
    };
    add('operator', 'operator', 0);
    const names = {
      node: hostNames('node', scenario.nodes),
      standby: hostNames('standby', settings.standby),
      machine: hostNames('machine', settings.machines),
      process: [...settings.processes.keys()],
      postgres: postgresHosts(settings.lab),
      client: hostNames('client', scenario.clients),
    };
    for (const role of ['node', 'machine', 'standby', 'process', 'postgres', 'client'] as const)
      for (const [at, name] of names[role].entries()) add(role, name, at);
    // Shrinking drops nodes and clients, which must not move the addresses of processes.
    this.names = new Names(
      [
        ...names.process,
        ...names.postgres,
        ...names.machine,
        ...names.standby,
        ...names.node,
        ...names.client,
        'operator',
      ],
      settings.processes,
    );
  }

  /** The host whose code runs now. */
  get running(): Host | null {
    return this.all.find(({ process }) => process.isRunning) ?? this.lastRun;
  }

  named(name: string): Host {
    const host = this.#byName.get(name);
    assert(host !== undefined, 'the lab has this host', { name });
    return host;
  }

  note(label: string, name: string, lane = 0, hashed = name): void {
    this.trace.setTime(this.scheduler.nowUs);
    this.trace.named(label, name, lane, 0, hashed);
  }

  /** The half-open connections and unanswered commands, as lines to append to a message. */
  describeWaiting(): string {
    const { links } = this.network;
    return this.#traffic.describe({
      halfOpen: links.flatMap(({ halfOpen }) => halfOpen ?? []),
      open: new Set(links.flatMap(({ client, number }) => (client.isClosed ? [] : number))),
      labels: new Map(this.all.map((host) => [host.name, labelOf(host)])),
    });
  }

  boot(host: Host): void {
    const { name, process, clock, lane } = host;
    if (host.disk !== null || host.role === 'process' || host.lives > 0) this.note('boot', name, lane);
    if (!isNode(host)) this.#recorder?.onUp(lane);
    process.restart();
    host.hasDiskFailed = host.disk?.condition.isLimited ?? host.overlay?.isFailing ?? false;
    host.savesInFlight = 0;
    this.lastRun = host;
    const network = this.network.attach(process, name);
    const random = (host.role === 'machine' || host.role === 'client' ? this.random : this.#inOrder).fork(
      `${name}.${++host.lives}`,
    );
    process.run(() => this.#events.onStart(host, { name, clock, network, random }));
  }

  /** Starts a second program on the host. It shares the host's network faults, and no others. */
  bootBeside(host: Host, start: (environment: Environment) => void): void {
    const { name } = host;
    const process = new SimProcess(`beside ${name}`, this.scheduler);
    const clock = new SimClock(this.scheduler, process, { offsetMs: 0, driftPpm: 0 });
    process.onPanic = host.process.onPanic;
    this.#planProbes(process);

    process.run(() =>
      start({
        name,
        clock,
        network: this.network.attach(process, name),
        random: this.#inOrder.fork(process.name),
      }),
    );
  }

  /** The host's network, for a process that no fault strikes. */
  attachBeside({ name }: Host): Network {
    return this.network.attach(new SimProcess(`beside ${name}`, this.scheduler), name);
  }

  /** Sends TCP keep-alive probes on the host's connections. */
  probeFrom({ process }: Host): void {
    this.network.probeFrom(process);
  }

  /** Our servers use TCP keep-alive, so they drop the connections of peers that have vanished. */
  #planProbes(process: SimProcess): void {
    this.scheduler.after(KEEP_ALIVE_MS * US_PER_MS, () => {
      this.network.probeFrom(process);
      this.#planProbes(process);
    });
  }
}

/** Whether it runs EnvelopeDB, and none of the lab's own code. */
export function isNode({ role }: Pick<Host, 'role'>): boolean {
  return role === 'node' || role === 'standby';
}

export function labelOf({ role, number, name }: Host): string {
  if (role === 'process' || role === 'postgres') return name;
  return role === 'operator' ? 'the operator' : `${role} ${number}`;
}
