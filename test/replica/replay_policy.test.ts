import { describe, expect, it } from 'vitest';
import { BACKLOG_MAX, ReplayPolicy } from '../../src/replica/replay_policy.ts';
import { Cluster, cutOff, TIMING } from '../raft/cluster.ts';

const LONG = BACKLOG_MAX.value + 1;

/** Node 2 follows node 1 with the first backlog, wins the election after its death, and leads with the second. */
function leaderAfterFailover(following: number | null, leading: number): number | null {
  const cluster = new Cluster(3);
  const policy = new ReplayPolicy(cluster.raft(2), LONG);
  const dead = cutOff(1);
  cluster.elect(1);
  if (following !== null) policy.review({ appliedIndex: 0, lag: following });
  cluster.nowMs += TIMING.electionTimeoutMs;
  cluster.elect(2, (mail) => dead(mail) || mail.message.type === 'append');
  policy.review({ appliedIndex: 0, lag: leading });
  expect(cluster.raft(2).isTransferring).toBe(false);
  cluster.raft(2).onPeerReset(3);
  cluster.beat(3, dead);
  policy.review({ appliedIndex: 0, lag: leading });
  cluster.collect(2);
  cluster.beat(1, dead);
  return cluster.raft(3).leader;
}

describe('a node that is elected while it replays its log', () => {
  it('hands over to a follower that has answered', () => {
    expect(leaderAfterFailover(LONG, LONG)).toBe(3);
  });

  it('keeps leading if it has nearly caught up', () => {
    expect(leaderAfterFailover(LONG, BACKLOG_MAX.value)).toBe(2);
  });

  it('keeps leading if it has followed nobody, since its peers have restarted too', () => {
    expect(leaderAfterFailover(null, LONG)).toBe(2);
  });
});
