import * as fc from 'fast-check';
import { beforeEach, describe, expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { Groups } from '../../../src/kinds/search/answer/groups.ts';
import { parseExpression, type Use } from '../../../src/kinds/search/expressions/expression.ts';
import { orderOf, pack, unpack } from '../../../src/kinds/search/packing.ts';
import { parsePipeline } from '../../../src/kinds/search/parse/pipeline.ts';
import { compareRanks, type Value } from '../../../src/kinds/search/values.ts';
import { Words } from '../../../src/kinds/search/words.ts';
import { finish, type Work } from '../../../src/kv/work.ts';
import { searcher } from './searcher.ts';

const { client, aggregate } = searcher();
const numbers = (count: number) => Array.from({ length: count }, (_none, n) => n);
beforeEach(() => void client.ask('FLUSHALL'));

/** In estimated microseconds. */
function costsOf(work: Work<unknown>): { all: number; longest: number } {
  const costs = { all: 0, longest: 0 };
  finish(work, (cost) => {
    costs.all += cost;
    costs.longest = Math.max(costs.longest, cost);
  });
  return costs;
}

describe('a long list', () => {
  const grouping = (steps: string, count: number) => {
    const stage = parsePipeline(new Words(`i * ${steps}`.split(' ').map(utf8))).stages.at(-1);
    if (stage?.is !== 'group') throw new Error('the last stage groups');
    const groups = new Groups(stage, [], { hold: () => {} });
    return costsOf(groups.add({ columns: new Map([['a', numbers(count)]]), rank: [1] }));
  };

  it('is reduced once for all of its groups, in short steps', () => {
    const [few, many] = [400, 4000].map((count) => grouping('GROUPBY 1 @a REDUCE SUM 1 @a', count));
    expect(many.all / few.all).toBeCloseTo(10, -0.5);
    expect(many.longest).toBeLessThan(100);
  });

  it('is grouped within TIMEOUT, or refused', () => {
    client.pipeline('FT.CREATE i SCHEMA l TEXT NOINDEX', `HSET k l ${numbers(4000)} m ${'1,'.repeat(4000)}`);
    const lists = ['LOAD 2 l m TIMEOUT 100', 'APPLY split(@l) AS a', 'APPLY split(@m) AS b', 'APPLY @b AS c'];
    expect(aggregate('*', ...lists, 'GROUPBY 1 @a REDUCE SUM 1 @a AS s LIMIT 0 1')).toEqual([
      { a: '0', s: '7998000' },
    ]);
    expect(aggregate('*', ...lists, 'GROUPBY 2 @b @c')).toMatch(/Timeout/);
    expect(aggregate('*', ...lists, 'LIMIT 0 1 GROUPBY 2 @b @c')).toMatch(/Timeout/);
    expect(aggregate('*', ...lists, 'GROUPBY 1 @a REDUCE TOLIST 1 @a')).toMatch(/Timeout/);
  });

  it('lets an expression pause between its functions', () => {
    const expression = parseExpression(`${'exists(split(@l)) + '.repeat(9)}0`, 'asked');
    const { all, longest } = costsOf(expression.run(new Map([['l', utf8(`${numbers(20_000)}`)]])));
    expect(longest).toBeLessThan(all / 9);
  });
});

it('packed values come back, and sort as their ranks do', async () => {
  const bytes = fc.array(fc.constantFrom(0, 1, 255), { maxLength: 3 }).map((all) => Uint8Array.from(all));
  const number = fc.oneof(
    fc.nat(),
    fc.double().map((one) => one + 0),
  );
  const scalar = fc.oneof(fc.constant(null), number, bytes);
  const value: fc.Arbitrary<Value> = fc.oneof(scalar, fc.array(scalar, { maxLength: 2 }));
  const rank = fc.tuple(value, value);
  const property = fc.property(
    rank,
    rank,
    fc.tuple(fc.boolean(), fc.boolean()),
    (one, other, isDescending) => {
      expect(unpack(pack(one))).toEqual(one);
      const [left, right] = [orderOf(one, isDescending), orderOf(other, isDescending)];
      expect(Number(left > right) - Number(left < right)).toBe(
        Math.sign(compareRanks(one, other, isDescending)) + 0,
      );
    },
  );
  await fc.assert(property, { seed: 107, numRuns: 2000 });
});

describe('the total', () => {
  it.each([
    ['WITHCOUNT LIMIT 2 3', 12],
    ['WITHCOUNT FILTER @n>4 LIMIT 0 2', 7],
    ['LIMIT 0 0', 12],
    ['SORTBY 1 @n MAX 2', 12],
    ['SORTBY 1 @n LIMIT 1 2 WITHOUTCOUNT', 2],
    ['GROUPBY 1 @g LIMIT 0 1', 3],
    ['GROUPBY 1 @g FILTER @g>0', 2],
    ['LIMIT 0 5', 1],
  ])('of %s is %d', (steps, total) => {
    client.pipeline(
      'FT.CREATE i SCHEMA n NUMERIC g NUMERIC',
      ...numbers(12).map((n) => `HSET k${n} n ${n} g ${n % 3}`),
    );
    expect(client.ask(`FT.AGGREGATE i * ${steps}`)[0]).toBe(total);
  });
});

it('a sortable field is grouped and compared without its letter case, and shown as it is stored', () => {
  const cities = ['Gießen', 'berlin', 'Berlin', 'Zwickau,Gießen'];
  client.pipeline('FT.CREATE i SCHEMA c TAG SORTABLE', ...cities.map((city, n) => `HSET k${n} c ${city}`));
  expect(aggregate('*', 'APPLY split(@c) AS c', 'GROUPBY 1 @c REDUCE COUNT 0 AS n SORTBY 1 @c')).toEqual([
    { c: 'Berlin', n: '2' },
    { c: 'Gießen', n: '2' },
    { c: 'Zwickau', n: '1' },
  ]);
  expect(aggregate('*', 'FILTER @c == "GIESSEN"')).toEqual([{ c: 'Gießen' }]);
});

it.each([
  ['APPLY substr("ab", "0", 1)', /Invalid type \(2\) for argument 1 in function 'substr'/],
  ['APPLY @none', /Property not loaded nor in pipeline: `none`/],
  ['GROUPBY 1 n', /Did you mean `@n`/],
  ['GROUPBY 2 @n @n', /`n` specified more than once/],
  ['RETURN 1 n', /RETURN is not supported on FT.AGGREGATE/],
  ['WITHCOUNT WITHCURSOR', /does not support using WITHCOUNT and WITHCURSOR/],
])('refuses %s', (step, error) => {
  client.pipeline('FT.CREATE i SCHEMA n NUMERIC', 'HSET k n 1');
  expect(aggregate('*', step)).toMatch(error);
});

it('refuses more tokens than it can parse without a pause', () =>
  expect(aggregate('*', ...numbers(5).map(() => `FILTER ${'1+'.repeat(4000)}1`))).toMatch(/32768 tokens/));

it('a returned number is spelled as in Redis, unless that would lose a digit', () => {
  client.pipeline('FT.CREATE i SCHEMA n NUMERIC m NUMERIC', 'HSET k n 1.50 m 1700000000.1234');
  expect(client.ask('FT.SEARCH i * RETURN 2 n m')[2]).toEqual(['n', '1.5', 'm', '1700000000.1234']);
});

describe('a JSON value', () => {
  beforeEach(() => {
    client.pipeline(
      'FT.CREATE i ON JSON SCHEMA $.n[*] AS n NUMERIC $.t[*] AS t TAG',
      'JSON.SET a $ {"n":[10,2],"t":["x","y"],"u":10}',
      'JSON.SET b $ {"n":[9,3],"t":["x","z"],"u":9}',
    );
  });

  it('is shown and grouped whole in dialect 3, and counts as its first value', () => {
    expect(aggregate('*', 'DIALECT 3 LOAD 1 @n SORTBY 1 @n', 'APPLY @n + 1 AS m')).toEqual([
      { n: '[9,3]', m: '10' },
      { n: '[10,2]', m: '11' },
    ]);
    expect(aggregate('*', 'DIALECT 3 GROUPBY 1 @t')).toEqual([{ t: '["x","y"]' }, { t: '["x","z"]' }]);
  });

  it('is sorted as a number if it is one', () =>
    expect(aggregate('*', 'LOAD 3 $.u AS u SORTBY 1 @u')).toEqual([{ u: '9' }, { u: '10' }]));
});

it.each<[string, Use, Value]>([
  ['2 ^ 3 ^ 2', 'asked', 512],
  ['2 ^ 3 ^ 2', 'stored', 64],
  ['0 ^ -1', 'asked', Number.POSITIVE_INFINITY],
  ['0 ^ -1', 'stored', Number.NaN],
  ['!1 == 2', 'asked', 1],
  ['!1 == 2', 'stored', 0],
  ['@none != "x"', 'stored', 1],
  ['@none != "x"', 'strict', 0],
  ['case(0, "a" + 1, case(1, 5, "a" + 1)) + 1', 'asked', 6],
  ['parsetime("29 Feb 2024 18:16:39 +0100", "%d %b %Y %T %z")', 'asked', 1_709_226_999],
  ['parsetime("2024-13-01", "%F")', 'asked', null],
])('%s, when %s, is %s', (text, use, value) =>
  expect(parseExpression(text, use).evaluate(new Map())).toBe(value),
);
