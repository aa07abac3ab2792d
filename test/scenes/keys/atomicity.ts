/** Scripts and transactions take effect once or not at all, in one shard or several: on a thread, at a limit, and before an upgrade. */

import { createHash } from 'node:crypto';
import { commandsOf } from '../../../sim/database/explore/talks/helpers/commands.ts';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { fieldsOf, type Talk } from '../../../sim/database/explore/talks/talk.ts';
import { Refusal } from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { OLDEST_PEER_REVISION } from '../../../src/base/peer_revision.ts';
import type { ScriptLimits } from '../../../src/kv/transactions/script_limits.ts';
import { pretendUnionIsNew } from '../../newest_request.ts';
import { expectLast, lastReply } from '../rigs/cases.ts';
import { THREE_SHARDS } from '../rigs/cluster.ts';
import { callsOf, scriptOf, transactionOf } from '../rigs/pipelines.ts';
import { scene } from '../rigs/scene.ts';
import { inOwnBucket } from '../rigs/scratch.ts';

/** More steps than a script may take without a pause. */
const LONG_LOOP = 'for i = 1, 2e6 do end';
const CROSSINGS_MAX = 128;
/** A low limit, its setting, and work on `key` that stays below it for `n` = 2 and exceeds it for 40. */
const LIMITED: readonly (readonly [Partial<ScriptLimits>, string, string])[] = [
  [{ stepsMax: 3000 }, 'steps', 'for i = 1, n * 1e4 do end'],
  [{ readBytesMax: 20_000 }, 'read-bytes', "for i = 1, n do redis.pcall('GET', key) end"],
  [{ writeBytesMax: 4000 }, 'write-bytes', "for i = 1, 20 * n do redis.pcall('SET', key .. i % n, 'v') end"],
  [{ scanRecordsMax: 1000 }, 'scan-records', "for i = 1, n do redis.pcall('KEYS', 'none*') end"],
];
/** It has scripts across shards, but lacks the expiry of fields and RedisJSON's commands. */
const SPLIT = { splits: THREE_SHARDS };

export const SCENES = [
  scene('a script past a limit writes nothing, and spares those beside it', inOwnBucket(meetScriptLimits)),
  scene('a script past a limit writes nothing on any shard', inOwnBucket(meetScriptLimits), SPLIT),
  scene('INFO counts the scripts that a split would slow down', inOwnBucket(countScripts)),
  scene('INFO counts the scripts that cross shards', inOwnBucket(countScripts), SPLIT),
  scene(
    'a script that moves to a thread takes effect once',
    inOwnBucket((t) => moveToThread(t, '{b}near')),
    SPLIT,
  ),
  scene(
    'a script across shards that moves to a thread takes effect once',
    inOwnBucket((t) => moveToThread(t, 'a')),
    SPLIT,
  ),
  scene('a transaction that meets too many bytes writes nothing', inOwnBucket(meetFixedLimits), SPLIT),
  scene('a transaction with too many commands across shards writes nothing', inOwnBucket(crossOften), SPLIT),
  ...['ZUNIONSTORE a 1 a AGGREGATE COUNT'].map((newer) =>
    scene(
      `no wrapping gets ${newer} past a member that lacks it`,
      inOwnBucket((t) => refuseNewer(t, newer)),
      { nodes: 2, splits: [8000], revision: OLDEST_PEER_REVISION },
    ),
  ),
];

/** Scripts that declare keys of several shards share one round. */
function declaringBoth([verb, source]: Words): Words {
  return [verb, source, '2', 'a', 'b'];
}

/** Each script writes before and after the loop that restarts it. */
export function moveToThread(t: Talk, key: string): void {
  const count = callsOf(`INCR b; INCR ${key}`);
  const long = (end: string): Words => scriptOf(`${count} ${LONG_LOOP} ${count} ${end}`);
  const read = `return call('GET', '${key}')`;
  const short = scriptOf(`${count} ${read}`);
  t.expect('OK', ['MSET', 'b', '0', key, '0']);
  t.compare(
    t.askAll([
      short,
      long("error('raised')"),
      long("return {err = 'returned'}"),
      short,
      ...transactionOf([short, long(read)]),
    ]),
    ['1', new Refusal('raised'), new Refusal('returned'), '4', 'OK', 'QUEUED', 'QUEUED', ['5', '7']],
  );
  t.expect(['7', '7'], ['MGET', 'b', key]);
}

/** The limits are low only meanwhile, because the model knows none. */
function withLimits({ state }: Talk, low: Partial<ScriptLimits>, check: () => void): void {
  const all = state.world
    .inService()
    .flatMap(({ node }) => node?.internals.shards.options.scriptLimits ?? []);
  const usual = all.map((limits) => ({ ...limits }));
  for (const limits of all) Object.assign(limits, low);
  try {
    check();
  } finally {
    for (const [at, limits] of all.entries()) Object.assign(limits, usual[at]);
  }
}

/** A refusal names its setting, writes nothing, and spares the scripts beside it. */
export function meetScriptLimits(t: Talk): void {
  for (const [low, setting, work] of LIMITED)
    withLimits(t, low, () => {
      const [light, heavy] = [2, 40].map((n) =>
        scriptOf(`local n, key = ${n}, '{a}long' call('INCR', 'a') ${work} return call('INCR', 'b')`),
      );
      const refusal = new Refusal(`raise script-${setting}-max`);
      t.expect('OK', ['MSET', 'a', '0', 'b', '0', '{a}long', '_'.repeat(1000)]);
      t.compare(t.askAll([light, heavy, light].map(declaringBoth)), [1, refusal, 2], heavy);
      const together = setting === 'write-bytes' ? [light, heavy] : times(20, () => light);
      expectLast(t, [transactionOf(together), refusal], ['MGET a b', ['2', '2']]);
    });
}

/** One value of a million bytes counts each time that it is named. */
function meetFixedLimits(t: Talk): void {
  const repeated = (count: number, command: string): string => times(count, () => command).join('; ');
  const tooLong = new Refusal('(max answer bytes)');
  const tooMuch = new Refusal('(max transaction value bytes)');
  const tooMany = new Refusal('(max met bytes)');
  expectLast(
    t,
    [`MSET a ${'x'.repeat(1e6)} b ${'x'.repeat(1e6)}`, 'OK'],
    [`EXISTS${' a'.repeat(268)}`, 268],
    [`EXISTS${' a'.repeat(269)}`, tooMany],
    [transactionOf(`INCR {a}n; ${repeated(269, 'STRLEN a')}`), tooMany],
    [transactionOf(`INCR {a}n; ${repeated(26, 'GET a')}`), tooLong],
    [transactionOf(`INCR {a}n; ${repeated(13, 'GET a; GET b')}`), tooLong],
    [transactionOf(`INCR {a}n; DBSIZE; ${repeated(26, 'GET a')}`), tooLong],
    [transactionOf(repeated(33, 'PERSIST a')), times(33, () => 0)],
    [transactionOf(`INCR {a}n; ${repeated(34, 'PERSIST a')}`), tooMuch],
    [[scriptOf(callsOf(`INCR {a}n; ${repeated(34, 'PERSIST a')}`))], tooMuch],
    ['GET {a}n', null],
  );
  const appends = (path: string): string => repeated(40, `JSON.ARRAPPEND a ${path} 1`);
  expectLast(
    t,
    [`JSON.SET a $ [[],"${'x'.repeat(1e6)}"]`, 'OK'],
    [transactionOf(appends('$[0]')), times(40, (at) => [at + 1])],
    [transactionOf(appends('$[:1]')), tooMuch],
  );
}

function crossOften(t: Talk): void {
  const attempts = (count: number): Words[] =>
    transactionOf(times(count, () => ['MSETNX', 'a', `${count}`, 'b', `${count}`]));
  expectLast(
    t,
    [attempts(CROSSINGS_MAX + 1), new Refusal(`more than ${CROSSINGS_MAX} commands`)],
    [attempts(CROSSINGS_MAX), times(CROSSINGS_MAX, (at) => Number(at === 0))],
    ['MGET a b', times(2, () => `${CROSSINGS_MAX}`)],
  );
}

/** INFO tells an operator which scripts a split would slow down, or has. */
function countScripts(t: Talk): void {
  const isSplit = t.state.setup.splits !== undefined;
  const field = (name: string): string => `${fieldsOf(t.ask(['INFO', 'stats'])).get(name)}`;
  const count = (): number => Number(field(isSplit ? 'cross_shard_scripts' : 'cross_slot_scripts'));
  const [near, far, scanning] = ['INCR {b}n', 'INCR a; INCR b', 'DBSIZE'].map((commands) =>
    scriptOf(callsOf(commands)),
  );
  const before = count();
  t.askAll([near, near]);
  t.askAll([scanning, far, far, ...transactionOf([far])]);
  t.compare(count() - before, 4);
  const digestOf = ([, source]: Words): string => createHash('sha1').update(source).digest('hex');
  if (isSplit) t.compare(field('cross_shard_digests'), `${digestOf(far)}=3,${digestOf(scanning)}=1`);
}

/** No wrapping gets a command past a member that lacks it, and its refusal fails no other script. */
function refuseNewer(t: Talk, newer: string): void {
  using _ = pretendUnionIsNew();
  const refusal = new Refusal('upgrade');
  const session = lastReply(t, 'SESSION OPEN');
  const counted = `${newer.split(' ').length} ${newer}`;
  const [known, unknown] = ['INCR {a}n', newer].map((command) =>
    scriptOf(`${callsOf(command)} return call('INCR', 'b')`),
  );
  for (const commands of [
    commandsOf(`SESSION DO ${session} 1 ${newer}`),
    ...['a', 'b'].flatMap((key) => [
      transactionOf(`INCR ${key}; ${newer}`),
      `TXN IF EXISTS ${key} THEN 2 GET a ELSE ${counted}`,
    ]),
    transactionOf(`DBSIZE; ${newer}`),
    [unknown.with(1, `redis.${callsOf(newer)}`).with(3, 'a')],
  ])
    expectLast(t, [commands, refusal]);
  t.compare(t.line.ask([known, unknown, known].map(declaringBoth)), [1, refusal, 2]);
  expectLast(t, [`SESSION CLOSE ${session}; MGET a b`, [null, '2']]);
}
