/** Bloom and cuckoo filters, and the array of bytes below them. */
import * as fc from 'fast-check';
import { afterEach, describe, expect, it } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { chunkRange } from '../../src/kinds/collection/chunk.ts';
import type { ChunkArray } from '../../src/kinds/collection/chunk_array.ts';
import { LAYOUTS, StoredCollection, storedBytes } from '../../src/kinds/collection/stored_collection.ts';
import { repairCollections } from '../../src/kinds/repair_collections.ts';
import { keysIn } from '../../src/kv/records/collections.ts';
import { LiveKeys } from '../../src/kv/records/live_keys.ts';
import { itemsOf } from '../../src/kv/requests/division.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import { finish } from '../../src/kv/work.ts';
import { translate } from '../../src/tools/exchange/follow/translate.ts';
import { ByteClient } from '../backup/changes_rig.ts';
import { ShardRig } from '../shards/rig.ts';
import { BLOOM_DUMP, CUCKOO_DUMP } from './filter_dumps.ts';
import { loneMachine } from './lone_machine.ts';

afterEach(() => setTinySizes([]));

const items = (count: number, prefix = 'item number '): string[] =>
  Array.from({ length: count }, (_none, at) => prefix + at);
const yesesIn = (result: Result): number =>
  result.type === 'list' ? result.items.filter((one) => one.type === 'flag' && one.value).length : -1;

/** What an import sends for a command of Redis' log. */
const asImported = (words: string[]): string[][] =>
  translate(
    words[0],
    words.map((word) => Buffer.from(word)),
    0,
  ).map((command) => command.map(String));

it('an array in chunks holds what a plain one does, before and after it is saved, and stores no zeros', async () => {
  setTinySizes(['array-chunk-bytes', 'array-gap-chunks', 'array-found-chunks', 'tree-listed-changes']);
  const { store, machine } = loneMachine();
  const keys = new LiveKeys(store, { ...machine.state });
  const key = { bucket: 'b', key: utf8('k') };
  const change = (work: (array: ChunkArray) => void): void => {
    store.beginEntry(store.appliedIndex + 1);
    const stored = StoredCollection.open(keys, key, LAYOUTS.MBbloomCF);
    work(stored.openArray());
    finish(stored.save());
  };
  const writes = fc.array(fc.tuple(fc.nat(380), fc.uint8Array({ max: 2, maxLength: 20 })));
  await fc.assert(
    fc.property(fc.array(fc.tuple(writes, fc.nat(400))), (commands) => {
      const plain = new Uint8Array(400);
      for (const [written, end] of commands)
        change((array) => {
          for (const [offset, bytes] of written) {
            if (bytes.length === 1) array.setByte(offset, bytes[0]);
            else finish(array.write(offset, bytes));
            plain.set(bytes, offset);
          }
          finish(array.clear(end, end + 50));
          expect(finish(array.read(0, 400))).toEqual(plain.fill(0, end, end + 50));
        });
      change((array) => finish(array.write(0, new Uint8Array(400))));
      const found = keys.find(key.bucket, key.key) ?? expect.fail();
      expect(storedBytes(found)).toBe(found.length);
      expect(keysIn(store, chunkRange(found.collection))).toEqual([]);
    }),
    { numRuns: 40 },
  );
});

describe.each([
  {
    prefix: 'BF',
    dump: BLOOM_DUMP,
    held: items(30),
    commands: [
      ['BF.RESERVE', 'k', '0.01', '5'],
      ['BF.ADD', 'k', items(1)[0]],
      ['BF.MADD', 'k', ...items(12)],
      ['BF.INSERT', 'k', 'ITEMS', ...items(30)],
    ].flatMap(asImported),
  },
  {
    prefix: 'CF',
    dump: CUCKOO_DUMP,
    held: items(60).slice(25),
    commands: [
      ['CF.RESERVE', 'k', '16', 'EXPANSION', '2'],
      ['CF.INSERT', 'k', 'ITEMS', ...items(60)],
      ...items(25).map((item) => ['CF.DEL', 'k', item]),
    ],
  },
])('$prefix', ({ prefix, dump, held, commands }) => {
  const restored = (client: ByteClient) => client.ask([['RESTORE', 'r', '0', dump.toString('latin1')]]);
  const dumpOf = (client: ByteClient, key: string) => client.ask([['DUMP', key]])[0];

  it('has the bytes that Redis has after the same commands, and carries them by SCANDUMP', () => {
    const client = new ByteClient(new ShardRig(1));
    client.ask(commands);
    restored(client);
    expect(dumpOf(client, 'k')).toEqual(dumpOf(client, 'r'));
    for (let cursor = '0'; ;) {
      const [next, bytes] = client.ask([[`${prefix}.SCANDUMP`, 'r', cursor]])[0] as [number, string];
      if (next === 0) break;
      cursor = String(next);
      client.ask([[`${prefix}.LOADCHUNK`, 'loaded', cursor, bytes]]);
    }
    expect(dumpOf(client, 'loaded')).toEqual(dumpOf(client, 'r'));
    expect(client.ask([[`${prefix}.MEXISTS`, 'loaded', ...held]])).toEqual([held.map(() => 1)]);
  });

  it('refuses a head that is none, and bytes after its end', () => {
    const client = new ShardRig(1).client();
    client.ask(`${prefix}.ADD k a`);
    const replies = client.pipeline(
      `${prefix}.SETHEAD k ${'x'.repeat(38)}`,
      `${prefix}.SETBYTES k 5000 x`,
      `${prefix}.LOADCHUNK k 5000 x`,
      `${prefix}.EXISTS k a`,
    );
    expect(replies).toEqual([...Array(3).fill(expect.stringMatching(/^-ERR/)), 1]);
  });
});

describe('a Bloom filter', () => {
  it.each([
    ['at its capacity', '0.05 3000 NONSCALING'],
    ['after it has grown', '0.05 200'],
  ])('knows every item, and keeps its error rate %s', (_when, settings) => {
    const { run } = loneMachine();
    const [added, others] = [items(3000, 'a').join(' '), items(10_000, 'b').join(' ')];
    run(`BF.RESERVE k ${settings}`);
    run(`BF.MADD k ${added}`);
    expect(yesesIn(run(`BF.MEXISTS k ${added}`))).toBe(3000);
    expect(yesesIn(run(`BF.MEXISTS k ${others}`))).toBeLessThan(1.2 * 0.05 * 10_000);
  });

  it.each([
    ['0.002 3 NONSCALING', 3],
    ['0.002 1', 15],
  ])('keeps the rate of `%s`, which Redis misses by far', (settings, count) => {
    const { run } = loneMachine();
    const [filters, others] = [20, items(2500, 'b').join(' ')];
    let errors = 0;
    for (let at = 0; at < filters; at++) {
      run(`BF.RESERVE k${at} ${settings}`);
      run(`BF.MADD k${at} ${items(count, `a${at}:`).join(' ')}`);
      errors += yesesIn(run(`BF.MEXISTS k${at} ${others}`));
    }
    expect(errors).toBeLessThan(1.2 * 0.002 * filters * 2500);
  });

  it("has Redis' size where that keeps the rate, and refuses a rate that no size keeps", () => {
    const { run } = loneMachine();
    for (const [at, settings] of ['0.01 100', '0.01 1000000', '0.000001 1000000 NONSCALING'].entries()) {
      run(`BF.RESERVE safe${at} ${settings}`);
      run(`BF.RESERVE redis${at} ${settings} REDISSIZE`);
      expect(run(`BF.GETHEAD safe${at}`)).toEqual(run(`BF.GETHEAD redis${at}`));
    }
    expect(() => run('BF.RESERVE k 1e-30 2')).toThrow('max filter bytes');
    run('BF.RESERVE k 1e-30 2 REDISSIZE');
    expect(yesesIn(run('BF.MADD k a b c d e'))).toBe(5);
  });

  it('refuses many items quickly if no further table fits', () => {
    const { run } = loneMachine();
    run('BF.RESERVE k 1e-22 1');
    const startMs = performance.now();
    const answer = run(`BF.MADD k ${items(40_000, 'a').join(' ')}`);
    // Sizing the table for each item took over ten seconds.
    expect(performance.now() - startMs).toBeLessThan(4000);
    expect(itemsOf(answer).filter(({ type }) => type === 'error')).toHaveLength(39_999);
  });

  it('is deleted by a repair that has lost one of its chunks, since it would deny items', () => {
    const { store, run } = loneMachine();
    for (const key of ['damaged', 'sound']) run(`BF.INSERT ${key} CAPACITY 1000 ITEMS a b c`);
    store.beginEntry(store.appliedIndex + 1);
    store.delete(keysIn(store, chunkRange(1))[0]);
    expect(repairCollections(store)).toMatchObject({ ids: new Set([2]), deleted: { length: 1 } });
  });

  it('for 500 million items writes only what an addition changes', () => {
    const { run, writtenBy } = loneMachine();
    const added = items(200, 'a').join(' ');
    expect(writtenBy('BF.RESERVE k 0.001 500000000')).toBeLessThan(200);
    run(`BF.MADD k ${added}`);
    expect(yesesIn(run(`BF.MEXISTS k ${added} b`))).toBe(200);
    expect(run(`BF.GETBYTES k ${2 ** 32 / 8}`)).toMatchObject({ items: { length: 128 } });
    expect(writtenBy('BF.ADD k new')).toBeLessThan(3000);
    expect(writtenBy('BF.ADD k new')).toBe(0);
  });
});
