/** What the events of the change stream say, and how the stream starts and resumes. */
import { afterEach, expect, it } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import { Handled } from '../../src/changes/handled.ts';
import type { ChangeEvent, KeyEvent, StreamEvent } from '../../src/changes/stream/event.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { KINDS } from '../../src/kinds/index.ts';
import { PLAIN } from '../../src/kv/records/stored_value.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';
import { ByteClient, ChangesRig, EventCopy } from './changes_rig.ts';
import { HistoryRig } from './history_rig.ts';

afterEach(() => setTinySizes([]));

/** A cluster whose stream begins after these commands. */
function following(...earlier: string[]) {
  const rig = new ShardRig(1);
  const client = rig.client();
  client.pipeline(...earlier);
  const changes = new ChangesRig(rig).start();
  const eventsOf = (...commands: (string | string[])[]): KeyEvent[] => {
    client.pipeline(...commands);
    return changes.take() as KeyEvent[];
  };
  return { rig, client, changes, eventsOf };
}

function show(value: unknown): string {
  if (value instanceof Uint8Array) return fromUtf8(value);
  if (value === null) return '-';
  return typeof value === 'object' ? Object.values(value).map(show).join(',') : String(value);
}

function line(event: ChangeEvent): string {
  if (event.op === 'drop') return `drop ${event.bucket}`;
  const { op, cause, key, members } = event;
  const changes = (members.length > 0 ? members : [event]).map(
    (one) => `${show(one.before)}>${show(one.after)}`,
  );
  return [cause === 'write' ? op : `${op}/${cause}`, show(key), ...changes].join(' ');
}

function words(count: number, prefix: string): string {
  return Array.from({ length: count }, (_none, at) => `${prefix}${at}`).join(' ');
}

it('has a description of the changes of every stored type', () => {
  const stored = KINDS.filter(({ value }) => value !== undefined && value.tag !== PLAIN.tag);
  expect(stored.filter(({ changes }) => changes === undefined)).toEqual([]);
});

it('gives each committed command its events, and nothing of an aborted transaction or of users', () => {
  const events = following('SET old 1').eventsOf(
    ...['SET k 1', 'SET k 2', 'INCR k', 'DEL k missing'],
    ...['MULTI', 'RPUSH l a b', 'LPOP l', 'HSET h y 1 x 2', 'LPOP l', 'EXEC'],
    ['EVAL', "redis.call('SET', KEYS[1], 1) error('no')", '1', 'never'],
    'TXN THEN 3 SET never 1 2 INCR h',
    'ACL SETUSER ann on >secret',
    'SET h text',
  );
  expect(events.map(line)).toEqual([
    ...['create k ->1', 'update k 1>2', 'update k 2>3', 'delete k 3>-'],
    ...[
      'create l ->0,a,right ->1,b,right',
      'update l 0,a,left>-',
      'create h ->y,1 ->x,2',
      'delete l 0,b,left>-',
    ],
    'create h ->text',
  ]);
  const transactions = events.map(({ transaction }) => transaction);
  expect(transactions.map((one) => transactions.indexOf(one))).toEqual([0, 1, 2, 3, 4, 4, 4, 4, 8]);
  expect(new Set(events.map(({ id }) => id)).size).toBe(events.length);
});

it('tells nothing of splits, shares a transaction between shards, and deletes each key of a flush', () => {
  const [low, high] = [keyIn(0, 2), keyIn(1, 2)];
  const { rig, changes, eventsOf } = following(`SET ${low} 0`, `SADD s ${words(300, 'm')}`, `SET ${high} 0`);
  rig.operate('SHARD SPLIT INTO 2');
  expect(changes.take()).toEqual([]);

  const moved = eventsOf('MULTI', `DECR ${low}`, `INCR ${high}`, `INCR ${high}`, 'EXEC');
  expect(moved.map(line).sort()).toEqual(
    [`update ${high} 0>1`, `update ${high} 1>2`, `update ${low} 0>-1`].sort(),
  );
  expect(new Set(moved.map(({ transaction }) => transaction)).size).toBe(1);
  const piped = eventsOf(...[1, 2, 3].flatMap((value) => [`SET ${low} ${value}`, `SET ${high} ${value}`]));
  expect(piped.filter(({ key }) => show(key) === low).map(({ after }) => show(after))).toEqual([
    '1',
    '2',
    '3',
  ]);

  expect(eventsOf('FLUSHALL').map(line).sort()).toEqual(
    [
      `delete/drop ${low} 3>-`,
      `delete/drop ${high} 3>-`,
      'delete/drop s ->-',
      'drop null',
      'drop null',
    ].sort(),
  );
  rig.settle();
  expect(eventsOf('SADD s a').map(line)).toEqual(['create s ->a']);
});

it('tells of the expiry of keys and fields, also of a key that is written before its sweep', () => {
  const { rig, eventsOf } = following();
  const atMs = Math.floor(rig.machine(1).clock.wallMs()) + 5000;
  const keys = words(40, 'k').split(' ');
  const written = eventsOf(
    `HSETEX h PXAT ${atMs} FIELDS 1 f v`,
    'HSET h g w',
    ...keys.map((key) => `SET ${key} 1 PXAT ${atMs}`),
    `SET z 1 PXAT ${atMs}`,
  );
  expect(written.at(-1)).toMatchObject({ expiresBeforeMs: null, expiresAtMs: atMs });
  setTinySizes(['swept-expired-keys']);
  rig.run(atMs - rig.machine(1).clock.wallMs() + 1);
  const events = eventsOf('APPEND z 2');
  rig.run(2000);
  const lines = [...events, ...eventsOf()].map(line);
  const at = lines.indexOf('delete/expiry z 1>-');
  expect(events.slice(at, at + 2).map(({ position }) => position)).toEqual([
    events[at].position,
    events[at].position,
  ]);
  expect(lines.splice(at, 2)[1]).toBe('create z ->2');
  expect(lines.sort()).toEqual(
    [...keys.map((key) => `delete/expiry ${key} 1>-`), `update/expiry h f,v,${atMs}>-`].sort(),
  );
});

it('tells of the expiries that a correction of the clocks has moved', () => {
  const { rig, client, changes } = following();
  const copy = new EventCopy();
  client.pipeline('SET k v EX 90000', 'HSETEX h EX 90000 FIELDS 1 f v', 'SET lasting v', 'XADD s * f v');
  client.pipeline('SET point v EXAT 2000000000', 'HSETEX points EXAT 2000000000 FIELDS 1 f v');
  copy.apply(changes.take());
  rig.machine(1).clock.jumpWallMs(-3_600_000);
  rig.run(5000);
  for (let left = 5; left > 0; left--) changes.step();
  const events = changes.take() as KeyEvent[];
  expect(events.map(({ cause, key }) => `${cause} ${show(key)}`)).toEqual(['clock h', 'clock k']);
  copy.apply(events);
  expect(copy.dump()).toEqual(new ByteClient(rig).dump());
});

it('makes a small event of a change to a large value, and bounded ones of a large new value', () => {
  const { changes, eventsOf } = following(
    `RPUSH l ${words(20_000, 'e')}`,
    `HSET h ${words(20_000, 'f')}`,
    'SETBIT b 80000000 1',
  );
  const events = eventsOf(
    ...['LSET l 9000 new', 'LMOVE l l RIGHT LEFT', 'LINSERT l BEFORE e15000 x', 'LREM l 1 e7'],
    ...['HSET h f5000 new', 'SETBIT b 801 1'],
  );
  expect(events.map(line)).toEqual([
    'update l 9000,e9000>9000,new',
    'update l ->0,e19999,left 20000,e19999,right>-',
    'update l ->15001,x,e15000',
    'update l 8,e7>-',
    'update h f5000,f5001>f5000,new',
    'update b 100,\0>100,@',
  ]);
  setTinySizes(['change-batch-events']);
  const pieces = eventsOf('COPY l copy');
  expect(pieces.map(({ op, continues }) => `${op} ${continues}`)).toEqual([
    'create true',
    ...Array(77).fill('update true'),
    'update false',
  ]);
  expect(Math.max(...changes.batches.slice(-20))).toBe(3);
});

it('rebuilds a stream whose pending entries are gone, and one that has replaced another', () => {
  const { rig, eventsOf } = following();
  const copy = new EventCopy();
  copy.apply(
    eventsOf(
      ...[1, 2, 3, 4, 5].map((ms) => `XADD s ${ms}-0 f v`),
      ...['a', 'b'].flatMap((group) => [
        `XGROUP CREATE s ${group} 0`,
        `XREADGROUP GROUP ${group} c STREAMS s >`,
      ]),
      ...['XACK s a 1-0', 'XTRIM s MAXLEN 4', 'COPY s trimmed', 'XDEL s 3-0 5-0', 'XNACK s b FAIL IDS 1 3-0'],
      ...['XADD replaced 9-0 g w', 'COPY s replaced REPLACE', 'XTRIM s MAXLEN 0', 'COPY s emptied'],
    ),
  );
  expect(copy.dump()).toEqual(new ByteClient(rig).dump());
});

it('gives the same events from a history, from an earlier start and under a filter', () => {
  const rig = new ShardRig(1);
  const [client, history] = [rig.client(), new HistoryRig(rig)];
  history.start();
  client.pipeline('SET a:old 1');
  rig.run(3000);
  const startMs = history.nowMs;
  const live = new ChangesRig(rig).start();
  client.pipeline(
    'MSET b:1 1 a:1 1',
    'SELECT 1',
    'SET a:2 1',
    'SELECT 0',
    'HSET b:h f v',
    'RENAME b:h a:h',
    'FLUSHALL',
  );
  const all = live.take();
  rig.run(3000);

  const later = new ChangesRig(rig);
  later.start({
    source: later.history(history.store, startMs),
    filter: { buckets: ['default'], prefixes: [utf8('a:')] },
  });
  const selected = all.filter(
    ({ key, bucket }) => key === null || (bucket === 'default' && show(key)[0] === 'a'),
  );
  expect(selected).toHaveLength(6);
  expect(later.take()).toEqual(selected);
});

it('resumes a snapshot and the changes after a crash, and repeats only what follows its checkpoint', () => {
  setTinySizes(['change-batch-events']);
  const rig = new ShardRig(1);
  const client = rig.client();
  client.ask(`MSET ${words(24, 'k')}`);
  const changes = new ChangesRig(rig).start({ start: 'snapshot' });
  changes.step();
  changes.run(changes.stream.checkpoint());
  changes.step();
  changes.crash();
  client.ask('SET confirmed 1');
  const first = changes.start().take();
  expect(first.slice(6, 9)).toEqual(first.slice(3, 6));
  expect(first.map(({ op }) => op)).toEqual([...Array(15).fill('snapshot'), 'create']);

  changes.run(changes.stream.checkpoint());
  client.ask('SET repeated 1');
  const [repeated] = changes.take();
  expect(changes.confirmed).toBe(first.length);
  changes.crash();
  expect(changes.start({ start: 'snapshot' }).take()).toEqual([repeated]);
});

it.each([1, 2])(
  'tells of indexes, functions and the end of its snapshot if asked, with %i shards',
  (shards) => {
    const rig = new ShardRig(1);
    if (shards > 1) rig.operate('SHARD SPLIT INTO 2');
    const client = rig.client();
    const code = "#!lua name=lib\nredis.register_function('f', function() return 1 end)";
    client.pipeline('HSET a:1 t x', 'FT.CREATE old PREFIX 1 a: SCHEMA t TEXT', ['FUNCTION', 'LOAD', code]);
    const [asking, plain] = [['indexes', 'functions', 'snapshot-end'] as const, []].map((included) =>
      new ChangesRig(rig).start({ start: 'snapshot', included }),
    );
    client.pipeline(
      ...[
        'FT.ALIASADD alias old',
        'FT.SYNUPDATE alias g x y',
        'FUNCTION DELETE lib',
        'FT.CREATE old SCHEMA t TAG',
      ],
      ...['MULTI', 'FT.CREATE new SCHEMA t TAG', 'SET k 1', 'FT.DROPINDEX new', 'EXEC', 'FLUSHALL'],
    );
    const events = asking.take() as StreamEvent[];
    const notices = events.flatMap((event) => {
      if (event.key !== null || event.op === 'drop') return [];
      return 'commands' in event
        ? `${event.op} ${event.name}: ${event.commands.map(([verb]) => show(verb))}`
        : event.op;
    });
    const [ofLibrary, others] = [true, false].map((is) =>
      notices.filter((one) => one.startsWith('library') === is),
    );
    expect(ofLibrary).toEqual(['library lib: FUNCTION', 'library lib: ']);
    expect(others).toEqual([
      ...['index old: FT.CREATE', 'snapshot-end', 'index old: FT.CREATE,FT.ALIASADD'],
      ...[
        'index old: FT.CREATE,FT.ALIASADD,FT.SYNUPDATE',
        'index new: FT.CREATE',
        'index new: ',
        'index old: ',
      ],
    ]);
    expect(
      events.slice(
        0,
        events.findIndex(({ op }) => op === 'snapshot-end'),
      ),
    ).toHaveLength(3);
    const handled = new Handled();
    for (const event of events) {
      expect(handled.has(event), event.id).toBe(false);
      handled.add(event);
    }
    const idsOfWrites = (all: StreamEvent[]) =>
      all.flatMap((one) => (one.key === null || one.op === 'snapshot' ? [] : one.id)).sort();
    expect(idsOfWrites(plain.take())).toEqual(idsOfWrites(events));
  },
);

it('takes no checkpoint after its sink has failed', () => {
  const { client, changes } = following();
  const { write } = changes.sink;
  changes.sink.write = () => expect.fail('the sink is down');
  client.ask('SET k 1');
  expect(() => changes.take()).toThrow('the sink is down');
  changes.run(changes.stream.checkpoint());
  changes.crash();
  changes.sink.write = write;
  expect(changes.start().take().map(line)).toEqual(['create k ->1']);
});

it('rebuilds a small stream or hash that an earlier version of itself has replaced', () => {
  const { rig, eventsOf } = following();
  const copy = new EventCopy();
  copy.apply(eventsOf('XADD a 1-0 f v', 'COPY a b', 'XADD a 2-0 f v', 'RENAME b a', 'XADD a 2-0 g w'));
  expect(copy.dump()).toEqual(new ByteClient(rig).dump());
  eventsOf('HSET h x 1 y 2', 'HSET g z 0 y 2');
  expect(eventsOf('RENAME g h').map(line)).toContain('create h ->z,0 ->y,2');
});

it('tells nothing of a SET that a retired cluster has refused', () => {
  const { rig, client, changes } = following();
  rig
    .machine(1)
    .node?.replica.propose(
      { type: 'retire', successor: ['node9:9000'], ids: ['9'], isServing: false, replaces: false },
      () => {},
    );
  rig.run(100);
  expect(client.ask('SET k 1')).toMatch('READONLY');
  expect(changes.take()).toEqual([]);
});

it('refuses to go on without its copy', () => {
  const { changes, eventsOf } = following();
  eventsOf('SET k 1');
  changes.crash();
  changes.machine.disk.loseName('/changes/copy/CHECKPOINT');
  expect(() => changes.start()).toThrow("the stream's position");
});

it('refuses another filter in its directory', () => {
  const { changes } = following();
  changes.crash();
  expect(() => changes.start({ filter: { buckets: ['b'], prefixes: [] } })).toThrow(
    "/changes follows all keys of all buckets, not all keys of 'b'",
  );
});

it('stops at a gap, and says what to do', () => {
  const rig = new ShardRig(1, { snapshots: { logBytesMax: 200_000, logTailEntries: 10 } });
  const [client, changes] = [rig.client(), new ChangesRig(rig).start()];
  changes.crash();
  for (let left = 100; left > 0; left--) client.ask(['SET', 'k', 'x'.repeat(10_000)]);
  rig.run(3000);
  expect(() => changes.start().take()).toThrow(/cannot go on without missing changes.*begin with a snapshot/);
  expect(changes.events).toEqual([]);
});

it('gives whole values from tables, wherever it pauses for the sink', () => {
  setTinySizes(['change-batch-events', 'change-event-members', 'array-chunk-bytes']);
  const rig = new ShardRig(1);
  const [client, copy] = [new ByteClient(rig), new EventCopy()];
  const items = Array.from({ length: 40 }, (_none, at) => `item${at}`);
  client.ask([['TOPK.RESERVE', 'top', '5', '50', '3', '0.9'], ['TOPK.ADD', 'top', ...items], ['FLUSH']]);
  copy.apply(new ChangesRig(rig).start({ start: 'snapshot' }).take());
  expect(copy.dump()).toEqual(client.dump());
});
