/** The process's clock and timers. `turn.ts` runs the tasks of `later`. */
import { assert } from '../../base/assert.ts';
import type { Clock, Timer } from '../clock.ts';
import { monotonicClock } from './boot_clock.ts';
import { clearTimeout, monotonicMs, setTimeout, wallMs } from './timers.ts';
import { runLater } from './turn.ts';

/** Node's longest timer. A longer delay would fire at once. */
const DELAY_MS_MAX = 2 ** 31 - 1;
/** Node's timers fire up to a millisecond early, which costs a second timer and wake-up. From this delay on, that millisecond is added. */
const PADDED_FROM_MS = 5;

export class NodeClock implements Clock {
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
    runLater(task);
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
