/**
 * A monotonic clock that keeps counting while the machine is suspended.
 *
 * Node's monotonic clock does so on macOS and Windows. On Linux it is CLOCK_MONOTONIC (libuv, `uv__hrtime`), which stops
 * during suspend, so a resumed leader would trust an expired lease. The wall clock keeps running. When the two clocks have
 * diverged, this one reads the uptime, which includes suspend. If the uptime is ahead of the monotonic clock, the difference
 * was spent suspended. Otherwise somebody set the wall clock.
 *
 * One check per millisecond is enough. Linux freezes processes before it stops the clock and thaws them after restarting it,
 * and suspending the devices in between takes longer than that.
 */
import { uptime } from 'node:os';
import { monotonicMs, wallMs } from './timers.ts';

/** All in milliseconds, from any origin. */
export interface SystemClocks {
  /** Stops while the machine is suspended. */
  awakeMs(): number;
  wallMs(): number;
  /** Includes suspend. Slow to read, with a resolution of about ten milliseconds. */
  upMs(): number;
}

/** The clocks may diverge by this much just from a pause between reading them. No suspend is that short. */
const DIVERGENCE_MS = 50;
const CHECK_INTERVAL_MS = 1;

export class BootClock {
  readonly #clocks: SystemClocks;
  /** The wall clock's lead over `awakeMs` at the last check. */
  #wallAheadMs: number;
  /** The uptime's lead over `awakeMs` at the start. */
  readonly #upAheadMs: number;
  #sleptMs = 0;
  #nextCheckMs = Number.NEGATIVE_INFINITY;

  constructor(clocks: SystemClocks) {
    this.#clocks = clocks;
    this.#wallAheadMs = clocks.wallMs() - clocks.awakeMs();
    this.#upAheadMs = clocks.upMs() - clocks.awakeMs();
  }

  /** Never goes back. */
  nowMs(): number {
    const awakeMs = this.#clocks.awakeMs();
    if (awakeMs >= this.#nextCheckMs) this.#check(awakeMs);
    return awakeMs + this.#sleptMs;
  }

  #check(awakeMs: number): void {
    this.#nextCheckMs = awakeMs + CHECK_INTERVAL_MS;
    const divergenceMs = this.#clocks.wallMs() - awakeMs - this.#wallAheadMs;
    if (Math.abs(divergenceMs) <= DIVERGENCE_MS) return;
    this.#wallAheadMs += divergenceMs;
    this.#countSleep();
  }

  /**
   * Updates the time spent suspended, rounding up. Reads `awakeMs` twice, so that a stall between readings is not counted as
   * a suspend.
   */
  #countSleep(): void {
    const beforeMs = this.#clocks.awakeMs();
    const upMs = this.#clocks.upMs() - this.#upAheadMs;
    const sleptMsMin = upMs - this.#clocks.awakeMs();
    if (sleptMsMin > this.#sleptMs + DIVERGENCE_MS) this.#sleptMs = upMs - beforeMs;
  }
}

const stopsDuringSuspend = process.platform === 'linux' || process.platform === 'android';

export function monotonicClock(): () => number {
  if (!stopsDuringSuspend) return monotonicMs;
  const clock = new BootClock({ awakeMs: monotonicMs, wallMs, upMs: () => uptime() * 1000 });
  return () => clock.nowMs();
}
