/** Tests when a store reuses the memory of a flushed memtable. */

import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import type { Memtable } from '../../src/lsm/memtable.ts';
import { Memtables } from '../../src/lsm/memtables.ts';
import { ResidentBudget } from '../../src/lsm/resident_budget.ts';

const CAPACITY_BYTES = 4096;

/** Writes until the active memtable is this full. */
function fill(memtables: Memtables, part: number): void {
  while (memtables.filled < part) {
    const index = memtables.appliedIndex + 1;
    memtables.begin(index);
    memtables.put(utf8(`key-${index}`), new Uint8Array(100));
  }
}

function active(memtables: Memtables): Memtable {
  const [newest] = memtables.list();
  if (newest === undefined) return expect.fail('there is always one');
  return newest;
}

/** Fills and flushes one memtable, while the next is filled to `part`. */
function flushedOne(part: number, beforeItIs: (memtables: Memtables) => void = () => {}) {
  const memtables = new Memtables(CAPACITY_BYTES, 0, new ResidentBudget(0));
  const first = active(memtables);
  fill(memtables, 1);
  memtables.rotate();
  fill(memtables, part);
  beforeItIs(memtables);
  memtables.retireOldest();
  return { memtables, first };
}

describe('the memtables of a store', () => {
  it('reuse a flushed memtable, emptied, while writes are fast', () => {
    const { memtables, first } = flushedOne(0.5);
    memtables.rotate();
    expect(active(memtables)).toBe(first);
    expect(first.isEmpty).toBe(true);
    expect(first.find(utf8('key-1'))).toBe(0);
  });

  it('keep no spare while writes are slow', () => {
    const { memtables, first } = flushedOne(0.1);
    memtables.rotate();
    expect(memtables.list()).not.toContain(first);
  });

  it('free the spare when writes pause', () => {
    const { memtables, first } = flushedOne(0.5);
    memtables.rest();
    memtables.rotate();
    expect(memtables.list()).not.toContain(first);
  });

  it('keep no spare from a flush that ends after writes have paused', () => {
    const { memtables, first } = flushedOne(0.5, (resting) => resting.rest());
    memtables.rotate();
    expect(memtables.list()).not.toContain(first);
  });

  it('keep a spare again when writes resume', () => {
    const { memtables, first } = flushedOne(0.5, (resting) => {
      resting.rest();
      fill(resting, 0.6);
    });
    memtables.rotate();
    expect(active(memtables)).toBe(first);
  });

  it('cache a range as empty only if its dead keys are at least as many as the writes since the scan began', () => {
    const memtables = new Memtables(CAPACITY_BYTES, 0, new ResidentBudget(0));
    const moment = memtables.moment();
    memtables.begin(1);
    for (let n = 0; n < 20; n++) memtables.put(utf8(`z${n}`), utf8('elsewhere'));
    const find = (keys: number): Uint8Array | null => {
      memtables.noteEmpty({ from: utf8('a'), to: utf8('c'), keys }, moment, 'all');
      return memtables.emptyRanges('all').endAt(utf8('b'), moment.writes);
    };
    expect(find(19)).toBeNull();
    expect(find(20)).toEqual(utf8('c'));
    memtables.put(utf8('b'), utf8('here'));
    expect(find(21)).toBeNull();
  });
});
