import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { ChangeType, ErrorCode } from '../../../src/wire/envelopedb_pb.ts';
import { type Answer, refusal, Stage } from './stage.ts';

const EXPIRED = refusal(ErrorCode.FEED_EXPIRED);

function page(keys: string, next?: string): Answer {
  const entries = [...keys].map((key) => ({ key: utf8(key) }));
  return { case: 'page', value: { entries, next: next === undefined ? undefined : utf8(next) } };
}

function changes(position: string, keys = ''): Answer {
  const puts = [...keys].map((key) => ({ type: ChangeType.PUT, key: utf8(key), value: utf8('v') }));
  return { case: 'changes', value: { position, changes: puts } };
}

function kindsOf({ seen }: Stage): unknown[] {
  return seen.map(({ request }) => request.body.case);
}

describe('a scan', () => {
  it.each([
    [false, 'start'],
    [true, 'end'],
  ])('resumes after its last page with the rest of the limit (reverse: %s)', async (reverse, bound) => {
    const stage = new Stage();
    const keys = (await stage.connect()).bucket().keys({ limit: 3, reverse }).toArray();
    const first = await stage.request(1);
    first.answer(page('ab', 'c'));
    await stage.request(2);
    first.connection.destroy();
    const second = await stage.request(3);
    expect(second.request.body.value).toMatchObject({ [bound]: utf8('c'), limit: 1 });
    second.answer(page('c', 'd'));
    expect(await stage.until(keys)).toEqual(['a', 'b', 'c']);
  });

  it('gives credit only for pages that were read, and cancels when its loop exits', async () => {
    const stage = new Stage();
    const scan = (await stage.connect()).bucket().keys();
    const next = scan.next();
    const { answer } = await stage.request(1);
    answer(page('ab', 'c'));
    answer(page('cd', 'e'));
    await stage.until(next);
    await stage.pass(10);
    expect(kindsOf(stage)).toEqual(['scan']);
    for await (const key of scan) if (key === 'c') break;
    await stage.pass(10);
    expect(kindsOf(stage)).toEqual(['scan', 'credit', 'cancel']);
  });

  it('times out while it waits for a page, but not while its reader is slow', async () => {
    const stage = new Stage();
    const scan = (await stage.connect()).bucket().keys({ timeoutMs: 100 });
    const next = scan.next();
    (await stage.request(1)).answer(page('a', 'b'));
    await stage.until(next);
    await stage.pass(1000);
    const startMs = stage.nowMs;
    await expect(stage.until(scan.next())).rejects.toMatchObject({ code: 'TIMEOUT' });
    expect(stage.nowMs - startMs).toBeCloseTo(100, 1);
  });

  it('throws the reason of its signal, also while it waits', async () => {
    const stage = new Stage();
    const stop = new AbortController();
    const next = (await stage.connect()).bucket().keys({ signal: stop.signal }).next();
    await stage.request(1);
    stop.abort('enough');
    await expect(next).rejects.toBe('enough');
    expect((await stage.request(2)).request.body.case).toBe('cancel');
  });
});

describe('a feed', () => {
  it('gives a new position only to the last change of a response', async () => {
    const stage = new Stage();
    const opening = (await stage.connect()).bucket().feed();
    const { answer } = await stage.request(1);
    for (const response of [changes('1'), changes('2'), changes('3', 'ab')]) answer(response);
    await stage.pass(10);
    const feed = await opening;
    const positions = [
      (await feed.next()).value?.position,
      feed.position,
      (await feed.next()).value?.position,
      feed.position,
    ];
    expect(positions).toEqual(['2', '2', '3', '3']);
  });

  it('keeps the position of its unread changes when it is closed', async () => {
    const stage = new Stage();
    stage.onRequest = ({ answer }) => answer(changes('2', 'a'));
    const feed = await stage.until((await stage.connect()).bucket().feed({ position: '1' }));
    feed.close();
    expect([await feed.next(), feed.position]).toEqual([{ done: true }, '1']);
  });

  it('outlasts an outage that is longer than its timeout', async () => {
    const stage = new Stage(1);
    const opening = (await stage.connect()).bucket().feed({ timeoutMs: 100 });
    (await stage.request(1)).answer(changes('1'));
    const next = (await stage.until(opening)).next();
    stage.network.block('client', 'node1');
    await stage.pass(10_000);
    stage.onRequest = ({ request: { body }, answer }) => {
      if (body.case === 'feed') answer(changes(`after ${body.value.position}`, 'k'));
    };
    stage.network.healAll();
    expect((await stage.until(next)).value).toMatchObject({ type: 'put', key: 'k', position: 'after 1' });
  });

  it('asks each other node once for an expired position, and skips one that is down', async () => {
    const stage = new Stage(4);
    const bucket = (await stage.connect()).bucket();
    stage.onHello = (seen) => (seen.node === 2 ? seen.connection.destroy() : stage.welcome(seen));
    stage.onRequest = ({ answer }) => answer(EXPIRED);
    await expect(stage.until(bucket.feed({ position: '1' }))).rejects.toMatchObject({ code: 'FEED_EXPIRED' });
    expect(stage.seen.map(({ node }) => node)).toEqual([1, 3, 4]);
    stage.onRequest = ({ node, answer }) => answer(node === 4 ? changes('2') : EXPIRED);
    expect((await stage.until(bucket.feed({ position: '1' }))).position).toBe('2');
  });
});
