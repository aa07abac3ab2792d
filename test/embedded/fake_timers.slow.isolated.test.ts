import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { open, verifyStore } from '../../src/index.ts';
import { scratchFolder } from '../scratch_folder.ts';

let directory = '';

beforeEach(() => {
  directory = scratchFolder();
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

async function useStore(): Promise<void> {
  const db = await open(join(directory, 'store'), { bufferedMs: 1 });
  const bucket = db.bucket('b');
  await bucket.put('a', '1');
  await bucket.put('x', 'x'.repeat(64 * 1024), { durability: 'buffered' });
  await db.transact((txn) => txn.put(bucket, 'b', '2').delete(bucket, 'x'));
  await db.flush();
  await db.compact({ onProgress: () => {} });
  expect(await bucket.count()).toBe(2);
  for await (const [key, value] of bucket.entries({ limit: 1 })) expect([key, value]).toEqual(['a', '1']);
  await db.backup(join(directory, 'backup'));
  await db.close();
}

describe('an embedded store', () => {
  it('opens, writes, merges and closes under fake timers and clocks', async () => {
    vi.useFakeTimers({ now: 0 });
    await useStore();
    await verifyStore(join(directory, 'store'));
    expect(Date.now()).toBe(0);
  });

  it('also works when fake timers never fire', async () => {
    const never = (): never => undefined as never;
    const names = ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask'] as const;
    for (const name of names) vi.stubGlobal(name, never);
    const { nextTick } = process;
    process.nextTick = never;
    try {
      await useStore();
    } finally {
      process.nextTick = nextTick;
    }
  });
});
