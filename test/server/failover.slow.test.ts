/** A client of a surviving node gets the true answer to every command, and each takes effect once. */

import { describe, expect, it } from 'vitest';
import { OLDEST_PEER_REVISION } from '../../src/base/peer_revision.ts';
import { ShardRig } from '../shards/rig.ts';
import { CASES, failOver, kill, leaderOf } from './failover_cases.ts';

describe.each(Object.keys(CASES))('%s', (name) => {
  it.each([1, 2])('at a follower survives the death of the leader, with %i shards', (shards) => {
    const rig = new ShardRig(3);
    if (shards > 1) rig.operate('SHARD SPLIT INTO 2');
    let leader = 0;
    const connect = () => {
      leader = leaderOf(rig);
      return rig.client((leader % 3) + 1);
    };
    failOver(rig, name, connect, () => kill(rig, leader));
  });

  it('at a leader survives its being frozen for three seconds', () => {
    const rig = new ShardRig(3);
    const freeze = () => {
      const { process } = rig.machine(rig.leader());
      process.pause();
      rig.run(3000);
      process.resume();
      return () => {};
    };
    failOver(rig, name, () => rig.client(rig.leader()), freeze);
  });
});

it('answers at a node that has no replica of the shard', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  rig.addNode();
  rig.settle();
  const [outsider] = [1, 2, 3, 4].filter((id) => rig.shardsOf(id).map.all[0].hosted === null);
  let leader = 0;
  const connect = () => {
    leader = rig.shardsOf(outsider).map.all[0].leader ?? 0;
    return rig.client(outsider);
  };
  failOver(rig, 'a mixed pipeline', connect, () => kill(rig, leader));
});

it('writes once over a new link to a leader that dies before it has announced its revision', () => {
  const rig = new ShardRig(3);
  const leader = rig.leader();
  const follower = (leader % 3) + 1;
  const [client, { peers }] = [rig.client(follower), rig.shardsOf(follower)];
  client.ask('SET n 0');
  const { process } = rig.machine(leader);
  // The system of a paused leader accepts the connection.
  process.pause();
  rig.network.resetConnections(`node${leader}`, `node${follower}`);
  rig.run(200);
  expect(peers.peerRevisionOf(leader)).toBe(OLDEST_PEER_REVISION);
  rig.network.block(`node${leader}`, `node${follower}`);
  process.resume();
  client.send('INCR n');
  rig.run(60);
  rig.kill(leader);
  expect([client.next(), client.ask('GET n')]).toEqual([1, '1']);
});
