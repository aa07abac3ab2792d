/**
 * Strikes a lab's hosts with the faults of `sim/faults`, ends each after its time, and notes what has happened. A fault that does not
 * fit, such as a crash of a dead process, does nothing.
 */
import type { CrashShapes } from '../../env/disk.ts';
import { endOf, type Fault, type Route } from '../../faults/fault.ts';
import { damagedFiles, inject, type Stage } from '../../faults/inject.ts';
import type { Recorder } from '../../report/recorder.ts';
import { type Host, type Hosts, labelOf } from '../hosts.ts';
import { DRAFT } from '../saved_state.ts';
import { describeAction, describeAim, describeDamage } from './fault_texts.ts';
import { type HostFault, isOfRequest, type LabFault, type Outage, type RequestFault } from './lab_fault.ts';
import { describeLosses, filesOn } from './losses.ts';

/** Something that has happened to a host, at a time since the start of the run. */
export interface Struck {
  readonly atUs: number;
  readonly text: string;
  /** Only where a fault begins. */
  readonly fault?: Outage;
}

export interface ProgramEvents {
  onCrash(host: Host): void;
  /** Whether the host has a process that takes SIGTERM. */
  mayStop(host: Host): boolean;
  onStop(host: Host, downMs: number): void;
}

/** A process that has ended by itself, or after the storm, is down this long. */
export const RESTART_MS = 100;
const US_PER_MS = 1000;
/** A second fault of these kinds on the same host would end the first. */
const EXCLUSIVE: ReadonlySet<string> = new Set(['drift', 'slow-disk', 'slow-network', 'disk-full']);

export class Injector {
  readonly struck: Struck[] = [];
  /** The faults of the scenario that have taken effect, and when. */
  readonly struckAtUs = new Map<Outage, number>();
  faults = 0;
  crashes = 0;
  readonly #hosts: Hosts;
  readonly #events: ProgramEvents;
  readonly #recorder: Recorder | null;
  /** How many faults block each route. */
  readonly #blocks = new Map<string, number>();
  /** The current faults of `EXCLUSIVE`, by kind and host. */
  readonly #lasting = new Set<string>();
  /** Each ends one current fault. */
  readonly #cures = new Set<() => void>();
  /** The hosts that start again only in the calm. */
  readonly #lost = new Set<string>();
  #ofRequests: { readonly fault: Outage & RequestFault; left: number }[] = [];
  #isHealed = false;

  constructor(hosts: Hosts, events: ProgramEvents, recorder: Recorder | null) {
    this.#hosts = hosts;
    this.#events = events;
    this.#recorder = recorder;
  }

  /** Call it at the start of the storm. */
  plan(fault: LabFault): void {
    const { scheduler, triggers } = this.#hosts;
    const { atUs, when } = fault;
    const strike = (): void => void (this.#isHealed || this.inject(fault, describeAim(fault)));
    scheduler.after(atUs, when === undefined ? strike : () => triggers.await(when, strike));
  }

  /** Returns false if the fault does not fit. @param aim Follows the fault's text. */
  inject(fault: Outage, aim = ''): boolean {
    if (isOfRequest(fault)) {
      this.#ofRequests.push({ fault, left: fault.count });
      return true;
    }
    const key = `${fault.kind} ${'node' in fault ? fault.node : ''}`;
    const aimed = fault.kind === 'damage' ? this.#aimDamage(fault) : fault;
    if (aimed === null || this.#lasting.has(key) || !this.#fits(aimed)) return false;
    if (EXCLUSIVE.has(fault.kind)) this.#lasting.add(key);
    this.#count(fault);
    const process = 'node' in fault ? this.#hosts.named(fault.node).process : null;
    const generation = process?.generation;
    this.#apply(aimed, fault, aim);
    const end = endOf(aimed);
    if (end !== null)
      this.endAfter(fault.forMs, () => {
        this.#lasting.delete(key);
        if (end.kind !== 'resume' || process?.generation === generation) this.#apply(end, null);
      });
    return true;
  }

  /** The host stays down, also if an earlier crash of it ends. */
  crashUntilCalm(name: string): void {
    this.inject({ kind: 'crash', node: name, forMs: 0 }, ', and stays down');
    this.#lost.add(name);
    this.#cures.add(() => this.#lost.delete(name) && this.#apply({ kind: 'boot', node: name }, null));
  }

  /** The fault that hits this request, if one does. */
  faultOfRequest(from: Host, machine: string, text: () => string): (Outage & RequestFault) | null {
    const due = this.#ofRequests.filter((one) => one.fault.node === machine && --one.left <= 0).at(0);
    if (due === undefined) return null;
    const { fault } = due;
    const to = this.#hosts.named(machine);
    const how =
      fault.kind === 'late' ? `is held up for ${fault.forMs} ms` : `will come again in ${fault.forMs} ms`;
    const line = `the request ${text()} from ${labelOf(from)} to ${labelOf(to)} ${how}`;
    this.#ofRequests = this.#ofRequests.filter((one) => one !== due);
    this.#count(fault);
    this.tell(line, fault);
    this.#recorder?.onOtherFault(to.lane, line);
    return fault;
  }

  /** A process has ended by itself. @param downMs Null if it does not start again. */
  onExit(host: Host, code: number, downMs: number | null): void {
    this.tell(`${labelOf(host)} exits with code ${code}`);
    this.#hosts.note('exit', `${host.name} code ${code}`, host.lane);
    host.process.crash();
    if (downMs !== null) this.endAfter(downMs, () => this.#apply({ kind: 'boot', node: host.name }, null));
  }

  /** A machine has left an error of its failing disk uncaught. It runs nothing more, and starts again. */
  onDiskError({ name, process }: Host, message: string): void {
    const { generation } = process;
    process.pause();
    this.#hosts.scheduler.soon(() => {
      if (process.generation === generation)
        this.inject({ kind: 'crash', node: name, forMs: RESTART_MS }, ` at a disk error (${message})`);
    });
  }

  healAll(): void {
    this.#isHealed = true;
    this.#ofRequests = [];
    for (const { disk, overlay } of this.#hosts.all) (disk ?? overlay)?.heal();
    for (const cure of [...this.#cures]) cure();
  }

  tell(text: string, fault?: Outage): void {
    this.struck.push({ atUs: this.#hosts.scheduler.nowUs, text, ...(fault && { fault }) });
  }

  /** Tells of a step of the operator, in the report too. */
  announce(text: string): void {
    this.tell(text);
    this.#recorder?.onOtherFault(this.#hosts.named('operator').lane, text);
  }

  #count(fault: Outage): void {
    this.faults++;
    this.struckAtUs.set(fault, this.#hosts.scheduler.nowUs);
  }

  /** Ends a fault after this time, or with the storm. */
  endAfter(ms: number, undo: () => void): void {
    const cure = (): void => {
      if (this.#cures.delete(cure)) undo();
    };
    this.#cures.add(cure);
    this.#hosts.scheduler.after((this.#isHealed ? Math.min(ms, RESTART_MS) : ms) * US_PER_MS, cure);
  }

  #fits(fault: HostFault): boolean {
    if (!('node' in fault)) return fault.kind !== 'cut' || fault.routes.length > 0;
    const host = this.#hosts.named(fault.node);
    if (fault.kind === 'stop') return this.#events.mayStop(host);
    if (fault.kind === 'pause') return host.process.alive && !host.process.paused;
    return host.process.alive || (fault.kind !== 'crash' && fault.kind !== 'kill');
  }

  /** It spares the draft of `save`, which would fail if that vanished. */
  #aimDamage(fault: Outage & { kind: 'damage' }): HostFault | null {
    const { disk } = this.#hosts.named(fault.node);
    const all = disk === null ? [] : damagedFiles(disk, { ...fault, which: 0 });
    const paths = all.filter((path) => path !== DRAFT);
    const at = all.indexOf(paths[Math.floor((fault.which * paths.length) / 1000)]);
    return at === -1 ? null : { ...fault, which: Math.ceil((1000 * at) / all.length) };
  }

  /** @param begun Null for the end of a fault. */
  #apply(action: Fault<string>, begun: Outage | null, aim = ''): void {
    if (action.kind === 'boot' && this.#lost.has(action.node)) return;
    const host = 'node' in action ? this.#hosts.named(action.node) : null;
    const text =
      action.kind === 'damage' && host?.disk
        ? `${damagedFiles(host.disk, action)[0]} of ${labelOf(host)} ${describeDamage(action.how)}`
        : describeAction(action, (name) => labelOf(this.#hosts.named(name))) + aim;
    this.tell(text, begun ?? undefined);
    // A report reads cuts, starts and ends from the trace.
    if (!['cut', 'join', 'stop', 'boot', 'crash', 'kill'].includes(action.kind)) {
      this.#recorder?.onFault({ ...action, ...(host && { node: host.lane }) } as Fault, text);
      this.#hosts.note('fault', text, host?.lane);
    }
    if (
      host !== null &&
      (action.kind === 'disk-full' || (action.kind === 'disk-error' && host.disk === null))
    )
      host.hasDiskFailed = true;
    const isOfRoutes = action.kind === 'cut' || action.kind === 'join';
    inject(
      this.#stageOf(begun?.forMs ?? 0),
      isOfRoutes ? { ...action, routes: this.#countBlocks(action) } : action,
    );
  }

  /** Returns the routes that change: a route flows again only when the last cut of it has ended. */
  #countBlocks({ kind, routes }: Fault<string> & { kind: 'cut' | 'join' }): Route<string>[] {
    return routes.filter((route) => {
      const count = (this.#blocks.get(route.join('>')) ?? 0) + (kind === 'cut' ? 1 : -1);
      this.#blocks.set(route.join('>'), count);
      return kind === 'cut' || count === 0;
    });
  }

  #stageOf(downMs: number): Stage<string> {
    const hosts = this.#hosts;
    return {
      network: hosts.network,
      nameOf: (name) => name,
      partsOf: (name) => hosts.named(name),
      crash: (name, shapes) => this.#crash(hosts.named(name), shapes),
      kill: (name) => this.#crash(hosts.named(name), null),
      boot: (name) => hosts.boot(hosts.named(name)),
      stop: (name) => {
        this.#events.onStop(hosts.named(name), downMs);
        hosts.note('signal', 'SIGTERM', hosts.named(name).lane);
      },
    };
  }

  /** @param shapes Null if the host keeps its power. */
  #crash(host: Host, shapes: CrashShapes | null): void {
    const { disk, overlay, role, lane } = host;
    this.#hosts.note('crash', host.name, lane);
    this.crashes++;
    host.process.crash();
    this.#events.onCrash(host);
    if (shapes === null) return;
    const before = role === 'machine' && disk !== null ? filesOn(disk) : null;
    disk?.crash(shapes);
    const lost =
      disk !== null && before !== null ? describeLosses(before, filesOn(disk), host.savesInFlight > 0) : null;
    if (lost !== null) {
      this.tell(`${labelOf(host)} loses ${lost}`);
      this.#recorder?.onOtherFault(lane, `loses ${lost}`);
    }
    if (overlay?.losePower()) this.tell(`${labelOf(host)} loses power, with files that are not synced`);
  }
}
