/**
 * Two nodes take turns as leader and send each other the group's time, while their wall clocks jump. The time must never run
 * back and must approach the leader's wall clock. Once settled, it must pass within 1 % of real speed. Before that, it must
 * follow a forward jump at once. The log must report a wall clock that is far off, without repeating itself, and its recovery.
 */

import { it } from 'vitest';
import type { SimRandom } from '../../sim/env/random.ts';
import { ClockAlarm } from '../../src/kv/expiry/clock_alarm.ts';
import { SteadyTime } from '../../src/kv/expiry/steady_time.ts';
import { forSeeds } from './seeds.ts';

const STEPS = 60;
const STEP_MS_MAX = 5000;
const SETTLING_MS = 60_000;
const START_MS = 1_700_000_000_000;
/** The initial wall clock of a machine without a battery. */
const UNSET_MS = 3_600_000;
/** A clock that has been set shows at least this date. */
const SET_FROM_MS = 1_577_836_800_000;
const JUMP_PERMILLE = 200;
const CHANGE_PERMILLE = 100;
/** Jumps much shorter and much longer than a step. */
const JUMPS_MS = [-3_600_000, -20, 20, 5000, 3_600_000];
const SHARE = 0.01;
/** A clock that is off by more than this is reported in the log. */
const OFF_MS = 10_000;
/** The interval between clock checks. */
const LOOK_MS = 1000;
/** Nodes send the time in whole milliseconds. */
const ROUNDING_MS = 2;

it('keeps the time of a group steady and reports wrong clocks, however the wall clocks jump', () => {
  forSeeds(200, tryPace);
});

function tryPace(random: SimRandom): string | null {
  let passedMs = 0;
  const nodes = [0, 1].map(() => {
    const clock = { offsetMs: random.chance(300) ? UNSET_MS : START_MS + random.below(10_000) };
    const wallMs = (): number => clock.offsetMs + passedMs;
    const time = new SteadyTime({ clock: { monotonicMs: () => passedMs, wallMs }, settlingMs: SETTLING_MS });
    return { clock, wallMs, time };
  });
  if (nodes.some(({ time }) => time.report !== null)) return 'a time is told that nobody knows';
  let [leader, follower] = nodes;
  let isSettled = false;
  const [watched] = nodes;
  const events: string[] = [];
  const alarm = new ClockAlarm({ log: (_level, event) => events.push(event) }, {});
  // The stored time may be in the future.
  const storedMs = random.pick([0, START_MS + 3_600_000]);
  let lastMs = leader.time.nowMs(storedMs);
  if (lastMs !== Math.max(storedMs, leader.wallMs()))
    return `the time begins at ${lastMs}, not at ${storedMs}`;
  for (let step = 0; step < STEPS; step++) {
    const { report: told } = leader.time;
    if (told !== null) follower.time.hear(told);
    if (random.chance(CHANGE_PERMILLE)) [leader, follower] = [follower, leader];
    if (random.chance(JUMP_PERMILLE)) random.pick(nodes).clock.offsetMs += random.pick(JUMPS_MS);
    if (leader.wallMs() < SET_FROM_MS && random.chance(JUMP_PERMILLE)) leader.clock.offsetMs = START_MS;
    const stepMs = random.between(1, STEP_MS_MAX);
    passedMs += stepMs;
    const timeMs = leader.time.nowMs(lastMs);
    const wallMs = leader.wallMs();
    const describe = (what: string): string =>
      `${what}: ${stepMs} ms after ${lastMs} it is ${timeMs}, and the wall clock shows ${wallMs}`;
    const gainMs = timeMs - lastMs - stepMs;
    const mostMs = stepMs * SHARE;
    const isAhead = wallMs > lastMs + stepMs;
    if (timeMs < lastMs) return describe('the time runs back');
    if (gainMs < -mostMs - ROUNDING_MS) return describe('the time is too slow');
    if (isSettled && gainMs > mostMs + ROUNDING_MS) return describe('the time is too fast');
    if (!isSettled && isAhead && timeMs < wallMs - ROUNDING_MS)
      return describe('a clock that was set is not believed');
    const awayMs = Math.abs(wallMs - lastMs - stepMs);
    if (Math.abs(wallMs - timeMs) > Math.max(0, awayMs - mostMs) + ROUNDING_MS)
      return describe('the time does not near the wall clock');
    const aheadMs = Math.abs(watched.time.wallAheadMs(lastMs));
    alarm.review(passedMs, () => watched.time.wallAheadMs(lastMs));
    const isTold = events.at(-1) === 'clock-off';
    if (stepMs >= LOOK_MS && (aheadMs > OFF_MS ? !isTold : isTold && aheadMs < LOOK_MS))
      return `a clock is off by ${aheadMs} ms, and the log has told ${events.join(', ')}`;
    if (isTold && events.at(-2) === 'clock-off') return 'the log tells again and again that a clock is off';
    isSettled ||= passedMs >= SETTLING_MS && wallMs >= SET_FROM_MS;
    lastMs = timeMs;
  }
  return null;
}
