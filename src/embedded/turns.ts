/** Decides when a long loop must yield to the event loop. */
import { monotonicMs, nextTurn } from '../io/node/timers.ts';

/** A loop yields after this long. It reads the clock once per `ITEMS_PER_CLOCK_READ` items. */
const TURN_MS = 2;
const ITEMS_PER_CLOCK_READ = 32;

/** How many deleted or expired records a scan may skip before it yields to the event loop: about 0.5 ms of work. */
export const RECORDS_PER_TURN = 4096;

export class Turns {
  #items = 0;
  #beganMs = monotonicMs();

  /** Whether the loop has run long enough that it should yield by awaiting `next`. Call it once per item. */
  isOver(): boolean {
    return ++this.#items % ITEMS_PER_CLOCK_READ === 0 && monotonicMs() - this.#beganMs >= TURN_MS;
  }

  /** Yields to the event loop. */
  async next(): Promise<void> {
    await nextTurn();
    this.#beganMs = monotonicMs();
  }
}
