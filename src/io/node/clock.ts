/**
 * The process's clock and timers.
 *
 * `later` collects tasks and runs them in one `setImmediate`. Node runs timers, then I/O, then immediates, so a task runs
 * after all events of the turn. Tasks added by other tasks wait for the next turn, so that they cannot starve I/O.
 */
import { assert } from '../../base/assert.ts';
import type { Clock, Timer } from '../clock.ts';
import { monotonicClock } from './boot_clock.ts';
import { clearTimeout, monotonicMs, setImmediate, setTimeout, wallMs } from './timers.ts';

/** Node's longest timer. A longer delay would fire at once. */
const DELAY_MS_MAX = 2 ** 31 - 1;
/** Node's timers fire up to a millisecond early, which costs a second timer and wake-up. From this delay on, that millisecond is added. */
const PADDED_FROM_MS = 5;

export class NodeClock implements Clock {
  /** Tasks added since the last drain began. A drain is scheduled whenever this is not empty. */
  #tasks: (() => void)[] = [];

  /** Counts the time in which the machine sleeps. */
  readonly monotonicMs = monotonicClock();

  wallMs(): number {
    return wallMs();
  }

  after(delayMs: number, task: () => void): Timer {
    assert(delayMs >= 0 && delayMs < Number.POSITIVE_INFINITY, 'a delay is finite and not negative', {
      delayMs,
    });
    return new NodeTimer(delayMs, task);
  }

  later(task: () => void): void {
    this.#tasks.push(task);
    if (this.#tasks.length === 1) setImmediate(this.#drain);
  }

  readonly #drain = (): void => {
    const tasks = this.#tasks;
    this.#tasks = [];
    let done = 0;
    try {
      while (done < tasks.length) tasks[done++]();
    } finally {
      // A task that throws usually ends the process. If it does not, the remaining tasks must still run.
      if (done < tasks.length) this.#putBack(tasks.slice(done));
    }
  };

  #putBack(tasks: (() => void)[]): void {
    if (this.#tasks.length === 0) setImmediate(this.#drain);
    this.#tasks = tasks.concat(this.#tasks);
  }
}

class NodeTimer implements Timer {
  readonly #dueMs: number;
  readonly #task: () => void;
  #handle: NodeJS.Timeout;

  constructor(delayMs: number, task: () => void) {
    this.#dueMs = monotonicMs() + delayMs;
    this.#task = task;
    this.#handle = this.#arm(delayMs);
  }

  cancel(): void {
    clearTimeout(this.#handle);
  }

  /** Re-arms the timer if it fired early. Node's timers round to milliseconds and have a maximum delay. */
  onTimeout(): void {
    const restMs = this.#dueMs - monotonicMs();
    if (restMs > 0) this.#handle = this.#arm(restMs);
    else this.#task();
  }

  #arm(delayMs: number): NodeJS.Timeout {
    const paddingMs = delayMs >= PADDED_FROM_MS ? 1 : 0;
    return setTimeout(onTimeout, Math.min(Math.ceil(delayMs) + paddingMs, DELAY_MS_MAX), this);
  }
}

function onTimeout(timer: NodeTimer): void {
  timer.onTimeout();
}
