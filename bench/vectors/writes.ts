/**
 * The latency of SET in another bucket, before and while an index is built over JSON documents. Writes go out on
 * schedule without waiting for replies, so a stall counts for every write that it delays.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { percentile } from '../../sim/percentile.ts';
import type { Client } from '../../src/client/client.ts';
import type { DataSet } from './data.ts';
import { ask, askField, connectTo, POLL_MS, prepareFill, startNode } from './node.ts';
import { announce } from './progress.ts';
import { report, whole } from './report.ts';

const WRITES_PER_SECOND = 1000;
const CONNECTIONS = 10;
const KEYS = 10_000;
const VALUE = 'v'.repeat(100);
/** Lets the compactions that the documents caused finish, and warms up the code. */
const SETTLE_MS = 5000;
const BASELINE_MS = 10_000;

/** Writes until `work` is done. Returns the latencies in milliseconds. */
async function writeDuring(writers: readonly Client[], work: Promise<void>): Promise<number[]> {
  const startMs = performance.now();
  const writes: Promise<number>[] = [];
  const timer = setInterval(() => {
    const nowMs = performance.now();
    for (let n = writes.length; n < ((nowMs - startMs) * WRITES_PER_SECOND) / 1000; n++) {
      const write = writers[n % writers.length]
        .set(`other:${n % KEYS}`, VALUE)
        .then(() => performance.now() - nowMs);
      // A failure is thrown below.
      write.catch(() => {});
      writes.push(write);
    }
  }, 1);
  await work.finally(() => clearInterval(timer));
  return Promise.all(writes);
}

async function buildIndex(client: Client, dimensions: number): Promise<void> {
  await ask(
    client,
    `VINDEX CREATE meaning ON documents PATH embedding DIM ${dimensions} METRIC cosine`.split(' '),
  );
  for (;;) {
    const state = await askField(client, ['VINDEX', 'INFO', 'meaning'], 'state');
    if (state === 'ready') return;
    if (state !== 'building') throw new Error(`the index is in state '${state}'`);
    await sleep(POLL_MS);
  }
}

function documentOf(vector: Float32Array): string {
  return JSON.stringify({ embedding: Array.from(vector, (value) => Math.round(value * 1e6) / 1e6) });
}

export async function benchWrites(data: DataSet): Promise<void> {
  const node = await startNode();
  const writers: Client[] = [];
  try {
    while (writers.length < CONNECTIONS) writers.push(await connectTo(node));
    await node.client.use('documents');
    await prepareFill(node.client, data, (vector, row) => ['SET', `doc:${row}`, documentOf(vector)])();
    announce('  writing without an index');
    await writeDuring(writers, sleep(SETTLE_MS));
    const before = await writeDuring(writers, sleep(BASELINE_MS));
    announce('  writing while the index is built');
    const building = await writeDuring(writers, buildIndex(node.client, data.dimensions));
    const rows = Object.entries({ before, building }).map(([name, latencies]) => [
      name,
      (latencies.length / WRITES_PER_SECOND).toFixed(1),
      ...[0.5, 0.99, 1].map((share) => percentile(latencies, share).toFixed(2)),
      (percentile(latencies, 0.99) / percentile(before, 0.99)).toFixed(2),
    ]);
    const titles = [
      `${whole(WRITES_PER_SECOND)} SET/s`,
      'seconds',
      'p50 ms',
      'p99 ms',
      'max ms',
      'x p99 before',
    ];
    report('Writes beside VINDEX CREATE', data, [titles, ...rows]);
  } finally {
    for (const writer of writers) writer.close();
    await node.stop();
  }
}
