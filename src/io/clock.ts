/**
 * The clock seam: time and timers.
 *
 * `monotonicMs` never goes back within a process, and includes the time that the machine was suspended. A timer never fires
 * early by that clock, but may fire arbitrarily late, so its task should read the clock again. `wallMs` may jump either way.
 * It is used for display, and drives key expiry (`kv/expiry/steady_time.ts`).
 */
export interface Clock {
  /** Milliseconds since an arbitrary start, with fractions. */
  monotonicMs(): number;
  /** Milliseconds since the Unix epoch. */
  wallMs(): number;
  after(delayMs: number, task: () => void): Timer;
  /**
   * Calls `task` once, after all events that are ready in this turn of the loop, and before time advances. Use it to send a
   * turn's output as one batch. Tasks run in order.
   */
  later(task: () => void): void;
}

export interface Timer {
  /** Idempotent; a cancelled timer never fires. */
  cancel(): void;
}
