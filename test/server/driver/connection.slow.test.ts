import { describe, expect, it } from 'vitest';
import { concatBytes, utf8 } from '../../../src/codec/bytes.ts';
import { PREAMBLE } from '../../../src/wire/frame_reader.ts';
import { encodeRequest } from '../../../src/wire/messages.ts';
import { keyIn, ShardRig } from '../../shards/rig.ts';
import { ask, command, get, increment, operationOn, put, RawDriver } from './raw_driver.ts';

describe('a driver connection', () => {
  it('answers the first message that the manual prints', () => {
    const driver = new RawDriver(new ShardRig(3), 2, null);
    driver.connection.write(Buffer.from('C145440A0000000708018201020801', 'hex'));
    const { welcome } = driver.next(1);
    expect(welcome).toMatchObject({ version: 1, user: 'default', nodeId: 2, identity: 2, features: [] });
    expect(welcome.shardMap.nodes[0]).toEqual({ id: 1, host: 'node1', port: 9000, identity: 1 });
  });

  it.each([
    ['a wrong preamble', Uint8Array.of(0xc1, 1, 2, 3), /first four bytes/],
    ['a long hello', concatBytes([PREAMBLE, Uint8Array.of(0, 1, 0, 0)]), /longer than 16384/],
    ['bytes that are no message', concatBytes([PREAMBLE, Uint8Array.of(0, 0, 0, 1, 0xff)]), /no request/],
    ['a request before the hello', concatBytes([PREAMBLE, encodeRequest(get('k', { id: 1 }))]), /hello/],
  ])('is refused and closed after %s', (_what, bytes, message) => {
    const rig = new ShardRig(1);
    const driver = new RawDriver(rig, 1, null);
    driver.connection.write(bytes);
    expect(driver.next(0).error).toMatchObject({ code: 'PROTOCOL', message: expect.stringMatching(message) });
    rig.run(10);
    expect(driver.isClosed).toBe(true);
  });

  it('refuses an oversized frame when its length arrives', () => {
    const driver = new RawDriver(new ShardRig(1), 1);
    driver.connection.write(Uint8Array.of(0xff, 0xff, 0xff, 0xff));
    expect(driver.next(0).error.message).toMatch(/longer than 17891328/);
  });

  it('stays open after an unknown request, and after one with too many fields', () => {
    const driver = new RawDriver(new ShardRig(1), 1);
    expect(driver.call({}).error.code).toBe('PROTOCOL');
    const keys = Array.from({ length: 150_000 }, () => utf8('k'));
    expect(driver.call(ask('getMany', { keys })).error.message).toMatch(/more than 140000 fields/);
    expect(driver.call(ask('ping'))).toEqual({ pong: {} });
  });

  it('sends pongs while a frame is still arriving', () => {
    const rig = new ShardRig(1);
    const driver = new RawDriver(rig, 1);
    rig.run(2000);
    expect(driver.received).toEqual([]);
    driver.connection.write(Uint8Array.of(0, 0, 1, 0, 8));
    rig.run(2000);
    expect(driver.received.length).toBeGreaterThanOrEqual(2);
    expect(driver.poll(0)).toEqual({ pong: {} });
  });

  it('pushes the map after a split and after a leader is lost', () => {
    const rig = new ShardRig(3);
    const driver = new RawDriver(rig, 1, { features: ['shard-map', 'unknown'] });
    const lastMap = () => {
      rig.run(3000);
      driver.received.splice(0, driver.received.length - 1);
      return driver.poll(0).shardMap.shards;
    };
    expect(driver.welcome.welcome.features).toEqual(['shard-map']);
    const leaders = () =>
      rig
        .client(1)
        .shards()
        .map(({ first, leader }) => ({ firstSlot: first, leader }));
    rig.operate('SHARD SPLIT INTO 4');
    expect(lastMap()).toEqual(leaders());
    rig.kill(2);
    expect(lastMap()).toEqual(leaders());
  });

  it('serves other shards while one has no majority', () => {
    const rig = new ShardRig(3);
    rig.operate('SHARD SET REPLICAS 1', 'SHARD SPLIT INTO 3');
    const shards = rig.client().shards();
    const lost = shards.findIndex(({ leader }) => leader !== 1);
    const keyOf = (shard: number) => {
      const slots = rig.shardsOf(1).map;
      for (let n = 0; ; n++) if (slots.ofKey(utf8(`k${n}`)).first === shards[shard].first) return `k${n}`;
    };
    const driver = new RawDriver(rig, 1);
    const once = driver.open();
    rig.kill(shards[lost].leader);
    rig.run(1500);
    const stuck = Array.from({ length: 200 }, (_none, lane) => {
      rig.run(1);
      return driver.send(increment(keyOf(lost), once(lane, 1)));
    });
    const other = driver.send(increment(keyOf(shards.findIndex(({ leader }) => leader === 1)), once(200, 1)));
    rig.run(100);
    expect(driver.poll(other).result.number).toBe(1);
    expect(driver.next(stuck[0]).error).toMatchObject({
      code: 'UNAVAILABLE',
      retryable: true,
      mayHaveApplied: false,
    });
  });

  it('is told at once by a node that has been without a leader for long, which still serves stale reads', () => {
    const rig = new ShardRig(3);
    const driver = new RawDriver(rig, 1);
    const once = driver.open();
    driver.call(put('k', 'v', once(0, 1)));
    rig.kill(2);
    rig.kill(3);
    rig.run(10_000);
    const calls = [get('k'), put('k', 'w', once(0, 2)), ask('openSession')].map((call) => driver.send(call));
    const stale = driver.send(get('k', { consistency: { level: 2, maxAgeMs: 60_000 } }));
    rig.run(20);
    for (const id of calls)
      expect(driver.poll(id)?.error).toMatchObject({ code: 'UNAVAILABLE', retryable: true });
    expect(driver.poll(stale)).toMatchObject({ result: { value: 'v' } });
  });

  it('drops late and cancelled writes that wait for a leader, and executes their neighbours', () => {
    const rig = new ShardRig(3, { timeouts: { noLeaderMs: 5000, answerMs: 10_000 } });
    const leader = rig.leader();
    const driver = new RawDriver(rig, (leader % 3) + 1);
    driver.call(get('warm'));
    // Without the third node, no election can end before the timeout.
    const third = ((leader + 1) % 3) + 1;
    for (const id of [leader, third]) rig.kill(id);
    // A connection may die silently.
    rig.run(1000);
    const requests = [put('late', 'x', { timeoutMs: 30 }), put('kept', 'x'), put('cancelled', 'x')];
    driver.connection.write(concatBytes(requests.map((one, at) => encodeRequest({ ...one, id: 100 + at }))));
    driver.send(ask('cancel', {}, { id: 102 }));
    expect(driver.next(100).error).toMatchObject({ code: 'TIMEOUT', mayHaveApplied: false });
    rig.boot(third);
    expect(driver.next(101).result.ok).toBe(true);
    expect(['late', 'kept', 'cancelled'].map((key) => driver.call(get(key)).result.ok)).toEqual([
      false,
      true,
      false,
    ]);
  });

  it('answers 20,000 calls that arrive at once', () => {
    const rig = new ShardRig(3, { store: {}, log: {} });
    rig.operate('SHARD SPLIT INTO 2');
    const driver = new RawDriver(rig, 1);
    const once = driver.open();
    const frames = Array.from({ length: 20_000 }, (_none, at) =>
      encodeRequest(increment(keyIn(at % 2, 2), { id: 10 + at, ...once(at, 1) })),
    );
    driver.connection.write(concatBytes(frames));
    rig.run(5000);
    expect(driver.received.filter(({ body }) => body.case === 'result')).toHaveLength(20_000);
    expect(rig.client().ask(`MGET ${keyIn(0, 2)} ${keyIn(1, 2)}`)).toEqual(['10000', '10000']);
  });

  it('stops reading values for a client that does not read, and goes on when it does', () => {
    const rig = new ShardRig(1, { store: {}, log: {} });
    const driver = new RawDriver(rig, 1);
    driver.call(put('long', 'x'.repeat(1 << 20)));
    driver.connection.pause();
    for (let count = 0; count < 100; count++) driver.send(get('long'));
    rig.run(1000);
    const unread = Number(/omem=(\d{7,})/.exec(rig.client().ask('CLIENT LIST'))?.[1]);
    expect(unread).toBeLessThan(64 << 20);
    driver.connection.resume();
    rig.run(5000);
    expect(driver.received.filter(({ body }) => body.case === 'result')).toHaveLength(100);
  });

  it('holds few long answers of writes for a client that does not read', () => {
    const rig = new ShardRig(3, { store: {}, log: {} });
    const id = (rig.leader() % 3) + 1;
    const driver = new RawDriver(rig, id);
    driver.call(put('long', 'x'.repeat(2 << 20)));
    driver.connection.pause();
    for (let count = 0; count < 64; count++)
      driver.send(ask('transaction', { success: [operationOn('long', 'get')] }));
    rig.run(2000);
    expect(Number(/omem=(\d{7,})/.exec(rig.client(id).ask('CLIENT LIST'))?.[1])).toBeLessThan(40 << 20);
  });

  it('serves a write and a scan while stale reads wait for a revision, and counts the cancelled reads behind them', () => {
    const rig = new ShardRig(1);
    const driver = new RawDriver(rig, 1);
    const consistency = { level: 2, minRevision: 1_000_000n } as const;
    for (let count = 0; count < 100; count++) driver.send(get('k', { consistency }));
    const ids = [driver.send(command('GETSET k v')), driver.send(ask('scan'))];
    rig.run(50);
    expect(ids.map((id) => driver.poll(id))).not.toContain(undefined);
    const heldBytes = () => Number(rig.client().fields('INFO').client_memory_bytes);
    for (let count = 0; count < 100; count++) driver.send(ask('scan', {}, { consistency }));
    rig.run(50);
    const before = heldBytes();
    for (let count = 0; count < 500; count++)
      driver.send(ask('cancel', {}, { id: driver.send(ask('scan', { prefix: new Uint8Array(10_000) })) }));
    rig.run(50);
    expect(heldBytes() - before).toBeGreaterThan(5_000_000);
    rig.run(10_000);
    expect(heldBytes()).toBeLessThan(100_000);
  });

  it('appears in the client list, the statistics and the slow log', () => {
    const rig = new ShardRig(3);
    const admin = rig.client(1);
    const driver = new RawDriver(rig, 1, { clientName: 'shop', libraryName: 'test' });
    admin.ask('CONFIG SET slowlog-log-slower-than 0');
    driver.call(put('slow', 'secret', driver.open()(0, 1)));
    driver.call(get('missing'));
    expect(admin.ask('CLIENT LIST')).toMatch(/name=shop .*cmd=get .*lib-name=test/);
    expect(admin.ask('SLOWLOG GET').map((entry: unknown[]) => entry[3])).toContainEqual(['SET', 'slow']);
    expect(admin.fields('INFO').keyspace_misses).toBe('1');
    expect(admin.ask('CLIENT KILL TYPE normal')).toBe(1);
    rig.run(10);
    expect(driver.isClosed).toBe(true);
  });
});

describe('the rights of a driver', () => {
  const prepare = () => {
    const rig = new ShardRig(3);
    const admin = rig.client(1);
    admin.pipeline(
      'MSET shop:1 a bank:1 b',
      'ACL SETUSER shop on >secret ~shop:* +get +set +txn +range +feed',
      'ACL SETUSER reader on >secret ~* +get',
      'ACL SETUSER admin on >secret ~* +@all',
      'AUTH admin secret',
      'ACL SETUSER default off',
    );
    rig.run(100);
    return { rig, admin, as: (user: string) => new RawDriver(rig, 2, { user, password: utf8('secret') }) };
  };

  it('need the right password', () => {
    const { rig } = prepare();
    for (const hello of [{}, { user: 'shop' }, { user: 'shop', password: utf8('wrong') }]) {
      const driver = new RawDriver(rig, 2, hello);
      expect(driver.welcome.error).toMatchObject({ code: 'UNAUTHENTICATED', retryable: false });
      rig.run(10);
      expect(driver.isClosed).toBe(true);
    }
  });

  it('stop a queued write when they are withdrawn', () => {
    const { rig, admin, as } = prepare();
    admin.ask(['SET', 'shop:long', 'x'.repeat(1 << 20)]);
    const shop = as('shop');
    shop.connection.pause();
    const success = ['shop:long', 'shop:late'].map((key, at) => operationOn(key, at === 0 ? 'get' : 'put'));
    const requests = Array.from({ length: 100 }, (_none, at) =>
      ask('transaction', { success }, { id: 10 + at }),
    );
    shop.connection.write(concatBytes(requests.map(encodeRequest)));
    rig.run(1000);
    admin.pipeline('ACL SETUSER shop -set', 'DEL shop:late');
    shop.connection.resume();
    expect(shop.next(109).error).toMatchObject({ code: 'UNAVAILABLE', mayHaveApplied: false });
    expect(admin.ask('EXISTS shop:late')).toBe(0);
  });
});
