/** Long pipelines, long answers and repeated scripts, at one real server with two shards and through the real proxy. */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { IS_LONG } from '../long.ts';
import { keyIn } from '../shards/rig.ts';
import { runWithRedisPy } from './clients/other_clients.mjs';
import { ProcessCluster } from './cluster.ts';
import { ProxyProcess } from './proxy_process.ts';

const HOST = '127.0.0.1';
/** Either way the commands and the replies overfill the kernel's buffers. */
const [READS, KEY_BYTES] = IS_LONG ? [1_000_000, 20] : [50_000, 1000];

let cluster: ProcessCluster;
let proxy: ProxyProcess;

beforeAll(async () => {
  cluster = await ProcessCluster.prepare(['--memory-bytes', '200MiB'], 1);
  cluster.start(cluster.ports[0]);
  await cluster.allAnswer();
  await cluster.split(2);
  proxy = await ProxyProcess.start(cluster.ports, '--memory-bytes', '96MiB');
});

afterAll(async () => {
  await proxy.end();
  await cluster.stop();
});

function clientAt(port: number): Redis {
  const client = new Redis(port, HOST);
  onTestFinished(() => client.disconnect());
  return client;
}

describe.each(['a node', 'the proxy'])('%s', (name) => {
  const server = () => (name === 'a node' ? { port: cluster.ports[0], log: cluster.log } : proxy);

  it.skipIf(runWithRedisPy === null)(
    'answers a long pipeline of redis-py, whose write runs once',
    async () => {
      const counts = await runWithRedisPy?.('long_pipeline.py', server().port, READS, KEY_BYTES);
      expect(counts).toEqual({ writes: 1, reads: READS });
    },
    120_000,
  );

  it('closes a client whose pipeline outgrows the memory, and logs why', async () => {
    const other = clientAt(server().port);
    await other.set('value', 'v'.repeat(100_000));
    const socket = connect(server().port, HOST).on('error', () => {});
    onTestFinished(() => void socket.destroy());
    const gets = Buffer.from('*2\r\n$3\r\nGET\r\n$5\r\nvalue\r\n'.repeat(50_000));
    for (let count = 0; count < 200; count++) socket.write(gets);
    await expect.poll(() => socket.destroyed, { timeout: 30_000 }).toBe(true);
    await expect.poll(() => server().log).toMatch(/pipeline-too-long.*without reading their replies/);
    expect(await other.get('value')).toHaveLength(100_000);
  });

  if (IS_LONG || name === 'a node')
    it('slows such a pipeline down if its client reads meanwhile', async () => {
      await clientAt(server().port).set('value', 'v'.repeat(100_000));
      const socket = connect(server().port, HOST);
      onTestFinished(() => void socket.destroy());
      const gets = Buffer.from('*2\r\n$3\r\nGET\r\n$5\r\nvalue\r\n'.repeat(50_000));
      for (let count = 0; count < 200; count++) socket.write(gets);
      let left = 50_000_000;
      for await (const bytes of socket) {
        expect(bytes.includes('overloaded')).toBe(false);
        left -= bytes.length;
        if (left < 0) break;
        // The consumer takes 10 MB a second.
        await sleep(bytes.length / 10_000);
      }
      expect(left).toBeLessThan(0);
    });

  it('answers an MGET of 30 MB between writes', async () => {
    const client = clientAt(server().port);
    const value = 'v'.repeat(1_000_000);
    const [, values, last] = await Promise.all([
      client.set('m', value),
      client.mget(Array(30).fill('m')),
      client.getset('m', 'later'),
    ]);
    expect([...values, last].map((one) => one === value)).toEqual(Array(31).fill(true));
  });

  it('answers GET of a bitmap of 140 million bits', async () => {
    const client = clientAt(server().port);
    const expected = Buffer.alloc(17_500_000);
    for (const byte of [0, 9_000_000, expected.length - 1]) {
      await client.setbit('bits', 8 * byte + 7, 1);
      expected[byte] = 1;
    }
    expect((await client.getBuffer('bits'))?.equals(expected)).toBe(true);
  });
});

it('runs a script across shards once when the connection of the proxy ends just after it', async () => {
  const keys = [keyIn(0, 2, 'counted'), keyIn(1, 2, 'counted')];
  let isArmed = false;
  let cuts = 0;
  const forwarder = createServer((inner) => {
    const outer = connect(cluster.ports[0], HOST).on('data', (bytes) => inner.write(bytes));
    for (const socket of [inner, outer]) socket.on('error', () => {});
    inner.on('close', () => outer.end());
    inner.on('data', (bytes) => {
      outer.write(bytes);
      if (!isArmed || !bytes.includes(keys[0])) return;
      isArmed = false;
      cuts++;
      inner.destroy();
    });
  });
  await once(forwarder.listen(0, HOST), 'listening');
  onTestFinished(() => void forwarder.close());

  let isBusy = true;
  const others = Array.from({ length: 20 }, async () => {
    const other = clientAt(cluster.ports[0]);
    const script = "for i = 1, 50 do redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2]) end";
    while (isBusy) await other.eval(script, 2, keyIn(0, 2), keyIn(1, 2));
  });
  const tries = IS_LONG ? 20 : 2;
  const answers: unknown[] = [];
  while (answers.length < tries) {
    // After a cut, a proxy dials the address that the node has announced. So each try needs a new one.
    const own = await ProxyProcess.start([(forwarder.address() as AddressInfo).port]);
    onTestFinished(async () => void (await own.end()));
    const client = clientAt(own.port);
    await client.set('opens the session', 1);
    isArmed = true;
    answers.push(
      await client.eval("redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])", 2, ...keys),
    );
  }
  isBusy = false;
  await Promise.all(others);
  expect(answers).toEqual(answers.map((_answer, at) => at + 1));
  expect([cuts, ...(await clientAt(cluster.ports[0]).mget(keys)).map(Number)]).toEqual([tries, tries, tries]);
});
