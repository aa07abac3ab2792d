// Each job puts its id into an inbox, from which a blocking call moves it. A feed checks that the documents only grow.
import assert from 'node:assert/strict';
import { Worker } from 'bullmq';
import { connect } from 'envelopedb/client';

const db = await connect(process.env.ENVELOPEDB_URL);
const inbox = db.bucket().list('inbox');
const options = {
  connection: { url: process.env.REDIS_URL },
  lockDuration: 2000,
  stalledInterval: 1000,
  maxStalledCount: 100,
};
const worker = new Worker('jobs', ({ id }) => inbox.pushBack([id]), options).on('error', (error) =>
  console.error(error.message),
);
process.on('SIGTERM', () => worker.close().then(() => process.exit()));

async function move() {
  for (;;) await inbox.waitMoveTo('job', 1000);
}

async function follow() {
  const seen = new Map();
  for await (const { key, value } of await db.bucket('documents', { values: 'json' }).feed()) {
    const before = seen.get(key) ?? [];
    assert.deepEqual(value.slice(0, before.length), before);
    seen.set(key, value);
  }
}

await Promise.all([move(), follow()]);
