// `produce|work QUEUE URL...`: BullMQ's side of `failover_run.ts`. With one URL it has the default settings. Several make a cluster client.
const { createInterface } = require('node:readline');
const { Queue, Worker } = require('bullmq');
const { Cluster, Redis } = require('ioredis');

const CONCURRENCY = 20;
const [role, name, ...urls] = process.argv.slice(2);
const report = (error) => console.error(`error: ${error.message}`);
const isCluster = urls.length > 1;
// BullMQ demands this option of a connection that it has not made itself.
const redisOptions = { maxRetriesPerRequest: null };
const connection = isCluster ? new Cluster(urls, { redisOptions }) : new Redis(urls[0], redisOptions);
connection.on('error', report);

async function produce() {
  const queue = new Queue(name, { connection }).on('error', report);
  for await (const line of createInterface(process.stdin)) {
    let [next, end] = line.split(' ').map(Number);
    const addAll = async () => {
      while (next < end) {
        const number = next++;
        await queue.add('count', { number }, { jobId: `job-${number}` }).then(
          () => console.log(`added ${number}`),
          (error) => {
            report(error);
            console.log(`refused ${number}`);
          },
        );
      }
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, addAll));
  }
}

function work() {
  // A cluster client loses replies with its node. Such a job waits for its lock to expire. These three are 30 s, 30 s and 15 s by default.
  const timeouts = { lockDuration: 5000, stalledInterval: 1000, runRetryDelay: 500 };
  // By default a job fails when it stalls twice, and the leader dies more often here than in any real cluster.
  const options = {
    connection,
    concurrency: CONCURRENCY,
    ...(isCluster && { maxStalledCount: 10, ...timeouts }),
  };
  new Worker(name, async (job) => console.log(`done ${job.data.number}`), options).on('error', report);
}

if (role === 'produce') produce();
else work();
