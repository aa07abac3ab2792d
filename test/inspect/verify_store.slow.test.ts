import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { open, type VerifyOptions, verifyStore } from '../../src/index.ts';

let root = '';

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'envelopedb-verify-'));
  const db = await open(`${root}/db`, { background: 'steps' });
  const bucket = db.bucket();
  await Promise.all(Array.from({ length: 5000 }, (_none, at) => bucket.put(`k${at}`, 'x'.repeat(100))));
  await db.flush();
  await db.close();
});

afterAll(() => rmSync(root, { recursive: true, force: true }));

it('verifies a store from a program, reports progress, and can be aborted', async () => {
  const told: { readonly bytes: number; readonly totalBytes: number }[] = [];
  const found = await verifyStore(`${root}/db`, { onProgress: (progress) => told.push({ ...progress }) });
  expect(found).toMatchObject({ damage: [], tables: 1, leftovers: [] });
  expect(told.length).toBeGreaterThan(50);
  expect(told.at(-1)?.bytes).toBe(found.bytes);
  expect(found.bytes).toBeLessThanOrEqual(told[0]?.totalBytes ?? 0);
  const controller = new AbortController();
  const reason = new Error('enough');
  let reports = 0;
  const onProgress = (): void => {
    if (++reports === 20) controller.abort(reason);
  };
  await expect(verifyStore(`${root}/db`, { signal: controller.signal, onProgress })).rejects.toBe(reason);
  expect(reports).toBe(20);
  // The directory's lock has been released.
  const db = await open(`${root}/db`);
  await expect(verifyStore(`${root}/db`)).rejects.toMatchObject({ code: 'LOCKED' });
  await db.close();
  await expect(verifyStore(root)).rejects.toMatchObject({ code: 'MISSING' });
});

it.each([
  [{ signal: 5 }, 'signal is an AbortSignal, not 5'],
  [{ onProgress: 'x' }, "onProgress is a function, not 'x'"],
  [{ abort: null }, "verifyStore has no 'abort': there are signal, onProgress"],
  [null, 'options are an object, not null'],
])('refuses unknown options: %j', async (options, message) => {
  const refusal = { code: 'INVALID', message };
  await expect(verifyStore(`${root}/db`, options as VerifyOptions)).rejects.toMatchObject(refusal);
});

it('refuses an invalid path', async () => {
  await expect(verifyStore('')).rejects.toMatchObject({ code: 'INVALID' });
});

it('lists the damaged places', async () => {
  const [table = ''] = readdirSync(`${root}/db/tables`).filter((name) => name.startsWith('table-'));
  const path = `${root}/db/tables/${table}`;
  const bytes = readFileSync(path);
  bytes[10] ^= 1;
  writeFileSync(path, bytes);
  const { damage } = await verifyStore(`${root}/db`);
  expect(damage).toMatchObject([{ path, offset: 0, what: 'the checksum of a data block does not match' }]);
});
