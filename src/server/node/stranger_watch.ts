/** Closes connections that do not authenticate in time. One timer serves all of them. */
import type { Clock, Timer } from '../../io/clock.ts';
import type { Connection } from '../../io/network.ts';
import { STRANGER_MS } from '../options/security.ts';

const CHECK_MS = 1000;

export class StrangerWatch {
  readonly #clock: Clock;
  readonly #strangers: () => readonly Connection[];
  /** How many checks in a row found each connection unauthenticated. Counting checks, not time, ignores process pauses. */
  #checks = new Map<Connection, number>();
  #timer: Timer | null = null;

  constructor(clock: Clock, strangers: () => readonly Connection[]) {
    this.#clock = clock;
    this.#strangers = strangers;
  }

  /** Idempotent. */
  start(): void {
    this.#timer ??= this.#clock.after(CHECK_MS, () => {
      this.#checks = new Map(
        this.#strangers().map((connection) => [connection, (this.#checks.get(connection) ?? 0) + 1]),
      );
      for (const [connection, checks] of this.#checks)
        if (checks * CHECK_MS > STRANGER_MS) connection.destroy();
      this.#timer = null;
      this.start();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }
}
