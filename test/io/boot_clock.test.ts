import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { BootClock } from '../../src/io/node/boot_clock.ts';

/** A fake machine that can be suspended and whose wall clock can be set. */
class TestMachine {
  awake = 12_345.678;
  wall = Date.UTC(2026, 0);
  up = 900_000;
  looks = 0;

  readonly clocks = {
    awakeMs: () => this.awake,
    wallMs: () => Math.floor(this.wall),
    upMs: () => {
      this.looks++;
      return Math.floor(this.up / 10) * 10;
    },
  };

  pass(ms: number): void {
    this.awake += ms;
    this.sleep(ms);
  }

  sleep(ms: number): void {
    this.wall += ms;
    this.up += ms;
  }
}

describe('the monotonic clock on Linux', () => {
  it('counts suspend time and ignores jumps of the wall clock', async () => {
    const step = fc.record({
      passMs: fc.double({ min: 1, max: 10_000, noNaN: true }),
      sleepMs: fc.option(fc.integer({ min: 100, max: 100_000_000 })),
      jumpMs: fc.option(fc.integer({ min: -100_000_000, max: 100_000_000 })),
    });
    await fc.assert(
      fc.property(fc.array(step), (steps) => {
        const machine = new TestMachine();
        const clock = new BootClock(machine.clocks);
        const beganMs = clock.nowMs();
        const beganUp = machine.up;
        let lastMs = beganMs;
        for (const { passMs, sleepMs, jumpMs } of steps) {
          machine.pass(passMs);
          if (sleepMs !== null) machine.sleep(sleepMs);
          const nowMs = clock.nowMs();
          expect(nowMs).toBeGreaterThanOrEqual(lastMs);
          expect(Math.abs(nowMs - beganMs - (machine.up - beganUp))).toBeLessThan(20);
          lastMs = nowMs;
          if (jumpMs === null) continue;
          machine.wall += jumpMs;
          machine.pass(1);
          expect(clock.nowMs()).toBeCloseTo(nowMs + 1);
        }
      }),
    );
  });

  it('reads the uptime only when the wall clock has diverged', () => {
    const machine = new TestMachine();
    const clock = new BootClock(machine.clocks);
    const { looks } = machine;
    for (let n = 0; n < 1000; n++) {
      machine.pass(7.3);
      clock.nowMs();
    }
    expect(machine.looks).toBe(looks);
    machine.wall -= 3_600_000;
    for (let n = 0; n < 1000; n++) {
      machine.pass(7.3);
      clock.nowMs();
    }
    expect(machine.looks).toBe(looks + 1);
  });

  it('does not mistake a stalled process for a suspended machine', () => {
    const machine = new TestMachine();
    const { clocks } = machine;
    const heldUp = {
      ...clocks,
      wallMs: () => {
        machine.pass(300);
        return clocks.wallMs();
      },
      upMs: () => {
        const upMs = clocks.upMs();
        machine.pass(300);
        return upMs;
      },
    };
    const clock = new BootClock(heldUp);
    for (let n = 0; n < 10; n++) expect(clock.nowMs()).toBeLessThanOrEqual(machine.awake);
  });
});
