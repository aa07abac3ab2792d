/** Tests that `outOfSpace` is set exactly while some job waits for disk space. */
import { describe, expect, it } from 'vitest';
import type { Logger } from '../../src/io/logger.ts';
import type { Store } from '../../src/lsm/store.ts';
import { get, put, Rig, TINY } from './rig.ts';

const NO_SPACE = { errno: 'ENOSPC' };
/** `outOfSpaceRetryMs` is a second. */
const RETRIES_US = 3_000_000;

function run(rig: Rig, us = RETRIES_US): void {
  rig.scheduler.runUntil(rig.scheduler.nowUs + us);
}

/** Writes one entry with a new key, and flushes it. */
function flushed(rig: Rig, store: Store, index: number): void {
  store.beginEntry(index);
  put(store, `k${index}`, 'x'.repeat(100));
  store.flush(() => {});
  run(rig);
  expect(store.flushedIndex).toBe(index);
}

/** A store with two runs, which are merged only if the test calls `merge`. */
function twoRuns(seed: string, logger?: Logger): { readonly rig: Rig; readonly store: Store } {
  const rig = new Rig(seed);
  const store = rig.open({ ...TINY, mergeAtTables: 100, ...(logger === undefined ? {} : { logger }) });
  flushed(rig, store, 1);
  flushed(rig, store, 2);
  return { rig, store };
}

describe('a store without space', () => {
  it('reports the shortage until a blocked manifest edit is written', () => {
    const rig = new Rig('edit');
    const store = rig.open(TINY);
    rig.disk.fill(0);
    // Nothing was written: the flush is an edit of the manifest alone.
    store.beginEntry(1);
    let isFlushed = false;
    store.flush((error) => {
      isFlushed = error === null;
    });
    run(rig);
    expect([store.flushedIndex, isFlushed]).toEqual([0, false]);
    expect(store.outOfSpace).toMatchObject(NO_SPACE);
    rig.disk.restoreSpace();
    run(rig);
    expect([store.flushedIndex, isFlushed]).toEqual([1, true]);
    expect(store.outOfSpace).toBeNull();
    expect(rig.failure).toBeNull();
  });

  it('reports the shortage until a blocked compaction succeeds, without needing another flush', () => {
    const { rig, store } = twoRuns('compaction');
    rig.disk.fill(0);
    let isMerged = false;
    store.merge((error) => {
      isMerged = error === null;
    });
    run(rig);
    expect(store.outOfSpace).toMatchObject(NO_SPACE);
    rig.disk.restoreSpace();
    run(rig);
    expect([isMerged, store.statistics().tables]).toEqual([true, 1]);
    expect(store.outOfSpace).toBeNull();
  });

  it('reports a blocked compaction even while flushes succeed, and logs it once', () => {
    const lines: string[] = [];
    const logger: Logger = { log: (_level, event) => lines.push(event) };
    const { rig, store } = twoRuns('both', logger);
    // Leave room for a manifest edit, but not for a table.
    rig.disk.fill(100);
    store.merge(() => {});
    run(rig);
    store.beginEntry(3);
    store.flush(() => {});
    run(rig);
    expect(store.flushedIndex).toBe(3);
    expect(store.outOfSpace).toMatchObject(NO_SPACE);
    expect(lines.filter((event) => event === 'store-out-of-space')).toHaveLength(1);
    rig.disk.restoreSpace();
    run(rig);
    expect(store.outOfSpace).toBeNull();
    rig.disk.fill(0);
    store.beginEntry(4);
    store.flush(() => {});
    run(rig);
    expect(store.outOfSpace).toMatchObject(NO_SPACE);
    expect(lines.filter((event) => event === 'store-out-of-space')).toHaveLength(2);
  });

  it('stops reporting the shortage when the blocked merge is cancelled', () => {
    const { rig, store } = twoRuns('given up');
    rig.disk.fill(0);
    const abandon = store.merge(() => {});
    run(rig);
    expect(store.outOfSpace).toMatchObject(NO_SPACE);
    abandon();
    expect(store.outOfSpace).toBeNull();
    run(rig);
    expect(store.outOfSpace).toBeNull();
    expect(get(store, 'k1')).toBe('x'.repeat(100));
  });
});

describe.each(['space-at-sync', 'descriptors'] as const)('a store that lacks %s', (shortage) => {
  it('pauses flushes, compactions and manifest edits, and resumes by itself', () => {
    const { rig, store } = twoRuns(shortage);
    rig.disk.lack(shortage);
    let isMerged = false;
    store.merge((error) => {
      isMerged = error === null;
    });
    run(rig);
    store.beginEntry(3);
    put(store, 'k3', 'x');
    store.flush(() => {});
    run(rig);
    expect([store.flushedIndex, isMerged, rig.failure]).toEqual([2, false, null]);
    expect(store.outOfSpace).toMatchObject({ errno: shortage === 'descriptors' ? 'EMFILE' : 'EDQUOT' });
    expect(get(store, 'k1')).toBe('x'.repeat(100));
    rig.disk.restoreSpace();
    run(rig);
    expect([store.flushedIndex, isMerged, store.outOfSpace]).toEqual([3, true, null]);
    // An edit alone, without a table.
    rig.disk.lack(shortage);
    store.beginEntry(4);
    store.flush(() => {});
    run(rig);
    rig.disk.restoreSpace();
    run(rig);
    expect([store.flushedIndex, store.outOfSpace, rig.failure]).toEqual([4, null, null]);
    rig.crash();
    const again = rig.open();
    expect([again.flushedIndex, get(again, 'k1'), get(again, 'k3')]).toEqual([4, 'x'.repeat(100), 'x']);
  });
});
