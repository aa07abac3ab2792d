/** On shards a connection's commands take effect in their order, for it and for everybody else. */
import { describe, expect, it } from 'vitest';
import { encodeCommand } from '../../src/client/command_connection.ts';
import { concatBytes, utf8 } from '../../src/codec/bytes.ts';
import { PUBSUB } from '../../src/server/features/pubsub/index.ts';
import { ProxyRig } from '../proxy/rig.ts';
import { keyIn, type ShardClient, ShardRig } from './rig.ts';

const SHARDS = 3;
const [A, B, C] = [0, 1, 2].map((shard) => keyIn(shard, SHARDS));
/** Each lies in another shard than the one before. */
const KEYS = Array.from({ length: 300 }, (_none, at) => keyIn(at % SHARDS, SHARDS, `k${at}-`));

/** In one packet, so that they form one batch. */
function sendTogether({ raw }: ShardClient, commands: readonly (string | string[])[]): void {
  raw.send(concatBytes(commands.map((one) => encodeCommand(typeof one === 'string' ? one.split(' ') : one))));
}

function entriesOf(rig: ShardRig): number {
  return rig.shardsOf(1).map.all.reduce((sum, { committedIndex }) => sum + committedIndex, 0);
}

/** Holds back what the key's shard is asked at any node, until the returned function is called. */
function stall(rig: ShardRig, key: string): () => void {
  const releases = rig.machines.map(({ id, process }) => {
    const shard = rig.shardsOf(id).map.ofKey(utf8(key));
    const execute = shard.execute.bind(shard);
    const held: Parameters<typeof execute>[] = [];
    shard.execute = (...call) => void held.push(call);
    return () => {
      shard.execute = execute;
      process.run(() => {
        for (const call of held) execute(...call);
      });
    };
  });
  return () => {
    for (const release of releases) release();
  };
}

describe.each(['a node', 'the proxy'])('through %s', (way) => {
  const rig = new ProxyRig(SHARDS);
  const connect = () => (way === 'a node' ? rig.client(2) : rig.application());
  const [client, other] = [connect(), rig.client(3)];

  it('a write follows a script that has not declared its key', () => {
    const script = ['EVAL', "redis.call('SET', ARGV[1], 'first')", '1', A, B];
    sendTogether(client, [script, `SET ${B} second`]);
    expect([client.next(), client.next()]).toEqual([null, 'OK']);
    expect(other.ask(`GET ${B}`)).toBe('second');
  });

  it.each([0, 20])('nobody sees a write before the slow one that it follows, with %i more', (count) => {
    client.ask(`DEL ${B}`);
    const release = stall(rig, A);
    const writes = [`SET ${A} job`, `LPUSH ${B} id`, ...KEYS.slice(0, count).map((key) => `SET ${key} 1`)];
    sendTogether(client, writes);
    rig.run(50);
    other.send(`LLEN ${B}`);
    rig.run(50);
    // A transaction has locked the list.
    expect(other.poll()).toBe(count > 0 ? undefined : 0);
    release();
    expect(writes.map(() => client.next())).toEqual(['OK', 1, ...Array(count).fill('OK')]);
    if (count > 0) expect(other.next()).toBe(1);
  });

  it.each([1, 10])('a read sees no earlier state than the slow one that it follows, %i times', (count) => {
    client.ask(`MSET ${A} old ${B} old`);
    const reads = Array.from({ length: count }, () => [`GET ${A}`, `GET ${B}`]).flat();
    const release = stall(rig, A);
    sendTogether(client, reads);
    rig.run(50);
    expect(other.ask(`SET ${B} new`)).toBe('OK');
    release();
    expect(reads.map(() => client.next())).toEqual(reads.map((_read, at) => (at % 2 === 0 ? 'old' : 'new')));
  });

  it('a long pipeline takes few commits, and its reads none', () => {
    const before = entriesOf(rig);
    expect(client.pipeline(...KEYS.map((key) => `SET ${key} ${key}`))).toEqual(KEYS.map(() => 'OK'));
    rig.run(200);
    const written = entriesOf(rig);
    expect(written - before).toBeLessThan(KEYS.length / 4);
    expect(client.pipeline(...KEYS.map((key) => `GET ${key}`))).toEqual(KEYS);
    expect(entriesOf(rig) - written).toBeLessThan(SHARDS);
  });

  it('pipelined scripts take few commits, and see the writes before them', () => {
    const keys = KEYS.slice(0, 60);
    const count = "redis.call('SET', KEYS[1], 1) return redis.call('INCR', ARGV[1])";
    sendTogether(
      client,
      keys.map((key) => ['EVAL', count, '1', key, `count of ${way}`]),
    );
    expect(keys.map(() => client.next())).toEqual(keys.map((_key, at) => at + 1));
    const between = entriesOf(rig);
    sendTogether(
      client,
      keys.map((key) => ['EVAL', "return redis.call('INCR', KEYS[1])", '1', key]),
    );
    expect(keys.map(() => client.next())).toEqual(keys.map(() => 2));
    expect(entriesOf(rig) - between).toBeLessThan(keys.length / 3);
  });

  it('a command that fails undoes no other', () => {
    const keys = KEYS.slice(0, 40);
    client.pipeline('FLUSHALL', `SET ${keys[13]} text`);
    const replies = client.pipeline(...keys.map((key) => `INCR ${key}`), 'MULTI', `INCR ${keys[0]}`, 'EXEC');
    expect(replies).toEqual([
      ...keys.map((_key, at) => (at === 13 ? expect.stringMatching(/^-ERR value is not an integer/) : 1)),
      ...['OK', 'QUEUED', [2]],
    ]);
  });
});

it("no subscriber gets a message before an earlier one of the proxy's client, while a link hangs", () => {
  const rig = new ProxyRig(SHARDS);
  const [from, via] = [A, B].map((key) => rig.shardsOf(1).map.ofKey(utf8(key)).leader ?? 0);
  const cut = 6 - from - via;
  const [publisher, behind, beside] = [rig.application(), rig.client(cut), rig.client(via)];
  const publish = (key: string, text: string) =>
    publisher.ask(['EVAL', "return redis.call('PUBLISH', 'news', ARGV[1])", '1', key, text]);
  for (const subscriber of [behind, beside]) subscriber.ask('SUBSCRIBE news');
  publisher.ask('PING');
  rig.run(100);
  const { pubsub } = rig.machine(cut).node?.internals.features.stateOf(PUBSUB) ?? expect.unreachable();
  const deliver = pubsub.onQuestions.bind(pubsub);
  const held: Parameters<typeof deliver>[] = [];
  pubsub.onQuestions = (...frame) => (frame[0] === from ? void held.push(frame) : deliver(...frame));
  publish(A, 'first');
  publish(B, 'second');
  expect([behind.poll(), behind.raw.isClosed]).toEqual([undefined, true]);
  expect([beside.next()[2], beside.next()[2]]).toEqual(['first', 'second']);

  const later = rig.client(cut);
  later.ask('SUBSCRIBE news');
  publish(B, 'third');
  rig.machine(cut).process.run(() => {
    for (const frame of held) deliver(...frame);
  });
  rig.run(100);
  expect([later.next()[2], later.poll()]).toEqual(['third', undefined]);
});

it('a blocked client gets its element before a later pop of a long pipeline', () => {
  const rig = new ShardRig(3);
  rig.operate(`SHARD SPLIT INTO ${SHARDS}`);
  const [client, worker] = [rig.client(1), rig.client(2)];
  worker.send(`BLPOP ${C} 0`);
  rig.run(200);
  const sets = KEYS.slice(0, 6).map((key) => `SET ${key} 1`);
  const commands = [...sets, `RPUSH ${C} x`, `LPOP ${C}`, ...sets];
  sendTogether(client, commands);
  expect(commands.map(() => client.next()).slice(6, 8)).toEqual([1, null]);
  expect(worker.next()).toEqual([C, 'x']);
});

it('a write of unknown outcome holds up its connection in the other shards, and no other connection', () => {
  const rig = new ShardRig(3, { timeouts: { noLeaderMs: 1700, answerMs: 300 } });
  rig.operate(`SHARD SPLIT INTO ${SHARDS}`);
  const follower = ((rig.shardsOf(1).map.ofKey(utf8(A)).leader ?? 0) % 3) + 1;
  const [client, other] = [rig.client(follower), rig.client(follower)];
  const { router } = rig.shardsOf(rig.shardsOf(1).map.ofKey(utf8(A)).leader ?? 0).map.ofKey(utf8(A));
  const deliver = router.onQuestion.bind(router);
  router.onQuestion = () => {};
  expect(client.ask(`SET ${A} 1`)).toMatch(/^-ERR unknown outcome/);
  expect(client.ask(`SET ${B} 1`)).toMatch(/^-TRYAGAIN no leader in the shard of an earlier write/);
  expect(other.pipeline(`GET ${B}`, `SET ${B} 2`)).toEqual([null, 'OK']);
  router.onQuestion = deliver;
  expect(client.ask(`INCR ${B}`)).toBe(3);
});
