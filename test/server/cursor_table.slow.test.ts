import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { CursorTable } from '../../src/server/features/cursors/cursor_table.ts';

describe('remembered cursors', () => {
  it('map to their keys, and do not repeat after a restart', () => {
    const random = new SimRandom('cursors');
    const table = new CursorTable(random);
    const key = new Uint8Array(9);
    const cursor = table.remember(key, 'ann');
    expect(table.find(cursor, 'ann')).toEqual(key);
    expect(table.find(cursor + 1n, 'ann')).toBeNull();
    expect(table.remember(key, 'ann')).not.toBe(cursor);
    expect(table.find(cursor, 'bob')).toBeNull();
    const later = new CursorTable(random);
    later.remember(key, 'ann');
    expect(later.find(cursor, 'ann')).toBeNull();
  });

  it('stay deleted if their news arrives late', () => {
    const table = new CursorTable(new SimRandom('cursors'));
    const key = new Uint8Array(9);
    table.learn(7n, key, 'ann');
    table.open(7n, 'ann')?.delete();
    table.learn(7n, key, 'ann');
    expect(table.find(7n, 'ann')).toBeNull();
  });

  it('keep no more memory than their keys', () => {
    const table = new CursorTable(new SimRandom('cursors'));
    const cursor = table.remember(new Uint8Array(1000).subarray(0, 9), 'ann');
    expect(table.find(cursor, 'ann')?.buffer.byteLength).toBe(9);
  });

  it('outlast any number of pages of other scans, whose latest cursors can be retried', () => {
    const table = new CursorTable(new SimRandom('cursors'));
    const key = new Uint8Array(9);
    const slow = table.remember(key, 'ann');
    const fast = Array.from({ length: 30_000 }, () => {
      const cursor = table.remember(key, 'bob');
      table.find(cursor, 'bob');
      return cursor;
    });
    expect([table.find(slow, 'ann'), table.find(fast[0], 'bob'), table.find(fast[25_000], 'bob')]).toEqual([
      key,
      null,
      key,
    ]);
  });

  it('are evicted oldest first when their keys take too much memory', () => {
    const table = new CursorTable(new SimRandom('cursors'));
    const cursors = Array.from({ length: 300 }, () => table.remember(new Uint8Array(65_536), 'ann'));
    const known = cursors.map((cursor) => table.find(cursor, 'ann') !== null);
    expect(known.filter(Boolean)).toHaveLength(255);
    expect(known.slice(-255)).not.toContain(false);
    const many = new CursorTable(new SimRandom('many'));
    const first = many.remember(new Uint8Array(8), 'ann');
    for (let n = 0; n < 10_000; n++) many.remember(new Uint8Array(8), 'ann');
    expect(many.find(first, 'ann')).toBeNull();
  });
});
