// The application that docs/redis.md moves. With HOLD, its first job lasts until it is told to stop, so that others wait.
import { once } from 'node:events';
import { Worker } from 'bullmq';

const stopping = once(process, 'SIGTERM');
const send = async (job) => {
  console.log(job.name);
  if (process.env.HOLD !== undefined) await stopping;
};
const worker = new Worker('mail', send, { connection: { url: process.env.REDIS_URL } });
await stopping;
await worker.close();
process.exit();
