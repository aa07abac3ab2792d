/**
 * Follows a Redis under a steady load, and then finishes the move. The load also writes the time into a key, and the lag is the age
 * of that key in the node. The pause lasts from the last write until the tool has ended.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { percentile } from '../../sim/percentile.ts';
import { Client } from '../../src/client/client.ts';
import type { CommandParts } from '../../src/client/command_connection.ts';
import { type Server, startCluster } from '../servers.ts';
import { HOST, ImportRun, megabytes, Pipe, SAMPLE_MS, startSource } from './programs.ts';

export const FOLLOW_HEADER = [
  'keys',
  'writes/s',
  'lag p50 ms',
  'lag p99 ms',
  'lag max ms',
  '--finish before the pause s',
  'pause s',
  'tool MB',
];

interface FollowOptions {
  readonly keys: number;
  /** Writes a second. */
  readonly rate: number;
  readonly seconds: number;
}

const TICK_MS = 10;
const FILLED_TOGETHER = 1000;
const CLOCK = 'clock';
const VALUE = 'v'.repeat(100);

/** Each key keeps one of these forms. Three in ten expire. */
const WRITES: readonly ((key: string, member: string) => CommandParts)[] = [
  (key) => ['SET', key, VALUE],
  (key) => ['SET', key, VALUE],
  (key) => ['SET', key, VALUE, 'EX', '86400'],
  (key) => ['SET', key, VALUE, 'EX', '86400'],
  (key) => ['SET', key, VALUE, 'EX', '86400'],
  (key) => ['INCR', key],
  (key, member) => ['HSET', key, member, VALUE],
  (key) => ['RPUSH', key, VALUE],
  (key, member) => ['SADD', key, member],
  (key, member) => ['ZADD', key, String(Math.random()), member],
];

export async function measureFollowing(directory: string, options: FollowOptions): Promise<string[]> {
  const { keys, seconds } = options;
  const redis = await startSource(directory);
  const node = await startCluster(1);
  const runs: ImportRun[] = [];
  const start = (goal: string): ImportRun =>
    runs[runs.push(new ImportRun(node, [goal, '--from', `redis://${HOST}:${redis.ports[0]}`])) - 1];
  const pause = new AbortController();
  try {
    process.stderr.write(`filling Redis with ${keys} keys\n`);
    await fill(redis, keys);
    await start('--follow').untilItSays('following');
    const writing = write(redis, options, pause.signal);
    // It is awaited below, unless something else fails first.
    writing.catch(() => {});
    const lags = await sampleLags(node, seconds);
    const finishAtMs = performance.now();
    const finisher = start('--finish');
    await finisher.untilItSays('pause the writers now');
    const pauseAtMs = performance.now();
    pause.abort();
    const rate = await writing;
    finisher.pressEnter();
    await finisher.succeeded();
    return [
      String(keys),
      ...[rate, ...[0.5, 0.99, 1].map((share) => percentile(lags, share))].map((one) => one.toFixed(0)),
      ...[pauseAtMs - finishAtMs, performance.now() - pauseAtMs].map((ms) => (ms / 1000).toFixed(1)),
      megabytes(Math.max(...runs.map(({ peakBytes }) => peakBytes))),
    ];
  } finally {
    pause.abort();
    for (const run of runs) run.kill();
    await Promise.all([redis.stop(), node.stop()]);
  }
}

/** A write of a string or a collection, by the key's number. */
export function writeOf(key: number): CommandParts {
  return WRITES[key % WRITES.length](`key:${key}`, `member ${Math.floor(10 * Math.random())}`);
}

async function fill(redis: Server, keys: number): Promise<void> {
  const pipe = new Pipe(redis);
  for (let first = 0; first < keys; first += FILLED_TOGETHER) {
    const length = Math.min(FILLED_TOGETHER, keys - first);
    await pipe.send(Array.from({ length }, (_none, at) => writeOf(first + at)));
  }
  await pipe.end();
}

/** Writes to keys chosen evenly from all, which leaves the most to compare. Returns the rate that it has reached. */
async function write(redis: Server, { keys, rate }: FollowOptions, pause: AbortSignal): Promise<number> {
  const pipe = new Pipe(redis);
  const startMs = performance.now();
  let sent = 0;
  for (; !pause.aborted; await sleep(TICK_MS)) {
    const length = Math.floor((rate * (performance.now() - startMs)) / 1000) - sent;
    const writes = Array.from({ length }, () => writeOf(Math.floor(keys * Math.random())));
    await pipe.send([...writes, ['SET', CLOCK, String(performance.now())]]);
    sent += length;
  }
  await pipe.end();
  return (1000 * sent) / (performance.now() - startMs);
}

async function sampleLags(node: Server, seconds: number): Promise<number[]> {
  const client = await Client.connect({ host: HOST, port: node.ports[0] });
  const startMs = performance.now();
  const lags: number[] = [];
  for (; performance.now() < startMs + 1000 * seconds; await sleep(SAMPLE_MS)) {
    const reply = await client.command('GET', CLOCK);
    const clock = reply.type === 'bulk' ? reply.value : null;
    lags.push(performance.now() - (clock === null ? startMs : Number(Buffer.from(clock).toString())));
  }
  client.close();
  return lags;
}
