/** Redis' `timeout`, for a node and for the proxy. Subscribers, monitors and clients that wait for an answer are not idle. */
import type { Clock, Timer } from '../../io/clock.ts';

export const IDLE_SECONDS_MAX = 2 ** 31 - 1;
const CHECK_MS = 1000;

export class IdleTimeout {
  readonly #clock: Clock;
  readonly #closeIdle: (sinceMs: number) => void;
  #seconds = 0;
  #timer: Timer | null = null;

  /** @param closeIdle Closes the clients that have done nothing since that time. */
  constructor(clock: Clock, closeIdle: (sinceMs: number) => void) {
    this.#clock = clock;
    this.#closeIdle = closeIdle;
  }

  get seconds(): number {
    return this.#seconds;
  }

  /** @param seconds 0 turns it off. */
  set(seconds: number): void {
    this.#seconds = seconds;
    this.#timer?.cancel();
    // At the end of the turn: after a pause of the process, timers fire before the clients' input is read.
    this.#timer = seconds === 0 ? null : this.#clock.after(CHECK_MS, () => this.#clock.later(this.#check));
  }

  readonly #check = (): void => {
    if (this.#seconds > 0) this.#closeIdle(this.#clock.monotonicMs() - 1000 * this.#seconds);
    this.set(this.#seconds);
  };
}
