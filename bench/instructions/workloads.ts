/** The workloads whose instructions are counted. In each round, every connection sends its commands and gets all answers. */
import { createHash } from 'node:crypto';

export interface Workload {
  readonly name: string;
  readonly connections: number;
  /** How many operations a connection sends at once. */
  readonly pipeline: number;
  /** How many operations make one pass. */
  readonly operations: number;
  /** The commands of the n-th operation. */
  readonly commands: (n: number) => readonly (readonly string[])[];
}

export const LIMITER = `local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return count`;
const LIMITER_SHA = createHash('sha1').update(LIMITER).digest('hex');
const VALUE = 'v'.repeat(100);
const KEYS = 5000;
const SINGLE = { connections: 25, pipeline: 1, operations: 5000 };
const PIPELINED = { connections: 10, pipeline: 16, operations: 8000 };
const SHARED = { connections: 1, pipeline: 50, operations: 2500 };

const key = (prefix: string, n: number): string => `${prefix}:${(n * 7919) % KEYS}`;
const set = (n: number): string[] => ['SET', key('key', n), VALUE];
const get = (n: number): string[] => ['GET', key('key', n)];

export const WORKLOADS: readonly Workload[] = [
  { name: 'SET', ...SINGLE, commands: (n) => [set(n)] },
  { name: 'GET', ...SINGLE, commands: (n) => [get(n)] },
  { name: 'SET pipelined', ...PIPELINED, commands: (n) => [set(n)] },
  { name: 'GET pipelined', ...PIPELINED, commands: (n) => [get(n)] },
  { name: 'half SET, half GET', ...SHARED, commands: (n) => [n % 2 === 0 ? set(n) : get(n)] },
  { name: 'MULTI', ...SHARED, commands: (n) => [['MULTI'], ['INCR', key('count', n)], set(n), ['EXEC']] },
  { name: 'script', ...SHARED, commands: (n) => [['EVALSHA', LIMITER_SHA, '1', key('limit', n), '60000']] },
  { name: 'HSET', ...SHARED, commands: (n) => [['HSET', 'hash', key('field', n), 'value']] },
  { name: 'LPUSH', ...SHARED, commands: () => [['LPUSH', 'list', 'value']] },
];
