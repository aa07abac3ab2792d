/** Loads the same data into two fresh nodes: from an RDB file that Redis has saved, and as pipelined commands. */
import { randomBytes } from 'node:crypto';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { Progress } from '../../src/cli/progress.ts';
import type { CommandParts } from '../../src/client/command_connection.ts';
import { memoryBytes, type Server, startCluster } from '../servers.ts';
import { ImportRun, megabytes, Pipe, SAMPLE_MS, startSource } from './programs.ts';

const VALUE_BYTES = 500;
/** Random, so that neither side can compress it. */
const NOISE = randomBytes(16 * 1024 * 1024);
const STRINGS = 60;
const MEMBERS = 10;
const GROUP_BYTES = (STRINGS + 4 * MEMBERS) * VALUE_BYTES;

/** @param against `nothing` leaves the pipelined load out, for a run that is about memory. */
export async function measureLoading(
  directory: string,
  gigabytes: number,
  against: 'pipeline' | 'nothing',
): Promise<string[][]> {
  const groups = Math.ceil((gigabytes * 1e9) / GROUP_BYTES);
  const redis = await startSource(directory);
  try {
    await load('filling Redis', redis, groups);
    process.stderr.write('Redis saves the file\n');
    const pipe = new Pipe(redis);
    await pipe.send([['SAVE']]);
    await pipe.end();
  } finally {
    await redis.stop();
  }
  const path = join(directory, 'dump.rdb');
  const fileBytes = statSync(path).size;
  let toolBytes = 0;
  const imported = await withNode(async (node) => {
    const run = new ImportRun(node, [path]);
    await run.succeeded();
    toolBytes = run.peakBytes;
  });
  const piped = against === 'nothing' ? null : await withNode((node) => load('pipelined load', node, groups));
  const row = (name: string, { seconds, nodeBytes }: typeof imported, tool: string): string[] => [
    name,
    seconds.toFixed(1),
    (fileBytes / 1e6 / seconds).toFixed(1),
    piped === null ? '' : (piped.seconds / seconds).toFixed(2),
    tool,
    megabytes(nodeBytes),
  ];
  return [
    [`${megabytes(fileBytes)} MB`, 's', 'MB/s', 'share of the pipelined rate', 'tool MB', 'node MB'],
    row('import dump.rdb', imported, megabytes(toolBytes)),
    ...(piped === null ? [] : [row('pipelined load', piped, '')]),
  ];
}

/** The node's peak memory leaves out its mapped files. */
async function withNode(
  use: (node: Server) => Promise<void>,
): Promise<{ seconds: number; nodeBytes: number }> {
  const node = await startCluster(1);
  let nodeBytes = 0;
  const sampler = setInterval(() => {
    nodeBytes = Math.max(nodeBytes, memoryBytes(node.pids[0]));
  }, SAMPLE_MS);
  try {
    const startMs = performance.now();
    await use(node);
    return { seconds: (performance.now() - startMs) / 1000, nodeBytes };
  } finally {
    clearInterval(sampler);
    await node.stop();
  }
}

async function load(label: string, server: Server, groups: number): Promise<void> {
  const progress = new Progress(process.stderr);
  const pipe = new Pipe(server);
  for (let group = 0; group < groups; group++) {
    await pipe.send(commandsOf(group));
    progress.show(label, group * GROUP_BYTES, groups * GROUP_BYTES);
  }
  await pipe.end();
  progress.end();
}

/** Strings, and a hash, a list, a set and a sorted set. Names are scattered, because an RDB file has its keys in no order either. */
function commandsOf(group: number): CommandParts[] {
  let start = (group * GROUP_BYTES) % (NOISE.length - GROUP_BYTES);
  const value = (): Buffer => {
    start += VALUE_BYTES;
    return NOISE.subarray(start - VALUE_BYTES, start);
  };
  const name = (at: number): string => `key:${Math.imul(100 * group + at, 0x9e3779b1) >>> 0}`;
  const members = Array.from({ length: MEMBERS }, (_none, at) => String(at));
  return [
    ...Array.from({ length: STRINGS }, (_none, at) => ['SET', name(at), value()]),
    ['HSET', name(STRINGS), ...members.flatMap((field) => [field, value()])],
    ['RPUSH', name(STRINGS + 1), ...members.map(value)],
    ['SADD', name(STRINGS + 2), ...members.map(value)],
    ['ZADD', name(STRINGS + 3), ...members.flatMap((score) => [score, value()])],
  ];
}
