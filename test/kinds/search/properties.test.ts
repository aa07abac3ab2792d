/** Seeded properties of the parsers, the planner and the posting lists. */
import * as fc from 'fast-check';
import { afterEach, expect, it } from 'vitest';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { parseExpression } from '../../../src/kinds/search/expressions/expression.ts';
import { parseQuery } from '../../../src/kinds/search/parse/query_parser.ts';
import { Refused } from '../../../src/kv/records/live_keys.ts';
import { searcher } from './searcher.ts';

afterEach(() => setTinySizes([]));

function soupOf(pieces: string) {
  return fc.array(fc.constantFrom(' ', ...pieces.split(' ')), { maxLength: 14 }).map((all) => all.join(''));
}

function parsesOrRefuses(parse: () => unknown): void {
  try {
    parse();
  } catch (error) {
    expect(error).toBeInstanceOf(Refused);
  }
}

it('any text is a query or is refused', async () => {
  const pieces = `a b* * @f @f: : ( ) { } [ ] | - ~ % " ' w' \\ => $p $q 1 -inf 1e9 km KNN AS VECTOR_RANGE ismissing == ; $weight \xe9`;
  const parameters = new Map([['p', utf8('1')]]);
  const property = fc.property(soupOf(pieces), fc.constantFrom(1, 2), (text, dialect) =>
    parsesOrRefuses(() => parseQuery(text, dialect, parameters)),
  );
  await fc.assert(property, { seed: 92, numRuns: 5000 });
});

it('any text is an expression or is refused', async () => {
  const pieces = `@a @b 1 0 2.5 inf "x" ' ( ) , + - * / % ^ ! == <= && || substr( format( split( timefmt( log( exists( geodistance(`;
  const row = new Map([['a', utf8('1,2')]]);
  const property = fc.property(soupOf(pieces), (text) =>
    parsesOrRefuses(() => parseExpression(text, 'asked').evaluate(row)),
  );
  await fc.assert(property, { seed: 92, numRuns: 5000 });
});

interface Document {
  readonly words: readonly string[];
  readonly tags: readonly string[];
  readonly n: number;
}

/** A query's text, and what it means. */
type Meant = readonly [text: string, matches: (document: Document) => boolean];

const word = fc.constantFrom('ab', 'abc', 'bc', 'cd', 'de');
const number = fc.integer({ min: -3, max: 9 });
const query: fc.Arbitrary<Meant> = fc.letrec<{ any: Meant }>((tie) => {
  const parts = fc.array(tie('any'), { minLength: 2, maxLength: 3 });
  const joined = (all: readonly Meant[], sign: string) => `(${all.map(([text]) => text).join(sign)})`;
  return {
    any: fc.oneof(
      { maxDepth: 3 },
      word.map((one): Meant => [one, ({ words }) => words.includes(one)]),
      word.map((one): Meant => [`${one}*`, ({ words }) => words.some((other) => other.startsWith(one))]),
      fc
        .tuple(word, word)
        .map(
          ([a, b]): Meant => [`"${a} ${b}"`, ({ words }) => ` ${words.join(' ')} `.includes(` ${a} ${b} `)],
        ),
      fc
        .tuple(word, word)
        .map(([a, b]): Meant => [`@g:{${a}|${b}}`, ({ tags }) => tags.includes(a) || tags.includes(b)]),
      fc
        .tuple(number, number)
        .map(([low, high]): Meant => [`@n:[(${low} ${high}]`, ({ n }) => n > low && n <= high]),
      tie('any').map(([text, matches]): Meant => [`(-(${text}))`, (one) => !matches(one)]),
      parts.map(
        (all): Meant => [
          joined(
            all.map(([text, matches]) => [`(${text})`, matches]),
            ' ',
          ),
          (one) => all.every(([, matches]) => matches(one)),
        ],
      ),
      parts.map((all): Meant => [joined(all, ' | '), (one) => all.some(([, matches]) => matches(one))]),
    ),
  };
}).any;

it('a query finds what it means in both dialects, while documents come, change and go', async () => {
  setTinySizes(['search-block-bytes', 'search-batch-ids']);
  const { client, keys } = searcher();
  const stored = new Map<string, Document>();
  const document = fc.record({
    words: fc.array(word, { maxLength: 4 }),
    tags: fc.array(word, { maxLength: 2 }),
    n: number,
  });
  const writes = fc.array(fc.tuple(fc.nat(40), fc.option(document)), { maxLength: 6 });
  client.ask('FT.CREATE i SCHEMA t TEXT g TAG n NUMERIC');
  const property = fc.property(writes, query, (changes, [text, matches]) => {
    for (const [at, one] of changes) {
      if (one === null) stored.delete(`k${at}`);
      else stored.set(`k${at}`, one);
      client.ask(
        one === null
          ? `DEL k${at}`
          : ['HSET', `k${at}`, 't', one.words.join(' '), 'g', one.tags.join(), 'n', `${one.n}`],
      );
    }
    const expected = [...stored].filter(([, one]) => matches(one));
    const found = (options: string): string[] => keys(text, options).split(' ').filter(Boolean);
    for (const dialect of [1, 2])
      expect(found(`DIALECT ${dialect}`).sort(), text).toEqual(expected.map(([key]) => key).sort());
    const highest = expected.map(([, { n }]) => n).sort((one, other) => other - one);
    expect(found('SORTBY n DESC LIMIT 0 2 DIALECT 2').map((key) => stored.get(key)?.n)).toEqual(
      highest.slice(0, 2),
    );
  });
  await fc.assert(property, { seed: 92, numRuns: 150, endOnFailure: true });
});
