/**
 * Fills a small file system under an embedded store, frees space again, and prints the outcome of the writes as JSON.
 * Argument: a directory on that file system.
 */
import { closeSync, openSync, rmSync, writeSync } from 'node:fs';
import { open } from '../../src/index.ts';

const root = process.argv[2] ?? '';
const filler = `${root}/filler`;
const VALUE = 'v'.repeat(20_000);
const WRITES = 20;

function fill(): void {
  const file = openSync(filler, 'w');
  const bytes = new Uint8Array(4096);
  try {
    for (;;) writeSync(file, bytes);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
  } finally {
    closeSync(file);
  }
}

let db = await open(`${root}/store`);
await db.bucket().put('before', VALUE);
fill();
const writes = Array.from({ length: WRITES }, (_none, n) => db.bucket().put(`key${n}`, VALUE));
while (db.outOfSpace === null) await new Promise((resolve) => setTimeout(resolve, 5));
const during = { why: db.outOfSpace.message, readable: db.bucket().get('before') === VALUE };
rmSync(filler);
await Promise.all(writes);
const after = { outOfSpace: db.outOfSpace, failure: db.failure };
await db.close();
db = await open(`${root}/store`);
const kept = Array.from({ length: WRITES }, (_none, n) => db.bucket().get(`key${n}`) === VALUE);
await db.close();
process.stdout.write(JSON.stringify({ during, after, kept: kept.filter(Boolean).length }));
