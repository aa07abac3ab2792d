import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { EmptyRanges } from '../../src/lsm/empty_ranges.ts';
import { put, Rig } from './rig.ts';

function endAt(ranges: EmptyRanges, key: string, moment = 100): string | null {
  const end = ranges.endAt(utf8(key), moment);
  return end === null ? null : fromUtf8(end);
}

function startBelow(ranges: EmptyRanges, end: string, moment = 100): string | null {
  const start = ranges.startBelow(utf8(end), moment);
  return start === null ? null : fromUtf8(start);
}

describe('ranges known to be empty', () => {
  it('are found from any key inside them, in both directions', () => {
    const ranges = new EmptyRanges();
    ranges.add(utf8('d'), utf8('g'), 7, 20);
    expect(['c', 'd', 'f', 'g'].map((key) => endAt(ranges, key))).toEqual([null, 'g', 'g', null]);
    expect(['d', 'e', 'g', 'h'].map((key) => startBelow(ranges, key))).toEqual([null, 'd', 'd', null]);
  });

  it('are ignored by readers whose view predates them', () => {
    const ranges = new EmptyRanges();
    ranges.add(utf8('d'), utf8('g'), 7, 20);
    expect([endAt(ranges, 'e', 6), startBelow(ranges, 'g', 6)]).toEqual([null, null]);
    expect([endAt(ranges, 'e', 7), startBelow(ranges, 'g', 7)]).toEqual(['g', 'd']);
  });

  it('merge when they touch, and then apply only from the later of their two times', () => {
    const ranges = new EmptyRanges();
    ranges.add(utf8('a'), utf8('c'), 1, 20);
    ranges.add(utf8('e'), utf8('g'), 2, 20);
    ranges.add(utf8('c'), utf8('f'), 3, 20);
    expect([endAt(ranges, 'a', 3), endAt(ranges, 'a', 2)]).toEqual(['g', null]);
  });

  it('are split by a put', () => {
    const ranges = new EmptyRanges();
    ranges.add(utf8('a'), utf8('g'), 1, 20);
    ranges.cutAt(utf8('d'));
    ranges.cutAt(utf8('a'));
    expect(['a', 'b', 'd', 'e'].map((key) => endAt(ranges, key))).toEqual([null, 'd', null, 'g']);
    expect(startBelow(ranges, 'd')).toBe('a\0');
  });

  it('are evicted when there are too many: short ones first, but eventually unused long ones too', () => {
    const ranges = new EmptyRanges();
    ranges.add(utf8('long'), utf8('m'), 1, 1000);
    ranges.add(utf8('other'), utf8('p'), 1, 1000);
    const addShort = (count: number): void => {
      for (let n = 0; n < count; n++) ranges.add(utf8(`${n}a`), utf8(`${n}b`), 1, 20);
    };
    addShort(200);
    expect([endAt(ranges, '0a'), endAt(ranges, '199a')]).toEqual([null, '199b']);
    expect(endAt(ranges, 'long')).toBe('m');
    for (let round = 0; round < 50; round++) {
      addShort(200);
      ranges.endAt(utf8('long'), 1);
    }
    expect([endAt(ranges, 'long'), endAt(ranges, 'other')]).toEqual(['m', null]);
  });

  it('are forgotten when the entry that emptied them is rolled back', () => {
    const store = new Rig('taken back').open();
    store.beginEntry(1);
    for (const key of ['a', 'b', 'c']) put(store, key, 'kept');
    const first = (): string => {
      const iterator = store.iterator({ gte: utf8('a') });
      iterator.next();
      const key = fromUtf8(iterator.key());
      iterator.close();
      return key;
    };
    store.beginEntry(2);
    store.deleteRange(utf8('a'), utf8('c'));
    expect(first()).toBe('c');
    store.abandonEntry();
    expect(first()).toBe('a');
  });
});
