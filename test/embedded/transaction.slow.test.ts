import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Database, json, open, type Transaction } from '../../src/index.ts';
import { runs } from '../long.ts';
import { scratchFolder } from '../scratch_folder.ts';

/** More bytes than one event-loop turn executes, so later writes must queue. */
const LARGE = 'x'.repeat(64 * 1024);

let directory = '';
let db: Database;

beforeEach(async () => {
  directory = scratchFolder();
  db = await open(directory);
});

afterEach(async () => {
  await db.close();
});

describe('a transaction', () => {
  it('loses none of 2000 increments from 50 callers during large writes', async () => {
    const counters = db.bucket('counters', { values: json<number>() });
    const caller = async (): Promise<void> => {
      for (let n = 0; n < 40; n++) {
        if (n % 10 === 0) void db.bucket('other').put('large', LARGE, { durability: 'buffered' });
        await db.transact((txn) => txn.put(counters, 'n', (txn.get(counters, 'n') ?? 0) + 1), {
          durability: n % 2 === 0 ? 'sync' : 'buffered',
        });
      }
    };
    await Promise.all(Array.from({ length: 50 }, caller));
    expect(counters.get('n')).toBe(2000);
  });

  it('gives a unique address to one user and rejects the others', async () => {
    const users = db.bucket('users', { values: json<{ email: string }>() });
    const byEmail = db.bucket('users-by-email');
    void db.bucket('other').put('large', LARGE);
    const signUp = (id: string, email: string): Promise<boolean> =>
      db.transact((txn) => {
        if (txn.has(byEmail, email)) return false;
        txn.put(byEmail, email, id).put(users, id, { email });
        return true;
      });
    const outcomes = await Promise.all(
      Array.from({ length: 200 }, (_none, n) => signUp(`user${n}`, `${n % 20}@example.org`)),
    );
    expect(outcomes.filter((isNew) => isNew)).toHaveLength(20);
    const owners = [...users.entries()].map(([id, { email }]) => [email, id]);
    expect(owners.sort()).toEqual([...byEmail.entries()]);
  });

  it('reads its own writes, also in forward and reverse ranges', async () => {
    const bucket = db.bucket('b');
    await db.batch().put(bucket, 'a', '1').put(bucket, 'b', '1').put(bucket, 'd', '1').write();
    const seen = await db.transact((txn) => {
      txn.put(bucket, 'b', '2').delete(bucket, 'd').put(bucket, 'c', '2').put(bucket, 'e', '2');
      txn.put(db.bucket('a'), 'c', 'of another bucket');
      return {
        values: ['a', 'b', 'c', 'd'].map((key) => txn.get(bucket, key)),
        has: [txn.has(bucket, 'c'), txn.has(bucket, 'd')],
        all: txn.entries(bucket),
        last: txn.entries(bucket, { lt: 'e', reverse: true, limit: 2 }),
        none: txn.entries(bucket, { prefix: 'd' }),
      };
    });
    expect(seen).toEqual({
      values: ['1', '2', '2', undefined],
      has: [true, false],
      all: [
        ['a', '1'],
        ['b', '2'],
        ['c', '2'],
        ['e', '2'],
      ],
      last: [
        ['c', '2'],
        ['b', '2'],
      ],
      none: [],
    });
    expect([...bucket.entries()]).toEqual(seen.all);
  });

  it('writes nothing and rethrows when its function throws', async () => {
    const bucket = db.bucket('b');
    const reason = { not: 'an error' };
    const outcome = db.transact((txn) => {
      txn.put(bucket, 'a', '1');
      throw reason;
    });
    expect(await outcome.catch((thrown: unknown) => thrown)).toBe(reason);
    expect(bucket.has('a')).toBe(false);
    expect(await db.transact((txn) => txn.has(bucket, 'a'))).toBe(false);
  });

  it('rejects a function that returns a promise, and writes nothing', async () => {
    const bucket = db.bucket('b');
    // @ts-expect-error: the compiler rejects it too.
    const outcome = db.transact(async (txn: Transaction) => {
      txn.put(bucket, 'a', '1');
      await null;
      txn.put(bucket, 'b', '1');
    });
    await expect(outcome).rejects.toMatchObject({ code: 'INVALID', message: /await .* before/ });
    expect([...bucket.keys()]).toEqual([]);
  });

  it('cannot be used after it has ended', async () => {
    const bucket = db.bucket('b');
    const kept = await db.transact((txn) => [txn] as const);
    expect(() => kept[0].get(bucket, 'a')).toThrow(/transaction is over/);
    expect(() => kept[0].put(bucket, 'a', '1')).toThrow(expect.objectContaining({ code: 'RELEASED' }));
  });

  it('fails and writes nothing when its function writes outside the transaction', async () => {
    const bucket = db.bucket('b');
    let around: Promise<unknown> = Promise.resolve();
    const calls: (() => Promise<unknown>)[] = [
      () => bucket.put('around', '1'),
      () => bucket.clear(),
      () => db.batch().put(bucket, 'around', '1').write(),
      () => db.transact(() => 1),
      () => db.flush(),
    ];
    for (const call of calls) {
      const outcome = db.transact((txn) => {
        txn.put(bucket, 'a', '1');
        around = call();
        around.catch(() => {});
      });
      await expect(outcome).rejects.toMatchObject({ code: 'INVALID', message: /through the transaction/ });
      await expect(around).rejects.toMatchObject({ code: 'INVALID' });
    }
    expect([...bucket.keys()]).toEqual([]);
    await bucket.put('b', '1');
  });

  it('finishes before the store closes when its function calls close', async () => {
    const bucket = db.bucket('b');
    let closed = Promise.resolve();
    await db.transact((txn) => {
      closed = db.close();
      txn.put(bucket, 'a', '1');
    });
    await closed;
    db = await open(directory);
    expect(db.bucket('b').get('a')).toBe('1');
  });

  it('matches a sequential model for any interleaving of calls', async () => {
    const keys = fc.constantFrom('a', 'b', 'c');
    const step = fc.oneof(
      { weight: 3, arbitrary: fc.record({ type: fc.constant('move' as const), from: keys, to: keys }) },
      { weight: 1, arbitrary: fc.record({ type: fc.constant('sum' as const), to: keys }) },
      { weight: 1, arbitrary: fc.record({ type: fc.constant('put' as const), key: keys }) },
      { weight: 1, arbitrary: fc.record({ type: fc.constant('swap' as const), key: keys, to: keys }) },
      { weight: 1, arbitrary: fc.constant({ type: 'large' as const }) },
      { weight: 1, arbitrary: fc.constant({ type: 'wait' as const }) },
    );
    let run = 0;
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
        const bucket = db.bucket(`run${run++}`, { values: json<number>() });
        const model = new Map<string, number>();
        const sum = (): number => [...model.values()].reduce((a, b) => a + b, 0);
        const told: Promise<unknown>[] = [];
        const expected: unknown[] = [];
        for (const [at, one] of steps.entries()) {
          if (one.type === 'large') void db.bucket('other').put('large', LARGE, { durability: 'buffered' });
          else if (one.type === 'wait') await new Promise((resolve) => setImmediate(resolve));
          else if (one.type === 'put') {
            told.push(bucket.put(one.key, at));
            expected.push(undefined);
            model.set(one.key, at);
          } else if (one.type === 'move') {
            const { from, to } = one;
            told.push(
              db.transact((txn) => {
                const value = txn.get(bucket, from);
                if (value === undefined) return null;
                txn.delete(bucket, from).put(bucket, to, value + (txn.get(bucket, to) ?? 0));
                return value;
              }),
            );
            const value = model.get(from);
            expected.push(value ?? null);
            if (value !== undefined) {
              model.delete(from);
              model.set(to, value + (model.get(to) ?? 0));
            }
          } else if (one.type === 'sum') {
            told.push(
              db.transact((txn) => {
                const total = txn.entries(bucket).reduce((all, [, value]) => all + value, 0);
                txn.put(bucket, one.to, total);
                return total;
              }),
            );
            expected.push(sum());
            model.set(one.to, sum());
          } else {
            const { key, to } = one;
            told.push(
              db
                .batch()
                .check(bucket, key, { type: model.has(key) ? 'present' : 'absent' })
                .check(bucket, to, { type: 'present' })
                .put(bucket, key, at)
                .delete(bucket, to)
                .writeIf(),
            );
            expected.push(model.has(to));
            if (model.has(to)) {
              model.set(key, at);
              model.delete(to);
            }
          }
        }
        expect(await Promise.all(told)).toEqual(expected);
        expect([...bucket.entries()]).toEqual([...model].sort());
      }),
      { numRuns: runs(40) },
    );
  });
});
