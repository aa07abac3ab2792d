/** The rate at which a total grows, measured between the times at which somebody asks. It needs no timer. */
import type { Clock } from '../../../io/clock.ts';

/** A shorter interval repeats the previous rate. */
const INTERVAL_MS_MIN = 1000;

export class RateMeter {
  readonly #clock: Clock;
  #measuredAtMs: number;
  #total = 0;
  #perSecond = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#measuredAtMs = clock.monotonicMs();
  }

  /** Returns the growth per second. */
  measure(total: number): number {
    const ms = this.#clock.monotonicMs() - this.#measuredAtMs;
    if (ms >= INTERVAL_MS_MIN) {
      this.#perSecond = Math.round((1000 * (total - this.#total)) / ms);
      this.#measuredAtMs += ms;
      this.#total = total;
    }
    return this.#perSecond;
  }
}
