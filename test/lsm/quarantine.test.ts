import { randomBytes } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { CorruptionError } from '../../src/base/errors.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { crc32 } from '../../src/codec/crc32.ts';
import type { Logger } from '../../src/io/logger.ts';
import { writeUint32 } from '../../src/lsm/bytes.ts';
import type { Store, StoreOptions } from '../../src/lsm/store.ts';
import { placeSeed } from '../../src/lsm/table_format.ts';
import { openTable } from '../../src/lsm/table_reader.ts';
import { DIRECTORY, get, put, Rig } from './rig.ts';

const OPTIONS: Partial<StoreOptions> = {
  memtableBytes: 1 << 20,
  blockBytes: 96,
  tableBytes: 300,
  levelBytes: 1 << 20,
  mergeAtTables: 2,
  damagedTables: 'quarantine',
};
const KEYS = Array.from({ length: 40 }, (_none, n) => `key${String(n).padStart(2, '0')}`);

/** A store of one level with several tables, none of which overlap. */
function storeOfTables(): { rig: Rig; tables: string[] } {
  const rig = new Rig('quarantine');
  const store = rig.open(OPTIONS);
  for (const [at, key] of KEYS.entries()) {
    store.beginEntry(at + 1);
    put(store, key, `value of ${key}`);
  }
  store.merge(() => {});
  rig.settle();
  store.close();
  const tables = rig.disk.files().filter((path) => path.includes('/table-'));
  expect(tables.length).toBeGreaterThan(3);
  return { rig, tables };
}

/** Returns the keys whose reads fail. All other keys must read correctly. */
function unreadable(store: Store, path: string): string[] {
  return KEYS.filter((key) => {
    try {
      expect(get(store, key)).toBe(`value of ${key}`);
      return false;
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      expect(error.path).toBe(path);
      return true;
    }
  });
}

describe('a store with a damaged table', () => {
  it('logs once that the table cannot be opened', () => {
    const { rig, tables } = storeOfTables();
    const [, path = ''] = tables;
    rig.disk.flipByte(path, rig.disk.readRaw(path).length - 10);
    const reported: unknown[] = [];
    const logger: Logger = {
      log: (level, event, fields) => {
        if (event === 'table-damaged') reported.push({ level, path: fields?.path });
      },
    };
    const store = rig.open({ ...OPTIONS, logger });
    expect(reported).toEqual([{ level: 'error', path }]);
    expect(unreadable(store, path).length).toBeGreaterThan(1);
    expect(reported).toHaveLength(1);
  });

  it('pins nothing for an iterator that fails to open', () => {
    const { rig, tables } = storeOfTables();
    const [, path = ''] = tables;
    rig.disk.flipByte(path, rig.disk.readRaw(path).length - 10);
    const store = rig.open(OPTIONS);
    for (let n = 0; n < 3; n++) {
      expect(() => store.iterator()).toThrow(CorruptionError);
    }
    store.close();
    rig.settle();
    expect(rig.process.holdings.files).toBe(0);
  });

  it('opens and serves the other keys, and names the file when a read meets the damage', () => {
    const { rig, tables } = storeOfTables();
    const [, path = ''] = tables;
    // The footer: nothing of the table can be read.
    rig.disk.flipByte(path, rig.disk.readRaw(path).length - 10);
    const store = rig.open(OPTIONS);
    const lost = unreadable(store, path);
    expect(lost.length).toBeGreaterThan(1);
    expect(lost.length).toBeLessThan(KEYS.length / 2);
    const [first = '', last = ''] = [lost[0], lost[lost.length - 1]];
    // The lost keys form one range, and the ranges next to it can be iterated.
    expect(KEYS.slice(KEYS.indexOf(first), KEYS.indexOf(last) + 1)).toEqual(lost);
    const before = store.iterator({ lt: utf8(first) });
    let count = 0;
    while (before.next()) count++;
    before.close();
    expect(count).toBe(KEYS.indexOf(first));
    expect(() => store.iterator().next()).toThrow(CorruptionError);
    expect(store.quarantined.map((table) => table.path)).toEqual([path]);
    expect(store.statistics().quarantinedTables).toBe(1);
  });

  it('accepts writes, which shadow damaged keys, and keeps flushing and compacting the rest', () => {
    const { rig, tables } = storeOfTables();
    const [, path = ''] = tables;
    rig.disk.flipByte(path, rig.disk.readRaw(path).length - 10);
    let store = rig.open(OPTIONS);
    const [lost = ''] = unreadable(store, path);
    for (let at = 0; at < 8; at++) {
      store.beginEntry(100 + at);
      put(store, lost, `again ${at}`);
      put(store, 'key00', `again ${at}`);
      store.flush(() => {});
      rig.settle();
    }
    expect(rig.failure).toBeNull();
    expect(store.statistics().merges).toBeGreaterThan(0);
    store.close();
    store = rig.open(OPTIONS);
    expect(get(store, lost)).toBe('again 7');
    expect(get(store, 'key00')).toBe('again 7');
    let reported: Error | null = null;
    store.merge((error) => {
      reported = error;
    });
    rig.settle();
    expect(reported).toBeInstanceOf(CorruptionError);
    expect(rig.failure).toBeNull();
  });

  it('quarantines the table when a compaction finds the damage, and reports it once', () => {
    const { rig, tables } = storeOfTables();
    const [, path = ''] = tables;
    rig.disk.flipByte(path, 20);
    const store = rig.open(OPTIONS);
    const damaged: string[] = [];
    store.onDamage = (table) => damaged.push(table.path);
    const reported: (Error | null)[] = [];
    store.beginEntry(100);
    put(store, 'key00', 'new');
    store.merge((error) => reported.push(error));
    rig.settle();
    store.merge((error) => reported.push(error));
    rig.settle();
    expect(damaged).toEqual([path]);
    expect(reported).toEqual([expect.any(CorruptionError), expect.any(CorruptionError)]);
    expect(rig.failure).toBeNull();
    expect(get(store, 'key00')).toBe('new');
  });

  it('refuses to open when quarantine of damaged tables is turned off', () => {
    const { rig, tables } = storeOfTables();
    const [, path = ''] = tables;
    rig.disk.flipByte(path, rig.disk.readRaw(path).length - 10);
    expect(rig.tryOpen({ ...OPTIONS, damagedTables: 'refuse' })).toBeInstanceOf(CorruptionError);
  });
});

/** Opens a store whose scrubber always has a timer pending. */
function openFor(rig: Rig, options: Partial<StoreOptions>): Store {
  const opened: Store[] = [];
  rig.beginOpen(options, (outcome) => {
    if (outcome.ok) opened.push(outcome.value);
  });
  rig.scheduler.runUntil(rig.scheduler.nowUs + 100_000);
  const [store] = opened;
  if (store === undefined) throw new Error('the store has not opened');
  return store;
}

describe('the scrubber', () => {
  it('finds damage to any byte of an unread table, within the time that its rate implies', () => {
    const size = ((): number => {
      const { rig, tables } = storeOfTables();
      return rig.disk.readRaw(tables[0] ?? '').length;
    })();
    for (let offset = 0; offset < size; offset += 7) {
      const { rig, tables } = storeOfTables();
      const [path = ''] = tables;
      const total = tables.reduce((sum, table) => sum + rig.disk.readRaw(table).length, 0);
      // One pass takes about two seconds.
      const store = openFor(rig, { ...OPTIONS, scrubBytesPerSecond: total / 2 });
      const damaged: string[] = [];
      store.onDamage = (table) => damaged.push(table.path);
      rig.scheduler.runUntil(rig.scheduler.nowUs + 5_000_000);
      expect(damaged).toEqual([]);
      expect(store.statistics().scrubs).toBeGreaterThan(0);
      expect(store.statistics().scrubbedBytes).toBeLessThan(3 * total);
      rig.disk.flipByte(path, offset);
      rig.scheduler.runUntil(rig.scheduler.nowUs + 5_000_000);
      expect(damaged).toEqual([path]);
      store.close();
      // This would never return if the scrubber's timer had survived the close.
      rig.settle();
    }
  });

  it('finds a record that was corrupted before its block was finished', () => {
    const { rig, tables } = storeOfTables();
    const [path = ''] = tables;
    const disk = rig.disk.attach(rig.process);
    const bytes = rig.disk.readRaw(path).slice();
    const number = Number(path.slice(path.lastIndexOf('-') + 1));
    const table = openTable(disk, path, number);
    const block = bytes.subarray(0, table.bytesOf(0));
    table.close();
    // Corrupt the last byte of a value, and keep the block's checksum valid.
    const [value] = Buffer.from(block)
      .toString('latin1')
      .match(/value of key\d\d/) ?? [''];
    block[Buffer.from(block).indexOf(value) + value.length - 1] ^= 1;
    writeUint32(block, block.length - 4, crc32(block.subarray(0, -4), placeSeed(number, 0)));
    disk.remove(path);
    const file = disk.create(path);
    file.append(bytes);
    file.sync(() => file.close());
    disk.syncDirectory(DIRECTORY, () => {});
    rig.settle();

    const store = openFor(rig, { ...OPTIONS, scrubBytesPerSecond: 10_000 });
    const damaged: string[] = [];
    store.onDamage = (_table, error) => damaged.push(error.message);
    rig.scheduler.runUntil(rig.scheduler.nowUs + 5_000_000);
    expect(damaged).toEqual([expect.stringContaining('the checksum of a record does not match')]);
    store.close();
    rig.settle();
  });

  it('rests for longer after a pass over more bytes', () => {
    const rig = new Rig('rest');
    const options = { ...OPTIONS, memtableBytes: 1 << 23, tableBytes: 1 << 23 };
    const writer = rig.open(options);
    writer.beginEntry(1);
    for (let n = 0; n < 500; n++) put(writer, `k${n}`, randomBytes(7500).toString('base64'));
    writer.flush(() => {});
    rig.settle();
    writer.close();
    rig.settle();
    const store = openFor(rig, { ...options, scrubBytesPerSecond: 5_000_000 });
    rig.scheduler.runUntil(rig.scheduler.nowUs + 12_000_000);
    expect(store.statistics().scrubs).toBe(1);
    rig.scheduler.runUntil(rig.scheduler.nowUs + 10_000_000);
    expect(store.statistics().scrubs).toBe(2);
    store.close();
  });

  it('counts no passes over an empty store', () => {
    const rig = new Rig('empty');
    const store = openFor(rig, { ...OPTIONS, scrubBytesPerSecond: 1000 });
    rig.scheduler.runUntil(rig.scheduler.nowUs + 2_000_000);
    expect(store.statistics().scrubs).toBe(0);
    store.close();
    rig.settle();
  });
});

describe('a store without space', () => {
  it('keeps serving reads, reports the shortage, stalls writers when the memtables are full, and recovers by itself', () => {
    const rig = new Rig('full');
    const store = rig.open({ ...OPTIONS, memtableBytes: 512, tableBytes: 1 << 20 });
    let writable = 0;
    store.onWritable = () => {
      writable++;
    };
    rig.disk.fill(300);
    const run = (us: number): void => rig.scheduler.runUntil(rig.scheduler.nowUs + us);
    let index = 0;
    while (store.writable) {
      index++;
      store.beginEntry(index);
      put(store, `k${index}`, 'x'.repeat(100));
      run(100_000);
      expect(index).toBeLessThan(100);
    }
    run(5_000_000);
    expect(store.outOfSpace).toMatchObject({ errno: 'ENOSPC' });
    expect(rig.failure).toBeNull();
    expect(get(store, 'k1')).toBe('x'.repeat(100));
    expect(store.flushedIndex).toBe(0);
    rig.disk.restoreSpace();
    run(3_000_000);
    expect(store.outOfSpace).toBeNull();
    expect(store.writable).toBe(true);
    expect(writable).toBe(1);
    expect(store.flushedIndex).toBeGreaterThan(0);
    // Nothing of the failed attempts is left.
    const tables = rig.disk.files().filter((path) => path.includes('/table-'));
    expect(tables.length).toBe(store.statistics().tables);
  });
});
