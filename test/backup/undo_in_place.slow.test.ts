/** `undo` puts back what was lost, and rolls back no write. */
import { describe, expect, it, onTestFinished } from 'vitest';
import type { SimProcess } from '../../sim/env/process.ts';
import { setTinySizes } from '../../src/base/sizes.ts';
import { Scope } from '../../src/changes/undo/scope.ts';
import type { UndoEvent } from '../../src/changes/undo/undo.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { type ShardClient, ShardRig } from '../shards/rig.ts';
import { HistoryRig } from './history_rig.ts';
import { candidatesOf, runUndo } from './undo_rig.ts';

const FAR = 4_102_444_800_000;
const FILL = [
  'SET string 1',
  `SET expiring 1 PXAT ${FAR}`,
  'JSON.SET document $ {"a":[1]}',
  'HSET book:1 title dune a 1 b 2 c 3 d 4 e 5',
  `HPEXPIREAT book:1 ${FAR} FIELDS 4 a b c d`,
  `PEXPIREAT book:1 ${FAR + 1}`,
  `RPUSH list c a b a ${['x', 'y', 'z'].map((letter) => letter.repeat(2000)).join(' ')}`,
  'SADD set a b',
  'ZADD zset 1 a 2.5 b',
  ...[1, 2, 3, 4, 5].map((id) => `XADD stream ${id}-1 f v`),
  'XGROUP CREATE stream group 0',
  'XREADGROUP GROUP group ann COUNT 2 STREAMS stream >',
  'XDEL stream 1-1',
  'VADD vectors VALUES 2 0.5 1 a',
  'FT.SUGADD towns bonn 2',
  'SETBIT bitmap 200000000 1',
  'FT.CREATE books PREFIX 1 book: SCHEMA title TEXT',
  'FT.ALIASADD library books',
  'FT.SYNUPDATE books sand dune desert',
];
const READ = [
  'MGET string expiring',
  'PEXPIRETIME expiring',
  'TYPE document',
  'JSON.GET document',
  'HGETALL book:1',
  'HPEXPIRETIME book:1 FIELDS 2 a title',
  'PEXPIRETIME book:1',
  'LRANGE list 0 -1',
  'SMEMBERS set',
  'ZRANGE zset 0 -1 WITHSCORES',
  'XRANGE stream - +',
  'XINFO GROUPS stream',
  'XPENDING stream group',
  'XINFO STREAM stream',
  'PTTL stream',
  'VEMB vectors a',
  'FT.SUGGET towns b WITHSCORES',
  'BITPOS bitmap 1',
  'FT.SEARCH library desert NOCONTENT',
  'DBSIZE',
];

function following(shards: number) {
  const rig = new ShardRig(1, { snapshots: { logTailEntries: 10, logBytesMax: 256 * 1024 } });
  if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
  const history = new HistoryRig(rig);
  const archiver = history.start();
  rig.run(2000);
  /** A time between the commands before and after. */
  const now = (): number => {
    rig.run(10);
    const timeMs = history.nowMs;
    rig.run(10);
    return timeMs;
  };
  return { rig, history, archiver, client: rig.client(), now };
}

function ask(client: ShardClient, ...commands: string[]) {
  const replies = commands.map((command) => client.ask(command));
  expect(replies.filter((reply) => typeof reply === 'string' && reply.startsWith('-'))).toEqual([]);
  return replies;
}

describe.each([1, 3])('with %i shards', (shards) => {
  it('a FLUSHALL is undone for every type, also in parts, and a repeat does nothing', () => {
    setTinySizes(['whole-key-commands', 'lost-part-bytes', 'lost-inline-bytes', 'lost-page-keys']);
    onTestFinished(() => setTinySizes([]));
    const { rig, history, client } = following(shards);
    ask(client, ...FILL, 'USE other', 'SET string 2', 'USE default');
    const before = ask(client, ...READ);
    ask(client, 'FLUSHALL');
    rig.run(2000);
    const atMs = history.list().find(({ type }) => type === 'drop')?.timeMs ?? 0;
    const dry = runUndo(rig, history, { atMs, isDryRun: true });
    expect([dry.counts, dry.indexes.restored, client.ask('DBSIZE')]).toEqual([{ restored: 12 }, 1, 0]);
    const first = runUndo(rig, history, { atMs });
    expect([first.counts, first.indexes.restored, first.earlierUndoMs]).toEqual([{ restored: 12 }, 1, null]);
    rig.run(1000);
    expect(ask(client, ...READ)).toEqual(before);
    expect(runUndo(rig, history, { atMs, cluster: 'any' }).conflicts).toEqual([]);
    ask(client, 'INCR string', 'XADD stream 9-1 f v', 'DEL list', 'FT.ALIASDEL library', 'DROP BUCKET other');
    const repeat = runUndo(rig, history, { atMs });
    expect([repeat.counts, repeat.indexes.restored]).toEqual([{ earlier: 12 }, 0]);
    expect(ask(client, 'GET string', 'EXISTS list', 'LIST BUCKETS')).toEqual(['2', 0, ['default']]);
  });

  it('each key gets its last value, and what was written or deleted since stays so', () => {
    const { rig, history, client, now } = following(shards);
    const keys = ['balance', 'late', 'again', 'logout', 'same', 'young', 'lock', 'brief', 'copied'];
    ask(
      client,
      'MSET balance 100 late 1 again 1 logout 1 same 1 gone 1 copied 1',
      'SET brief 1 PX 1000',
      'DEL gone',
    );
    ask(client, 'HSET merged a 1');
    ask(client, 'HSET fields a 1 b 2', 'HPEXPIRE fields 1000 FIELDS 1 a', 'RPUSH queue job', 'SET from 1');
    const atMs = now();
    ask(client, 'MULTI', 'HSET merged b 2', 'SET to 1', 'DEL merged to', 'EXEC');
    ask(
      client,
      'SET late 2',
      'SET young 1',
      'LPOP queue',
      'RENAME from to',
      'DEL copied',
      'SET copied 2',
      'FLUSHDB',
    );
    ask(
      client,
      'SET balance 250',
      'SET again 2',
      'DEL again',
      'DEL logout',
      'SET same 1',
      'SET lock 1',
      'DEL lock',
    );
    rig.run(1000);
    const only = candidatesOf(rig, history, { atMs }).map(({ id }) => id);
    const { counts, conflicts, shortLived } = runUndo(rig, history, { atMs, only });
    expect(conflicts).toEqual(['again deleted', 'balance written', 'logout deleted']);
    expect([counts, shortLived]).toEqual([{ restored: 6, unchanged: 1, expired: 1, conflict: 3 }, 2]);
    expect(client.ask('HMGET merged a b')).toEqual(['1', '2']);
    expect(client.ask(['MGET', ...keys])).toEqual(['250', '2', null, null, '1', '1', null, null, '2']);
    expect(ask(client, 'HGETALL fields', 'EXISTS queue from gone', 'GET to')).toEqual([['b', '2'], 0, '1']);

    const beside = { atMs, only, conflicts: { prefix: utf8('lost:') } };
    ask(client, 'SET lost:again taken');
    expect(runUndo(rig, history, beside).conflicts[0]).toBe('again deleted: another value has that name');
    expect(ask(client, 'MGET balance lost:balance lost:logout', 'DEL lost:logout')[0]).toEqual([
      '250',
      '100',
      '1',
    ]);
    runUndo(rig, history, beside);
    expect(client.ask('EXISTS lost:logout')).toBe(0);

    expect(runUndo(rig, history, { atMs, only, conflicts: 'overwrite' }).keys.overwritten).toBe(4);
    expect(ask(client, 'MGET balance again', 'INCR balance')[0]).toEqual(['100', '1']);
    expect(runUndo(rig, history, { atMs, only, conflicts: 'overwrite' }).keys.overwritten).toBe(0);
  });

  it('only the accident is undone, and nothing if it is not plain which deletion that is', () => {
    const { rig, history, client, now } = following(shards);
    ask(
      client,
      'MSET order:1 1 order:2 1 session 1 customer 1 lock 1',
      'USE other',
      'MSET a 1 b 1',
      'USE default',
    );
    const atMs = now();
    for (const command of ['DEL order:1 order:2', 'DEL session', 'UNLINK customer', 'DEL lock']) {
      ask(client, command);
      now();
    }
    const found = candidatesOf(rig, history, { atMs, isDryRun: false });
    const names = ['2 order:', '1 session', '1 customer', '1 lock'];
    expect(found.map(({ keys, prefix }) => `${keys} ${Buffer.from(prefix)}`)).toEqual(names);
    expect(() => runUndo(rig, history, { atMs, only: [found[0].id, 'typo'] })).toThrow('has the id typo');
    expect(client.ask('DBSIZE')).toBe(0);
    expect(runUndo(rig, history, { atMs, only: [found[0].id] }).otherCandidates).toBe(3);
    expect(client.ask('KEYS *').sort()).toEqual(['order:1', 'order:2']);

    // The time of a listed drop names that drop.
    ask(client, 'DROP BUCKET other', 'DEL order:1');
    rig.run(2000);
    const drop = history.list().find(({ type }) => type === 'drop');
    expect(runUndo(rig, history, { atMs: drop?.timeMs ?? 0 }).counts).toEqual({ restored: 2 });
    expect(ask(client, 'KEYS *', 'USE other', 'DBSIZE')).toEqual([['order:2'], 'OK', 2]);
  });

  it('the changes of a window are undone, except where somebody has written since', () => {
    setTinySizes(['whole-key-commands', 'lost-page-keys']);
    onTestFinished(() => setTinySizes([]));
    const { rig, history, client, now } = following(shards);
    const prices = Array.from({ length: 10 }, (_none, at) => `price:${at}`);
    const entries = [1, 2, 3, 4, 5].map((id) => `XADD log ${id}-1 f v`);
    ask(client, ...prices.map((key) => `SET ${key} 5`), 'HSET hash a 1', 'MSET gone 1 brief 1', ...entries);
    const atMs = now();
    ask(
      client,
      ...prices.map((key) => `SET ${key} 0`),
      'INCR price:0',
      'HSET hash a 2 b 2',
      'XTRIM log MAXLEN 1',
    );
    ask(client, 'SET gone 2', 'DEL gone', 'SET brief 2 PX 100', 'MSET new:1 1 new:2 1 new:3 1', 'DEL new:3');
    const untilMs = now();
    ask(client, 'SET price:1 111', 'SET new:2 kept');
    const writer = rig.client();
    // The undo has not seen these in the log when it writes their keys.
    const onEvent = (event: UndoEvent): void => {
      if (event.type === 'restoring' && event.keys === 2) writer.send('SET price:8 222', 'DEL price:9');
    };
    const first = runUndo(rig, history, { atMs, untilMs, losses: 'changes', onEvent });
    expect(first.conflicts).toEqual(['price:1 written', 'price:8 written', 'price:9 deleted']);
    expect(client.ask(['MGET', ...prices]).join()).toBe('5,111,5,5,5,5,5,5,222,');
    const others = ['HGETALL hash', 'XLEN log', 'MGET gone brief new:1'];
    expect(ask(client, ...others)).toEqual([['a', '1'], 5, ['1', '1', '1']]);
    const second = runUndo(rig, history, { atMs, untilMs, losses: 'all' });
    expect([second.keys.removed, second.keys.restored]).toEqual([1, 0]);
    expect(client.ask('MGET new:1 new:2')).toEqual([null, 'kept']);
  });

  it('a key that a client deletes just before its turn never comes back, also if the undo is killed', () => {
    setTinySizes(['lost-page-keys', 'undo-lanes']);
    onTestFinished(() => setTinySizes([]));
    const { rig, history, client, now } = following(shards);
    ask(client, 'MSET a 1 b 1 c 1 d 1 e 1 f 1 made 1 missing 1 n 1', 'SADD set a');
    ask(client, 'USE flushed', 'SET a 1', 'USE the-last', 'SET a 1', 'USE default');
    const atMs = now();
    ask(client, 'FLUSHALL');
    const [reader, writer] = [rig.client(), rig.client()];
    const onEvent = (event: UndoEvent): void => {
      if (event.type !== 'restoring' || event.keys !== 2) return;
      writer.send('SET made 2', 'DEL made missing set', 'DROP BUCKET flushed');
    };
    const killAtLastKey = (tool: SimProcess): void => {
      const reply = reader.poll();
      if (reply === undefined) return;
      reader.send('GET a');
      if (reply !== '1') return;
      tool.crash();
      throw new Error('killed');
    };
    ask(reader, 'USE the-last');
    reader.send('GET a');
    expect(() => runUndo(rig, history, { atMs, onEvent }, killAtLastKey)).toThrow('killed');
    const left = [
      ['a', 'b', 'c', 'd', 'e', 'f', 'n'],
      ['default', 'the-last'],
    ];
    expect([client.ask('KEYS *').sort(), client.ask('LIST BUCKETS')]).toEqual(left);
    const { counts, conflicts } = runUndo(rig, history, { atMs });
    expect(conflicts).toEqual(['made deleted', 'missing deleted', 'set deleted', 'a deleted']);
    expect(counts).toEqual({ earlier: 8, conflict: 4 });
  });
});

it('keeps to its buckets, prefixes and end, through a split and without the backup', () => {
  const { rig, history, archiver, client, now } = following(1);
  ask(client, 'MSET user:1 1 user:2 1 user:3 1 cart:1 1 user:changed 1', 'USE other', 'SET user:1 1');
  rig.run(1500);
  archiver.crash();
  const atMs = now();
  rig.operate('SHARD SPLIT INTO 2');
  ask(
    client,
    'DEL user:1',
    'USE default',
    'SET user:young 1',
    'SET user:changed 2',
    'DEL user:1 user:young cart:1',
  );
  ask(client, 'EXPIRE user:2 0');
  const untilMs = now();
  rig.operate('SHARD SPLIT INTO 4');
  ask(client, 'DEL user:3');
  const options = { atMs, untilMs, scope: new Scope(['default'], [utf8('user:')]) };
  expect(runUndo(rig, history, options)).toMatchObject({ counts: { restored: 3 }, later: 1 });
  expect(client.ask('KEYS *').sort()).toEqual(['user:1', 'user:2', 'user:changed', 'user:young']);
  expect(runUndo(rig, history, { ...options, losses: 'changes' }).conflicts).toEqual([]);
  expect(ask(client, 'GET user:changed', 'LIST BUCKETS')).toEqual(['1', ['default']]);
});

it('lets a writer win that makes or deletes a key while it runs, and shows no half key', () => {
  setTinySizes(['whole-key-commands', 'lost-page-keys', 'undo-lanes']);
  onTestFinished(() => setTinySizes([]));
  const { rig, history, client, now } = following(2);
  const entries = (key: string): string[] =>
    Array.from({ length: 20 }, (_none, at) => `XADD ${key} ${at + 1}-1 f v`);
  ask(client, 'MSET a 1 a2 1 z1 1 z2 1', 'SADD z3 old', ...entries('large'), ...entries('raced'));
  const atMs = now();
  ask(client, 'FLUSHALL');
  const [reader, writer] = [rig.client(), rig.client()];
  const lengths = new Set<number>();
  let temporaries = 0;
  const seen = new Set<string>();
  reader.send('XLEN large', 'KEYS *part*');
  const { conflicts } = runUndo(rig, history, { atMs }, () => {
    const reply = reader.poll();
    if (typeof reply === 'number') lengths.add(reply);
    if (!Array.isArray(reply)) return;
    reader.send('XLEN large', 'KEYS *part*');
    for (const name of reply) seen.add(name);
    if (seen.size === 2 && temporaries++ === 0)
      writer.send('SET raced new', 'SET z1 2', 'DEL z1', 'SET z2 2', 'SADD z3 new');
  });
  expect([...lengths]).toEqual([0, 20]);
  expect(conflicts.sort()).toEqual(['raced written', 'z1 deleted', 'z2 written', 'z3 written']);
  expect(ask(client, 'MGET raced z1 z2', 'SMEMBERS z3', 'DBSIZE')).toEqual([['new', null, '2'], ['new'], 6]);
});

it('puts back an index with its documents, and never replaces another', () => {
  const { rig, history, client, now } = following(2);
  ask(
    client,
    'FT.CREATE a PREFIX 1 a: SCHEMA t TEXT',
    'FT.CREATE b SCHEMA t TEXT',
    'HSET a:1 t x',
    'SET doc:1 {"e":[1,0]}',
  );
  ask(client, 'VINDEX CREATE v PREFIX doc: PATH e DIM 2');
  const atMs = now();
  ask(client, 'FT.DROPINDEX a DD', 'FT.DROPINDEX b', 'VINDEX DROP v', 'FT.CREATE b SCHEMA other TAG');
  const only = candidatesOf(rig, history, { atMs }).map(({ id }) => id);
  const { counts, indexes, conflicts } = runUndo(rig, history, { atMs, only });
  expect(only).toHaveLength(3);
  expect([counts, indexes.restored, conflicts]).toEqual([{ restored: 1 }, 2, ['b written']]);
  rig.run(1000);
  expect(ask(client, 'FT.SEARCH a x NOCONTENT', 'VINDEX LIST')).toEqual([[1, 'a:1'], ['v']]);
});

it("refuses another cluster's history and a gap, unless it is told", () => {
  const { rig, history, archiver, client, now } = following(1);
  ask(client, 'MSET a 1 b 1');
  const atMs = now();
  ask(client, 'DEL a');
  rig.run(2000);
  archiver.crash();
  const other = new ShardRig(1);
  expect(() => runUndo(other, history, { atMs })).toThrow('--any-cluster');
  expect(runUndo(other, history, { atMs, cluster: 'any' }).counts).toEqual({ restored: 1 });

  ask(client, 'DEL b', 'SET c 1');
  for (let count = 0; count < 40; count++) ask(client, `SET c ${'x'.repeat(30_000)}`);
  rig.run(3000);
  expect(() => runUndo(rig, history, { atMs })).toThrow('--accept-gap');
  const found = candidatesOf(rig, history, { atMs, gap: 'accept' });
  expect(found.map(({ kind }) => kind)).toEqual(['command', 'gap']);
  const only = found.map(({ id }) => id);
  expect(runUndo(rig, history, { atMs, only, gap: 'accept' }).counts).toEqual({ restored: 2 });
});

it('lists bursts of deletions, but not the steady work of a cache or a queue', () => {
  const { rig, history, client } = following(2);
  const numbers = (count: number): number[] => Array.from({ length: count }, (_none, at) => at);
  const keysOf = (prefix: string, count: number): string[] => numbers(count).map((at) => `${prefix}${at}`);
  const bursts = () => history.list().flatMap((item) => (item.type === 'burst' ? item : []));
  const users = keysOf('user:eu:', 300).sort();
  client.ask(['MSET', ...users.flatMap((key) => [key, '1'])]);
  for (const second of numbers(7)) {
    const steady = numbers(60).flatMap((at) => {
      const [job, entry] = [60 * second + at, (7919 * (60 * second + at)) % 1009];
      return [
        `SET job:${job} 1`,
        `DEL job:${job - 5}`,
        `DEL cache:${entry}`,
        `SET cache:${(entry + 500) % 1009} 1`,
      ];
    });
    client.pipeline(...steady);
    if (second === 2) client.ask('SET user:eu:young 1');
    if (second === 2 || second === 3)
      for (const key of [...users, 'user:eu:young'].slice(150 * (second - 2), 151 + 150 * (second - 2)))
        client.ask(`UNLINK ${key}`);
    rig.run(700);
  }
  client.ask(['DEL', ...keysOf('cart:', 200)]);
  client.pipeline(
    'USE other',
    ['EVAL', "for i = 1, 120 do redis.call('DEL', 'a:' .. i) end", '0'],
    'USE default',
  );
  rig.run(4000);
  expect(
    bursts().map(
      ({ bucket, prefix, deletions, isOpen }) => `${bucket} ${Buffer.from(prefix)} ${deletions} ${isOpen}`,
    ),
  ).toEqual(['default user:eu: 302 false', 'default cart: 200 false', 'other a: 120 false']);
  const [{ timeMs: atMs, prefix }] = bursts();
  expect(runUndo(rig, history, { atMs, scope: new Scope([], [prefix]) }).counts).toEqual({ restored: 301 });
  expect(history.verify()).toEqual([]);
});

it('stops with the cause at a full disk or a damaged object, and has written nothing', () => {
  const { rig, history, client, now } = following(1);
  for (let count = 0; count < 10; count++) ask(client, `SET k${count} ${'x'.repeat(20_000)}`);
  rig.run(1500);
  const atMs = now();
  ask(client, 'FLUSHALL');
  rig.run(1500);
  for (const diskBytes of [10_000, 300_000, 550_000])
    expect(() => runUndo(rig, history, { atMs, diskBytes }), `${diskBytes}`).toThrow('ENOSPC');
  history.store.objects.delete(history.store.names('pieces/')[0]);
  expect(() => runUndo(rig, history, { atMs })).toThrow('is missing');
  expect(client.ask('DBSIZE')).toBe(0);
});

it('leaves a lost key away that a later DEL or flush would have deleted', () => {
  const { rig, history, client, now } = following(2);
  ask(client, 'MSET session 1 other 1', 'USE tenant', 'MSET a 1 b 1');
  const atMs = now();
  ask(client, 'DEL a b', 'USE default', 'DEL session other');
  const untilMs = now();
  ask(client, 'DEL session');
  const scope = new Scope(['default'], []);
  expect(runUndo(rig, history, { atMs, scope, isDryRun: true }).conflicts).toEqual(['session deleted']);
  ask(client, 'DROP BUCKET tenant');
  expect(runUndo(rig, history, { atMs, untilMs }).conflicts).toEqual([
    'session deleted',
    'a deleted',
    'b deleted',
  ]);
  expect(ask(client, 'KEYS *', 'LIST BUCKETS')).toEqual([['other'], ['default']]);
});

it('lists a burst of writes, whose line undoes them', () => {
  const { rig, history, client } = following(2);
  const prices = Array.from({ length: 120 }, (_none, at) => `price:${(37 * at) % 120}`);
  const bursts = () => history.list().flatMap((item) => (item.type === 'write-burst' ? item : []));
  for (const price of [5, 0]) {
    client.pipeline(...prices.map((key) => `SET ${key} ${price}`), ...Array(200).fill('INCR hits:all'));
    rig.run(4000);
  }
  expect(bursts().map(({ prefix, writes }) => `${Buffer.from(prefix)} ${writes}`)).toEqual([
    'price: 120',
    'price: 120',
  ]);
  const { timeMs: atMs, afterMs: untilMs, prefix } = bursts()[1];
  const options = { atMs, untilMs, scope: new Scope([], [prefix]), losses: 'changes' } as const;
  expect([runUndo(rig, history, options).counts, client.ask('GET price:7')]).toEqual([
    { restored: 120 },
    '5',
  ]);
});

it('needs no log after its own beginning, however much is written meanwhile', () => {
  setTinySizes(['lost-page-keys']);
  onTestFinished(() => setTinySizes([]));
  const { rig, history, archiver, client, now } = following(1);
  ask(client, 'MSET a 1 b 1 c 1 d 1 e 1');
  const atMs = now();
  ask(client, 'FLUSHALL');
  // It outgrows the journal and the nodes' log.
  const flood = Array.from({ length: 14 }, (_none, lot) => [
    'DEL',
    ...Array.from({ length: 10_000 }, (_also, at) => `${lot}-${at}`),
  ]);
  const onEvent = (event: UndoEvent): void => {
    if (event.type !== 'restoring' || event.keys !== 2) return;
    archiver.crash();
    client.send('DEL e', ...flood);
  };
  const { counts, conflicts } = runUndo(rig, history, { atMs, onEvent }, () => client.poll());
  expect([counts.restored, conflicts]).toEqual([4, ['e deleted']]);
});

it('reads the marks that an undo of 2.0.0 has left', () => {
  const { rig, history, client, now } = following(1);
  const mark = (kind: string): string => `DEL {a}envelopedb-undo-${kind}:old`;
  ask(client, 'MSET restored 1 lost 1 later 1');
  const atMs = now();
  ask(client, 'DEL restored lost', mark('begins'), 'DEL later');
  ask(client, 'MULTI', mark('writes'), 'SET restored 1', mark('done'), 'EXEC', 'DEL restored');
  expect(runUndo(rig, history, { atMs })).toMatchObject({ counts: { earlier: 1, restored: 1 }, later: 1 });
  expect(client.ask('KEYS *')).toEqual(['lost']);
});

it('takes a key for replaced that one transaction deletes and makes again', () => {
  const { rig, history, client, now } = following(1);
  ask(client, 'HSET replaced a 1', 'SET lost 1');
  const atMs = now();
  ask(client, 'MULTI', 'DEL replaced', 'HSET replaced b 2', 'EXEC', 'DEL lost');
  expect(runUndo(rig, history, { atMs }).counts).toEqual({ restored: 1 });
});

describe.each([
  ['FLUSHDB'],
  ['MULTI', 'FLUSHDB', 'EXEC'],
  ['EVAL return(redis.call("FLUSHDB")) 0'],
  ['EXPIRE a -1', 'PEXPIREAT b 1'],
  [
    'EVAL table.foreach({string.byte(string.rep("x",2000),1,-1)},function(i)redis.call("DEL","{a}"..i)end);redis.call("DEL","a") 1 a',
    'DEL b',
  ],
])('a later %s that finds no key', (...later) => {
  it.each([
    ['DEL a b', 'with'],
    ['FLUSHALL', 'without'],
    ['DEL a b', 'without'],
  ])('keeps away what %s has deleted, %s an end', (accident, end) => {
    const { rig, history, client, now } = following(2);
    ask(client, 'MSET a 1 b 1');
    const atMs = now();
    ask(client, accident);
    const untilMs = now();
    rig.run(2500);
    ask(client, ...later);
    const { conflicts } = runUndo(rig, history, { atMs, ...(end === 'with' && { untilMs }) });
    expect([conflicts, client.ask('DBSIZE')]).toEqual([['a deleted', 'b deleted'], 0]);
  });

  it('touches the keys of a running undo', () => {
    const { client } = following(2);
    ask(client, 'UNDO BEGIN run', ...later);
    expect(client.ask('UNDO TOUCHED run a b')).toEqual([1, 1]);
  });
});

it('takes a flush that is repeated at once for one accident', () => {
  const { rig, history, client, now } = following(2);
  ask(client, 'MSET a 1 b 1');
  const atMs = now();
  ask(client, 'FLUSHALL', 'FLUSHALL');
  expect(runUndo(rig, history, { atMs }).counts).toEqual({ restored: 2 });
});

it('takes back a flush with a bad reload, and a write over a value that has expired meanwhile', () => {
  const { rig, history, client, now } = following(2);
  ask(client, 'MSET a 1 b 2 c 3', 'SET session 4 EX 10');
  const atMs = now();
  ask(client, 'SET session bad', 'FLUSHDB', 'MSET a bad b bad session bad');
  const untilMs = now();
  ask(client, 'SET b later');
  rig.run(10_000);
  const { counts } = runUndo(rig, history, { atMs, untilMs, losses: 'changes' });
  expect(counts).toEqual({ restored: 2, conflict: 1, expired: 1 });
  expect(client.ask('MGET a b c session')).toEqual(['1', 'later', '3', null]);
});
