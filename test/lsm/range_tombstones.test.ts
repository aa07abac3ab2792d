import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compareBytes, utf8 } from '../../src/codec/bytes.ts';
import { Memtable } from '../../src/lsm/memtable.ts';
import { clipTombstones, type RangeTombstone, RangeTombstones } from '../../src/lsm/range_tombstones.ts';

const key = fc.integer({ min: 0, max: 40 }).map((n) => utf8(String(n).padStart(2, '0')));
const tombstone = fc
  .tuple(key, key, fc.integer({ min: 1, max: 50 }))
  .filter(([a, b]) => compareBytes(a, b) !== 0)
  .map(([a, b, sequence]): RangeTombstone => {
    return compareBytes(a, b) < 0 ? { gte: a, lt: b, sequence } : { gte: b, lt: a, sequence };
  });
const list = fc.array(tombstone, { maxLength: 100, size: 'max' });
const NOTHING_ABOVE = 1000;

/** The newest tombstone that covers the key, by linear search. */
function coverOf(tombstones: readonly RangeTombstone[], at: Uint8Array, visible: number): number {
  const covering = tombstones.filter(
    ({ gte, lt, sequence }) => sequence <= visible && compareBytes(gte, at) <= 0 && compareBytes(lt, at) > 0,
  );
  return Math.max(0, ...covering.map(({ sequence }) => sequence));
}

describe('a set of range tombstones', () => {
  it('finds the newest visible tombstone that covers each key', async () => {
    await fc.assert(
      fc.property(list, key, fc.nat(60), (tombstones, at, visible) => {
        const cover = RangeTombstones.of(tombstones)?.coverAt(at, visible) ?? 0;
        expect(cover).toBe(coverOf(tombstones, at, visible));
      }),
    );
  });

  it('is sorted and disjoint, and is unchanged when rebuilt from its own list', async () => {
    await fc.assert(
      fc.property(list, (tombstones) => {
        const set = RangeTombstones.of(tombstones);
        if (set === null) return;
        set.fragments.forEach(({ gte, lt, sequences }, at) => {
          expect(compareBytes(gte, lt)).toBeLessThan(0);
          expect([...sequences].sort((a, b) => b - a)).toEqual(sequences);
          const before = set.fragments[at - 1];
          if (before !== undefined) expect(compareBytes(before.lt, gte)).toBeLessThanOrEqual(0);
        });
        expect(RangeTombstones.of(set.toList())?.fragments).toEqual(set.fragments);
      }),
    );
  });

  it('can be split at any key and joined again', async () => {
    await fc.assert(
      fc.property(list, key, key, (tombstones, border, at) => {
        const parts = [
          ...clipTombstones(tombstones, null, border),
          ...clipTombstones(tombstones, border, null),
        ];
        expect(coverOf(parts, at, NOTHING_ABOVE)).toBe(coverOf(tombstones, at, NOTHING_ABOVE));
        const below = clipTombstones(tombstones, null, border);
        if (compareBytes(at, border) >= 0) expect(coverOf(below, at, NOTHING_ABOVE)).toBe(0);
      }),
    );
  });

  it('gives the same answers when tombstones are added one by one', async () => {
    await fc.assert(
      fc.property(list, key, fc.nat(60), (tombstones, at, visible) => {
        const [first, ...rest] = tombstones.toSorted((a, b) => a.sequence - b.sequence);
        const start = RangeTombstones.of(first === undefined ? [] : [first]);
        const grown = rest.reduce((ranges, tombstone) => ranges?.with(tombstone) ?? null, start);
        expect(grown?.coverAt(at, visible) ?? 0).toBe(coverOf(tombstones, at, visible));
        expect(RangeTombstones.of(grown?.toList() ?? [])?.fragments).toEqual(
          RangeTombstones.of(tombstones)?.fragments,
        );
      }),
    );
  });

  it('gives the same answers in a growing memtable', async () => {
    await fc.assert(
      fc.property(list, key, fc.nat(60), (tombstones, at, visible) => {
        const memtable = new Memtable(1024);
        const sorted = [...tombstones].sort((a, b) => a.sequence - b.sequence);
        sorted.forEach(({ gte, lt, sequence }, n) => {
          memtable.addRange(gte, lt, sequence);
          expect(memtable.rangeTombstones.coverAt(at, visible)).toBe(
            coverOf(sorted.slice(0, n + 1), at, visible),
          );
        });
        expect(memtable.rangeTombstones.toSet()?.coverAt(at, visible) ?? 0).toBe(
          coverOf(sorted, at, visible),
        );
      }),
    );
  });
});
