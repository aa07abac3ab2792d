/** The proxy answers as a node does. */
import { expect, it } from 'vitest';
import { encode } from '../../sim/database/world/audit/wire.ts';
import { keyIn } from '../shards/rig.ts';
import { ProxyRig } from './rig.ts';

const COMMANDS = [
  'PING',
  'ECHO hi',
  'NOSUCH x',
  'GET',
  'SET s text',
  'INCR s',
  'LPUSH s x',
  'MSET a 1 b 2 c 3',
  'MGET a b c none',
  'DEL a b',
  'RPUSH list a b c',
  'BLPOP none list 1',
  'BLPOP none 0.05',
  'LRANGE list 0 -1',
  'HSET h f 1 g 2',
  'HGETALL h',
  'MULTI',
  'INCR c',
  'PING',
  'GET s',
  'EXEC',
  'EXEC',
  'MULTI',
  'MULTI',
  'GET',
  'EXEC',
  'MULTI',
  'INCR c',
  'DISCARD',
  'WATCH c',
  'INCR c',
  'MULTI',
  'INCR c',
  'EXEC',
  'WATCH c',
  'UNWATCH',
  ['EVAL', "redis.call('SET', 'x', 1) return redis.call('MGET', 'x', 'c')", '0'],
  ['EVAL', "return redis.call('INCR', 's')", '0'],
  ['EVAL', 'not lua', '0'],
  `EVALSHA ${'0'.repeat(40)} 0`,
  ['SCRIPT', 'LOAD', 'return 1'],
  `SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db ${'0'.repeat(40)}`,
  'SCRIPT FLUSH',
  'EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0',
  'KEYS *',
  'DBSIZE',
  'SCAN 0 COUNT 100',
  'PUBLISH nobody hello',
  'CLIENT SETNAME worker',
  'CLIENT GETNAME',
  'CLIENT SETINFO LIB-NAME test',
  'CONFIG GET maxmemory-policy',
  'ACL WHOAMI',
  'SELECT 2',
  'GET s',
  'SELECT nonsense',
  'ERRORS CODES',
  'RESET',
  'GET s',
  'FLUSHALL',
  'DBSIZE',
];

it.each([1, 4])('gives the replies of a node, one by one and in a pipeline, with %i shards', (shards) => {
  const rig = new ProxyRig(shards);
  const [direct, proxied] = [rig.client(), rig.application()];
  const expected = COMMANDS.map((command) => direct.ask(command));
  expect(COMMANDS.map((command) => proxied.ask(command))).toEqual(expected);
  expect(proxied.pipeline(...COMMANDS)).toEqual(expected);
});

it('takes inline commands, and answers a client that has ended its output', () => {
  const rig = new ProxyRig();
  const { raw } = rig.application();
  const text = '\ufeffset k v\r\n\r\n  get k\nINCR n\n';
  raw.send(text);
  raw.endSending();
  rig.run(500);
  expect(raw.take()).toBe(rig.client().raw.ask(text.replace('INCR n', 'INCR m')));
  expect(raw.isClosed).toBe(true);
});

it('has a subscribed mode like a node', () => {
  const rig = new ProxyRig();
  const text =
    'SUBSCRIBE a b\r\nPSUBSCRIBE c*\r\nPING\r\nGET k\r\nUNSUBSCRIBE\r\nPUNSUBSCRIBE c*\r\nGET k\r\n';
  expect(rig.application().raw.ask(text)).toBe(rig.client().raw.ask(text));
});

it('needs a login where the nodes do, and lends no rights', () => {
  const rig = new ProxyRig();
  rig
    .client()
    .pipeline(
      'ACL SETUSER reader on >pass ~* &news +@read +subscribe',
      'ACL SETUSER default resetpass >secret',
    );
  rig.run(100);
  const client = rig.application();
  expect(client.ask('GET k')).toMatch(/^-NOAUTH/);
  expect(client.ask('AUTH reader pass')).toBe('OK');
  for (const command of ['SET k v', 'CLIENT LIST', 'SCRIPT FLUSH', 'SUBSCRIBE secrets', 'PUBLISH news x'])
    expect(client.ask(command), command).toMatch(/^-NOPERM/);
  expect(client.pipeline('MULTI', 'SET k v', 'EXEC')[2]).toMatch(/^-NOPERM/);
  expect(client.pipeline('AUTH secret', 'SET k v')).toEqual(['OK', 'OK']);
});

it('serves a user who may only publish, and one who may only read', () => {
  const rig = new ProxyRig(2);
  rig
    .client()
    .pipeline(
      'ACL SETUSER speaker on nopass &* +publish',
      'ACL SETUSER reader on nopass ~* +@read +@transaction',
    );
  expect(rig.application().pipeline('AUTH speaker x', 'PUBLISH news x')).toEqual(['OK', 0]);
  const replies = rig
    .application()
    .pipeline('AUTH reader x', 'GET a', 'MULTI', 'GET a', 'GET b', 'EXEC', 'MGET a b');
  expect(replies).toEqual(['OK', null, 'OK', 'QUEUED', 'QUEUED', [null, null], [null, null]]);
});

it("leaves the replicas' digests equal when a lane's first write is a script", () => {
  const rig = new ProxyRig();
  const client = rig.application();
  client.ask(['EVAL', "return redis.call('INCR', 'n')", '0']);
  for (let count = 0; count < 1024; count++) client.ask('INCR n');
  rig.run(200);
  const digests = rig.machines.map(
    ({ node }) => node?.internals.shards.first.stateMachine.digest?.windows[0],
  );
  expect(digests).toEqual(Array(3).fill({ index: 1024, digest: digests[0]?.digest }));
});

it('executes nothing of a transaction whose MULTI is forbidden', () => {
  const rig = new ProxyRig();
  rig.client().ask('ACL SETUSER app on nopass ~* +@read +@write');
  const replies = rig.application().pipeline('AUTH app x', 'MULTI', 'INCR a', 'BLPOP q 1', 'EXEC', 'GET a');
  expect(replies.slice(4)).toEqual([expect.stringMatching(/^-NOPERM/), null]);
});

it.each(['UNSUBSCRIBE news', 'PING'])(
  'checks a subscription against the latest login, after %s',
  (between) => {
    const rig = new ProxyRig();
    rig.client().ask('ACL SETUSER low on nopass &news +@all');
    const { raw } = rig.application();
    expect(raw.ask(`HELLO 3\r\nSUBSCRIBE news\r\n${between}\r\nAUTH low x\r\n`)).toMatch(/\+OK\r\n$/);
    expect(raw.ask('SUBSCRIBE secret\r\n')).toMatch(/^-NOPERM/);
    expect(raw.ask('SUBSCRIBE news\r\n')).toMatch(/^>3.*news\r\n:1\r\n$/s);
  },
);

it('refuses CLIENT inside MULTI, and discards the transaction', () => {
  const rig = new ProxyRig();
  const replies = rig.application().pipeline('MULTI', 'CLIENT SETNAME x', 'INCR n', 'EXEC', 'GET n');
  expect(replies.map((reply) => reply?.split(' ')[0])).toEqual([
    'OK',
    '-ERR',
    'QUEUED',
    '-EXECABORT',
    undefined,
  ]);
});

it.each([1, 2])('holds only some of the long replies to a pipeline, with %i shards', (shards) => {
  const MIB = 1024 * 1024;
  const rig = new ProxyRig(shards);
  const client = rig.application();
  const keys = [keyIn(0, 2), keyIn(1, 2)];
  for (const key of keys) client.ask(`SETRANGE ${key} ${MIB} x`);
  let [received, mostBytes] = [0, 0];
  client.raw.send(`${keys.map((key) => `GET ${key}\r\n`.repeat(60)).join('')}`);
  for (let ms = 0; received < 120 * MIB && ms < 60_000; ms++) {
    rig.run(1);
    const bytes = client.raw.take().length;
    received += bytes;
    mostBytes = Math.max(mostBytes, rig.proxy.memory.bytes, bytes);
  }
  expect(received).toBeGreaterThanOrEqual(120 * MIB);
  expect(mostBytes).toBeLessThan(64 * MIB);
});

it('lists, unblocks and kills its own clients', () => {
  const rig = new ProxyRig();
  const [blocked, operator] = [rig.application(), rig.application()];
  const id = blocked.ask('CLIENT ID');
  blocked.send('BLPOP jobs 0');
  rig.run(200);
  expect(operator.ask('CLIENT LIST')).toMatch(new RegExp(`^id=${id} .*flags=b`));
  expect(operator.ask(`CLIENT UNBLOCK ${id}`)).toBe(1);
  expect(blocked.next()).toBe(null);
  expect(operator.ask(`CLIENT KILL ID ${id}`)).toBe(1);
  rig.run(100);
  expect(blocked.raw.isClosed).toBe(true);
});

it('refuses connections over its limit', () => {
  const rig = new ProxyRig(1, { connectionsMax: 1 });
  expect(rig.application().ask('PING')).toBe('PONG');
  expect(rig.application().next()).toBe('-ERR max number of clients reached');
});

it('answers the commands in flight when it stops, and then holds nothing', () => {
  const rig = new ProxyRig();
  const [writer, blocked, subscriber] = [rig.application(), rig.application(), rig.application()];
  subscriber.ask('SUBSCRIBE news');
  blocked.send('BLPOP jobs 0');
  writer.ask('INCR n');
  writer.send('INCR n');
  rig.run(1.5);
  let isStopped = false;
  rig.proxy.stop(() => {
    isStopped = true;
  });
  expect([writer.next(), blocked.next()]).toEqual([2, null]);
  for (const client of [writer, blocked, subscriber]) client.raw.end();
  rig.run(1500);
  expect(isStopped).toBe(true);
  expect(rig.process.holdings).toMatchObject({ timers: 0, connections: 0 });
});

it.each([
  [['PING'], ['PONG']],
  [
    ['ECHO hi', 'GET'],
    ['hi', expect.stringMatching(/^-ERR wrong number/)],
  ],
  [
    ['SELECT 1', 'PING'],
    ['OK', 'PONG'],
  ],
  [
    ['INCR n', 'PING'],
    [1, 'PONG'],
  ],
])('answers %j while the next command blocks', (before, replies) => {
  const rig = new ProxyRig();
  for (const blocking of ['BLPOP jobs 0', 'XREAD BLOCK 0 STREAMS log $']) {
    const client = rig.application();
    client.ask('DEL n');
    client.raw.send(encode([...before, blocking].map((command) => command.split(' '))));
    expect(before.map(() => client.next())).toEqual(replies);
  }
});
