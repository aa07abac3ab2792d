import { describe, expect, it } from 'vitest';
import { type ShardClient, ShardRig } from '../shards/rig.ts';

/** Sends a blocking command, and checks that it waits. */
function block(rig: ShardRig, node: number, command: string): ShardClient {
  const client = rig.client(node);
  client.send(command);
  rig.run(50);
  expect(client.poll()).toBeUndefined();
  return client;
}

/** Below a heartbeat, and far below the second after which a node asks the leader unprompted. */
function soon(rig: ShardRig, client: ShardClient): unknown {
  rig.run(20);
  return client.poll();
}

function lastIndex(rig: ShardRig): number {
  return rig.machine(rig.leader()).node?.groupLog.lastIndex ?? 0;
}

describe('a blocked client', () => {
  it('stops waiting when memory is too short to read on, since its end would go unseen', () => {
    const rig = new ShardRig(1);
    Object.defineProperty(rig.machine(1).node?.internals.clients.memory, 'bytesMax', { value: 400_000 });
    const waiter = block(rig, 1, 'BLPOP q 0');
    waiter.send(...Array(30).fill(`SET k ${'v'.repeat(5000)}`));
    expect(`${soon(rig, waiter)}`).toMatch(/overloaded: .* follow a blocking one/);
    expect([rig.client().ask('RPUSH q a'), rig.client().ask('LLEN q')]).toEqual([1, 1]);
    expect(waiter.poll()).toBe('OK');
  });

  it('is served first come, first served, and costs one log entry for each element', () => {
    const rig = new ShardRig(3);
    const node = (rig.leader() % 3) + 1;
    const waiters = Array.from({ length: 6 }, () => block(rig, node, 'BLPOP q 0'));
    const before = lastIndex(rig);
    const late = rig.client(node);
    // The pusher's own BLPOP arrives before the sleepers' pops.
    late.send('RPUSH q a b c', 'BLPOP q 0');
    rig.run(100);
    expect(waiters.map((waiter) => waiter.poll()?.[1])).toEqual([
      'a',
      'b',
      'c',
      undefined,
      undefined,
      undefined,
    ]);
    expect(lastIndex(rig) - before).toBe(4);
    rig.client().ask('RPUSH q d e f g');
    rig.run(100);
    expect([...waiters.slice(3).map((waiter) => waiter.poll()[1]), late.poll(), late.poll()]).toEqual([
      'd',
      'e',
      'f',
      3,
      ['q', 'g'],
    ]);
  });

  it.each(['end', 'endSending'] as const)('takes nothing after its connection is closed by %s', (how) => {
    const rig = new ShardRig(3);
    const [gone, next] = [block(rig, 1, 'BLPOP q 0'), block(rig, 1, 'BLPOP q 0')];
    gone.send('BLPOP q 0');
    gone.raw[how]();
    rig.run(20);
    rig.client().ask('RPUSH q a b');
    expect([soon(rig, next), rig.client().ask('LRANGE q 0 -1')]).toEqual([['q', 'a'], ['b']]);
  });

  it('gets no reply in RESP when it closes its side, as from Redis', () => {
    const rig = new ShardRig(3);
    const { raw } = block(rig, 1, 'BLPOP q 0');
    raw.endSending();
    rig.run(20);
    expect([raw.take(), raw.isClosed]).toEqual(['', true]);
  });

  it('is woken by MULTI, a script, RENAME and another waiter', () => {
    const rig = new ShardRig(3);
    const writer = rig.client();
    for (const writes of [
      ['MULTI', 'RPUSH q x', 'EXEC'],
      [['EVAL', "redis.call('RPUSH', 'q', 'x')", '0']],
      ['RPUSH other x', 'RENAME other q'],
    ]) {
      const [first, second] = [block(rig, 2, 'BLMOVE q r LEFT LEFT 0'), block(rig, 3, 'BRPOP r 0')];
      writer.pipeline(...writes);
      expect([soon(rig, first), soon(rig, second)]).toEqual(['x', ['r', 'x']]);
    }
  });

  it('does not wait in MULTI or a script, and is refused in a session', () => {
    const client = new ShardRig(1).client();
    expect(client.pipeline('MULTI', 'BLPOP q 0', 'EXEC')[2]).toEqual([null]);
    expect(client.ask(['EVAL', "return redis.call('BLPOP', 'q', 0)", '0'])).toBeNull();
    expect(client.ask(`SESSION DO ${client.ask('SESSION OPEN')} 1 BLPOP q 0`)).toMatch(/cannot wait/);
  });

  it('takes nothing once its user has lost the key', () => {
    const rig = new ShardRig(1);
    const admin = rig.client();
    admin.ask('ACL SETUSER ann on nopass ~* +@all');
    const waiter = rig.client();
    waiter.ask('AUTH ann x');
    waiter.send('BLPOP q 0');
    rig.run(50);
    admin.pipeline('ACL SETUSER ann resetkeys ~other', 'RPUSH q x');
    expect([soon(rig, waiter), admin.ask('LLEN q')]).toEqual([expect.stringMatching(/user was changed/), 1]);
  });

  it('survives a change of leader', () => {
    const rig = new ShardRig(3);
    const leader = rig.leader();
    const node = (leader % 3) + 1;
    const waiter = block(rig, node, 'BLPOP q 0');
    rig.crash(leader);
    rig.run(5000);
    expect(waiter.poll()).toBeUndefined();
    rig.client(node).ask('RPUSH q x');
    expect(soon(rig, waiter)).toEqual(['q', 'x']);
  });

  it('writes nothing while it waits for a list, at any node', () => {
    const rig = new ShardRig(3);
    const before = lastIndex(rig);
    for (const node of [1, 2, 3]) block(rig, node, 'BLPOP q 0');
    expect(lastIndex(rig)).toBe(before);
  });

  it.each([1, 4])('writes nothing when its wait for missing keys times out, with %i shards', (shards) => {
    const rig = new ShardRig(3);
    if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
    rig.run(3000);
    const entries = () => [...(rig.machine(1).node?.groups.values() ?? [])].map(({ log }) => log.lastIndex);
    const before = entries();
    const commands = [
      'BRPOP a b c d 0.5',
      'BLMOVE a b LEFT LEFT 0.5',
      'BZPOPMIN a b 0.5',
      'BZMPOP 0.5 2 c d MIN',
    ];
    const waiters = [1, 2, 3].flatMap((node) => commands.map((command) => block(rig, node, command)));
    rig.run(600);
    expect(waiters.map((waiter) => waiter.poll())).toEqual(waiters.map(() => null));
    expect(entries()).toEqual(before);
  });

  it('makes no transaction of its own across shards when many time out while a job arrives', () => {
    for (let earlyMs = 0; earlyMs < 60; earlyMs += 5) {
      const rig = new ShardRig(1);
      rig.operate('SHARD SPLIT INTO 4');
      const [producer, ...waiters] = Array.from({ length: 51 }, () => rig.client());
      const groups = [...(rig.machine(1).node?.groups.values() ?? [])];
      const entries = () => groups.reduce((sum, { log }) => sum + log.lastIndex, 0);
      rig.run(1000);
      rig.machine(1).disk.setSlowness(20);
      for (const waiter of waiters) waiter.send('BRPOP a b c d 1');
      rig.run(1050 - earlyMs);
      const before = entries();
      producer.send('LPUSH d job');
      const replies = waiters.map((waiter) => waiter.next());
      expect(replies.filter((reply) => reply !== null).length).toBeLessThanOrEqual(1);
      expect(entries() - before, `${earlyMs} ms early`).toBeLessThan(waiters.length);
    }
  });

  it('writes nothing while it waits for streams in two shards', () => {
    const rig = new ShardRig(3);
    rig.operate('SHARD SPLIT INTO 2');
    const writer = rig.client();
    writer.pipeline('XGROUP CREATE a g $ MKSTREAM', 'XGROUP CREATE b g $ MKSTREAM');
    const waiter = block(rig, 1, 'XREADGROUP GROUP g c BLOCK 0 STREAMS a b > >');
    const indexes = () => rig.shardsOf(1).map.all.map(({ hosted }) => hosted?.log.lastIndex);
    rig.run(5000);
    const before = indexes();
    rig.run(3000);
    expect(indexes()).toEqual(before);
    writer.ask('XADD b 1-1 f v');
    expect(soon(rig, waiter)).toEqual([['b', [['1-1', ['f', 'v']]]]]);
  });

  it('learns of a missing group although a reader of the missing stream waits before it', () => {
    const rig = new ShardRig(1);
    block(rig, 1, 'XREAD BLOCK 0 STREAMS s $');
    const member = rig.client();
    member.send('XREADGROUP GROUP g c BLOCK 0 STREAMS s >');
    expect(soon(rig, member)).toMatch(/^-NOGROUP/);
    expect(member.ask('READ STALE REV XREAD BLOCK 0 STREAMS s $')).toMatch(/^-ERR/);
  });

  it('survives splits, and is woken at a node without a replica of its keys', () => {
    const rig = new ShardRig(5);
    const nodes = [1, 2, 3, 4, 5];
    const waiters = nodes.map((node) => block(rig, node, `BLPOP {a}${node} {b}${node} 0`));
    rig.operate('SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 2');
    // The leaders are balanced first, and then the nodes renew their watches.
    rig.run(5000);
    const writer = rig.client();
    expect(writer.shards().map(({ voters }) => voters.length)).toEqual([3, 3]);
    for (const [at, node] of nodes.entries()) {
      writer.ask(`RPUSH {b}${node} x`);
      expect(soon(rig, waiters[at])).toEqual([`{b}${node}`, 'x']);
      const again = block(rig, node, 'BLPOP {a}q 0');
      writer.ask('RPUSH {a}q y');
      expect(soon(rig, again)).toEqual(['{a}q', 'y']);
    }
  });
});
