/** A `JSON.*` write marks its string as a document. TYPE and SCAN see the mark, and string commands do not. */
import { expect, it } from 'vitest';
import { keyIn, type ShardClient, ShardRig } from '../../shards/rig.ts';

const KEYS = [
  'JSON.SET doc $ {"a":1}',
  'JSON.SET scalar $ 1',
  'SET old {"a":1}',
  'SET text {a}',
  'SET n 1',
  'SADD set 1',
];
const rig = new ShardRig(1);
rig.operate('SHARD SPLIT INTO 2');
const client = rig.client();
const [a, b] = [keyIn(0, 2), keyIn(1, 2)];
const scan = (one: ShardClient, type: string) => one.ask(`SCAN 0 COUNT 100 TYPE ${type}`)[1].sort();

it('a key has one type', () => {
  client.pipeline('FLUSHALL', ...KEYS);
  expect(scan(client, 'rejson-rl')).toEqual(['doc', 'scalar']);
  expect(scan(client, 'string')).toEqual(['n', 'old', 'text']);
  const script = "return {redis.call('TYPE', KEYS[1]), redis.call('TYPE', KEYS[2])}";
  client.ask(`JSON.SET ${a} $ 1`);
  for (const other of [`{${a}}2`, b])
    expect(client.ask(['EVAL', script, '2', a, other])).toEqual(['ReJSON-RL', 'none']);
});

it.each<[string | string[], string, string]>([
  [`EXPIRE ${a} 100`, a, 'ReJSON-RL'],
  [`GETEX ${a} EX 100`, a, 'ReJSON-RL'],
  [`JSET ${a} [0] 2`, a, 'ReJSON-RL'],
  [`RENAME ${a} {${a}}2`, `{${a}}2`, 'ReJSON-RL'],
  [`COPY ${a} {${a}}2`, `{${a}}2`, 'ReJSON-RL'],
  [`RENAME ${a} ${b}`, b, 'ReJSON-RL'],
  [`COPY ${a} ${b}`, b, 'ReJSON-RL'],
  [`JSON.MSET ${a} $ 1 ${b} $ 2`, b, 'ReJSON-RL'],
  [
    ['EVAL', "for _, key in ipairs(KEYS) do redis.call('JSON.SET', key, '$', '1') end", '2', a, b],
    b,
    'ReJSON-RL',
  ],
  [`SET ${a} [1]`, a, 'string'],
  [`APPEND ${a} x`, a, 'string'],
  [`SETRANGE ${a} 0 x`, a, 'string'],
  [`SETBIT ${a} 0 1`, a, 'string'],
])('after %s, %s is a %s', (command, key, type) => {
  client.pipeline('FLUSHALL', `JSON.SET ${a} $ [1]`, command);
  expect(client.ask(`TYPE ${key}`)).toBe(type);
});

it('a long document keeps its text and its mark in a table, and in another database', () => {
  const json = `["${'x'.repeat(300_000)}"]`;
  const own = rig.client();
  own.pipeline(
    `JSON.SET long $ ${json}`,
    'FLUSH',
    'EXPIRE long 100',
    'PERSIST long',
    'MOVE long 1',
    'SELECT 1',
  );
  expect(own.pipeline('TYPE long', 'STRLEN long', 'MGET long')).toEqual(['ReJSON-RL', json.length, [json]]);
});
