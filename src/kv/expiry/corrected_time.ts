/**
 * Keeps the state machine's time and its offset (`records/wall_time.ts`) in line with the wall clocks.
 *
 * The time itself is steady (`steady_time.ts`), and slews to meet a small difference. A larger difference goes into the offset,
 * which its owner then writes to the log. So durations stay accurate, no expired key returns, and points in time are right at
 * once. A stored deadline keeps its remaining time, unless the correction undoes a jump (`restore_deadlines.ts`).
 *
 * After a start, clocks that are ahead of the stored time mean that the store was stopped for that long, and the time jumps. But
 * they may also have returned from a start with clocks that were behind, which has left an offset. Of these two readings we take
 * the one with the smaller jump, since a key that expires early is lost.
 */
import type { Clock } from '../../io/clock.ts';
import type { MachineState } from '../records/live_keys.ts';
import { fromWallMs } from '../records/wall_time.ts';
import type { RequestOf } from '../requests/request.ts';
import { PLAUSIBLE_MS, SteadyTime, type SteadyTimeOptions, type TimeReport } from './steady_time.ts';

/** The time slews to meet a difference of up to this much. */
export const SLEWED_MS_MAX = 2000;

export type AppliedTime = Readonly<Pick<MachineState, 'nowMs' | 'wallOffsetMs' | 'nextDueMs' | 'catalogue'>>;

export interface CorrectedTimeOptions extends SteadyTimeOptions {
  /** The state machine's current time. */
  readonly applied: () => AppliedTime;
  /**
   * The wall time that counts, given the one that clients would now see. Null keeps the time to its pace.
   * Defaults to this machine's clock.
   */
  readonly agreedMs?: (shownMs: number) => number | null;
}

export class CorrectedTime {
  readonly #options: CorrectedTimeOptions;
  readonly #steady: SteadyTime;
  /** The offset that the last reading of the clocks has found. Null if that was the applied one. */
  #foundOffsetMs: number | null = null;
  /** What `Jumps.totalMs` should be, if that is more than the applied one. */
  #jumpedMs = 0;
  /** The time came from another node, which may not have logged its jump. */
  #isHeard = false;

  constructor(options: CorrectedTimeOptions) {
    const { clock, settlingMs, applied } = options;
    const shifted: Pick<Clock, 'monotonicMs' | 'wallMs'> = {
      monotonicMs: () => clock.monotonicMs(),
      wallMs: () => fromWallMs(applied(), clock.wallMs()),
    };
    this.#options = options;
    this.#steady = new SteadyTime({ clock: shifted, settlingMs }, (pacedMs, phase) => {
      const targetMs = this.#target(pacedMs, phase);
      if (phase === 'settling') this.#noteJump(targetMs - (this.#isHeard ? applied().nowMs : pacedMs));
      this.#isHeard = false;
      return targetMs;
    });
  }

  /** See `SteadyTime.nowMs`. */
  nowMs(): number {
    return this.#steady.nowMs(this.#options.applied().nowMs);
  }

  /** See `SteadyTime.peekMs`. */
  peekMs(): number {
    return this.#steady.peekMs(this.#options.applied().nowMs);
  }

  /** The offset that a tick should set, as of the last `nowMs`. Null if the applied one is right. */
  get dueOffsetMs(): number | null {
    const foundMs = this.#foundOffsetMs;
    return foundMs === null || foundMs === this.#options.applied().wallOffsetMs ? null : foundMs;
  }

  /** The tick that logs what the last `nowMs` has found, or null. It should precede each write with that time. */
  get dueTick(): RequestOf<'tick'> | null {
    const wallOffsetMs = this.dueOffsetMs;
    const hasJumped = this.#jumpedMs > this.#appliedJumpedMs;
    if (wallOffsetMs === null && !hasJumped) return null;
    return {
      type: 'tick',
      ...(wallOffsetMs !== null && { wallOffsetMs, restores: true }),
      ...(hasJumped && { jumpedMs: this.#jumpedMs }),
    };
  }

  /** How far this machine's wall clock is ahead of the time that clients see. Negative if it lags. */
  get wallAheadMs(): number {
    return this.#steady.wallAheadMs(this.#options.applied().nowMs);
  }

  get report(): TimeReport | null {
    return this.#steady.report;
  }

  hear(report: TimeReport): void {
    this.#foundOffsetMs = null;
    this.#jumpedMs = 0;
    this.#isHeard = true;
    this.#steady.hear(report);
  }

  get #appliedJumpedMs(): number {
    return this.#options.applied().catalogue.jumps?.totalMs ?? 0;
  }

  #noteJump(byMs: number): void {
    const { applied } = this.#options;
    // Without a deadline, a jump takes time from nobody.
    if (byMs <= SLEWED_MS_MAX || !Number.isFinite(applied().nextDueMs)) return;
    this.#jumpedMs = Math.max(this.#jumpedMs, this.#appliedJumpedMs) + Math.ceil(byMs);
  }

  #target(pacedMs: number, phase: 'settling' | 'settled'): number {
    const { clock, applied, agreedMs } = this.#options;
    const { wallOffsetMs } = applied();
    const wallMs = agreedMs === undefined ? clock.wallMs() : agreedMs(pacedMs - wallOffsetMs);
    this.#foundOffsetMs = null;
    if (wallMs === null) return pacedMs;
    if (wallMs < PLAUSIBLE_MS) return wallMs + wallOffsetMs;
    const fits = (offsetMs: number): boolean => {
      const gapMs = wallMs + offsetMs - pacedMs;
      return gapMs >= -SLEWED_MS_MAX && (gapMs <= SLEWED_MS_MAX || phase === 'settling');
    };
    if (fits(wallOffsetMs) && (wallOffsetMs <= 0 || !fits(0))) return wallMs + wallOffsetMs;
    this.#foundOffsetMs = fits(0) ? 0 : Math.round(pacedMs - wallMs);
    return wallMs + this.#foundOffsetMs;
  }
}
