/** The budget that stores share for their resident records, and the write-back of those records before a flush. */
import { describe, expect, it } from 'vitest';
import { DecodedBytes } from '../../sim/database/trials/storage/decoded_bytes.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { ResidentBudget } from '../../src/lsm/resident_budget.ts';
import type { Store } from '../../src/lsm/store.ts';
import { contents, get, Rig } from './rig.ts';

const RECORD_BYTES = 1000;

/** Writes the keys `0` to `count - 1` in one entry. Each is written twice, which admits it. */
function write(store: Store, count: number, word: string, bytes = RECORD_BYTES): DecodedBytes[] {
  store.beginEntry(store.appliedIndex + 1);
  return Array.from({ length: count }, (_none, key) => {
    const record = new DecodedBytes(utf8(word.padEnd(bytes)));
    store.put(utf8(`${key}`), new DecodedBytes(utf8('first')));
    store.put(utf8(`${key}`), record);
    return record;
  });
}

function countResident(store: Store, records: readonly DecodedBytes[]): number {
  return records.filter((record, key) => store.peek(utf8(`${key}`)) === record).length;
}

function expectWords(store: Store, count: number, word: string): void {
  expect(contents(store).map(([, value]) => value.trim())).toEqual(Array(count).fill(word));
}

describe('stores that share a budget', () => {
  function openTwo() {
    const residents = new ResidentBudget(100 * RECORD_BYTES);
    return {
      residents,
      one: new Rig('one').open({ residents }),
      other: new Rig('other').open({ residents }),
    };
  }

  it('stay within it, and a busy one gets the memory of an idle one', () => {
    const { residents, one, other } = openTwo();
    const idle = write(one, 70, 'idle');
    expect(countResident(one, idle)).toBe(70);
    for (let round = 0; round < 10; round++) {
      write(other, 70, 'busy');
      expect(residents.usedBytes).toBeLessThanOrEqual(residents.bytesMax);
    }
    expect(countResident(other, write(other, 70, 'busy'))).toBe(70);
    expect(countResident(one, idle)).toBeLessThan(30);
    expectWords(one, 70, 'idle');
    expectWords(other, 70, 'busy');
  });

  it('can roll back an entry whose records another store has evicted', () => {
    const { one, other } = openTwo();
    write(one, 50, 'before');
    const records = write(one, 50, 'undone');
    write(other, 500, 'other');
    expect(countResident(one, records)).toBe(0);
    one.abandonEntry();
    expectWords(one, 50, 'before');
  });

  it('hide a suspended entry whose records another store evicts', () => {
    const { one, other } = openTwo();
    write(one, 50, 'before');
    write(one, 50, 'after');
    one.suspendEntry(() => {});
    write(other, 500, 'other');
    expectWords(one, 50, 'before');
    one.resumeEntry();
    expectWords(one, 50, 'after');
  });

  it("do not follow each other's handles", () => {
    const { one, other } = openTwo();
    const [{ handle }] = write(one, 1, 'one');
    write(other, 1, 'other');
    if (handle === null) throw new Error('the record is not resident');
    expect(other.byHandle.peekAt(handle)).toBeNull();
    other.byHandle.putAt(handle, new DecodedBytes(utf8('changed')));
    expectWords(one, 1, 'one');
    expectWords(other, 1, 'changed');
  });

  it('give memory back when they delete a record, or close', () => {
    const { residents, one, other } = openTwo();
    write(one, 1, 'one');
    const { usedBytes } = residents;
    write(other, 20, 'other');
    other.deleteRange(utf8('1'), utf8('2'));
    other.close();
    expect(residents.usedBytes).toBe(usedBytes);
    one.delete(utf8('0'));
    expect(residents.usedBytes).toBe(0);
  });

  it('evict nothing for records that are written once, or for a huge one', () => {
    const { residents, one, other } = openTwo();
    const hot = write(one, 50, 'hot');
    write(other, 1, 'huge', residents.bytesMax);
    for (let key = 1; key < 500; key++)
      other.put(utf8(`once ${key}`), new DecodedBytes(new Uint8Array(RECORD_BYTES)));
    expect(countResident(one, hot)).toBe(50);
    expect(get(other, '0')?.trim()).toBe('huge');
  });
});

describe('a flush of many changed records', () => {
  const COUNT = 3000;

  function beginFlush() {
    const rig = new Rig('write-back');
    const store = rig.open({});
    const replaced = write(store, COUNT, 'replaced');
    const records = write(store, COUNT, 'flushed');
    store.beginEntry(3);
    store.flush(() => {});
    return { rig, store, replaced, records };
  }
  const encodingsOf = (records: readonly DecodedBytes[]) =>
    records.reduce((sum, { encodings }) => sum + encodings, 0);

  it('encodes only their last versions, in slices, and leaves them resident', () => {
    const { rig, store, replaced, records } = beginFlush();
    for (let [before, steps] = [0, 0]; store.flushedIndex === 0 && steps < 10_000; steps++) {
      expect(encodingsOf(records) - before).toBeLessThan(COUNT / 4);
      before = encodingsOf(records);
      rig.steps(1);
    }
    expect([store.flushedIndex, encodingsOf(replaced), encodingsOf(records)]).toEqual([3, 0, COUNT]);
    expect(countResident(store, records)).toBe(COUNT);
  });

  it('captures exactly its index, although the records change between its slices', () => {
    const { rig, store, records } = beginFlush();
    expect(encodingsOf(records)).toBeLessThan(COUNT / 2);
    write(store, COUNT / 2, 'later');
    store.delete(utf8(`${COUNT / 2}`));
    while (store.flushedIndex === 0) expect(rig.scheduler.step()).toBe(true);
    rig.crash();
    const reopened = rig.open({});
    expect(reopened.flushedIndex).toBe(3);
    expectWords(reopened, COUNT, 'flushed');
  });

  it('ends when the store closes', () => {
    const { rig, store, records } = beginFlush();
    const before = encodingsOf(records);
    store.close();
    rig.settle();
    expect([encodingsOf(records), store.flushedIndex, rig.failure]).toEqual([before, 0, null]);
  });
});
