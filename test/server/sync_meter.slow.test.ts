import { expect, it } from 'vitest';
import { decodeDiskReport, encodeDiskReport } from '../../src/server/cluster/disk/disk_report.ts';
import { SyncMeter } from '../../src/server/cluster/disk/sync_meter.ts';

const MIB = 1024 * 1024;

function sync(meter: SyncMeter, ticks: number, bytes = 0): void {
  const wait = meter.beginSync(bytes, 0);
  for (let tick = 0; tick < ticks; tick++) meter.tick();
  meter.endSync(wait);
}

it('counts a disk as slow after four slow syncs out of five, and no sooner', () => {
  const meter = new SyncMeter(50);
  for (const ticks of [7, 7, 0, 7]) sync(meter, ticks);
  expect(meter.usualMs).toBe(0);
  sync(meter, 7);
  expect(meter.usualMs).toBe(300);
});

it('allows extra time for a large sync, but reports its full duration to peers', () => {
  const meter = new SyncMeter(50);
  for (let n = 0; n < 5; n++) sync(meter, 21, 64 * MIB);
  expect([meter.usualMs, meter.peakMs]).toEqual([0, 1000]);
});

it.each([
  [1, 0],
  [5, 200],
])('does not count the queue: a pair of syncs every %i ticks takes %i ms', (ticks, ms) => {
  const meter = new SyncMeter(50, 2);
  const waits = Array.from({ length: 400 }, () => meter.beginSync(0, 0));
  while (waits.length > 0) {
    for (let tick = 0; tick < ticks; tick++) meter.tick();
    expect(meter.syncWaitMs).toBe(ms);
    for (const wait of waits.splice(0, 2)) meter.endSync(wait);
  }
  expect([meter.usualMs, meter.peakMs]).toEqual([ms, 200 * ticks * 50 - 50]);
  expect(meter.lastQueuedMs).toBe(199 * ticks * 50);
  sync(meter, ticks);
  expect(meter.lastQueuedMs).toBe(0);
});

it('sees at once that the end of a long queue hangs', () => {
  const meter = new SyncMeter(50, 2);
  const waits = Array.from({ length: 400 }, () => meter.beginSync(0, 0));
  for (const wait of waits.slice(0, -1)) meter.endSync(wait);
  for (let tick = 0; tick < 21; tick++) meter.tick();
  expect(meter.syncWaitMs).toBe(1000);
});

it('decodes its own disk reports, and refuses a malformed one', () => {
  const fields = encodeDiskReport({ peakMs: 1200.5, isSick: true, space: 'short' });
  expect(decodeDiskReport(fields)).toEqual({ peakMs: 1201, isSick: true, space: 'short' });
  expect(() => decodeDiskReport([fields[0], -1, true])).toThrow('malformed');
});
