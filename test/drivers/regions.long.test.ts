/** All drivers and two proxies, with real processes, through a planned switch and then the loss of the new primary. */
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { concatBytes, utf8 } from '../../src/codec/bytes.ts';
import { FrameReader, PREAMBLE, RESPONSE_BYTES_MAX } from '../../src/wire/frame_reader.ts';
import { decodeResponse, encodeRequest } from '../../src/wire/messages.ts';
import { eventually, ProcessCluster } from '../process/cluster.ts';
import { ProxyProcess } from '../process/proxy_process.ts';
import { Agent, selectedAgents } from './support/agent.ts';

const PASSWORD = 'a password of the test';
const WAIT_MS = 120_000;

/** Counts up, one call at a time, until it is stopped or an answer is wrong. */
class Counter {
  count = 0;
  readonly done: Promise<void>;
  #isStopped = false;

  constructor(step: (next: number) => Promise<unknown>) {
    this.done = (async () => {
      for (; !this.#isStopped; this.count++, await pause(50)) await step(this.count + 1);
    })();
  }

  async advances(): Promise<void> {
    const wanted = this.count + 3;
    await Promise.race([
      this.done,
      eventually('progress', WAIT_MS, async () => this.count >= wanted || null),
    ]);
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.done;
  }
}

/** Waits until the node has pushed a map with a standby, as it then has to all its clients. */
async function namesStandby({ ports: [port] }: ProcessCluster): Promise<void> {
  const hello = { version: 1, features: ['shard-map'], user: 'admin', password: utf8(PASSWORD) };
  const socket = connect(port, '127.0.0.1');
  socket.write(concatBytes([PREAMBLE, encodeRequest({ id: 1, body: { case: 'hello', value: hello } })]));
  const frames = new FrameReader();
  for await (const bytes of socket) {
    frames.push(bytes);
    for (
      let frame = frames.next(RESPONSE_BYTES_MAX);
      frame instanceof Uint8Array;
      frame = frames.next(RESPONSE_BYTES_MAX)
    ) {
      const { body } = decodeResponse(frame);
      const map =
        body.case === 'welcome' ? body.value.shardMap : body.case === 'shardMap' ? body.value : undefined;
      if (map?.lineage?.standbys.length) return;
    }
  }
  throw new Error('the node has closed the connection');
}

it('every client follows a planned switch, and then finds the successor of a lost primary', async () => {
  const programs = await selectedAgents();
  await using first = await ProcessCluster.start();
  await first.leader();
  await first.split(2);
  await first.lock('admin', PASSWORD);
  const passwordFile = `${first.directory}/password`;
  writeFileSync(passwordFile, PASSWORD);
  const following = ({ ports }: ProcessCluster): string[] => [
    ...[
      '--standby-of',
      `127.0.0.1:${ports[0]}`,
      '--standby-user',
      'admin',
      '--standby-password-file',
      passwordFile,
    ],
  ];
  const promote = ({ ports }: ProcessCluster, ...flags: string[]): Promise<string> =>
    first.run(
      'promote',
      '--node',
      `127.0.0.1:${ports[0]}`,
      '--user',
      'admin',
      '--password-file',
      passwordFile,
      ...flags,
    );
  const standbyOf = async (primary: ProcessCluster): Promise<ProcessCluster> => {
    const standby = await ProcessCluster.prepare(following(primary), 1);
    onTestFinished(() => standby.stop());
    standby.access = first.access;
    standby.start(standby.ports[0]);
    return standby;
  };
  const second = await standbyOf(first);

  const [publisher, subscriber] = await Promise.all(
    [0, 1].map(async () => {
      const proxy = await ProxyProcess.start(first.ports, '--timeout-ms', '60s');
      const client = new Redis(proxy.url, { username: 'admin', password: PASSWORD, retryStrategy: null });
      onTestFinished(async () => {
        client.disconnect();
        await proxy.end();
      });
      return client;
    }),
  );
  const messages: number[] = [];
  await subscriber.on('message', (_channel, text) => messages.push(Number(text))).subscribe('news');
  const url = `envelopedb://admin:${encodeURIComponent(PASSWORD)}@127.0.0.1:${first.ports[0]}`;
  const agents = programs.map(([name, program]) => new Agent(name, program));
  for (const agent of agents) {
    onTestFinished(() => agent.kill());
    await agent.call({ op: 'connect', client: 'a', url });
    await agent.call({ op: 'feedOpen', client: 'a', feed: 'f', prefix: 'none' });
  }
  const increment = (agent: Agent) =>
    agent.call<string>({ op: 'increment', client: 'a', key: agent.name, by: '1', timeoutMs: WAIT_MS });
  const published = new Counter(async (next) => expect(await publisher.publish('news', `${next}`)).toBe(1));
  const counters = agents.map(
    (agent) => new Counter(async (next) => expect(await increment(agent)).toBe(`${next}`)),
  );
  const shows = (standby: ProcessCluster, key: string, value: string) =>
    eventually('a copy', WAIT_MS, async () => {
      const client = new Redis(standby.ports[0], {
        username: 'admin',
        password: PASSWORD,
        retryStrategy: null,
        enableReadyCheck: false,
      });
      const found = await client
        .on('error', () => {})
        .get(key)
        .catch(() => null);
      client.disconnect();
      return found === value || null;
    });

  await publisher.set('region', 'first');
  await shows(second, 'region', 'first');
  expect(await promote(second)).toContain('no write is lost');
  await Promise.all([published, ...counters].map((one) => one.advances()));
  await Promise.all([published, ...counters].map((one) => one.stop()));
  await eventually('all messages', WAIT_MS, async () => messages.length >= published.count || null);
  expect(messages).toEqual(Array.from({ length: published.count }, (_none, at) => at + 1));
  for (const agent of agents)
    expect((await agent.send({ op: 'feedNext', client: 'a', feed: 'f' })).error?.code).toBe('FEED_EXPIRED');
  for (const port of first.ports) await first.end(port, 'SIGKILL');

  const [third] = await Promise.all([standbyOf(second), namesStandby(second)]);
  await publisher.set('region', 'second');
  await shows(third, 'region', 'second');
  await second.end(second.ports[0], 'SIGKILL');
  const waiting = Promise.all([publisher.get('region'), ...agents.map(increment)]);
  expect(await promote(third, '--primary-is-lost')).toContain('takes writes');
  expect(await waiting).toEqual(['second', ...counters.map(({ count }) => `${count + 1}`)]);
}, 900_000);
