/** The three nodes of the vectors profile, tuned differently at each start, and the faults that strike them. */

import { sometimes } from '../../../../src/base/rare.ts';
import type { LogFields } from '../../../../src/io/logger.ts';
import type { NodeOptions } from '../../../../src/server/node.ts';
import type { SimRandom } from '../../../env/random.ts';
import type { Machine } from '../../machine.ts';
import type { DirectedRun } from '../directed_run.ts';
import { SimWorkers, WORKER_FAILURE } from './sim_workers.ts';

const FAULTS = [
  'crash',
  'crash-building',
  'crash-saving',
  'partition',
  'checkpoint-rot',
  'table-rot',
  'full-disk',
  'worker',
] as const;
type Fault = (typeof FAULTS)[number];

/** How many times a table tries a read before it reports damage. */
const READ_ATTEMPTS = 5;
const CHECKPOINT = /\/vectors-\d+$/;
const TICK_MS = 2;
const US_PER_MS = 1000;
/** How long a targeted crash waits for its trigger. */
const AMBUSH_MS = 150;

export class Cluster {
  readonly run: DirectedRun;
  /** The workers of each machine. A restart replaces them. */
  readonly workers = new Map<Machine, SimWorkers>();
  /** The machine that is cut off or has a full disk. */
  impaired: Machine | null = null;
  readonly #random: SimRandom;
  readonly #faults: readonly Fault[];
  /** Only one machine's tables rot, so that the others can repair them. */
  #rotting: Machine | null = null;
  readonly #withRottenCheckpoint = new Set<Machine>();
  readonly #onceFull = new Set<Machine>();
  #ambush: { readonly machine: Machine; readonly fault: Fault } | null = null;
  /** When the current fault ends, or null if there is none. */
  #healAtMs: number | null = null;

  constructor(run: DirectedRun) {
    this.run = run;
    this.#random = run.random.fork('faults');
    this.#faults = FAULTS.filter((fault) =>
      this.#random.chance(fault === 'worker' || fault === 'table-rot' ? 250 : 600),
    );
    run.hooks.options = (machine) => this.#nodeOptions(machine);
    run.hooks.onLog = (machine, event, fields) => this.#onEvent(machine, event, fields);
    this.heal();
  }

  tick(): void {
    const { scheduler } = this.run.world;
    const untilUs = scheduler.nowUs + TICK_MS * US_PER_MS;
    while (this.#ambush !== null && scheduler.stepUntil(untilUs))
      this.#crashIfDue(this.#ambush.machine, this.#ambush.fault);
    scheduler.runUntil(untilUs);
    this.run.advance(0);
    if (this.#healAtMs !== null && this.run.nowMs >= this.#healAtMs) this.heal();
  }

  /** Injects a fault, unless one still lasts. */
  strike(): void {
    const [random, run] = [this.#random, this.run];
    const machine = random.pick(run.machines);
    if (this.#healAtMs !== null || this.#faults.length === 0 || run.running.length < run.machines.length)
      return;
    const fault = random.pick(this.#faults);
    switch (fault) {
      case 'crash':
        for (const victim of random.chance(150) ? run.machines : [machine]) this.#crash(victim);
        break;
      case 'crash-building':
      case 'crash-saving':
        this.#ambush = { machine, fault };
        this.#healAtMs = run.nowMs + AMBUSH_MS;
        break;
      case 'partition':
      case 'full-disk':
        this.#impair(machine, fault);
        break;
      case 'checkpoint-rot':
        if (!this.#rot(machine, CHECKPOINT)) break;
        this.#withRottenCheckpoint.add(machine);
        this.#crash(machine);
        break;
      case 'table-rot':
        this.#rotting ??= machine;
        this.#rot(this.#rotting, /\/table-\d+$/);
        // A restart makes the indexes read the tables.
        if (random.chance(500)) this.#crash(this.#rotting);
        break;
      case 'worker': {
        const workers = this.workers.get(machine);
        if (workers !== undefined) workers.failures = random.between(1, 3);
      }
    }
  }

  /** Restarts a node so that it finds a corrupt checkpoint, or its first read of a table fails. */
  restartOne(): void {
    const { run } = this;
    const machine = this.#rotting ?? this.#random.pick(run.machines);
    run.crash(machine);
    run.boot(machine);
    if (this.#random.chance(600)) {
      if (this.#rot(machine, CHECKPOINT)) this.#withRottenCheckpoint.add(machine);
      return;
    }
    this.#rotting = machine;
    run.hooks.onOpen = () => {
      for (let after = 1; after <= READ_ATTEMPTS; after++) machine.disk.failRead({ kind: 'table', after });
    };
  }

  heal(): void {
    this.#healAtMs = null;
    this.#ambush = null;
    this.impaired = null;
    this.run.heal();
    for (const workers of this.workers.values()) workers.failures = 0;
    for (const { disk } of this.run.machines) disk.heal();
    this.run.boot(...this.run.machines);
  }

  #impair(machine: Machine, fault: Fault): void {
    this.impaired = machine;
    this.#healAtMs = this.run.nowMs + this.#random.between(50, 400);
    if (fault === 'partition') this.run.cutOff(machine);
    else {
      this.#onceFull.add(machine);
      machine.disk.fill(this.#random.below(4000));
    }
  }

  #crash(machine: Machine): void {
    this.#ambush = null;
    this.run.crash(machine);
    this.#healAtMs = this.run.nowMs + this.#random.pick([10, 30, 150]);
  }

  #crashIfDue(machine: Machine, fault: Fault): void {
    const { node, disk } = machine;
    if (node === null || !this.#random.chance(150)) return;
    if (fault === 'crash-building') {
      const { pending, memoryBytes } = node.replica.maintenance.vectors.totals;
      if (pending === 0 || memoryBytes === 0) return;
      sometimes('a node crashes while it builds a vector index');
    } else {
      if (!disk.files().some((path) => /\/vectors-\d+\.new$/.test(path))) return;
      sometimes('a node crashes while it writes a vector checkpoint');
    }
    this.#crash(machine);
  }

  /** Corrupts a matching file. Returns false if there is none. */
  #rot({ disk }: Machine, pattern: RegExp): boolean {
    const paths = disk.files().filter((path) => pattern.test(path) && disk.sizeOf(path) > 0);
    if (paths.length === 0) return false;
    const path = this.#random.pick(paths);
    const at = this.#random.below(disk.sizeOf(path));
    if (this.#random.chance(200)) disk.breakSector(path, at);
    else disk.flipByte(path, at);
    return true;
  }

  #nodeOptions(machine: Machine): Partial<NodeOptions> {
    const random = this.#random;
    const workers = new SimWorkers(random, machine.clock);
    this.workers.set(machine, workers);
    return {
      store: { memtableBytes: random.pick([1 << 13, 1 << 14, 1 << 15]), blockBytes: 1024 },
      log: { segmentBytes: 1 << 13, cacheBytes: 1 << 14 },
      snapshots: { logTailEntries: random.pick([1, 1, 20]) },
      vectors: {
        kernel: random.chance(650) ? 'simd' : 'scalar',
        workers: random.chance(750) ? workers : undefined,
        indexedFrom: random.pick([1, 16, 40]),
        checkpointChanges: random.pick([4, 16, 48]),
        inlineWorkMax: random.pick([0, 0, 750_000]),
      },
    };
  }

  /** Indexes swallow their errors, failed assertions too. So each one that they log needs an injected cause. */
  #onEvent(machine: Machine, event: string, fields: LogFields): void {
    const why = String(fields.why);
    let isExplained = event !== 'state-diverged';
    if (event === 'vector-index-failed') {
      sometimes('a vector index fails');
      isExplained = why === WORKER_FAILURE || (machine === this.#rotting && /table-\d+/.test(why));
    } else if (event === 'vector-checkpoint-ignored') {
      sometimes('a damaged vector checkpoint is ignored');
      isExplained =
        this.#withRottenCheckpoint.has(machine) || (machine === this.#rotting && /table-\d+/.test(why));
    } else if (event === 'vector-checkpoint-failed') {
      sometimes('a vector checkpoint meets a full disk');
      isExplained = this.#onceFull.has(machine);
    } else if (event === 'snapshot-installed') sometimes('a raft snapshot brings vectors');
    if (!isExplained)
      this.run.world.fail('vectors', `${machine.host} logged ${event} ${JSON.stringify(fields)}`);
  }
}
