/** What commands across shards cost and lock, and what becomes of them when their coordinator is lost. */
import { describe, expect, it, vi } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { isWrite } from '../../src/kv/operations/operation.ts';
import { DEFAULT_BUCKET } from '../../src/kv/requests/request.ts';
import { DEFAULT_SCRIPT_LIMITS } from '../../src/kv/transactions/script_limits.ts';
import { DISK_FULL } from '../../src/replica/refusal.ts';
import { IS_LONG } from '../long.ts';
import { keyIn, type ShardClient, ShardRig } from './rig.ts';

const [A, B, C] = [0, 1, 2].map((shard) => keyIn(shard, 3));
const TRANSFER = ['MULTI', `INCR ${A}`, `INCR ${B}`, 'EXEC'];

function start(): ShardRig {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 3');
  rig.run(1000);
  return rig;
}

function entriesOf(rig: ShardRig): number {
  return rig.shardsOf(1).map.all.reduce((sum, { hosted }) => sum + (hosted?.log.lastIndex ?? 0), 0);
}

function intentsOf(rig: ShardRig, id = 1) {
  return rig.shardsOf(id).map.all.flatMap(({ state }) => [...(state?.intents ?? [])]);
}

/** Each client sends the commands so many times, one call after the other. Returns the last reply of each call. */
function loop(
  rig: ShardRig,
  clients: ShardClient[],
  commands: (string | string[])[],
  calls: number,
  onStep = () => {},
) {
  const replies = clients.map((): unknown[] => []);
  for (const client of clients) client.send(...commands);
  while (replies.some(({ length }) => length < calls * commands.length)) {
    rig.run(0.25);
    onStep();
    for (const [at, client] of clients.entries())
      for (let reply = client.poll(); reply !== undefined; reply = client.poll()) {
        const count = replies[at].push(reply) / commands.length;
        if (Number.isInteger(count) && count < calls) client.send(...commands);
      }
  }
  return replies.flat().filter((_reply, at) => (at + 1) % commands.length === 0);
}

it('reads across shards write no entry', () => {
  const rig = start();
  const client = rig.client();
  client.pipeline(`SET ${A} a`, `SADD ${B} x`);
  rig.run(100);
  const before = entriesOf(rig);
  expect(client.ask(`MGET ${A} ${C}`)).toEqual(['a', null]);
  expect(client.ask(`EXISTS ${A} ${B} ${C}`)).toBe(2);
  expect(client.ask(`SUNION ${B} ${C}`)).toEqual(['x']);
  expect(client.pipeline('MULTI', `GET ${A}`, `SCARD ${B}`, 'EXEC')[3]).toEqual(['a', 1]);
  expect(client.pipeline('MULTI', `GET ${A}`, `GET ${B}`, 'EXEC')[3]).toMatch(/command 2 .*WRONGTYPE/);
  expect(entriesOf(rig)).toBe(before);
});

it('transfers of all nodes share their rounds', () => {
  const rig = start();
  const clients = Array.from({ length: 12 }, (_none, at) => rig.client((at % 3) + 1));
  loop(rig, clients, TRANSFER, 30);
  const before = entriesOf(rig);
  const replies = loop(rig, clients, TRANSFER, 20) as number[][];
  expect(replies.sort(([one], [other]) => one - other)).toEqual(
    replies.map((_reply, at) => [361 + at, 361 + at]),
  );
  expect(entriesOf(rig) - before).toBeLessThan(replies.length);
});

it('a failed transaction leaves the others of its round alone', () => {
  const client = start().client();
  client.ask(`SET ${C} text`);
  const replies = client.pipeline(...TRANSFER, 'MULTI', `INCR ${A}`, `INCR ${C}`, 'EXEC', ...TRANSFER);
  expect([replies[3], replies[7], replies[11]]).toEqual([[1, 1], expect.stringMatching(/command 2/), [2, 2]]);
});

it("a script's limits do not bind the commands of pipelines that share a round", () => {
  const rig = new ShardRig(1, { scriptLimits: { ...DEFAULT_SCRIPT_LIMITS, readBytesMax: 2500 } });
  rig.operate('SHARD SET REPLICAS 1', 'SHARD SPLIT INTO 3');
  const clients = [rig.client(), rig.client(), rig.client()];
  const value = 'v'.repeat(1000);
  clients[0].pipeline(`SET ${A} ${value}`, `SET ${B} 0`);
  for (const { raw } of clients) raw.send(`INCR ${B}\r\nGET ${A}\r\n`.repeat(4));
  for (const client of clients)
    for (let count = 0; count < 4; count++)
      expect([client.next(), client.next()]).toEqual([expect.any(Number), value]);
  expect(clients[0].ask(`GET ${B}`)).toBe('12');
});

it('a command does not fail because a later one of its pipeline needs a shard without a leader', () => {
  const rig = start();
  vi.spyOn(rig.shardsOf(1).map.all[2], 'leader', 'get').mockReturnValue(null);
  const client = rig.client(1);
  client.raw.send(`MSET ${A} 1 ${B} 1\r\nMSET ${A} 2 ${C} 2\r\n`);
  expect([client.next(), client.next()]).toEqual(['OK', expect.stringMatching(/no leader in shard/)]);
});

it('a command does not fail because a later one of its forwarded pipeline needs a locked key', () => {
  const rig = new ShardRig(3, { timeouts: { noLeaderMs: 1700, answerMs: 2000 } });
  rig.operate('SHARD SPLIT INTO 3');
  const client = rig.client(2);
  loop(rig, [rig.client(1), client], TRANSFER, 60);
  const { map, gossip } = rig.shardsOf(3);
  const { router, first: home, end, epoch } = map.all[2];
  const locks = [{ bucket: DEFAULT_BUCKET, key: utf8(C) }];
  const lock = {
    txn: `3.${gossip.process.toString(36)}.0.0`,
    home,
    end,
    epoch,
    locks,
    guards: [],
    points: [],
  };
  router.route([{ type: 'txn-prepare', ...lock, patienceMs: 600_000, waits: false }], () => {});
  rig.run(20);
  client.raw.send(`SET ${A} 1\r\nSET ${B} 1\r\nSET ${A} 2\r\nSET ${C} 1\r\n`);
  expect([client.next(), client.next(), client.next()]).toEqual(['OK', 'OK', 'OK']);
});

it('a read among the writes of a pipeline is served by a shard that takes no writes', () => {
  const rig = start();
  const client = rig.client(2);
  client.ask(`SET ${A} a`);
  const { router } = rig.shardsOf(2).map.all[0];
  const route = router.route.bind(router);
  router.route = (batch, done, ...rest) =>
    batch.some(isWrite) ? done([DISK_FULL]) : route(batch, done, ...rest);
  client.raw.send(`GET ${A}\r\nSET ${B} 1\r\nSET ${C} 1\r\nSET ${B} 2\r\n`);
  expect([client.next(), client.next(), client.next(), client.next()]).toEqual(['a', 'OK', 'OK', 'OK']);
});

it('a blocked client gets its element before a later pop of the same pipeline', () => {
  const rig = start();
  const [waiter, client] = [rig.client(), rig.client()];
  client.ask(`RPUSH ${A} job`);
  waiter.send(`BLPOP ${B} 0`);
  rig.run(200);
  client.raw.send(`LMOVE ${A} ${B} LEFT LEFT\r\nLMOVE ${B} ${C} LEFT LEFT\r\n`);
  expect(waiter.next()).toEqual([B, 'job']);
});

it('a pop of several keys needs one entry if its first key has an element', () => {
  const rig = start();
  const clients = [rig.client(1), rig.client(2)];
  clients[0].pipeline(`RPUSH ${A} 1 2`, `RPUSH ${B} 3`);
  rig.run(100);
  const before = entriesOf(rig);
  expect(clients[0].ask(`BLPOP ${A} ${B} 0`)).toEqual([A, '1']);
  rig.run(100);
  expect(entriesOf(rig)).toBe(before + 1);
  // Both nodes see the last element of the first key.
  for (const client of clients) client.send(`LMPOP 2 ${A} ${B} LEFT`);
  expect(clients.map((client) => client.next()[1][0]).sort()).toEqual(['2', '3']);
});

describe('a script across shards', () => {
  it.each([
    ['its declared keys', "redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2])", ['2', A, B], false],
    [
      'the keys that it has not declared',
      "for i = 1, 3 do redis.call('INCR', ARGV[i]) end",
      ['0', A, B, C],
      false,
    ],
    [
      'whole shards if a counter names its keys',
      "redis.call('SET', redis.call('INCR', KEYS[1]), 1)",
      ['2', A, B],
      true,
    ],
  ])('locks %s', (_what, source, words, isWhole) => {
    const rig = start();
    const seen = new Set<boolean>();
    const replies = loop(
      rig,
      [1, 1, 1, 1].map((id) => rig.client(id)),
      [['EVAL', source, ...words]],
      10,
      () => {
        for (const [, { names }] of intentsOf(rig)) seen.add(names === null);
      },
    );
    expect(replies).toEqual(Array(40).fill(null));
    expect([seen.has(false), seen.has(true)]).toEqual([true, isWhole]);
    expect(rig.client().ask(`GET ${A}`)).toBe('40');
  });

  it.each(IS_LONG ? [1, 2] : [2])('that scans for ever is ended by SCRIPT KILL at node %i', (id) => {
    const rig = start();
    const [client, writer] = [rig.client(1), rig.client(3)];
    // Slices take no simulated time by themselves.
    rig.machine(1).process.setTaskUs(2000);
    client.send(['EVAL', `redis.call('SET', '${A}', 1) while true do redis.call('SCAN', 0) end`, '0']);
    rig.run(400);
    writer.send(`SET ${B} 1`);
    expect(rig.client(id).ask('SCRIPT KILL')).toBe('OK');
    expect([client.next(), writer.next(), client.ask(`GET ${A}`)]).toEqual([
      expect.stringMatching(/killed by user/),
      'OK',
      null,
    ]);
    expect(client.ask('SCRIPT KILL')).toMatch(/^-NOTBUSY/);
  });
});

describe('a transfer whose coordinator is frozen', () => {
  /** Node 1 then coordinates for node 2, whose client is returned. */
  function meet(rig: ShardRig, calls = 100): ShardClient {
    const clients = [rig.client(1), rig.client(2)];
    loop(rig, clients, TRANSFER, calls);
    return clients[1];
  }

  it.each([0, 1, 2, 3, 4])('%i ms after it was sent counts once', (ms) => {
    const rig = start();
    const client = meet(rig);
    client.send(...TRANSFER);
    rig.run(ms);
    rig.machine(1).process.pause();
    expect(TRANSFER.map(() => client.next())[3]).toEqual([201, 201]);
    rig.machine(1).process.resume();
    rig.run(2000);
    expect(client.ask(`MGET ${A} ${B}`)).toEqual(['201', '201']);
  });

  it.each([1, 3])('%i ms after a pipeline was sent leaves each of its commands its own result', (ms) => {
    const rig = start();
    rig.client().ask(`SET ${C} text`);
    const client = meet(rig, 40);
    const keys = [A, B, C, A, B];
    client.raw.send(keys.map((key) => `INCR ${key}\r\n`).join(''));
    rig.run(ms);
    rig.machine(1).process.pause();
    expect(keys.map(() => client.next())).toEqual([81, 81, expect.stringMatching(/not an integer/), 82, 82]);
    rig.machine(1).process.resume();
    rig.run(2000);
    expect(client.ask(`MGET ${A} ${B}`)).toEqual(['82', '82']);
  });

  it('counts once if a shard wants a later proof of its session', () => {
    const rig = start();
    const client = meet(rig, 20);
    const { first, map, sessions } = rig.shardsOf(2);
    // The shard of C has not seen the session of node 2, and forgets others as of an index that this node has yet to reach.
    const closedIndex = first.store.appliedIndex + 1;
    map.all[2].router.route([{ type: 'sessions-forget', sessions: [], closedIndex }], () => {});
    rig.run(20);
    const doubt = vi.spyOn(sessions, 'doubt');
    rig.machine(1).process.pause();
    expect(client.pipeline('MULTI', `INCR ${A}`, `INCR ${C}`, 'EXEC')[3]).toEqual([41, 1]);
    expect(doubt).toHaveBeenCalled();
    rig.machine(1).process.resume();
    rig.run(2000);
    expect(client.ask(`MGET ${A} ${C}`)).toEqual(['41', '1']);
  });

  it("has no effect after its connection's next command, if its outcome was unknown", () => {
    const rig = start();
    const client = meet(rig);
    for (const id of [1, 3]) rig.machine(id).process.pause();
    expect(client.pipeline(...TRANSFER)[3]).toMatch(/unknown outcome/);
    rig.machine(3).process.resume();
    rig.run(1500);
    expect(client.ask(`SET ${A} 0`)).toBe('OK');
    rig.machine(1).process.resume();
    rig.run(5000);
    expect(client.ask(`GET ${A}`)).toBe('0');
  });
});
