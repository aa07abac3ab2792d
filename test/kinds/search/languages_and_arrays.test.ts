/** Chinese text, JSON arrays, and what Redis refuses or orders in its own way. */
import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import {
  checkNewFields,
  parseDefinition,
  wordsOfDefinition,
} from '../../../src/kinds/search/define/definition_parser.ts';
import { Words } from '../../../src/kinds/search/words.ts';
import { blobOf, objectOf, searcher } from './searcher.ts';

const { client, search, keys } = searcher();
const found = (index: string, query: string, ...options: (string | Uint8Array)[]) =>
  client.ask(['FT.SEARCH', index, query, 'NOCONTENT', 'DIALECT', '2', ...options]);

describe('Chinese', () => {
  client.pipeline(
    'FT.CREATE i PREFIX 1 zh: LANGUAGE chinese SCHEMA t TEXT',
    ['HSET', 'zh:1', 't', '开始大学之旅，用Redis客户端。'],
    ['HSET', 'zh:2', 't', '学校很大'],
    ['FT.SYNUPDATE', 'i', 'g', '学校', '校园', 'campus'],
  );

  it('has its words found amid others, but not their characters in another order', () => {
    const queries = ['大学', '学大', 'redis', 'Redis客户端', '"之旅 用"', '大学*', '-大学'];
    expect(queries.map((query) => keys(query))).toEqual(['zh:1', '', 'zh:1', 'zh:1', 'zh:1', 'zh:1', 'zh:2']);
  });

  it('has its words separated by wide spaces and signs, and a star on a Latin end', () => {
    const queries = ['开始　之旅', '之旅，开始', '开始　学校', '用red*', '*dis客户', '旅red*'];
    expect(queries.map((query) => keys(query))).toEqual(['zh:1', 'zh:1', '', 'zh:1', 'zh:1', '']);
  });

  it('has synonyms', () =>
    expect([keys('校园'), keys('campus'), keys('校园', 'VERBATIM')]).toEqual(['zh:2', 'zh:2', '']));

  it('is highlighted by the word, and summarized in whole characters', () =>
    expect(search('之旅', 'HIGHLIGHT SUMMARIZE')[2][1]).toBe('<b>之旅</b>，... '));
});

describe('a JSON array', () => {
  it('has its texts 100 positions apart, unless a wildcard selects them', () => {
    client.pipeline(
      'FT.CREATE texts ON JSON PREFIX 1 t: SCHEMA $.a AS whole TEXT $.a[*] AS each TEXT',
      'JSON.SET t:1 $ {"a":["red","shoes"]}',
    );
    expect(['98', '99'].map((slop) => found('texts', '@whole:(red shoes)', 'SLOP', slop)[0])).toEqual([0, 1]);
    expect(found('texts', '@each:(red shoes)=>{$slop: 99}')).toMatch(/undefined ordering `each`/);
    expect(found('texts', '@each:(red shoes)')).toEqual([1, 't:1']);
  });

  it('is skipped beside other arrays, or with a fraction for INT8', () => {
    client.pipeline(
      'FT.CREATE tags ON JSON PREFIX 1 g: SCHEMA $.a[*].b AS b TAG $.v AS v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2',
      'JSON.SET g:1 $ {"a":[{"b":true},{"b":"x"}],"v":[1]}',
      'JSON.SET g:2 $ {"a":[{"b":["x",true]}]}',
      'JSON.SET g:3 $ {"a":[{"b":["x"]},{"b":["y"]}]}',
      'JSON.SET g:4 $ {"v":[1.5]}',
    );
    expect(found('tags', '*')).toEqual([2, 'g:1', 'g:2']);
    expect(objectOf(client.ask('FT.INFO tags')).skipped_documents).toBe(2);
  });
});

it.each(['HNSW 6 TYPE FLOAT32', 'FLAT 6 TYPE FLOAT64'])(
  'the nearest of several vectors counts in %s',
  (kind) => {
    const name = kind.slice(0, 4);
    const origin = kind.endsWith('32') ? blobOf(0) : blobOf(0, 0);
    const nearest = (query: string) =>
      client
        .ask([
          'FT.SEARCH',
          name,
          query,
          'PARAMS',
          '2',
          'v',
          origin,
          ...'RETURN 1 d SORTBY d DIALECT 2'.split(' '),
        ])
        .flat();
    client.pipeline(
      `FT.CREATE ${name} ON JSON PREFIX 1 ${name} SCHEMA $.v[*] AS v VECTOR ${kind} DIM 1 DISTANCE_METRIC L2`,
      `JSON.SET ${name}1 $ {"v":[[2]]}`,
      `JSON.SET ${name}2 $ {"v":[[9],null,[1],[3]]}`,
    );
    expect(nearest('*=>[KNN 3 @v $v AS d]')).toEqual([2, `${name}2`, 'd', '1', `${name}1`, 'd', '4']);
    client.pipeline(`JSON.SET ${name}1 $ {"v":[[7],[0]]}`, `JSON.SET ${name}2 $ {"v":[[3]]}`);
    expect(nearest('@v:[VECTOR_RANGE 5 $v]=>{$yield_distance_as: d}')).toEqual([1, `${name}1`, 'd', '0']);
  },
);

it('neighbours come by distance, also without SORTBY', () => {
  client.pipeline(
    'FT.CREATE near PREFIX 1 n: SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2',
    ...[2, 9, 1].map((place) => ['HSET', `n:${place}`, 'v', blobOf(place)]),
  );
  const nearest = (...options: string[]) =>
    found('near', '*=>[KNN 2 @v $v AS d]', 'PARAMS', '2', 'v', blobOf(0), ...options);
  expect([nearest(), nearest('SORTBY', 'd')]).toEqual([
    [2, 'n:1', 'n:2'],
    [2, 'n:1', 'n:2'],
  ]);
});

it('_REQUIRED_FIELDS repeats values as sort keys', () =>
  expect(found('i', '学校', 'SORTBY', 't', '_REQUIRED_FIELDS', '2', 't', 'u')).toEqual([
    1,
    'zh:2',
    '$学校很大',
    null,
  ]));

it.each([
  ['t TAG NOINDEX INDEXMISSING', /both `NOINDEX` and `INDEXMISSING`/, 't TAG INDEXMISSING'],
  [
    'v VECTOR SVS-VAMANA 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2',
    /Not supported data type/,
    'HNSW 10 TYPE INT8',
  ],
])(
  'the field %s is refused, and an older one is exported in a form that is not',
  (field, error, exported) => {
    expect(client.ask(`FT.CREATE refused SCHEMA ${field}`)).toMatch(error);
    expect(client.ask(`FT.ALTER i SCHEMA ADD ${field}`)).toMatch(error);
    const words = wordsOfDefinition(
      parseDefinition(new Words(`SCHEMA ${field}`.split(' ').map((word) => utf8(word)))),
    );
    checkNewFields(parseDefinition(new Words(words)).fields);
    expect(words.map((word) => fromUtf8(word)).join(' ')).toContain(exported);
  },
);
