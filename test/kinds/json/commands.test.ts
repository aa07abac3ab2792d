/** The `JSON.*` commands on a simulated node. No Redis here has the module, so the answers are those of its manual. */
import { beforeEach, describe, expect, it } from 'vitest';
import { keyIn, type ShardClient, ShardRig } from '../../shards/rig.ts';

const SHOP = {
  name: 'corner shop',
  open: true,
  items: [
    { name: 'tea', price: 3, tags: ['hot', 'loose'] },
    { name: 'café', price: 4.5, tags: [] },
    { name: 'cake', price: 12, 'a.b': null },
  ],
  limit: 4,
};
const rig = new ShardRig(1);
const client: ShardClient = rig.client();
const get = (path: string, key = 'shop') => JSON.parse(client.ask(['JSON.GET', key, path]));

beforeEach(() => {
  expect(client.pipeline('FLUSHALL', ['JSON.SET', 'shop', '$', JSON.stringify(SHOP, null, 2)])).toEqual([
    'OK',
    'OK',
  ]);
});

describe('a path', () => {
  it.each([
    ['$', [SHOP]],
    ['.', SHOP],
    ['name', 'corner shop'],
    ['.items[1].price', 4.5],
    ['$.missing', []],
    ['$.items[-1]["a.b"]', [null]],
    ["$['name','limit']", ['corner shop', 4]],
    ['$.items[*].price', [3, 4.5, 12]],
    ['$.items[0,2].name', ['tea', 'cake']],
    ['$.items[1:].name', ['café', 'cake']],
    ['$.items[::2].name', ['tea', 'cake']],
    ['$..name', ['corner shop', 'tea', 'café', 'cake']],
    ['$..tags[0]', ['hot']],
    ['$.items[?(@.price < 10)].name', ['tea', 'café']],
    ['$.items[?@.price > $.limit && @.tags].name', ['café']],
    ['$.items[?(@.name == "tea" || !@.tags)].price', [3, 12]],
    ["$.items[?(@.name =~ '(?i)^CA')].price", [4.5, 12]],
    ['$.items[?(@.price == 3.0)].name', ['tea']],
  ])('%s selects its parts', (path, parts) => expect(get(path)).toEqual(parts));

  it.each(['$.', '$[', '$[1', '$.a b', '$[?(@.a ==)]', "$[?(@ =~ '(')]"])('%s is refused', (path) =>
    expect(client.ask(['JSON.GET', 'shop', path])).toMatch(/^-ERR .*(path|pattern)/i),
  );

  it('takes a pattern from the document', () => {
    const rules = [
      ['tea', '(?i)^T'],
      ['cake', '^t'],
      ['a(', '('],
      ['1', 1],
      ['coffee', 'f+'],
    ];
    client.ask(['JSON.SET', 'k', '$', JSON.stringify(rules)]);
    expect(get('$[?(@[0] =~ @[1])][0]', 'k')).toEqual(['tea', 'coffee']);
    expect(get('$[?(@[0] =~ $[1][1])][0]', 'k')).toEqual(['tea']);
  });

  it.each([
    '(a?b?c?){1000}',
    'a{1000}'.repeat(5),
    '([)]abcd){1,999}',
    '((ab){50}c){20}'.repeat(2),
    `(?i)${'[A-\uff00]'.repeat(5)}`,
  ])('with the pattern %s is refused before it is compiled', (pattern) => {
    client.ask(['JSON.SET', 'k', '$', JSON.stringify([pattern])]);
    for (const path of [`$[?(@ =~ "${pattern}")]`, '$[?(@ =~ @)]'])
      expect(client.ask(['JSON.GET', 'k', path])).toMatch(/^-ERR .*expands? to at most 4096/);
  });

  it('with a pattern of ordinary repetitions is not', () =>
    expect(get('$.items[?(@.name =~ "^[a-z]{1,255}(@[a-z]{1,63}(-[0-9]{4}){0,8})?e$")].price')).toEqual([
      12,
    ]));

  it('with a pattern that would backtrack takes linear time', () => {
    client.ask(['JSON.SET', 'long', '$', `["${'a'.repeat(5000)}!"]`]);
    expect(get("$[?(@ =~ '^(a+)+$')]", 'long')).toEqual([]);
  });
});

describe('a command', () => {
  it.each([
    ['JSON.GET shop $.limit $.open', '{"$.limit":[4],"$.open":[true]}'],
    ['JSON.GET shop limit open', '{"limit":4,"open":true}'],
    ['JSON.GET shop INDENT > NEWLINE / SPACE _ .items[0].tags', '[/>"hot",/>"loose"/]'],
    ['JSON.GET shop .missing', '-ERR Path does not exist'],
    ['JSON.GET missing', null],
    ['JSON.MGET shop missing $.limit', ['[4]', null]],
    ['JSON.TYPE shop $.items[*].price', ['integer', 'number', 'integer']],
    ['JSON.TYPE shop', 'object'],
    ['JSON.STRLEN shop $..name', [11, 3, 5, 4]],
    ['JSON.ARRLEN shop $.*', [null, null, 3, null]],
    ['JSON.ARRLEN shop .name', '-ERR Path does not exist or not an array'],
    ['JSON.OBJKEYS shop', ['name', 'open', 'items', 'limit']],
    ['JSON.OBJLEN shop $.items[*]', [3, 3, 3]],
    ['JSON.ARRINDEX shop $..tags "loose"', [1, -1]],
    ['JSON.ARRINDEX shop .items[0].tags "hot" 1', -1],
    ['JSON.RESP shop .items[0].tags', ['[', 'hot', 'loose']],
    ['JSON.DEBUG MEMORY shop .name', 13],
    ['JSON.SET shop $.limit 1 NX', null],
    ['JSON.SET shop $.other 1 XX', null],
    ['JSON.SET shop $.no.parent 1', null],
    ['JSON.SET shop $.limit {', '-ERR invalid JSON value'],
    ['JSON.SET new $.a 1', '-ERR new objects must be created at the root'],
    ['JSON.MSET shop $.limit 1 new $.a 1', '-ERR new objects must be created at the root'],
    ['JSON.ARRINSERT shop $..tags 1 0', '-ERR index out of bounds'],
    ['JSON.NUMMULTBY shop $..price 1e308', '-ERR result is not a number'],
    ['JSON.DEL shop $.missing', 0],
  ])('%s changes nothing', (command, answer) => {
    expect(client.ask(command)).toEqual(answer);
    expect(get('.')).toEqual(SHOP);
  });

  it.each([
    ['JSON.SET shop $..price 0', 'OK', '$..price', [0, 0, 0]],
    ['JSON.SET shop .items[0].new {"a":1}', 'OK', '$..new', [{ a: 1 }]],
    [
      'JSON.MERGE shop $.items[0] {"tags":null,"size":{"g":5,"x":null}}',
      'OK',
      '.items[0]',
      { name: 'tea', price: 3, size: { g: 5 } },
    ],
    ['JSON.NUMINCRBY shop $..price 1.5', '[4.5,6.0,13.5]', '$..price', [4.5, 6, 13.5]],
    ['JSON.NUMMULTBY shop .limit 2', '8', '.limit', 8],
    ['JSON.TOGGLE shop $.*', [null, 0, null, null], '.open', false],
    ['JSON.TOGGLE shop open', 'false', '.open', false],
    ['JSON.STRAPPEND shop $.items[1].name "é"', [7], '.items[1].name', 'caféé'],
    [
      'JSON.ARRAPPEND shop $..tags 1 2',
      [4, 2],
      '$..tags',
      [
        ['hot', 'loose', 1, 2],
        [1, 2],
      ],
    ],
    ['JSON.ARRINSERT shop .items[0].tags -1 0', 3, '.items[0].tags', ['hot', 0, 'loose']],
    ['JSON.ARRPOP shop $..tags 0', ['"hot"', null], '$..tags', [['loose'], []]],
    ['JSON.ARRTRIM shop .items 1 1', 1, '$.items..name', ['café']],
    ['JSON.CLEAR shop $.*', 2, '.', { ...SHOP, items: [], limit: 0 }],
    ['JSON.DEL shop $.items[0,2]', 2, '$.items..name', ['café']],
    ['JSON.FORGET shop', 1, '$', null],
  ])('%s changes the selected parts', (command, answer, path, parts) => {
    expect(client.ask(command)).toEqual(answer);
    expect(get(path)).toEqual(parts);
  });

  it('keeps the digits of numbers, the order of members and the expiry', () => {
    const text = '{"2":9007199254740993,"1":1.5,"n":9007199254740993}';
    client.pipeline(['JSON.SET', 'k', '$', text], 'EXPIRE k 1000', 'JSON.NUMINCRBY k $.n 2');
    expect(client.pipeline('JSON.GET k', 'TTL k')).toEqual([text.replace(/3}/, '5}'), 1000]);
  });

  it('JSON.ARRINDEX tells an integer from a number with a fraction, as RedisJSON does', () => {
    client.ask('JSON.SET k $ [3.0,3,[3],[3.00]]');
    expect(['3', '3.0', '[3.0]'].map((json) => client.ask(`JSON.ARRINDEX k . ${json}`))).toEqual([1, 0, 3]);
  });

  it('shares its values with SET, GET and JGET, and refuses any other value', () => {
    expect(client.pipeline('JGET shop items[0].name', 'JINCR shop limit 1', 'JSON.GET shop limit')).toEqual([
      'tea',
      '5',
      '5',
    ]);
    expect(client.pipeline('SET k [1]', 'JSON.ARRAPPEND k . 2', 'GET k')).toEqual(['OK', 2, '[1,2]']);
    client.pipeline('SET text word', 'SADD set 1');
    for (const key of ['text', 'set']) expect(client.ask(`JSON.GET ${key}`)).toMatch(/^-WRONGTYPE/);
  });

  it('answers types and numbers as lists in RESP3', () => {
    const other = rig.client();
    other.ask('HELLO 3');
    expect(other.pipeline('JSON.TYPE shop $.limit', 'JSON.NUMINCRBY shop $.limit 1')).toEqual([
      [['integer']],
      [5],
    ]);
  });

  it('refuses a value that is nested too deep, also by an edit', () => {
    const nested = (depth: number) => '['.repeat(depth) + ']'.repeat(depth);
    expect(client.ask(['JSON.SET', 'k', '$', nested(512)])).toBe('OK');
    expect(client.ask(['JSON.SET', 'k', '$', nested(513)])).toContain('max JSON depth');
    expect(client.ask(['JSON.ARRAPPEND', 'k', '$', nested(512)])).toContain('max JSON depth');
  });
});

it('JSON.MSET writes the keys of several shards, or none', () => {
  const split = new ShardRig(1);
  split.operate('SHARD SPLIT INTO 2');
  const [own, a, b] = [split.client(), keyIn(0, 2), keyIn(1, 2)];
  expect(own.ask(`JSON.MSET ${a} $ 1 ${b} $.x 2`)).toMatch(/^-ERR/);
  expect(own.ask(`JSON.MGET ${a} ${b} $`)).toEqual([null, null]);
  expect(own.pipeline(`JSON.MSET ${a} $ 1 ${b} $ 2`, `JSON.MGET ${a} ${b} $`)).toEqual([
    'OK',
    ['[1]', '[2]'],
  ]);
});
