/** What a node answers to the single requests of a driver or a proxy (docs/protocol.md, and the schema). */

import assert from 'node:assert';
import { createHash } from 'node:crypto';
import { VALUE_BYTES } from '../../../sim/database/explore/run/settings.ts';
import { wordsOf } from '../../../sim/database/explore/talks/helpers/commands.ts';
import { between, fieldsOf, satisfying, textLike } from '../../../sim/database/explore/talks/talk.ts';
import { bytesOf, matches, Refusal } from '../../../sim/database/model/reply.ts';
import type { GuardInit, OperationInit } from '../../../src/client/driver/engine/requests.ts';
import { DEFAULT_LIMITS } from '../../../src/protocol/command.ts';
import { Comparison, ReadLevel } from '../../../src/wire/envelopedb_pb.ts';
import {
  type Body,
  command,
  DENIED,
  type DriverCase,
  DriverLine,
  GET,
  INVALID,
  LOGIN,
  NO,
  operation,
  PING,
  type Plain,
  REVISION,
  relay,
  step,
  subscription,
  type Terms,
  WRITTEN,
  YES,
} from '../rigs/driver_line.ts';
import { numbered } from '../rigs/tables.ts';
import { BUCKET, PROMPT_MS, RespLine, USER, type Visit, visit } from '../rigs/visit.ts';

const [bucket, key] = [BUCKET, bytesOf('k')];
const ADD = { case: 'increment', value: { by: 1n } } as const;
const PROTOCOL = new Refusal('PROTOCOL:');
const WRONG_TYPE = new Refusal('WRONG_TYPE:');
const NOT_REPEATED = new Refusal('UNKNOWN_OUTCOME in doubt:');
const ALLOWED = satisfying('no denial', (reply) => !matches(DENIED, reply));
const RELAYING = { features: ['relay'] };

const edit = (text: string) => ({ case: 'edit', value: { words: wordsOf(text).map(bytesOf) } }) as const;
const transaction = (...success: OperationInit[]): Body => ({ case: 'transaction', value: { success } });
const guarded = (guard: Plain<GuardInit>): Body => ({
  case: 'transaction',
  value: { guards: [{ bucket, key, ...guard }] },
});

/** Each request with the commands whose rights it needs. */
const NEEDS: readonly (readonly [string, Body])[] = [
  ['get', operation('k', GET)],
  ['get', { case: 'awaitChange', value: { bucket, key, revision: 1n } }],
  ['set', operation('k', { case: 'put', value: {} })],
  ['exists', operation('k', { case: 'exists', value: {} })],
  ['exists', operation('k', { case: 'revision', value: {} })],
  ['del', operation('k', { case: 'delete', value: {} })],
  ['incrby', operation('k', ADD)],
  ['pexpire', operation('k', { case: 'expire', value: { ttlMs: 90_000n } })],
  ['persist', operation('k', { case: 'expire', value: {} })],
  ['pttl', operation('k', { case: 'timeToLive', value: {} })],
  ['jget', operation('k', { case: 'jsonGet', value: { path: 'a' } })],
  ['jdel', operation('k', { case: 'jsonDelete', value: { path: 'a' } })],
  ['mget', { case: 'getMany', value: { bucket, keys: [key] } }],
  ['vsim', { case: 'vectorSearch', value: { bucket, source: { case: 'key', value: key }, vector: [1] } }],
  ['txn', guarded({ operand: { case: 'revision', value: 0n } })],
  ['txn get', { case: 'transaction', value: { failure: [step('k', GET)] } }],
  ['txn get srem', transaction(step('k', GET), step('other', edit('SREM k m')))],
  ['blpop', command('BLPOP k 0', 1)],
];
const STREAM_NEEDS: typeof NEEDS = [
  ['range', { case: 'scan', value: { bucket } }],
  ['feed', { case: 'feed', value: { bucket } }],
  ['subscribe', subscription('v:a')],
  ['psubscribe', subscription('v:*')],
];

const NARROW = { splits: [8000], tiny: ['driver-run', 'driver-turn'] };

export const SCENES = [
  visit("a node checks a driver's greeting, and closes the connection after a broken frame", greet),
  visit('each request of a driver gets its typed answer', answer),
  visit("a driver's guard sees a field of a hash expire", seeFieldExpire),
  visit('a driver searches vector sets and indexes', search),
  visit('an invalid request of a driver is refused, and writes nothing', refuse),
  visit("a driver's keys and values are refused one byte past their limits", meetLimits),
  visit('each request of a driver needs the rights of its commands', limitRights),
  visit("INFO counts a driver's calls", count),
  visit('a session serves only its user, and only until it is closed', useSessions),
  visit('a relay runs with the state that it carries, and leaves none to the next', relayState),
  visit('a repeated call has one answer and one effect', (v) => repeat(v, 'arrived')),
  visit('a repeated call whose first attempt was lost has one answer and one effect', (v) =>
    repeat(v, 'lost'),
  ),
  visit('a repeated call has one answer and one effect across shards', (v) => repeat(v, 'arrived'), NARROW),
  visit('each call of a burst gets its own answer', (v) => burst(v, [5, 33])),
  visit('each call of a burst gets its own answer when runs are short', (v) => burst(v, [3, 7]), NARROW),
  visit("a follower checks a driver's greeting", greet, { nodes: 3 }),
  visit(
    'a call that is repeated at another node has one answer and one effect',
    (v) => repeat(v, 'arrived'),
    { nodes: 3 },
  ),
];

function greet(v: Visit): void {
  const hello = (fields: object): Body => ({ case: 'hello', value: { version: 1, ...fields } });
  const expectEnd = (line: DriverLine, id: number, refusal: Refusal): void => {
    line.expectNext(id, refusal);
    v.waitFor('the end of a connection', () => line.endpoint.isClosed);
  };
  const unknown = new Refusal('UNAUTHENTICATED:');
  v.setUser('>any');
  for (const [body, id, refusal] of [
    [PING, 0, PROTOCOL],
    [hello({ clientName: '_'.repeat(16_384) }), 0, PROTOCOL],
    [hello({ version: 0 }), 1, PROTOCOL],
    [hello({ clientName: 'a b' }), 1, INVALID],
    [hello({ libraryName: 'a b' }), 1, INVALID],
    [hello({ libraryVersion: '\n' }), 1, INVALID],
    [hello({ user: USER }), 1, unknown],
    [hello({ user: USER, password: bytesOf('') }), 1, unknown],
  ] as const) {
    const line = new DriverLine(v, null);
    line.send(body);
    expectEnd(line, id, refusal);
  }
  const mistakes: readonly ((line: DriverLine) => unknown)[] = [
    (line) => line.send(hello({})),
    (line) => line.send(PING, { id: 0 }),
    (line) => line.endpoint.write(Uint8Array.of(0, 0, 0, 1, 0xff)),
    (line) => line.endpoint.write(Uint8Array.of(0x7f, 0, 0, 0)),
    ...[command('BLPOP k 0', 9000), STREAM_NEEDS[1][1], subscription('v:a')].map(
      (body) => (line: DriverLine) => line.send(PING, { id: line.send(body) }),
    ),
  ];
  for (const mistake of mistakes) {
    const line = new DriverLine(v, { user: 'default' });
    mistake(line);
    expectEnd(line, 0, PROTOCOL);
  }
  const line = new DriverLine(v, null);
  const names = { clientName: 'app', libraryName: 'lib', libraryVersion: '7' };
  line.expect(hello({ ...LOGIN, ...names, version: 9, features: ['later', 'collections'] }), [
    1,
    ['collections'],
    USER,
    v.entrance.node,
  ]);
  line.expect(command('CLIENT INFO'), textLike(/name=app .*lib-name=lib lib-ver=7/));
  v.setUser('off');
  v.waitFor("the end of a disabled user's connection", () => line.endpoint.isClosed);
}

function answer(v: Visit): void {
  const [written] = v.run(
    'SET k v PX 90000 REV',
    ['SET', 'empty', ''],
    'HSET h f v',
    'ZADD z 1.5 m',
    'SADD s m',
    'SET j {"a":"b"}',
  );
  const [line, revision] = [new DriverLine(v), Number(written)];
  const stale = (least: number): Terms => ({
    consistency: { level: ReadLevel.STALE, minRevision: BigInt(least) },
  });
  line.expectAll([
    [operation('k', GET), [1, 'v', revision, 0], stale(revision)],
    [operation('k', GET, `${BUCKET}2`), NO],
    [operation('empty', GET), WRITTEN],
    [operation('empty', GET, ''), NO],
    [operation('h', GET), WRONG_TYPE],
    [operation('k', ADD), INVALID],
    [operation('n', ADD), [1, '', 0, 1], stale(0)],
    [operation('zero', { case: 'increment', value: {} }), YES],
    [operation('k', { case: 'revision', value: {} }), [1, '', revision, 0]],
    [operation('h', { case: 'revision', value: {} }), WRITTEN],
    [operation('none', { case: 'revision', value: {} }), NO],
    [operation('k', { case: 'timeToLive', value: {} }), [1, '', 0, between(80_000, 90_000)]],
    [operation('h', { case: 'timeToLive', value: {} }), [1, '', 0, -1]],
    [operation('none', { case: 'timeToLive', value: {} }), NO],
    [operation('j', { case: 'jsonGet', value: { path: 'a' } }), [1, '"b"', 0, 0]],
    [
      { case: 'getMany', value: { bucket, keys: ['empty', 'h', 'k'].map(bytesOf) } },
      [
        [
          ['', ''],
          ['', null],
          ['', 'v'],
        ],
        null,
      ],
    ],
    [
      transaction(step('k', GET, `${BUCKET}2`), step('l', edit('RPUSH l v')), step('k', GET)),
      [1, NO, NO, [1, 'v', revision, 0]],
    ],
    [guarded({ bucket: `${BUCKET}2`, operand: { case: 'revision', value: 0n } }), [1]],
    [command('PING'), 'text PONG'],
    [command('HGETALL h'), ['map', 'f', 'v']],
    [command('SMEMBERS s'), ['m']],
    [command('ZRANGE z 0 -1 WITHSCORES'), [['m', 'real 1.5']]],
    [command('LPOP none 2'), null],
    [command('EVAL redis.setresp(3)return{true,false,{err="x"}} 0'), ['flag true', 'flag false', INVALID]],
    [command('EVAL return{err="x"} 0'), new Refusal('SCRIPT in doubt:')],
    [command('EVAL_RO return{err="x"} 0'), new Refusal('SCRIPT:')],
    [command('PUBSUB NUMSUB v:a'), ['v:a', 0]],
    [command('PUBSUB NUMSUB v:b'), ['v:b', 0]],
  ]);
  // A read that waits for a revision holds up no other.
  const next = Number(v.run('SET k v REV')[0]) + 1;
  const waiting = line.send(operation('k', GET), stale(next));
  line.expectNext(line.send(operation('none', GET), stale(0)), NO, PROMPT_MS);
  const [later] = v.run('SET k later REV');
  v.compare(later, next);
  line.expectNext(waiting, [1, 'later', next, 0]);
}

function search(v: Visit): void {
  const line = new DriverLine(v);
  const documents = [0, 1, 2].map((n) => `{"n":${n},"v":[1,${n}]}`);
  v.undoing.add(`VINDEX DROP ${BUCKET}`);
  v.run(
    `VINDEX CREATE ${BUCKET} ON ${BUCKET} PREFIX d PATH v DIM 2 METRIC cosine`,
    ...documents.map((json, n) => `SET d${n} ${json}`),
  );
  line.expectAll(
    documents.map((json, n) => [
      operation('k', {
        case: 'vectorAdd',
        value: { element: bytesOf(`d${n}`), vector: [1, n], attributes: bytesOf(json) },
      }),
      YES,
    ]),
  );
  v.state.world.advance(PROMPT_MS);
  const hits = documents.map((json, n) => `d${n} ${json}`);
  for (const source of [
    { case: 'key', value: key },
    { case: 'index', value: BUCKET },
  ] as const) {
    const value = { bucket, source, vector: [1, 0] };
    line.expectAll([
      [{ case: 'vectorSearch', value: { ...value, exact: true } }, hits],
      [{ case: 'vectorSearch', value: { ...value, count: 1, effort: 50, filter: '.n > 0' } }, [hits[1]]],
    ]);
  }
}

function refuse(v: Visit): void {
  const ofConnections =
    'MULTI,EXEC,DISCARD,WATCH k,UNWATCH,USE b,SELECT 1,CONSISTENCY LEASE,ERRORS CODES,RESET,QUIT,AUTH a b,HELLO 2,SESSION OPEN,MONITOR,SUBSCRIBE c,PSUBSCRIBE c,SSUBSCRIBE c,UNSUBSCRIBE,CLIENT TRACKING ON,BLPOP k 1';
  const wrong: Body[] = [
    ...[...ofConnections.split(','), 'GET', 'WHAT', []].map((words) => command(words)),
    ...['GET k', 'BLPOP k 1', 'FLUSHDB', 'PING', 'SADD k'].map((text) => transaction(step('k', edit(text)))),
    command('XREAD BLOCK 0 STREAMS k $', 100),
    command('FEED $ WAIT 100', 100),
    operation('k', GET, '\x01'),
    operation('k', GET, '\x01'),
    operation('k', GET, '_'.repeat(256)),
    operation('k', { case: undefined }),
    operation('k', { case: 'put', value: { ttlMs: 2n ** 63n } }),
    operation('k', { case: 'put', value: { condition: { case: 'ifRevision', value: 2n ** 53n } } }),
    operation('k', {
      case: 'put',
      value: { ticket: bytesOf(''), condition: { case: 'ifExists', value: true } },
    }),
    operation('k', { case: 'put', value: { ticket: key, condition: { case: 'ifExists', value: false } } }),
    operation('k', { case: 'vectorAdd', value: {} }),
    guarded({}),
    guarded({ comparison: Comparison.LESS, operand: { case: 'value', value: key } }),
    { case: 'awaitChange', value: { bucket, key, ticket: bytesOf('z'.repeat(38)) } },
    { case: 'getMany', value: {} },
    { case: 'vectorSearch', value: {} },
    { case: 'subscribe', value: {} },
    { case: 'feed', value: { position: 'nowhere' } },
    { case: 'scan', value: { bucket: '\x01' } },
    { case: 'openSession', value: { idleMs: 999 } },
  ];
  new DriverLine(v).expectAll([
    ...wrong.map((body): DriverCase => [body, INVALID]),
    [operation('k', GET), INVALID, { consistency: { level: (ReadLevel.STALE + 1) as ReadLevel } }],
    [{ case: undefined }, PROTOCOL],
    [relay('PING'), PROTOCOL],
    [{ case: 'listen', value: {} }, PROTOCOL],
  ]);
  v.expect(0, ['EXISTS', 'k']);
}

function meetLimits(v: Visit): void {
  const line = new DriverLine(v);
  const longest = '_'.repeat(DEFAULT_LIMITS.keyBytes);
  const [longKey, value] = [bytesOf(`${longest}_`), new Uint8Array(VALUE_BYTES + 1)];
  line.expectAll([
    [operation(longest, GET), NO],
    [operation(`${longest}_`, ADD), INVALID],
    [guarded({ key: longKey, operand: { case: 'revision', value: 0n } }), INVALID],
    [{ case: 'scan', value: { bucket, start: longKey, end: longKey } }, [[], null]],
    [{ case: 'scan', value: { bucket, prefix: longKey } }, INVALID],
    [operation('k', { case: 'put', value: { value } }), INVALID],
    [{ case: 'command', value: { bucket, words: [bytesOf('RPUSH'), key, value] } }, INVALID],
  ]);
}

function limitRights(v: Visit): void {
  const all = [...NEEDS, ...STREAM_NEEDS];
  for (const granted of new Set(all.map(([needs]) => needs))) {
    v.setUser(`-@all +${granted.replaceAll(' ', ' +')}`);
    const line = new DriverLine(v, LOGIN);
    line.expectAll(
      all.map(([needs, body]) => [
        body,
        wordsOf(needs).every((verb) => wordsOf(granted).includes(verb)) ? ALLOWED : DENIED,
      ]),
    );
    line.endpoint.destroy();
  }
  const line = new DriverLine(v, LOGIN);
  for (const rules of ['bucket:other', 'resetkeys ~other']) {
    v.setUser(rules);
    line.expectAll(NEEDS.map(([, body]) => [body, DENIED]));
  }
  v.run('MSET k 1 other 2');
  line.expect({ case: 'scan', value: { bucket, start: key, reverse: true, limit: 1 } }, [
    [['other', '2']],
    null,
  ]);
  for (const verb of ['get', 'hset', 'publish', 'spublish']) {
    v.setUser(`-@all +${verb}`);
    line.expect({ case: 'openSession', value: {} }, verb === 'get' ? DENIED : [1, '', 0, REVISION]);
  }
}

function count(v: Visit): void {
  const line = new DriverLine(v, {}, v.line.entrance);
  const names = ['keyspace_hits', 'keyspace_misses', 'total_error_replies', 'cmdstat_get', 'cmdstat_txn'];
  const counts = (): number[] => {
    const fields = fieldsOf(v.ask(['INFO', 'all']));
    return names.map((name) => Number(/\d+/.exec(`${fields.get(name) ?? 0}`)));
  };
  v.run('SET k v');
  const before = counts();
  line.expectAll([
    ...['k', 'k', 'none'].map((name): DriverCase => [operation(name, GET), ALLOWED]),
    [transaction(step('k', ADD)), new Refusal('ABORTED:')],
    [operation('n', ADD), new Refusal('NO_SESSION:'), { once: { number: 1n } }],
  ]);
  v.compare(
    counts().map((after, at) => after - before[at]),
    [2, 1, 1, 3, 1],
    names,
  );
}

function useSessions(v: Visit): void {
  v.setUser('+@all');
  const [line, other] = [new DriverLine(v, RELAYING), new DriverLine(v, LOGIN)];
  const session = line.openSession();
  const [once, add] = [{ session, lane: 2 ** 20 - 1, number: 2n ** 53n - 1n }, operation('n', ADD)];
  const [ended, close]: [Refusal, Body] = [
    new Refusal('NO_SESSION:'),
    { case: 'closeSession', value: { session } },
  ];
  other.expectAll([
    [add, ended, { once }],
    [close, ALLOWED],
  ]);
  line.expectAll([
    [add, [1, '', 0, 1], { once }],
    [add, ended, { once: { ...once, session: session ^ 1n } }],
    [add, ended, { once: { ...once, session: session ^ 1n, lane: 1 } }],
    [add, INVALID, { once: { ...once, lane: once.lane + 1 } }],
    [add, INVALID, { once: { ...once, number: once.number + 1n } }],
    [add, INVALID, { once: { session } }],
    [relay('PUBLISH v:a m'), ended, { once: { number: 1n } }],
  ]);
  line.expect(add, new Refusal(''), { once: { ...once, number: 1n } });
  line.expect(close, YES);
  v.state.world.advance(PROMPT_MS);
  for (const body of [
    add,
    command('BLPOP l 0', 10),
    relay('INCR n'),
    relay('INCR n; INCR n'),
    relay('BLPOP l 1'),
  ])
    line.expectAll([
      [body, ended, { once: { session, number: 1n } }],
      [body, new Refusal('NO_SESSION in doubt:'), { once: { session, number: 1n, repeated: true } }],
      [body, ended, { once: { number: 1n, repeated: true } }],
    ]);
  v.expect('1', ['GET', 'n']);
}

/** A relay runs with the state that it carries, and leaves none to the next. */
function relayState(v: Visit): void {
  v.setUser('-eval -eval_ro -script -multi -del');
  const [line, limited] = [new DriverLine(v, RELAYING), new DriverLine(v, { ...RELAYING, ...LOGIN })];
  const source = `return 7 -- ${v.state.nowUs}`;
  const [call, sources] = [`EVALSHA ${createHash('sha1').update(source).digest('hex')} 0`, [bytesOf(source)]];
  const [revision] = v.run('SET k 1 REV');
  const watching = (seen: number): Body =>
    relay('MULTI; GET k; EXEC', { watched: [{ bucket, key, revision: BigInt(seen) }] });
  limited.expectAll([
    [relay(call, { sources }), textLike(/^-NOSCRIPT/)],
    [relay('MULTI; INCR k; EXEC; GET k'), textLike(/^-NOPERM.* \$1 1$/)],
    [relay('INCR k; DEL k', { checksOnly: true }), textLike(/^\+OK -NOPERM/)],
    [relay('DEL k'), NOT_REPEATED, { once: { session: limited.openSession(), number: 1n, repeated: true } }],
  ]);
  line.expectAll([
    [relay(call), 'NEEDS_SOURCES'],
    [relay(`MULTI; ${call}; EXEC`), 'NEEDS_SOURCES'],
    [relay('MULTI; INCR k'), INVALID],
    [relay('', { input: bytesOf('*2\r\n$4\r\nINCR\r\n') }), INVALID],
    [relay('GET k', { bucket: '\x01' }), INVALID],
    [relay('GET k', { settings: bytesOf('INCR k\r\n') }), INVALID],
    [relay('GET k', { bucket: `${BUCKET}2`, resp3: true }), '_'],
    [relay('GET k; GET none'), '$1 1 $-1'],
    [relay('READ STALE GET k', { arrival: 'elsewhere' }), '$1 1'],
    [relay('CONSISTENCY', { settings: bytesOf('CONSISTENCY LEASE\r\n') }), textLike(/lease/i)],
    [relay('CONSISTENCY'), textLike(/linearizable/i)],
    [relay('INCR k; BLPOP l 0'), 'SINGLY'],
    [relay('BLPOP l 0', { spareMs: 8990 }), 'TIMED_OUT', { timeoutMs: 9000 }],
    [relay('XREAD BLOCK 0 STREAMS x $'), 'ANCHORED'],
    [relay('XREAD BLOCK 0 STREAMS x $', { anchor: [key] }), textLike(/^-ERR/)],
    [watching(Number(revision)), '+OK +QUEUED *1 $1 1'],
    [watching(Number(revision) - 1), '+OK +QUEUED *-1'],
    [watching(2 ** 53), INVALID],
    ...['HELLO 3', 'AUTH a b', 'MONITOR', 'SUBSCRIBE v:a'].map(
      (text): DriverCase => [relay(text), textLike(/^-ERR .*proxy/)],
    ),
  ]);
  line.expect(relay(call, { sources }), ':7');
  v.expect('1', ['GET', 'k']);
}

/** Each call comes again on another connection, and has one answer and one effect. */
function repeat(v: Visit, firstAttempt: 'arrived' | 'lost'): void {
  const [first, second, listener] = [
    new DriverLine(v, RELAYING, v.line.entrance),
    new DriverLine(v, RELAYING),
    new RespLine(v),
  ];
  const session = first.openSession();
  const script =
    "EVAL redis.call('publish','v:a','m')redis.call('publish','v:a','m')return(redis.call('incr',KEYS[1])) 1";
  const table: readonly DriverCase[] = [
    [operation('a', ADD), [1, '', 0, 1]],
    [transaction(step('b', ADD), step('d', ADD)), [1, [1, '', 0, 1], [1, '', 0, 1]]],
    [operation('text', ADD), INVALID],
    [operation('l', ADD), WRONG_TYPE],
    [transaction(step('n', ADD), step('l', ADD)), new Refusal('ABORTED:')],
    [command('BLPOP l 0', 500), ['l', 'x']],
    [command('BLPOP none 0', 5), null],
    [command(`${script} c`), 1],
    [command(`${script} j`), 1],
    [command('EVAL_RO return(7) 0'), 7],
    [command('PUBSUB NUMSUB v:a'), ['v:a', 1]],
    [command('ACL GETUSER nobody'), null],
    [command('SCRIPT LOAD return'), textLike(/^\w{40}$/)],
    [
      relay('GET e; INCR e; PING; MULTI; INCR f; GET e; EXEC; GET f'),
      '$-1 :1 +PONG +OK +QUEUED +QUEUED *2 :1 $1 1 $1 1',
    ],
    [relay('INCR text'), textLike(/^-ERR/)],
    [relay('INCR l'), textLike(/^-WRONGTYPE/)],
    [relay('INCR n; INCR l'), 'SINGLY'],
    [relay('MULTI; INCR n; INCR l; EXEC'), textLike(/-EXECABORT/)],
    [relay('BLPOP m 0'), '*2 $1 m $1 x'],
    [relay('INCR g; PUBLISH v:a m; PUBLISH v:a m'), ':1 :1 :1'],
    [relay(`${script} h`), ':1'],
  ];
  v.run('SET text t', 'RPUSH l x y', 'RPUSH m x');
  listener.run('SUBSCRIBE v:a');
  for (const line of [first, second]) {
    const repeated = line === second || firstAttempt === 'lost';
    line.expectAll(
      table.map(([body, expected], lane) => [
        body,
        expected,
        { once: { session, lane, number: BigInt(lane + 1), repeated } },
      ]),
    );
  }
  const unsafe = [
    command('PUBLISH v:a m'),
    command('ACL DELUSER nobody'),
    relay('ACL DELUSER nobody'),
    relay('FCALL unloaded 0'),
  ];
  second.expectAll(
    unsafe.map((body, lane) => [
      body,
      NOT_REPEATED,
      { once: { session, lane, number: 99n, repeated: true } },
    ]),
  );
  v.compare(v.run('MGET a b c d e f g h j', 'GET n', 'LRANGE l 0 -1'), [Array(9).fill('1'), null, ['y']]);
  listener.expectPushes(Array(8).fill(['message', 'v:a', 'm']));
}

function seeFieldExpire(v: Visit): void {
  v.run('HSET k f v g v', 'HPEXPIRE k 3000 FIELDS 1 f');
  const line = new DriverLine(v);
  const read = line.nextBody(line.send(operation('k', { case: 'revision', value: {} })));
  assert(read.case === 'result');
  const operand = { case: 'revision', value: read.value.revision } as const;
  const untilMs = read.value.number;
  line.expect(guarded({ operand, untilMs }), [1]);
  line.expect(guarded({ operand, untilMs, comparison: Comparison.LESS }), INVALID);
  v.waitFor('the expiry of the field', () => v.run('HEXISTS k f')[0] === 0, 10_000);
  line.expect(guarded({ operand, untilMs }), [0]);
}

/** However many calls of one kind come together, each gets its own answer, even if the client has closed its side. */
function burst(v: Visit, sizes: readonly number[]): void {
  const line = new DriverLine(v);
  for (const size of sizes) {
    const keys = numbered(`{k}${size}.`, size);
    line.expectAll(keys.map((name) => [operation(name, ADD), [1, '', 0, 1]]));
    line.expectAll(keys.map((name) => [command(['GETSET', name, name]), '1']));
    line.expectAll(
      keys.map((name, at) => [
        command(['GET', name]),
        name,
        { consistency: { level: at % 2 === 0 ? ReadLevel.UNSPECIFIED : ReadLevel.LEASE } },
      ]),
    );
    line.expectAll(keys.map((name) => [command(['KEYS', name]), [name]]));
  }
  const ids = numbered('last', 5).map((name) => line.send(operation(name, ADD)));
  line.endpoint.endSending();
  for (const id of ids) line.expectNext(id, [1, '', 0, 1]);
  v.waitFor('the end of the connection', () => line.endpoint.isClosed);
}
