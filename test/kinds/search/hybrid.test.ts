import { expect, it } from 'vitest';
import { blobOf, objectOf, searcher } from './searcher.ts';

const { client } = searcher();
client.pipeline(
  'FT.CREATE i SCHEMA t TEXT g TAG v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2',
  ...['red', 'red', 'blue', 'blue'].map((word, n) => ['HSET', `k${n}`, 't', word, 'g', word, 'v', blobOf(n)]),
);

function hybrid(words: string) {
  const reply = client.ask([...`FT.HYBRID i ${words} PARAMS 2 v`.split(' '), blobOf(3)]);
  return typeof reply === 'string' ? reply : objectOf(reply);
}

it('takes the number of its sides, and its options in any order', () => {
  const { results } = hybrid(
    '2 SEARCH none VSIM @v $v NOSORT LOAD 2 @__score @g COMBINE RRF 4 CONSTANT 1 WINDOW 1',
  );
  expect(results).toEqual([['__score', '0.5', 'g', 'blue']]);
});

it.each([
  ['LIMIT 0 1', 4],
  ['FILTER @__key=="k1"', 1],
  ['GROUPBY 1 @g', 2],
])('counts the rows after %s as %d', (steps, total) =>
  expect(hybrid(`SEARCH red VSIM @v $v COMBINE RRF 0 ${steps}`).total_results).toBe(total),
);

it.each([
  ['KNN 2 RADIUS 1', /Unknown argument `RADIUS` in KNN/],
  ['RANGE 4 RADIUS 1 EPSILON 0', /Invalid EPSILON value/],
  ['FILTER 3 * POLICY FAST', /POLICY: Invalid value/],
  ['FILTER red=>{$weight:2}', /Weight attributes are not allowed/],
  ['DIALECT 3', /DIALECT is not supported/],
  ['SCORER TFIDF', /SCORER of FT.HYBRID is not supported/],
  ['LOAD 1 g', /Missing prefix/],
])('refuses %s', (words, error) => expect(hybrid(`SEARCH red VSIM @v $v ${words}`)).toMatch(error));
