/** Tests the clock that expires keys. Once settled, it must run within 1 % of real speed, even if the wall clock jumps. */
import { SteadyTime } from '../../../../src/kv/expiry/steady_time.ts';
import type { SimRandom } from '../../../env/random.ts';

const START_MS = 1_700_000_000_000;
const ROUNDING_MS = 2;

export function trySteadyTime(random: SimRandom): string | null {
  let [passedMs, offsetMs] = [0, START_MS];
  const clock = { monotonicMs: () => passedMs, wallMs: () => offsetMs + passedMs };
  const time = new SteadyTime({ clock, settlingMs: 1 });
  time.nowMs(0);
  passedMs += 1000;
  let lastMs = time.nowMs(0);
  for (let step = 0; step < 20; step++) {
    const stepMs = random.between(1, 5000);
    passedMs += stepMs;
    offsetMs += random.pick([0, -20, 20, -3_600_000, 3_600_000]);
    const gainMs = time.nowMs(lastMs) - lastMs;
    if (gainMs < 0 || Math.abs(gainMs - stepMs) > stepMs / 100 + ROUNDING_MS)
      return `the time advances by ${gainMs} ms in ${stepMs} ms`;
    lastMs += gainMs;
  }
  return null;
}
