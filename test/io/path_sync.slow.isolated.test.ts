import { mkdirSync, symlinkSync } from 'node:fs';
import { describe, expect, it, vi } from 'vitest';
import { DiskError } from '../../src/base/errors.ts';
import { NodeDisk } from '../../src/io/node/disk.ts';
import { PathSync } from '../../src/io/path_sync.ts';
import { makeRoot, settle } from './node_harness.ts';

type Done = (error: DiskError | null) => void;

/** A fake disk whose syncs complete when the test says so. */
class Device {
  readonly pending: { readonly path: string; readonly done: Done }[] = [];
  readonly reported: string[] = [];
  readonly sync = new PathSync({
    syncOne: (path, done) => this.pending.push({ path, done }),
    parentOf: (path) => (path === '/' ? null : path.slice(0, path.lastIndexOf('/')) || '/'),
  });

  ask(path: string): void {
    this.sync.sync(path, (error) =>
      this.reported.push(`${path} ${error === null ? 'durable' : error.errno}`),
    );
  }

  /** Completes all pending syncs, and returns their paths. */
  answerAll(): string[] {
    const answered: string[] = [];
    for (let next = this.pending.shift(); next !== undefined; next = this.pending.shift()) {
      answered.push(next.path);
      next.done(null);
    }
    return answered;
  }
}

describe('the sync of a path', () => {
  it('syncs each ancestor once, and afterwards only the directory', () => {
    const device = new Device();
    device.ask('/a/b/c');
    expect(device.answerAll()).toEqual(['/a/b/c', '/a/b', '/a', '/']);
    device.ask('/a/b/c');
    expect(device.answerAll()).toEqual(['/a/b/c']);
    device.ask('/a/b/d');
    expect(device.answerAll()).toEqual(['/a/b/d', '/a/b']);
    expect(device.reported).toEqual(['/a/b/c durable', '/a/b/c durable', '/a/b/d durable']);
  });

  it('syncs the ancestors again after directories have changed, even during a sync', () => {
    const device = new Device();
    device.ask('/a');
    device.pending.shift()?.done(null);
    device.sync.forget();
    expect(device.answerAll()).toEqual(['/']);
    device.ask('/a');
    expect(device.answerAll()).toEqual(['/a', '/']);
  });

  it('remembers only the ancestors of a directory that has changed', () => {
    const device = new Device();
    device.ask('/a/b/c');
    device.answerAll();
    device.sync.forget('/a/b');
    device.ask('/a/b/c');
    expect(device.answerAll()).toEqual(['/a/b/c', '/a/b', '/a']);
  });

  it("reports no path as durable after an ancestor's sync has failed", () => {
    const device = new Device();
    device.ask('/a/b');
    device.ask('/a/c');
    device.pending.shift()?.done(null);
    device.pending.shift()?.done(null);
    expect(device.pending.map(({ path }) => path)).toEqual(['/a']);
    device.pending.shift()?.done(new DiskError('syncDirectory', '/a', 'EIO', 'the sync has failed'));
    device.ask('/a/d');
    device.answerAll();
    expect(device.reported).toEqual(['/a/b EIO', '/a/c EIO', '/a/d EIO']);
  });

  it('is retried after running out of descriptors for an ancestor', () => {
    const device = new Device();
    device.ask('/a/b');
    device.pending.shift()?.done(null);
    device.pending.shift()?.done(new DiskError('syncDirectory', '/a', 'EMFILE', 'too many open files'));
    device.ask('/a/b');
    expect(device.answerAll()).toEqual(['/a/b', '/a', '/']);
    expect(device.reported).toEqual(['/a/b EMFILE', '/a/b durable']);
  });

  it('fails for no other path when a directory is removed during its sync', () => {
    const device = new Device();
    device.ask('/a/b');
    device.ask('/c');
    for (const { done } of device.pending.splice(0)) done(null);
    device.pending.shift()?.done(new DiskError('syncDirectory', '/a', 'ENOENT', 'no such file or directory'));
    device.answerAll();
    expect(device.reported).toEqual(['/a/b ENOENT', '/c durable']);
  });

  it("fails permanently when an ancestor's sync runs out of space", () => {
    const device = new Device();
    device.ask('/a/b');
    device.pending.shift()?.done(null);
    device.pending.shift()?.done(new DiskError('syncDirectory', '/a', 'ENOSPC', 'no space'));
    device.ask('/a/b');
    device.answerAll();
    expect(device.reported).toEqual(['/a/b ENOSPC', '/a/b EIO']);
  });
});

const { synced } = vi.hoisted(() => ({ synced: [] as string[] }));

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>();
  const fsync = (fd: number, done: (error: Error | null) => void): void => {
    synced.push(fs.readlinkSync(`/proc/self/fd/${fd}`));
    fs.fsync(fd, done);
  };
  return { ...fs, fsync };
});

describe.skipIf(process.platform !== 'linux')('the real disk', () => {
  it('syncs a directory and its ancestors on the same file system, whoever created them', async () => {
    const { root, cleanup } = makeRoot();
    try {
      mkdirSync(`${root}/made/before`, { recursive: true });
      symlinkSync(`${root}/made`, `${root}/link`);
      const disk = new NodeDisk({ reads: 'pread' });
      const sync = async (path: string): Promise<string[]> => {
        synced.length = 0;
        let outcome: DiskError | null | undefined;
        disk.syncDirectory(path, (error) => {
          outcome = error;
        });
        await settle(() => outcome !== undefined);
        expect(outcome).toBeNull();
        return [...synced];
      };
      const first = await sync(`${root}/link/before`);
      expect(first.slice(0, 3)).toEqual([`${root}/made/before`, `${root}/made`, root]);
      expect(await sync(`${root}/link/before`)).toEqual([`${root}/made/before`]);
      disk.makeDirectory(`${root}/made/new`);
      expect(await sync(`${root}/made/new`)).toEqual([`${root}/made/new`, `${root}/made`]);
    } finally {
      cleanup();
    }
  });
});
