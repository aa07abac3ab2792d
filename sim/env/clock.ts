/**
 * A process's clock in virtual time. It has an offset and a drift, and its wall time can jump. Timers and deferred tasks run
 * through `SimProcess`, so a crash drops them and a pause delays them.
 */
import { assert } from '../../src/base/assert.ts';
import { Queue } from '../../src/base/queue.ts';
import type { Clock, Timer } from '../../src/io/clock.ts';
import type { Holdings, SimProcess } from './process.ts';
import type { Handle, Scheduler } from './scheduler.ts';

export interface SimClockOptions {
  /** The monotonic time at the start of the world. */
  readonly offsetMs: number;
  /** The drift in parts per million: positive is fast, negative is slow. Must be above -500 000. */
  readonly driftPpm: number;
}

/** The wall time at which worlds begin: 2024-01-01T00:00:00Z. */
const EPOCH_MS = 1_704_067_200_000;
const US_PER_MS = 1000;
/** While the clock is frozen, its timers poll it at this interval. */
const FROZEN_POLL_US = 10_000;

export class SimClock implements Clock {
  readonly #scheduler: Scheduler;
  readonly #process: SimProcess;
  /** The clock showed `#baseMs` at the virtual time `#baseUs`, and has run at `#rate` since. */
  #baseUs = 0;
  #baseMs: number;
  #rate: number;
  #wallOffsetMs = 0;
  #isFrozen = false;
  /** The tasks passed to `later`. The second queue records which life of the process scheduled each. */
  readonly #laters = new Queue<() => void>();
  readonly #laterGenerations = new Queue<number>();

  constructor(scheduler: Scheduler, process: SimProcess, options: SimClockOptions) {
    this.#scheduler = scheduler;
    this.#process = process;
    this.#baseMs = options.offsetMs;
    this.#rate = rateOf(options.driftPpm);
  }

  monotonicMs(): number {
    return this.#atUs(this.#scheduler.nowUs);
  }

  wallMs(): number {
    return EPOCH_MS + this.#wallOffsetMs + this.monotonicMs();
  }

  /** Changes the clock's rate without making its time jump. */
  setDriftPpm(driftPpm: number): void {
    this.#baseMs = this.monotonicMs();
    this.#baseUs = this.#scheduler.nowUs;
    this.#rate = rateOf(driftPpm);
  }

  /** Stops the clock until `thaw`, when it continues from the same reading. Idempotent. */
  freeze(): void {
    this.#baseMs = this.monotonicMs();
    this.#baseUs = this.#scheduler.nowUs;
    this.#isFrozen = true;
  }

  thaw(): void {
    if (!this.#isFrozen) return;
    this.#isFrozen = false;
    this.#baseUs = this.#scheduler.nowUs;
  }

  /** Moves the wall time forward or back. */
  jumpWallMs(byMs: number): void {
    this.#wallOffsetMs += byMs;
  }

  after(delayMs: number, task: () => void): Timer {
    assert(delayMs >= 0 && Number.isFinite(delayMs), 'a delay is not negative', { delayMs });
    return new SimTimer(this.#scheduler, this.#process, this, delayMs, task);
  }

  /** The next step of a simulated thread. The threads outlive a stopped node, so this is not one of its timers. */
  afterOnThread(delayMs: number, task: () => void): void {
    this.#process.holdings.timerTasks.delete(this.after(delayMs, task));
  }

  later(task: () => void): void {
    this.#laters.push(task);
    this.#laterGenerations.push(this.#process.generation);
    this.#scheduler.soon(this.#runLater);
  }

  /** The first microsecond of virtual time at which this clock shows at least `ms`. */
  firstUsAt(ms: number): number {
    const nowUs = this.#scheduler.nowUs;
    if (this.#isFrozen) return nowUs + FROZEN_POLL_US;
    let us = Math.max(nowUs, this.#baseUs + Math.ceil(((ms - this.#baseMs) * US_PER_MS) / this.#rate));
    // Division rounds; a timer may be late, but never early.
    while (this.#atUs(us) < ms) us++;
    return us;
  }

  #atUs(us: number): number {
    if (this.#isFrozen) return this.#baseMs;
    return this.#baseMs + ((us - this.#baseUs) * this.#rate) / US_PER_MS;
  }

  readonly #runLater = (): void => {
    const task = this.#laters.shift();
    const generation = this.#laterGenerations.shift();
    assert(task !== null && generation !== null, 'each planned event of a deferred task has its task');
    this.#process.runAs(generation, task);
  };
}

class SimTimer implements Timer {
  readonly #scheduler: Scheduler;
  readonly #process: SimProcess;
  readonly #generation: number;
  readonly #clock: SimClock;
  readonly #holdings: Holdings;
  readonly #startMs: number;
  readonly #delayMs: number;
  #task: (() => void) | null;
  readonly #run: () => void;
  #handle: Handle | null = null;
  /** The delay has passed, and the timer is waiting for the process to run it. */
  #isDue = false;

  constructor(scheduler: Scheduler, process: SimProcess, clock: SimClock, delayMs: number, task: () => void) {
    this.#scheduler = scheduler;
    this.#process = process;
    this.#generation = process.generation;
    this.#clock = clock;
    this.#startMs = clock.monotonicMs();
    this.#delayMs = delayMs;
    this.#task = task;
    this.#holdings = process.holdings;
    this.#holdings.timerTasks.set(this, { task, delayMs });
    // `bind` is faster than a named arrow function, and there are many timers.
    this.#run = SimTimer.prototype.fire.bind(this);
    // Even without a delay a timer fires in a later event.
    this.#handle = scheduler.at(clock.firstUsAt(this.#startMs + delayMs), this.#run);
  }

  cancel(): void {
    this.#holdings.timerTasks.delete(this);
    this.#task = null;
    this.#handle?.cancel();
    this.#handle = null;
  }

  /** Called first by the scheduler and then by the process. Sharing one function saves a closure per timer. */
  fire(): void {
    if (this.#isDue) {
      // The timer may have been cancelled while it waited for a paused process.
      const task = this.#task;
      if (task === null) return;
      this.#task = null;
      this.#holdings.timerTasks.delete(this);
      task();
      return;
    }
    this.#handle = null;
    const nowMs = this.#clock.monotonicMs();
    const dueMs = this.#startMs + this.#delayMs;
    // The clock may have slowed down since, or rounding may have lost a bit.
    if (nowMs < dueMs || nowMs - this.#startMs < this.#delayMs) {
      const atUs = Math.max(this.#scheduler.nowUs + 1, this.#clock.firstUsAt(dueMs));
      this.#handle = this.#scheduler.at(atUs, this.#run);
      return;
    }
    this.#isDue = true;
    this.#process.runAs(this.#generation, this.#run);
  }
}

function rateOf(driftPpm: number): number {
  assert(driftPpm > -500_000, 'a clock runs forward, at no less than half speed', { driftPpm });
  return 1 + driftPpm / 1_000_000;
}
