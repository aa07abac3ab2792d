/** Slow subscribers, slow peers, and many subscriptions. Subscribers are sessions on connections that the test controls. */

import { expect, it, vi } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Connection } from '../../src/io/network.ts';
import { PUBSUB } from '../../src/server/features/pubsub/index.ts';
import { ShardRig } from '../shards/rig.ts';

const MIB = 1024 * 1024;
const message = (payload: Uint8Array) =>
  ({ type: 'publish', scope: 'channel', channel: utf8('c'), payload }) as const;

function start(nodes = 1) {
  const events: string[] = [];
  const rig = new ShardRig(nodes, { logger: { log: (_level, event) => void events.push(event) } });
  const { clients, frontends, features, peers, shards } = (rig.machine(rig.leader()).node ?? expect.fail())
    .internals;
  const { pubsub } = features.stateOf(PUBSUB);
  const connect = (line: string) => {
    const connection = {
      bufferedBytes: 0,
      text: '',
      isDestroyed: false,
      onWrite: (): void => {},
      write(bytes: Uint8Array) {
        connection.text += fromUtf8(bytes);
        connection.onWrite();
      },
      destroy() {
        connection.isDestroyed = true;
      },
    };
    const session = frontends.openSession(connection as unknown as Connection);
    const send = (text: string): void => session.onData(utf8(`${text}\n`));
    send(line);
    return Object.assign(connection, { send });
  };
  return {
    rig,
    clients,
    pubsub,
    clock: shards.options.clock,
    peers,
    events,
    connect,
    client: rig.client(rig.leader()),
  };
}

const names = (count: number, prefix: string): string =>
  Array.from({ length: count }, (_none, at) => `${prefix}${at}`).join(' ');

it('a subscriber that does not read is counted, then cut off and logged', () => {
  const { clients, events, connect, client } = start();
  const [slow, quick] = [connect('SUBSCRIBE c'), connect('SUBSCRIBE c')];
  slow.bufferedBytes = 31 * MIB;
  client.ask('PUBLISH c 1');
  expect([slow.isDestroyed, clients.memory.bytes > 31 * MIB]).toEqual([false, true]);
  slow.bufferedBytes = 32 * MIB;
  client.ask('PUBLISH c 2');
  expect([slow.isDestroyed, quick.isDestroyed, clients.memory.bytes < MIB]).toEqual([true, false, true]);
  expect([
    client.ask('PUBLISH c 3'),
    events.filter((event) => event === 'subscriber-cut-off').length,
  ]).toEqual([1, 1]);
});

it('full memory closes a stalled subscriber, spares an idle one, and refuses many new subscriptions', () => {
  const { rig, clients, connect } = start();
  const [idle, stalled] = [connect(`SUBSCRIBE ${names(200, 'c')}`), connect('SUBSCRIBE c')];
  stalled.bufferedBytes = 20_000;
  rig.run(11_000);
  const busy = connect('PING');
  busy.bufferedBytes = 0.8 * clients.memory.bytesMax;
  busy.send('PING');
  expect([idle.isDestroyed, stalled.isDestroyed]).toEqual([false, true]);
  expect(connect(`SUBSCRIBE ${names(200, 'c')}`).text).toMatch(/^-OOM overloaded/);
  expect(connect('SUBSCRIBE c').text).toContain('subscribe');
});

it('a connection has a bounded number of subscriptions', () => {
  const { connect, client } = start();
  expect(connect(`PSUBSCRIBE ${names(14_000, '*')}`).text).toMatch(/^-ERR .*max subscription bytes/);
  expect(connect(`PSUBSCRIBE *${'x'.repeat(1024)}`).text).toMatch(/^-ERR a pattern has at most/);
  expect(client.ask('PUBSUB NUMPAT')).toBe(0);
});

it('a message for many subscribers goes out in slices, and once to one that subscribes anew meanwhile', () => {
  const { rig, clock, connect, client } = start();
  const all = Array.from({ length: 1000 }, () => connect('SUBSCRIBE c'));
  const reached = () => all.filter(({ text }) => text.includes('payload')).length;
  let reachedInFirstTurn = 0;
  all[0].onWrite = () => {
    all[0].onWrite = () => {};
    clock.later(() => {
      reachedInFirstTurn = reached();
      all[0].send('UNSUBSCRIBE c\nSUBSCRIBE c');
    });
  };
  expect(client.ask('PUBLISH c payload')).toBe(1000);
  rig.run(10);
  expect([reachedInFirstTurn < 500, reached(), all[0].text.split('payload').length]).toEqual([true, 1000, 2]);
});

it('a burst of messages reaches each of many subscribers in order, and in few writes', () => {
  const { rig, pubsub, connect } = start();
  const all = Array.from({ length: 1000 }, () => connect('SUBSCRIBE c'));
  const payloads = Array.from({ length: 100 }, (_none, at) => `payload${at}`);
  const counts: unknown[] = [];
  let writes = 0;
  for (const connection of all) connection.onWrite = () => void writes++;
  for (const payload of payloads) pubsub.publish(message(utf8(payload)), (count) => counts.push(count));
  rig.run(1000);
  expect(new Set(all.map(({ text }) => `${text.match(/payload\d+/g)}`))).toEqual(new Set([`${payloads}`]));
  expect([counts, writes]).toEqual([payloads.map(() => ({ type: 'integer', value: 1000 })), 1000]);
});

it('a peer that does not answer is sent one window, and misses what exceeds its queue', () => {
  const { rig, pubsub, peers, events } = start(2);
  const send = vi.spyOn(peers, 'send');
  rig.machine(3 - rig.leader()).process.pause();
  const payload = new Uint8Array(MIB / 4);
  for (let count = 0; count < 130; count++) pubsub.publish(message(payload), null);
  rig.run(100);
  expect(send.mock.calls.filter(([, { kind }]) => kind === 'pubsub')).toHaveLength(2);
  expect([pubsub.counts.dropped, events.includes('messages-dropped')]).toEqual([3, true]);
  rig.run(5000);
  expect([pubsub.counts.dropped, pubsub.isBacklogged]).toEqual([128, false]);
});
