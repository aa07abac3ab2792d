/** The loads that are no single command. Each says what it counts as one operation. */

import { setTimeout as pause } from 'node:timers/promises';
import type { Server } from '../servers.ts';
import { type Connection, type Words, withConnections } from './connection.ts';
import { awaitIdle, type Cost, costOf } from './meter.ts';

export interface Load {
  readonly name: string;
  readonly run: (server: Server) => Promise<Cost>;
}

const WORKERS = 500;
const QUEUES = Array.from({ length: 20 }, (_none, at) => `idle:${at}`);
const IDLE_SECONDS = 6;
const JOBS = 20;
const SUBSCRIBERS = 1000;
const MESSAGES = 300;
const EXPIRING_KEYS = 100_000;
/** Enough to give them their deadline. */
const EXPIRY_MS = 8000;
const TRACKERS = 100;
const CONNECTIONS = 2000;
const LARGE_VALUE = 'v'.repeat(1 << 20);

const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_none, at) => make(at));

export const LOADS: readonly Load[] = [
  { name: `a second of ${WORKERS} idle workers`, run: idleWorkers },
  { name: `a message to ${SUBSCRIBERS} subscribers, pipelined`, run: fanOut },
  { name: `the expiry of one of ${EXPIRING_KEYS} keys`, run: massExpiry },
  { name: `a write that ${TRACKERS} clients track`, run: trackedWrites },
  {
    name: `a GET on one of ${CONNECTIONS} connections`,
    run: (server) => repeated(server, CONNECTIONS, 10, ['GET', 'k']),
  },
  { name: 'a SET of 1 MiB', run: (server) => repeated(server, 4, 40, ['SET', 'large', LARGE_VALUE]) },
  { name: 'a GET of 1 MiB', run: largeReads },
];

/** They wait as Sidekiq's do. Afterwards some jobs show how soon one of them wakes. */
function idleWorkers(server: Server): Promise<Cost> {
  return withConnections(server.ports[0], WORKERS + 1, async ([producer, ...workers]) => {
    let [errors, onJob] = [0, (): void => {}];
    const work = async (worker: Connection, at: number): Promise<void> => {
      await pause((2000 * at) / WORKERS);
      for (;;) {
        const reply = (await worker.send(['BRPOP', ...QUEUES, '2'])).toString();
        if (reply.startsWith('-')) errors++;
        else if (reply.startsWith('*2')) onJob();
      }
    };
    // Each ends with its connection.
    for (const [at, worker] of workers.entries()) work(worker, at).catch(() => {});
    await pause(4000);
    const { us } = await costOf(server, () => pause(1000 * IDLE_SECONDS, IDLE_SECONDS));
    let longestMs = 0;
    for (let job = 0; job < JOBS; job++) {
      const startMs = performance.now();
      const taken = new Promise<void>((resolve) => {
        onJob = resolve;
      });
      await Promise.all([producer.call(['LPUSH', QUEUES[job % QUEUES.length], 'job']), taken]);
      longestMs = Math.max(longestMs, performance.now() - startMs);
    }
    return { us, remark: `jobs wait up to ${Math.round(longestMs)} ms, ${errors} errors` };
  });
}

function fanOut(server: Server): Promise<Cost> {
  return withConnections(server.ports[0], SUBSCRIBERS + 1, async ([publisher, ...subscribers]) => {
    await Promise.all(subscribers.map((subscriber) => subscriber.call(['SUBSCRIBE', 'news'])));
    const burst = async (): Promise<number> => {
      const received = subscribers.map((subscriber) => pushes(subscriber, MESSAGES));
      await Promise.all([
        publisher.pipeline(times(MESSAGES, (at) => ['PUBLISH', 'news', `${at}`])),
        ...received,
      ]);
      return MESSAGES;
    };
    await burst();
    return await costOf(server, burst);
  });
}

/** All have one deadline, and a lock expires just after it. */
function massExpiry(server: Server): Promise<Cost> {
  return withConnections(server.ports[0], 2, async ([writer, listener]) => {
    await writer.call(['SELECT', '3']);
    await writer.call(['CONFIG', 'SET', 'notify-keyspace-events', 'Kx']);
    await listener.call(['SUBSCRIBE', '__keyspace@3__:lock']);
    const dueMs = Date.now() + EXPIRY_MS;
    for (let first = 0; first < EXPIRING_KEYS; first += 1000)
      await writer.pipeline(times(1000, (at) => ['SET', `session:${first + at}`, 'v', 'PXAT', `${dueMs}`]));
    await writer.call(['SET', 'lock', 'v', 'PXAT', `${dueMs + 1}`]);
    if (Date.now() > dueMs) throw new Error('the keys expired before all were written');
    const event = pushes(listener, 1).then(() => Date.now() - dueMs);
    await pause(dueMs - Date.now());
    const { us } = await costOf(server, async () => {
      await event;
      // The event may come before the other keys have gone.
      await awaitIdle(server);
      return EXPIRING_KEYS;
    });
    await writer.call(['CONFIG', 'SET', 'notify-keyspace-events', '']);
    return { us, remark: `the lock's event is ${await event} ms late` };
  });
}

function trackedWrites(server: Server): Promise<Cost> {
  return withConnections(server.ports[0], 2 * TRACKERS + 1, async ([writer, ...others]) => {
    const [trackers, listeners] = [others.slice(0, TRACKERS), others.slice(TRACKERS)];
    for (const [at, listener] of listeners.entries()) {
      const id = (await listener.call(['CLIENT', 'ID'])).toString('latin1', 1).trim();
      await listener.call(['SUBSCRIBE', '__redis__:invalidate']);
      await trackers[at].call(['CLIENT', 'TRACKING', 'ON', 'REDIRECT', id, 'BCAST', 'PREFIX', 'tracked:']);
    }
    const write = async (): Promise<number> => {
      for (let at = 0; at < MESSAGES; at++)
        await Promise.all([
          writer.call(['SET', `tracked:${at}`, 'v']),
          ...listeners.map((one) => pushes(one, 1)),
        ]);
      return MESSAGES;
    };
    await write();
    return await costOf(server, write);
  });
}

async function largeReads(server: Server): Promise<Cost> {
  await withConnections(server.ports[0], 1, ([writer]) => writer.call(['SET', 'large', LARGE_VALUE]));
  return await repeated(server, 4, 100, ['GET', 'large']);
}

function repeated(server: Server, connections: number, rounds: number, words: Words): Promise<Cost> {
  return withConnections(server.ports[0], connections, async (all) => {
    const send = async (): Promise<number> => {
      for (let left = rounds; left > 0; left--) await Promise.all(all.map((one) => one.call(words)));
      return rounds * connections;
    };
    await send();
    return await costOf(server, send);
  });
}

function pushes(connection: Connection, count: number): Promise<void> {
  return new Promise((resolve) => {
    let left = count;
    connection.onPush = () => {
      if (--left === 0) resolve();
    };
  });
}
