/** The `FT.*` commands on a simulated node. No Redis here has the module, so the answers are those of its manual. */
import { readFileSync } from 'node:fs';
import { encode } from '@msgpack/msgpack';
import { beforeEach, describe, expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { blobOf, hybridOf, objectOf, searcher } from './searcher.ts';

const { rig, client, search, keys, aggregate, info } = searcher();
const SCHEMA = 'name TEXT WEIGHT 2 note TEXT tags TAG INDEXMISSING price NUMERIC SORTABLE place GEO';

function fill(): void {
  client.pipeline(
    'FLUSHALL',
    [
      'HSET',
      'p:tea',
      'name',
      'Green tea',
      'note',
      'leaves from the hills',
      'tags',
      'hot, Loose Leaf',
      'price',
      '3',
    ],
    `FT.CREATE i PREFIX 1 p: SCHEMA ${SCHEMA}`,
    [
      'HSET',
      'p:cafe',
      'name',
      'CAFÉ au lait',
      'note',
      'brewing\r\ngreen beans',
      'tags',
      'hot',
      'price',
      '4.5',
    ],
    ['HSET', 'p:cake', 'name', 'Tea cake', 'note', 'Straße a\\.b', 'price', '12', 'place', '13.4,52.5'],
    'HSET other name tea',
  );
}

it('the example of docs/search.md finds what the text says', () => {
  const [, block = '', text = ''] =
    /^```\n(FT.*?)\n```\n\n(.*?)\.\s/ms.exec(readFileSync('docs/search.md', 'utf8')) ?? [];
  const commands = block
    .split('\n')
    .map((line) => [...line.matchAll(/"(.*?)"|\S+/g)].map(([word, quoted]) => quoted ?? word));
  const found = client.pipeline(...commands).filter(Array.isArray);
  expect(`The searches find ${found.map(([, ...names]) => `\`${names}\``).join(', then ')}`).toBe(text);
});

describe('a query', () => {
  beforeEach(fill);

  it.each([
    ['*', 'tea cafe cake'],
    ['TEA', 'tea cake'],
    ['the tea', 'tea cake'],
    ['café', 'cafe'],
    ['strasse', 'cake'],
    ['a\\.b', 'cake'],
    ['brewed', 'cafe'],
    ['"brewed"', ''],
    ['"green tea"', 'tea'],
    ['"tea green"', ''],
    ['"leaves from hills"', 'tea'],
    ['(tea green)=>{$slop: 0; $inorder: false}', 'tea'],
    ['@note:green', 'cafe'],
    ['@name|note:green', 'tea cafe'],
    ['ca*', 'cafe cake'],
    ['*ans', 'cafe'],
    ['*ill*', 'tea'],
    ["w'c?k*'", 'cake'],
    ['%grean%', 'tea cafe'],
    ['tea -cake', 'tea'],
    ['beans | cake', 'cafe cake'],
    ['@tags:{HOT}', 'tea cafe'],
    ['@tags:{loose\\ leaf | cold}', 'tea'],
    ['@tags:{loo*}', 'tea'],
    ['ismissing(@tags)', 'cake'],
    ['@price:[(3 +inf]', 'cafe cake'],
    ['@price:[-inf 4.5] @price!=3', 'cafe'],
    ['@place:[13.41 52.5 1 km]', 'cake'],
    ['@place:[13.41 52.5 500 m]', ''],
  ])('%s finds %s', (query, names) =>
    expect(keys(query, 'SORTBY price DIALECT 2').replaceAll('p:', '')).toBe(names),
  );

  it('binds as its dialect says', () => {
    const query = '@tags:{hot} tea | cake';
    expect([1, 2].map((dialect) => keys(query, `SORTBY price DIALECT ${dialect}`))).toEqual([
      'p:tea',
      'p:tea p:cake',
    ]);
  });

  it('scores by BM25', () => {
    // The documents have 7, 9 and 6 weighted words. Two have `green`: one in its name, and one in its note.
    const score = (frequency: number, length: number) =>
      (Math.log(1 + 1.5 / 2.5) * frequency * 2.2) / (frequency + 1.2 * (0.25 + (0.75 * length) / (22 / 3)));
    const [total, first, best, second, next] = search('green', 'WITHSCORES NOCONTENT');
    expect([total, first, second]).toEqual([2, 'p:tea', 'p:cafe']);
    expect([Number(best), Number(next)]).toEqual([
      expect.closeTo(score(2, 7), 6),
      expect.closeTo(score(1, 9), 6),
    ]);
  });

  it('returns a page of the named fields', () =>
    expect(search('*', 'SORTBY price DESC LIMIT 1 1 RETURN 4 name AS title absent')).toEqual([
      3,
      'p:cafe',
      ['title', 'CAFÉ au lait'],
    ]));

  it('is explained', () =>
    expect(client.ask(['FT.EXPLAIN', 'i', '-@tags:{hot} running', 'DIALECT', '2']).replace(/\s+/g, ' ')).toBe(
      'INTERSECT { NOT{ TAG:@tags { hot } } UNION { running +run(expanded) run(expanded) } } ',
    ));

  it.each([
    ['(tea', '', /Syntax error at offset 4/],
    ['@colour:{red}', '', /Unknown field at offset 0 near colour/],
    ['@price:{3}', '', /Expected a TAG field/],
    ['$word', '', /Parameter not found `word`/],
    ['tea', 'FORMAT XML', /FORMAT XML is not supported/],
    ['('.repeat(300), '', /max query depth/],
    ['a '.repeat(70_000), '', /max query tokens/],
  ])('%# is refused with its cause', (query, options, message) =>
    expect(search(query, `DIALECT 2 ${options}`)).toMatch(message),
  );

  it('is refused past its time', () => {
    client.ask(['HSET', 'p:long', 'note', Array.from({ length: 9000 }, (_none, at) => `w${at}`).join(' ')]);
    expect(search('*zz*', 'TIMEOUT 1')).toMatch(/Timeout limit was reached/);
  });
});

describe('an index', () => {
  beforeEach(fill);

  it('skips a document that does not fit, and says why', () => {
    client.ask('HSET p:tea price cheap');
    expect(keys('tea')).toBe('p:cake');
    expect(info()).toMatchObject({
      num_docs: 2,
      skipped_keys: [['p:tea', 'field `price`: Invalid numeric value']],
    });
    client.ask('HSET p:tea price 2');
    expect(info()).toMatchObject({ num_docs: 3, skipped_documents: 0 });
  });

  it('lists the arguments that create it, also if a field is named like an option', () => {
    client.pipeline('FT.ALTER i SCHEMA ADD brand TEXT', 'FT.ALTER i SCHEMA ADD weight NUMERIC');
    const before = info();
    client.pipeline('FT.DROPINDEX i', ['FT.CREATE', 'i', ...before.create_arguments]);
    expect(info().attributes).toEqual(before.attributes);
  });

  it('answers with the errors that libraries look for', () =>
    expect(
      client.pipeline('FT.INFO j', 'FT.DROPINDEX j', 'FT.CREATE i SCHEMA a TAG', 'FT.SPELLCHECK a b'),
    ).toEqual([
      '-Unknown index name',
      '-Unknown index name',
      '-Index already exists',
      expect.stringMatching(/unknown command 'FT.SPELLCHECK'.*spelling is left out/),
    ]));

  it('has aliases, and is dropped with or without its documents', () => {
    client.pipeline('FT.CREATE j PREFIX 1 other SCHEMA name TEXT', 'FT.ALIASADD a i', 'FT.ALIASUPDATE a j');
    expect(client.ask('FT.SEARCH a tea NOCONTENT')).toEqual([1, 'other']);
    client.pipeline('FT.DEL i p:tea', 'FT.DROPINDEX i', 'FT.DROPINDEX a DD');
    expect(client.pipeline('FT._LIST', 'KEYS *')).toEqual([[], ['p:cafe', 'p:cake']]);
  });

  it('lets a search wait until it has read many existing keys', () => {
    client.pipeline('FLUSHALL', ...Array.from({ length: 1500 }, (_none, at) => `HSET k${at} n ${at}`));
    client.ask('FT.CREATE i SCHEMA n NUMERIC');
    expect(search('@n:[0 inf]', 'LIMIT 0 0')).toEqual([1500]);
  });

  it('loses a document at the millisecond at which it expires', () => {
    client.pipeline('PEXPIRE p:tea 50', 'HPEXPIRE p:cafe 50 FIELDS 1 tags');
    rig.run(51);
    expect(client.pipeline('FT.SEARCH i @tags:{hot}', 'FT.TAGVALS i tags')).toEqual([[0], []]);
  });

  it('reveals only the keys that the user may read', () => {
    const ann = rig.client();
    ann.pipeline('ACL SETUSER ann on nopass ~p:ca* +@all', 'AUTH ann any');
    const [found, counted, tags, described, dropped] = ann.pipeline(
      'FT.SEARCH i tea NOCONTENT',
      'FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @price AS sum',
      'FT.TAGVALS i tags',
      'FT.INFO i',
      'FT.DROPINDEX i DD',
    );
    expect([found, counted, tags]).toEqual([[1, 'p:cake'], [1, ['sum', '16.5']], ['hot']]);
    expect([objectOf(described).num_docs, dropped]).toEqual([2, expect.stringMatching(/^-NOPERM/)]);
  });
});

describe('an index of JSON', () => {
  const [near, far] = [
    { tags: ['a,b', 'c'], size: { n: [1, 9] }, at: [1, 0] },
    { tags: [], ok: true, at: [3, 4] },
  ];
  const nearest = (query: string, ...options: string[]) =>
    client.ask(['FT.SEARCH', 'i', query, 'PARAMS', '2', 'v', blobOf(2, 0), 'DIALECT', '2', ...options]);
  const create = (algorithm: string, metric: string) =>
    client.pipeline(
      'FLUSHALL',
      'FT.CREATE i ON JSON SCHEMA $.tags[*] AS tags TAG $.size.n AS n NUMERIC $.ok AS ok TAG',
      ['JSON.SET', 'near', '$', JSON.stringify(near)],
      ['JSON.SET', 'far', '$', JSON.stringify(far)],
      `FT.ALTER i SCHEMA ADD $.at AS at VECTOR ${algorithm} 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC ${metric}`,
    );

  it('follows paths into arrays and objects', () => {
    create('FLAT', 'L2');
    expect(['@tags:{a\\,b}', '@n:[5 10]', '@n:[2 8]', '@ok:{true}'].map((query) => keys(query))).toEqual([
      'near',
      'near',
      '',
      'far',
    ]);
    expect(search('@n:[1 1]')).toEqual([1, 'near', ['$', JSON.stringify(near)]]);
    expect(search('@n:[1 1]', 'RETURN 1 $.size')).toEqual([1, 'near', ['$.size', '{"n":[1,9]}']]);
  });

  it.each(
    ['FLAT', 'HNSW'].flatMap((algorithm) => [
      [algorithm, 'COSINE', 0, 0.4] as const,
      [algorithm, 'L2', 1, 17] as const,
      [algorithm, 'IP', -1, -5] as const,
    ]),
  )('%s with %s reports the distances of Redis', (algorithm, metric, ofNear, ofFar) => {
    create(algorithm, metric);
    const found = objectOf(nearest('*=>[KNN 5 @at $v AS d]', 'RETURN', '1', 'd').slice(1));
    expect([found.near[1], found.far[1]].map(Number)).toEqual([
      expect.closeTo(ofNear, 5),
      expect.closeTo(ofFar, 5),
    ]);
    expect(nearest('(@ok:{true})=>[KNN 1 @at $v]', 'NOCONTENT')).toEqual([1, 'far']);
  });

  it('fuses the ranks, or the scores, of a query and of a vector', () => {
    create('HNSW', 'L2');
    const fused = (rest: string) => hybridOf(client, `SEARCH @ok:{true} VSIM @at $v ${rest}`, blobOf(2, 0));
    expect(fused('COMBINE RRF 2 CONSTANT 1')).toEqual([
      { __key: 'far', __score: '0.833333333333' },
      { __key: 'near', __score: '0.5' },
    ]);
    expect(
      fused('RANGE 2 RADIUS 2 YIELD_SCORE_AS own COMBINE LINEAR 4 ALPHA 1 BETA 4 LOAD 2 @n @__score'),
    ).toEqual([{ n: '[1,9]', own: '0.5', __score: '2' }, { __score: '0' }]);
  });

  it('finds the vectors within a distance', () => {
    create('HNSW', 'L2');
    expect(nearest('@at:[VECTOR_RANGE 2 $v]', 'NOCONTENT')).toEqual([1, 'near']);
  });
});

describe('an aggregation', () => {
  beforeEach(fill);

  it('groups, computes, filters and sorts', () =>
    expect(
      aggregate(
        '*',
        'APPLY @price < 10 AS cheap',
        'GROUPBY 1 @cheap REDUCE COUNT 0 AS n REDUCE AVG 1 @price AS mean REDUCE FIRST_VALUE 4 @name BY @price DESC AS top',
        'FILTER @n > 0 && @mean != 1',
        'SORTBY 2 @mean DESC',
      ),
    ).toEqual([
      { cheap: '0', n: '1', mean: '12', top: 'Tea cake' },
      { cheap: '1', n: '2', mean: '3.75', top: 'CAFÉ au lait' },
    ]));

  it.each([
    ['2 + 3 * @price ^ 2 % 10', '9'],
    ['upper(substr(@name, 0, 5))', 'GREEN'],
    ['format("%s!", @name)', 'Green tea!'],
    ['timefmt(day(90000))', '1970-01-02T00:00:00Z'],
    ['!exists(@place) || 0', '1'],
    ['contains("aabaabaaab", "aabaa")', '2'],
  ])('evaluates %s', (expression, value) =>
    expect(aggregate('hills', `APPLY ${expression} AS x`)[0].x).toBe(value),
  );

  it('refuses more powers than it can compute without a pause', () =>
    expect(aggregate('*', `APPLY 1${'^1'.repeat(129)} AS x`)).toMatch(/at most 128 powers/));

  it('continues at a cursor', () => {
    const [first, cursor] = client.ask('FT.AGGREGATE i * SORTBY 2 @price DESC WITHCURSOR COUNT 2');
    expect(first).toEqual([3, ['price', '12'], ['price', '4.5']]);
    expect(client.ask(`FT.CURSOR READ i ${cursor}`)).toEqual([[0, ['price', '3']], 0]);
  });
});

describe('large input', () => {
  const MIB = 1024 * 1024;
  const times = <T>(count: number, make: (at: number) => T) =>
    Array.from({ length: count }, (_none, at) => make(at));
  const aliases = (count: number, ...rest: string[]) =>
    times(count, (at) => ['t', 'AS', `t${at}`, ...rest]).flat();
  beforeEach(() => {
    client.ask('FLUSHALL');
  });

  it.each([
    [['SCHEMA', ...aliases(33, 'TAG')], 'x'.repeat(MIB), /bytes to index/],
    [['SCHEMA', ...aliases(3, 'TEXT')], 'a '.repeat(MIB / 2), /values, words and tags/],
    [['FILTER', `${'@t==@t&&'.repeat(17)}1`, 'SCHEMA', 'n', 'TAG'], 'x'.repeat(MIB), /handles at most/],
  ])('%# skips its document', (definition, text, message) => {
    client.pipeline(['FT.CREATE', 'i', ...definition], ['HSET', 'k', 't', text]);
    expect(info().skipped_keys).toEqual([['k', expect.stringMatching(message)]]);
  });

  it('in a JSON array is read piece by piece', () => {
    const [numbers, objects] = ['1,', '{},'].map((item) => `{"a": [${item.repeat(140_000)}null, 7]}`);
    client.pipeline(
      'FT.CREATE i ON JSON SCHEMA $.a AS a NUMERIC',
      ['JSON.SET', 'k', '$', numbers],
      ['JSON.SET', 'l', '$', objects],
    );
    expect(keys('@a:[7 7]')).toBe('k');
    expect(info().skipped_keys).toEqual([['l', 'field `a`: expected a number, got an object']]);
  });

  it('of one document does not count against the next', () => {
    client.pipeline(...times(9, (at) => ['HSET', `k${at}`, 't', 'x'.repeat(MIB)]));
    client.ask(['FT.CREATE', 'i', 'SCHEMA', ...aliases(30, 'TEXT', 'NOINDEX')]);
    expect(search('*', 'LIMIT 0 0')).toEqual([9]);
    const loads = times(30, () => 'LOAD 1 t');
    expect(aggregate('*', ...loads, 'GROUPBY 0 REDUCE COUNT 0 AS n')).toEqual([{ n: '9' }]);
  });

  it('cannot grow a definition without bound', () => {
    const alter = (at: number) => ['FT.ALTER', 'i', 'SCHEMA', 'ADD', `${at}`.padEnd(60_000, 'x'), 'TAG'];
    expect(client.pipeline('FT.CREATE i SCHEMA t TAG', ...times(9, alter)).slice(-2)).toEqual([
      'OK',
      expect.stringMatching(/a definition has at most/),
    ]);
  });

  it('is searched for a part in linear time', () => {
    client.pipeline('FT.CREATE i SCHEMA t TAG', [
      'HSET',
      'k',
      'a',
      'a'.repeat(2 * MIB),
      'b',
      'a'.repeat(MIB),
    ]);
    expect(aggregate('*', 'LOAD 2 a b', 'APPLY contains(@a, @b) AS n', 'GROUPBY 1 @n')).toEqual([
      { n: `${MIB + 1}` },
    ]);
  });

  it('is refused before a short query multiplies it', () => {
    client.pipeline('FT.CREATE i SCHEMA t TAG', ...times(500, (at) => `HSET k${at} t x${at}`));
    const long = 'x'.repeat(60_000);
    expect(search('$p '.repeat(20), `DIALECT 2 PARAMS 2 p ${long}`)).toMatch(/max query bytes/);
    expect(aggregate('*', 'LIMIT 0 500', `APPLY "${long}" AS a`)).toMatch(/max answer bytes/);
    expect(aggregate('*', `GROUPBY 257${' @t'.repeat(257)}`)).toMatch(/at most 256/);
    expect(aggregate('*', 'LIMIT 0 500 TIMEOUT 20', ...times(100, () => 'FILTER 1'))).toMatch(/Timeout/);
    expect(aggregate('*', 'TIMEOUT 50', `APPLY ${'1.3^1.7+'.repeat(10)}1 AS p`)).toMatch(/Timeout/);
  });
});

it('pages of the nearest documents do not overlap where SORTBY finds equal numbers', () => {
  client.pipeline(
    'FLUSHALL',
    'FT.CREATE i SCHEMA n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2',
    ...Array.from({ length: 40 }, (_none, at) => ['HSET', `k${at}`, 'n', '1', 'v', blobOf(40 - at)]),
  );
  const query = ['FT.SEARCH', 'i', '*=>[KNN 40 @v $v]', 'PARAMS', '2', 'v', blobOf(0), 'DIALECT', '2'];
  const pageAt = (at: number) => client.ask([...query, ...`SORTBY n NOCONTENT LIMIT ${at} 1`.split(' ')])[1];
  expect([0, 1, 2].map(pageAt)).toEqual(['k39', 'k38', 'k37']);
});

it('survives the cursor of a SCAN whose key looks like the cursor of an aggregation', () => {
  const key = encode([['i', '@t:{x|y}', 'WITHCURSOR'].map(utf8), [null]]);
  client.pipeline('FLUSHALL', 'FT.CREATE i SCHEMA t TAG', 'HSET k t x', 'HSET l t y', ['SET', key, '1']);
  client.ask(['SET', Uint8Array.of(...key, 0), '1']);
  const cursors = [1, 2, 3].map((count) => client.ask(`SCAN 0 COUNT ${count} MATCH *none`)[0]);
  expect(cursors.map((cursor) => client.ask(`FT.CURSOR READ i ${cursor}`))).toContainEqual([[0], 0]);
});

it('scores, pages and groups do not depend on how the keys are split', () => {
  const cluster = searcher(3);
  const words = ['red', 'green', 'blue', 'running', 'runs'];
  const documents = Array.from({ length: 60 }, (_none, n) => {
    const text = words.filter((_word, at) => n % (at + 2) === 0).join(' ');
    return [
      'HSET',
      `k${n}`,
      't',
      `${text} ${'filler '.repeat(n)}`,
      'g',
      `${n % 3}`,
      'n',
      `${n}`,
      'v',
      blobOf(n, 1),
    ];
  });
  cluster.client.pipeline(
    'FT.CREATE i SCHEMA t TEXT g TAG n NUMERIC v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2',
    ...documents,
  );
  const answers = () => [
    cluster.search('red | run', 'WITHSCORES NOCONTENT LIMIT 3 9'),
    cluster.search('-blue', 'SORTBY n DESC LIMIT 5 4 RETURN 1 g'),
    cluster.client.ask([
      'FT.SEARCH',
      'i',
      'red=>[KNN 3 @v $v AS d]',
      'PARAMS',
      '2',
      'v',
      blobOf(20.5, 1),
      ...'SORTBY d RETURN 1 d DIALECT 2'.split(' '),
    ]),
    cluster.aggregate(
      '*',
      'GROUPBY 1 @g REDUCE QUANTILE 2 @n 0.5 AS q REDUCE COUNT_DISTINCT 1 @n AS c SORTBY 1 @g',
    ),
    cluster.client.ask('FT.TAGVALS i g'),
    cluster.info().num_docs,
    hybridOf(
      cluster.client,
      'SEARCH blue VSIM @v $v KNN 2 K 5 COMBINE LINEAR 2 WINDOW 4 LOAD 2 @g @__score',
      blobOf(20.5, 1),
    ),
  ];
  const whole = answers();
  expect(whole.map((answer) => answer.length ?? answer)).toEqual([19, 9, 7, 3, 3, 60, 8]);
  cluster.rig.operate('SHARD SPLIT INTO 3');
  expect(answers()).toEqual(whole);
});
