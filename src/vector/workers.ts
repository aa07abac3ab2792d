/** The interface through which indexes run their tasks, and an implementation without threads. */
import type { Outcome } from '../base/errors.ts';
import type { Arena } from './arena.ts';
import type { Numbers } from './structure.ts';
import { type Task, TaskQueue } from './tasks.ts';

export interface VectorWorkers {
  /** How many tasks can run in parallel. */
  readonly threads: number;
  /** Calls `done` asynchronously. A failed task may be half done. */
  run(arena: Arena, task: Task, done: (outcome: Outcome<Numbers>) => void): void;
  /** Declares that no further task will use this arena. */
  release(arena: Arena): void;
}

/** Runs tasks on the caller's thread, a step at a time. */
export class SteppedWorkers implements VectorWorkers {
  readonly threads = 1;
  readonly #queue: TaskQueue;
  readonly #schedule: (step: () => void) => void;
  #isPlanned = false;

  /** @param thread The number of the thread whose workspaces to use. */
  constructor(schedule: (step: () => void) => void, thread = 0) {
    this.#schedule = schedule;
    this.#queue = new TaskQueue(thread);
  }

  run(arena: Arena, task: Task, done: (outcome: Outcome<Numbers>) => void): void {
    this.#queue.add(arena, task, (value) => done({ ok: true, value }));
    this.#plan();
  }

  release(): void {}

  #plan(): void {
    if (this.#isPlanned || this.#queue.isIdle) return;
    this.#isPlanned = true;
    this.#schedule(() => {
      this.#isPlanned = false;
      this.#queue.step();
      this.#plan();
    });
  }
}
