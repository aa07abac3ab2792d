/**
 * The libraries' housekeeping of grown queues, each of which is one long script. Another client writes and runs scripts
 * meanwhile, and must get no error.
 */
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/client/client.ts';
import { run as runGo, toolchain } from '../drivers/go.ts';
import { canRun } from '../drivers/toolchain.ts';
import { eventually, type ProcessCluster } from '../process/cluster.ts';
import { inOneTerm, startWatched } from '../process/steady_term.ts';
import { urlOf } from './failover_run.ts';
import { nodeLibraries } from './node_libraries.ts';

/** docs/redis.md promises this many. */
const MANY_JOBS = 200_000;
const JOBS = 9000;
const BATCH = 2000;
/** Copies job KEYS[2] to the ids from ARGV[2] to ARGV[3] under the prefix ARGV[1], and adds them to the collection KEYS[1]. */
const CLONE = `
  local isList, members = redis.call('TYPE', KEYS[1]).ok == 'list', {}
  for n = tonumber(ARGV[2]), tonumber(ARGV[3]) do
    local id = ARGV[4] == 'random' and redis.sha1hex(n):sub(1, 36) or 'old-' .. n
    redis.call('COPY', KEYS[2], ARGV[1] .. id)
    if not isList then members[#members + 1] = n end
    members[#members + 1] = id
  end
  return redis.call(isList and 'LPUSH' or 'ZADD', KEYS[1], unpack(members))`;

let cluster: ProcessCluster;
let client: Client;
// biome-ignore lint/suspicious/noExplicitAny: the library is installed when the test runs
let bullmq: any;

beforeAll(async () => {
  bullmq = createRequire(join(await nodeLibraries(), 'any.js'))('bullmq');
  cluster = await startWatched();
  client = await cluster.connect(await cluster.leader());
});

afterAll(async () => {
  client?.close();
  await cluster?.stop();
});

async function portOf(role: 'leader' | 'follower'): Promise<number> {
  const leader = await cluster.leader();
  return role === 'leader' ? leader : (cluster.ports.find((port) => port !== leader) ?? expect.unreachable());
}

/** Adding the jobs one by one would take ten minutes. */
async function clone(
  keys: [collection: string, job: string],
  prefix: string,
  count: number,
  ids = 'counted',
) {
  for (let first = 1; first <= count; first += BATCH) {
    const range = [first, Math.min(count, first + BATCH - 1)].map(String);
    const reply = await client.command('EVAL', CLONE, '2', ...keys, prefix, ...range, ids);
    expect(reply).toMatchObject({ type: 'integer' });
  }
}

/** Runs the task in one term, while a follower's client works on a key of the same shard. */
async function besideOthers(key: string, task: () => Promise<void>): Promise<void> {
  const other = await cluster.connect(await portOf('follower'));
  onTestFinished(() => other.close());
  let isDone = false;
  const repeat = async (): Promise<void> => {
    const commands = [
      ['INCR', key],
      ['EVAL', "return redis.call('INCR', KEYS[1])", '1', key],
      ['STRLEN', key],
    ];
    while (!isDone)
      for (const words of commands) expect(await other.command(...words)).toMatchObject({ type: 'integer' });
  };
  await inOneTerm(cluster, async () => {
    const startMs = performance.now();
    await Promise.all([repeat(), task().finally(() => (isDone = true))]);
    const turns = cluster.log.match(/(?<=a turn took )\d+/g) ?? [];
    console.info(`${key}: ${Math.round(performance.now() - startMs)} ms; turns over 200 ms: [${turns}]`);
  });
}

/** Makes a queue with one real job in the state, and `count` old copies of it. */
async function grow(name: string, state: 'completed' | 'failed' | 'wait', count: number, port: number) {
  const options = { connection: { url: urlOf(port) } };
  const queue = new bullmq.Queue(name, options);
  onTestFinished(() => queue.close());
  const run = async (workerOptions: object): Promise<void> => {
    const work = async () => (state === 'failed' ? Promise.reject(new Error('as planned')) : 'sent');
    const worker = new bullmq.Worker(name, work, { ...options, ...workerOptions });
    const ended = await Promise.race(
      ['completed', 'failed'].map((event) => once(worker, event).then(([, why]) => [event, why])),
    ).finally(() => worker.close());
    expect(ended).toEqual([state, state === 'failed' ? new Error('as planned') : 'sent']);
  };
  const add = () => queue.add('mail', { to: 'ann@example.com', text: 'x'.repeat(400) });
  const { id } = await add();
  if (state !== 'wait') await run({});
  const prefix = `bull:${name}:`;
  await clone([prefix + state, prefix + id], prefix, count);
  expect(await queue.getJobCountByTypes(state)).toBe(count + 1);
  const has = async (n: number) => (await queue.getJob(`old-${n}`)) !== undefined;
  return { queue, add, run, has };
}

async function expectTrimmed(name: string, state: 'completed' | 'failed', count: number, port: number) {
  const { queue, add, run, has } = await grow(name, state, count, port);
  await add();
  const option = state === 'completed' ? 'removeOnComplete' : 'removeOnFail';
  await besideOthers(`${name}:other`, () => run({ [option]: { count: 100 } }));
  expect(await queue.getJobCounts('completed', 'failed')).toEqual({ completed: 0, failed: 0, [state]: 100 });
  // Two real jobs and the last 98 copies remain.
  expect([await has(1), await has(count - 98), await has(count - 97)]).toEqual([false, false, true]);
}

describe('BullMQ', () => {
  it('trims completed jobs through a follower', async () => {
    await expectTrimmed('forwarded', 'completed', MANY_JOBS, await portOf('follower'));
  });

  it('trims failed jobs at the leader', async () => {
    await expectTrimmed('failing', 'failed', JOBS, await portOf('leader'));
  });

  it('removes jobs by age, a thousand at a time, and obliterates the rest', async () => {
    const { queue, add, run, has } = await grow('aged', 'completed', JOBS, await portOf('follower'));
    await add();
    await besideOthers('aged:other', () => run({ removeOnComplete: { age: 3600 } }));
    expect(await queue.getCompletedCount()).toBe(JOBS + 2 - 1000);
    await besideOthers('obliterated:other', () => queue.obliterate());
    expect([await queue.getCompletedCount(), await has(1)]).toEqual([0, false]);
  });

  it('cleans without a limit', async () => {
    const count = MANY_JOBS;
    const { queue, has } = await grow('cleaned', 'completed', count, await portOf('follower'));
    await besideOthers('cleaned:other', async () => expect(await queue.clean(0, 0)).toHaveLength(count + 1));
    expect([await queue.getCompletedCount(), await has(count)]).toEqual([0, false]);
  });

  it('drains', async () => {
    const { queue, has } = await grow('drained', 'wait', JOBS, await portOf('follower'));
    await besideOthers('drained:other', () => queue.drain());
    expect([await queue.getWaitingCount(), await has(JOBS)]).toEqual([0, false]);
  });
});

describe.skipIf(!canRun('asynq', toolchain.missing()))('asynq', () => {
  const SOURCE = fileURLToPath(new URL('asynq', import.meta.url));
  const PROGRAM = fileURLToPath(
    new URL('../../node_modules/.cache/jobs/asynq_housekeeping', import.meta.url),
  );
  const KEYS = 'asynq:{default}:';

  async function schedule(): Promise<void> {
    await client.command('SADD', 'asynq:queues', 'default');
    await client.command('HSET', `${KEYS}template`, 'msg', 'x'.repeat(200), 'state', 'scheduled');
    await clone([`${KEYS}scheduled`, `${KEYS}template`], `${KEYS}t:`, JOBS, 'random');
  }

  it('deletes, runs and archives all tasks', async () => {
    await runGo('go', ['build', '-o', PROGRAM], SOURCE);
    const url = urlOf(await portOf('follower'));
    for (const command of ['delete-scheduled', 'run-scheduled', 'archive-pending']) {
      if (command.endsWith('scheduled')) await schedule();
      await besideOthers(command, async () =>
        expect(await runGo(PROGRAM, ['housekeeping', url, command])).toBe(`${JOBS}\n`),
      );
    }
    expect(await client.command('EXISTS', `${KEYS}scheduled`, `${KEYS}pending`)).toMatchObject({ value: 0 });
  });
});

it('BullMQ trims a queue with a tag on a split cluster', async () => {
  await cluster.allConnected();
  expect(await client.command('SHARD', 'SPLIT', 'INTO', '4')).not.toMatchObject({ type: 'error' });
  await eventually('settled shards', 120_000, async () => {
    const reply = await client.command('SHARD', 'STATUS');
    return (reply.type === 'bulk' && Buffer.from(reply.value ?? []).includes('settled:yes')) || null;
  });
  await expectTrimmed('{tagged}', 'completed', JOBS, await portOf('follower'));
});
