/** Splitting, rebalancing and draining a real cluster give no client an error. */
import { Cluster, Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';

const HOST = '127.0.0.1';
const KEYS = 20_000;
const THINK_MS = 20;
const COUNT_IN_TWO = "redis.call('INCR', ARGV[1]) return redis.call('INCR', KEYS[1])";

/** Each adds one to its key, and answers the count. */
const WRITES: ((client: Redis | Cluster, key: string) => Promise<unknown>)[] = [
  (client, key) => client.incr(key),
  (client, key) => client.eval(COUNT_IN_TWO, 1, key, `other:${key}`),
  async (client, key) => (await client.multi().incr(key).get(key).exec())?.[0][1],
];

it('answers every write of plain and cluster clients, and executes it once', async () => {
  const cluster = await ProcessCluster.start();
  onTestFinished(() => cluster.stop());
  await cluster.leader();
  await cluster.allConnected();
  const [first, second, third] = cluster.ports;
  const clients = [
    ...cluster.ports.map((port) => new Redis({ host: HOST, port })),
    new Cluster([{ host: HOST, port: second }]),
  ];
  onTestFinished(() => {
    for (const client of clients) client.disconnect();
  });
  for (let at = 0; at < KEYS; at += 1000)
    await clients[0].mset(
      Array.from({ length: 1000 }, (_none, n) => [`key:${at + n}`, 'v'.repeat(100)]).flat(),
    );

  let [step, isOver] = ['', false];
  const wrong: string[] = [];
  const longestMs: Record<string, number> = {};
  const write = async (client: Redis | Cluster, how: (typeof WRITES)[number], key: string): Promise<void> => {
    for (let count = 1; !isOver; count++) {
      const startMs = performance.now();
      const reply = await how(client, key).catch(String);
      longestMs[step] = Math.max(longestMs[step] ?? 0, Math.round(performance.now() - startMs));
      if (reply !== count) wrong.push(`${step}: ${key} got ${reply} for ${count}`);
      if (reply !== count) count = Number(await client.get(key).catch(() => count));
      await new Promise((resolve) => setTimeout(resolve, THINK_MS));
    }
  };
  const writers = clients.flatMap((client, at) =>
    WRITES.map((how, n) => write(client, how, `count:${at}:${n}`)),
  );
  const operate = async (words: string, output: RegExp): Promise<void> => {
    step = words;
    expect(await cluster.run(...words.split(' '), '--node', `${HOST}:${first}`)).toMatch(output);
  };
  try {
    await operate('shard split into 8', /8 shards/);
    const [fourth] = await freePorts(1);
    step = 'join';
    cluster.join(fourth, third);
    await expect
      .poll(async () => (await cluster.info(fourth))?.get('role'), { timeout: 60_000 })
      .toBe('follower');
    await operate('shard rebalance', /8 shards/);
    await operate('member drain 3', /\S/);
  } finally {
    isOver = true;
    await Promise.all(writers);
  }
  console.info('the longest wait in ms:', longestMs);
  expect(wrong, `${wrong[0]}\n${cluster.log}`).toEqual([]);
  expect(await clients[0].dbsize()).toBe(KEYS + 4 * clients.length);
});
