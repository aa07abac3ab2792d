import { describe, expect, it } from 'vitest';
import { ModelCursor } from '../../sim/database/trials/storage/store_repair.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { CorruptionError } from '../../src/base/errors.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { StateDigest } from '../../src/kv/state_digest.ts';
import { StateMachine } from '../../src/kv/state_machine.ts';
import { LargeValue } from '../../src/lsm/large_value.ts';
import { VALUE_LEVEL } from '../../src/lsm/manifest.ts';
import type { RepairPlace, Store, StoreOptions } from '../../src/lsm/store.ts';
import { tablePath } from '../../src/lsm/store_files.ts';
import '../../src/kinds/index.ts';
import { contents, DIRECTORY, get, put, Rig } from './rig.ts';

const KIB = 1024;
const OPTIONS: Partial<StoreOptions> = {
  memtableBytes: 256 * KIB,
  tableBytes: 512 * KIB,
  largeValueBytes: KIB,
};

function textFor(key: string, version = 0): string {
  return `${key}/${version};`.repeat(KIB).slice(0, 2 * KIB);
}

function write(store: Store, key: string, value = textFor(key)): void {
  store.beginEntry(store.appliedIndex + 1);
  put(store, key, value);
}

function flush(rig: Rig, store: Store): void {
  store.flush(() => {});
  rig.steps(500);
}

function valueFiles(store: Store): string[] {
  const { tables, release } = store.holdTables();
  release();
  return tables
    .filter(({ level }) => level === VALUE_LEVEL)
    .map(({ number }) => tablePath(DIRECTORY, number));
}

/** A store with the keys k10 to k29 in one value table. */
function filled(options: Partial<StoreOptions> = {}): { rig: Rig; store: Store; keys: string[] } {
  const rig = new Rig('large');
  const store = rig.open({ ...OPTIONS, ...options });
  const keys = Array.from({ length: 20 }, (_none, at) => `k${10 + at}`);
  for (const key of keys) write(store, key);
  flush(rig, store);
  return { rig, store, keys };
}

/** Overwrites random keys, and lets the background work keep up. Returns the last version of each key. */
function overwrite(rig: Rig, store: Store, writes: number, draw: () => string): Map<string, number> {
  const versions = new Map<string, number>();
  for (let version = 0; version < writes; version++) {
    const key = draw();
    versions.set(key, version);
    write(store, key, textFor(key, version));
    rig.steps(4);
  }
  return versions;
}

describe('large values', () => {
  it('are written less than 1.3 times under uniform overwrites, in bounded space', () => {
    const rig = new Rig('uniform');
    const store = rig.open({ ...OPTIONS, reclaimAfterMs: 0, mergeAtTables: 8 });
    const random = new SimRandom('keys');
    const draw = (): string => `k${random.below(1000)}`;
    overwrite(rig, store, 4000, draw);
    const before = store.statistics();
    const versions = overwrite(rig, store, 8000, draw);
    const after = store.statistics();
    const written = after.flushedBytes + after.mergedBytes - before.flushedBytes - before.mergedBytes;
    expect(written / (after.writtenBytes - before.writtenBytes)).toBeLessThan(1.3);
    expect(after.valueTableBytes / (1000 * 2 * KIB)).toBeLessThan(2.5);
    for (const [key, version] of versions) expect(get(store, key)).toBe(textFor(key, version));
  });

  it('are collected as fast as a busy writer replaces them, which waits if they are not', () => {
    const rig = new Rig('busy');
    const store = rig.open({
      ...OPTIONS,
      reclaimAfterMs: 0,
      slowAtDebtBytes: 256 * KIB,
      stopAtDebtBytes: 256 * KIB,
    });
    const random = new SimRandom('keys');
    let peakBytes = 0;
    for (let turn = 0; turn < 3000; turn++) {
      for (let left = 32; left > 0 && store.writable; left--) write(store, `k${random.below(500)}`);
      rig.steps(1);
      if (turn % 50 === 0) peakBytes = Math.max(peakBytes, store.statistics().valueTableBytes);
    }
    expect(store.statistics().flushes).toBeGreaterThan(50);
    // The allowed share is 2.5 times the live bytes. The debt, the sampling lag and a rewrite in progress come on top.
    expect(peakBytes / (500 * 2 * KIB)).toBeLessThan(4.5);
  });

  it('are looked for after a start, without a further write', () => {
    const { rig, store, keys } = filled({ reclaimAfterMs: 0 });
    store.beginEntry(store.appliedIndex + 1);
    for (const key of keys) store.delete(utf8(key));
    store.flush(() => store.close());
    rig.settle();
    const reopened = rig.open({ ...OPTIONS, reclaimAfterMs: 0 });
    expect(valueFiles(reopened)).toEqual([]);
  });

  it('are kept while their keys cannot be read', () => {
    const { rig, store } = filled({ reclaimAfterMs: 0 });
    const paths = valueFiles(store);
    const keysPath = rig.disk.files().find((path) => path.includes('/table-') && !paths.includes(path));
    store.close();
    rig.settle();
    rig.disk.flipByte(keysPath as string, 20);
    const reopened = rig.open({ ...OPTIONS, reclaimAfterMs: 0 });
    rig.settle();
    expect(valueFiles(reopened)).toEqual(paths);
  });

  it('need no peer when the damaged one is dead', () => {
    const { rig, store, keys } = filled({ damagedTables: 'quarantine', reclaimAfterMs: 0 });
    const [path] = valueFiles(store);
    write(store, 'k15', 'small');
    flush(rig, store);
    rig.disk.flipByte(path, 11 * KIB);
    expect(store.noteDamage(new CorruptionError(path, 11 * KIB, 'found by a scrub'))).toBe(false);
    expect(store.isIntact).toBe(false);
    rig.settle();
    expect([store.isIntact, rig.disk.files().includes(path)]).toEqual([true, false]);
    expect(contents(store)).toHaveLength(keys.length);
  });

  it('let the progress of a full merge only rise', () => {
    const { rig, store } = filled({ tableBytes: 8 * KIB, stepBytes: KIB, reclaimAfterMs: 0 });
    for (const key of ['k10', 'k20', 'k29']) write(store, key, 'small');
    let isMerged = false;
    store.merge(() => {
      isMerged = true;
    });
    const shares: number[] = [];
    for (; !isMerged; rig.steps(1))
      if (store.compaction?.isOfAll) shares.push(store.compaction.doneBytes / store.compaction.inputBytes);
    expect(new Set(shares).size).toBeGreaterThan(5);
    expect(shares).toEqual(shares.toSorted((a, b) => a - b));
  });

  it('do not leave a small file behind for each flush', () => {
    const rig = new Rig('small');
    const store = rig.open(OPTIONS);
    for (let at = 0; at < 60; at++) {
      write(store, `k${at}`);
      flush(rig, store);
    }
    expect(valueFiles(store).length).toBeLessThanOrEqual(8);
    expect(contents(store).map(([key, value]) => value === textFor(key))).toEqual(Array(60).fill(true));
  });

  it('give their space back when the store is idle', () => {
    const { rig, store, keys } = filled();
    store.beginEntry(store.appliedIndex + 1);
    for (const key of keys.slice(0, 10)) store.delete(utf8(key));
    rig.settle();
    expect(store.statistics().valueTableBytes).toBeLessThan(10.5 * 2 * KIB);
    store.beginEntry(store.appliedIndex + 1);
    store.deleteRange(utf8('k'), utf8('l'));
    rig.settle();
    expect(valueFiles(store)).toEqual([]);
  });

  it('outlive a deletion that is not flushed yet', () => {
    const { rig, store, keys } = filled({ reclaimAfterMs: 0 });
    write(store, 'other');
    store.flush(() => {});
    store.beginEntry(store.appliedIndex + 1);
    for (const key of keys) store.delete(utf8(key));
    rig.settle();
    rig.crash();
    expect(get(rig.open(OPTIONS), 'k10')).toBe(textFor('k10'));
  });

  it('stay readable through a snapshot and an iterator while they are collected', () => {
    const { rig, store, keys } = filled();
    const iterator = store.iterator();
    for (const key of keys.slice(1)) write(store, key, 'small');
    const snapshot = store.takeSnapshot();
    write(store, 'k10', 'small');
    store.merge(() => {});
    rig.settle();
    expect(store.statistics().valueTableBytes).toBeLessThan(3 * KIB);
    expect(fromUtf8(snapshot.get(utf8('k10')) as Uint8Array)).toBe(textFor('k10'));
    for (const key of keys) expect(iterator.next() && fromUtf8(iterator.value())).toBe(textFor(key));
  });

  it('are moved out of the tables of an earlier version by a compaction', () => {
    const { rig, store, keys } = filled({ largeValueBytes: Number.POSITIVE_INFINITY });
    write(store, 'k10');
    flush(rig, store);
    store.close();
    const later = rig.open(OPTIONS);
    later.merge(() => {});
    rig.settle();
    expect(later.statistics().valueTables).toBe(1);
    expect(contents(later)).toEqual(keys.map((key) => [key, textFor(key)]));
  });

  it('are read in part, and then damage shows only in the part that is read', () => {
    const rig = new Rig('parts');
    const store = rig.open(OPTIONS);
    const text = Array.from({ length: 20_000 }, (_none, at) => at).join();
    write(store, 'k', text);
    flush(rig, store);
    const partOf = (from: number, to: number) =>
      fromUtf8((store.peek(utf8('k')) as LargeValue).part(from, to));
    for (const from of [0, 31, 32, 8191, 50_000, text.length - 40])
      for (const to of [from + 1, from + 40, Math.min(text.length, from + 20_000), text.length])
        expect(partOf(from, to)).toBe(text.slice(from, to));
    rig.disk.flipByte(valueFiles(store)[0], 50_000);
    expect(partOf(100, 200)).toBe(text.slice(100, 200));
    expect(() => partOf(49_900, 50_100)).toThrow(CorruptionError);
  });

  it('are repaired by fetching only the damaged key', () => {
    const { rig, store, keys } = filled({ damagedTables: 'quarantine' });
    const [path] = valueFiles(store);
    rig.disk.flipByte(path, 11 * KIB);
    const failed = keys.filter((key) => {
      try {
        return get(store, key) !== textFor(key);
      } catch (error) {
        return error instanceof CorruptionError && store.noteDamage(error);
      }
    });
    expect(failed).toEqual(['k15']);
    const { damagedKeys } = store.quarantined[0];
    expect([damagedKeys.low, damagedKeys.end].map(fromUtf8)).toEqual(['k15', 'k15\0']);
    const places: RepairPlace[] = [];
    store.beginRepair((outcome) => outcome.ok && places.push(outcome.value));
    rig.steps(500);
    const records = new ModelCursor([['k15', textFor('k15')]], damagedKeys);
    store.replaceRange(damagedKeys, places[0], records, () => store.endRepair());
    rig.settle();
    expect(rig.disk.files()).not.toContain(path);
    expect(store.quarantined).toEqual([]);
    expect(contents(store)).toEqual(keys.map((key) => [key, textFor(key)]));
  });
});

describe('commands on a large value', () => {
  const [bucket, key] = ['b', utf8('key')];
  const value = utf8(textFor('key'));
  const expire = {
    type: 'expire',
    bucket,
    key,
    expiry: { type: 'after', ms: 5000 },
    when: 'always',
  } as const;
  const persist = { type: 'persist', bucket, key } as const;
  const both = { type: 'transaction', guards: [], success: [persist, expire], failure: [] } as const;

  function machineWith(options: Partial<StoreOptions>) {
    const rig = new Rig('commands');
    const store = rig.open({ ...OPTIONS, ...options });
    const digest = new StateDigest(4);
    const machine = new StateMachine(store, undefined, 'throw', digest);
    const apply = (write: Parameters<StateMachine['applyWrite']>[1]['write'], timeMs = 1000) =>
      machine.applyWrite(store.appliedIndex + 1, { timeMs, write }, 'wanted');
    apply({ type: 'set', bucket, key, value });
    flush(rig, store);
    return { rig, store, machine, digest, apply };
  }

  it('do not read it unless they need its bytes', () => {
    const { rig, store, machine, apply } = machineWith({});
    rig.disk.flipByte(valueFiles(store)[0], KIB);
    expect(machine.read({ type: 'get', bucket, key }, 0)).toMatchObject({ code: 'corruption' });
    expect(apply(expire)).toMatchObject({ count: 1 });
    expect(apply(both)).toMatchObject({ results: [{ count: 1 }, { count: 1 }] });
    for (const reader of [machine, machine.fork()]) {
      expect(reader.read({ type: 'exists', bucket, keys: [key] }, 0)).toMatchObject({ count: 1 });
      expect(reader.read({ type: 'length', bucket, key }, 0)).toMatchObject({ count: value.length });
      expect(reader.read({ type: 'expiry', bucket, key, from: 'now', unit: 's' }, 0)).toMatchObject({
        count: 5,
      });
      const keys = reader.walk({ type: 'keys', bucket, prefix: utf8('') } as never).step(100);
      expect(keys).toMatchObject({ items: [{ value: key }] });
    }
    expect(apply({ type: 'delete', bucket, keys: [key] })).toMatchObject({ count: 1 });
  });

  it('sweep it unread once it has expired', () => {
    const { rig, store, apply } = machineWith({});
    rig.disk.flipByte(valueFiles(store)[0], KIB);
    apply(expire);
    apply({ type: 'tick' }, 7000);
    expect(contents(store).filter(([name]) => name.endsWith('key'))).toEqual([]);
  });

  it('give the same digest and value on a replica that has not separated it', () => {
    const replicas = [{}, { largeValueBytes: Number.POSITIVE_INFINITY }].map(machineWith);
    for (const { apply, digest } of replicas) {
      for (const write of [expire, persist, both]) apply(write);
      digest.settle();
    }
    const [separated, plain] = replicas;
    expect(separated.store.peek(utf8('\x01b\0key'))).toBeInstanceOf(LargeValue);
    expect(separated.digest.windows).toHaveLength(1);
    expect(separated.digest.windows).toEqual(plain.digest.windows);
    expect(contents(separated.store)).toEqual(contents(plain.store));
  });
});
