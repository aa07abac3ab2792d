/** Closes connections that do not authenticate in time. One timer serves all of them. */
import type { Clock, Timer } from '../../io/clock.ts';
import type { Connection } from '../../io/network.ts';
import { STRANGER_MS } from '../security.ts';

const LOOK_MS = 1000;

export class StrangerWatch {
  readonly #clock: Clock;
  readonly #strangers: () => readonly Connection[];
  /** Consecutive checks that found each stranger. Counting checks instead of time tolerates a pause of this process. */
  #looks = new Map<Connection, number>();
  #timer: Timer | null = null;

  constructor(clock: Clock, strangers: () => readonly Connection[]) {
    this.#clock = clock;
    this.#strangers = strangers;
  }

  /** Idempotent. */
  start(): void {
    this.#timer ??= this.#clock.after(LOOK_MS, () => {
      this.#looks = new Map(
        this.#strangers().map((connection) => [connection, (this.#looks.get(connection) ?? 0) + 1]),
      );
      for (const [connection, looks] of this.#looks) if (looks * LOOK_MS > STRANGER_MS) connection.destroy();
      this.#timer = null;
      this.start();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }
}
