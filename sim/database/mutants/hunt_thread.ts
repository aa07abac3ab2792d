/** A worker thread of a bug hunt or of the explorer, which is ended when a bug makes it hang or exhaust the memory. */
import { Worker } from 'node:worker_threads';
import { THREAD_OPTIONS } from '../../cli/compile.ts';
import { processorMs } from '../../cli/processor_time.ts';
import type { HuntAnswer, HuntOrder } from './hunt_worker.ts';

/** A seed normally takes about a second of processor time. After this much it counts as hung. */
export const HANG_MS = 30_000;
const USUAL_STORM_MS = 20_000;
/** A planted bug may also exhaust the memory. */
export const MEMORY_BYTES_MAX = 4 * 2 ** 30;
/** If memory runs out, a run is blamed only if it has been running for at least this long. */
const LONG_MS = 5000;
const LOOK_MS = 1000;
const THREAD_BYTES = 2 ** 30;

/** They share the time and the memory of the process. */
let busyThreads = 0;

/** The thread hung or died. */
export class ThreadFailure extends Error {}

export class HuntThread<Order = HuntOrder, Answer = HuntAnswer> {
  hasEnded = false;
  readonly #worker: Worker;

  constructor(program: string) {
    this.#worker = new Worker(program, { ...THREAD_OPTIONS, eval: true });
  }

  /** @throws ThreadFailure */
  run(
    order: Order & Partial<Pick<HuntOrder, 'stormMs' | 'shrinkSeconds'>>,
    hangMs = HANG_MS,
  ): Promise<Answer> {
    let [lookedAtMs, runsMs] = [processorMs(), 0];
    busyThreads++;
    const patienceMs =
      hangMs * Math.max(1, (order.stormMs ?? 0) / USUAL_STORM_MS) + (order.shrinkSeconds ?? 0) * 1000;
    return new Promise((resolve, reject) => {
      const look = setInterval(() => {
        runsMs += (processorMs() - lookedAtMs) / busyThreads;
        lookedAtMs = processorMs();
        if (runsMs > patienceMs) fail(new ThreadFailure('hang'));
        else if (
          runsMs > LONG_MS &&
          process.memoryUsage.rss() > Math.max(MEMORY_BYTES_MAX, busyThreads * THREAD_BYTES)
        )
          fail(new ThreadFailure('out of memory'));
      }, LOOK_MS);
      const onMessage = (answer: Answer): void => {
        finish();
        resolve(answer);
      };
      const onError = (error: NodeJS.ErrnoException): void => {
        fail(error.code === 'ERR_WORKER_OUT_OF_MEMORY' ? new ThreadFailure('out of memory') : error);
      };
      const finish = (): void => {
        busyThreads--;
        clearInterval(look);
        this.#worker.off('message', onMessage).off('error', onError);
      };
      const fail = (error: Error): void => {
        finish();
        this.end();
        reject(error);
      };
      this.#worker.on('message', onMessage).on('error', onError);
      this.#worker.postMessage(order);
    });
  }

  end(): void {
    this.hasEnded = true;
    // Errors from a terminated thread are irrelevant.
    this.#worker.on('error', () => {});
    this.#worker.terminate();
  }
}
