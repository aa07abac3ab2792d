import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { DEFAULT_FLOW, type FlowLimits } from '../../src/raft/flow.ts';
import { Progress } from '../../src/raft/progress.ts';
import { Uncommitted } from '../../src/raft/uncommitted.ts';
import { Cluster, cutOff, type Mail, TIMING } from './cluster.ts';

const SMALL: FlowLimits = {
  ...DEFAULT_FLOW,
  appendBytesMax: 100,
  inFlightMax: 4,
  inFlightBytesMax: 250,
  uncommittedBytesMax: 1000,
};

function smallCluster(flow: FlowLimits = SMALL): Cluster {
  const cluster = new Cluster(3, undefined, flow);
  cluster.elect(1);
  cluster.beat();
  return cluster;
}

function appendsTo(cluster: Cluster, id: number): Mail[] {
  return cluster.inbox.filter(({ to, message }) => to === id && message.type === 'append');
}

describe('flow control', () => {
  it('commits with the majority and bounds the appends in flight while one follower is silent', () => {
    const cluster = smallCluster();
    const held: Mail[] = [];
    const hold = (mail: Mail): boolean => {
      if (mail.to !== 3) return false;
      held.push(mail);
      return true;
    };
    for (let n = 0; n < 50; n++) {
      cluster.propose(1, `value ${n}`);
      cluster.settle(hold);
    }
    expect(cluster.raft(1).commitIndex).toBe(51);
    expect(held.length).toBe(SMALL.inFlightMax);
    for (const mail of held) cluster.deliver(mail);
    cluster.settle();
    expect(cluster.member(3).log.lastIndex).toBe(51);
  });

  it('bounds the bytes in flight to a follower and the size of each append', () => {
    const cluster = smallCluster();
    for (let n = 0; n < 100; n++) cluster.raft(1).propose(new Uint8Array(10));
    cluster.collect(1);
    const sizes = appendsTo(cluster, 2).map(({ message }) =>
      message.type === 'append' ? message.entries.reduce((sum, { payload }) => sum + payload.length, 0) : 0,
    );
    expect(sizes).toEqual([100, 100, 100]);
    cluster.settle();
    expect(cluster.raft(1).commitIndex).toBe(101);
  });

  it('bounds the appends per turn and the entries per append, even for tiny entries', () => {
    const flow = { ...DEFAULT_FLOW, appendEntriesMax: 8, appendsPerTurnMax: 3 };
    const cluster = smallCluster(flow);
    const raft = cluster.raft(1);
    for (let n = 0; n < 60; n++) raft.propose(new Uint8Array(0));
    const turn = (): { counts: Record<number, number[]>; arrays: number; isUnfinished: boolean } => {
      const counts: Record<number, number[]> = { 2: [], 3: [] };
      const arrays = new Set<unknown>();
      const { messages, isUnfinished } = raft.takeOutput();
      for (const { to, message } of messages) {
        if (message.type !== 'append') continue;
        counts[to].push(message.entries.length);
        arrays.add(message.entries);
      }
      return { counts, arrays: arrays.size, isUnfinished };
    };
    const full = [8, 8, 8];
    // Both followers share one read of the log.
    expect(turn()).toEqual({ counts: { 2: full, 3: full }, arrays: 3, isUnfinished: true });
    expect(turn()).toEqual({ counts: { 2: full, 3: full }, arrays: 3, isUnfinished: true });
    expect(turn()).toEqual({ counts: { 2: [8, 4], 3: [8, 4] }, arrays: 2, isUnfinished: false });
    expect(turn()).toEqual({ counts: { 2: [], 3: [] }, arrays: 0, isUnfinished: false });
    // The leader requests no extra turn when it has nothing more to send.
    for (let n = 0; n < 24; n++) raft.propose(new Uint8Array(0));
    expect(turn()).toEqual({ counts: { 2: full, 3: full }, arrays: 3, isUnfinished: false });
  });

  it('refuses proposals while too many bytes are uncommitted, and accepts them again after a commit', () => {
    const cluster = smallCluster();
    const raft = cluster.raft(1);
    for (let n = 0; n < 10; n++) expect(typeof raft.propose(new Uint8Array(100))).toBe('number');
    expect(raft.propose(new Uint8Array(1))).toBe('overloaded');
    cluster.collect(1);
    cluster.settle(cutOff(1));
    expect(raft.propose(new Uint8Array(1))).toBe('overloaded');
    cluster.raft(1).onPeerReset(2);
    cluster.collect(1);
    cluster.settle();
    expect(typeof raft.propose(new Uint8Array(1000))).toBe('number');
  });

  it('accepts a single proposal that exceeds the limit', () => {
    const raft = smallCluster().raft(1);
    expect(typeof raft.propose(new Uint8Array(5000))).toBe('number');
    expect(raft.propose(new Uint8Array(1))).toBe('overloaded');
  });

  it('sends only heartbeats to an unreachable follower', () => {
    const cluster = smallCluster();
    cluster.raft(1).onPeerReset(3);
    cluster.collect(1);
    let appends = 0;
    const lose = (mail: Mail): boolean => {
      if (mail.to === 3 && mail.message.type === 'append') appends++;
      return mail.to === 3;
    };
    for (let n = 0; n < 50; n++) {
      cluster.propose(1, `value ${n}`);
      cluster.beat(1, lose);
    }
    expect(appends).toBe(1);
    expect(cluster.raft(1).commitIndex).toBe(51);
  });

  it('waits before repeating a snapshot offer if the follower acknowledges nothing new', () => {
    const progress = new Progress({ flow: SMALL, probeMinMs: 50, probeMaxMs: 200 }, 10, 0);
    progress.onAccepted(4, 0);
    progress.onSnapshotOffered(0);
    // A follower whose log is damaged after this index acknowledges it again and again.
    expect(progress.onAccepted(4, 1)).toBe(false);
    expect(progress.canSend).toBe(false);
    progress.onHeartbeatReply(49);
    expect(progress.canSend).toBe(false);
    progress.onHeartbeatReply(50);
    expect(progress.canSend).toBe(true);
    progress.onSnapshotOffered(50);
    expect(progress.onAccepted(9, 51)).toBe(true);
    expect(progress).toMatchObject({ state: 'replicate', nextIndex: 10, canSend: true });
  });

  it('backs off between repetitions of an unanswered probe', () => {
    const cluster = smallCluster();
    cluster.raft(1).onPeerReset(3);
    cluster.collect(1);
    cluster.inbox = [];
    const probedAtMs: number[] = [];
    const lose = (mail: Mail): boolean => {
      const isLost = mail.to === 3 && mail.message.type === 'append';
      if (isLost) probedAtMs.push(cluster.nowMs);
      return isLost;
    };
    for (let n = 0; n < 60; n++) cluster.beat(1, lose);
    const gaps = probedAtMs.slice(1).map((at, before) => at - (probedAtMs[before] ?? 0));
    // The first repetition came at the first heartbeat.
    expect(gaps.slice(0, 3)).toEqual([100, 200, 400]);
    expect(gaps.slice(3).every((gap) => gap === TIMING.electionTimeoutMs)).toBe(true);
    // The first reply ends the backoff.
    cluster.beat(11);
    expect(cluster.member(3).log.lastIndex).toBe(cluster.member(1).log.lastIndex);
  });
});

describe('the count of uncommitted bytes', () => {
  it('is the sum of the sizes after the commit index', async () => {
    await fc.assert(
      fc.property(
        fc.nat(100),
        fc.array(fc.oneof(fc.record({ add: fc.nat(1000) }), fc.record({ commit: fc.nat(5) }))),
        (first, steps) => {
          const counted = new Uncommitted(first);
          const sizes: number[] = [];
          let committed = first;
          let last = first;
          for (const step of steps) {
            if ('add' in step) {
              counted.add(++last, step.add);
              sizes.push(step.add);
            } else {
              committed = Math.min(last, committed + step.commit);
              counted.onCommit(committed);
            }
            const expected = sizes.slice(committed - first).reduce((sum, size) => sum + size, 0);
            expect(counted.bytes).toBe(expected);
          }
        },
      ),
    );
  });

  it('has limits that let the largest value through', () => {
    expect(DEFAULT_FLOW.uncommittedBytesMax).toBeGreaterThan(16 * 1024 * 1024);
  });
});

describe('a leader with an uncommitted append', () => {
  function afterThreeWrites(roundTripMs: number, value = 'v'): Cluster {
    const cluster = new Cluster(3, undefined, { ...DEFAULT_FLOW, nearMs: 1 }, 0);
    cluster.elect(1);
    cluster.nowMs += TIMING.heartbeatMs;
    cluster.tick(1);
    cluster.nowMs += roundTripMs;
    cluster.settle();
    for (let n = 0; n < 3; n++) cluster.propose(1, value);
    return cluster;
  }

  it('gathers entries until the commit if its followers are near', () => {
    const cluster = afterThreeWrites(0);
    expect([appendsTo(cluster, 2).length, cluster.raft(1).isGathering]).toEqual([1, true]);
    cluster.settle(({ to }) => to === 3);
    expect([cluster.raft(1).commitIndex, cluster.raft(1).isGathering]).toEqual([4, false]);
  });

  it('holds the entries of an unfinished batch, unless another entry waits before them', () => {
    const cluster = afterThreeWrites(0);
    cluster.settle();
    const raft = cluster.raft(1);
    for (const value of [1, 2]) raft.propose(Uint8Array.of(value));
    expect(raft.takeOutput(2).messages).toEqual([]);
    expect(raft.takeOutput(1).messages.map(({ message }) => message.type)).toEqual(['append', 'append']);
  });

  it('sends at once to distant followers', () => {
    expect(appendsTo(afterThreeWrites(2), 2).length).toBe(3);
  });

  it('sends long entries at once', () => {
    expect(appendsTo(afterThreeWrites(0, 'v'.repeat(100_000)), 2).length).toBe(3);
  });

  it('goes on after a heartbeat if the acknowledgements are lost', () => {
    const cluster = afterThreeWrites(0);
    cluster.settle(({ to }) => to === 1);
    cluster.beat();
    expect(cluster.raft(1).commitIndex).toBe(4);
  });
});
