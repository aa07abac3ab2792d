/**
 * A simulated operating-system process. Every callback enters a node through it. A crash drops all pending callbacks, and a
 * pause queues them in order.
 *
 * Each life of the process, from a start to a crash, has its own `generation`. A task only runs in the generation that
 * scheduled it. The number also changes when a life ends, so tasks scheduled by dying code never run.
 *
 * A crash can happen inside an operation (`crashInside`). The generation ends at once and its disk, clock and network stop
 * working, so the unwinding code has no effect even if it swallows the exception. When the task returns, `onCrashInside`
 * notifies the world, which calls `crash`.
 */
import { toError } from '../../src/base/errors.ts';
import type { Scheduler } from './scheduler.ts';

/** Unwinds a task whose process has crashed in the middle of it. */
export class SimCrash extends Error {
  constructor(processName: string) {
    super(`the process ${processName} has crashed inside an operation`);
    this.name = 'SimCrash';
  }
}

/** Counts the resources that one life of a process holds. After a graceful shutdown all counts are zero. */
export class Holdings {
  /** By pending timer. */
  readonly timerTasks = new Map<object, { readonly task: () => void; readonly delayMs: number }>();
  files = 0;
  connections = 0;

  get timers(): number {
    return this.timerTasks.size;
  }
}

export class SimProcess {
  readonly name: string;
  /** The resources of the current life. */
  holdings = new Holdings();
  /** Called when a task throws. If null, the error ends the simulation. */
  onPanic: ((error: Error) => void) | null = null;
  /** Called when a task in which the process crashed has returned. If null, the process simply crashes. */
  onCrashInside: (() => void) | null = null;
  readonly #scheduler: Scheduler;
  #generation = 1;
  #alive = true;
  #paused = false;
  /** The process has crashed inside a task, and that task has not returned or the crash is not reported yet. */
  #dying = false;
  /** The nesting depth of running tasks. */
  #depth = 0;
  /** Tasks that wait because the process is paused or is catching up after a pause. */
  #waiting: (() => void)[] = [];
  #catchUpIsPlanned = false;
  /** How long each callback keeps the process busy, in microseconds of virtual time. */
  #taskUs = 0;
  /** The callbacks run so far. */
  tasks = 0;
  /** The previous callback keeps the process busy until this time. */
  #busyUntilUs = 0;
  /** The time that the running task has charged with `spend`. */
  #spentUs = 0;
  /** Set whenever a callback runs. Checks reset it, so that they can skip idle processes. */
  hasRun = false;
  #crashListeners: (() => void)[] = [];

  constructor(name: string, scheduler: Scheduler) {
    this.name = name;
    this.#scheduler = scheduler;
  }

  get alive(): boolean {
    return this.#alive;
  }

  get paused(): boolean {
    return this.#paused;
  }

  /** True while one of its tasks is running. */
  get isRunning(): boolean {
    return this.#depth > 0;
  }

  get generation(): number {
    return this.#generation;
  }

  /** Runs the task now, or after the current pause. A dead process drops it. */
  run(task: () => void): void {
    this.runAs(this.#generation, task);
  }

  /** Like `run`, but drops the task if the process has crashed or restarted since `generation` was read. */
  runAs(generation: number, task: () => void): void {
    if (generation !== this.#generation || !this.#alive) return;
    if (this.#paused || this.#waiting.length > 0) {
      this.#waiting.push(task);
      return;
    }
    if (this.#busyUntilUs > this.#scheduler.nowUs) {
      this.#waiting.push(task);
      this.#planCatchUp();
      return;
    }
    this.#enter(generation, task);
  }

  /** Sets the virtual time that each later callback takes, in microseconds. */
  setTaskUs(taskUs: number): void {
    this.#taskUs = taskUs;
  }

  /** Adds virtual time to the running task. Later tasks wait for it. */
  spend(us: number): void {
    this.#spentUs += us;
  }

  /** Wraps the task so that it does nothing once the process has crashed or restarted. */
  guard(task: () => void): () => void {
    const generation = this.#generation;
    return () => this.runAs(generation, task);
  }

  /** Calls `listener` once, when the process next crashes or exits. */
  onceCrashed(listener: () => void): void {
    this.#crashListeners.push(listener);
  }

  /** Ends the process at once. No task of it runs any more. */
  crash(): void {
    if (!this.#alive && !this.#dying) return;
    this.#endGeneration();
    this.#dying = false;
    const listeners = this.#crashListeners;
    this.#crashListeners = [];
    for (const listener of listeners) listener();
  }

  /** Crashes the process in the middle of a task, and throws to unwind that task. */
  crashInside(): never {
    if (this.#alive) {
      this.#endGeneration();
      this.#dying = true;
      if (this.#depth === 0) this.#scheduler.soon(() => this.#onTaskCrashed());
    }
    throw new SimCrash(this.name);
  }

  /** Starts the process again. If it is still running, it is crashed first. */
  restart(): void {
    this.crash();
    this.#generation++;
    this.#alive = true;
  }

  pause(): void {
    if (this.#alive) this.#paused = true;
  }

  /** Ends the pause. The waiting tasks run in order, each as a separate event. */
  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#planCatchUp();
  }

  #enter(generation: number, task: () => void): void {
    this.#depth++;
    this.hasRun = true;
    this.tasks++;
    if (this.#taskUs > 0) this.#busyUntilUs = this.#scheduler.nowUs + this.#taskUs;
    try {
      task();
    } catch (error) {
      this.#onThrown(generation, error);
    } finally {
      this.#depth--;
      if (this.#spentUs > 0) this.#chargeSpent(generation);
      if (this.#dying && this.#depth === 0) this.#onTaskCrashed();
    }
  }

  #chargeSpent(generation: number): void {
    if (generation === this.#generation)
      this.#busyUntilUs = Math.max(this.#busyUntilUs, this.#scheduler.nowUs) + Math.ceil(this.#spentUs);
    this.#spentUs = 0;
  }

  #onThrown(generation: number, error: unknown): void {
    if (error instanceof SimCrash) {
      if (this.#alive && generation === this.#generation) {
        this.#endGeneration();
        this.#dying = true;
      }
      return;
    }
    // Ignore exceptions from a task whose process has already crashed.
    if (generation !== this.#generation) return;
    if (this.onPanic === null) throw error;
    this.onPanic(toError(error));
  }

  #onTaskCrashed(): void {
    if (!this.#dying) return;
    this.onCrashInside?.();
    // The listener has usually crashed the process already. It must not stay half dead.
    if (this.#dying) this.crash();
  }

  #endGeneration(): void {
    this.#generation++;
    this.#alive = false;
    this.#paused = false;
    this.#waiting = [];
    this.#busyUntilUs = 0;
    this.holdings = new Holdings();
  }

  #planCatchUp(): void {
    if (this.#catchUpIsPlanned || this.#waiting.length === 0) return;
    this.#catchUpIsPlanned = true;
    // Wait until the process is no longer busy.
    this.#scheduler.at(Math.max(this.#busyUntilUs, this.#scheduler.nowUs), this.#catchUp);
  }

  readonly #catchUp = (): void => {
    this.#catchUpIsPlanned = false;
    if (this.#paused) return;
    const task = this.#waiting.shift();
    if (task === undefined) return;
    this.#enter(this.#generation, task);
    if (!this.#paused) this.#planCatchUp();
  };
}
