/** A log that runs out of space or descriptors waits and recovers by itself. Acknowledged entries survive any crash. */
import { describe, expect, it } from 'vitest';
import type { Log } from '../../src/log/log.ts';
import type { Operation } from './crash_disk.ts';
import { DIRECTORY, entry, Machine } from './harness.ts';

function append(log: Log, index: number, bytes = 300): void {
  log.group(1).append(entry(index, 1, new Uint8Array(bytes).fill(index)));
  log.flush();
}

function durable(log: Log): number {
  return log.group(1).durableIndex;
}

const LACKING: readonly [Operation, string, number][] = [
  ['append', 'ENOSPC', 64 * 1024],
  ['sync', 'ENOSPC', 64 * 1024],
  ['sync', 'EDQUOT', 64 * 1024],
  // Each batch begins a segment.
  ['append', 'EDQUOT', 256],
  ['sync', 'ENOSPC', 256],
  ['syncDirectory', 'ENOSPC', 256],
  ['syncDirectory', 'EMFILE', 256],
  ['create', 'ENFILE', 256],
  ['create', 'EMFILE', 256],
];

describe('a log', () => {
  it.each(LACKING)(
    'waits and retries when %s fails with %s, with segments of %i bytes',
    (operation, errno, segmentBytes) => {
      for (const preallocate of ['never', 'ahead'] as const) {
        // The spare already exists, so no file is created.
        if (operation === 'create' && preallocate === 'ahead') continue;
        const machine = new Machine({ segmentBytes, preallocate, cacheBytes: 0 });
        const log = machine.open();
        const failures: Error[] = [];
        let recovered = 0;
        log.onFailure = (error) => failures.push(error);
        log.onSpace = () => {
          recovered++;
        };
        append(log, 1);
        machine.finish();
        machine.disk.failFrom(operation, 0, errno);
        append(log, 2);
        machine.finish();
        for (let index = 3; index <= 5; index++) append(log, index);
        // Let several retries fail.
        for (let tries = 0; tries < 4; tries++) {
          machine.clock.runTimer();
          machine.finish();
        }
        expect([durable(log), failures, recovered]).toEqual([1, [], 0]);
        expect(log.outOfSpace).toMatchObject({ errno });
        for (let index = 1; index <= 5; index++) expect(log.group(1).entry(index).payload[0]).toBe(index);
        machine.disk.heal();
        machine.clock.runTimer();
        machine.finish();
        expect([durable(log), failures, recovered, log.outOfSpace]).toEqual([5, [], 1, null]);
        const reported = machine.events.map(({ event }) => event).filter((event) => /space/.test(event));
        expect(reported).toEqual(['log-out-of-space', 'log-has-space']);
        append(log, 6);
        machine.finish();
        machine.restart(machine.disk.crash(() => 0));
        expect(machine.open().group(1).lastIndex).toBe(6);
      }
    },
  );

  it('retries the durability marker that it writes when idle, and appends later entries after it', () => {
    const machine = new Machine({ preallocate: 'never' });
    const log = machine.open();
    append(log, 1);
    machine.finish();
    machine.disk.failFrom('append', 0, 'ENOSPC');
    machine.clock.runTimer();
    expect(log.outOfSpace).not.toBeNull();
    append(log, 2);
    machine.disk.heal();
    machine.settle();
    expect([durable(log), log.outOfSpace]).toEqual([2, null]);
    machine.restart(machine.disk.crash(() => 0));
    expect(machine.open().group(1).lastIndex).toBe(2);
  });

  it('closes with the error instead of waiting for space', () => {
    const machine = new Machine();
    const log = machine.open();
    machine.disk.failFrom('sync', 0, 'ENOSPC');
    append(log, 1);
    machine.finish();
    expect(machine.close(log)).toMatchObject({ errno: 'ENOSPC' });
  });

  it('closes cleanly if space is available again by then', () => {
    const machine = new Machine();
    const log = machine.open();
    machine.disk.failFrom('sync', 0, 'ENOSPC');
    append(log, 1);
    machine.finish();
    machine.disk.heal();
    expect(machine.close(log)).toBeNull();
    machine.restart(machine.disk.crash(() => 0));
    expect(machine.open().group(1).lastIndex).toBe(1);
  });

  it("repeats a segment's removal whose sync ran out of space", () => {
    const machine = new Machine({ segmentBytes: 256 });
    const log = machine.open();
    for (let index = 1; index <= 5; index++) {
      append(log, index);
      machine.finish();
    }
    machine.disk.failFrom('syncDirectory', 0, 'ENOSPC');
    log.group(1).compact(4);
    machine.finish();
    machine.disk.heal();
    machine.settle();
    expect(machine.disk.list(DIRECTORY)[0]).toBe('000004.log');
    machine.restart(machine.disk.crash(() => 0));
    expect(machine.disk.list(DIRECTORY)[0]).toBe('000004.log');
    expect(machine.open().group(1).lastIndex).toBe(5);
  });

  it.each(['has failed', 'is running'])('leaves no timer when it closes while such a sync %s', (state) => {
    const machine = new Machine({ segmentBytes: 256 });
    const log = machine.open();
    for (let index = 1; index <= 5; index++) {
      append(log, index);
      machine.settle();
    }
    machine.disk.failFrom('syncDirectory', 0, 'ENOSPC');
    log.group(1).compact(4);
    if (state === 'has failed') machine.finish();
    else while (machine.disk.list(DIRECTORY)[0] === '000001.log') expect(machine.step()).toBe(true);
    log.close(() => {});
    machine.finish();
    expect(machine.clock.runTimer()).toBe(false);
  });
});
