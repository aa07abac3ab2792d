/**
 * Restores the deadlines of an embedded store that was opened with a wrong clock (`kv/expiry/restore_deadlines.ts`). Only writes
 * log a correction, so a timer looks at the clock meanwhile. Otherwise a store that nobody writes would lose its keys early.
 */
import type { Clock, Timer } from '../io/clock.ts';
import type { AppliedTime } from '../kv/expiry/corrected_time.ts';
import { isRestoring, remembersJump } from '../kv/expiry/restore_deadlines.ts';
import type { Write } from '../kv/requests/request.ts';
import type { Done } from './write_ahead_log.ts';

export interface ClockWatchOptions {
  readonly clock: Pick<Clock, 'later'>;
  /** Its timers do not keep the process alive. */
  readonly idleClock: Pick<Clock, 'after'>;
  readonly state: () => AppliedTime;
  /** Logs a correction if the clock has been set. */
  readonly correct: () => void;
  readonly write: (write: Write, done: Done) => void;
}

const LOOK_EVERY_MS = 1000;

export class ClockWatch {
  readonly #options: ClockWatchOptions;
  #timer: Timer | null = null;
  #isTicking = false;
  #isStopped = false;

  constructor(options: ClockWatchOptions) {
    this.#options = options;
  }

  /** Call it when the store has opened, and after each correction. */
  review(): void {
    if (this.#isStopped || this.#isTicking) return;
    const state = this.#options.state();
    if (isRestoring(state)) this.#tick();
    else if (remembersJump(state) || state.catalogue.hasFixedDeadlines) this.#lookLater();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #tick(): void {
    const { clock, write } = this.#options;
    this.#isTicking = true;
    clock.later(() =>
      write({ type: 'tick', restores: true }, ({ ok }) => {
        this.#isTicking = false;
        if (ok) this.review();
        else if (!this.#isStopped) this.#lookLater();
      }),
    );
  }

  #lookLater(): void {
    this.#timer ??= this.#options.idleClock.after(LOOK_EVERY_MS, () => {
      this.#timer = null;
      this.#options.correct();
      this.review();
    });
  }
}
