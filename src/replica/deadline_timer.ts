/** One timer for all deadlines of a replica. Firing too early is harmless, so it is rescheduled only for an earlier deadline. */
import type { Clock, Timer } from '../io/clock.ts';

export class DeadlineTimer {
  readonly #clock: Clock;
  readonly #onDue: () => void;
  #timer: Timer | null = null;
  #atMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, onDue: () => void) {
    this.#clock = clock;
    this.#onDue = onDue;
  }

  /** @param atMs On the monotonic clock. */
  fireBy(atMs: number): void {
    if (this.#timer !== null && this.#atMs <= atMs) return;
    this.#timer?.cancel();
    this.#atMs = atMs;
    this.#timer = this.#clock.after(Math.max(0, atMs - this.#clock.monotonicMs()), this.#onTimer);
  }

  cancel(): void {
    this.#timer?.cancel();
  }

  readonly #onTimer = (): void => {
    this.#timer = null;
    this.#onDue();
  };
}
