/** Two processes race for a directory's lock, and one stalls between two steps, as on a busy machine. */
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { describe, expect, it, vi } from 'vitest';
import { lockDirectory } from '../../src/io/node/directory_lock.ts';
import { makeRoot } from './node_harness.ts';

/** Each function runs once, before the next flock call. */
const pauses: (() => void)[] = [];

vi.mock('../../src/io/node/flock.ts', async (importOriginal) => {
  const real = await importOriginal<typeof import('../../src/io/node/flock.ts')>();
  return {
    ...real,
    tryFlock: (fd: number) => {
      pauses.shift()?.();
      return real.tryFlock(fd);
    },
  };
});

/** Longer than the resolution of file timestamps. */
const TICK_MS = 20;

describe.skipIf(process.platform === 'win32')('a process that is slow to take over an abandoned lock', () => {
  it('leaves alone the lock that another process has taken meanwhile', () => {
    const { root, cleanup } = makeRoot();
    const path = `${root}/LOCK`;
    writeFileSync(path, '999999999 1 flock gone pid:[1]\n');
    let changedNs = 0n;
    const overtake = (): void => {
      lockDirectory(root);
      changedNs = statSync(path, { bigint: true }).ctimeNs;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TICK_MS);
    };
    // The slow process first locks its own draft, then the abandoned file, which it has already opened.
    pauses.push(() => {}, overtake);
    expect(() => lockDirectory(root)).toThrow(`in use by process ${process.pid}`);
    // Moving a file away and back changes its ctime, and would briefly have left the directory unlocked.
    expect(statSync(path, { bigint: true }).ctimeNs).toBe(changedNs);
    expect(readFileSync(path, 'utf8')).toMatch(`${process.pid} `);
    cleanup();
  });
});
