/** Loads as a Node service makes them: many callers share one ioredis connection, with its default options. */

import { Redis } from 'ioredis';
import type { LoadResult } from './load.ts';
import { type Clients, runOnce } from './load.ts';

export interface AppWorkload {
  readonly name: string;
  readonly connections: number;
  readonly callers: number;
  /** Makes one call and checks its answer. */
  readonly call: (redis: Redis) => Promise<void>;
}

const KEYS = 10_000;
const SMALL = 'v'.repeat(100);
const LARGE = 'v'.repeat(16 * 1024);
export const LIMITER = `local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return count`;
const SHARED = { connections: 1, callers: 50 };

export const APP_WORKLOADS: readonly AppWorkload[] = [
  { name: 'SET', ...SHARED, call: set },
  { name: 'half SET, half GET', ...SHARED, call: (redis) => (Math.random() < 0.5 ? set : get)(redis) },
  { name: 'one write in ten', ...SHARED, call: (redis) => (Math.random() < 0.1 ? set : get)(redis) },
  {
    name: 'MULTI, INCR, SET, EXEC',
    ...SHARED,
    call: async (redis) => {
      const replies = await redis.multi().incr(drawKey('count')).set(drawKey('key'), SMALL).exec();
      check(replies?.[1][1] === 'OK', replies);
    },
  },
  {
    name: "a rate limiter's script",
    ...SHARED,
    call: async (redis) => {
      const count = await (redis as Limiting).limit(drawKey('limit'), 60_000);
      check(count > 0, count);
    },
  },
  {
    name: 'SET of 16 KiB, 20 connections',
    connections: 20,
    callers: 20,
    call: async (redis) => {
      const reply = await redis.set(drawKey('large'), LARGE);
      check(reply === 'OK', reply);
    },
  },
];

type Limiting = Redis & { limit(key: string, windowMs: number): Promise<number> };

/** Writes every key that the workloads read. */
export async function fillForApps(port: number): Promise<void> {
  const redis = await connect(port);
  await Promise.all(Array.from({ length: KEYS }, (_none, at) => redis.set(`key:${at}`, SMALL)));
  redis.disconnect();
}

export function runApp(port: number, workload: AppWorkload, seconds: number): Promise<LoadResult> {
  return runOnce(connectApp(port, workload), seconds);
}

export async function connectApp(port: number, workload: AppWorkload): Promise<Clients> {
  const clients = await Promise.all(Array.from({ length: workload.connections }, () => connect(port)));
  return {
    run: (seconds) => runCallers(clients, workload, seconds),
    close() {
      for (const redis of clients) redis.disconnect();
    },
  };
}

async function runCallers(
  clients: readonly Redis[],
  workload: AppWorkload,
  seconds: number,
): Promise<LoadResult> {
  const latenciesMs: number[] = [];
  const startMs = performance.now();
  const keepCalling = async (_none: unknown, caller: number): Promise<void> => {
    for (let nowMs = startMs; nowMs < startMs + seconds * 1000;) {
      await workload.call(clients[caller % clients.length]);
      const sentMs = nowMs;
      nowMs = performance.now();
      latenciesMs.push(nowMs - sentMs);
    }
  };
  await Promise.all(Array.from({ length: workload.callers }, keepCalling));
  return { operations: latenciesMs.length, seconds: (performance.now() - startMs) / 1000, latenciesMs };
}

async function connect(port: number): Promise<Redis> {
  const redis = new Redis({ host: '127.0.0.1', port, lazyConnect: true });
  redis.defineCommand('limit', { numberOfKeys: 1, lua: LIMITER });
  await redis.connect();
  return redis;
}

async function set(redis: Redis): Promise<void> {
  const reply = await redis.set(drawKey('key'), SMALL);
  check(reply === 'OK', reply);
}

async function get(redis: Redis): Promise<void> {
  const value = await redis.get(drawKey('key'));
  check(value === SMALL, value);
}

function drawKey(prefix: string): string {
  return `${prefix}:${Math.floor(Math.random() * KEYS)}`;
}

function check(isRight: boolean, answer: unknown): void {
  if (!isRight) throw new Error(`unexpected answer: ${String(answer)}`);
}
