/** Decides when a long loop must yield to the event loop. */
import { monotonicMs, nextTurn } from '../io/node/timers.ts';

/** A loop yields after this long. It reads the clock once per `ITEMS_PER_CLOCK_READ` items. */
const TURN_MS = 2;
const ITEMS_PER_CLOCK_READ = 32;

/** Records that a scan may skip without yielding, which takes about half a millisecond. */
export const RECORDS_PER_TURN = 4096;

export class Turns {
  #items = 0;
  #beganMs = monotonicMs();

  /** Call once per item. If it returns true, await `next`. */
  isOver(): boolean {
    return ++this.#items % ITEMS_PER_CLOCK_READ === 0 && monotonicMs() - this.#beganMs >= TURN_MS;
  }

  /** Yields to the event loop. */
  async next(): Promise<void> {
    await nextTurn();
    this.#beganMs = monotonicMs();
  }
}
