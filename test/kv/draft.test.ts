import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { compareBytes } from '../../src/codec/bytes.ts';
import { type ChangeTree, withItem } from '../../src/kv/drafts/change_tree.ts';
import { Draft } from '../../src/kv/drafts/draft.ts';
import { storeKey } from '../../src/kv/records/key_space.ts';
import type { KeyValueIterator, KeyValueStore } from '../../src/kv/records/key_value_store.ts';
import { finish } from '../../src/kv/work.ts';

const KEYS = 24;
const keyOf = (n: number): Uint8Array => storeKey('b', Uint8Array.of(n));
const place = fc.nat(KEYS - 1);
const edit = fc.record({
  type: fc.constantFrom('put', 'put', 'put', 'delete', 'range'),
  at: place,
  to: place,
});

const NOTHING: KeyValueIterator = {
  records: 0,
  next: () => false,
  nextWithin: () => 'end',
  key: () => expect.unreachable(),
  value: () => expect.unreachable(),
  peek: () => new Uint8Array(0),
  seek: () => {},
  randomKey: () => null,
  close: () => {},
  [Symbol.dispose]() {},
};
const EMPTY_STORE = {
  appliedIndex: 0,
  peek: () => null,
  iterator: () => NOTHING,
} as unknown as KeyValueStore;

function entriesOf(iterator: KeyValueIterator): number[][] {
  const entries: number[][] = [];
  while (iterator.next()) entries.push([iterator.key().at(-1) ?? -1, iterator.value()[0]]);
  return entries;
}

it('nested drafts (uncommitted writes) behave like a sorted map, and an iterator keeps its snapshot', async () => {
  const layers = fc.array(fc.array(edit, { maxLength: 30 }), { minLength: 1, maxLength: 3 });
  await fc.assert(
    fc.property(layers, place, place, place, (edits, gte, lt, sought) => {
      const model = new Array<number | null>(KEYS).fill(null);
      let store = EMPTY_STORE;
      let value = 0;
      for (const layer of edits) {
        store = layer.length % 2 === 0 ? new Draft(store) : Draft.fork(store);
        for (const { type, at, to } of layer) {
          if (type === 'put') store.put(keyOf(at), Uint8Array.of(++value));
          else if (type === 'delete') store.delete(keyOf(at));
          else store.deleteRange(keyOf(at), keyOf(to));
          model.fill(type === 'put' ? value : null, at, type === 'range' ? to : at + 1);
        }
      }
      expect(model.map((_value, at) => store.get(keyOf(at))?.[0] ?? null)).toEqual(model);
      const range = { gte: keyOf(gte), lt: keyOf(lt) };
      const [up, down, moved] = [false, true, false].map((reverse) => store.iterator({ ...range, reverse }));
      store.deleteRange(keyOf(0), keyOf(KEYS));
      store.put(keyOf(gte), Uint8Array.of(0));
      moved.seek(keyOf(sought));
      const right = model.flatMap((found, at) =>
        found !== null && at >= gte && at < lt ? [[at, found]] : [],
      );
      expect(entriesOf(up)).toEqual(right);
      expect(entriesOf(down)).toEqual(right.toReversed());
      expect(entriesOf(moved)).toEqual(right.filter(([at]) => at >= sought));
    }),
    { numRuns: 3000 },
  );
});

it('committing a draft changes the underlying store exactly as direct writes would', async () => {
  await fc.assert(
    fc.property(fc.array(edit), fc.array(edit), (before, edits) => {
      const [base, direct] = [new Draft(EMPTY_STORE), new Draft(EMPTY_STORE)];
      const draft = new Draft(base);
      const write = (store: Draft, { type, at, to }: (typeof edits)[number]): void => {
        if (type === 'put') store.put(keyOf(at), Uint8Array.of(to));
        else if (type === 'delete') store.delete(keyOf(at));
        else store.deleteRange(keyOf(at), keyOf(to));
      };
      for (const one of before) for (const store of [base, direct]) write(store, one);
      for (const one of edits) for (const store of [draft, direct]) write(store, one);
      finish(draft.commit());
      expect(entriesOf(base.iterator())).toEqual(entriesOf(direct.iterator()));
    }),
    { numRuns: 1000 },
  );
});

it('a draft commits each key once, in the order of its first write', () => {
  const written: number[] = [];
  const record = (key: Uint8Array): void => void written.push(key.at(-1) ?? -1);
  const draft = new Draft({ ...EMPTY_STORE, put: record, delete: record });
  for (const key of [7, 2, 7, 5, 2]) draft.put(keyOf(key), Uint8Array.of(0));
  draft.delete(keyOf(7));
  finish(draft.commit());
  expect(written).toEqual([7, 2, 5]);
});

it('a draft keeps its tree shallow for any order of keys', () => {
  const keys = Array.from({ length: 4096 }, (_none, n) => Uint8Array.of(n >> 8, n & 255));
  const inwards = keys.map((_key, n) => keys[n % 2 === 0 ? n / 2 : keys.length - (n + 1) / 2]);
  for (const order of [keys, keys.toSorted((a, b) => compareBytes(b, a)), inwards]) {
    const tree = order.reduce<ChangeTree>(
      (built, key) => withItem(built, { key, value: null, sequence: 0 }),
      null,
    );
    expect(tree?.height).toBeLessThan(18);
  }
});
