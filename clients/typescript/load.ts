/** The benchmark's load, with this driver or with ioredis. `test/drivers/toolchain.ts` describes its arguments and output. */
import { once } from 'node:events';
import { Cluster, Redis } from 'ioredis';
import { connect } from '../../src/client/index.ts';

interface Store {
  put(key: string, value: string): Promise<unknown>;
  get(key: string): Promise<unknown>;
  close(): unknown;
}

const KEYS = Array.from({ length: 10_000 }, (_none, at) => `key:${at}`);
const VALUE = 'v'.repeat(100);

async function open(kind: string, url: string): Promise<Store> {
  if (kind === 'driver') {
    const db = await connect(url);
    const bucket = db.bucket();
    return {
      put: (key, value) => bucket.put(key, value),
      get: (key) => bucket.get(key),
      close: () => db.close(),
    };
  }
  const redis = kind === 'redis' ? new Redis(url) : new Cluster([url]);
  await once(redis, 'ready');
  // Failed commands are counted. Without a listener, ioredis would also print each lost connection.
  redis.on('error', () => {});
  return {
    put: (key, value) => redis.set(key, value),
    get: (key) => redis.get(key),
    close: () => redis.disconnect(),
  };
}

const [kind, url, ...numbers] = process.argv.slice(2);
const [callers, seconds, clients] = numbers.map(Number);
const stores = await Promise.all(Array.from({ length: clients }, () => open(kind, url)));
console.log('ready');
await once(process.stdin, 'data');
process.stdin.destroy();

const report = { operations: 0, errors: 0, seconds: 0, longestMs: 0 };
const startMs = performance.now();
const endMs = startMs + seconds * 1000;

async function work(store: Store): Promise<void> {
  for (let turn = 0, beganMs = performance.now(); beganMs < endMs; turn++) {
    const key = KEYS[Math.floor(Math.random() * KEYS.length)];
    try {
      await (turn % 2 === 0 ? store.put(key, VALUE) : store.get(key));
      report.operations++;
    } catch {
      report.errors++;
    }
    const nowMs = performance.now();
    report.longestMs = Math.max(report.longestMs, nowMs - beganMs);
    beganMs = nowMs;
  }
}

await Promise.all(Array.from({ length: callers }, (_none, at) => work(stores[at % clients])));
report.seconds = (performance.now() - startMs) / 1000;
console.log(JSON.stringify(report));
await Promise.all(stores.map((store) => store.close()));
