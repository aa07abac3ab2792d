/** The change stream with real processes: Kafka, and all targets through kills. */
import { readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import { Producer } from '../../src/changes/kafka/kafka_library.ts';
import { KafkaTarget } from '../../src/changes/kafka/kafka_target.ts';
import { LibraryClient } from '../../src/changes/kafka/library_client.ts';
import { openDirectory } from '../../src/changes/open_directory.ts';
import { NodeClock } from '../../src/io/node/clock.ts';
import { NodeRandom } from '../../src/io/node/random.ts';
import { runToEnd } from '../../src/io/node/run_to_end.ts';
import type { Words } from '../../src/protocol/kind_exchange.ts';
import { eventOfEnvelope, eventsOfLines, rebuiltKeys } from '../changes/rebuilt_keys.ts';
import { sampleEvent } from '../changes/sample_event.ts';
import { contentOf, EXPIRY, linkTo, RealRedis, range } from '../exchange/real_redis.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { IS_BUILT, PROGRAM } from '../loader.ts';
import { HAS_NODE_RELEASES, nodeRelease } from '../node_release.ts';
import { ChangesProcess, runChanges } from './changes_process.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { Follower } from './follower.ts';
import { Broker, HAS_JAVA, PASSWORD, rowsOf } from './kafka/broker.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

/** Many of them are wrong if they are applied twice, or out of order. */
function writesOf(round: number): Words[] {
  const [n, some] = [String(round), round % 7];
  return [
    ['INCR', `counter ${some}`],
    ['RPUSH', `list ${some}`, n, `${n}b`],
    ['LPOP', `list ${round % 5}`],
    ['HINCRBY', `hash ${some}`, `f${round % 11}`, n],
    ['SADD', `set ${some}`, n],
    ['SPOP', `set ${round % 3}`],
    ['ZINCRBY', `zset ${some}`, '0.1', `m${round % 13}`],
    ['MSET', `a ${some}`, n, `b ${some}`, n, `c ${some}`, n],
    ['DEL', `b ${round % 4}`],
    ['PEXPIREAT', `hash ${round % 4}`, EXPIRY],
    ['SET', `short ${round}`, n, 'PX', '2000'],
    ['PERSIST', `short ${round}`],
  ];
}

// Under tsx the Kafka client's classes are loaded twice, and it cannot send.
describe.runIf(HAS_JAVA && IS_BUILT)('a change stream to Kafka', () => {
  let broker: Broker;
  let cluster: ProcessCluster;
  let node: string;
  const ask = (...commands: Words[]) => linkTo(cluster.ports).ask(commands);
  const wordsFor = (topic: string, url = `kafka://${broker.address}`): string[] => [
    ...[node, '--data', `${cluster.directory}/${topic}`, '--to', `${url}/${topic}`],
    ...['--prefix', topic, '--once'],
  ];

  beforeAll(async () => {
    broker = await Broker.prepare();
    await broker.start();
    cluster = await ProcessCluster.prepare([], 1);
    cluster.start(cluster.ports[0]);
    await cluster.allAnswer();
    node = `127.0.0.1:${cluster.ports[0]}`;
  });

  afterAll(async () => {
    await cluster?.stop();
    await broker?.remove();
  });

  it('takes a new producer before its sequence numbers run out, and keeps the order', async () => {
    setTinySizes(['kafka-producer-messages']);
    const closes = vi.spyOn(Producer.prototype, 'close');
    const directory = await openDirectory(null, 'Kafka');
    const context = {
      directory,
      clock: new NodeClock(),
      random: new NodeRandom(),
      signal: new AbortController().signal,
      onTrouble() {},
      onProgress() {},
      warn() {},
    };
    const brokers = [{ host: '127.0.0.1', port: Number(broker.address.split(':')[1]) }];
    const place = {
      brokers,
      topic: 'wrapped',
      access: {},
      mechanism: 'PLAIN',
      version: '1',
      hasSchemas: false,
    } as const;
    const client = new LibraryClient(place, context.signal);
    const target = await runToEnd(KafkaTarget.open({ ...place, client }, context));
    onTestFinished(() => {
      setTinySizes([]);
      closes.mockRestore();
      target.close();
      directory.close();
    });
    for (const index of [1, 2, 3, 4, 5])
      await runToEnd(target.write([sampleEvent(index, { after: Buffer.from(`${index}`) })]));
    const values = (await broker.read('wrapped')).map(({ value }) => JSON.parse(`${value}`).after.value);
    expect([values.join(''), new Set(closes.mock.contexts).size]).toEqual(['12345', 2]);
  });

  it("has Debezium's envelope, the key as its key, and a tombstone after each delete", async () => {
    await ask(['SET', 'shop', '1']);
    expect(await runChanges(...wordsFor('shop'))).toMatchObject({ code: 0 });
    await ask(['SET', 'shop', '2'], ['DEL', 'shop'], ['HSET', 'shop', 'f', 'v'], ['FLUSHALL']);
    expect(await runChanges(...wordsFor('shop'))).toMatchObject({ code: 0 });
    const messages = await broker.read('shop');
    expect(new Set(messages.map(({ key }) => key))).toEqual(new Set(['{"bucket":"default","key":"shop"}']));
    const members = [{ part: 'field', before: null, after: { field: 'f', value: 'v' } }];
    expect(messages.map(({ value }) => value && JSON.parse(value))).toMatchObject([
      { op: 'r', before: null, after: { value: '1' }, source: { snapshot: 'true', table: 'default' } },
      { op: 'u', before: { value: '1' }, after: { value: '2' }, transaction: { id: expect.any(String) } },
      { op: 'd', before: { key: 'shop', value: '2' }, after: null, ts_ms: expect.any(Number) },
      null,
      { op: 'c', before: null, after: { type: 'hash', members } },
      { op: 'd', source: { cause: 'drop' } },
      null,
    ]);
  });

  it("gives rows to Kafka Connect's default converter and Debezium's transform, with schemas", async () => {
    await broker.configure('rows', 'cleanup.policy', 'delete');
    const run = () => runChanges(...wordsFor('rows'), '--to-schemas');
    await ask(['SET', 'rows', Buffer.from([255]), 'PXAT', EXPIRY]);
    expect(await run()).toMatchObject({ code: 0 });
    await ask(['DEL', 'rows'], ['HSET', 'rows', 'f', 'v']);
    expect(await run()).toMatchObject({ code: 0 });
    const key = 'bucket=default,key=rows,key_encoding=utf8';
    const members = '[{"part":"field","before":null,"after":{"field":"f","value":"v"}}]';
    expect(await rowsOf(await broker.read('rows'))).toEqual([
      `Struct{${key}} Struct{${key},type=string,value_base64=/w==,expires_at_ms=${EXPIRY}}`,
      `Struct{${key}} null`,
      `Struct{${key}} Struct{${key},type=hash,members=${members}}`,
    ]);
  });

  it('tells each partition of the end of the snapshot, if asked', async () => {
    expect(await runChanges(...wordsFor('ends'), '--include', 'Snapshot-End, indexes')).toMatchObject({
      code: 0,
    });
    const messages = await broker.read('ends');
    expect(messages.map(({ partition }) => partition).sort()).toEqual([0, 1, 2, 3]);
    expect(JSON.parse(`${messages[0].value}`)).toMatchObject({
      op: 'm',
      message: { prefix: 'snapshot-end' },
    });
  });

  it('logs in over TLS, and stops at a wrong password without showing it', async () => {
    await ask(['SET', 'safe', '1']);
    const run = (password: string, ...flags: string[]) =>
      runChanges(
        ...wordsFor('safe', `kafka+tls://ann:${encodeURIComponent(password)}@${broker.secureAddress}`),
        ...['--to-tls-ca', broker.authority.caFile, ...flags],
      );
    const { code, errors } = await run('not-this');
    expect([code, errors]).toEqual([1, expect.stringMatching(/Kafka topic safe.*authentication failed/i)]);
    expect(errors).not.toContain('not-this');
    expect(await run(PASSWORD)).toMatchObject({ code: 0 });
    await ask(['SET', 'safe', '2']);
    expect(await run(PASSWORD, '--to-sasl', 'plain')).toMatchObject({ code: 0 });
    expect(await broker.read('safe')).toHaveLength(2);
  });

  it("stops at an event above the topic's limit, and goes on once that is raised", async () => {
    await broker.configure('large', 'max.message.bytes', '5000');
    await ask(...range(50).map((at) => ['SET', `large ${at}`, 'x'.repeat(1000)]));
    await ask(['SET', 'large one', 'x'.repeat(2_000_000)]);
    const { code, errors } = await runChanges(...wordsFor('large'));
    const [, bytes] = /'large one'.*max\.message\.bytes to at least (\d+)/.exec(errors) ?? [];
    expect([code, bytes], errors).toEqual([1, expect.any(String)]);
    await broker.configure('large', 'max.message.bytes', bytes);
    expect(await runChanges(...wordsFor('large'))).toMatchObject({ code: 0 });
    expect(new Set((await broker.read('large')).map(({ key }) => key)).size).toBe(51);
  });

  it('warns once, and goes on, if the broker lacks DescribeConfigs', async () => {
    await ask(['SET', 'lacking one', '1']);
    await using relay = await broker.relayWithoutDescribeConfigs();
    const { port } = relay.address() as AddressInfo;
    const { code, errors } = await runChanges(...wordsFor('lacking', `kafka://127.0.0.1:${port}`));
    expect([code, errors.match(/allow DescribeConfigs/g)?.length], errors).toEqual([0, 1]);
    expect(await broker.read('lacking')).toHaveLength(1);
  });

  it('writes whole values to a compacted topic, but no change of members', async () => {
    await broker.configure('compact', 'cleanup.policy', 'compact');
    await ask(['SET', 'compact', '1'], ['HSET', 'compact hash', 'a', '1']);
    expect(await runChanges(...wordsFor('compact'))).toMatchObject({ code: 0 });
    await ask(['HSET', 'compact hash', 'b', '2']);
    const errors = expect.stringContaining('cleanup.policy to delete');
    expect(await runChanges(...wordsFor('compact'))).toEqual({ code: 1, errors });

    await broker.configure('pieces', 'cleanup.policy', 'compact');
    await ask(['SADD', 'pieces', ...range(300).map(String)]);
    expect(await runChanges(...wordsFor('pieces'))).toEqual({ code: 1, errors });
    expect(await broker.read('pieces')).toEqual([]);
  });

  it.runIf(HAS_NODE_RELEASES)('works on the oldest Node, with the bundled client', async () => {
    await ask(['SET', 'old', '1']);
    const words = wordsFor('old', `kafka+tls://ann:${encodeURIComponent(PASSWORD)}@${broker.secureAddress}`);
    const command = [await nodeRelease('26.0.0'), ...PROGRAM];
    const stream = new ChangesProcess(
      [...words, '--to-tls-ca', broker.authority.caFile],
      process.env,
      command,
    );
    expect(await stream.ended).toMatchObject({ code: 0 });
    expect(await broker.read('old')).toHaveLength(1);
  });

  it.runIf(HAS_REDIS_8)(
    'rebuilds every key, as do a file and Redis, through kills of the leader, the streams, the broker and Redis',
    async () => {
      const primary = stoppedAfterTest(await ProcessCluster.start());
      const { directory, ports } = primary;
      await primary.leader();
      const link = linkTo(ports);
      for (const round of range(50)) await link.ask(writesOf(round));
      const durable = { config: [`dir ${directory}`, 'appendonly yes', 'appendfsync always'] };
      const redis = await RealRedis.start(durable);
      const backup = new Follower(ports[0], `${directory}/history`);
      const targets = [
        [`127.0.0.1:${ports[0]}`, `kafka://${broker.address}/kills`],
        [`127.0.0.1:${ports[1]}`, redis.url],
        [`${directory}/history`, `${directory}/events.jsonl`],
      ].map(([source, to], at) => [source, '--to', to, '--data', `${directory}/stream-${at}`]);
      let streams: ChangesProcess[] = [];
      const restartStreams = async (): Promise<void> => {
        for (const stream of streams) expect(await stream.end('SIGKILL')).toMatchObject({ code: null });
        streams = targets.map((words) => new ChangesProcess(words));
        for (const stream of streams) await stream.says('following');
      };
      let [round, isWriting] = [50, true];
      const writing = (async () => {
        while (isWriting) await link.send(writesOf(round++));
      })();
      const someWrites = async (): Promise<void> => {
        const goal = round + 100;
        await eventually('more writes', 120_000, async () => round >= goal || null);
      };
      try {
        await backup.says('a base is complete');
        await restartStreams();
        await someWrites();
        await primary.split(3);
        await restartStreams();
        const leader = await primary.leader();
        await primary.end(leader, 'SIGKILL');
        await someWrites();
        primary.start(leader);
        await Promise.all([broker.kill(), redis.kill()]);
        for (const stream of streams.slice(0, 2)) await stream.says('writing the events fails');
        await Promise.all([broker.start(), RealRedis.start({ ...durable, port: redis.port })]);
        for (const stream of streams.slice(0, 2)) await stream.says('writing the events works again');
        await someWrites();
        await restartStreams();
        await someWrites();
        isWriting = false;
        await writing;
        await link.ask([['SET', 'last', '1']]);
        const file = (): string => readFileSync(`${directory}/events.jsonl`, 'utf8');
        await eventually('the last event', 120_000, async () => file().includes('"key":"last"') || null);
        for (const stream of streams) expect(await stream.end('SIGTERM')).toMatchObject({ code: 0 });
        expect(await runChanges(...targets[0], '--once')).toMatchObject({ code: 0 });
        expect(await runChanges(...targets[1], '--finish')).toMatchObject({ code: 0 });

        const wanted = await contentOf(link);
        const messages = await broker.read('kills');
        expect(rebuiltKeys(eventsOfLines(file()))).toEqual(wanted);
        expect(rebuiltKeys(messages.flatMap(({ value }) => (value ? eventOfEnvelope(value) : [])))).toEqual(
          wanted,
        );
        expect(await contentOf(redis.link)).toEqual(wanted);
      } finally {
        isWriting = false;
        await backup.end('SIGKILL');
      }
    },
  );
});
