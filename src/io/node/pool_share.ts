/**
 * Limits how many threads of libuv's pool wait for one disk. A sync that hangs keeps its thread, and the pool has only four
 * unless `UV_THREADPOOL_SIZE` says otherwise. With all of them taken the process could neither look up a peer's name nor
 * check a password.
 */
import { Queue } from '../../base/queue.ts';

const POOL_THREADS_DEFAULT = 4;

/** Leaves one thread for the table-writing worker's disk, and one for everything else. */
export function diskThreadsDefault(): number {
  const poolThreads = Number.parseInt(process.env.UV_THREADPOOL_SIZE ?? '', 10);
  return Math.max(POOL_THREADS_DEFAULT, poolThreads || 0) - 2;
}

export class PoolShare {
  #free: number;
  readonly #waiting = new Queue<() => void>();

  constructor(threads: number) {
    this.#free = threads;
  }

  /**
   * Starts a call now, or after those before it when a thread is free.
   * @param call Uses one thread at a time, and calls `ended` once, later.
   */
  run<Outcome>(call: (ended: (outcome: Outcome) => void) => void, done: (outcome: Outcome) => void): void {
    if (this.#free === 0) {
      this.#waiting.push(() => this.run(call, done));
      return;
    }
    call((outcome) => {
      this.#free++;
      this.#waiting.shift()?.();
      done(outcome);
    });
    // Decrement after the call, because a call that throws takes no thread.
    this.#free--;
  }
}
