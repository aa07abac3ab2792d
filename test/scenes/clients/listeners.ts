/** Exactly what several subscribers and caches hear, and when they are closed (docs/types/pubsub.md and notifications.md, docs/proxy.md). */

import { CLIENT_LINK } from '../../../sim/database/explore/run/state.ts';
import { ANY_ERROR, DENIED } from '../../../sim/database/model/execute.ts';
import { inAnyOrder, Refusal, type Reply } from '../../../sim/database/model/reply.ts';
import { PROXY_HOST } from '../../../sim/database/world/audit/sim_proxy.ts';
import { routesBetween } from '../../../sim/database/world/faults/faults.ts';
import { DriverLine, PING, subscription } from '../rigs/driver_line.ts';
import type { Place, Scene } from '../rigs/scene.ts';
import { numbered } from '../rigs/tables.ts';
import { BUCKET, PROMPT_MS, RespLine, SILENCE_MS, USER, type Visit, visit } from '../rigs/visit.ts';

const EVENTS = `__keyspace@${BUCKET}__:`;
/** The proxy replaces a subscriber's node in about half a second. */
const REPLACE_MS = 800;
/** A node that is cut off has closed its subscribers and caches by then. */
const CUT_OFF_MS = 5200;

export const SCENES = [
  ...atNodeAndProxy('caches that share keys and prefixes hear of their own', invalidate),
  ...atNodeAndProxy("a client's own write has invalidated its key before its next answer", invalidateAtOnce),
  ...atNodeAndProxy('what a connection may do and hear follows its login', changeLogin),
  ...atNodeAndProxy('subscribers hear each message once and in order', publish, {
    nodes: 2,
    tiny: ['messages'],
  }),
  visit('a subscriber that leaves 32 MiB unread is closed', overflow),
  visit('the cluster ports of shards together send each keyspace event once', notify, {
    nodes: 2,
    splits: [8000],
    events: 'KEA',
    tiny: ['turn-events', 'followed'],
  }),
  visit('each port and the proxy send all keyspace events', notify, {
    nodes: 2,
    events: 'KEA',
    throughProxy: true,
  }),
  visit('the clients of a proxy that loses its nodes one by one miss nothing', resetLinks, {
    nodes: 3,
    tiny: ['proxy-subscribed'],
    throughProxy: true,
  }),
  visit('a node that is cut off from all others closes its listeners', (v) => cutOff(v, 'all'), {
    nodes: 3,
    client: 'a@2',
  }),
  visit('a node that is cut off from a publisher closes its subscribers', (v) => cutOff(v, 'publisher'), {
    nodes: 3,
  }),
];

function atNodeAndProxy(title: string, check: (v: Visit) => void, place: Place = {}): Scene[] {
  return [
    visit(title, check, place),
    visit(`${title}, through the proxy`, check, { ...place, throughProxy: true }),
  ];
}

function publish(v: Visit): void {
  const [one, other, publisher] = [
    new RespLine(v),
    new RespLine(v),
    new RespLine(v, { ...v.entrance, node: v.line.entrance.node }),
  ];
  const payloads = ['', '_'.repeat(16_384), '\r\n\xff', 'same', 'same', ...numbered('m', 6)];
  one.run('SUBSCRIBE v:\xfe v:\xff', 'PSUBSCRIBE v:\xfe', 'SSUBSCRIBE v:\xfe');
  other.run('SUBSCRIBE v:\xfe v:\xfe', 'UNSUBSCRIBE v:\xff');
  publisher.expectAll([
    ...payloads.map((payload) => [['PUBLISH', 'v:\xfe', payload], 3] as const),
    ['SPUBLISH v:\xfe s', 1],
    ['PUBSUB NUMSUB v:\xff v:none v:\xfe', ['v:\xff', 1, 'v:none', 0, 'v:\xfe', 2]],
    ['PUBSUB CHANNELS v:*', inAnyOrder([['v:\xfe'], ['v:\xff']])],
  ]);
  one.expectPushes([
    ...payloads.flatMap((payload) => [
      ['message', 'v:\xfe', payload],
      ['pmessage', 'v:\xfe', 'v:\xfe', payload],
    ]),
    ['smessage', 'v:\xfe', 's'],
  ]);
  other.expectPushes(payloads.map((payload) => ['message', 'v:\xfe', payload]));
  one.expectAll([
    ["EVAL return(redis.call('spublish','v:none','')) 0", 0],
    ['UNSUBSCRIBE v:\xfe', ['unsubscribe', 'v:\xfe', 2]],
    ['SUNSUBSCRIBE', ['sunsubscribe', 'v:\xfe', 0]],
  ]);
  other.run('RESET');
  v.state.world.advance(SILENCE_MS);
  v.compare(
    publisher.run('MULTI', 'PUBLISH v:\xfe a', 'INCR n', 'SPUBLISH v:\xfe b', 'PUBLISH v:\xff c', 'EXEC')[5],
    [1, 1, 0, 1],
  );
  one.expectPushes([
    ['pmessage', 'v:\xfe', 'v:\xfe', 'a'],
    ['message', 'v:\xff', 'c'],
  ]);
}

/** With shards, all cluster ports together send each event once. Any other port sends all, from each subscription on. */
function notify(v: Visit): void {
  const { world, setup } = v.state;
  const ports = world.inService().map(({ id }) => new RespLine(v, { way: 'cluster', node: id }));
  const audiences = [[new RespLine(v)], ...(setup.splits?.length ? [ports] : ports.map((one) => [one]))];
  const keys = [...'abcdefg'];
  for (const pattern of [`${EVENTS}*`, `_?${EVENTS.slice(2)}*`]) {
    v.run('SET earlier v');
    world.advance(2 * SILENCE_MS);
    for (const client of audiences.flat())
      client.run(`PSUBSCRIBE ${pattern}`, `SUBSCRIBE ${EVENTS}x v:a`, 'UNSUBSCRIBE');
    v.run(['MSET', ...keys.flatMap((key) => [key, 'v'])], 'APPEND a v', 'APPEND b v');
    const events = [
      ...keys.map((key) => [EVENTS + key, 'set']),
      [`${EVENTS}a`, 'append'],
      [`${EVENTS}b`, 'append'],
    ];
    for (const client of ports) client.run(`SUBSCRIBE ${EVENTS}y`);
    for (const audience of audiences) {
      const heard = (): Reply[] => audience.flatMap(({ pushes }) => pushes.flatMap((push) => push.slice(2)));
      v.state.runUntil(PROMPT_MS, () => heard().length >= 2 * events.length);
      world.advance(SILENCE_MS);
      v.compare(heard(), inAnyOrder(events));
      for (const client of audience) {
        client.run('PUNSUBSCRIBE', 'UNSUBSCRIBE');
        client.pushes.length = 0;
      }
    }
  }
}

/** A flush of the whole cache may stand for any of the keys, but no other key may be named. */
function expectInvalidated(
  v: Visit,
  { pushes }: RespLine,
  keys: readonly string[],
  limitMs = PROMPT_MS,
): void {
  const named = (): Reply[] => pushes.flatMap(([, names]) => names);
  v.waitFor(
    `the invalidation of ${keys}`,
    () => named().includes(null) || keys.every((key) => named().includes(key)),
    limitMs,
  );
  v.compare(
    named().filter((key) => `${key}`.startsWith('v:') && !keys.includes(`${key}`)),
    [],
  );
  pushes.length = 0;
}

/** Caches that share keys and prefixes hear of their own, also after others have left. */
function invalidate(v: Visit): void {
  const table = [
    ['ON; MGET v:a v:b', 'v:a v:b'],
    ['ON; GET v:a; CLIENT TRACKING ON NOLOOP', 'v:a'],
    ['ON; GET v:a; CLIENT TRACKING OFF; CLIENT TRACKING ON; GET v:b', 'v:b'],
    ['ON; TXN IF EXISTS none THEN 2 GET none ELSE 2 GET v:b; HSCAN v:c 0', 'v:b v:c'],
    ["ON; EVAL return(redis.call('get','v:a')) 0; EVAL_RO return 1 v:b", 'v:a v:b'],
    ['ON OPTIN; GET v:a; CLIENT CACHING YES; MULTI; GET v:b; GET v:ab; EXEC; GET v:c', 'v:b v:ab'],
    ['ON OPTOUT; CLIENT CACHING NO; GET v:a; GET v:b; CLIENT CACHING NO; PING; GET v:c', 'v:b v:c'],
    ['ON BCAST PREFIX v:a', 'v:a v:ab'],
    ['ON BCAST PREFIX v:ab; CLIENT TRACKING ON BCAST PREFIX v:c', 'v:ab v:c'],
    ['ON BCAST PREFIX v:a PREFIX v:b; CLIENT TRACKING OFF; CLIENT TRACKING ON BCAST PREFIX v:c', 'v:c'],
  ];
  const clients = table.map(([commands]) => {
    const client = new RespLine(v);
    client.run(...`CLIENT TRACKING ${commands}`.split('; '));
    return client;
  });
  const mistakes = [
    'MAYBE',
    'ON WHAT',
    'ON PREFIX a',
    'ON BCAST PREFIX',
    'ON BCAST OPTIN',
    'ON BCAST OPTOUT',
    'ON OPTIN OPTOUT',
    'ON REDIRECT',
    'ON REDIRECT x',
    'ON REDIRECT 999999',
  ];
  new RespLine(v).expectAll([
    ...mistakes.map((words) => [`CLIENT TRACKING ${words}`, ANY_ERROR] as const),
    ['CLIENT GETREDIR', -1],
    [`client tracking on bcast ${numbered('prefix p', 256).join('. ')}`, 'OK'],
    ['CLIENT TRACKING ON BCAST PREFIX q', new Refusal('max tracked prefixes')],
  ]);
  v.run('MSET v:a 1 v:ab 1 v:b 1 v:c 1');
  v.state.world.advance(SILENCE_MS);
  for (const [at, [, keys]] of table.entries()) expectInvalidated(v, clients[at], keys.split(' '));
}

/** A client's own write or stale read has invalidated the key when its next command is answered. */
function invalidateAtOnce(v: Visit): void {
  const writes = [
    'SET v:a 1',
    'MULTI; INCR v:a; EXEC',
    'MSET other 1 v:a 1',
    "EVAL redis.call('incr',KEYS[1]) 1 v:a",
    'READ STALE GET v:a',
    'CONSISTENCY STALE; GET v:a; CONSISTENCY LINEARIZABLE',
    `DROP BUCKET ${BUCKET}`,
  ];
  for (const mode of ['ON', 'ON BCAST PREFIX v:a']) {
    const client = new RespLine(v);
    client.run(`CLIENT TRACKING ${mode}`);
    for (const commands of writes) {
      client.run('GET v:a');
      client.run(...commands.split('; '));
      client.run();
      expectInvalidated(v, client, ['v:a'], 0);
      v.state.world.advance(SILENCE_MS / 2);
      client.pushes.length = 0;
    }
  }
}

/** What a connection may do and hear follows its login. */
function changeLogin(v: Visit): void {
  v.setUser('resetkeys ~v:a resetchannels &v:a -client|list -client|kill -client|unblock -script -watch');
  const [client, cache] = [new RespLine(v), new RespLine(v)];
  const denied = [
    'SUBSCRIBE v:b',
    'PSUBSCRIBE v:*',
    'SSUBSCRIBE v:b',
    'CLIENT LIST',
    'CLIENT KILL ID 999999',
    'CLIENT UNBLOCK 999999',
    'SCRIPT FLUSH',
    'SCRIPT EXISTS a',
    'GET v:b',
    'WATCH v:a',
  ];
  client.expectAll([
    ['SUBSCRIBE v:a', ['subscribe', 'v:a', 1]],
    [`AUTH ${USER} any`, 'OK'],
    ['HELLO 2 AUTH nobody wrong SETNAME changed', new Refusal('WRONGPASS')],
    ['CLIENT GETNAME', null],
    ...denied.map((text) => [text, DENIED] as const),
    ['MULTI', 'OK'],
    ['SET v:a unwatched', 'QUEUED'],
    ['EXEC', new Refusal('EXECABORT')],
    ['PUBLISH v:a m', 1],
  ]);
  client.expectPushes([['message', 'v:a', 'm']]);
  client.run('UNSUBSCRIBE', 'SUBSCRIBE v:a', 'UNSUBSCRIBE', 'AUTH default any');
  client.expectAll([['SUBSCRIBE v:b', ['subscribe', 'v:b', 1]]]);
  cache.run('CLIENT TRACKING ON BCAST');
  for (const [user, ...keys] of [
    [USER, 'v:a'],
    ['default', 'v:a', 'v:b'],
  ]) {
    cache.run(`AUTH ${user} any`);
    if (v.isProxied) expectInvalidated(v, cache, ['every key']);
    v.run('MSET v:b 1 v:a 1');
    v.state.world.advance(2 * SILENCE_MS);
    expectInvalidated(v, cache, keys);
  }
}

/** A subscriber may leave 32 MiB unread. Many patterns multiply one message. */
function overflow(v: Visit): void {
  const [client, line] = [new RespLine(v), new DriverLine(v)];
  const patterns = numbered('v:*[a', 300).map((start) => `${start}]`);
  const tooMany = numbered(`v:*${'_'.repeat(1000)}`, 500);
  client.expectAll([
    [['PSUBSCRIBE', ...tooMany], new Refusal('max subscription bytes')],
    ['SUBSCRIBE v:b', ['subscribe', 'v:b', 1]],
  ]);
  line.expect(subscription(...tooMany), new Refusal('max subscription bytes'));
  client.run(['PSUBSCRIBE', ...patterns]);
  const id = line.send(subscription(...patterns, 'v:b'));
  line.expectNext(id, []);
  v.expect(2, ['PUBLISH', 'v:b', 'm']);
  line.expectNext(id, ['v:b m']);
  v.state.onFault('stall');
  client.endpoint.pause();
  for (const [kibibytes, subscribers] of [
    [100, 2],
    [30, 0],
  ]) {
    v.run(['PUBLISH', 'v:a', '_'.repeat(1024 * kibibytes)]);
    v.expect(subscribers, ['PUBLISH', 'v:b', 'm']);
  }
  line.expectNext(id, new Refusal('OVERLOADED retryable:'));
  line.expect(PING, 'pong');
}

/** The proxy loses its nodes one by one. Its clients stay, miss nothing, and are counted once. */
function resetLinks(v: Visit): void {
  const { world } = v.state;
  const [client, cache] = [new RespLine(v), new RespLine(v)];
  const commands = [
    'PUBLISH v:a m',
    'PUBLISH v:b m',
    'PUBLISH v:c m',
    'PUBLISH v:p m',
    'SPUBLISH v:s m',
    'PUBLISH v:gone m',
  ];
  const pushes = [
    ...['v:a', 'v:b', 'v:c'].map((name) => ['message', name, 'm']),
    ['pmessage', 'v:p*', 'v:p', 'm'],
    ['smessage', 'v:s', 'm'],
  ];
  client.run('SUBSCRIBE v:a v:gone v:b v:c', 'PSUBSCRIBE v:p*', 'SSUBSCRIBE v:s', 'UNSUBSCRIBE v:gone');
  cache.run('CLIENT TRACKING ON');
  for (const { host } of world.inService()) {
    cache.run('GET v:a');
    v.state.onFault(CLIENT_LINK, [], 'reset');
    world.network.resetConnections(PROXY_HOST, host);
    for (let half = 0; half < 2; half++) {
      v.run('INCR v:a', ...commands);
      world.advance(REPLACE_MS / 2);
    }
    expectInvalidated(v, cache, ['v:a']);
    v.compare(v.run(...commands), [1, 1, 1, 1, 1, 0]);
    client.expectPushes([...pushes, ...pushes, ...pushes]);
  }
  world.advance(2 * SILENCE_MS);
  cache.expectPushes([]);
}

/** A node that is cut off from all others, or from a publisher, closes its listeners. The other nodes close none. */
function cutOff(v: Visit, from: 'all' | 'publisher'): void {
  const { world } = v.state;
  const [own, { node }] = [v.line.entrance.node, v.entrance];
  const [near, far, cache, line] = [
    new RespLine(v, v.line.entrance),
    new RespLine(v),
    new RespLine(v),
    new DriverLine(v),
  ];
  for (const client of [near, far]) client.run('SUBSCRIBE v:a');
  const id = line.send(subscription('v:a'));
  line.expectNext(id, []);
  far.run('PUBLISH v:b m');
  if (from === 'all') cache.run('CLIENT TRACKING ON');
  const others =
    from === 'publisher' ? [own] : world.machines.flatMap((one) => (one.id === node ? [] : one.id));
  const routes = routesBetween(node, others);
  v.state.onFault('cut', [node]);
  world.inject({ kind: 'cut', routes });
  v.expect(1, ['PUBLISH', 'v:a', 'm']);
  v.waitFor(
    'the node to close its listeners',
    () => far.endpoint.isClosed && cache.endpoint.isClosed === (from === 'all'),
    CUT_OFF_MS,
  );
  line.expectNext(id, new Refusal('UNAVAILABLE retryable:'));
  world.inject({ kind: 'join', routes });
  near.expectPushes([['message', 'v:a', 'm']]);
}
