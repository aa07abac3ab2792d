import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Worker } from 'node:worker_threads';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  type Bucket,
  type BucketOptions,
  type Database,
  type Encoding,
  json,
  type KeyEncoding,
  open,
  type Snapshot,
  type TypeOf,
  type ValueEncoding,
} from '../../src/index.ts';
import { silentLogger } from '../../src/io/logger.ts';
import { NodeClock } from '../../src/io/node/clock.ts';
import { NodeDisk } from '../../src/io/node/disk.ts';
import { encodeWrite } from '../../src/kv/operations/write_codec.ts';
import { EntryKind } from '../../src/log/entry.ts';
import { Log } from '../../src/log/log.ts';

let directory = '';
let db: Database;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'envelopedb-embedded-'));
  db = await open(directory);
});

afterEach(async () => {
  await db.close();
  rmSync(directory, { recursive: true });
});

async function reopen(): Promise<void> {
  await db.close();
  db = await open(directory);
}

describe('an embedded store', () => {
  it('keeps its values across a reopen', async () => {
    const users = db.bucket('users', { values: 'json' });
    await users.put('alice', { score: 100 });
    await users.put('bob', [1, null, 'x']);
    expect(users.get('alice')).toEqual({ score: 100 });
    expect(await users.delete('bob')).toBe(true);
    expect(await users.delete('bob')).toBe(false);
    await reopen();
    const again = db.bucket('users', { values: 'json' });
    expect(again.get('alice')).toEqual({ score: 100 });
    expect(again.get('bob')).toBeUndefined();
    expect(again.has('alice')).toBe(true);
    expect(db.bucket('other').get('alice')).toBeUndefined();
  });

  it('names the bucket and key when a text value is read as JSON', async () => {
    const texts = db.bucket('notes');
    const notes = db.bucket('notes', { values: 'json' });
    await texts.put('a', 'hello');
    const error = expect.objectContaining({
      code: 'ENCODING',
      message: expect.stringMatching(/^the value of 'a' in bucket 'notes': 'hello' is no JSON: .*utf8/),
    });
    expect(() => notes.get('a')).toThrow(error);
    expect(() => notes.entry('a')).toThrow(error);
    expect(() => [...notes.values()]).toThrow(error);
    await expect(db.transact((txn) => txn.put(texts, 'a', 'hello').get(notes, 'a'))).rejects.toEqual(error);
    await db.bucket('notes', { keys: 'view' }).put(new Uint8Array([0xff]), '');
    expect(() => [...notes.values({ gt: 'a' })]).toThrow(
      /the value of 0xff in bucket 'notes': '' is no JSON/,
    );
  });

  it('accepts a type argument for JSON values', async () => {
    interface User {
      readonly name: string;
    }
    const users = db.bucket<User>('users', { values: 'json' });
    await users.put('a', { name: 'A' });
    const name: string | undefined = users.get('a')?.name;
    expect(name).toBe('A');
    // @ts-expect-error: its values are users.
    await users.put('b', { nam: 'B' });
    // @ts-expect-error: without an encoding the values are strings, and the compiler's message says so.
    expect(db.bucket<User>('users').get('a')).toBe('{"name":"A"}');
    // Existing code that calls `bucket` on a store or a snapshot still compiles.
    const read = (source: Database | Snapshot): unknown =>
      source.bucket('users', { values: 'json' }).get('a');
    const open = <K extends KeyEncoding, V extends ValueEncoding>(
      options: BucketOptions<K, V>,
    ): Bucket<TypeOf<K>, TypeOf<V>> => db.bucket('users', options);
    const bytes: Uint8Array | undefined = open({ keys: 'view', values: 'view' }).get(new Uint8Array([0x61]));
    const same: unknown = db.bucket<'utf8', 'json'>('users', { values: 'json' }).get('a');
    using snapshot = db.snapshot();
    expect([read(snapshot), bytes?.length, same]).toEqual([{ name: 'A' }, 12, { name: 'A' }]);
  });

  it('reads keys from a merged table and from that of its close', async () => {
    const bucket = db.bucket();
    for (let i = 0; i < 50; i++) await bucket.put(`k${i}`, 'old', { durability: 'buffered' });
    await db.flush();
    await bucket.put('k7', 'new');
    await db.compact();
    await bucket.put('k8', 'newer');
    await reopen();
    const found = db.bucket().getMany(['k6', 'k7', 'k8', 'k99']);
    expect(found).toEqual(['old', 'new', 'newer', undefined]);
    expect(db.stats().tables).toBe(2);
  });

  it('scans a snapshot of a range in both directions', async () => {
    const bucket = db.bucket();
    for (const key of ['b', 'd', 'a', 'c', 'é'])
      await bucket.put(key, key.toUpperCase(), { durability: 'buffered' });
    await db.bucket('a').put('z', 'not of this bucket');
    expect([...bucket.entries({ gte: 'b', lt: 'd' })]).toEqual([
      ['b', 'B'],
      ['c', 'C'],
    ]);
    expect([...bucket.keys({ gt: 'b', reverse: true })]).toEqual(['é', 'd', 'c']);
    expect([...bucket.values({ lte: 'c', limit: 2, reverse: true })]).toEqual(['C', 'B']);
    const keys = bucket.keys();
    expect(keys.next().value).toBe('a');
    await bucket.put('aa', 'late');
    await bucket.delete('b');
    expect([...keys]).toEqual(['b', 'c', 'd', 'é']);
  });

  it('keeps a snapshot unchanged through writes, deletions and compactions', async () => {
    const bucket = db.bucket();
    await bucket.put('a', '1');
    await bucket.put('b', '1');
    const snapshot = db.snapshot();
    await bucket.put('a', '2');
    await bucket.delete('b');
    await db.compact();
    const then = snapshot.bucket();
    expect([then.get('a'), then.get('b')]).toEqual(['1', '1']);
    expect([...then.entries()]).toEqual([
      ['a', '1'],
      ['b', '1'],
    ]);
    snapshot.release();
    snapshot.release();
    expect([...bucket.entries()]).toEqual([['a', '2']]);
  });

  it('copies its arguments before returning, also for queued writes', async () => {
    const bucket = db.bucket('b', { keys: 'view', values: 'view' });
    // `Buffer.slice` returns a view, not a copy.
    const waits = Buffer.alloc(64 * 1024);
    const writes = [bucket.put(new Uint8Array([0]), waits, { durability: 'buffered' })];
    const key = Buffer.from([1]);
    const value = Buffer.from([1]);
    const buffered = { durability: 'buffered' } as const;
    const expected: [Uint8Array, Uint8Array][] = [];
    for (let n = 1; n < 5; n++) {
      key[0] = n;
      value[0] = n;
      expected.push([new Uint8Array(key), new Uint8Array(value)]);
      if (n < 3) writes.push(bucket.put(key, value, buffered));
      else writes.push(bucket.putIf(key, value, { type: 'absent' }, buffered).then(() => {}));
    }
    key[0] = 4;
    writes.push(bucket.delete(key, buffered).then(() => {}));
    key[0] = 2;
    writes.push(bucket.deleteRange({ gte: key, lte: key }, buffered));
    key[0] = 9;
    await Promise.all(writes);
    expect([...bucket.entries({ gt: new Uint8Array([0]) })]).toEqual([expected[0], expected[2]]);
  });

  it('writes a batch atomically across buckets', async () => {
    const from = db.bucket('from');
    const to = db.bucket('to', { keys: 'view', values: 'view' });
    await from.put('k', 'v');
    const batch = db
      .batch()
      .delete(from, 'k')
      .put(to, new Uint8Array([1, 0, 255]), new Uint8Array(0));
    expect([from.get('k'), batch.size]).toEqual(['v', 2]);
    await batch.write();
    expect([from.get('k'), batch.size]).toEqual([undefined, 0]);
    await batch.put(from, 'k', 'v').clear().write();
    expect(from.has('k')).toBe(false);
    await reopen();
    const found = db.bucket('to', { keys: 'view', values: 'view' });
    expect([...found.entries()]).toEqual([[new Uint8Array([1, 0, 255]), new Uint8Array(0)]]);
  });

  it('lets only one of two racing conditional writes succeed', async () => {
    const bucket = db.bucket();
    const both = await Promise.all([
      bucket.putIf('k', 'a', { type: 'absent' }),
      bucket.putIf('k', 'b', { type: 'absent' }),
    ]);
    expect(both).toEqual([true, false]);
    expect(await bucket.putIf('k', 'c', { type: 'value', value: 'b' })).toBe(false);
    expect(await bucket.putIf('k', 'c', { type: 'value', value: 'a' })).toBe(true);
    const { revision } = bucket.entry('k') ?? { revision: -1 };
    expect(await bucket.putIf('k', 'd', { type: 'revision', revision: revision - 1 })).toBe(false);
    expect(await bucket.putIf('k', 'd', { type: 'revision', revision })).toBe(true);
    expect(await bucket.putIf('none', 'x', { type: 'present' })).toBe(false);
    expect(bucket.get('k')).toBe('d');
  });

  it('lists the buckets that hold a key, now or as of a snapshot', async () => {
    expect(db.bucketNames()).toEqual([]);
    const names = ['b', 'ba', 'a', 'z\u{10ffff}', 'short', 'zz'];
    for (const name of names) await db.bucket(name).put('', 'v');
    await db.bucket('gone').put('k', 'v');
    await db.bucket('gone').delete('k');
    await db.bucket('ranged').put('k', 'v');
    await db.bucket('ranged').deleteRange();
    await db.bucket('short').put('', 'v', { ttlMs: 1 });
    await db.bucket('short').put('k', 'v', { ttlMs: 1 });
    while (db.bucket('short').has('k')) await new Promise((resolve) => setImmediate(resolve));
    const expected = ['a', 'b', 'ba', 'zz', 'z\u{10ffff}'];
    expect(db.bucketNames()).toEqual(expected);
    await db.flush();
    using snapshot = db.snapshot();
    await db.bucket('b').deleteRange();
    expect(db.bucketNames()).toEqual(expected.filter((name) => name !== 'b'));
    expect(snapshot.bucketNames()).toEqual(expected);
    await db.close();
    expect(() => db.bucketNames()).toThrow(/closed/);
    db = await open(directory);
    expect(db.bucketNames()).toEqual(expected.filter((name) => name !== 'b'));
  });

  it('lets the values of a batch expire', async () => {
    const bucket = db.bucket();
    const before = Date.now();
    await db
      .batch()
      .put(bucket, 'a', 'v', { ttlMs: 60_000 })
      .put(bucket, 'b', 'v', {})
      .put(bucket, 'c', 'v')
      .write();
    expect(bucket.entry('a')?.expiresAtMs).toBeGreaterThanOrEqual(before + 60_000);
    expect(bucket.entry('b')?.expiresAtMs).toBeNull();
    expect(bucket.entry('c')?.expiresAtMs).toBeNull();
  });

  it("reports a value's expiry time, and rejects an invalid ttlMs", async () => {
    const bucket = db.bucket();
    const before = Date.now();
    await bucket.put('k', 'v', { ttlMs: 60_000 });
    expect(bucket.entry('k')?.expiresAtMs).toBeGreaterThanOrEqual(before + 60_000);
    expect(bucket.entry('k')?.expiresAtMs).toBeLessThanOrEqual(Date.now() + 60_000);
    await bucket.put('k', 'v');
    expect(bucket.entry('k')?.expiresAtMs).toBeNull();
    for (const ttlMs of [0, -1, 1.5, Number.NaN]) {
      await expect(bucket.put('k', 'v', { ttlMs })).rejects.toThrow(
        /ttlMs is .* whole number of milliseconds/,
      );
    }
  });

  it('reads tables through its own page cache when configured to', async () => {
    await db.close();
    expect(db.pageCacheStatistics()).toBeNull();
    await expect(open(directory, { pageCacheBytes: -1 })).rejects.toMatchObject({ code: 'INVALID' });
    db = await open(directory, { pageCacheBytes: 1024 * 1024 });
    const bucket = db.bucket();
    const names = Array.from({ length: 300 }, (_none, n) => `key-${n}`);
    await Promise.all(names.map((name) => bucket.put(name, name.repeat(20))));
    await db.compact();
    for (const name of names) expect(bucket.get(name)).toBe(name.repeat(20));
    const { hits, readBytes, fallbacks, budgetBytes } = db.pageCacheStatistics() ?? expect.fail('no cache');
    expect(budgetBytes).toBe(1024 * 1024);
    // Without direct I/O, reads fall back to the system's cache.
    if (fallbacks === 0) expect(hits).toBeGreaterThan(200);
    if (fallbacks === 0) expect(readBytes).toBeGreaterThan(names.join('').length * 20);
  });

  it('drops values that have expired when it compacts', async () => {
    const bucket = db.bucket();
    const names = Array.from({ length: 200 }, (_none, n) => `short-${n}`);
    await Promise.all(names.map((name) => bucket.put(name, 'x', { ttlMs: 1 })));
    await bucket.put('long', 'x', { ttlMs: 600_000 });
    await bucket.put('ever', 'x');
    while (names.some((name) => bucket.has(name))) await new Promise((resolve) => setImmediate(resolve));
    await db.compact();
    // Two keys, one entry of the expiry index, and the stored time.
    expect(db.stats()).toMatchObject({ entries: 4, tombstones: 0 });
    expect([...bucket.keys()]).toEqual(['ever', 'long']);
  });

  it("fixes a scan's snapshot when the scan is created, not at its first use", async () => {
    const bucket = db.bucket();
    await bucket.put('a', '1');
    using scan = bucket.entries();
    await bucket.put('a', '2');
    await bucket.put('b', '2');
    expect([...scan]).toEqual([['a', '1']]);
  });

  it('scans a prefix, including one that has no upper bound', async () => {
    const bucket = db.bucket('b', { keys: 'view' });
    const keys = [[], [1], [1, 0], [1, 255], [1, 255, 255], [2], [255], [255, 255, 7]];
    for (const key of keys) await bucket.put(new Uint8Array(key), 'v', { durability: 'buffered' });
    const found = (prefix: number[], gt?: number[]): number[][] =>
      [
        ...bucket.keys({
          prefix: new Uint8Array(prefix),
          ...(gt === undefined ? {} : { gt: new Uint8Array(gt) }),
        }),
      ].map((key) => [...key]);
    expect(found([])).toEqual(keys);
    expect(found([1])).toEqual(keys.slice(1, 5));
    expect(found([1, 255])).toEqual(keys.slice(3, 5));
    expect(found([255])).toEqual(keys.slice(6));
    expect(found([1], [1, 0])).toEqual(keys.slice(3, 5));
    expect(found([1], [0])).toEqual(keys.slice(1, 5));
    expect([...bucket.keys({ prefix: new Uint8Array([1]), reverse: true, limit: 1 })]).toEqual([
      new Uint8Array([1, 255, 255]),
    ]);
  });

  it('reads and writes with the given encodings', async () => {
    const numbers: Encoding<number> = {
      encode: (value) => new Uint8Array([value >>> 8, value]),
      decode: (bytes) => (bytes[0] << 8) | bytes[1],
    };
    const bucket = db.bucket('n', { keys: numbers, values: 'json' });
    for (const n of [300, 7, 256]) await bucket.put(n, { n }, { durability: 'buffered' });
    expect([...bucket.keys({ gt: 7, lte: 300 })]).toEqual([256, 300]);
    expect(bucket.get(300)).toEqual({ n: 300 });
    expect(db.bucket('n', { keys: numbers, values: json<{ n: number }>() }).get(300)?.n).toBe(300);
    const raw = db.bucket('n', { keys: 'buffer', values: 'buffer' });
    const prefix = Buffer.from([1]);
    expect([...raw.keys({ prefix })]).toEqual([Buffer.from([1, 0]), Buffer.from([1, 44])]);
    expect(prefix).toEqual(Buffer.from([1]));
    expect(raw.get(Buffer.from([0, 7]))?.toString()).toBe('{"n":7}');
    expect(() => db.bucket('n', { keys: { encode: numbers.encode } as Encoding<number> })).toThrow(
      'an encoding is a name, or an object with the functions `encode` and `decode`',
    );
    await expect(raw.put('text' as never, Buffer.alloc(0))).rejects.toThrow(
      'a Uint8Array is wanted, not string',
    );
  });

  it('lets a cursor seek back after it has passed the end, and read keys and values as views', async () => {
    const bucket = db.bucket('b', { values: 'view' });
    for (const key of ['a', 'b', 'c']) await bucket.put(key, Buffer.from(key), { durability: 'buffered' });
    using cursor = bucket.cursor({ lt: 'c' });
    await bucket.put('aa', new Uint8Array(0));
    expect([cursor.next(), cursor.key, cursor.value]).toEqual([true, 'a', new Uint8Array([97])]);
    expect([cursor.next(), [...cursor.keyView], [...cursor.valueView]]).toEqual([true, [98], [98]]);
    expect([cursor.next(), cursor.next()]).toEqual([false, false]);
    expect(() => cursor.key).toThrow('a cursor is read while it stands on a key');
    cursor.seek('aa');
    expect([cursor.next(), cursor.key]).toEqual([true, 'b']);
    cursor.close();
    cursor.seek('a');
    expect(cursor.next()).toBe(false);
    using limited = bucket.cursor({ limit: 1, reverse: true });
    expect([limited.next(), limited.key, limited.next()]).toEqual([true, 'c', false]);
    limited.seek('b');
    expect(limited.next()).toBe(false);
    using late = bucket.cursor();
    await db.close();
    expect(() => late.next()).toThrow('the store is closed');
  });

  it('seeks in both directions within the range and the limit', async () => {
    const bucket = db.bucket();
    for (const key of ['b', 'd', 'f', 'h']) await bucket.put(key, key, { durability: 'buffered' });
    using up = bucket.keys({ gt: 'b', limit: 4 });
    up.seek('e');
    expect(up.next().value).toBe('f');
    up.seek('a');
    expect([...up]).toEqual(['d', 'f', 'h']);
    using down = bucket.keys({ lte: 'f', reverse: true });
    down.seek('e');
    expect(down.next().value).toBe('d');
    down.seek('z');
    expect([...down]).toEqual(['f', 'd', 'b']);
  });

  it('yields to the event loop in an asynchronous scan, and stops on abort', async () => {
    const bucket = db.bucket();
    const batch = db.batch();
    for (let i = 0; i < 3000; i++) batch.put(bucket, `k${String(i).padStart(4, '0')}`, 'v');
    await batch.write();
    let turns = 0;
    const turn = (): void => {
      turns++;
      immediate = setImmediate(turn);
    };
    let immediate = setImmediate(turn);
    let seen = 0;
    for await (const [key] of bucket.entries({ gte: 'k1000' })) {
      expect(key).toBe(`k${1000 + seen++}`);
      // Busy-wait, to simulate a slow consumer.
      if (seen % 100 === 0) for (const end = performance.now() + 10; performance.now() < end;);
    }
    clearImmediate(immediate);
    expect(seen).toBe(2000);
    expect(turns).toBeGreaterThan(5);
    expect(await bucket.count({ prefix: 'k01' })).toBe(100);
    const controller = new AbortController();
    const scan = bucket.keys({ signal: controller.signal });
    expect(scan.next().value).toBe('k0000');
    controller.abort(new Error('enough'));
    expect(() => scan.next()).toThrow('enough');
    expect(scan.next()).toEqual({ done: true, value: undefined });
  });

  it('deletes a range with one record, and keeps later writes to it', async () => {
    const bucket = db.bucket();
    await db.bucket('other').put('k0001', 'v');
    const batch = db.batch();
    for (let i = 0; i < 2500; i++) batch.put(bucket, `k${String(i).padStart(4, '0')}`, 'v');
    await batch.write();
    using snapshot = db.snapshot();
    await bucket.deleteRange({ gte: 'k0100', lt: 'k2400' });
    await db.flush();
    expect(db.stats()).toMatchObject({ rangeTombstones: 1, tombstones: 0 });
    await bucket.put('k0200', 'new');
    expect([bucket.get('k0100'), bucket.get('k0200'), bucket.get('k2400')]).toEqual([undefined, 'new', 'v']);
    expect(await bucket.count()).toBe(201);
    expect(await snapshot.bucket().count()).toBe(2500);
    await bucket.deleteRange({ gte: 'x', lt: 'a' });
    await reopen();
    expect(await db.bucket().count()).toBe(201);
    await db.bucket().deleteRange();
    await reopen();
    expect(await db.bucket().count()).toBe(0);
    expect(db.bucket('other').get('k0001')).toBe('v');
    const limited = { gte: 'a', limit: 1 };
    await expect(db.bucket().deleteRange(limited)).rejects.toThrow('neither limit nor reverse');
  });

  it('clears a range in batches, with a count, a limit and an abort signal', async () => {
    const bucket = db.bucket();
    const batch = db.batch();
    for (let i = 0; i < 2500; i++) batch.put(bucket, `k${String(i).padStart(4, '0')}`, 'v');
    await batch.write();
    expect(await bucket.clear({ limit: 3, reverse: true })).toBe(3);
    expect([...bucket.keys({ reverse: true, limit: 1 })]).toEqual(['k2496']);
    const told: number[] = [];
    const cleared = await bucket.clear({ gte: 'k0100' }, { onProgress: ({ keys }) => told.push(keys) });
    expect([cleared, told]).toEqual([2397, [1000, 2000, 2397]]);
    expect([...bucket.keys()]).toHaveLength(100);
    const signal = AbortSignal.abort(new Error('enough'));
    await expect(bucket.clear({}, { signal })).rejects.toThrow('enough');
    for (const limit of [-1, 0.5, Number.NaN]) {
      await expect(bucket.clear({ limit })).rejects.toThrow(/limit is .* whole number from 0 on/);
      expect(() => bucket.keys({ limit })).toThrow(/limit is .* whole number from 0 on/);
    }
    expect(await bucket.clear({ limit: 0 })).toBe(0);
    expect(await bucket.count()).toBe(100);
  });

  it('verifies a backup of long values in small steps, and reports progress for each', async () => {
    for (let n = 0; n < 20; n++) await db.bucket().put(`k${n}`, 'v'.repeat(300_000));
    await db.flush();
    const checked = [0];
    const to = `${directory}-backup`;
    await db.backup(to, { onProgress: ({ checkedBytes }) => checked.push(checkedBytes) });
    rmSync(to, { recursive: true });
    expect(checked.at(-1)).toBeGreaterThan(6_000_000);
    expect(Math.max(...checked.slice(1).map((bytes, at) => bytes - checked[at]))).toBeLessThan(600_000);
  });

  it('accepts the empty key', async () => {
    const bucket = db.bucket();
    await bucket.put('', 'empty');
    await bucket.put('a', 'v');
    expect([bucket.get(''), [...bucket.keys()]]).toEqual(['empty', ['', 'a']]);
    await reopen();
    expect(await db.bucket().clear({ lt: 'a' })).toBe(1);
    expect([...db.bucket().keys()]).toEqual(['a']);
  });

  it('names the limit that an input exceeds, and keeps the old value', async () => {
    const bucket = db.bucket('b', { values: 'view' });
    await bucket.put('k', new Uint8Array([1]));
    await expect(bucket.put('x'.repeat(65_537), new Uint8Array(1))).rejects.toThrow(
      'a key has 65536 bytes at most; this one has 65537',
    );
    await expect(bucket.put('k', new Uint8Array(16 * 1024 * 1024 + 1))).rejects.toThrow(
      /16777216 bytes at most/,
    );
    expect(() => db.bucket('two words')).toThrow(/no spaces or control characters/);
    expect(() => db.bucket('b', { values: 'xml' as 'json' })).toThrow("no encoding is named 'xml'");
    expect(bucket.get('k')).toEqual(new Uint8Array([1]));
  });

  it('stops its worker thread when opening fails', async () => {
    await db.close();
    const clock = new NodeClock();
    const place = {
      disk: new NodeDisk({ reads: 'pread' }),
      directory: join(directory, 'log'),
      clock,
      logger: silentLogger,
    };
    const log = await new Promise<Log>((resolve, reject) => {
      Log.open(place, (outcome) => (outcome.ok ? resolve(outcome.value) : reject(outcome.error)));
    });
    const entries = log.group(1);
    const set = encodeWrite(
      { type: 'set', bucket: 'b', key: Uint8Array.of(1), value: new Uint8Array(4096) },
      0,
    );
    for (const payload of [set, set, Uint8Array.of(255)])
      entries.append({ index: entries.lastIndex + 1, term: 1, kind: EntryKind.Command, payload });
    await new Promise((resolve) => log.close(resolve));

    const begun: Worker[] = [];
    const ended: Worker[] = [];
    const onWorker = (worker: Worker): void => {
      begun.push(worker);
      worker.on('exit', () => ended.push(worker));
    };
    process.on('worker', onWorker);
    try {
      // Replaying a part of the log is enough to start the thread.
      await expect(open(directory, { tuning: { memtableBytes: 32 * 1024 } })).rejects.toMatchObject({
        code: 'FORMAT',
      });
      expect(begun).toHaveLength(1);
      await vi.waitFor(() => expect(ended).toHaveLength(1), 10_000);
    } finally {
      process.off('worker', onWorker);
      for (const worker of begun) await worker.terminate();
    }
  });

  it('refuses a second open and names the lock holder', async () => {
    await expect(open(directory)).rejects.toThrow(
      new RegExp(`is in use by process ${process.pid} .* this very process: .*globalThis`),
    );
    await db.close();
    await db.close();
    expect(readdirSync(directory)).not.toContain('LOCK');
    expect(() => db.bucket().get('k')).toThrow('the store is closed');
    await expect(db.bucket().put('k', 'v')).rejects.toThrow('the store is closed');
  });

  it('honours createIfMissing and errorIfExists', async () => {
    const other = join(directory, 'inner');
    await expect(open(other, { createIfMissing: false })).rejects.toMatchObject({ code: 'MISSING' });
    expect(existsSync(other)).toBe(false);
    await (await open(other, { errorIfExists: true })).close();
    await expect(open(other, { errorIfExists: true })).rejects.toMatchObject({ code: 'EXISTS' });
    await (await open(other, { createIfMissing: false })).close();
    for (const segmentBytes of [4095, 1e5 + 0.5, Number.NaN]) {
      await expect(open(other, { segmentBytes })).rejects.toThrow(/segmentBytes is .* from 4096 to/);
    }
  });

  it.each(['vote-a', 'vote-b'])(
    "refuses a node's directory that contains %s, and leaves it unchanged",
    async (name) => {
      const other = join(directory, 'node');
      await (await open(other, { segmentBytes: 64 * 1024 })).close();
      writeFileSync(join(other, name), '');
      const before = readdirSync(other, { recursive: true });
      await expect(open(other)).rejects.toMatchObject({
        code: 'NODE',
        message: expect.stringContaining(`${other} is that of a node`),
      });
      expect(readdirSync(other, { recursive: true })).toEqual(before);
    },
  );

  it('keeps its directory when the working directory changes', async () => {
    const from = process.cwd();
    mkdirSync(join(directory, 'here'));
    mkdirSync(join(directory, 'there'));
    try {
      process.chdir(join(directory, 'here'));
      const other = await open('./store', { segmentBytes: 64 * 1024 });
      process.chdir(join(directory, 'there'));
      await other.bucket().put('k', 'v');
      await other.flush();
      await other.close();
      expect(readdirSync('.')).toEqual([]);
      expect(readdirSync('../here/store').sort()).toEqual(['log', 'tables']);
      await using again = await open('../here/store', { createIfMissing: false });
      expect(again.bucket().get('k')).toBe('v');
    } finally {
      process.chdir(from);
    }
  });

  it('uses little disk space when configured to', async () => {
    const other = join(directory, 'inner');
    await using small = await open(other, { segmentBytes: 64 * 1024 });
    await small.bucket().put('k', 'v');
    const files = readdirSync(other, { recursive: true, encoding: 'utf8' });
    const bytes = files.reduce((sum, name) => sum + statSync(join(other, name)).size, 0);
    expect(bytes).toBeLessThan(256 * 1024);
  });

  it('executes writes submitted before close, and refuses later ones', async () => {
    const bucket = db.bucket();
    const value = 'x'.repeat(1000);
    const writes = Array.from({ length: 500 }, (_none, n) =>
      bucket.put(`k${n}`, value, { durability: n % 2 === 0 ? 'sync' : 'buffered' }),
    );
    const closed = db.close();
    await expect(bucket.put('late', value)).rejects.toMatchObject({ code: 'CLOSED' });
    await Promise.all(writes);
    await closed;
    db = await open(directory);
    expect(await db.bucket().count()).toBe(500);
  });

  it('includes queued earlier writes in a flush or compaction', async () => {
    const bucket = db.bucket();
    const value = 'x'.repeat(1000);
    const fill = (prefix: string): Promise<void>[] =>
      Array.from({ length: 200 }, (_none, n) =>
        bucket.put(`${prefix}${n}`, value, { durability: 'buffered' }),
      );
    const writes = fill('a');
    await db.flush();
    expect(db.stats()).toMatchObject({ entries: 200, waitingWrites: 0 });
    expect(db.stats().memtableBytes).toBeLessThan(value.length);
    writes.push(...fill('b'));
    await db.compact();
    expect(db.stats()).toMatchObject({ entries: 400, tables: 1 });
    expect(db.stats().memtableBytes).toBeLessThan(value.length);
    writes.push(...fill('c'));
    const flushed = db.flush();
    await db.close();
    await Promise.all([...writes, flushed]);
    db = await open(directory);
    expect(await db.bucket().count()).toBe(600);
  });

  it('includes queued earlier writes in a clear', async () => {
    const bucket = db.bucket();
    const writes = Array.from({ length: 200 }, (_none, n) =>
      bucket.put(`k${String(999 - n)}`, 'x'.repeat(1000), { durability: 'buffered' }),
    );
    expect(await bucket.clear()).toBe(200);
    await Promise.all(writes);
    expect([...bucket.keys()]).toEqual([]);
  });

  it('releases an unreachable snapshot, but not a reachable one', async () => {
    const bucket = db.bucket();
    await bucket.put('a', '1');
    const read = db.snapshot().bucket();
    for (let n = 0; n < 100; n++) db.snapshot();
    await bucket.put('a', '2');
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    await vi.waitFor(
      () => {
        collect();
        expect(db.stats().snapshots).toBe(1);
      },
      { timeout: 10_000 },
    );
    expect(read.get('a')).toBe('1');
  });

  it('closes at the end of an `await using` scope', async () => {
    const other = join(directory, 'inner');
    {
      await using inner = await open(other);
      await inner.bucket().put('k', 'v', { durability: 'buffered' });
    }
    await using again = await open(other);
    expect(again.bucket().get('k')).toBe('v');
  });
});
