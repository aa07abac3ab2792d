/** When a continuous backup tells its supervisor that it is not ready, and that it is stuck. */
import { expect, it } from 'vitest';
import { Vitals } from '../../src/backup/archiver/vitals.ts';
import type { Clock } from '../../src/io/clock.ts';

function started() {
  const time = { nowMs: 0 };
  const vitals = new Vitals({ monotonicMs: () => time.nowMs } as Clock);
  const verdicts = () => [vitals.whyNotReady, vitals.whyStuck];
  return { time, vitals, verdicts };
}

it('is not ready after a minute without a stored log, and stuck after ten', () => {
  const { time, vitals, verdicts } = started();
  expect(verdicts()).toEqual(['no log has been stored yet', null]);
  vitals.onLogStored();
  time.nowMs = 59_000;
  expect(verdicts()).toEqual([null, null]);
  vitals.onFailure('log', new Error('refused'));
  time.nowMs = 61_000;
  expect(verdicts()).toEqual(['no log has been stored for 61 s; storing the log fails: refused', null]);
  time.nowMs = 601_000;
  expect(vitals.whyStuck).toContain('refused');
  vitals.onLogStored();
  expect(verdicts()).toEqual([null, null]);
});

it('is not stuck while it lists a long history at its start, unless it lists again after a failure', () => {
  const { time, vitals } = started();
  for (; time.nowMs < 3_600_000; time.nowMs += 60_000) vitals.onListed();
  expect(vitals.whyStuck).toBeNull();
  vitals.onFailure('log', new Error('refused'));
  for (; time.nowMs < 7_200_000; time.nowMs += 60_000) vitals.onListed();
  expect(vitals.whyStuck).toContain('refused');
});

it('is stuck if bases keep failing, but not in a long attempt after a failure', () => {
  const { time, vitals, verdicts } = started();
  vitals.onFailure('base', new Error('damaged'));
  time.nowMs = 3_600_000;
  vitals.onLogStored();
  expect(verdicts()).toEqual([null, null]);
  for (let count = 0; count < 9; count++) vitals.onFailure('base', new Error('damaged'));
  expect(vitals.whyStuck).toBe('no base has succeeded for 3600 s; storing a base fails: damaged');
  vitals.onSuccess('base');
  expect(verdicts()).toEqual([null, null]);
});
