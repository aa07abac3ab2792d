/** Starts, stops, kills and crashes nodes. A node may stop by itself only if a disk fault explains it. */

import { isShortage } from '../../../src/base/shortage.ts';
import type { LogFields, Logger, LogLevel } from '../../../src/io/logger.ts';
import type { Address } from '../../../src/io/network.ts';
import { DEFAULTS } from '../../../src/lsm/store_options.ts';
import { DEFAULT_FLOW } from '../../../src/raft/flow.ts';
import { Node } from '../../../src/server/node/node.ts';
import type { CrashShapes } from '../../env/disk.ts';
import { SimCrash } from '../../env/process.ts';
import { simSecrets } from '../../env/secrets.ts';
import type { Probe } from '../../report/probe.ts';
import type { Settings } from './checks/power_cut.ts';
import type { PowerCutWatch } from './checks/power_cut_watch.ts';
import type { Machine } from './machine.ts';
import type { NodeControl, NodeHooks, WorldState } from './state.ts';

/** A disk that the nemesis fills keeps less than this, or a little more. */
const DISK_RESERVE_BYTES = 4096;

export const DATA = '/data';
/** By default, replicas compare their digests after this many entries. */
const DIGEST_WINDOW_ENTRIES = 8;

export interface LifecycleParts {
  readonly powerCuts: PowerCutWatch;
  readonly founders: readonly Address[];
  /** Observes the run for a report, if there is one. */
  readonly probe: Probe | null;
  readonly onLine: ((line: string) => void) | null;
}

export class Lifecycle implements NodeControl {
  readonly hooks: NodeHooks = {
    options: () => ({}),
    onOpen: () => {},
    onLog: ({ id }, event, fields) => {
      // Disk damage must never make replicas diverge.
      if (event === 'state-diverged') this.#world.fail('divergence', `node ${id}: ${JSON.stringify(fields)}`);
    },
  };
  readonly #world: WorldState;
  readonly #parts: LifecycleParts;
  #incarnations = 0;

  constructor(world: WorldState, parts: LifecycleParts) {
    this.#world = world;
    this.#parts = parts;
  }

  /** Starts the node of a machine whose process is not running. */
  boot(machine: Machine): void {
    if (!this.#world.atlas.mayStart(machine.id)) {
      this.#world.atlas.onEnded(machine.id);
      return;
    }
    this.#world.note('boot', machine.id);
    this.#world.members.want(machine.id);
    machine.process.restart();
    machine.process.run(() => this.#open(machine));
    this.#world.onBoot(machine.id);
  }

  /** Cuts a machine's power. Unsynced data may be lost. */
  crash(machine: Machine, shapes: CrashShapes = {}): void {
    this.#world.note('crash', machine.id);
    this.#world.crashes++;
    machine.node = null;
    machine.process.crash();
    machine.disk.crash(shapes);
    this.#world.atlas.onEnded(machine.id);
  }

  /** Kills the process; the machine keeps its unsynced data. */
  kill(machine: Machine): void {
    this.#world.note('kill', machine.id);
    this.#world.crashes++;
    machine.node = null;
    machine.process.crash();
    this.#world.atlas.onEnded(machine.id);
  }

  /** Stops a node gracefully. Its process exits a little later. */
  stopInOrder(machine: Machine): void {
    const { node, process } = machine;
    if (node === null || !process.alive || process.paused) return;
    const isRepeated = node.isStopped;
    process.run(() =>
      node.stop((error) => {
        if (error !== null) this.onNodeError(machine, 'stop', 'did not stop in order', error);
        const { timers, files } = process.holdings;
        if (timers + files > 0 && machine.node === node && !isRepeated)
          this.#world.fail(
            'leak',
            `node ${machine.id} says that it has stopped and holds ${timers} timers and ${files} files`,
          );
        // The process must not exit inside its own callback.
        this.#world.scheduler.soon(
          process.guard(() => this.#world.scheduler.soon(() => this.#exit(machine, node))),
        );
      }),
    );
  }

  #open(machine: Machine): void {
    const { process, id } = machine;
    Node.open(
      {
        ...this.settings(id),
        diskReserveBytes: DISK_RESERVE_BYTES,
        ...this.hooks.options(machine),
        disk: machine.disk.attach(process),
        diskSpace: () => machine.disk.space(),
        clock: machine.clock,
        network: this.#parts.powerCuts.watch(machine, this.#world.network.attach(process, machine.host)),
        random: this.#world.random.fork(`node${id}.${++this.#incarnations}`),
        secrets: simSecrets(machine.clock, this.#world.random.fork(`secrets${this.#incarnations}`)),
        logger: this.#logger(id),
        onFailure: (error) => this.#onFailure(machine, error),
      },
      (outcome) => {
        if (!outcome.ok) {
          this.onNodeError(machine, 'recovery', 'did not start', outcome.error);
          return;
        }
        machine.node = outcome.value;
        this.hooks.onOpen(machine, outcome.value);
        this.checkTables(machine);
        this.#parts.probe?.onUp(id);
        this.#parts.powerCuts.consider(machine);
        this.#parts.powerCuts.considerLater(machine);
      },
    );
  }

  /** Running out of space or file descriptors may fail a start, but must never stop a running node. */
  #onFailure(machine: Machine, error: Error): void {
    if (isShortage(error)) {
      this.#world.fail(
        'space',
        `node ${machine.id} stopped for lack of space: ${error.stack ?? error.message}`,
      );
    } else this.onNodeError(machine, 'node failure', 'stopped', error);
  }

  /** Fails if a table is damaged without an injected fault. Otherwise repair would hide a node's own bugs. */
  checkTables({ id, node }: Machine): void {
    const [table] = node?.store.quarantined ?? [];
    if (table === undefined || this.#world.atlas.isInjured(id)) return;
    this.#world.fail('tables', `no fault damaged ${table.path} of node ${id}: ${table.damage?.message}`);
  }

  settings(id: number): Settings {
    const { timing, tuning } = this.#world.options;
    return {
      id,
      ...this.#world.members.placeOf(id, this.#parts.founders),
      directory: DATA,
      timing,
      flow: { ...DEFAULT_FLOW, ...tuning.flow },
      snapshots: tuning.snapshots,
      clockDriftPpmMax: tuning.clockDriftPpmMax,
      clockSettlingMs: tuning.clockSettlingMs,
      digestWindowEntries: tuning.digestWindowEntries ?? DIGEST_WINDOW_ENTRIES,
      timeouts: { noLeaderMs: tuning.noLeaderMs, answerMs: tuning.answerMs },
      log: { segmentBytes: tuning.segmentBytes, cacheBytes: tuning.cacheBytes },
      store: {
        memtableBytes: tuning.memtableBytes,
        blockBytes: tuning.blockBytes,
        largeValueBytes: tuning.largeValueBytes ?? DEFAULTS.largeValueBytes,
        ...(tuning.residentBytes !== undefined && { residentBytes: tuning.residentBytes }),
        mergeAtTables: tuning.mergeAtTables,
        tableBytes: tuning.memtableBytes,
        levelBytes: 2 * tuning.memtableBytes,
        levelGrowth: 3,
        compaction: tuning.compaction ?? 'levelled',
        immutableMemtablesMax: tuning.immutableMemtablesMax,
        stepBytes: tuning.stepBytes,
        scrubBytesPerSecond: tuning.scrubBytesPerSecond,
        // Short enough that idle compaction can start during the clients' pauses.
        reclaimAfterMs: 500,
      },
    };
  }

  /** Kills a starting node whose disk just lost data undetectably, because it would trust what it reads. */
  abortUnsafeStart(machine: Machine): void {
    const { id, process } = machine;
    if (machine.node !== null || !process.alive || this.#world.atlas.mayStart(id)) return;
    const { generation } = process;
    this.#world.scheduler.soon(() => {
      if (process.generation === generation && process.alive) this.kill(machine);
    });
  }

  #exit(machine: Machine, node: Node): void {
    if (machine.node !== node) return;
    this.#world.note('exit', machine.id);
    machine.node = null;
    machine.process.crash();
    this.#world.atlas.onEnded(machine.id);
  }

  /** Ends the process of a failed node if a disk fault explains the error, and fails the run otherwise. */
  onNodeError(machine: Machine, check: string, what: string, error: Error): void {
    // Production code may catch the exception that simulates a crash inside an operation.
    if (error instanceof SimCrash) return;
    const { id, process } = machine;
    const { onStop } = this.hooks;
    onStop?.(machine, error);
    const verdict = onStop === undefined ? this.#world.atlas.onStopped(id, error) : null;
    if (verdict?.right === false) {
      this.#world.fail(check, `node ${id} ${what}, though ${verdict.why}: ${error.stack ?? error.message}`);
      return;
    }
    this.#world.note('gives-up', id);
    const { generation } = process;
    this.#world.scheduler.soon(() => {
      if (process.generation === generation && process.alive) this.kill(machine);
    });
  }

  #logger(id: number): Logger {
    const onLine = this.#parts.onLine;
    const probe = this.#parts.probe;
    return {
      log: (level: LogLevel, event: string, fields: LogFields = {}) => {
        this.hooks.onLog(this.#world.machine(id), event, fields);
        if (level === 'warn' || level === 'error')
          this.hooks.onWarning?.(this.#world.machine(id), event, fields);
        probe?.onLog(id, level, event, fields);
        onLine?.(
          `${(this.#world.scheduler.nowUs / 1000).toFixed(3)} node${id} ${level} ${event} ${JSON.stringify(fields)}`,
        );
      },
    };
  }
}
