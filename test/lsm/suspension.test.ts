/** An entry that is applied over several turns. */
import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { contents, get, put, Rig, TINY } from './rig.ts';

const BEFORE = [
  ['a', '1'],
  ['m', '1'],
];
const AFTER = [
  ['a', '2'],
  ['z', '2'],
];

/** Entry 1 is applied, and entry 2 is suspended before its last write. */
function suspended() {
  const rig = new Rig('suspension');
  const store = rig.open({ ...TINY, memtableBytes: 1 << 20 });
  store.beginEntry(1);
  for (const [key, value] of BEFORE) put(store, key, value);
  store.beginEntry(2);
  put(store, 'a', '2');
  store.deleteRange(utf8('b'), utf8('y'));
  store.suspendEntry(() => {
    store.resumeEntry();
    store.abandonEntry();
  });
  const finish = (): void => {
    store.resumeEntry();
    put(store, 'z', '2');
  };
  return { rig, store, finish };
}

it('hides a partly applied (suspended) log entry from every kind of read until it is complete', () => {
  const { store, finish } = suspended();
  const [snapshot, pinned] = [store.takeSnapshot(), store.pin()];
  expect([store.appliedIndex, get(store, 'a'), store.has(utf8('m'))]).toEqual([1, '1', true]);
  expect(contents(store)).toEqual(BEFORE);
  finish();
  expect([store.appliedIndex, contents(store)]).toEqual([2, AFTER]);
  for (const view of [snapshot, pinned])
    expect(['a', 'm', 'z'].map((key) => view.get(utf8(key))?.slice() ?? null)).toEqual([
      utf8('1'),
      utf8('1'),
      null,
    ]);
});

it('delays a flush until the suspended entry is complete', () => {
  const { rig, store, finish } = suspended();
  const outcomes: (Error | null)[] = [];
  store.flush((error) => outcomes.push(error));
  rig.settle();
  expect([outcomes, store.flushedIndex]).toEqual([[], 0]);
  finish();
  rig.settle();
  expect([outcomes, store.flushedIndex]).toEqual([[null], 2]);
  rig.crash();
  expect(contents(rig.open())).toEqual(AFTER);
});

it('runs a waiting flush before the next entry, which may be suspended too', () => {
  const { rig, store, finish } = suspended();
  store.flush(() => {});
  finish();
  store.beginEntry(3);
  put(store, 'a', '3');
  store.suspendEntry(() => {});
  rig.settle();
  expect([store.flushedIndex, store.appliedIndex, store.begunIndex]).toEqual([2, 2, 3]);
});

it('answers a waiting flush when the store closes', () => {
  const { rig, store } = suspended();
  const outcomes: (Error | null)[] = [];
  store.flush((error) => outcomes.push(error));
  store.close();
  rig.settle();
  expect(outcomes).toMatchObject([{ code: 'CLOSED' }]);
});

it('abandons a suspended entry when a repair begins', () => {
  const { rig, store } = suspended();
  store.beginRepair(() => {});
  rig.settle();
  expect([store.appliedIndex, store.flushedIndex, contents(store)]).toEqual([1, 1, BEFORE]);
});
