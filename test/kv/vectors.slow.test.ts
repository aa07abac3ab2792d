import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { embeddingIn } from '../../src/kinds/search/write/embedding.ts';
import { Collection } from '../../src/kinds/vector_set/collection.ts';
import { headerKey, liveRange, nameRange } from '../../src/kinds/vector_set/records.ts';
import { StoredHistory } from '../../src/kinds/vector_set/stored_history.ts';
import { catalogueKey, keysIn, loadCatalogue } from '../../src/kv/records/collections.ts';
import { repairRecords } from '../../src/tools/inspect/repair_members.ts';
import '../../src/kinds/index.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import { isWork, Slices } from '../../src/kv/slices.ts';
import { StateMachine } from '../../src/kv/state_machine.ts';
import { finish } from '../../src/kv/work.ts';
import { bytesOf, floatsOf } from '../../src/vector/floats.ts';
import { graphCapacity } from '../../src/vector/graph_layout.ts';
import { runs } from '../long.ts';
import { Rig, TINY } from '../lsm/rig.ts';

const bucket = 'default';
const EMPTY = new Uint8Array(0);

function opened() {
  const store = new Rig('vectors').open({ ...TINY, memtableBytes: 512 * 1024 });
  const machine = new StateMachine(store);
  const apply = (write: Write, timeMs = 1) =>
    machine.applyWrite(store.appliedIndex + 1, { timeMs, write }, 'wanted');
  const add = (key: string, name: string, x: number) =>
    apply({
      type: 'vector-add',
      bucket,
      key: utf8(key),
      elements: [{ name: utf8(name), vector: bytesOf(Float32Array.of(x, 1)), attributes: null }],
    });
  const sweep = () => {
    while (machine.hasBacklog || machine.isIndexing) apply({ type: 'tick' });
  };
  return {
    store,
    machine,
    apply,
    add,
    sweep,
    leftOver: () => keysIn(store, { gte: headerKey(1), lt: catalogueKey }),
  };
}

describe('the vector of a document', () => {
  it.each([
    ['\ufeff{\r\n "v": [1, 2.0]\r\n}\r\n', 'v', [1, 2]],
    ['{"a":[{"v":[1e0,2]}]}', '$.a[0].v', [1, 2]],
    ['[1,2]', '$', [1, 2]],
    ['{"__proto__":[1,2]}', '__proto__', [1, 2]],
    ['{"v":[3,4],"v":[1,2]}', 'v', [1, 2]],
    ['{}', 'constructor.arguments', null],
    ['{"tool":"x"}', 'tool.search.arguments', null],
    ['{"v":[1,"2"]}', 'v', null],
    ['{"v":[1,1e999]}', 'v', null],
    ['{"v":[1,2]', 'v', null],
  ])('%j at %s is %j', (text, path, expected) => {
    const found = finish(embeddingIn(utf8(text), path, 2));
    expect('vector' in found ? [...floatsOf(found.vector)] : null).toEqual(expected);
  });

  it('is found beside any JSON, however deep', async () => {
    const holds = (json: string) =>
      'vector' in finish(embeddingIn(utf8(`{"a":${json},"v":[1,2],"z":${json}}`), 'v', 2));
    await fc.assert(fc.property(fc.json(), holds), { seed: 26, numRuns: runs(200) });
    expect(holds('['.repeat(200_000) + ']'.repeat(200_000))).toBe(true);
  });
});

it('an index hears of a deleted set only when the entry can pause no more, also if it deletes a hash too', () => {
  const { store, machine, apply, add } = opened();
  add('set', 'a', 1);
  const pairs = Array.from({ length: 400 }, (_none, at) => utf8(`${at}`.padEnd(50, '.')));
  apply({ type: 'hash-set', bucket, key: utf8('hash'), pairs, mode: 'ok' });
  const woken: number[] = [];
  machine.useIndexes({ wake: (id) => woken.push(id), onElementWritten: () => {}, reload: () => {} });
  const write: Write = { type: 'delete', bucket, keys: [utf8('set'), utf8('hash')] };
  const started = machine.begin(store.appliedIndex + 1, { timeMs: 1, write }, 'wanted');
  for (const _cost of isWork(started) ? started : expect.fail()) expect(woken).toEqual([]);
  expect(woken).toEqual([1]);
});

it.each(['dropped', 'expired'])('sweeps a few %s sets per tick, and eventually all', (how) => {
  const { store, apply, add, sweep, leftOver } = opened();
  for (let n = 0; n < 30; n++) {
    add(`s${n}`, 'a', n);
    if (how === 'expired')
      apply({ type: 'expire', bucket, key: utf8(`s${n}`), expiry: { type: 'at', ms: 5 }, when: 'always' });
  }
  if (how === 'dropped') apply({ type: 'drop-all' });
  apply({ type: 'tick' }, 9);
  expect(loadCatalogue(store).sets).toBe(26);
  sweep();
  expect(leftOver()).toEqual([]);
});

it('switches to product quantization when a set grows too large for a graph index', () => {
  const { store, add } = opened();
  add('s', 'a', 1);
  const set = () => Collection.find(store, 1) ?? expect.fail();
  Object.assign(set(), { size: graphCapacity(set().spec) - 1 }).save(store);
  expect(['b', 'c'].map((name) => add('s', name, 2) && set().indexSpec.quantization)).toEqual(['int8', 'pq']);
});

describe('a large set', () => {
  const key = utf8('s');
  const copy = { type: 'copy', bucket, key, toBucket: bucket, to: utf8('t'), target: 'any' } as const;

  function filled(count: number, attributeBytes: (at: number) => number) {
    const rig = opened();
    const elements = Array.from({ length: count }, (_none, at) => ({
      name: utf8(String(10_000 + at)),
      vector: bytesOf(Float32Array.of(at, 1)),
      attributes: new Uint8Array(attributeBytes(at)),
    }));
    rig.apply({ type: 'vector-add', bucket, key, elements });
    return rig;
  }

  it('is copied in slices, and leaves no record once both sets are deleted', () => {
    const { store, machine, apply, leftOver } = filled(2000, () => 3);
    const started = machine.begin(store.appliedIndex + 1, { timeMs: 1, write: copy }, 'wanted');
    const slices = new Slices(isWork(started) ? started : expect.fail());
    let count = 1;
    while (slices.next() === 'unfinished') count++;
    expect(count).toBeGreaterThan(4);
    expect(Collection.find(store, 2)).toMatchObject({ size: 2000, withAttributes: 2000 });
    apply({ type: 'delete', bucket, keys: [key, copy.to] });
    expect(leftOver()).toEqual([]);
  });

  it('is not copied beyond the limit, be it for its elements or for their attributes', () => {
    const { store, apply, leftOver } = filled(3, () => 11 * 1024 * 1024);
    const before = leftOver();
    const refusal = { message: expect.stringContaining('max copied set bytes') };
    expect(apply(copy)).toMatchObject(refusal);
    expect(leftOver()).toEqual(before);
    for (const name of ['10000', '10001']) apply({ type: 'vector-remove', bucket, key, name: utf8(name) });
    Object.assign(Collection.find(store, 1) ?? expect.fail(), { size: 128_000 }).save(store);
    expect(apply(copy)).toMatchObject(refusal);
  });

  it('has its bytes estimated from elements of all ages', () => {
    const { apply } = filled(4000, (at) => (at < 2000 ? 10 : 100));
    const read = { type: 'describe', bucket, key, aspect: 'all-bytes' } as const;
    expect(apply({ type: 'transaction', guards: [], success: [read], failure: [] })).toMatchObject({
      results: [{ count: expect.closeTo(4000 * (8 + 5 + 55), -4) }],
    });
  });
});

it.each(['vindex-create', 'index-create'] as const)(
  'repairs sets and an index of %s, whichever records are lost or revert to older versions',
  async (type) => {
    const fates = fc.iterator(fc.constantFrom('kept', 'kept', 'lost', 'older'));
    await fc.assert(
      fc.property(fates, (fate) => {
        const { store, machine, apply, add, sweep, leftOver } = opened();
        const write = (round: number) => {
          for (let n = 0; n < 18; n++) add(`s${n % 3}`, `e${(n + round) % 5}`, n + round);
          apply({ type: 'set', bucket, key: utf8(`d${round}`), value: utf8('[1,2]') });
        };
        apply({ type, index: 'i', bucket, prefix: utf8('d'), path: '$', dimensions: 2 });
        write(0);
        const older = keysIn(store, {}).map((key) => [key, new Uint8Array(store.get(key) ?? [])]);
        apply({ type: 'rename', bucket, key: utf8('s0'), to: utf8('s1'), target: 'any' });
        write(1);
        for (const key of keysIn(store, {})) if (fate.next().value === 'lost') store.delete(key);
        for (const [key, value] of older) if (fate.next().value === 'older') store.put(key, value);
        store.beginEntry(store.appliedIndex + 1);
        repairRecords(store, 1);
        machine.reload();
        write(2);
        sweep();
        for (let id = 1; id < 16; id++) {
          const set = Collection.find(store, id);
          const counts = [liveRange(id, 0), nameRange(id, EMPTY, null)].map(
            (range) => keysIn(store, range).length,
          );
          let changes = 0;
          if (set !== null) new StoredHistory(store, set).read(0, 1000, () => changes++);
          expect([...counts, changes]).toEqual(set === null ? [0, 0, 0] : [set.size, set.size, set.changes]);
        }
        apply({ type: 'vindex-drop', index: 'i' });
        apply({ type: 'drop-all' });
        sweep();
        expect([leftOver(), loadCatalogue(store).sets]).toEqual([[], 0]);
      }),
      { seed: 26, numRuns: runs(100) },
    );
  },
);
