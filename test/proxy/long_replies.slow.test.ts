/** Replies that are longer than a frame or a value, through the proxy and at a node. */
import { expect, it } from 'vitest';
import { leaderOf } from '../server/failover_cases.ts';
import type { ShardClient } from '../shards/rig.ts';
import { ProxyRig } from './rig.ts';

const MIB = 1024 * 1024;
const BITMAP = `\x01${'\0'.repeat(16 * MIB)}\x01`;
const REDIS_DIGEST = '9166c245514b4958';
const VALUE = 'v'.repeat(MIB);
const COUNT = ['EVAL', "return redis.call('INCR', KEYS[1])", '1', '{bits}n'];
const MGET = `MGET${' value'.repeat(25)}`;

function fill(client: ShardClient): ShardClient {
  client.pipeline(
    'SETBIT bits 7 1',
    `SETBIT bits ${8 * BITMAP.length - 1} 1`,
    `SET value ${VALUE}`,
    'SET {bits}k x',
  );
  return client;
}

/** Keeps a failure's message short. */
function named(reply: unknown): unknown {
  if (Array.isArray(reply)) return reply.map(named);
  if (typeof reply !== 'string' || reply.length < 1000) return reply;
  return ['bitmap', 'its tail', 'value'][[BITMAP, BITMAP.slice(1), VALUE].indexOf(reply)];
}

function expectNothingHeld(rig: ProxyRig): void {
  rig.run(1000);
  for (const { node } of rig.machines) expect(node?.internals.pieces.answers.size ?? 0).toBe(0);
  expect(rig.proxy.memory.recount()).toBe(0);
  rig.expectNoFailure();
}

function runUntilBegun(rig: ProxyRig): void {
  for (let ms = 0; rig.proxy.memory.bytes < 4 * MIB; ms++) {
    expect(ms).toBeLessThan(5000);
    rig.run(1);
  }
}

it.each(['the proxy', 'a follower'])('%s reads a long bitmap whole, in the order of a pipeline', (name) => {
  const rig = new ProxyRig(2);
  const leader = rig.shardsOf(1).map.ofKey(Buffer.from('bits')).leader ?? 0;
  const client = fill(name === 'the proxy' ? rig.application() : rig.client((leader % 3) + 1));
  expect(named(client.ask('READ STALE REV GET bits'))).toEqual([expect.anything(), 'bitmap']);
  expect(client.ask('DIGEST bits')).toBe(REDIS_DIGEST);
  const reads = ['GET bits', 'PING', 'GETRANGE bits 1 -1', 'MGET {bits}k bits bits {bits}none'];
  expect(named(client.pipeline('INCR {bits}n', ...reads, 'DEL bits', 'GET bits', COUNT))).toEqual([
    ...[1, 'bitmap', 'PONG', 'its tail', ['x', 'bitmap', 'bitmap', null]],
    ...[1, null, 2],
  ]);
  expectNothingHeld(rig);
});

it('the proxy starts a long reply again when its node dies', () => {
  const rig = new ProxyRig();
  const client = fill(rig.application());
  client.send(MGET, COUNT);
  runUntilBegun(rig);
  rig.kill(leaderOf(rig));
  expect(named([client.next(), client.next()])).toEqual([Array(25).fill('value'), 1]);
  expectNothingHeld(rig);
});

it('the proxy refuses a reply that outgrows its memory, and keeps the connection', () => {
  const rig = new ProxyRig(1, { memoryBytes: 8 * MIB });
  const replies = fill(rig.application()).pipeline(MGET, 'GET value');
  expect(named(replies)).toEqual([expect.stringMatching(/^-OOM overloaded.*memory-bytes/), 'value']);
  expectNothingHeld(rig);
});

it("a node frees a long reply when the proxy's client is gone", () => {
  const rig = new ProxyRig();
  fill(rig.application()).send(`MGET${' value'.repeat(10_000)}`);
  runUntilBegun(rig);
  rig.network.resetConnections('client', 'proxy');
  expectNothingHeld(rig);
});

it('a proxy that stops answers the round of a client that is behind with reading', () => {
  const rig = new ProxyRig();
  const client = fill(rig.application());
  client.raw.connection.pause();
  client.send(...Array<string>(40).fill('GET value'), 'INCR n');
  rig.run(1000);
  rig.proxy.stop(() => {});
  client.raw.connection.resume();
  expect(named(Array.from({ length: 41 }, () => client.next()))).toEqual([...Array(40).fill('value'), 1]);
});
