/** Worker threads in virtual time: each takes its steps after random delays, so that their tasks interleave. */
import { assert } from '../../../../src/base/assert.ts';
import type { Outcome } from '../../../../src/base/errors.ts';
import { sometimes } from '../../../../src/base/rare.ts';
import type { Arena } from '../../../../src/vector/arena.ts';
import type { Numbers } from '../../../../src/vector/structure.ts';
import type { Task } from '../../../../src/vector/tasks.ts';
import { SteppedWorkers, type VectorWorkers } from '../../../../src/vector/workers.ts';
import type { SimClock } from '../../../env/clock.ts';
import type { SimRandom } from '../../../env/random.ts';

export const WORKER_FAILURE = 'injected worker failure';

export class SimWorkers implements VectorWorkers {
  readonly threads: number;
  /** The memory arenas that tasks have used and nobody has released. With real threads they would stay allocated. */
  readonly held = new Set<Arena>();
  readonly #random: SimRandom;
  readonly #clock: SimClock;
  readonly #workers: readonly SteppedWorkers[];
  /** The number of tasks before the one that fails, before or after doing its work. */
  #soundTasks: number;

  constructor(random: SimRandom, clock: SimClock, health: 'sound' | 'fails once') {
    this.#soundTasks = health === 'sound' ? Number.POSITIVE_INFINITY : random.below(random.pick([3, 40]));
    this.#random = random;
    this.#clock = clock;
    this.threads = random.between(1, 4);
    const delayMsMax = random.pick([1, 2, 8]);
    const schedule = (step: () => void): void => {
      if (random.chance(500)) clock.later(step);
      else clock.afterOnThread(random.between(1, delayMsMax), step);
    };
    this.#workers = Array.from({ length: this.threads }, (_none, at) => new SteppedWorkers(schedule, at + 1));
  }

  run(arena: Arena, task: Task, done: (outcome: Outcome<Numbers>) => void): void {
    assert(arena.memory !== null, 'workers get shared memory only');
    this.held.add(arena);
    const worker = this.#random.pick(this.#workers);
    if (this.#soundTasks-- !== 0) {
      worker.run(arena, task, done);
      return;
    }
    sometimes('a vector worker fails');
    const fail = (): void => done({ ok: false, error: new Error(WORKER_FAILURE) });
    if (this.#random.chance(500)) this.#clock.later(fail);
    else worker.run(arena, task, fail);
  }

  release(arena: Arena): void {
    this.held.delete(arena);
  }
}
