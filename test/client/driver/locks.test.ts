import { describe, expect, it } from 'vitest';
import { type Answer, OK, Stage } from './stage.ts';

const NOT_OK: Answer = { case: 'result', value: {} };

async function held() {
  const stage = new Stage();
  const db = await stage.connect();
  stage.onRequest = ({ answer }) => answer(OK);
  const startMs = stage.nowMs;
  return { stage, db, startMs, lock: await stage.until(db.lock('l', { ttlMs: 900 })) };
}

describe('a lock', () => {
  it('is waited for while one node after another dies', async () => {
    const stage = new Stage(5);
    const db = await stage.connect();
    const dead = new Set<number>();
    stage.onHello = (seen) => (dead.has(seen.node) ? seen.connection.close() : stage.welcome(seen));
    stage.onRequest = ({ request: { body }, node, connection, answer }) => {
      if (dead.size === 4) answer(body.case === 'awaitChange' ? NOT_OK : OK);
      else if (body.case !== 'awaitChange') answer({ case: 'result', value: { value: Uint8Array.of(1) } });
      else
        stage.seams.clock.after(1000, () => {
          dead.add(node);
          connection.close();
        });
    };
    expect((await stage.until(db.lock('l'))).isHeld).toBe(true);
  });

  it('renews itself every third of its time to live, until a renewal is refused', async () => {
    const { stage, lock } = await held();
    await stage.pass(1000);
    expect([stage.seen.length, lock.isHeld, lock.token]).toEqual([4, true, 7]);
    stage.onRequest = ({ answer }) => answer(NOT_OK);
    await stage.pass(300);
    expect([lock.signal.reason?.code, lock.isHeld]).toEqual(['LOCK_LOST', false]);
  });

  it('is lost at 90 % of its time to live without a renewal', async () => {
    const { stage, lock, startMs } = await held();
    stage.onRequest = () => {};
    await stage.until(new Promise((resolve) => lock.signal.addEventListener('abort', resolve)));
    expect(stage.nowMs - startMs).toBeCloseTo(810, 1);
  });

  it('is not trusted by a process that was paused, even before its timers run', async () => {
    const { stage, lock } = await held();
    stage.process.pause();
    await stage.pass(1000);
    expect([lock.signal.aborted, lock.isHeld]).toEqual([false, false]);
  });

  it('is lost, and leaves no timer, when its client closes', async () => {
    const { stage, db, lock } = await held();
    await stage.close(db);
    expect(lock.isHeld).toBe(false);
  });

  it('is renewed before it is returned if acquiring was slow', async () => {
    const stage = new Stage();
    const lock = (await stage.connect()).tryLock('l', { ttlMs: 900 });
    await stage.pass(400);
    stage.seen[0].answer(OK);
    (await stage.request(2)).answer(NOT_OK);
    expect(await stage.until(lock)).toBeUndefined();
  });

  it('is released if acquiring ends in doubt', async () => {
    const stage = new Stage();
    await expect(stage.until((await stage.connect()).lock('l', { timeoutMs: 50 }))).rejects.toMatchObject({
      code: 'TIMEOUT',
    });
    expect((await stage.request(3)).request.body.value).toMatchObject({
      guards: [{ operand: { case: 'value' } }],
      success: [{ kind: { case: 'delete' } }],
    });
  });
});

describe('a transaction', () => {
  it('runs again if its callback failed on reads that do not belong together', async () => {
    const stage = new Stage();
    const db = await stage.connect();
    let runs = 0;
    stage.onRequest = ({ request, answer }) =>
      answer(
        request.body.case === 'transaction' ? { case: 'transaction', value: { succeeded: runs === 2 } } : OK,
      );
    const transaction = db.transaction(async (txn) => {
      await Promise.all(['a', 'b', 'a'].map((key) => txn.get(db.bucket(), key)));
      txn.put(db.bucket(), 'c', 'never written');
      throw new Error(`run ${++runs}`);
    });
    await expect(stage.until(transaction)).rejects.toThrow('run 2');
    expect(stage.seen[2].request.body.value).toMatchObject({ guards: [{}, {}], success: [] });
  });

  it('gives up conflicts at its timeout', async () => {
    const stage = new Stage();
    const db = await stage.connect();
    stage.onRequest = ({ answer }) => answer({ case: 'transaction', value: {} });
    const transaction = db.transaction((txn) => txn.put(db.bucket(), 'k', 'v'), { timeoutMs: 500 });
    await expect(stage.until(transaction)).rejects.toMatchObject({ code: 'TIMEOUT', mayHaveApplied: false });
    expect(stage.seen.length).toBeGreaterThan(5);
  });

  it('refuses a write after its callback has returned', async () => {
    const db = await new Stage().connect();
    const txn = await db.transaction((inner) => inner);
    expect(() => txn.put(db.bucket(), 'k', 'v')).toThrow('the transaction is over');
  });
});
