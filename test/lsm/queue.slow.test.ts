/**
 * When a store is used as a queue, finding the next key must not get slower with the number of deleted keys before it. The
 * tests count the records that an iterator examines, and never measure time.
 */
import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { IteratorRange } from '../../src/lsm/iterator_range.ts';
import type { Store } from '../../src/lsm/store.ts';
import { Rig } from './rig.ts';

const KEYS = 1000;
/** Each deleted key costs up to two records, and sixteen keys may pile up before their range is recorded. */
const RECORDS_MAX = 64;

class QueueRun {
  readonly rig = new Rig('queue');
  readonly store: Store;

  /** @param memtableBytes The default causes several flushes and compactions while a queue is drained. */
  constructor(memtableBytes = 8 * 1024) {
    this.store = this.rig.open({ memtableBytes, blockBytes: 512, mergeAtTables: 3 });
  }

  write(change: (store: Store) => void): void {
    this.store.beginEntry(this.store.appliedIndex + 1);
    change(this.store);
    this.rig.steps(1);
  }

  put(name: string): void {
    this.write((store) => store.put(utf8(name), utf8('a job')));
  }

  fill(prefix: string): void {
    for (let n = 0; n < KEYS; n++) this.put(keyOf(prefix, n));
  }

  /** The first key of the range, or null. Fails if finding it takes more than a few records. */
  first(range: IteratorRange): string | null {
    const iterator = this.store.iterator(range);
    try {
      const found = iterator.nextWithin(RECORDS_MAX);
      if (found === 'more') expect.fail(`more than ${RECORDS_MAX} records stand before the next key`);
      return found === 'end' ? null : fromUtf8(iterator.key());
    } finally {
      iterator.close();
    }
  }

  take(range: IteratorRange): string | null {
    const name = this.first(range);
    if (name !== null) this.write((store) => store.delete(utf8(name)));
    return name;
  }
}

function keyOf(prefix: string, n: number): string {
  return `${prefix}${String(n).padStart(6, '0')}`;
}

function rangeOf(prefix: string): { readonly gte: Uint8Array; readonly lt: Uint8Array } {
  return { gte: utf8(prefix), lt: utf8(`${prefix}~`) };
}

describe('a store as a queue', () => {
  it('gives its first key at the same cost however many were deleted before it', () => {
    const run = new QueueRun();
    run.fill('a');
    for (let n = 0; n < KEYS; n++) expect(run.take(rangeOf('a'))).toBe(keyOf('a', n));
    expect(run.take(rangeOf('a'))).toBeNull();
  });

  it('gives its last key at constant cost too', () => {
    const run = new QueueRun();
    run.fill('a');
    for (let n = KEYS - 1; n >= 0; n--) {
      expect(run.take({ ...rangeOf('a'), reverse: true })).toBe(keyOf('a', n));
    }
    expect(run.take({ ...rangeOf('a'), reverse: true })).toBeNull();
  });

  it('keeps that cost while it is refilled at the other end, even after being empty', () => {
    const run = new QueueRun();
    let put = 0;
    for (let taken = 0; taken < KEYS; taken++) {
      // The queue holds between zero and forty keys.
      while (put === taken || (put - taken < 40 && taken % 100 < 50)) run.put(keyOf('a', put++));
      expect(run.take(rangeOf('a'))).toBe(keyOf('a', taken));
    }
  });

  it('handles many queues at once', () => {
    const run = new QueueRun();
    const prefixes = Array.from({ length: 8 }, (_none, n) => `queue-${n}-`);
    for (let n = 0; n < KEYS / 8; n++) for (const prefix of prefixes) run.put(keyOf(prefix, n));
    for (let n = 0; n < KEYS / 8; n++) {
      for (const prefix of prefixes) expect(run.take(rangeOf(prefix))).toBe(keyOf(prefix, n));
    }
  });

  it('still jumps over its deleted keys after other readers have cached many short empty ranges', () => {
    const run = new QueueRun(1024 * 1024);
    run.fill('a');
    for (let n = 0; n < KEYS - 1; n++) run.take(rangeOf('a'));
    const patches = Array.from({ length: 100 }, (_none, n) => keyOf('b', n));
    run.write((store) => {
      for (const patch of patches) {
        for (let n = 0; n < 20; n++) store.delete(utf8(keyOf(patch, n)));
        store.put(utf8(`${patch}~`), utf8('kept'));
      }
    });
    const reader = run.store.iterator(rangeOf('b'));
    while (reader.next());
    reader.close();
    expect(run.first(rangeOf('a'))).toBe(keyOf('a', KEYS - 1));
  });

  it('jumps over a range deletion from the first read on', () => {
    const run = new QueueRun();
    run.fill('a');
    run.write((store) => store.deleteRange(utf8('a'), utf8(keyOf('a', KEYS - 1))));
    expect(run.first(rangeOf('a'))).toBe(keyOf('a', KEYS - 1));
    expect(run.first({ reverse: true, lt: utf8(keyOf('a', KEYS - 1)) })).toBeNull();
  });

  it('finds a key written into a fully deleted range', () => {
    const run = new QueueRun();
    run.fill('a');
    for (let n = 0; n < KEYS - 1; n++) run.take(rangeOf('a'));
    for (const n of [700, 300, 900, 0]) {
      run.put(keyOf('a', n));
      expect(run.first(rangeOf('a'))).toBe(keyOf('a', Math.min(n, n === 900 ? 300 : n)));
    }
    expect([0, 300, 700, 900, KEYS - 1].map(() => run.take(rangeOf('a')))).toEqual(
      [0, 300, 700, 900, KEYS - 1].map((n) => keyOf('a', n)),
    );
  });

  it('caches a range that a slow reader found empty, despite writes to other keys', () => {
    const run = new QueueRun(1024 * 1024);
    run.fill('a');
    run.write((store) => {
      for (let n = 0; n < KEYS - 1; n++) store.delete(utf8(keyOf('a', n)));
    });
    const slow = run.store.iterator(rangeOf('a'));
    let turns = 0;
    while (slow.nextWithin(100) === 'more') {
      turns++;
      run.put(keyOf('b', turns));
    }
    expect(fromUtf8(slow.key())).toBe(keyOf('a', KEYS - 1));
    slow.close();
    expect(turns).toBeGreaterThan(10);
    // Other readers benefit from the range that it found.
    expect(run.first(rangeOf('a'))).toBe(keyOf('a', KEYS - 1));
  });

  it('lets later readers jump over the expired keys that one reader found', () => {
    const run = new QueueRun();
    run.fill('a');
    const last = keyOf('a', KEYS - 1);
    for (const reverse of [false, true]) {
      const live = { gte: utf8('a'), lt: utf8(last), reverse, values: 'live' } as const;
      const old = run.store.iterator(live);
      const reader = run.store.iterator(live);
      while (reader.next()) reader.leaveOut();
      reader.close();
      expect(run.first(live)).toBeNull();
      run.put(keyOf('a', 500));
      expect(run.first(live)).toBe(keyOf('a', 500));
      // Readers of all values still see them.
      expect(run.first({ ...live, values: 'all' })).toBe(keyOf('a', reverse ? KEYS - 2 : 0));
      expect([old.next(), fromUtf8(old.key())]).toEqual([true, keyOf('a', reverse ? KEYS - 2 : 0)]);
      old.close();
    }
  });

  it('does not scan all old versions of a key', () => {
    const run = new QueueRun();
    for (let n = 0; n < 200; n++) run.put('a');
    run.put('b');
    expect(run.first({ gt: utf8('a') })).toBe('b');
    const iterator = run.store.iterator();
    expect([iterator.nextWithin(20), iterator.nextWithin(20)]).toEqual(['key', 'key']);
    iterator.close();
  });
});
