/** The workloads whose instructions are counted. In each round, every connection sends its commands and gets all answers. */
import { createHash } from 'node:crypto';
import { bullMqJobs } from './bullmq.ts';
import type { Traffic, Words } from './traffic.ts';

export interface Workload {
  readonly name: string;
  readonly connections: number;
  /** How many operations a connection sends at once. */
  readonly pipeline: number;
  /** How many operations are counted. Several times as many warm the nodes up. */
  readonly operations: number;
  /** By default the clients connect to the leader. */
  readonly at?: 'follower';
  readonly shards?: number;
  /** @param libraries The `node_modules` that has BullMQ. */
  readonly traffic: (libraries: string) => Traffic;
}

/** Only the last pass is counted. The others let V8 optimise the code. */
export const PASSES = 4;
const LIMITER = `local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return count`;
const LIMITER_SHA = createHash('sha1').update(LIMITER).digest('hex');
const VALUE = 'v'.repeat(100);
const MEMBER = 'm'.repeat(20);
const KEYS = 5000;
const SINGLE = { connections: 50, pipeline: 1, operations: 2500 };
const PIPELINED = { connections: 10, pipeline: 16, operations: 3200 };
const SHARED = { connections: 1, pipeline: 50, operations: 2000 };
const JOBS = { connections: 1, pipeline: 10, operations: 200, traffic: bullMqJobs };

const key = (prefix: string, n: number): string => `${prefix}:${(n * 7919) % KEYS}`;
const set = (n: number): Words => ['SET', key('key', n), VALUE];
const get = (n: number): Words => ['GET', key('key', n)];
const ALL_KEYS = Array.from({ length: KEYS }, (_none, n) => set(n));
const COLD_HASHES = 13_001;
const FIELDS = Array.from({ length: 5 }, (_none, n) => [`f${n}`, MEMBER]).flat();
const ALL_HASHES = Array.from({ length: COLD_HASHES }, (_none, n): Words => ['HSET', `hash:${n}`, ...FIELDS]);
const filled = (count: number): Words[] => [['RPUSH', 'list', ...Array<string>(count).fill(MEMBER)]];

/** One command an operation. */
function each(command: (n: number) => Words, setUp: readonly Words[] = []): Pick<Workload, 'traffic'> {
  return { traffic: () => ({ setUp, commands: (n) => [command(n)] }) };
}

export const WORKLOADS: readonly Workload[] = [
  { name: 'SET', ...SINGLE, ...each(set) },
  // A follower has one turn for 50 reads, so V8 needs more of them to optimise its code.
  { name: 'GET', ...SINGLE, operations: 7500, ...each(get, ALL_KEYS) },
  { name: 'SET at a follower', ...SINGLE, at: 'follower', ...each(set) },
  { name: 'SET, 16 shards', ...SINGLE, shards: 16, ...each(set) },
  { name: 'SET pipelined', ...PIPELINED, ...each(set) },
  {
    name: 'SET pipelined, new keys',
    ...PIPELINED,
    ...each((n) => ['SET', `key:${(n * 7919) % 1_000_003}`, VALUE]),
  },
  { name: 'SET pipelined, beside a large list', ...PIPELINED, ...each(set, filled(1000)) },
  { name: 'GET pipelined', ...PIPELINED, ...each(get, ALL_KEYS) },
  { name: 'half SET, half GET', ...SHARED, ...each((n) => (n % 2 === 0 ? set(n) : get(n)), ALL_KEYS) },
  { name: 'HSET', ...PIPELINED, ...each((n) => ['HSET', 'hash', key('field', n), MEMBER]) },
  {
    name: 'HSET, new hashes',
    ...PIPELINED,
    ...each((n) => ['HSET', `hash:${(n * 7919) % 1_000_003}`, 'field', MEMBER]),
  },
  {
    name: 'HSET, cold hashes',
    ...PIPELINED,
    ...each((n) => ['HSET', `hash:${(n * 7919) % COLD_HASHES}`, 'f3', MEMBER], ALL_HASHES),
  },
  { name: 'LPUSH', ...PIPELINED, ...each(() => ['LPUSH', 'list', MEMBER]) },
  {
    name: 'RPOP',
    ...PIPELINED,
    ...each(() => ['RPOP', 'list'], filled((PASSES + 1) * PIPELINED.operations)),
  },
  { name: 'SADD', ...PIPELINED, ...each((n) => ['SADD', 'set', `member:${n}`]) },
  {
    name: 'ZADD',
    ...PIPELINED,
    ...each((n) => ['ZADD', 'zset', `${(n * 7907) % 99_991}`, key('member', n)]),
  },
  { name: 'XADD', ...PIPELINED, ...each(() => ['XADD', 'stream', '*', 'field', MEMBER]) },
  {
    name: 'LRANGE of 100',
    ...SINGLE,
    operations: 1000,
    ...each(() => ['LRANGE', 'list', '0', '99'], filled(1000)),
  },
  {
    name: 'MULTI',
    ...SHARED,
    traffic: () => ({ commands: (n) => [['MULTI'], ['INCR', key('count', n)], set(n), ['EXEC']] }),
  },
  {
    name: "a rate limiter's script",
    ...SHARED,
    ...each((n) => ['EVALSHA', LIMITER_SHA, '1', key('limit', n), '60000'], [['SCRIPT', 'LOAD', LIMITER]]),
  },
  { name: 'a BullMQ job', ...JOBS },
  { name: 'a BullMQ job at a follower', ...JOBS, at: 'follower' },
];
