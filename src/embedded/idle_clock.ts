/** Timers for idle work. They do not keep the process alive, so a program can exit without `close`. */
import type { Clock } from '../io/clock.ts';
import { clearTimeout, setTimeout } from '../io/node/timers.ts';

/** The longest delay that Node's timers take. Idle work that wakes early just finds nothing to do. */
const DELAY_MS_MAX = 2 ** 31 - 1;

export const idleClock: Pick<Clock, 'after'> = {
  after(delayMs, task) {
    const handle = setTimeout(task, Math.min(delayMs, DELAY_MS_MAX)).unref();
    return { cancel: () => clearTimeout(handle) };
  },
};
