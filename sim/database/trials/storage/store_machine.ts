/** The machine of a single-node trial: one process with a simulated disk and clock. It records the trial's first failure. */
import type { Outcome } from '../../../../src/base/errors.ts';
import type { Clock } from '../../../../src/io/clock.ts';
import type { Disk } from '../../../../src/io/disk.ts';
import type { Logger } from '../../../../src/io/logger.ts';
import { Store, type StoreOptions } from '../../../../src/lsm/store.ts';
import { SimClock } from '../../../env/clock.ts';
import { type CrashShapes, type DiskFaults, SimDisk } from '../../../env/disk.ts';
import { SimProcess } from '../../../env/process.ts';
import type { SimRandom } from '../../../env/random.ts';
import { Scheduler } from '../../../env/scheduler.ts';
import { Trace } from '../../../env/trace.ts';

/** The duration of a sync. */
export const SYNC_US = { min: 50, max: 2000 };
/** On a healthy disk, every operation finishes within this time. */
const TIMEOUT_US = 60_000_000;
const POWER_LOSS_PERMILLE = 700;

/** The options that every component needs to open. */
export interface Seams {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class StoreMachine {
  readonly scheduler = new Scheduler();
  readonly process = new SimProcess('store', this.scheduler);
  readonly clock = new SimClock(this.scheduler, this.process, { offsetMs: 0, driftPpm: 0 });
  readonly disk: SimDisk;
  /** The first check that failed, or null. */
  failure: string | null = null;
  /** Set this to stop the machine after the current event, so that the trial can cut the power at exactly that point. */
  isHalted = false;

  /** @param source The faults of a new disk, or a machine whose disk is copied as the worst power loss would leave it. */
  constructor(random: SimRandom, source: Partial<DiskFaults> | StoreMachine = {}) {
    const faults = { syncUs: SYNC_US, ...(source instanceof StoreMachine ? {} : source) };
    const options = { scheduler: this.scheduler, random: random.fork('disk'), trace: new Trace(), faults };
    this.disk = source instanceof StoreMachine ? source.disk.survivor(options) : new SimDisk(options);
    this.process.onPanic = (error) => this.fail(error.stack ?? error.message);
  }

  /** True when nothing more runs until the next restart. */
  get isStopped(): boolean {
    return this.failure !== null || this.isHalted || !this.process.alive;
  }

  get seams(): Seams {
    return { disk: this.disk.attach(this.process), clock: this.clock, logger: { log: () => {} } };
  }

  fail(what: string): void {
    this.failure ??= what;
  }

  /** Runs a task in the process, unless the machine is stopped. An exception fails the trial. */
  guarded(task: () => void): void {
    if (!this.isStopped) this.process.run(task);
  }

  /** Runs events for `us` microseconds, or until `isDone`. */
  pass(us: number, isDone: () => boolean = () => false): void {
    const end = this.scheduler.nowUs + us;
    while (!this.isStopped && !isDone() && this.scheduler.stepUntil(end)) {
      // Each step runs one event.
    }
  }

  /** Runs up to `count` events. */
  step(count: number): void {
    let left = count;
    this.pass(10 * SYNC_US.max, () => left-- === 0);
  }

  /** Runs events until `isDone`. A timeout fails the trial. */
  waitFor(what: string, isDone: () => boolean): void {
    this.pass(TIMEOUT_US, isDone);
    if (!this.isStopped && !isDone()) this.fail(`timed out waiting for ${what}`);
  }

  /** Opens a component and waits for it. Returns null if the machine stops first. */
  open<T>(open: (seams: Seams, done: (outcome: Outcome<T>) => void) => void): T | Error | null {
    let opened: T | Error | null = null;
    this.guarded(() =>
      open(this.seams, (outcome) => {
        if (opened !== null) this.fail('open called back twice');
        opened = outcome.ok ? outcome.value : outcome.error;
      }),
    );
    this.waitFor('open', () => opened !== null);
    return opened;
  }

  /** As `open`, but an error fails the trial. */
  mustOpen<T>(open: (seams: Seams, done: (outcome: Outcome<T>) => void) => void): T | null {
    const opened = this.open(open);
    if (!(opened instanceof Error)) return opened;
    this.fail(`open failed: ${opened.stack}`);
    return null;
  }

  /** Opens a store. Any error, now or in its background work, fails the trial. */
  openSoundStore(directory: string, tuning: Partial<StoreOptions>): Store | null {
    const store = this.mustOpen<Store>((seams, done) => Store.open({ ...seams, directory, ...tuning }, done));
    if (store !== null) store.onFailure = (error) => this.fail(`the store failed: ${error.stack}`);
    return store;
  }

  /** Kills the process and starts a new one. A power loss also crashes the disk, in the given shapes or in random ones. */
  restart(how: 'kill' | 'power loss', shapes: CrashShapes = {}): void {
    this.process.crash();
    if (how === 'power loss') this.disk.crash(shapes);
    this.disk.heal();
    this.process.restart();
    this.isHalted = false;
  }

  /** Restarts, usually with a power loss. */
  endLife(random: SimRandom): void {
    this.restart(random.chance(POWER_LOSS_PERMILLE) ? 'power loss' : 'kill');
  }

  /** Checks that a closed component leaves no file open and, after `graceUs`, no timer set. */
  checkReleased(graceUs: number): void {
    this.pass(graceUs);
    const { files, timers } = this.process.holdings;
    if (!this.isStopped && files + timers > 0)
      this.fail(`${files} files and ${timers} timers remain after close`);
  }

  /** The paths of the non-empty files that start with `prefix`. */
  files(prefix: string): string[] {
    return this.disk.files().filter((path) => path.startsWith(prefix) && this.disk.sizeOf(path) > 0);
  }

  /** Flips one bit at a random offset of a file. */
  corrupt(path: string, random: SimRandom): void {
    this.disk.flipByte(path, random.below(this.disk.sizeOf(path)));
  }
}
