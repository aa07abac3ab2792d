/** Pub/sub on three simulated nodes. `test/kinds/pubsub/redis` compares the replies with those of Redis. */

import { describe, expect, it, vi } from 'vitest';
import { PUBSUB } from '../../src/server/features/pubsub/index.ts';
import { keyIn, type ShardClient, ShardRig } from '../shards/rig.ts';
import { command, RawDriver } from './driver/raw_driver.ts';

const script = (source: string, ...keys: string[]) => ['EVAL', source, String(keys.length), ...keys];
const publish = (text: string) => `redis.call('PUBLISH', 'c', '${text}')`;

/** A subscriber of the channel `c` at each node. `heard` returns the new payloads, which all of them must have got. */
function cluster() {
  const rig = new ShardRig(3);
  const leader = rig.leader();
  const [follower, other] = [1, 2, 3].filter((id) => id !== leader);
  const subscribers = [1, 2, 3].map((id) => rig.client(id));
  for (const subscriber of subscribers) expect(subscriber.ask('SUBSCRIBE c')).toEqual(['subscribe', 'c', 1]);
  const heard = (ids = [1, 2, 3]): string[] => {
    rig.run(50);
    rig.expectNoFailure();
    const [first, ...rest] = ids.map((id) => payloadsOf(subscribers[id - 1]));
    for (const payloads of rest) expect(payloads).toEqual(first);
    return first;
  };
  const internals = (id: number) => (rig.machine(id).node ?? expect.fail()).internals;
  const cut = (one: number, two: number): void => {
    rig.network.block(`node${one}`, `node${two}`);
    rig.network.block(`node${two}`, `node${one}`);
  };
  const timed = <T>(task: () => T): [T, number] => {
    const { nowUs } = rig.scheduler;
    return [task(), (rig.scheduler.nowUs - nowUs) / 1000];
  };
  return {
    rig,
    leader,
    follower,
    other,
    client: rig.client(follower),
    subscribers,
    heard,
    internals,
    cut,
    timed,
  };
}

function payloadsOf(subscriber: ShardClient): string[] {
  const payloads: string[] = [];
  for (let message = subscriber.poll(); message !== undefined; message = subscriber.poll())
    payloads.push(message.at(-1));
  return payloads;
}

describe('a plain PUBLISH', () => {
  it('reaches all nodes in order, without the log and without a round trip for each message', () => {
    const { client, heard, internals, leader, timed } = cluster();
    const log = internals(leader).shards.first.log;
    const { lastIndex } = log;
    const payloads = Array.from({ length: 300 }, (_none, at) => String(at));
    const [counts, ms] = timed(() => client.pipeline(...payloads.map((text) => `PUBLISH c ${text}`)));
    expect(new Set(counts)).toEqual(new Set([3]));
    expect(ms).toBeLessThan(50);
    expect([heard(), log.lastIndex]).toEqual([payloads, lastIndex]);
  });

  it('is refused by a node that was removed, which may reach only some of the others', () => {
    const { rig, client, leader, follower, other, heard } = cluster();
    expect(rig.client(leader).ask(`MEMBER REMOVE ${follower}`)).toBe(follower);
    rig.run(100);
    expect(client.ask('PUBLISH c x')).toMatch(/^-.*not a member/);
    expect(heard([leader, other])).toEqual([]);
  });

  it('is counted over the cluster, as PUBSUB is', () => {
    const { rig, client, subscribers } = cluster();
    for (const id of [1, 2]) rig.client(id).pipeline('PSUBSCRIBE c*', 'SSUBSCRIBE c', `SUBSCRIBE own${id}`);
    expect(
      client.pipeline(
        'PUBLISH c x',
        'SPUBLISH c x',
        'PUBSUB NUMSUB c own1 no',
        'PUBSUB NUMPAT',
        'PUBSUB SHARDNUMSUB c',
      ),
    ).toEqual([5, 2, ['c', 3, 'own1', 1, 'no', 0], 1, ['c', 2]]);
    expect(client.ask('PUBSUB CHANNELS').sort()).toEqual(['c', 'own1', 'own2']);
    expect(client.ask('PUBSUB SHARDCHANNELS')).toEqual(['c']);
    subscribers[0].raw.end();
    rig.run(50);
    expect(client.ask('PUBSUB NUMSUB c')).toEqual(['c', 2]);
  });

  it('is counted for each of thousands of channels, in their order', () => {
    const { rig, client, other } = cluster();
    const channels = Array.from({ length: 9000 }, (_none, at) => (at % 4096 === 0 ? 'c' : `own${at}`));
    rig.client(other).ask('SUBSCRIBE own4095');
    const counts: Record<string, number> = { c: 3, own4095: 1 };
    expect(client.ask(['PUBSUB', 'NUMSUB', ...channels])).toEqual(
      channels.flatMap((channel) => [channel, counts[channel] ?? 0]),
    );
    expect(client.ask('PUBSUB NUMSUB')).toEqual([]);
  });

  it('waits briefly for a silent node, then not at all, and repeats nothing when it returns', () => {
    const { rig, client, heard, cut, timed, leader, follower, other } = cluster();
    cut(follower, other);
    const [count, ms] = timed(() => client.ask('PUBLISH c 1'));
    expect([count, Math.round(ms / 100)]).toEqual([2, 5]);
    expect(timed(() => client.ask('PUBLISH c 2'))[1]).toBeLessThan(20);
    rig.run(5000);
    rig.network.resetConnections(`node${follower}`, `node${other}`);
    rig.network.healAll();
    rig.run(5000);
    expect(client.ask('PUBLISH c 3')).toBe(2);
    expect([heard([leader, follower]), heard([other])]).toEqual([['1', '2', '3'], []]);
  });

  it('needs no leader, but is withheld after a pipelined write that failed', () => {
    const { rig, client, heard, internals, timed, leader, follower, other } = cluster();
    // The nodes reach each other, but hear no votes.
    for (const id of [follower, other])
      vi.spyOn(
        internals(id).shards.first.replica.raft as unknown as { step(): void },
        'step',
      ).mockImplementation(() => {});
    rig.crash(leader);
    rig.run(8000);
    client.send(
      'PUBLISH c before',
      'SET k 1',
      'PUBLISH c after',
      'SELECT 0',
      'PUBSUB NUMPAT',
      'PUBLISH c later',
    );
    const [count, ms] = timed(() => client.next());
    expect([count, ms < 20]).toEqual([2, true]);
    const withheld = expect.stringMatching(/^-ERR not published/);
    expect([1, 2, 3, 4, 5].map(() => client.next())).toEqual(['-ERR no leader', withheld, 'OK', 0, withheld]);
    expect([client.ask('PUBLISH c alone'), heard([follower])]).toEqual([2, ['before', 'alone']]);
  });

  it.each(['READ STALE MAXAGE 100000 GET k', 'DBSIZE'])(
    'stays withheld after %s, which does not reach a leader',
    (read) => {
      const { rig, client, leader, other } = cluster();
      for (const id of [leader, other]) rig.crash(id);
      rig.run(2000);
      client.send('SET k 1', read, 'PUBLISH c after');
      expect([1, 2, 3].map(() => client.next()).at(-1)).toMatch('not published, because an earlier write');
    },
  );

  it('leaves only after the write before it has committed, also under a new leader', () => {
    const { rig, client, heard, leader, follower, other } = cluster();
    rig.network.block(`node${follower}`, `node${leader}`);
    client.send('SET k 1', 'PUBLISH c first');
    expect(heard()).toEqual([]);
    rig.network.healAll();
    expect([client.next(), client.next(), heard()]).toEqual(['OK', 3, ['first']]);
    rig.crash(leader);
    rig.run(5000);
    expect(client.pipeline('SET k 2', 'PUBLISH c second')).toEqual(['OK', 2]);
    expect(heard([follower, other])).toEqual(['second']);
  });

  it('is dropped if later messages have overtaken it on a new connection', () => {
    const { client, heard, internals, follower, other } = cluster();
    const received = vi.spyOn(internals(other).features.stateOf(PUBSUB).pubsub, 'onQuestions');
    for (const text of ['1', '2']) client.ask(`PUBLISH c ${text}`);
    internals(other)
      .features.stateOf(PUBSUB)
      .pubsub.onQuestions(follower, received.mock.calls[0][1], () => {});
    expect(heard()).toEqual(['1', '2']);
  });
});

describe('a subscriber', () => {
  const closedOf = (subscribers: ShardClient[]): number[] =>
    subscribers.flatMap(({ raw }, at) => (raw.isClosed ? [at + 1] : []));

  it('is closed when its node was frozen, and gets no message from after the gap', () => {
    const { rig, client, subscribers, other } = cluster();
    rig.machine(other).process.pause();
    for (let count = 0; count < 40; count++) {
      client.send(`PUBLISH c ${count}`);
      rig.run(200);
    }
    rig.machine(other).process.resume();
    rig.run(3000);
    client.send('PUBLISH c after');
    rig.run(100);
    expect(closedOf(subscribers)).toEqual([other]);
    expect(payloadsOf(subscribers[other - 1])).not.toContain('after');
  });

  it('is closed when a broken connection has lost the last message, although no further one follows', () => {
    const { rig, client, subscribers, cut, follower, other } = cluster();
    cut(follower, other);
    client.ask('PUBLISH c lost');
    rig.network.resetConnections(`node${follower}`, `node${other}`);
    rig.network.healAll();
    rig.run(1000);
    expect(closedOf(subscribers)).toEqual([other]);
  });

  it('is closed while its node is cut off, also if it subscribes anew', () => {
    const { rig, subscribers, cut, leader, follower, other } = cluster();
    for (const id of [leader, follower]) cut(id, other);
    rig.run(4100);
    expect(closedOf(subscribers)).toEqual([other]);
    const again = rig.client(other);
    again.ask('SUBSCRIBE c');
    rig.run(4100);
    expect(again.raw.isClosed).toBe(true);
  });

  it('is closed when a node that only the others reach publishes, and not before', () => {
    const { rig, client, subscribers, cut, follower, other } = cluster();
    client.ask('PUBLISH c before');
    cut(follower, other);
    rig.run(10_000);
    expect(closedOf(subscribers)).toEqual([]);
    client.ask('PUBLISH c lost');
    rig.run(1100);
    expect(closedOf(subscribers)).toEqual([other]);
  });

  it.each([0, 1])(
    'is closed when a node restarts whose message it has missed, and then publishes %i',
    (count) => {
      const { rig, client, subscribers, cut, leader, follower, other } = cluster();
      cut(follower, other);
      expect(client.ask('PUBLISH c lost')).toBe(2);
      rig.crash(follower);
      rig.network.resetConnections(`node${follower}`, `node${other}`);
      rig.network.healAll();
      rig.boot(follower);
      rig.run(200);
      if (count > 0) rig.client(follower).ask('PUBLISH c next');
      rig.run(4000);
      expect([subscribers[other - 1].raw.isClosed, subscribers[leader - 1].raw.isClosed]).toEqual([
        true,
        false,
      ]);
    },
  );

  it('misses no message that has succeeded: a node that is cut off answers an unknown outcome', () => {
    const { rig, client, cut, leader, follower, other } = cluster();
    const driver = new RawDriver(rig, follower);
    driver.call(command('PUBLISH c 1'));
    for (const id of [leader, other]) cut(follower, id);
    expect(client.ask('PUBLISH c lost')).toMatch(/^-ERR unknown outcome: most nodes/);
    expect(driver.call(command('PUBLISH c lost')).error.code).toBe('UNKNOWN_OUTCOME');
  });

  it('stays through the death and return of another node, and through a reset that loses nothing', () => {
    const { rig, client, subscribers, heard, leader, follower, other } = cluster();
    rig.client(leader).ask('PUBLISH c 1');
    rig.network.resetConnections(`node${leader}`, `node${other}`);
    rig.run(1000);
    rig.crash(leader);
    rig.run(10_000);
    client.ask('PUBLISH c 2');
    rig.boot(leader);
    rig.run(3000);
    rig.client(leader).ask('PUBLISH c 3');
    expect(heard([follower, other])).toEqual(['1', '2', '3']);
    expect(closedOf([subscribers[follower - 1], subscribers[other - 1]])).toEqual([]);
  });

  it('stays if its node has missed only messages from before it subscribed', () => {
    const { rig, client, follower, other } = cluster();
    client.ask('PUBLISH c early');
    for (const id of [follower, other]) rig.crash(id);
    rig.run(100);
    rig.boot(other);
    rig.run(1000);
    const late = rig.client(other);
    late.ask('SUBSCRIBE c');
    rig.run(10_000);
    expect(late.raw.isClosed).toBe(false);
  });
});

describe('transactions and scripts', () => {
  it('publish in the order of the commands', () => {
    const { client, heard } = cluster();
    const both = script(`redis.call('SET', 'k', 1) ${publish('3')} return ${publish('4')}`);
    const replies = client.pipeline(
      ...['PUBLISH c 1', 'MULTI', 'PUBLISH c 2', both, 'PUBLISH c 5', 'EXEC', 'PUBLISH c 6'],
      script(`${publish('7')} return redis.error_reply('MINE')`),
      ...['MULTI', 'INCR n', 'PUBLISH c 8', 'EXEC', 'PUBLISH c 9'],
    );
    expect(replies.filter((reply) => reply !== 'OK' && reply !== 'QUEUED')).toEqual([
      3,
      [3, 1, 3],
      3,
      '-ERR MINE',
      [1, 3],
      3,
    ]);
    expect(heard().join('')).toBe('123456789');
  });

  it('publish nothing unless they commit', () => {
    const { rig, client, heard } = cluster();
    client.ask('SET text a');
    expect(client.ask(script(`${publish('x')} error('no')`))).toMatch(/^-ERR/);
    expect(client.ask(script(`${publish('x')} redis.call('INCR', 'text')`))).toMatch(/^-ERR/);
    expect(client.ask(script(`for i = 1, 9 do redis.call('PUBLISH', 'c', ('x'):rep(2 ^ 20)) end`))).toMatch(
      /max script message bytes/,
    );
    for (const first of ['PUBLISH c x', script(publish('x'))]) {
      expect(client.pipeline('MULTI', first, 'INCR text', 'EXEC')[3]).toMatch(/^-EXECABORT/);
      client.pipeline('MULTI', first, 'DISCARD', 'WATCH text');
      rig.client().ask('SET text b');
      expect(client.pipeline('MULTI', first, 'EXEC')[2]).toBe(null);
    }
    expect(heard()).toEqual([]);
  });

  it('publish nothing at a leader that has lost its majority', () => {
    const { rig, heard, cut, leader, follower, other } = cluster();
    const client = rig.client(leader);
    client.ask('PING');
    for (const id of [follower, other]) cut(leader, id);
    expect(client.ask(script(`redis.call('SET', 'k', 1) ${publish('x')}`))).toMatch(/^-ERR/);
    expect(heard()).toEqual([]);
  });

  it('publish once if the script begins again on a thread', () => {
    const { client, heard } = cluster();
    expect(client.ask(script(`${publish('x')} for i = 1, 200000 do end return 7`))).toBe(7);
    expect(heard()).toEqual(['x']);
  });

  it.each([1, 2])('publish once if a session repeats them, with keys in %i shards', (shards) => {
    const { rig, client, heard, other } = cluster();
    if (shards > 1) rig.operate('SHARD SPLIT INTO 2');
    const [one, two] = [keyIn(0, 2), keyIn(1, 2)];
    const commands = ['MULTI', `INCR ${one}`, 'PUBLISH c x', `INCR ${two}`];
    const exec = `SESSION DO ${client.ask('SESSION OPEN')} 1 EXEC`;
    expect(client.pipeline(...commands, exec).at(-1)).toEqual([1, 3, 1]);
    expect(
      rig
        .client(other)
        .pipeline(...commands, exec)
        .at(-1),
    ).toEqual([1, 0, 1]);
    expect(heard()).toEqual(['x']);
    expect(client.pipeline(...commands, 'EXEC').at(-1)).toEqual([2, 3, 2]);
    client.pipeline(script(`redis.call('SET', KEYS[1], 'a') ${publish('y')}`, two), ...commands, 'EXEC');
    expect(heard()).toEqual(['x', 'y']);
  });
});

it("a driver's generic call publishes, and cannot subscribe", () => {
  const { rig, heard, follower } = cluster();
  const driver = new RawDriver(rig, follower);
  expect(driver.call(command('PUBLISH c 1'))).toEqual({ reply: { integer: 3 } });
  expect(driver.call(command("EVAL return(redis.call('PUBLISH','c','2')) 0"))).toEqual({
    reply: { integer: 1 },
  });
  expect(driver.call(command('PUBSUB NUMPAT'))).toEqual({ reply: { integer: 0 } });
  expect(driver.call(command('PUBLISH c 3', driver.open()(0, 1, true))).error.code).toBe('UNKNOWN_OUTCOME');
  expect(driver.call(command('SUBSCRIBE c')).error.message).toMatch(
    /^SUBSCRIBE needs a connection of its own/,
  );
  expect(heard()).toEqual(['1', '2']);
});

it('CLIENT and INFO show subscribers', () => {
  const { rig, client, subscribers, follower } = cluster();
  subscribers[follower - 1].pipeline('PSUBSCRIBE p*', 'SSUBSCRIBE s');
  expect(client.ask('CLIENT LIST TYPE pubsub')).toMatch(/^id=\d+ .* flags=P db=0 sub=1 psub=1 ssub=1 .*\n$/);
  expect(client.ask('CLIENT LIST TYPE normal')).not.toContain('flags=P');
  expect(client.fields('INFO')).toMatchObject({
    pubsub_clients: '1',
    pubsub_channels: '1',
    pubsub_patterns: '1',
  });
  expect(client.ask('CLIENT KILL TYPE pubsub')).toBe(1);
  rig.run(50);
  expect(client.fields('INFO')).toMatchObject({ pubsub_clients: '0', pubsubshard_channels: '0' });
});
