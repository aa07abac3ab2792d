/** Decides when a long loop must yield to the event loop. */
import type { Clock } from '../io/clock.ts';

/** A loop yields after this long. It reads the clock once per `ITEMS_PER_CLOCK_READ` items. */
const TURN_MS = 2;
const ITEMS_PER_CLOCK_READ = 32;

/** How many deleted or expired records a scan may skip before it yields to the event loop: about 0.5 ms of work. */
export const RECORDS_PER_TURN = 4096;

export class Turns {
  readonly #clock: Clock;
  #items = 0;
  #beganMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#beganMs = clock.monotonicMs();
  }

  /** Whether the loop has run long enough that it should yield by awaiting `next`. Call it once per item. */
  isOver(): boolean {
    return ++this.#items % ITEMS_PER_CLOCK_READ === 0 && this.#clock.monotonicMs() - this.#beganMs >= TURN_MS;
  }

  /** Yields to the event loop. */
  async next(): Promise<void> {
    await nextTurn(this.#clock);
    this.#beganMs = this.#clock.monotonicMs();
  }
}

/** Resolves after I/O and timers have had their turn. */
export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => clock.later(resolve));
}

export function sleep(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => clock.after(ms, resolve));
}
