/** Seeded properties of the matchers: where they pause, and how they hold a pattern's lists, changes no answer. */
import * as fc from 'fast-check';
import { afterEach, expect, it } from 'vitest';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { byteTextOf } from '../../../src/codec/byte_text.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { IdNumbers, IdSet } from '../../../src/kinds/search/match/id_set.ts';
import { END } from '../../../src/kinds/search/match/matchers.ts';
import { wildcardTest } from '../../../src/kinds/search/match/wildcard.ts';
import { OWN_ROOM, ReadMemory } from '../../../src/kv/records/read_memory.ts';
import { searcher } from './searcher.ts';
import { stepped, times } from './stepped.ts';

afterEach(() => setTinySizes([]));

const word = fc.constantFrom('ab', 'abc', 'abd', 'bc', 'cd');
const texts = await fc.sample(fc.array(word, { minLength: 1, maxLength: 9 }), { seed: 107, numRuns: 40 });
const { rig, client, keys } = searcher();
client.pipeline(
  'FT.CREATE i SCHEMA t TEXT NOSTEM g TAG n NUMERIC',
  ...texts.map((text, at) => ['HSET', `k${at}`, 't', text.join(' '), 'g', text.join(), 'n', `${at % 7}`]),
);

it('a wildcard matches characters, as a regular expression does', async () => {
  const text = (pieces: string) =>
    fc.array(fc.constantFrom(...pieces), { maxLength: 6 }).map((all) => all.join(''));
  const bytesOf = (some: string) => byteTextOf(utf8(some));
  const property = fc.property(text('aé€😀*?'), text('aé€😀'), (pattern, term) => {
    const meant = new RegExp(`^${pattern.replaceAll('?', '.').replaceAll('*', '.*')}$`, 'u');
    expect(wildcardTest(bytesOf(pattern), () => {})(bytesOf(term))).toBe(meant.test(term));
  });
  await fc.assert(property, { seed: 107, numRuns: 3000, examples: [['caf?', 'café']] });
});

it('sets and tables of ids keep their contents when their pages become dense', () => {
  const ids = [...times(20_000, (at) => (at * 7919) % 70_000), 2 ** 40, 131_071, 131_072].map((id) => id + 1);
  const memory = new ReadMemory(OWN_ROOM).open();
  const [set, numbers] = [new IdSet(memory), new IdNumbers({ hold: () => {} })];
  for (const id of [...ids, ...ids]) {
    set.add(id);
    numbers.set(id, id / 2);
  }
  const walked: number[] = [];
  for (let id = set.candidate(1); id !== END; id = set.candidate(id + 1)) walked.push(id);
  expect(walked).toEqual(ids.toSorted((one, other) => one - other));
  expect(ids.every((id) => set.has(id) && numbers.get(id) === id / 2)).toBe(true);
  expect([set.has(70_001), numbers.get(70_001), set.has(2 ** 30)]).toEqual([false, undefined, false]);
  expect(memory.bytes).toBeLessThan(20_000);
});

it('words are near each other exactly if some choice of their positions is', async () => {
  const clause = fc.oneof(
    word.map((one) => ({ text: one, fits: (other: string) => other === one })),
    fc.constant({ text: 'ab*', fits: (other: string) => other.startsWith('ab') }),
    fc.constant({ text: '(bc|cd|ab)', fits: (other: string) => other.length === 2 }),
  );
  const clauses = fc.array(clause, { minLength: 2, maxLength: 4 });
  const property = fc.property(clauses, fc.nat(3), fc.boolean(), (all, slop, isInOrder) => {
    const isNear = (text: readonly string[], chosen: readonly number[]): boolean =>
      chosen.length === all.length
        ? Math.max(...chosen) - Math.min(...chosen) - (all.length - 1) <= slop
        : text.some(
            (one, at) =>
              all[chosen.length].fits(one) &&
              (!isInOrder || at > (chosen.at(-1) ?? -1)) &&
              isNear(text, [...chosen, at]),
          );
    const found = keys(
      all.map(({ text }) => text).join(' '),
      `DIALECT 2 SLOP ${slop} ${isInOrder ? 'INORDER' : ''}`,
    );
    expect(found.split(' ').filter(Boolean).sort()).toEqual(
      texts.flatMap((text, at) => (isNear(text, []) ? `k${at}` : [])).sort(),
    );
  });
  await fc.assert(property, { seed: 107, numRuns: 120 });
});

it('hits and scores are the same with pauses everywhere, with patterns in sets, and with ranges as tests', async () => {
  const query = fc.letrec<{ any: string }>((tie) => {
    const parts = fc.array(tie('any'), { minLength: 2, maxLength: 3 });
    return {
      any: fc.oneof(
        { maxDepth: 3 },
        word,
        fc.constantFrom('ab*', '*bc', '%ab%', '@g:{ab*|cd}', '@n:[1 4]', '@n:[3 6]', '"ab bc"'),
        tie('any').map((part) => `(-(${part}))`),
        tie('any').map((part) => `(~(${part}))`),
        parts.map((all) => `((${all.join(') (')}))`),
        parts.map((all) => `(((${all.join(') (')}))=>{$slop: 1})`),
        parts.map((all) => `(${all.join(' | ')})`),
      ),
    };
  }).any;
  const property = fc.property(query, fc.constantFrom('BM25STD', 'TFIDF', 'DISMAX'), (text, scorer) => {
    const command = ['FT.SEARCH', 'i', text, ...`NOCONTENT LIMIT 0 50 DIALECT 2 SCORER ${scorer}`.split(' ')];
    setTinySizes([]);
    const { answer } = stepped(rig, command);
    expect(answer).toBeInstanceOf(Array);
    expect(stepped(rig, command, { records: 0 }).answer).toEqual(answer);
    setTinySizes(['search-united-lists', 'search-open-lists', 'search-range-bytes']);
    expect(stepped(rig, command, { records: 0 }).answer).toEqual(answer);
  });
  await fc.assert(property, { seed: 107, numRuns: 200 });
});
