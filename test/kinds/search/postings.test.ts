/** Buffered posting lists and stale keys. A store that was never migrated changes each list at once, and so is the reference. */
import * as fc from 'fast-check';
import { afterEach, expect, it } from 'vitest';
import { PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { setTinySizes, sizeNames } from '../../../src/base/sizes.ts';
import { Hit } from '../../../src/kinds/search/answer/search.ts';
import { StoredLists } from '../../../src/kinds/search/match/stored_lists.ts';
import { Part, Records } from '../../../src/kinds/search/records.ts';
import { listIn, numberIn, textIn, valueOfResult } from '../../../src/kinds/search/values.ts';
import { isWrite } from '../../../src/kv/operations/operation.ts';
import { keysIn } from '../../../src/kv/records/collections.ts';
import type { LongRead, Write } from '../../../src/kv/requests/request.ts';
import { hasReason } from '../../../src/kv/requests/result.ts';
import { runs } from '../../long.ts';
import { loneMachine } from '../lone_machine.ts';

afterEach(() => setTinySizes([]));

function indexed(layout: 'migrated' | 'direct') {
  const { store, machine, requestOf } = loneMachine();
  const clock = { nowMs: 1 };
  const apply = (write: Write) =>
    machine.applyWrite(store.appliedIndex + 1, { timeMs: clock.nowMs, write }, 'wanted');
  const run = (line: string) => {
    const request = requestOf(line);
    if (isWrite(request)) return apply(request as Write) ?? expect.fail();
    for (const read = machine.walk(request as Exclude<LongRead, { type: 'feed' }>); ;) {
      const result = read.step(1000);
      if (result !== null) return result;
    }
  };
  /** The total, and the sorted hits with their scores. */
  const search = (query: string, limit = 1000) => {
    const result = run(`FT.SEARCH i ${query} NOCONTENT WITHSCORES LIMIT 0 ${limit} DIALECT 2`);
    if (hasReason(result, 'index-behind')) return 'behind';
    const [total, hits] = listIn(valueOfResult(result));
    const shown = listIn(hits).map((hit) => `${textIn(listIn(hit)[Hit.Key])} ${listIn(hit)[Hit.Score]}`);
    return { total: numberIn(total), hits: shown.sort() };
  };
  const rest = () => {
    while (machine.isIndexing || machine.hasBacklog) apply({ type: 'tick' });
    while (machine.unmergedBytes !== null) apply({ type: 'tick', merges: true });
  };
  const revision = layout === 'direct' ? 20 : PEER_REVISION;
  apply(requestOf('FT.CREATE i ON JSON SCHEMA $.t AS t TEXT $.g AS g TAG', revision) as Write);
  const records = new Records(store, machine.state.catalogue.searches?.[0].id ?? 0);
  return { store, machine, clock, apply, run, search, rest, records };
}

function documentOf(words: readonly string[], tag: string): string {
  return JSON.stringify({ t: words.join(','), g: tag });
}

it('finds and scores as lists do that are changed at once, at every stage of the merges', async () => {
  const word = fc.stringMatching(/^[bc][b-e]{1,2}(ing)?$/);
  const key = fc.nat(60).map((at) => `k${at}`);
  const document = fc.tuple(key, fc.array(word, { maxLength: 8 }), word);
  const write = fc.oneof(
    { weight: 6, arbitrary: fc.array(document, { minLength: 1, maxLength: 6 }) },
    {
      weight: 2,
      arbitrary: fc.array(key, { minLength: 1, maxLength: 25 }).map((all) => `DEL ${all.join(' ')}`),
    },
    { weight: 2, arbitrary: fc.constantFrom('tick', 'tick', 'merge') },
  );
  const query = fc.oneof(
    word,
    word.map((one) => `@g:{${one}}`),
    fc.constantFrom('*', 'bb*', '*ce', '@g:{cd*}'),
  );
  const sizes = fc.subarray(
    sizeNames().filter((name) => name.startsWith('search-')),
    { minLength: 8 },
  );
  let compared = 0;
  const steps = fc.array(fc.tuple(write, query), { minLength: 60, maxLength: 90 });
  const property = fc.property(sizes, steps, (tiny, all) => {
    setTinySizes(tiny);
    const [buffered, direct] = [indexed('migrated'), indexed('direct')];
    for (const [step, text] of all) {
      if (step === 'tick' || step === 'merge') buffered.apply({ type: 'tick', merges: step === 'merge' });
      else {
        const sets =
          typeof step === 'string' ? [] : step.map(([at, words, tag]) => `${at} $ ${documentOf(words, tag)}`);
        for (const { run } of [buffered, direct])
          expect(run(typeof step === 'string' ? step : `JSON.MSET ${sets.join(' ')}`).type).not.toBe('error');
      }
      const found = buffered.search(text);
      if (found === 'behind') continue;
      expect(found, text).toEqual(direct.search(text));
      compared++;
    }
    buffered.rest();
    for (const text of ['*', 'bc*', '*dd*']) expect(buffered.search(text)).toEqual(direct.search(text));
    const [counts, expected] = [buffered, direct].map(({ records }) => ({
      ...records.loadCounts(),
      lastId: 0,
    }));
    expect(counts).toEqual(expected);
    for (const part of [Part.Buffer, Part.Runs])
      expect(keysIn(buffered.store, buffered.records.range(part))).toEqual([]);
  });
  await fc.assert(property, { seed: 107, numRuns: runs(12), endOnFailure: true });
  expect(compared).toBeGreaterThan(400);
});

/** Each document has the word `all`, and four of 97 others. */
function fill({ run }: ReturnType<typeof indexed>, count: number): string[] {
  return Array.from({ length: count }, (_none, at) => {
    const words = [1, 2, 3, 5].map((factor) => `w${(at * factor) % 97}`);
    run(`JSON.SET k${at} $ ${documentOf(['all', ...words], 'tag')}`);
    return `k${at}`;
  });
}

it('deletes only so many documents in one entry, and a search at once misses all of them', () => {
  const index = indexed('migrated');
  const keys = fill(index, 1500);
  setTinySizes(['search-entry-bytes']);
  index.run(`DEL ${keys.slice(2).join(' ')}`);
  expect(index.records.loadCounts().documents).toBeGreaterThan(1490);
  const found = index.search('all');
  expect(found).toMatchObject({ total: 2 });
  setTinySizes([]);
  index.rest();
  expect([index.search('all'), index.records.loadCounts().documents]).toEqual([found, 2]);
});

it('answers at once after a mass expiry', () => {
  const index = indexed('migrated');
  for (const key of fill(index, 2000).slice(2)) index.run(`PEXPIREAT ${key} 5000`);
  index.clock.nowMs = 6000;
  index.apply({ type: 'tick' });
  expect(index.records.loadCounts().documents).toBeGreaterThan(1100);
  const found = index.search('all');
  expect(found).toMatchObject({ total: 2 });
  index.rest();
  expect(index.search('all')).toEqual(found);
});

it('holds the unmerged changes of a word once, however often a query names it', () => {
  const { run, machine, records } = indexed('migrated');
  for (let at = 0; at < 100; at++) run(`JSON.SET k${at} $ ${documentOf(['common'], 'g')}`);
  const reading = machine.reading(1);
  const lists = new StoredLists(reading, records, records.loadCounts());
  const heldBytes = [1, 2].map(() => lists.get('wcommon').count === 100 && reading.memory.bytes);
  expect(heldBytes[0]).toBeGreaterThan(0);
  expect(heldBytes[1]).toBe(heldBytes[0]);
});
