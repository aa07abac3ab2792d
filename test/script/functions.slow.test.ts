/** FUNCTION and FCALL. */
import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { payloadOfLibraries } from '../../src/kinds/rdb/payload.ts';
import { SYSTEM_BUCKET } from '../../src/kv/requests/request.ts';
import { compareWithRedis, type Parsed, sorted } from '../kinds/beside_redis.ts';
import { ProxyRig } from '../proxy/rig.ts';
import { keyIn, ShardClient, ShardRig } from '../shards/rig.ts';

const COUNTERS = `#!lua name=counters
local function add(keys, args) return redis.call('INCRBY', keys[1], args[1]) end
redis.register_function('add', add)
redis.register_function('swap', function(keys) return redis.call('RENAME', keys[1], keys[2]) end)
redis.register_function{function_name = 'peek', description = 'reads', flags = {'no-writes'}, callback = function(keys, args)
  return {#args, redis.call(args[1] or 'GET', keys[1])}
end}`;
const version = (number: number) => [
  'FUNCTION',
  'LOAD',
  'REPLACE',
  `#!lua name=v\nredis.register_function('version', function() return ${number} end)`,
];

it('a library is stored once: each node calls its latest version, also after a restart and FLUSHALL', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  const clients = [1, 2, 3].map((id) => rig.client(id));
  for (let number = 0; number < 6; number++) {
    expect(clients[number % 3].ask(version(number))).toBe('v');
    expect(clients[(number + 1) % 3].pipeline('FCALL version 0', 'FCALL version 0')).toEqual([
      number,
      number,
    ]);
  }
  clients[0].ask('FLUSHALL');
  for (const { id } of rig.machines) rig.crash(id);
  for (const { id } of rig.machines) rig.boot(id);
  rig.run(3000);
  expect(rig.client(2).pipeline('MULTI', 'FCALL version 0', 'EXEC')[2]).toEqual([5]);
});

it('a stored library that does not compile fails its own calls, and can be listed and deleted', () => {
  const rig = new ShardRig(1);
  const code = "#!lua name=halves\nredis.register_function('half', function() return 7 // 2 end)";
  const stored = { name: 'halves', code, functions: [{ name: 'half', description: null, flags: [] }] };
  const value = utf8(JSON.stringify([stored]));
  const { router } = rig.machines[0].node?.groups.get(1) ?? expect.unreachable();
  router.route([{ type: 'set', bucket: SYSTEM_BUCKET, key: utf8('functions'), value }], () => {});
  rig.run(100);
  rig.crash(1);
  rig.boot(1);
  rig.run(3000);
  const client = rig.client();
  expect(client.ask('FCALL half 0')).toMatch(
    /user_function:2: unexpected symbol near '\/'.* 'halves' is not valid Lua 5.1/,
  );
  expect(client.pipeline(version(1), 'FCALL version 0')).toEqual(['v', 1]);
  expect(client.ask('FUNCTION LIST WITHCODE')).toContainEqual(expect.arrayContaining([code]));
  expect(client.ask('FUNCTION DELETE halves')).toBe('OK');
});

it('a function works across shards and through the proxy, and takes effect once while nodes restart', () => {
  const rig = new ProxyRig(2);
  const [client, from, to] = [rig.application(), keyIn(0, 2), keyIn(1, 2)];
  expect(client.ask(['FUNCTION', 'LOAD', COUNTERS])).toBe('counters');
  rig.restartAll((id) => expect(client.ask(`FCALL add 1 ${from} 1`)).toBe(id));
  expect(client.pipeline(`FCALL swap 2 ${from} ${to}`, `FCALL_RO peek 1 ${to}`)).toEqual(['OK', [0, '3']]);
  rig.client().ask('FUNCTION DELETE counters');
  expect(client.ask(`FCALL add 1 ${from} 1`)).toBe('-ERR Function not found');
});

it('a function is found in any letter case, and an exact match wins', () => {
  const client = new ShardRig(1).client();
  const functions = ['getName', 'twin', 'TWIN'].map(
    (name) => `redis.register_function('${name}', function() return '${name}' end)`,
  );
  client.ask(['FUNCTION', 'LOAD', `#!lua name=cases\n${functions.join('\n')}`]);
  expect(client.pipeline('FCALL GETNAME 0', 'FCALL twin 0', 'FCALL TWIN 0')).toEqual([
    'getName',
    'twin',
    'TWIN',
  ]);
});

it('a node without a leader does not queue a call of the version that it knows', () => {
  const rig = new ShardRig(3);
  const client = rig.client(1);
  client.ask(version(1));
  rig.client(2).ask(version(2));
  for (const id of [2, 3]) rig.crash(id);
  expect(client.pipeline('MULTI', 'FCALL version 0')).toEqual(['OK', expect.stringContaining('no leader')]);
  for (const id of [2, 3]) rig.boot(id);
  rig.run(3000);
  expect(client.pipeline('EXEC', 'FCALL version 0')).toEqual([expect.stringContaining('EXECABORT'), 2]);
});

it('EXEC calls the version of its own moment, and writes nothing if that is gone or unknown', () => {
  const rig = new ShardRig(3);
  const [client, other] = [rig.client(1), rig.client(2)];
  const execAfter = (change: () => unknown): unknown => {
    other.pipeline(version(1), ['FUNCTION', 'LOAD', 'REPLACE', COUNTERS]);
    client.pipeline('WATCH w', 'MULTI', 'INCR n', 'FCALL VERSION 0', 'FCALL add 1 sum 5', 'FCALL version 0');
    change();
    return client.ask('EXEC');
  };
  expect(execAfter(() => other.ask(version(2)))).toEqual([1, 2, 5, 2]);
  expect(execAfter(() => other.pipeline(version(2), 'SET w 1'))).toBe(null);
  expect(execAfter(() => other.ask('FUNCTION DELETE v'))).toBe('-ERR Function not found');
  expect(execAfter(() => [2, 3].map((id) => rig.crash(id)))).toContain('no leader');
  for (const id of [2, 3]) rig.boot(id);
  rig.run(3000);
  expect(client.ask('GET n')).toBe('1');
});

it('a function has the rights of its caller', () => {
  const rig = new ShardRig(1);
  const client = rig.client();
  client.pipeline(
    ['FUNCTION', 'LOAD', COUNTERS],
    'ACL SETUSER u on nopass +@all -function|load ~own*',
    'AUTH u x',
  );
  const denied = expect.stringContaining('NOPERM');
  expect(client.pipeline('FCALL add 1 own 1', 'FCALL add 1 other 1', version(1))).toEqual([
    1,
    denied,
    denied,
  ]);
});

it.each([
  ['while true do end', 'max script steps'],
  ["_G.redis.call('SET', 'k', 'v')", 'cannot execute commands'],
  ['\n\nlocal x = nil + 1', 'user_function:4:'],
  ['local x = 7 // 2', "ERR Error compiling function: user_function:2: unexpected symbol near '/'"],
  ["redis.register_function{function_name = 'f', callback = type, flags = 1}", 'unknown flag'],
])('the library %j is refused', (code, error) => {
  const client = new ShardRig(1).client();
  expect(client.pipeline(['FUNCTION', 'LOAD', `#!lua name=bad\n${code}`], 'FUNCTION LIST', 'GET k')).toEqual([
    expect.stringContaining(error),
    [],
    null,
  ]);
});

it('FUNCTION RESTORE stores many libraries at once, and at the cluster port takes the same ones again', () => {
  const rig = new ShardRig(1, { clusterPort: 10_000 });
  const codes = Array.from(
    { length: 40 },
    (_none, at) => `#!lua name=l${at}\nredis.register_function('f${at}', function() return ${at} end)`,
  );
  const restore = ['FUNCTION', 'RESTORE', payloadOfLibraries(codes.map((code) => Buffer.from(code)))];
  expect(rig.client().pipeline(restore, restore, 'FCALL f39 0')).toEqual([
    'OK',
    '-ERR Library l0 already exists',
    39,
  ]);
  expect(new ShardClient(rig, 1, 10_000).ask(restore)).toBe('OK');
  const tooMany = payloadOfLibraries(Array(10_001).fill(Buffer.alloc(0)));
  expect(rig.client().ask(['FUNCTION', 'RESTORE', tooMany])).toContain('(max library bytes)');
});

const LIBRARIES = [
  COUNTERS,
  COUNTERS.replace('counters', 'twin'),
  version(1)[3].replace('\n', '\r\n'),
  '#!lua name=empty\n',
  '#!js name=a\n',
  '#!lua\n',
  '#!lua name=a-b\n',
  'return 1',
  "#!lua name=calls\nredis.call('PING')",
  "#!lua name=names\nredis.register_function('a b', function() end)",
  "#!lua name=flags\nredis.register_function{function_name = 'f', callback = function() end, flags = {'x'}}",
];

compareWithRedis('functions', {
  commands: 250,
  draw: (random) =>
    random.pick([
      [
        'FUNCTION',
        'LOAD',
        ...random.pick([[], ['replace']]),
        random.pick(random.pick([LIBRARIES, LIBRARIES.slice(0, 3)])),
      ],
      [
        'FUNCTION',
        ...random.pick([
          ['DELETE', random.pick(['counters', 'twin', 'v'])],
          ['STATS'],
          ['LIST', 'LIBRARYNAME', 'c*'],
          ['LIST', 'LIBRARYNAME', 'v', 'WITHCODE'],
        ]),
      ],
      [
        random.pick(['FCALL', 'FCALL_RO']),
        random.pick(['add', 'peek', 'version']),
        '1',
        'k',
        ...random.pick([[], ['2'], ['INCR']]),
      ],
    ]),
  before: [['FUNCTION', 'FLUSH']],
  // Errors from Lua have other texts, and Redis lists functions in the order of a hash table.
  normalize: function normalize(words, reply): Parsed {
    if (typeof reply === 'string')
      return /^-.*(script|unknown command|not an integer|lua redis|function \w+ already)/i.test(reply) ||
        (reply[0] === '-' && /name=(calls|names|flags)/.test(`${words}`))
        ? '-'
        : reply;
    const items = reply.map((item) => normalize(words, item));
    return words[1] === 'LIST' && Array.isArray(items[1]) ? sorted(items) : items;
  },
});
