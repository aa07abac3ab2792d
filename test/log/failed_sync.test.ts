/**
 * After a failed sync the page cache still serves the dropped bytes, and the next process's sync succeeds without writing
 * them. So opening a log must rewrite everything that it relies on, unless that was durable before.
 */
import { describe, expect, it } from 'vitest';
import type { Log } from '../../src/log/log.ts';
import type { Operation } from './crash_disk.ts';
import { DIRECTORY, describeEntry, dump, entry, Machine } from './harness.ts';

const SEGMENT_1 = `${DIRECTORY}/000001.log`;

/** Appends an entry; false when the log has failed by then. */
function append(machine: Machine, log: Log, index: number, bytes = 100): boolean {
  let hasFailed = false;
  log.onFailure = () => {
    hasFailed = true;
  };
  log.group(1).append(entry(index, 1, new Uint8Array(bytes).fill(index)));
  log.flush();
  machine.finish();
  return !hasFailed;
}

/** Restarts the process without a power cut. */
function restartProcess(machine: Machine): void {
  machine.restart(machine.disk.kill());
}

/** Loses everything that is not durable. */
function cutPower(machine: Machine): void {
  machine.restart(machine.disk.crash(() => 0));
}

function indexes(log: Log): number[] {
  const { firstIndex, lastIndex } = log.group(1);
  return log
    .group(1)
    .entries(firstIndex, lastIndex + 1, Number.POSITIVE_INFINITY)
    .map(({ index }) => index);
}

describe('data dropped by a failed sync', () => {
  it.each([
    ['in the middle of a segment', 64 * 1024, 'sync'],
    ['at the beginning of a segment', 256, 'sync'],
    ['with the name of a new segment', 256, 'syncDirectory'],
  ] as const)('%s is durable once the next opening has ended', (_where, segmentBytes, operation) => {
    for (const preallocate of ['ahead', 'never'] as const) {
      const machine = new Machine({ segmentBytes, preallocate });
      let log = machine.open();
      expect(append(machine, log, 1, 300)).toBe(true);
      machine.disk.failFrom(operation, 0, 'EIO');
      expect(append(machine, log, 2, 300)).toBe(false);
      restartProcess(machine);
      log = machine.open();
      expect(indexes(log)).toEqual([1, 2]);
      expect(append(machine, log, 3)).toBe(true);
      cutPower(machine);
      expect(indexes(machine.open())).toEqual([1, 2, 3]);
    }
  });

  it('is written again by each opening until one succeeds', () => {
    const machine = new Machine();
    const log = machine.open();
    append(machine, log, 1);
    machine.disk.failFrom('sync', 0, 'EIO');
    append(machine, log, 2);
    for (const operation of ['sync', 'syncDirectory'] satisfies Operation[]) {
      restartProcess(machine);
      machine.disk.failFrom(operation, 0, 'EIO');
      expect(machine.tryOpen()).toMatchObject({ ok: false, error: { errno: 'EIO' } });
    }
    restartProcess(machine);
    expect(indexes(machine.open())).toEqual([1, 2]);
    cutPower(machine);
    expect(indexes(machine.open())).toEqual([1, 2]);
  });

  it('costs no later entry when that data was the marker record written at close', () => {
    const machine = new Machine();
    let log = machine.open();
    append(machine, log, 1);
    machine.disk.failFrom('sync', 0, 'EIO');
    expect(machine.close(log)).toMatchObject({ errno: 'EIO' });
    restartProcess(machine);
    log = machine.open();
    append(machine, log, 2);
    cutPower(machine);
    expect(indexes(machine.open())).toEqual([1, 2]);
  });

  it('does not bring a torn tail back when that data was the zeros that erased the tail', () => {
    const machine = new Machine();
    const log = machine.open();
    for (let index = 1; index <= 3; index++)
      log.group(1).append(entry(index, 1, new Uint8Array(472).fill(7)));
    log.flush();
    machine.finish();
    restartProcess(machine);
    // The third record has reached the disk, but the second has not.
    machine.disk.overwrite(SEGMENT_1, machine.disk.contents(SEGMENT_1).fill(0, 544, 1056));
    machine.disk.failFrom('sync', 0, 'EIO');
    expect(machine.tryOpen().ok).toBe(false);
    restartProcess(machine);
    const again = machine.open();
    // The marker and this entry together end exactly where the old third record begins.
    const second = entry(2, 1, new Uint8Array(432).fill(9));
    again.group(1).append(second);
    again.flush();
    machine.finish();
    cutPower(machine);
    const last = machine.open();
    expect(last.group(1).lastIndex).toBe(2);
    expect(dump(last, 1)[1]).toBe(describeEntry(second));
  });

  it('leaves no gap between segments when that sync covered the removal of a segment', () => {
    const machine = new Machine({ segmentBytes: 256 });
    let log = machine.open();
    // Each entry gets its own segment. The last compacted one stays as the log's base.
    for (let index = 1; index <= 5; index++) append(machine, log, index, 300);
    machine.disk.failFrom('syncDirectory', 0, 'EIO');
    log.group(1).compact(2);
    machine.finish();
    restartProcess(machine);
    log = machine.open();
    expect(machine.disk.list(DIRECTORY)[0]).toBe('000002.log');
    log.group(1).compact(3);
    machine.finish();
    cutPower(machine);
    expect(machine.disk.list(DIRECTORY)[0]).toBe('000003.log');
    expect(indexes(machine.open())).toEqual([4, 5]);
  });
});
