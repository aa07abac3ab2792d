/**
 * Exercises most file operations of an embedded store in the empty directory given as argument. Prints `done` or the error.
 */
import assert from 'node:assert/strict';
import './as_windows.ts';

const root = process.argv[2] ?? '';
const { open } = await import('../../src/index.ts');
const path = `${root}/store`;
const keys = Array.from({ length: 200 }, (_none, n) => `key:${n}`);
const value = 'x'.repeat(1000);
const options = {
  background: 'steps',
  segmentBytes: 64 * 1024,
  tuning: { memtableBytes: 64 * 1024 },
} as const;

for (const round of ['first', 'second']) {
  const store = await open(path, options);
  const bucket = store.bucket();
  if (round === 'second') assert.equal(bucket.get('key:7'), `first ${value}`);
  await assert.rejects(open(path, options), /in use by/);
  const snapshot = store.snapshot();
  for (const key of keys) await bucket.put(key, `${round} ${value}`, { durability: 'buffered' });
  await store.flush();
  await store.compact();
  snapshot.release();
  await store.checkpoint(`${root}/checkpoint-${round}`);
  await store.backup(`${root}/backup-${round}`);
  await store.close();
  for (const copy of ['checkpoint', 'backup']) {
    const copied = await open(`${root}/${copy}-${round}`, options);
    assert.equal(copied.bucket().get('key:199'), `${round} ${value}`);
    await copied.close();
  }
}
process.stdout.write('done');
