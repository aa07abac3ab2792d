import { expect, it } from 'vitest';
import { blobOf, searcher } from './searcher.ts';

function indexed(...commands: (string | (string | Uint8Array)[])[]) {
  const made = searcher();
  for (const command of commands) expect(`${made.client.ask(command)}`).not.toMatch(/^-/);
  return made;
}

it('FORMAT EXPAND answers JSON in the types of RESP3, and other strings as they are', () => {
  const { rig, client, search } = indexed(
    'FT.CREATE i ON JSON SCHEMA $.t AS t TAG SORTABLE $.n AS n NUMERIC',
    ['JSON.SET', '[1]', '$', '{"t":"[2]","n":[1,2.5]}'],
  );
  expect(search('*', 'FORMAT EXPAND')).toMatch(/only supported with RESP3/);
  expect(search('*', 'FORMAT EXPAND DIALECT 2')).toMatch(/requires dialect 3/);
  const expanded = (command: string) => {
    client.send(`${command} FORMAT EXPAND`);
    rig.run(100);
    return client.raw.take().replaceAll('\r\n', ' ');
  };
  client.send('HELLO 3');
  rig.run(100);
  client.raw.take();
  expect(expanded('FT.SEARCH i * RETURN 2 __key n')).toContain('%2 $5 __key $3 [1] $1 n *1 *2 :1 ,2.5 ');
  expect(expanded('FT.AGGREGATE i * SORTBY 1 @t APPLY upper(@t) AS u')).toContain(
    '%2 $1 t *1 $3 [2] $1 u $3 [2] ',
  );
  client.ask(['JSON.SET', '[1]', '$.more', JSON.stringify(Array(70_000).fill(0))]);
  expect(expanded('FT.SEARCH i *')).toMatch(/^-.*at most 65536 values/);
});

it('HAMMING scores by the bits in which payloads differ', () => {
  const { search } = indexed(
    'FT.CREATE i PAYLOAD_FIELD p SCHEMA t TEXT',
    'HSET long t x p abc',
    'HSET near t x p ac',
    'HSET same t x p ab',
  );
  expect(search('*', 'PAYLOAD ab SCORER HAMMING WITHSCORES NOCONTENT').join(' ')).toBe(
    '3 same 1 near 0.5 long 0',
  );
});

it('matched_terms gives the words that the query has found, also after SORTBY', () => {
  const { aggregate } = indexed('FT.CREATE i SCHEMA t TEXT', ['HSET', 'a', 't', 'Running red shoes']);
  expect(
    aggregate('run sho*', 'SORTBY 1 @__key', 'APPLY matched_terms() AS all', 'APPLY matched_terms(1) AS one'),
  ).toEqual([{ __key: 'a', all: ['running', 'shoes'], one: ['running'] }]);
  expect(aggregate('run', 'GROUPBY 0', 'APPLY matched_terms() AS all')).toMatch(/cannot follow GROUPBY/);
});

it('options shape the total and the rows', () => {
  const { client, search } = indexed(
    'FT.CREATE i SCHEMA n NUMERIC',
    'HSET b n 0',
    'HSET a n 2',
    'HSET c n 1',
  );
  expect(search('@n:[0 9]', 'NOCONTENT LIMIT 1 1 WITHOUTCOUNT')).toEqual([1, 'a']);
  expect(search('@n:[0 9]', 'NOCONTENT LIMIT 1 1 DIALECT 4 WITHCOUNT')).toEqual([3, 'a']);
  expect(search('*', 'NOCONTENT LOAD 1 @__key SORTBY __key')).toEqual([3, 'a', 'b', 'c']);
  expect(client.ask('FT.AGGREGATE i * NOCONTENT WITHSORTKEYS SORTBY 1 @n')).toEqual([3, '#0', '#1', '#2']);
  expect(client.ask('FT.AGGREGATE i * NOCONTENT WITHCURSOR')).toMatch(/not supported/);
});

it('a schema may leave out the dot after $, and a similar word finds an empty text', () => {
  const { keys } = indexed('FT.CREATE i ON JSON SCHEMA $t AS t TEXT INDEXEMPTY', [
    'JSON.SET',
    'a',
    '$',
    '{"t":""}',
  ]);
  expect(['%x%', '%xy%'].map((query) => keys(query, 'DIALECT 2'))).toEqual(['a', '']);
});

it('a language field may name Hindi', () => {
  const { keys } = indexed('FT.CREATE i LANGUAGE_FIELD l SCHEMA t TEXT', [
    'HSET',
    'a',
    'l',
    'Hindi',
    't',
    'किताबें',
  ]);
  expect(keys('किताबों', 'LANGUAGE hindi')).toBe('a');
});

it('a FLOAT64 field tells vectors apart that are equal in 32 bits', () => {
  const doubles = (value: number) => new Uint8Array(Float64Array.of(value).buffer);
  const { client } = indexed(
    'FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE FLOAT64 DIM 1 DISTANCE_METRIC L2',
    ['HSET', 'far', 'v', doubles(1 + 2e-9)],
    ['HSET', 'near', 'v', doubles(1 + 1e-9)],
  );
  const found = (query: string) =>
    client.ask(['FT.SEARCH', 'i', query, ...'NOCONTENT DIALECT 2 PARAMS 2 q'.split(' '), doubles(0)]);
  expect(found('*=>[KNN 1 @v $q]')).toEqual([1, 'near']);
  expect(found('@v:[VECTOR_RANGE 1.000000003 $q]')).toEqual([1, 'near']);
});

it('a hit has no distance of a range that it has not matched through', () => {
  const { client } = indexed(
    'FT.CREATE i SCHEMA n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2',
    ['HSET', 'a', 'n', '1', 'v', blobOf(1)],
    ['HSET', 'b', 'n', '2', 'v', blobOf(1)],
  );
  const query = '(@n==1 @v:[VECTOR_RANGE 9 $q]=>{$yield_distance_as: d}) | @n==2';
  expect(
    client.ask(['FT.SEARCH', 'i', query, ...'RETURN 1 d DIALECT 2 PARAMS 2 q'.split(' '), blobOf(0)]),
  ).toEqual([2, 'a', ['d', '1'], 'b', []]);
});

it('FT.EXPLAIN nests as Redis does, unless the order counts', () => {
  const { client } = indexed('FT.CREATE i SCHEMA t TEXT');
  const words = (...options: string[]) =>
    client
      .ask(['FT.EXPLAIN', 'i', 'z (x y)', 'VERBATIM', 'DIALECT', '2', ...options])
      .match(/[xyz]/g)
      .join('');
  expect([words(), words('INORDER')]).toEqual(['xyz', 'zxy']);
});
