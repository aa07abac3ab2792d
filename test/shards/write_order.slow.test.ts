/** A write of unknown outcome takes effect before its connection's next command in that shard, or never. */
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { keyIn, ShardRig } from './rig.ts';

const UNKNOWN = /^-ERR unknown outcome/;
const TIMEOUTS = { noLeaderMs: 1700, answerMs: 300 };

function start(shards: number) {
  const rig = new ShardRig(3, { timeouts: TIMEOUTS });
  if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
  const routerOwner = (id: number, key: string) =>
    shards > 1 ? rig.shardsOf(id).map.ofKey(utf8(key)).hosted : rig.shardsOf(id).first;
  const leaderOf = (key: string): number => routerOwner(1, key)?.replica.leader ?? 0;
  /** Delays the next run that the key's leader gets from a peer, as a broken connection does. Returns what delivers it. */
  const delayNextRun = (key: string, type: string): (() => void) => {
    const router = routerOwner(leaderOf(key), key)?.router;
    if (router === undefined) throw new Error('no leader');
    const deliver = router.onQuestion.bind(router);
    let late = (): void => expect.unreachable('no run was forwarded');
    router.onQuestion = (frame, answer) => {
      if (frame.kind !== 'batch' || frame.requests[0][0] !== type) return deliver(frame, answer);
      router.onQuestion = deliver;
      late = () => deliver(frame, answer);
    };
    const { process } = rig.machine(leaderOf(key));
    return () => {
      process.run(() => late());
      rig.run(500);
    };
  };
  return { rig, leaderOf, delayNextRun, followerOf: (key: string) => (leaderOf(key) % 3) + 1 };
}

describe.each([1, 2])('with %i shards, a write of unknown outcome', (shards) => {
  it('does not overwrite a later write when it reaches the leader late', () => {
    const { rig, followerOf, delayNextRun } = start(shards);
    const client = rig.client(followerOf('k'));
    const deliver = delayNextRun('k', 'set');
    expect(client.ask('SET k 1')).toMatch(UNKNOWN);
    expect(client.ask('SET k 2')).toBe('OK');
    deliver();
    expect(client.ask('GET k')).toBe('2');
  });

  it('does not appear after a read of its pipeline has missed it', () => {
    const { rig, followerOf, delayNextRun } = start(shards);
    const client = rig.client(followerOf('k'));
    const deliver = delayNextRun('k', 'set');
    const unknown = expect.stringMatching(UNKNOWN);
    client.raw.send('SET k 1\r\nINCR k\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n');
    expect([client.next(), client.next(), client.next()]).toEqual([unknown, unknown, null]);
    deliver();
    expect(client.ask('GET k')).toBeNull();
  });

  it('does not appear after a blocking pop has timed out', () => {
    const { rig, followerOf, delayNextRun } = start(shards);
    const client = rig.client(followerOf('k'));
    const deliver = delayNextRun('k', 'list-push');
    expect(client.ask('RPUSH k 1')).toMatch(UNKNOWN);
    expect(client.ask('BLPOP k 0.1')).toBeNull();
    deliver();
    expect(client.ask('LLEN k')).toBe(0);
  });

  it('does not appear after a later message', () => {
    const { rig, followerOf, delayNextRun } = start(shards);
    const client = rig.client(followerOf('k'));
    const deliver = delayNextRun('k', 'set');
    expect(client.ask('SET k 1')).toMatch(UNKNOWN);
    expect([client.ask('PING'), client.ask('PUBLISH news x')]).toEqual(['PONG', 0]);
    deliver();
    expect(client.ask('GET k')).toBeNull();
  });

  it('holds up reads of its connection while it is in the log without a majority, and no other reads', () => {
    const { rig, leaderOf } = start(shards);
    const leader = leaderOf('k');
    const [client, other] = [rig.client(leader), rig.client(leader)];
    const followers = rig.machines.filter(({ id }) => id !== leader);
    for (const { disk } of followers) disk.setSickness({ of: 'any', delayUs: Number.POSITIVE_INFINITY });
    expect(client.ask('SET k 1')).toMatch(UNKNOWN);
    expect(other.ask('GET k')).toBeNull();
    expect(client.ask('READ STALE GET k')).toBeNull();
    expect(client.ask('GET k')).toMatch(/^-TRYAGAIN no leader/);
    for (const { disk } of followers) disk.setSickness(null);
    rig.run(3000);
    expect(client.ask('GET k')).toBe('1');
  });
});

describe('a write of unknown outcome', () => {
  it('is refused by its leader in a later term', () => {
    const { rig, leaderOf, followerOf, delayNextRun } = start(1);
    const [leader, follower] = [leaderOf('k'), followerOf('k')];
    const [client, operator] = [rig.client(follower), rig.client(leader)];
    const deliver = delayNextRun('k', 'set');
    expect(client.ask('SET k 1')).toMatch(UNKNOWN);
    operator.ask(`MEMBER TRANSFER ${follower}`);
    expect(client.ask('SET k 2')).toBe('OK');
    operator.ask(`MEMBER TRANSFER ${leader}`);
    rig.run(200);
    expect(leaderOf('k')).toBe(leader);
    deliver();
    expect(client.ask('GET k')).toBe('2');
  });

  it('over several shards is decided before the next command in any of them', () => {
    const { rig, followerOf, delayNextRun } = start(2);
    const [low, high, neighbour] = [keyIn(0, 2), keyIn(1, 2), keyIn(0, 2, 'n')];
    const client = rig.client(followerOf(high));
    const deliver = delayNextRun(high, 'txn-commit');
    expect(client.ask(`MSET ${low} 1 ${high} 1`)).toMatch(UNKNOWN);
    expect(client.ask(`SET ${neighbour} 2`)).toBe('OK');
    deliver();
    expect(client.ask(`MGET ${low} ${high}`)).toEqual([null, null]);
  });

  it('of a blocking pop takes no element after the next command', () => {
    const { rig, followerOf, delayNextRun } = start(1);
    const client = rig.client(followerOf('q'));
    expect(client.ask('RPUSH q a')).toBe(1);
    const deliver = delayNextRun('q', 'list-pop-first-v2');
    expect(client.ask('BLPOP q 0')).toMatch(UNKNOWN);
    expect(client.ask('LLEN q')).toBe(1);
    deliver();
    expect(client.ask('LLEN q')).toBe(1);
  });
});
