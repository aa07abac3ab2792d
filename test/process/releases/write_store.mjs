/** `write_store.mjs CHECKOUT DIRECTORY closed|killed` fills an embedded store with that release, and prints what it holds. */
import { writeSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { contentsOf } from './store_contents.mjs';

const [checkout, directory, end] = process.argv.slice(2);
const { open } = await import(pathToFileURL(join(checkout, 'dist/src/index.js')).href);
const db = await open(directory);
const [plain, bucket] = [db.bucket('plain'), db.bucket('kinds')];
const writes = {
  hash: (n) => bucket.hash('hash').set(`field${n % 150}`, `${n}`),
  list: (n) => (n % 3 === 2 ? bucket.list('list').popFront() : bucket.list('list').pushBack([`${n}`])),
  stream: (n) => bucket.stream('stream').add({ n: `${n}` }),
};
const kinds = Object.keys(writes).filter((kind) => kind in bucket);
for (let n = 0; n < 400; n++) {
  await plain.put(`key${(n * 7) % 150}`, `${n}`, n % 5 === 0 ? { ttlMs: 1e10 } : {});
  if (n % 9 === 0) await plain.delete(`key${n % 150}`);
  for (const kind of kinds) await writes[kind](n);
  if (n === 200) await db.flush();
}
writeSync(1, JSON.stringify({ kinds, contents: await contentsOf(db, kinds) }));
if (end === 'killed') process.kill(process.pid, 'SIGKILL');
await db.close();
