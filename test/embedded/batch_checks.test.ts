import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Bucket, type Database, type If, json, open } from '../../src/index.ts';
import { scratchFolder } from '../scratch_folder.ts';

let directory = '';
let db: Database;
let users: Bucket<string, { name: string }>;
let byEmail: Bucket<string, string>;

beforeEach(async () => {
  directory = scratchFolder();
  db = await open(directory);
  users = db.bucket('users', { values: json<{ name: string }>() });
  byEmail = db.bucket('users-by-email');
});

afterEach(async () => {
  await db.close();
});

describe('a batch with checks', () => {
  it('is written only once when many batches race on the same check', async () => {
    void db.bucket('other').put('large', 'x'.repeat(64 * 1024));
    const outcomes = await Promise.all(
      Array.from({ length: 100 }, (_none, n) =>
        db
          .batch()
          .check(byEmail, 'a@example.org', { type: 'absent' })
          .put(byEmail, 'a@example.org', `u${n}`)
          .put(users, `u${n}`, { name: 'A' })
          .writeIf({ durability: n % 2 === 0 ? 'sync' : 'buffered' }),
      ),
    );
    expect(outcomes.indexOf(true)).toBe(0);
    expect(outcomes.lastIndexOf(true)).toBe(0);
    expect([...users.keys()]).toEqual(['u0']);
  });

  it('accepts every condition of putIf, also on keys that it does not write', async () => {
    await users.put('alice', { name: 'Alice' });
    const revision = users.entry('alice')?.revision ?? 0;
    const holding: If<{ name: string }>[] = [
      { type: 'present' },
      { type: 'value', value: { name: 'Alice' } },
      { type: 'revision', revision },
    ];
    const failing: If<{ name: string }>[] = [
      { type: 'absent' },
      { type: 'value', value: { name: 'Bob' } },
      { type: 'revision', revision: revision - 1 },
    ];
    const attempt = (conditions: readonly If<{ name: string }>[], key: string): Promise<boolean> => {
      const batch = db.batch().put(byEmail, key, 'x');
      for (const condition of conditions) batch.check(users, 'alice', condition);
      return batch.writeIf();
    };
    for (const [at, condition] of holding.entries()) expect(await attempt([condition], `a${at}`)).toBe(true);
    for (const condition of failing) expect(await attempt([...holding, condition], 'b')).toBe(false);
    expect([...byEmail.keys()]).toEqual(['a0', 'a1', 'a2']);
    expect(await db.batch().check(users, 'bob', { type: 'revision', revision: 0 }).writeIf()).toBe(true);
  });

  it('copies the values of its conditions', async () => {
    const raw = db.bucket('raw', { keys: 'view', values: 'view' });
    await raw.put(new Uint8Array([1]), new Uint8Array([1]));
    const [key, value] = [new Uint8Array([1]), new Uint8Array([1])];
    const batch = db.batch().check(raw, key, { type: 'value', value }).put(byEmail, 'a', 'x');
    key[0] = 2;
    value[0] = 2;
    expect(await batch.writeIf()).toBe(true);
  });

  it('is rejected by `write`, which could not report a failed check', async () => {
    const batch = db.batch().check(byEmail, 'a', { type: 'present' }).put(byEmail, 'b', 'x');
    await expect(batch.write()).rejects.toMatchObject({ code: 'INVALID', message: /writeIf/ });
    expect(await batch.writeIf()).toBe(false);
    await batch.put(byEmail, 'b', 'x').write();
    batch.check(byEmail, 'a', { type: 'present' }).clear();
    await batch.put(byEmail, 'c', 'x').write();
    expect([...byEmail.keys()]).toEqual(['b', 'c']);
  });

  it('rejects a malformed condition and a bucket of another store', async () => {
    const batch = db.batch();
    expect(() => batch.check(byEmail, 'a', { type: 'missing' } as never)).toThrow(
      /absent, present, value or/,
    );
    await using other = await open(join(directory, 'other'));
    expect(() => batch.check(other.bucket(), 'a', { type: 'absent' })).toThrow(/of another store/);
    expect(() => batch.check(db.snapshot().bucket() as never, 'a', { type: 'absent' })).toThrow(/a snapshot/);
    expect(await batch.writeIf()).toBe(true);
  });
});
