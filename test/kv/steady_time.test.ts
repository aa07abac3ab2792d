import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { SteadyTime } from '../../src/kv/expiry/steady_time.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const YEAR_MS = 365 * DAY_MS;
/** The true time at the start of each test. */
const START_MS = Date.UTC(2026, 0);

class TestClock {
  #monotonicMs = 5000;
  wall: number;

  constructor(wallMs: number) {
    this.wall = wallMs;
  }

  monotonicMs(): number {
    return this.#monotonicMs;
  }

  wallMs(): number {
    return this.wall;
  }

  pass(ms: number): void {
    this.#monotonicMs += ms;
    this.wall += ms;
  }
}

/** Returns a steady time that has settled on its own clocks and equals the wall clock. */
function settled(): { clock: TestClock; time: SteadyTime } {
  const clock = new TestClock(START_MS);
  const time = new SteadyTime({ clock, settlingMs: 0 });
  expect(time.nowMs(0)).toBe(START_MS);
  return { clock, time };
}

describe('steady time', () => {
  it('never runs backwards and stays within 1 % of the monotonic rate, however the wall clock jumps', async () => {
    const step = fc.record({ passMs: fc.nat(HOUR_MS), jumpMs: fc.integer({ min: -YEAR_MS, max: YEAR_MS }) });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 50 }), (steps) => {
        const { clock, time } = settled();
        for (const { passMs, jumpMs } of steps) {
          const before = time.nowMs(0);
          clock.wall += jumpMs;
          expect(time.nowMs(0)).toBe(before);
          clock.pass(passMs);
          expect(Math.abs(time.nowMs(0) - before - passMs)).toBeLessThanOrEqual(
            passMs < 1 ? 1 : 0.01 * passMs + 0.01,
          );
        }
      }),
    );
  });

  it.each([
    ['a second ahead', 1000, 100_000],
    ['a second back', -1000, 100_000],
    ['an hour back', -HOUR_MS, 100 * HOUR_MS],
  ])('converges on a wall clock that was set %s', (_what, byMs, afterMs) => {
    const { clock, time } = settled();
    clock.wall += byMs;
    clock.pass(0.99 * afterMs);
    expect(Math.abs(clock.wall - time.nowMs(0))).toBeGreaterThan(1);
    clock.pass(0.01 * afterMs + 1);
    expect(time.nowMs(0)).toBeCloseTo(clock.wall);
  });

  it('matches the wall clock again after a mistaken jump of years is corrected', () => {
    const { clock, time } = settled();
    clock.wall += 10 * YEAR_MS;
    clock.pass(MINUTE_MS);
    expect(time.wallAheadMs(0)).toBeGreaterThan(9 * YEAR_MS);
    time.nowMs(0);
    clock.wall -= 10 * YEAR_MS;
    clock.pass(MINUTE_MS);
    expect(time.nowMs(0)).toBeCloseTo(clock.wall);
  });

  it.each([
    ['a minute after a start in 1970', 0, MINUTE_MS],
    ['a day after a start in 1970', 0, DAY_MS],
    ['a minute after a start with the time of the last stop', START_MS - DAY_MS, MINUTE_MS],
  ])('immediately follows a wall clock that is set %s', (_what, wallMs, afterMs) => {
    const clock = new TestClock(wallMs);
    const time = new SteadyTime({ clock });
    const reachedMs = START_MS - DAY_MS;
    expect(time.nowMs(reachedMs)).toBe(reachedMs);
    clock.pass(afterMs);
    expect(time.nowMs(reachedMs)).toBeGreaterThanOrEqual(reachedMs + 0.99 * afterMs);
    clock.wall = START_MS + afterMs;
    clock.pass(1);
    expect(time.nowMs(reachedMs)).toBe(clock.wall);
  });

  it('matches the wall clock when a store is reopened after a year', () => {
    const time = new SteadyTime({ clock: new TestClock(START_MS) });
    expect(time.nowMs(START_MS - YEAR_MS)).toBe(START_MS);
  });

  it("continues from a store's time that is years ahead", () => {
    const { clock, time } = settled();
    const reachedMs = START_MS + 10 * YEAR_MS;
    expect(time.nowMs(reachedMs)).toBe(reachedMs);
    clock.pass(1000);
    expect(time.nowMs(reachedMs)).toBe(reachedMs + 990);
  });

  it("adopts another node's time and advances it locally, whatever the local wall clock shows", () => {
    const clock = new TestClock(START_MS + YEAR_MS);
    const time = new SteadyTime({ clock, settlingMs: 0 });
    expect(time.peekMs(0)).toBe(clock.wall);
    expect(time.report).toBeNull();
    time.hear({ timeMs: START_MS, isSettled: true });
    clock.pass(1000);
    expect(time.peekMs(0)).toBe(START_MS + 1000);
    expect(time.report).toEqual({ timeMs: START_MS + 1000, isSettled: true });
    // The message was in flight for half a second.
    time.hear({ timeMs: START_MS + 500, isSettled: true });
    expect(time.peekMs(0)).toBe(START_MS + 990);
    time.hear({ timeMs: START_MS + 1200, isSettled: true });
    clock.pass(100);
    expect(time.nowMs(0)).toBe(START_MS + 1301);
  });

  it('prefers the local wall clock to the time of another node whose clock has not settled since its start', () => {
    const clock = new TestClock(START_MS);
    const time = new SteadyTime({ clock });
    time.hear({ timeMs: START_MS - HOUR_MS, isSettled: false });
    expect(time.peekMs(0)).toBe(START_MS - HOUR_MS);
    clock.pass(1);
    expect(time.nowMs(0)).toBe(clock.wall);
  });
});
