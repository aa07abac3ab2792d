import { describe, expect, it } from 'vitest';
import { ErrorCode } from '../../../src/wire/envelopedb_pb.ts';
import { OK, refusal, Stage } from './stage.ts';

const NO_SESSION = refusal(ErrorCode.NO_SESSION);

/** A client that has session 1. */
async function withSession() {
  const stage = new Stage();
  const db = await stage.connect();
  stage.onRequest = ({ request, answer }) => answer(request.once?.session === 0n ? NO_SESSION : OK);
  await stage.until(db.bucket().put('k', 'v'));
  stage.onRequest = () => {};
  stage.seen.length = 0;
  return { stage, db, bucket: db.bucket() };
}

describe('a write', () => {
  it('is repeated with the same Once and bytes after its reply was lost', async () => {
    const { stage, db } = await withSession();
    const value = Uint8Array.of(1);
    const put = db.bucket('b', { values: 'view' }).put('k', value);
    value[0] = 2;
    const first = await stage.request(1);
    first.connection.destroy();
    const second = await stage.request(2);
    second.answer(OK);
    expect(await stage.until(put)).toBe(7);
    expect(first.request.once).toMatchObject({ session: 1n, lane: 0, number: 2n, repeated: false });
    expect(second.request.once).toEqual({ ...first.request.once, repeated: true });
    expect(second.request.body.value).toMatchObject({ kind: { value: { value: Uint8Array.of(1) } } });
  });

  it('takes the lane that was freed last, and keeps it until it ends', async () => {
    const { stage, bucket } = await withSession();
    const puts = [0, 1, 2].map(() => bucket.put('k', 'v'));
    await stage.request(3);
    for (const at of [0, 2]) stage.seen[at].answer(OK);
    await stage.until(puts[2]);
    for (let count = 0; count < 3; count++) void bucket.put('k', 'v');
    await stage.request(6);
    expect(stage.seen.map(({ request }) => request.once?.lane)).toEqual([0, 1, 2, 2, 0, 3]);
  });

  it('shares one new session with the other writes that were refused', async () => {
    const { stage, db, bucket } = await withSession();
    const puts = [0, 1, 2].map(() => bucket.put('k', 'v'));
    await stage.request(3);
    stage.onRequest = ({ answer }) => answer(OK);
    for (const at of [0, 1]) stage.seen[at].answer(NO_SESSION);
    await stage.until(puts[0]);
    stage.seen[2].answer(NO_SESSION);
    await stage.until(Promise.all(puts));
    await stage.close(db);
    expect([stage.sessions, stage.closedSessions]).toEqual([2, [2n]]);
  });

  it('keeps its session while it is in doubt, and fails if that has expired', async () => {
    const { stage, bucket } = await withSession();
    const [doubtful, other] = [bucket.put('k', 'v'), bucket.put('k', 'w')];
    (await stage.request(2)).answer(NO_SESSION);
    (await stage.request(3)).answer(OK);
    await stage.until(other);
    stage.seen[0].answer(refusal(ErrorCode.UNKNOWN_OUTCOME, { retryable: true, mayHaveApplied: true }));
    const again = await stage.request(4);
    expect(again.request.once).toMatchObject({ session: 1n, repeated: true });
    again.answer(refusal(ErrorCode.NO_SESSION, { mayHaveApplied: true }));
    await expect(stage.until(doubtful)).rejects.toMatchObject({ code: 'NO_SESSION', mayHaveApplied: true });
  });

  it('starts afresh when the node vouches that no attempt took effect', async () => {
    const stage = new Stage();
    void (await stage.connect()).bucket().put('k', 'v');
    (await stage.request(1)).connection.destroy();
    (await stage.request(2)).answer(NO_SESSION);
    await stage.request(3);
    expect(stage.seen.map(({ request }) => request.once)).toMatchObject([
      { session: 0n, repeated: false },
      { session: 0n, repeated: true },
      { session: 1n, repeated: false },
    ]);
  });

  it.each([
    ['DENIED', true],
    ['WRONG_TYPE', false],
  ] as const)(
    'that is repeated and answered %s has the mayHaveApplied of the node: %s',
    async (code, mayHaveApplied) => {
      const { stage, bucket } = await withSession();
      const put = bucket.put('k', 'v');
      (await stage.request(1)).connection.destroy();
      (await stage.request(2)).answer(refusal(ErrorCode[code], { mayHaveApplied }));
      await expect(stage.until(put)).rejects.toMatchObject({ code, mayHaveApplied });
    },
  );

  it('may have applied after a timeout, unless every attempt was refused', async () => {
    const { stage, bucket } = await withSession();
    const put = (): Promise<number> => stage.until(bucket.put('k', 'v', { timeoutMs: 2 }));
    await expect(put()).rejects.toMatchObject({ code: 'TIMEOUT', mayHaveApplied: true });
    stage.onRequest = ({ answer }) => answer(refusal(ErrorCode.UNAVAILABLE, { retryable: true }));
    await expect(put()).rejects.toMatchObject({ code: 'TIMEOUT', mayHaveApplied: false });
  });
});

it('closing waits at most a second for the session to close', async () => {
  const { stage, db } = await withSession();
  stage.network.block('client', 'node1');
  const startMs = stage.nowMs;
  await stage.until(db.close());
  expect(stage.nowMs - startMs).toBeCloseTo(1000, 1);
  expect(stage.process.holdings.timers).toBe(0);
});
