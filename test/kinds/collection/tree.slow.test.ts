import { createHash } from 'node:crypto';
import { afterEach, describe, expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import { drawRanks } from '../../../src/kinds/collection/hashed_members.ts';
import { LAYOUTS, StoredCollection, storedBytes } from '../../../src/kinds/collection/stored_collection.ts';
import type { Tree } from '../../../src/kinds/collection/tree.ts';
import { TreeLoader } from '../../../src/kinds/collection/tree_loader.ts';
import { dumpValue, restoreValue } from '../../../src/kinds/collection/whole_value.ts';
import { finish } from '../../../src/kv/work.ts';
import { memoryKeys } from './memory_keys.ts';

const KEY = { bucket: 'default', key: utf8('k') };
const TINY = ['tree-node-bytes', 'tree-inline-value-bytes', 'tree-cached-nodes'];

afterEach(() => setTinySizes([]));

function contents(tree: Tree, direction: 1 | -1 = 1): string[] {
  const all: string[] = [];
  for (const at = tree.cursor(direction === 1 ? 0 : tree.size - 1, direction); at.next();)
    all.push(`${fromUtf8(at.key())}=${fromUtf8(at.value())}`);
  return all;
}

/** Each round opens the collection, changes it and saves it. The tree grows first, and then shrinks. */
function exercise(
  seed: number,
  change: (tree: Tree, model: string[], random: SimRandom, grows: boolean) => void,
) {
  const random = new SimRandom(`tree ${seed}`);
  setTinySizes(TINY.filter(() => random.chance(600)));
  const { keys, recordBytes } = memoryKeys();
  const model: string[] = [];
  for (let round = 0; round < 60; round++) {
    const collection = StoredCollection.open(keys, KEY, LAYOUTS.stream);
    const { members } = collection;
    for (let n = random.pick([1, 3, 60]); n > 0; n--) change(members, model, random, round < 35);
    if (random.chance(round < 35 ? 50 : 300)) {
      const from = random.below(model.length + 1);
      const removed = model.splice(from, random.below(model.length + 1));
      finish(members.removeRange(from, from + removed.length));
    }
    finish(collection.save());
    const saved = StoredCollection.open(keys, KEY, LAYOUTS.stream).members;
    expect(contents(saved).join()).toBe(model.join());
    expect(contents(saved, -1).reverse().join()).toBe(model.join());
    const found = keys.find(KEY.bucket, KEY.key) ?? expect.fail('the key is there');
    expect(storedBytes(found) - found.length).toBe(recordBytes());
  }
  const last = StoredCollection.open(keys, KEY, LAYOUTS.stream);
  finish(last.members.removeRange(0, model.length));
  finish(last.save());
  expect(recordBytes()).toBe(0);
}

function drawValue(random: SimRandom): string {
  return String(random.below(1000)).repeat(random.pick([0, 1, 1, 1, 4, 200]));
}

describe('a member tree', () => {
  it('can be loaded in order, with long keys and values among the others, and then changed', () => {
    for (let seed = 0; seed < 24; seed++) {
      const random = new SimRandom(`loaded ${seed}`);
      setTinySizes(TINY.filter(() => random.chance(500)));
      const { keys, recordBytes } = memoryKeys();
      const model = Array.from({ length: random.pick([0, 1, 40, 3000]) }, (_none, at) => [
        `${10_000 + at}${'k'.repeat(random.chance(10) ? 1100 : 0)}`,
        seed % 2 === 0 ? drawValue(random) : '',
      ]);
      const built = StoredCollection.create(keys, KEY, LAYOUTS.stream);
      const loader = new TreeLoader(built.members);
      for (const [key, value] of model) loader.add(utf8(key), utf8(value));
      loader.flush();
      finish(built.save());
      const saved = StoredCollection.open(keys, KEY, LAYOUTS.stream);
      expect(contents(saved.members)).toEqual(model.map((pair) => pair.join('=')));
      expect(model.map(([key]) => saved.members.rankOf(utf8(key)))).toEqual([...model.keys()]);
      expect(model.filter(([key]) => !saved.members.delete(utf8(key)))).toEqual([]);
      finish(saved.save());
      expect(recordBytes()).toBe(0);
    }
  });

  it('writes the same records as peer revision 11, since replicas of different versions compare them', () => {
    const random = new SimRandom('shapes');
    const { keys, records } = memoryKeys();
    const collection = StoredCollection.open(keys, KEY, LAYOUTS.stream);
    const [keyed, ranked] = collection.trees;
    const digest = createHash('sha256');
    for (let step = 0; step < 60_000; step++) {
      const key = utf8(String(random.pick([100_000 + random.below(9000), 200_000 + step, 99_999 - step])));
      const rank = random.pick([0, ranked.size, random.below(ranked.size + 1)]);
      const value = utf8(drawValue(random));
      if (random.chance(step < 40_000 ? 800 : 100)) {
        keyed.set(key, value);
        ranked.insertAt(rank, value);
      } else {
        keyed.delete(key);
        const last = keyed.size > 0 ? keyed.at(keyed.size - 1).key() : key;
        if (step % 50 === 0) keyed.set(last, utf8('v'.repeat(500)));
        if (rank < ranked.size && step % 3 === 0) ranked.replaceAt(rank, value);
        else if (rank < ranked.size) ranked.removeAt(rank);
      }
      keys.touchedBytes = 0;
    }
    finish(collection.save());
    for (const { key, value } of records.values()) digest.update(key).update(value);
    expect(digest.digest('hex').slice(0, 16)).toBe('e57c304610347fdd');
  });

  it.each([1, 2, 3, 4, 5, 6])('agrees with a sorted array, and frees its records (seed %i)', (seed) => {
    exercise(seed, (tree, model, random, grows) => {
      const known = model.length > 0 && random.chance(grows ? 200 : 900);
      const key = known
        ? random.pick(model).split('=')[0]
        : `${'p'.repeat(random.pick([0, 0, 9, 700]))}${1000 + random.below(9000)}`;
      const rank = model.filter((member) => member.slice(0, member.indexOf('=')) < key).length;
      const old = model[rank]?.startsWith(`${key}=`) ? model[rank].slice(key.length + 1) : null;
      const found = tree.get(utf8(key));
      expect([tree.rankOf(utf8(key)), found && fromUtf8(found)]).toEqual([rank, old]);
      if (random.chance(grows ? 850 : 200)) {
        const value = drawValue(random);
        expect(tree.set(utf8(key), utf8(value))).toBe(old === null);
        model.splice(rank, old === null ? 0 : 1, `${key}=${value}`);
      } else if (tree.delete(utf8(key))) model.splice(rank, 1);
    });
  });

  it.each([1, 2, 3, 4, 5, 6])('agrees with an array when it has no keys (seed %i)', (seed) => {
    exercise(seed, (tree, model, random, grows) => {
      const rank = random.pick([0, model.length, random.below(model.length + 1)]);
      const [value, last] = [drawValue(random), Math.min(rank, model.length - 1)];
      if (model.length === 0 || random.chance(grows ? 800 : 200)) {
        tree.insertAt(rank, utf8(value));
        model.splice(rank, 0, `=${value}`);
      } else if (random.chance(200)) {
        tree.replaceAt(last, utf8(value));
        model[last] = `=${value}`;
      } else {
        expect(`=${fromUtf8(tree.at(last).value())}`).toBe(model.splice(last, 1)[0]);
        tree.removeAt(last);
      }
    });
  });

  it('keeps a small collection in the record of its key, and writes nothing before it is saved', () => {
    const { keys, records } = memoryKeys();
    const collection = StoredCollection.open(keys, KEY, LAYOUTS.list);
    for (let at = 0; at < 50; at++) collection.members.insertAt(at, utf8(`job ${at}`));
    expect(records.size).toBe(0);
    finish(collection.save());
    expect(records.size).toBe(1);
  });

  it('reads a few records for a member among 200,000, and survives a dump', () => {
    const { keys, counts } = memoryKeys();
    const collection = StoredCollection.open(keys, KEY, LAYOUTS.list);
    for (let at = 0; at < 200_000; at++) collection.members.insertAt(at, utf8(`job ${at}`));
    finish(collection.save());
    const copy = { ...KEY, key: utf8('copy') };
    finish(restoreValue(keys, copy, finish(dumpValue(keys, KEY)) ?? expect.fail('the key is there')));
    counts.reads = 0;
    const found = StoredCollection.open(keys, copy, LAYOUTS.list).members.at(123_456).value();
    expect([fromUtf8(found), counts.reads]).toEqual(['job 123456', 3]);
  });
});

it('draws distinct ranks for a positive count, and each rank about equally often', () => {
  expect([...drawRanks(7, 5, 9)].sort()).toEqual([0, 1, 2, 3, 4]);
  expect([...drawRanks(7, 1, -3)]).toEqual([0, 0, 0]);
  const seen = [0, 0, 0, 0];
  for (let seed = 0; seed < 4000; seed++) for (const rank of drawRanks(seed, 4, 1)) seen[rank]++;
  expect(Math.min(...seen)).toBeGreaterThan(900);
});
