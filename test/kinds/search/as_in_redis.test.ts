/** Orders, scores and refusals that programs written for Redis count on. */
import { expect, it } from 'vitest';
import { nearestLogarithm } from '../../../src/kinds/json/logarithm.ts';
import { blobOf, searcher } from './searcher.ts';

const { rig, client, search, keys } = searcher();
const FILLERS = Array.from({ length: 300 }, (_none, at) => `HSET filler:${at} n ${at % 3}`);
client.pipeline(
  'FT.CREATE i PREFIX 1 k SCHEMA t TEXT n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2',
  'FT.CREATE rated PREFIX 1 k SCORE_FIELD rating SCHEMA t TEXT',
  'FT.CREATE many PREFIX 1 filler: SCHEMA n NUMERIC',
  ['HSET', 'k1', 't', 'one two three', 'n', '1', 'rating', '0.2'],
  ['HSET', 'k2', 't', 'one', 'n', '1', 'rating', '0.1'],
  ['HSET', 'k3', 't', 'one two', 'rating', '0.9'],
  ...FILLERS,
);

it('DESC reverses equal hits too, also where it walks the numbers', () => {
  expect(['ASC', 'DESC'].map((order) => keys('*', `SORTBY n ${order}`))).toEqual(['k1 k2 k3', 'k2 k1 k3']);
  const page = client.ask('FT.SEARCH many * NOCONTENT SORTBY n DESC LIMIT 0 2');
  expect(page).toEqual([300, 'filler:299', 'filler:296']);
});

it('a listing follows SCORE_FIELD, and otherwise the order of indexing', () => {
  expect(client.ask('FT.SEARCH rated * NOCONTENT')).toEqual([3, 'k3', 'k1', 'k2']);
  expect(keys('*')).toBe('k1 k2 k3');
});

it('LOAD * puts the named fields first', () =>
  expect(client.ask('FT.AGGREGATE i two LOAD * SORTBY 1 @n MAX 1')[1].slice(0, 2)).toEqual(['n', '1']));

it('sortable JSON text keeps its letter case', () => {
  client.pipeline(
    'FT.CREATE j ON JSON SCHEMA $.t AS t TEXT SORTABLE',
    'JSON.SET j1 $ {"t":"a"}',
    'JSON.SET j2 $ {"t":"B"}',
  );
  expect(client.ask('FT.SEARCH j * NOCONTENT SORTBY t')).toEqual([2, 'j2', 'j1']);
});

it('a weight leaves the distance between words in the older scores', () => {
  const [plain, weighted] = ['one three', '(one three)=>{$weight:1}'].map((query) =>
    search(query, 'NOCONTENT WITHSCORES SCORER TFIDF'),
  );
  expect(weighted).toEqual(plain);
});

it('an aggregation takes the LIMIT by which clients ask for all rows', () =>
  expect(client.ask('FT.AGGREGATE i * SORTBY 1 @n LIMIT 0 2147483647')).toHaveLength(4));

it('parameters that end a range at the wrong infinity are refused', () =>
  expect(keys('@n:[$min $max]', 'PARAMS 4 min 1 max -inf DIALECT 2')).toMatch(/Bad upper range/));

it('a document without words scores 0 where a scorer divides by its length', () =>
  expect(client.ask('FT.SEARCH many * NOCONTENT WITHSCORES SCORER TFIDF LIMIT 0 1')).toEqual([
    300,
    'filler:0',
    '0',
  ]));

it('a word is in at most 4,096 groups of synonyms', () => {
  const replies = client.pipeline(
    ...Array.from({ length: 4097 }, (_none, at) => `FT.SYNUPDATE rated g${at} word`),
  );
  expect(replies.slice(-2)).toEqual(['OK', expect.stringMatching(/at most 4096 groups/)]);
});

it('LINEAR takes both weights or none', () => {
  const words = 'FT.HYBRID i SEARCH one VSIM @v $v COMBINE LINEAR 2 ALPHA 0.5 PARAMS 2 v'.split(' ');
  expect(client.ask([...words, blobOf(1)])).toMatch(/Missing value for BETA/);
});

it('the logarithm of scores is the nearest double', () =>
  expect([1, 4 / 3, 2, 1.2, 10, 1e6].map(nearestLogarithm)).toEqual([
    0,
    0.28768207245178085,
    Math.LN2,
    0.1823215567939546,
    Math.LN10,
    13.815510557964274,
  ]));

it('`*` scores as a word if scores are asked for, however the keys are split', () => {
  const whole = search('*', 'NOCONTENT WITHSCORES');
  expect(whole).toEqual([
    3,
    'k2',
    expect.stringMatching(/^1\.257/),
    'k3',
    '1',
    'k1',
    expect.stringMatching(/^0\.830/),
  ]);
  rig.operate('SHARD SPLIT INTO 3');
  expect(search('*', 'NOCONTENT WITHSCORES')).toEqual(whole);
  expect(client.ask('FT.AGGREGATE i * ADDSCORES SORTBY 1 @__score MAX 1')[1][1]).toMatch(/^0\.830/);
});
