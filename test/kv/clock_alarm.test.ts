import { expect, it } from 'vitest';
import { ClockAlarm } from '../../src/kv/expiry/clock_alarm.ts';

it('the clock alarm reports when clocks diverge, repeats at growing intervals, and reports when they agree again', () => {
  const lines: string[] = [];
  const alarm = new ClockAlarm(
    {
      log: (level, event, fields) => lines.push(`${nowMs} ${level} ${event} ${fields?.clock_ahead_ms ?? ''}`),
    },
    { node: 1 },
  );
  let nowMs = 0;
  const until = (endMs: number, aheadMs: number): void => {
    for (; nowMs < endMs; nowMs += 500) alarm.review(nowMs, () => aheadMs);
  };
  until(5000, 9000);
  until(2_000_000, -3_600_000);
  until(2_001_000, -6000);
  until(2_002_000, 4000);
  until(2_003_000, 11_000);
  expect(lines).toEqual([
    '5000 warn clock-off -3600000',
    '605000 warn clock-off -3600000',
    '1805000 warn clock-off -3600000',
    '2001000 info clock-agrees ',
    '2002000 warn clock-off 11000',
  ]);
});
