import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import type { Store, StoreOptions } from '../../src/lsm/store.ts';
import { contents, get, put, Rig } from './rig.ts';

const SECOND_US = 1_000_000;
const SMALL: Partial<StoreOptions> = {
  memtableBytes: 32 * 1024,
  blockBytes: 512,
  tableBytes: 16 * 1024,
  levelBytes: 32 * 1024,
  levelGrowth: 3,
};
const KEYS = 1500;

/** Scattered, so that the tables of level 0 overlap. */
const keyAt = (n: number): string => `k${Math.imul(n, 0x9e3779b1) >>> 0}`;

class Bench {
  readonly rig = new Rig('reclaim');
  readonly #options: Partial<StoreOptions>;
  store: Store;

  constructor(options: Partial<StoreOptions> = {}) {
    this.#options = { ...SMALL, ...options };
    this.store = this.rig.open(this.#options);
  }

  get bytes(): number {
    return this.store.statistics().tableBytes;
  }

  get writtenBytes(): number {
    const { flushedBytes, mergedBytes } = this.store.statistics();
    return flushedBytes + mergedBytes;
  }

  entry(write: (store: Store) => void): void {
    while (!this.store.writable) this.rig.steps(1);
    this.store.beginEntry(this.store.appliedIndex + 1);
    write(this.store);
  }

  fill(keys = KEYS, valueBytes = 100, filler = 'a'): this {
    for (let n = 0; n < keys; n++) this.entry((store) => put(store, keyAt(n), filler.repeat(valueBytes)));
    return this.flush();
  }

  delete(keys: number, isDeleted = (_n: number) => true): void {
    for (let n = 0; n < keys; n++) if (isDeleted(n)) this.entry((store) => store.delete(utf8(keyAt(n))));
  }

  deleteAll(): void {
    this.entry((store) => store.deleteRange(utf8('k'), utf8('l')));
  }

  /** Also lets ordinary compactions end. */
  flush(): this {
    this.store.flush(() => {});
    return this.pass(1);
  }

  pass(seconds: number): this {
    const { scheduler } = this.rig;
    scheduler.runUntil(scheduler.nowUs + seconds * SECOND_US);
    return this;
  }

  restart(): void {
    this.rig.crash();
    this.rig.beginOpen(this.#options, (outcome) => {
      if (outcome.ok) this.store = outcome.value;
    });
    this.pass(1);
  }
}

describe.each(['levelled', 'size-tiered'] as const)('an idle %s store', (compaction) => {
  it.each([
    [KEYS, 100],
    [8, 300_000],
  ])('frees %i deleted values of %i bytes, then sleeps', (keys, valueBytes) => {
    const bench = new Bench({ compaction }).fill(keys, valueBytes);
    const before = bench.bytes;
    bench.delete(keys);
    expect(bench.pass(60).bytes).toBeLessThan(before / 10);
    expect(contents(bench.store)).toEqual([]);
    expect(bench.rig.scheduler.step()).toBe(false);
  });

  it('frees overwritten values', () => {
    const bench = new Bench({ compaction, mergeAtTables: 20, levelBytes: 1 << 20 }).fill();
    const before = bench.bytes;
    expect(bench.fill(KEYS, 100, 'b').bytes).toBeGreaterThan(1.9 * before);
    expect(bench.pass(60).bytes).toBeLessThan(1.1 * before);
    expect(contents(bench.store).filter(([, value]) => value[0] === 'b')).toHaveLength(KEYS);
  });

  it('frees the space of deleted keys that are interleaved with live ones', () => {
    const bench = new Bench({ compaction }).fill();
    const before = bench.bytes;
    bench.delete(KEYS, (n) => n % 2 === 0);
    expect(bench.pass(60).bytes).toBeLessThan(0.55 * before);
    expect(contents(bench.store)).toHaveLength(KEYS / 2);
  });

  it('frees values that were deleted before a restart', () => {
    const bench = new Bench({ compaction }).fill(100, 2000);
    const before = bench.bytes;
    bench.delete(100);
    bench.flush().restart();
    expect(bench.bytes).toBeGreaterThan(before / 2);
    expect(bench.pass(60).bytes).toBeLessThan(before / 10);
  });

  it.each(['delete', 'deleteAll'] as const)(
    'keeps what a snapshot sees after %s, until its release',
    (how) => {
      const bench = new Bench({ compaction }).fill();
      const before = bench.bytes;
      const snapshot = bench.store.takeSnapshot();
      bench[how](KEYS);
      const written = bench.flush().writtenBytes;
      expect(bench.pass(60).writtenBytes).toBe(written);
      for (let n = 0; n < KEYS; n += 50) expect(snapshot.find(utf8(keyAt(n)))).not.toBeNull();
      snapshot.release();
      expect(bench.pass(60).bytes).toBeLessThan(before / 10);
    },
  );

  it('rewrites nothing for a few dead keys', () => {
    const bench = new Bench({ compaction }).fill();
    const written = bench.writtenBytes;
    bench.delete(KEYS / 100);
    expect(bench.pass(60).writtenBytes).toBe(written);
    expect(bench.rig.scheduler.step()).toBe(false);
  });
});

it('gives up a merge that runs out of space, does not block writers, and succeeds later', () => {
  const bench = new Bench().fill();
  const before = bench.bytes;
  bench.delete(KEYS, (n) => n % 2 === 0);
  bench.flush();
  bench.rig.disk.fill(0);
  expect(bench.pass(30).bytes).toBeGreaterThan(0.6 * before);
  expect([bench.store.outOfSpace, bench.store.writable]).toEqual([null, true]);
  bench.rig.disk.restoreSpace();
  expect(bench.pass(120).bytes).toBeLessThan(0.55 * before);
});

describe('under steady load', () => {
  it.each([2, 10, 40])('%i overwrites a second cause no extra writing', (perSecond) => {
    const [reclaiming, plain] = [5000, 0].map((reclaimAfterMs) => {
      const bench = new Bench({ reclaimAfterMs }).fill(300);
      for (let n = 0; n < 1200; n++) {
        bench.entry((store) => put(store, keyAt(n % 300), 'b'.repeat(100)));
        bench.pass(1 / perSecond);
      }
      return bench.writtenBytes;
    });
    expect(reclaiming).toBe(plain);
  });

  it('a store of mostly dead bytes is still compacted', () => {
    const bench = new Bench().fill();
    const before = bench.bytes;
    bench.deleteAll();
    for (let n = 0; n < 60; n++) bench.pass(1).entry((store) => put(store, 'pulse', 'x'.repeat(20)));
    expect(bench.bytes).toBeLessThan(before / 10);
  });
});

describe('a range tombstone', () => {
  it('causes the tables that it covers to be deleted without a merge', () => {
    const bench = new Bench({ reclaimAfterMs: 0, mergeAtTables: 2 }).fill();
    const { merges } = bench.store.statistics();
    bench.entry((store) => put(store, 'z', 'kept'));
    bench.deleteAll();
    expect(bench.flush().store.statistics()).toMatchObject({ tables: 1, merges });
    expect(contents(bench.store)).toEqual([['z', 'kept']]);
  });

  it.each([false, true])('lets an iterator jump over older tables (reverse: %s)', (reverse) => {
    const bench = new Bench({ reclaimAfterMs: 0 }).fill();
    bench.deleteAll();
    // Write more keys than the number of empty ranges that the store remembers.
    for (let n = 0; n < 150; n++) bench.entry((store) => put(store, keyAt(n), 'new'));
    const iterator = bench.store.iterator({ reverse });
    let keys = 0;
    while (iterator.next()) keys++;
    expect(keys).toBe(150);
    expect(iterator.records).toBeLessThan(200);
    expect(get(bench.store, keyAt(150))).toBeNull();
  });
});
