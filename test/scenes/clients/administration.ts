/** Settings, users, libraries and connections take every valid change whole, and nothing of an invalid one. */

import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { fieldsOf, type Talk, textLike, withFields } from '../../../sim/database/explore/talks/talk.ts';
import { ANY_ERROR } from '../../../sim/database/model/execute.ts';
import { type Expected, Refusal } from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { ANYTHING, type Case, expectStrictly, query } from '../rigs/cases.ts';
import { send } from '../rigs/pipelines.ts';
import {
  connect,
  connectAsUser,
  expectConnections,
  expectWithin,
  SOLO_BUCKET,
  SOLO_DATABASE,
  SOLO_USER,
  solo,
} from '../rigs/solo.ts';

/** The values that each setting takes, and those that it refuses. `a=b` is shown as `b`. */
const VALUES: Readonly<Record<string, readonly [string, string]>> = {
  maxclients: ['1 10000', '0 10001'],
  'slowlog-log-slower-than': ['-1 0 1 1001 4294967297', '-2 1.5'],
  'slowlog-max-len': ['0 10000', '-1 10001'],
  'latency-monitor-threshold': ['4294967297 0', '-1 x'],
  loglevel: ['DEBUG=debug verbose=info warning=warn notice=info nothing=silent error', 'loud'],
  appendonly: ['YES=yes', 'no'],
  maxmemory: ['0', '1'],
};
/** Each verb's invalid arguments. */
const INVALID: Readonly<Record<string, string>> = {
  'CLIENT KILL': 'ID 0|ID x|MAXAGE 0|TYPE x|SKIPME x|TYPE normal ID|nowhere:1',
  'CLIENT LIST': 'ID|ID 1 x|TYPE x|TYPE normal x|x 1',
  CLIENT: `UNBLOCK x|UNBLOCK 1 x|NO-EVICT x|SETINFO x y|SETINFO LIB-VER a\nb|SETNAME \x7f|SETNAME ${'_'.repeat(1025)}`,
  HELLO: '1|4|x|3 SETNAME|3 AUTH default|3 SETNAME a\nb|3 SETNAME other x|3 SETNAME other AUTH nobody wrong',
  'CONFIG SET': 'maxclients 5 timeout|maxclients 5 x 1|maxclients 5 notify-keyspace-events KA',
  ACL: 'CAT x|GENPASS 0|GENPASS 4097|LOG -1|SETUSER a\nb|DELUSER nobody default',
  FUNCTION: 'FLUSH x|LIST x|LIST LIBRARYNAME|RESTORE x',
  SCRIPT: 'FLUSH x|LOAD return(',
  SLOWLOG: 'GET -2|GET x',
  TRAFFIC: 'KEYS 0|KEYS 1001|BIGKEYS 0',
  LATENCY: 'GRAPH x',
  WAIT: 'x 0|0 -1',
  WAITAOF: '2 0 0|0 x 0|0 0 -1',
};

export const SCENES = [
  solo('a setting takes each valid value, and nothing of an invalid one', settings),
  solo('invalid commands leave a connection as it was', connection),
  solo('a change of a user applies whole, and closes the connections that have lost their rights', users),
  solo('a library of functions is loaded, listed, restored and deleted whole', libraries),
  solo('changes of users and libraries at several nodes at once all take effect', together, { nodes: 3 }),
];

function settings(t: Talk): void {
  const before = query(t, 'CONFIG GET *') as string[];
  for (const [name, [taken, refused]] of Object.entries(VALUES))
    expectStrictly(t, [
      ...taken.split(' ').flatMap((value): Case[] => {
        const [given, shown = given] = value.split('=');
        return [
          [`CONFIG SET ${name} ${given}`, 'OK'],
          ['CONFIG GET *', before.with(before.indexOf(name) + 1, shown)],
        ];
      }),
      [`CONFIG SET ${name} ${fieldsOf(before).get(name)}`, 'OK'],
      ...refused.split(' ').map((value) => [`CONFIG SET ${name} ${value}`, ANY_ERROR] as const),
      ['CONFIG GET port * x', before],
    ]);
}

function connection(t: Talk): void {
  const [name, bystander] = ['_'.repeat(1024), connect(t)];
  const digest = query(t, 'SCRIPT LOAD return');
  const aborted = new Refusal('previous errors');
  expectStrictly(t, [
    [`HELLO 2 SETNAME ${name} AUTH default any`, withFields({ id: Number(query(t, 'CLIENT ID')) })],
    ...Object.entries(INVALID).flatMap(([verb, all]) =>
      all.split('|').map((args) => [`${verb} ${args}`, ANY_ERROR] as const),
    ),
    [`SCRIPT EXISTS ${digest}`, [1]],
    ['CLIENT LIST TYPE slave', ''],
    ['WAITAOF 0 0 0', [1, 0]],
    ['WATCH', ANY_ERROR],
    ['MULTI', 'OK'],
    ['SELECT 0', 'QUEUED'],
    ['EXEC', aborted],
    ['CLIENT INFO', withFields({ name, resp: 2, db: SOLO_DATABASE, 'lib-ver': '' })],
    ['WATCH k', 'OK'],
    ['DISCARD', ANY_ERROR],
    ['EXEC', ANY_ERROR],
    ['SET k v', 'OK'],
    ['MULTI', 'OK'],
    ['EXEC', null],
    ['MULTI', 'OK'],
    ['PING', 'QUEUED'],
    ['INCR k', 'QUEUED'],
    ['EXEC', new Refusal('command 2')],
    ['MULTI', 'OK'],
    ['SCRIPT LOAD return(', 'QUEUED'],
    ['EXEC', [ANY_ERROR]],
    ['MULTI', 'OK'],
    ...times(40, () => ['TIME', ANYTHING] as const),
    ['DEL k', 'QUEUED'],
    ['EXEC', aborted],
    ['CONSISTENCY LEASE', 'OK'],
    ['MULTI', 'OK'],
    ['RESET', 'RESET'],
    ['CONSISTENCY', textLike(/^linearizable/i)],
    ['CLIENT INFO', withFields({ name: '', db: 0 })],
    ['GET', new Refusal('ERR ')],
  ]);
  expectConnections(t, { open: [bystander] });
}

function users(t: Talk): void {
  const [first, second] = [connect(t), connect(t)];
  const denied = textLike(/permission/);
  expectStrictly(t, [
    [
      `ACL SETUSER ${SOLO_USER} on >one >two ~a %R~b &c &d bucket:${SOLO_BUCKET} +get +ping +ssubscribe`,
      'OK',
    ],
    [`ACL SETUSER ${SOLO_USER} off nonsense`, ANY_ERROR],
    [`ACL DELUSER ${SOLO_USER} default`, ANY_ERROR],
    [
      `ACL GETUSER ${SOLO_USER}`,
      withFields({
        flags: ['on'],
        keys: '~a %R~b',
        channels: '&c &d',
        commands: textLike(/\+get \+ping \+ssubscribe$/),
        buckets: textLike(new RegExp(`bucket:${SOLO_BUCKET}$`)),
      }),
    ],
    [`ACL DRYRUN ${SOLO_USER} GET b`, 'OK'],
    [`ACL DRYRUN ${SOLO_USER} GET c`, denied],
    [`ACL DRYRUN ${SOLO_USER} DEL a`, denied],
  ]);
  query(first, `AUTH ${SOLO_USER} one`, 'OK');
  expectStrictly(second, [
    [`AUTH ${SOLO_USER} two`, 'OK'],
    ['AUTH nobody wrong', ANY_ERROR],
    ['GET c', ANY_ERROR],
    ['GET a', null],
    ['SSUBSCRIBE d', ['ssubscribe', 'd', 1]],
  ]);
  query(t, `ACL SETUSER ${SOLO_USER} <one >two`, 'OK');
  expectConnections(t, { open: [second], closed: [first] });
  query(t, `ACL SETUSER ${SOLO_USER} resetchannels &c`, 'OK');
  expectConnections(t, { closed: [second] });
  const watcher = connectAsUser(t, '~b');
  expectStrictly(watcher, [
    ['WATCH b', 'OK'],
    [`ACL SETUSER ${SOLO_USER} resetkeys`, 'OK'],
    ['MULTI', 'OK'],
    ['EXEC', new Refusal('NOPERM')],
  ]);
  expectStrictly(t, [
    ['ACL SETUSER duettist', 'OK'],
    [`ACL DELUSER nobody ${SOLO_USER} duettist ${SOLO_USER}`, 2],
    ['ACL GETUSER duettist', null],
  ]);
}

/** Each function writes its first key, if it has one, and answers its name and arguments. */
function loading(library: string, flagsByName: Readonly<Record<string, string>>): Words {
  const functions = Object.entries(flagsByName).map(
    ([name, flags]) =>
      `redis.register_function{function_name='${name}',description='\xe9',flags={${flags}},callback=function(keys,args) if keys[1] then redis.call('SET',keys[1],1) end return {'${name}\xff',args} end}`,
  );
  return ['FUNCTION', 'LOAD', 'REPLACE', [`#!lua name=${library}`, ...functions].join('\n')];
}

function libraries(t: Talk): void {
  const saved = `${query(t, 'FUNCTION DUMP')}`;
  const load = loading('Solo', { write: "'allow-oom'", read: "'allow-stale','no-writes'" });
  const listed = (name: string, ...flags: string[]): Expected => [
    'name',
    name,
    'description',
    '\xe9',
    'flags',
    flags,
  ];
  expectStrictly(t, [
    ['FUNCTION FLUSH', 'OK'],
    [load.with(2, 'x'), ANY_ERROR],
    [load, 'Solo'],
    [loading('solo', { Read: '' }), 'solo'],
    [loading('solo', { fine: '', wrong: "'no-writes','x'" }), ANY_ERROR],
    [loading('solo', { fine: '', write: '' }), new Refusal('already exists')],
    [['FUNCTION', 'RESTORE', saved, 'x'], ANY_ERROR],
  ]);
  expectStrictly(t, [
    [['FUNCTION', 'RESTORE', `${query(t, 'FUNCTION DUMP')}`, 'flush'], 'OK'],
    ['FUNCTION STATS', withFields({ engines: ['LUA', ['libraries_count', 2, 'functions_count', 3]] })],
    [
      'FUNCTION LIST withcode libraryname S*',
      [
        withFields({
          library_code: load[3],
          functions: [listed('read', 'allow-stale', 'no-writes'), listed('write', 'allow-oom')],
        }),
      ],
    ],
    ['FCALL read 1 k', ANY_ERROR],
    ['FCALL_RO read 0 a b', ['read\xff', ['a', 'b']]],
    ['FCALL write 1 k a', ['write\xff', ['a']]],
    ['FUNCTION DELETE Solo', 'OK'],
    // Without an exact match, any letter case will do.
    ['FCALL read 0', ['Read\xff', []]],
    ['FCALL write 1 k a', new Refusal('not found')],
    ['FCALL Read 0', ['Read\xff', []]],
    [['FUNCTION', 'RESTORE', saved, 'FLUSH'], 'OK'],
  ]);
  const sources = times(8, (at) => `return ${at === 4 ? '(' : at} ${'-'.repeat(at === 6 ? 9000 : 8000)}`);
  const loaders = sources.map(() => connect(t));
  expectWithin(
    t,
    500,
    loaders.map((one, at) => send(one.line, ['SCRIPT', 'LOAD', sources[at]])),
    sources.map((source) => [source.includes('(') ? ANY_ERROR : textLike(/^\w{40}$/)]),
  );
}

/** Changes that are made at several nodes at once all take effect, and every node sees them at once. */
function together(t: Talk): void {
  const admins = times(3, (at) => connect(t, at + 1));
  const changes = admins.map((one, at) =>
    send(one.line, loading(`solo${at}`, { [`solo${at}`]: '' }), `ACL SETUSER ${SOLO_USER} ~${at}`),
  );
  expectWithin(
    t,
    1000,
    changes,
    times(3, (at) => [`solo${at}`, 'OK']),
  );
  for (const [at, one] of admins.entries()) {
    const [name, next] = [`solo${at}`, admins[(at + 1) % 3]];
    expectStrictly(next, [
      [`FCALL ${name} 0`, [`${name}\xff`, []]],
      [`ACL GETUSER ${SOLO_USER}`, withFields({ keys: textLike(/^~. ~. ~.$/) })],
    ]);
    query(one, `FUNCTION DELETE ${name}`, 'OK');
    query(next, `FCALL ${name} 0`, new Refusal('not found'));
  }
  const deletions = admins.map((one) => send(one.line, `ACL DELUSER ${SOLO_USER}`));
  t.state.runUntil(1000, () => deletions.flat().length === 3);
  t.compare(deletions.flat().sort(), [0, 0, 1]);
}
