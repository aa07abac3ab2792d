import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { movedMessage, retiredMessage } from '../../../src/base/retirement.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { ErrorCode } from '../../../src/wire/envelopedb_pb.ts';
import { encodeResponse } from '../../../src/wire/messages.ts';
import { OK, refusal, Stage } from './stage.ts';

describe('a retired cluster', () => {
  function retired(successor: string): Stage {
    const stage = new Stage(2);
    const error = (message: string) =>
      ({ case: 'error', value: { code: ErrorCode.UNAVAILABLE, message, retryable: true } }) as const;
    const retirement = { successor: [successor], ids: [], isServing: true };
    stage.onRequest = (seen) => {
      if (seen.node === 2) return seen.answer(OK);
      stage.leaders = [2];
      stage.onHello = (hello) =>
        hello.node === 1 ? hello.answer(error(movedMessage(retirement))) : stage.welcome(hello);
      seen.answer(error(retiredMessage(retirement)));
      seen.connection.write(encodeResponse({ id: 0, body: error(movedMessage(retirement)) }));
    };
    return stage;
  }

  it('sends the driver on, which repeats its write there under the same number', async () => {
    const stage = retired('node2:9002');
    const db = await stage.connect();
    await stage.until(db.bucket().increment('k', 1));
    const [first, second] = stage.seen;
    expect([first.node, second.node]).toEqual([1, 2]);
    expect(second.request.once).toEqual(first.request.once);
    await stage.close(db);
  });

  it("is dialled with pauses while the successor's name leads to it", async () => {
    const stage = retired('node1:9001');
    void (await stage.connect())
      .bucket()
      .put('k', 'v')
      .catch(() => {});
    await stage.pass(1000);
    expect(stage.accepted.length).toBeLessThan(20);
  });
});

describe('connecting', () => {
  it('succeeds if any address answers, and fails once all have failed', async () => {
    const stage = new Stage();
    await stage.close(await stage.connect('node1:1,node2'));
    await expect(stage.connect('node1:1,node2:1')).rejects.toMatchObject({ code: 'CONNECTION' });
    expect(stage.process.holdings.timers).toBe(0);
  });

  it.each([
    ['node1', 3000],
    [':password@node1', 10_000],
  ])('gives up %s after %d ms of silence', async (hosts, ms) => {
    const stage = new Stage();
    stage.onHello = () => {};
    await expect(stage.connect(hosts)).rejects.toMatchObject({ code: 'CONNECTION' });
    expect(stage.nowMs - ms).toBeGreaterThanOrEqual(0);
    expect(stage.nowMs - ms).toBeLessThan(300);
  });

  it('ends at its timeout', async () => {
    const stage = new Stage();
    stage.onHello = () => {};
    await expect(stage.connect('node1', { timeoutMs: 40 })).rejects.toMatchObject({ code: 'TIMEOUT' });
    expect(stage.process.holdings.timers).toBe(0);
  });

  it('recognizes a server that is not EnvelopeDB', async () => {
    const stage = new Stage();
    stage.greeting = utf8('-ERR unknown command\r\n');
    await expect(stage.connect()).rejects.toMatchObject({
      code: 'PROTOCOL',
      message: expect.stringContaining('not EnvelopeDB'),
    });
  });

  it('keeps one connection to a node that has two addresses', async () => {
    const stage = new Stage();
    const db = await stage.connect('node1:9002,node1');
    stage.onRequest = ({ answer }) => answer(OK);
    await stage.until(db.bucket().get('k'));
    await stage.pass(5000);
    expect([stage.accepted, stage.process.holdings.connections]).toEqual([[1, 1], 1]);
  });

  it('fails waiting calls at once when every node refuses the login', async () => {
    const stage = new Stage();
    const db = await stage.connect();
    stage.onHello = ({ answer }) => answer(refusal(ErrorCode.UNAUTHENTICATED));
    stage.onRequest = ({ connection }) => connection.destroy();
    await expect(stage.until(db.bucket().put('k', 'v'))).rejects.toMatchObject({
      code: 'UNAUTHENTICATED',
      mayHaveApplied: true,
    });
    expect(stage.nowMs).toBeLessThan(1000);
  });
});

describe('routing', () => {
  it("follows the key's slot, and a pushed map", async () => {
    const stage = new Stage();
    stage.leaders = [1, 2, 1, 3];
    const bucket = (await stage.connect('node1,node2,node3')).bucket();
    stage.onRequest = ({ answer }) => answer(OK);
    await stage.pass(10);
    // The slots are 3300, 7365, 12739 and 3300.
    for (const key of ['b', 'c', '123456789', '{b}123456789']) await stage.until(bucket.get(key));
    stage.leaders = [2];
    stage.seen[0].connection.write(encodeResponse({ body: { case: 'shardMap', value: stage.map } }));
    await stage.pass(10);
    await stage.until(bucket.get('b'));
    expect(stage.seen.map(({ node }) => node)).toEqual([1, 2, 3, 1, 2]);
  });

  it('uses another node while it dials the leader', async () => {
    const stage = new Stage();
    stage.leaders = [3];
    const bucket = (await stage.connect()).bucket();
    stage.onRequest = ({ answer }) => answer(OK);
    await stage.until(bucket.get('k'));
    await stage.pass(10);
    await stage.until(bucket.get('k'));
    expect(stage.seen.map(({ node }) => node)).toEqual([1, 3]);
  });

  it('does not use an address of the map that leads to another cluster', async () => {
    const stage = new Stage();
    stage.leaders = [3];
    stage.onHello = (seen) => stage.welcome(seen, seen.node === 3 ? 99n : 1n);
    const bucket = (await stage.connect()).bucket();
    stage.onRequest = ({ answer }) => answer(OK);
    await stage.until(bucket.get('k'));
    await stage.pass(10);
    await stage.until(bucket.get('k'));
    expect([stage.accepted, stage.seen.map(({ node }) => node)]).toEqual([
      [1, 3],
      [1, 1],
    ]);
  });

  it('leaves two nodes that keep refusing, for those that only the map names', async () => {
    const stage = new Stage(5);
    const bucket = (await stage.connect('node1,node2')).bucket();
    await stage.pass(10);
    stage.onRequest = ({ node, answer }) =>
      answer(node <= 2 ? refusal(ErrorCode.UNAVAILABLE, { retryable: true }) : OK);
    expect(await stage.until(bucket.has('k'))).toBe(true);
  });

  it('keeps a connection that answers pings, and leaves a silent one after 3 s', async () => {
    const stage = new Stage();
    const bucket = (await stage.connect()).bucket();
    await stage.pass(10_000);
    expect(stage.accepted).toEqual([1]);
    stage.network.block('node1', 'client');
    stage.onRequest = ({ answer }) => answer(OK);
    expect(await stage.until(bucket.has('k'))).toBe(true);
    expect(stage.nowMs).toBeLessThan(13_500);
  });

  it.each([
    ['an oversized frame', Uint8Array.of(2, 0, 0, 1)],
    ['a malformed response', Uint8Array.of(0, 0, 0, 1, 0xff)],
  ])('drops a connection after %s, and retries', async (_what, bytes) => {
    const stage = new Stage();
    const has = (await stage.connect()).bucket().has('k');
    const first = await stage.request(1);
    first.connection.write(bytes);
    const second = await stage.request(2);
    second.answer(OK);
    expect([await stage.until(has), second.connection === first.connection]).toEqual([true, false]);
  });
});

describe('calls', () => {
  it('go out in one write, and are answered in any order', async () => {
    const stage = new Stage();
    const bucket = (await stage.connect()).bucket();
    stage.chunks = 0;
    const values = Promise.all(['a', 'b', 'c'].map((key) => bucket.get(key)));
    await stage.request(3);
    for (const at of [2, 0, 1])
      stage.seen[at].answer({ case: 'result', value: { ok: true, value: utf8(`${at}`) } });
    expect([await stage.until(values), stage.chunks]).toEqual([['0', '1', '2'], 1]);
  });

  it.each([30, 2345])('time out after exactly %d ms, and name the last failure', async (timeoutMs) => {
    const stage = new Stage();
    const bucket = (await stage.connect()).bucket();
    stage.onRequest = ({ answer }) => answer(refusal(ErrorCode.OVERLOADED, { retryable: true }));
    const startMs = stage.nowMs;
    await expect(stage.until(bucket.get('k', { timeoutMs }))).rejects.toMatchObject({
      code: 'TIMEOUT',
      mayHaveApplied: false,
      message: expect.stringContaining('the node says no'),
    });
    expect(stage.nowMs - startMs).toBeCloseTo(timeoutMs, 1);
    expect(stage.seen[1].request.timeoutMs).toBeLessThan(timeoutMs);
  });

  it('send their whole timeout and no more, whatever fraction the clock shows', async () => {
    const stage = new Stage();
    const bucket = (await stage.connect()).bucket();
    stage.onRequest = ({ answer }) => answer(OK);
    for (let call = 0; call < 50; call++) await stage.until(bucket.get('k', { timeoutMs: 30 }));
    expect(new Set(stage.seen.map(({ request }) => request.timeoutMs))).toEqual(new Set([30]));
  });

  it('share one listener on a signal, and send Cancel when it aborts', async () => {
    const stage = new Stage();
    const bucket = (await stage.connect()).bucket();
    const stop = new AbortController();
    const calls = Promise.allSettled(
      Array.from({ length: 20 }, () => bucket.get('k', { signal: stop.signal })),
    );
    const { request } = await stage.request(20);
    expect(getEventListeners(stop.signal, 'abort').length).toBe(1);
    stop.abort('enough');
    expect(await calls).toEqual(Array(20).fill({ status: 'rejected', reason: 'enough' }));
    expect((await stage.request(40)).request).toMatchObject({ id: request.id, body: { case: 'cancel' } });
    expect(getEventListeners(stop.signal, 'abort')).toEqual([]);
    await expect(bucket.get('k', { signal: stop.signal })).rejects.toBe('enough');
  });

  it('fail when the client closes, and afterwards', async () => {
    const stage = new Stage();
    const db = await stage.connect();
    const calls = Promise.allSettled([
      db.bucket().get('k'),
      db.bucket().put('k', 'v'),
      db.bucket().keys().next(),
    ]);
    await stage.request(3);
    await stage.close(db);
    expect(await calls).toMatchObject(
      [false, true, false].map((mayHaveApplied) => ({ reason: { code: 'CLOSED', mayHaveApplied } })),
    );
    const later = await Promise.allSettled([
      db.bucket().put('k', 'v'),
      db.bucket().keys().next(),
      db.bucket().feed(),
      db.lock('l'),
    ]);
    expect(later).toMatchObject(Array(4).fill({ reason: { code: 'CLOSED', mayHaveApplied: false } }));
  });

  it('are refused before they are sent if an argument is wrong', async () => {
    const stage = new Stage();
    const db = await stage.connect();
    const foreign = (await stage.connect()).bucket();
    const bucket = db.bucket();
    const calls = await Promise.allSettled([
      bucket.put('k', 'v'.repeat(1000)),
      bucket.put('k', 'v', { ttlMs: 0 }),
      bucket.put('k', 'v', { ttl: 5 } as never),
      bucket.putIf('k', 'v', undefined as never),
      bucket.expire('k', -1),
      bucket.increment('k', 0.5),
      bucket.increment('k', 2n ** 63n),
      bucket.get('k', { timeoutMs: Number.NaN }),
      bucket.get('k', { maxAgeMs: 5 }),
      bucket.vectorSearch({ key: 'k' }, [1], { count: 2 ** 40 }),
      db.batch().check(bucket, 'k', { type: 'absent' }).write(),
      db.transaction((txn) => txn.get(foreign, 'k')),
    ]);
    expect(calls).toMatchObject(Array(calls.length).fill({ reason: { code: 'INVALID' } }));
    await stage.pass(10);
    expect(stage.seen).toEqual([]);
  });

  it('round a time to live up', async () => {
    const stage = new Stage();
    stage.onRequest = ({ answer }) => answer(OK);
    await stage.until((await stage.connect()).bucket().put('k', 'v', { ttlMs: 0.2 }));
    expect(stage.seen[0].request.body.value).toMatchObject({ kind: { value: { ttlMs: 1n } } });
  });
});
