/** The query language and the options of FT.SEARCH and FT.CREATE: what is accepted has its effect, and the rest is refused in Redis' words. */
import { beforeAll, describe, expect, it } from 'vitest';
import { blobOf, objectOf, searcher } from './searcher.ts';

const { client, keys, info } = searcher();
const VECTOR = 'TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2';
const ask = (verb: string, query: string, ...rest: (string | Uint8Array)[]) =>
  client.ask([verb, 'i', query, 'DIALECT', '2', ...rest]);

beforeAll(() => {
  client.pipeline(
    `FT.CREATE i SCHEMA t TEXT u TEXT NOSTEM e TAG n NUMERIC v VECTOR HNSW 6 ${VECTOR} f VECTOR FLAT 6 ${VECTOR}`,
    ['HSET', 'near', 't', 'red shoes', 'e', 'a@b.com', 'n', '1.0'],
    ['HSET', 'far', 't', 'red leather shoes', 'e', 'C:\\temp', 'n', '2'],
    ['HSET', 'turned', 't', 'shoes red', 'u', 'John\\ Doe', 'n', '3'],
    ['HSET', 'unfit', 'n', 'many'],
    ['HSET', 'short', 'v', 'x'],
  );
});

it.each([
  ['(@t:(red shoes))=>{$slop:0;$inorder:true}', 'near'],
  ['(@t:(red shoes))=>{$slop:0}', 'near turned'],
  ['((red shoes)=>{$weight:2})=>{$slop:0}', 'near turned'],
  ['((red shoes)=>{$slop:0})=>{$inorder:true}', 'near'],
  ['((red shoes)=>{$slop:0})=>{$weight:2}', 'near turned'],
  ['(red shoes | blue hat)=>{$inorder:true}', 'near far'],
  ['(-(red shoes))=>{$slop:0}', 'far'],
])('the attributes of %s reach its words', (query, found) =>
  expect(keys(query, 'SORTBY n DIALECT 2')).toBe(found),
);

it.each([
  ['@e:{$p}', 'a\\@b\\.com', 'near'],
  ['@e:{$p}', 'a@b.com', 'near'],
  ['@e:{$p*}', 'a\\@', 'near'],
  ['@e:{$p}', 'C:\\temp', 'far'],
  ['@e:{"C:\\temp"}', '', 'far'],
  ['@u:$p', 'John\\ Doe', 'turned'],
])('a backslash escapes only punctuation and spaces in %s with %s', (query, value, found) =>
  expect(ask('FT.SEARCH', query, 'NOCONTENT', 'PARAMS', '2', 'p', value)).toEqual([1, found]),
);

it('SORTBY leaves a whole document as it is stored', () =>
  expect(objectOf(ask('FT.SEARCH', '*', 'SORTBY', 'n')[2]).n).toBe('1.0'));

it('FT.EXPLAINCLI shows fields, stems and attributes as Redis does', () =>
  expect(ask('FT.EXPLAINCLI', '@t|u:(the shoes re*)=>{$weight:2;$slop:1} | @n>=1')).toEqual([
    'UNION {',
    '  @t|u:INTERSECT {',
    '    @t|u:UNION {',
    '      @t|u:shoes',
    '      @t:+shoe(expanded)',
    '      @t:shoe(expanded)',
    '    }',
    '    @t|u:PREFIX{re*}',
    '  } => { $weight: 2; $slop: 1; $inorder: false; }',
    '  NUMERIC {1.000000 <= @n <= inf}',
    '}',
    '',
  ]));

describe('refuses', () => {
  it.each([
    ['red @x:{a}', '', /Unknown field at offset 4 near x$/],
    [`${'('.repeat(200)}${'a|'.repeat(400)}b${')=>{$slop:1}'.repeat(200)}`, '', /nested attributes/],
    ['red '.repeat(3000), '', /at most 2048 clauses/],
    ['@n>>1', '', /Syntax error/],
    ['red=>{$slop:near}', '', /Invalid value \(near\) for `slop`/],
    [`*${'a'.repeat(1025)}`, '', /SUFFIX query string is too long/],
    ['*=>[KNN 1 @f $b EF_RUNTIME 5]', '', /Invalid option/],
    ['*=>[KNN 1 @v $b EF_RUNTIME 5]=>{$EF_RUNTIME:6}', '', /specified twice/],
    ['*=>[KNN 1 @v $b BATCH_SIZE 5]', '', /non-hybrid query/],
    ['red=>[KNN 1 @v $b HYBRID_POLICY best]', '', /invalid hybrid policy/],
    ['*=>[KNN 1 @v $b AS n]', '', /`n` already exists in schema/],
    ['*', 'SORTBY n SORTBY t', /Multiple SORTBY/],
    ['*', 'LIMIT 1 0', /must be 0 when `num` is 0/],
    ['*', 'FILTER n 1 many', /Bad upper range: many/],
  ])('the query %#', (query, options, message) =>
    expect(
      ask('FT.EXPLAIN', query, 'PARAMS', '2', 'b', blobOf(1), ...options.split(' ').filter(Boolean)),
    ).toMatch(message),
  );

  it.each([
    [`SCHEMA v VECTOR HNSW 8 ${VECTOR} M 1000`, /HNSW index `M`/],
    [`SCHEMA v VECTOR SVS-VAMANA 8 ${VECTOR} COMPRESSION zip`, /`COMPRESSION`/],
    ['SCHEMA v VECTOR FLAT 2 DIM 1', /without specifying TYPE/],
    ['SCORE 2 SCHEMA t TEXT', /Invalid score/],
  ])('FT.CREATE j %s', (words, message) => expect(client.ask(`FT.CREATE j ${words}`)).toMatch(message));
});

it('FT.INFO tells which field each skipped document has failed in', () => {
  const errors = info()['field statistics'].map((field: unknown) =>
    objectOf(objectOf(field)['Index Errors']),
  );
  expect(errors.map(Object.values).slice(2, 5)).toEqual([
    [0, 'N/A', 'N/A'],
    [1, "SEARCH_NUMERIC_VALUE_INVALID Invalid numeric value: 'many'", 'unfit'],
    [1, expect.stringMatching(/blob size 1 \(expected size 4\)/), 'short'],
  ]);
});

it.each([
  ['@s != "x"', 'y'],
  ['!(@s == "x")', 'y none'],
  ['!exists(@s) || @s == "x"', 'x none'],
  ['@s > 1', ''],
])('the FILTER %s compares only what a document has', (filter, found) => {
  client.pipeline('HSET f:x s x', 'HSET f:y s y', 'HSET f:none t z');
  client.ask(['FT.CREATE', 'f', 'PREFIX', '1', 'f:', 'FILTER', filter, 'SCHEMA', 's', 'TAG']);
  const [[, ...names]] = client.pipeline('FT.SEARCH f * NOCONTENT SORTBY s', 'FT.DROPINDEX f DD');
  expect(names.join(' ').replaceAll('f:', '')).toBe(found);
});
