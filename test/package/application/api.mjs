// `POST /WAY/ID` adds the id to a list in one of several ways, and answers the list's new length.
import { Queue } from 'bullmq';
import { connect, DriverError } from 'envelopedb/client';
import express from 'express';
import { createClient } from 'redis';

const report = (error) => console.error(error.message);
const url = process.env.REDIS_URL;
const jobs = new Queue('jobs', { connection: { url } }).on('error', report);
const redis = createClient({ url }).on('error', report);
const [db] = await Promise.all([connect(process.env.ENVELOPEDB_URL), redis.connect()]);
const documents = db.bucket('documents', { values: 'json' });

const WAYS = {
  job: (id) => jobs.add('job', {}, { jobId: id }).then(() => 0),
  redis: (id) => redis.rPush('redis', id),
  multi: async (id) => (await redis.multi().rPush('multi', id).incr('multis').exec())[0],
  driver: (id) => db.bucket().list('driver').pushBack([id]),
  transaction: (id) =>
    db.transaction(async (txn) => {
      const ids = [...((await txn.get(documents, 'transaction')) ?? []), id];
      txn.put(documents, 'transaction', ids);
      return ids.length;
    }),
  async lock(id) {
    const lock = await db.lock('lock', { ttlMs: 1000, signal: AbortSignal.timeout(3000) });
    try {
      // Only the lock protects this read.
      const ids = [...((await documents.get('lock')) ?? []), id];
      await db.transaction((txn) => txn.put(documents, 'lock', ids), { lock });
      return ids.length;
    } finally {
      await lock.release().catch(report);
    }
  },
};

const server = express()
  .post('/:way/:id', ({ params: { way, id } }, response) =>
    WAYS[way](id).then(
      (length) => response.json(length),
      (error) =>
        response
          .status(error instanceof DriverError && !error.mayHaveApplied ? 409 : 503)
          .send(String(error)),
    ),
  )
  .listen(80);
process.on('SIGTERM', () => server.close(() => process.exit()));
