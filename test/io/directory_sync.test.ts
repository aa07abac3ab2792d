import { describe, expect, it } from 'vitest';
import { DiskError } from '../../src/base/errors.ts';
import { DirectorySync } from '../../src/io/directory_sync.ts';
import type { Disk } from '../../src/io/disk.ts';

type Done = (error: DiskError | null) => void;

/** A fake disk whose syncs complete when the test says so. */
class Device {
  readonly pending: Done[] = [];
  readonly reported: string[] = [];
  readonly names = new DirectorySync(
    { syncDirectory: (_path: string, done: Done) => this.pending.push(done) } as unknown as Disk,
    '/tables',
  );

  ask(name: string): void {
    this.names.sync((error) => this.reported.push(`${name} ${error === null ? 'durable' : error.errno}`));
  }

  answer(error: DiskError | null): void {
    this.pending.shift()?.(error);
  }
}

const EIO = new DiskError('syncDirectory', '/tables', 'EIO', 'the sync has failed');

describe('a directory sync', () => {
  it('answers each caller with a sync that started after its request', () => {
    const device = new Device();
    device.ask('a');
    device.ask('b');
    device.ask('c');
    expect(device.pending.length).toBe(1);
    device.answer(null);
    expect(device.reported).toEqual(['a durable']);
    expect(device.pending.length).toBe(1);
    device.answer(null);
    expect(device.reported).toEqual(['a durable', 'b durable', 'c durable']);
    expect(device.pending.length).toBe(0);
  });

  it('fails all waiting and all later callers after one failure', () => {
    const device = new Device();
    device.ask('a');
    device.ask('b');
    device.answer(EIO);
    expect(device.reported).toEqual(['a EIO', 'b EIO']);
    expect(device.pending.length).toBe(0);
    device.ask('c');
    device.answer(null);
    expect(device.reported).toEqual(['a EIO', 'b EIO', 'c EIO']);
  });

  it('that runs out of space fails only the callers whose files were created before it', () => {
    const device = new Device();
    const { names } = device;
    const { losses } = names;
    device.ask('a');
    device.answer(new DiskError('syncDirectory', '/tables', 'ENOSPC', 'no space'));
    names.sync((error) => device.reported.push(`b ${error?.errno}`), losses);
    device.ask('a anew');
    device.answer(null);
    device.answer(null);
    expect(device.reported).toEqual(['a ENOSPC', 'b ENOSPC', 'a anew durable']);
  });

  it('accepts a new request from inside a callback', () => {
    const device = new Device();
    device.names.sync(() => device.ask('again'));
    device.answer(null);
    device.answer(null);
    expect(device.reported).toEqual(['again durable']);
  });
});
