/** Search indexes in a repair, record by record. `test/shards/repair.slow.test.ts` runs the whole tool. */
import * as fc from 'fast-check';
import { afterEach, expect, it } from 'vitest';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { fromUtf8 } from '../../../src/codec/bytes.ts';
import { Hit } from '../../../src/kinds/search/answer/search.ts';
import { searchIndexes } from '../../../src/kinds/search/define/definition.ts';
import { Part, Records } from '../../../src/kinds/search/records.ts';
import { listIn, textIn, valueOfResult } from '../../../src/kinds/search/values.ts';
import { isWrite } from '../../../src/kv/operations/operation.ts';
import { catalogueKey, keysIn, loadCatalogue, memberRange } from '../../../src/kv/records/collections.ts';
import type { LongRead, Write } from '../../../src/kv/requests/request.ts';
import type { Result } from '../../../src/kv/requests/result.ts';
import { repairRecords } from '../../../src/tools/inspect/repair_members.ts';
import { runs } from '../../long.ts';
import { SEARCH_WRITES } from '../../shards/search_sample.ts';
import { loneMachine } from '../lone_machine.ts';

const SEARCHES = ['library run', 'books @kind:{k1}', 'shops *'].map(
  (query) => `FT.SEARCH ${query} NOCONTENT WITHSCORES LIMIT 0 30`,
);
const MEMBERS = { gte: memberRange(0).gte, lt: memberRange(99).lt };

afterEach(() => setTinySizes([]));

/** Sorted, because hits with equal scores come in the order in which they were indexed. */
function hitsIn(result: Result | null): string[] {
  const hits = listIn(listIn(valueOfResult(result ?? expect.fail()))[1]).map(listIn);
  return hits.map((hit) => `${textIn(hit[Hit.Key])} ${hit[Hit.Score]}`).sort();
}

function indexed() {
  const { store, machine, requestOf } = loneMachine();
  const apply = (write: Write) => machine.applyWrite(store.appliedIndex + 1, { timeMs: 1, write }, 'wanted');
  const run = (line: string) => {
    const request = requestOf(line);
    if (isWrite(request)) return apply(request as Write);
    const read = machine.walk(request as Exclude<LongRead, { type: 'feed' }>);
    for (;;) {
      const result = read.step(1000);
      if (result !== null) return result;
    }
  };
  /** Returns the notes of the report. */
  const repair = (damage = (): void => {}): string[] => {
    store.beginEntry(store.appliedIndex + 1);
    damage();
    store.beginEntry(store.appliedIndex + 1);
    const notes = repairRecords(store, 1) ?? [];
    machine.reload();
    while (machine.isIndexing) apply({ type: 'tick' });
    return notes;
  };
  for (const line of SEARCH_WRITES) run(line);
  apply({ type: 'set-notified', flags: 'KEg' });
  const [books] = searchIndexes(loadCatalogue(store));
  return { store, run, repair, definitionKey: new Records(store, books.id).key(Part.Definition) };
}

it('keeps definitions, aliases and settings, whichever other records of the indexes are lost or revert', async () => {
  setTinySizes(['erased-range-records']);
  const fates = fc.noShrink(fc.noBias(fc.iterator(fc.nat(9))));
  await fc.assert(
    fc.property(fates, (fate) => {
      const { store, run, repair } = indexed();
      const older = keysIn(store, MEMBERS).map((key) => [key, new Uint8Array(store.get(key) ?? [])]);
      for (const line of ['HSET book:5 kind k1 title cat', 'DEL book:1 shop:2']) run(line);
      const answers = SEARCHES.map(run).map(hitsIn);
      expect(answers.map(({ length }) => length)).toEqual([22, 8, 23]);
      const notes = repair(() => {
        for (const key of keysIn(store, MEMBERS))
          if (fate.next().value === 0 && fromUtf8(key.subarray(4)) !== Part.Definition) store.delete(key);
        for (const [key, value] of older) if (fate.next().value === 0) store.put(key, value);
      });
      expect(notes).toEqual(Array(2).fill(expect.stringContaining('is built again')));
      expect([SEARCHES.map(run).map(hitsIn), loadCatalogue(store).notified]).toEqual([answers, 'KEg']);
      for (const line of ['FT.DROPINDEX books', 'FT.DROPINDEX shops']) run(line);
      expect(keysIn(store, MEMBERS)).toEqual([]);
    }),
    { numRuns: runs(3) },
  );
});

it('reports an index whose definition is lost, and frees its name', () => {
  const { store, run, repair, definitionKey } = indexed();
  expect(repair(() => store.delete(definitionKey))).toEqual([
    'the search index "b/books" has lost its definition: create it again',
    expect.stringContaining('"b/shops" is built again'),
  ]);
  expect(run(SEARCH_WRITES[0])).toEqual({ type: 'ok' });
});

it('reports an index whose definition is an older one', () => {
  const { store, run, repair, definitionKey } = indexed();
  const older = new Uint8Array(store.get(definitionKey) ?? []);
  run('FT.ALTER books SCHEMA ADD more TAG');
  expect(repair(() => store.put(definitionKey, older))[0]).toContain('has lost fields that FT.ALTER added');
});

it('reports the definitions of indexes whose names are lost', () => {
  const { store, repair } = indexed();
  expect(repair(() => store.delete(catalogueKey))).toEqual([
    expect.stringContaining('FT.CREATE name ON HASH PREFIX 1 book: '),
    expect.stringContaining('FT.CREATE name ON JSON PREFIX 1 shop: '),
  ]);
  expect(keysIn(store, MEMBERS)).toEqual([]);
});
