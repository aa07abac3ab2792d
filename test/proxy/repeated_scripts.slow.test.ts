/** A request across shards takes effect once, also if its repeat arrives while a node still has the first copy. */
import { describe, expect, it } from 'vitest';
import { encode } from '../../sim/database/world/audit/wire.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import type { Evaluated, ScriptLane } from '../../src/kv/requests/request.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import { ClientParser } from '../../src/protocol/client_parser.ts';
import { DEFAULT_LIMITS } from '../../src/protocol/command.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';
import { ProxyRig } from './rig.ts';

const [A, B] = [keyIn(0, 2, 'a'), keyIn(1, 2, 'b')];
const COUNT = `redis.call('INCR', '${A}') return redis.call('INCR', '${B}')`;
const EVAL = ['EVAL', COUNT, '2', A, B];

it.each<[string, (string | string[])[]]>([
  ['a script', [EVAL]],
  ['a script that declares no key', [['EVAL', COUNT, '0']]],
  ['a function', [`FCALL count 2 ${A} ${B}`]],
  ['a transaction', ['MULTI', `INCR ${A}`, `INCR ${B}`, 'EXEC']],
  ['a transaction with a script', ['MULTI', EVAL, 'EXEC']],
])('%s runs once when the proxy hangs up just after it', (_name, commands) => {
  const rig = new ProxyRig(2, {}, 1);
  const client = rig.application();
  const library = `#!lua name=counters\nredis.register_function('count', function() ${COUNT} end)`;
  expect(client.pipeline(['FUNCTION', 'LOAD', library], `MSET ${A} 0 ${B} 0`)).toEqual(['counters', 'OK']);
  // A slow disk makes another client's round last, so that both copies wait for the next.
  rig.machine(1).disk.setFaults({ syncUs: { min: 60_000, max: 60_000 } });
  rig.client().send(['EVAL', 'return 1', '2', A, B]);
  rig.run(5);
  client.send(...commands);
  rig.run(5);
  rig.network.hangUpConnections('proxy', 'node1');
  expect(commands.flatMap(() => client.next()).at(-1)).toBe(1);
  rig.run(3000);
  expect(client.ask(`MGET ${A} ${B}`)).toEqual(['1', '1']);
  rig.expectNoFailure();
});

it('a message after reads is delivered once, although a repeat could answer only the first read', () => {
  const rig = new ProxyRig(1, {}, 1);
  const [client, subscriber, other] = [rig.application(), rig.client(), rig.client()];
  subscriber.ask('SUBSCRIBE news');
  client.ask('SET a short');
  rig.network.block('node1', 'proxy');
  client.raw.send(
    utf8(
      encode([
        ['GET', 'a'],
        ['GET', 'a'],
        ['PUBLISH', 'news', 'hello'],
      ]),
    ),
  );
  rig.run(50);
  other.ask('SETRANGE a 1100000 x');
  rig.network.resetConnections('proxy', 'node1');
  rig.network.healAll();
  expect([client.next(), client.next(), client.next()][2]).toBe(1);
  rig.run(100);
  expect([subscriber.poll(), subscriber.poll()]).toEqual([['message', 'news', 'hello'], undefined]);
});

describe('the lane of a script across shards', () => {
  function start() {
    const rig = new ShardRig(3);
    rig.operate('SHARD SPLIT INTO 2');
    const client = rig.client();
    const session: number = client.ask('SESSION OPEN');
    const parser = new ClientParser(DEFAULT_LIMITS, COMMAND_TABLE);
    parser.push(utf8(`*5\r\n${EVAL.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`));
    const { request } = parser.next() as { request: Evaluated };
    const results: Result[] = [];
    const send = (id: number, lane: Partial<ScriptLane> = {}): void => {
      const once = { session, lane: 0, number: 1, openIndex: session, isRepeated: true, ...lane };
      const requester = { waitingSinceMs: Number.POSITIVE_INFINITY, hasGivenUp: false };
      rig
        .shardsOf(id)
        .coordinators.rounds.execute({ requests: [{ ...request, once }], requester }, (own) =>
          results.push(...own),
        );
    };
    const home = rig.shardsOf(1).map.all[1];
    const forgetOthers = (): void =>
      home.router.route([{ type: 'sessions-forget', sessions: [], closedIndex: session + 1 }], () => {});
    const counters = (): unknown => {
      rig.run(1000);
      return client.ask(`MGET ${A} ${B}`);
    };
    return { rig, session, results, send, forgetOthers, counters };
  }

  it('gives one answer to copies at the same node and at others', () => {
    const { send, results, counters } = start();
    for (const id of [1, 1, 2, 2, 3, 3]) send(id);
    expect(counters()).toEqual(['1', '1']);
    expect(results).toEqual(Array(6).fill(results[0]));
  });

  it('refuses a script that was given up for a later one of its round', () => {
    const { send, results, counters } = start();
    for (const number of [2, 1, 3]) send(1, { number });
    expect(counters()).toEqual(['2', '2']);
    expect(results[1]).toMatchObject({ message: expect.stringContaining('write 1 was given up') });
  });

  it.each([-10, 0, 3, 6])('is kept if the shard forgets other sessions after %i ms', (ms) => {
    const { rig, session, send, forgetOthers, counters } = start();
    rig.scheduler.after(1000 * (10 + ms), forgetOthers);
    rig.run(10);
    send(1);
    rig.run(500);
    send(2, { openIndex: session + 1 });
    expect(counters()).toEqual(['1', '1']);
  });
});

describe.each([1, 2])('with %i shards, a script that only publishes', (shards) => {
  const source = `local n = redis.call('EXISTS', '${A}', '${B}') redis.call('PUBLISH', 'news', n) return n`;
  const publish = ['EVAL', source, '2', A, B];

  it.each<[string, (string | string[])[]]>([
    ['alone', [publish]],
    ['in a transaction', ['MULTI', publish, 'EXEC']],
  ])('answers its repeat as the run whose message was delivered: %s', (_name, commands) => {
    const rig = new ProxyRig(shards, {}, 1);
    const [client, subscriber] = [rig.application(), rig.client()];
    client.ask('SET other 1');
    subscriber.ask('SUBSCRIBE news');
    rig.network.block('node1', 'proxy');
    client.send(...commands);
    expect(subscriber.next()).toEqual(['message', 'news', '0']);
    rig.client().ask(`SET ${A} 1`);
    rig.network.resetConnections('proxy', 'node1');
    rig.network.healAll();
    expect(commands.flatMap(() => client.next()).at(-1)).toBe(0);
    rig.run(1000);
    expect(subscriber.poll()).toBeUndefined();
  });
});
