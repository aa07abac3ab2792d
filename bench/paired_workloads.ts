/** The workloads of `paired.ts`. */

import { APP_WORKLOADS, connectApp, fillForApps } from './app_load.ts';
import { DataSet } from './data_set.ts';
import { type AnyScript, type Clients, Load, withLoad } from './load.ts';
import { connectQueue } from './types/bullmq.ts';
import { exchangeOf, fill, memberOf, randomBelow, sendAll } from './types/commands.ts';

const PIPELINE = 16;
const MEMBERS = 100_000;
const FIELD_VALUE = 'v'.repeat(100);
/** Over ten times as many as stay in memory. */
const SMALL_HASHES = 600_000;
const MEMBER = 'm'.repeat(20);
/** A turn of BullMQ is a fixed number of jobs. */
const JOBS_PER_SECOND = 1000;
const DATA = new DataSet({ keys: 20_000, valueBytes: 100 });

type Words = (string | number)[];

export interface Workload {
  readonly name: string;
  /** By default the clients connect to the leader. */
  readonly at?: 'follower' | 'proxy';
  readonly setUp?: (port: number) => Promise<void>;
  readonly connect: (port: number) => Promise<Clients>;
}

export const WORKLOADS: readonly Workload[] = [
  onConnections(50, 'SET', DATA.sets()),
  onConnections(50, 'GET', DATA.gets()),
  onConnections(50, 'SET pipelined', DATA.sets(16)),
  onConnections(50, 'GET pipelined', DATA.gets(16)),
  onConnections(500, 'SET, 500 connections', DATA.sets()),
  ...APP_WORKLOADS.map(
    (workload): Workload => ({
      name: `app: ${workload.name}`,
      connect: (port) => connectApp(port, workload),
    }),
  ),
  onConnections(8, 'SET of 1 MiB', new DataSet({ keys: 500, valueBytes: 1024 * 1024 }).sets()),
  {
    ...pipelined('HSET', 1, () => ['HSET', 'hash', memberOf(randomBelow(MEMBERS)), FIELD_VALUE]),
    setUp: fillHash,
  },
  pipelined('HSET, a million hashes', 1, () => [
    'HSET',
    `hash:${randomBelow(1e6)}`,
    `f${randomBelow(4)}`,
    MEMBER,
  ]),
  { ...pipelined('HGET and HSET, cold hashes', 1.5, smallHashCommand), setUp: fillSmallHashes },
  pipelined('LPUSH', 1, () => ['LPUSH', 'list', MEMBER]),
  { ...pipelined('RPOP', 2, () => ['RPOP', 'queue']), setUp: (port) => fill(port, 'list', 'queue', 2e6) },
  pipelined('SADD', 1, () => ['SADD', 'set', memberOf(randomBelow(100_000_000))]),
  {
    ...pipelined('ZADD', 1, () => ['ZADD', 'zset', randomBelow(1e6), memberOf(randomBelow(MEMBERS))]),
    setUp: (port) => fill(port, 'zset', 'zset', MEMBERS),
  },
  pipelined('XADD', 2, () => ['XADD', 'stream', '*', 'field', MEMBER]),
  {
    ...onConnections(50, 'LRANGE of 100', () => ({ ...exchangeOf(['LRANGE', 'range', 0, 99]), reply: 201 })),
    setUp: (port) => fill(port, 'list', 'range', 1000),
  },
  { name: 'a BullMQ job', connect: connectJobs },
  { name: 'a BullMQ job at a follower', at: 'follower', connect: connectJobs },
  { name: 'a BullMQ job through the proxy', at: 'proxy', connect: connectJobs },
];

async function connectJobs(port: number): Promise<Clients> {
  const { run, close } = await connectQueue(port);
  return { run: (seconds) => run(JOBS_PER_SECOND * seconds), close };
}

/** Writes the strings that the workloads read. */
export async function fillStrings(port: number): Promise<void> {
  await Promise.all([DATA.fill(port), fillForApps(port)]);
}

async function fillHash(port: number): Promise<void> {
  await sendAll(port, MEMBERS / 1000, (step) => [
    'HSET',
    'hash',
    ...Array.from({ length: 1000 }, (_none, at) => [memberOf(1000 * step + at), FIELD_VALUE]).flat(),
  ]);
}

async function fillSmallHashes(port: number): Promise<void> {
  let next = 0;
  const fields = [0, 1, 2, 3].flatMap((field) => [`f${field}`, FIELD_VALUE]);
  const script = pipelineOf(1, () => ['HSET', `small:${next++}`, ...fields]);
  await withLoad([port], 50, (load) => load.run((step) => (next < SMALL_HASHES ? script(step) : null)));
}

/** Reads and writes in turn, so the replies have 1.5 lines on average. */
function smallHashCommand(at: number): Words {
  const field = [`small:${randomBelow(SMALL_HASHES)}`, `f${randomBelow(4)}`];
  return at % 2 === 0 ? ['HGET', ...field] : ['HSET', ...field, FIELD_VALUE];
}

function onConnections(connections: number, name: string, script: AnyScript): Workload {
  const connect = async (port: number): Promise<Clients> => {
    const load = await Load.connect([port], connections);
    return { run: (seconds) => load.run(script, seconds), close: () => load.close() };
  };
  return { name, connect };
}

/** @param lines Of each reply. */
function pipelined(name: string, lines: number, draw: (at: number) => Words): Workload {
  return onConnections(50, name, pipelineOf(lines, draw));
}

function pipelineOf(lines: number, draw: (at: number) => Words): AnyScript {
  return () => ({
    request: Buffer.concat(Array.from({ length: PIPELINE }, (_none, at) => exchangeOf(draw(at)).request)),
    reply: PIPELINE * lines,
    operations: PIPELINE,
  });
}
