/**
 * Exhausts this process's file descriptors while an embedded store writes, frees them, and prints the outcome of the writes
 * as JSON. Argument: a directory for the store.
 */
import { closeSync, openSync } from 'node:fs';
import { open } from '../../src/index.ts';

const directory = process.argv[2] ?? '';
const VALUE = 'v'.repeat(10_000);
const WRITES = 200;
const OPTIONS = { tuning: { memtableBytes: 256 * 1024 } };

let db = await open(directory, OPTIONS);
await db.bucket().put('before', VALUE);
const taken: number[] = [];
try {
  for (;;) taken.push(openSync('/dev/null', 'r'));
} catch (error) {
  if ((error as NodeJS.ErrnoException).code !== 'EMFILE') throw error;
}
const writes = Array.from({ length: WRITES }, (_none, n) => db.bucket().put(`key${n}`, VALUE));
while (db.outOfSpace === null) await new Promise((resolve) => setTimeout(resolve, 5));
const during = { why: db.outOfSpace.message, readable: db.bucket().get('before') === VALUE };
for (const fd of taken) closeSync(fd);
await Promise.all(writes);
await db.flush();
const after = { outOfSpace: db.outOfSpace, failure: db.failure };
await db.close();
db = await open(directory, OPTIONS);
const kept = Array.from({ length: WRITES }, (_none, n) => db.bucket().get(`key${n}`) === VALUE);
await db.close();
process.stdout.write(JSON.stringify({ during, after, kept: kept.filter(Boolean).length }));
