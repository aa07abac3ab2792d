/** Replaces a key range with another replica's records, while the store keeps taking writes. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Contents } from '../../sim/database/trials/storage/ordered_model.ts';
import { ModelCursor } from '../../sim/database/trials/storage/store_repair.ts';
import { tryRepairs } from '../../sim/database/trials/storage/store_trial.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { CorruptionError } from '../../src/base/errors.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { ManifestWriter } from '../../src/lsm/manifest.ts';
import type { Store, StoreOptions } from '../../src/lsm/store.ts';
import type { KeySpan } from '../../src/lsm/table.ts';
import { contents, put, Rig } from './rig.ts';

const KEYS = Array.from({ length: 24 }, (_none, n) => `key${String(n).padStart(2, '0')}`);

/** Makes random writes to a store, and keeps a model of its expected contents. */
class Writer {
  readonly model: Contents = new Map();
  readonly #random: SimRandom;
  #index = 0;

  constructor(random: SimRandom) {
    this.#random = random;
  }

  write(store: Store, entries: number): void {
    for (let left = entries; left > 0; left--) this.#writeEntry(store);
  }

  #writeEntry(store: Store): void {
    const random = this.#random;
    store.beginEntry(++this.#index);
    const key = random.pick(KEYS);
    if (random.chance(200)) {
      store.delete(utf8(key));
      this.model.delete(key);
    } else if (random.chance(60)) {
      const to = random.pick(KEYS);
      store.deleteRange(utf8(key), utf8(to));
      for (const one of KEYS) if (one >= key && one < to) this.model.delete(one);
    } else {
      const value = `${this.#index}`.padEnd(random.below(60), '.');
      put(store, key, value);
      this.model.set(key, value);
    }
  }

  get sorted(): [string, string][] {
    return [...this.model].sort(([a], [b]) => (a < b ? -1 : 1));
  }
}

function drawOptions(random: SimRandom): Partial<StoreOptions> {
  return {
    memtableBytes: 1 << random.between(9, 11),
    blockBytes: 96,
    tableBytes: 1 << random.between(8, 10),
    levelBytes: 1 << random.between(9, 11),
    levelGrowth: 3,
    mergeAtTables: random.between(2, 5),
    compaction: random.pick(['levelled', 'size-tiered']),
    stepBytes: 128,
    damagedTables: 'quarantine',
  };
}

/** Damages a current table and reports it to the store. Returns null if there is no table. */
function damageOne(rig: Rig, store: Store, random: SimRandom): KeySpan | null {
  const paths = rig.disk.files().filter((path) => path.includes('/table-'));
  if (paths.length === 0) return null;
  const path = random.pick(paths);
  for (let at = 0; at < rig.disk.sizeOf(path); at += 40) rig.disk.flipByte(path, at);
  try {
    contents(store);
  } catch (error) {
    store.noteDamage(error as never);
  }
  const [table] = store.quarantined;
  return table === undefined ? null : { low: table.low, end: table.end };
}

describe('a store that repairs a range', () => {
  it('holds the right data after any history, also after a restart or a crash', () => {
    for (let seed = 0; seed < 40; seed++) expect(tryRepairs(new SimRandom(`range ${seed}`))).toBeNull();
  });

  it('is either still damaged or fully repaired after a crash at any time', { timeout: 60_000 }, () => {
    let mended = 0;
    let damaged = 0;
    for (let steps = 0; steps < 60; steps++) {
      const random = new SimRandom('crash while mending');
      const options = { ...drawOptions(random), memtableBytes: 1024 };
      const rig = new Rig('crash while mending');
      let store = rig.open(options);
      const writer = new Writer(random);
      for (let round = 0; round < 8; round++) {
        writer.write(store, 12);
        rig.settle();
      }
      store.flush(() => {});
      rig.settle();
      const range = damageOne(rig, store, random);
      if (range === null) throw new Error('no table to damage');
      const asOf = new Map(writer.model);
      store.beginRepair((outcome) => {
        if (!outcome.ok) throw outcome.error;
        store.replaceRange(range, outcome.value, new ModelCursor(asOf, range), () => store.endRepair());
      });
      rig.steps(steps);
      rig.crash();
      store = rig.open(options);
      // No entry was applied after the flush, so the tables hold everything.
      let found: [string, string][] | null = null;
      try {
        found = contents(store);
      } catch (error) {
        expect(store.noteDamage(error as never)).toBe(true);
      }
      if (found === null) damaged++;
      else {
        mended++;
        expect(found).toEqual(writer.sorted);
      }
    }
    expect(mended).toBeGreaterThan(5);
    expect(damaged).toBeGreaterThan(5);
  });

  it('is unchanged when the repair is cancelled', () => {
    const random = new SimRandom('given up');
    const rig = new Rig('given up');
    const options = { ...drawOptions(random), memtableBytes: 1024 };
    const store = rig.open(options);
    const writer = new Writer(random);
    for (let round = 0; round < 8; round++) {
      writer.write(store, 12);
      rig.settle();
    }
    const files = rig.disk.files().length;
    const range = damageOne(rig, store, random);
    if (range === null) throw new Error('no table to damage');
    store.beginRepair((outcome) => {
      if (!outcome.ok) throw outcome.error;
      store.replaceRange(range, outcome.value, new ModelCursor(writer.model, range), () => {
        throw new Error('it was given up');
      });
    });
    rig.steps(6);
    store.endRepair();
    rig.settle();
    expect(store.quarantined.length).toBe(1);
    expect(rig.disk.files().length).toBeLessThanOrEqual(files + 1);
    // A new repair can begin.
    let isOver = false;
    store.beginRepair((outcome) => {
      if (!outcome.ok) throw outcome.error;
      store.replaceRange(range, outcome.value, new ModelCursor(writer.model, range), (error) => {
        expect(error).toBe(null);
        isOver = true;
      });
    });
    rig.settle();
    store.endRepair();
    expect(isOver).toBe(true);
    expect(contents(store)).toEqual(writer.sorted);
  });
});

describe('a rolled-back entry', () => {
  it('leaves nothing, whatever it has written', { timeout: 60_000 }, () => {
    for (let seed = 0; seed < 5; seed++) {
      const random = new SimRandom(`abandon ${seed}`);
      const rig = new Rig(`abandon ${seed}`);
      const store = rig.open({ memtableBytes: 1 << 20 });
      const model: Contents = new Map();
      let index = 0;
      for (let entries = 0; entries < 200; entries++) {
        store.beginEntry(++index);
        const isAbandoned = random.chance(300);
        for (let writes = random.between(0, 6); writes > 0; writes--) {
          const key = `k${random.below(150)}`;
          const kind = random.below(10);
          if (kind === 0) {
            const to = `k${random.below(150)}`;
            store.deleteRange(utf8(key), utf8(to));
            if (!isAbandoned)
              for (const one of [...model.keys()]) if (one >= key && one < to) model.delete(one);
          } else if (kind < 3) {
            store.delete(utf8(key));
            if (!isAbandoned) model.delete(key);
          } else {
            put(store, key, `${index}.${writes}`);
            if (!isAbandoned) model.set(key, `${index}.${writes}`);
          }
        }
        if (!isAbandoned) continue;
        store.abandonEntry();
        expect(store.appliedIndex).toBe(--index);
        expect(contents(store)).toEqual([...model].sort(([a], [b]) => (a < b ? -1 : 1)));
        for (let n = 0; n < 150; n++) {
          expect(store.has(utf8(`k${n}`))).toBe(model.has(`k${n}`));
        }
      }
      store.close();
      rig.settle();
    }
  });
});

describe('a repair beside a slow edit of the manifest', () => {
  /** A store with two tables, whose further edits end only when the test lets them. */
  function begin() {
    const rig = new Rig('slow edits');
    const store = rig.open({ damagedTables: 'quarantine' });
    const writer = new Writer(new SimRandom('slow edits'));
    for (let tables = 0; tables < 2; tables++) {
      writer.write(store, 12);
      store.flush(() => {});
      rig.settle();
    }
    const [{ path, low, end }] = store.tableReaders().values();
    const { append } = ManifestWriter.prototype;
    const held: (() => void)[] = [];
    const edits = vi.spyOn(ManifestWriter.prototype, 'append');
    edits.mockImplementation(function (this: ManifestWriter, edit, done) {
      held.push(() => append.call(this, edit, done));
    });
    onTestFinished(() => edits.mockRestore());
    const repair = (): void => {
      store.noteDamage(new CorruptionError(path, 0, 'a block is damaged'));
      store.beginRepair((outcome) => {
        if (!outcome.ok) throw outcome.error;
        store.replaceRange(
          { low, end },
          outcome.value,
          new ModelCursor(writer.model, { low, end }),
          () => {},
        );
      });
      rig.settle();
      store.endRepair();
    };
    const endEdit = (): void => {
      held.shift()?.();
      rig.settle();
    };
    const expectSound = (): void => {
      while (held.length > 0) endEdit();
      const removed = edits.mock.calls.flatMap(([edit]) => edit.removed);
      expect(removed).toEqual([...new Set(removed)]);
      edits.mockRestore();
      rig.crash();
      expect(contents(rig.open())).toEqual(writer.sorted);
    };
    return { rig, store, repair, endEdit, expectSound };
  }

  it('does not remove a table that a merge is removing', () => {
    const { rig, store, repair, expectSound } = begin();
    store.merge(() => {});
    rig.settle();
    repair();
    expectSound();
  });

  it('does not remove a table that a cancelled repair is removing', () => {
    const { repair, expectSound } = begin();
    repair();
    repair();
    expectSound();
  });

  it('keeps compactions paused until the last cancelled repair is durable', () => {
    const { store, repair, endEdit } = begin();
    repair();
    repair();
    store.merge(() => {});
    endEdit();
    expect(store.compaction).toBeNull();
    endEdit();
    expect(store.compaction).not.toBeNull();
  });
});
