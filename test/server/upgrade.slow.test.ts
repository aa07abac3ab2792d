import { describe, expect, it, vi } from 'vitest';
import { OLDEST_PEER_REVISION, PEER_REVISION } from '../../src/base/peer_revision.ts';
import type { NodeOptions } from '../../src/server/node/node.ts';
import { pretendUnionIsNew } from '../newest_request.ts';
import { ServerRig } from './rig.ts';

const OLD = { peerRevision: OLDEST_PEER_REVISION };
const NEW = { peerRevision: PEER_REVISION, version: '2.0.0' };
const HELD = { ...NEW, holdRevision: OLDEST_PEER_REVISION };
const AT_HOLD = { common: OLDEST_PEER_REVISION, marks: [OLDEST_PEER_REVISION, OLDEST_PEER_REVISION] };
const FINISHED = { common: PEER_REVISION, marks: [PEER_REVISION, PEER_REVISION] };
const NEWEST_COMMAND = 'ZUNIONSTORE d 1 a AGGREGATE COUNT\r\n';
const FINISH = 'MEMBER FINISHUPGRADE\r\n';

function nodeOf(rig: ServerRig, id: number) {
  const { node, failure } = rig.machine(id);
  if (node === null || failure !== null) throw failure ?? new Error(`node ${id} is down`);
  return node;
}

function expectAll(rig: ServerRig, state: object, ids = rig.machines.map(({ id }) => id)): void {
  for (const id of ids) {
    const { internals, store, hardState } = nodeOf(rig, id);
    const found = { common: internals.peers.commonRevision(), marks: [store.mark, hardState.mark] };
    expect(found, `node ${id}`).toEqual(state);
  }
}

function restart(rig: ServerRig, ids: number[], options: Partial<NodeOptions>): void {
  for (const id of ids) rig.crash(id);
  for (const id of ids) rig.bootWith(id, options);
  rig.run(1500);
}

/** Only node 1 starts with the hold. */
function heldCluster(nodes = 3): ServerRig {
  const rig = new ServerRig(nodes, OLD);
  rig.leader();
  for (const { id } of rig.machines) restart(rig, [id], id === 1 ? HELD : NEW);
  return rig;
}

function join(rig: ServerRig, options: Partial<NodeOptions>): void {
  expect(rig.connect(rig.leader()).askUntilAnswered('MEMBER ADD node4:9000 4\r\n')).toBe(':4\r\n');
  rig.join(4, options);
}

describe('a hold', () => {
  it('survives a power failure, a join, and the removal of the node that brought it', () => {
    const rig = heldCluster();
    restart(rig, [1, 2, 3], NEW);
    join(rig, NEW);
    rig.run(3000);
    expect(rig.connect(2).askUntilAnswered('MEMBER REMOVE 1\r\n')).toBe(':1\r\n');
    restart(rig, [2, 3], NEW);
    rig.crash(1);
    rig.run(3000);
    expectAll(rig, AT_HOLD, [2, 3, 4]);
    expect(nodeOf(rig, 4).status()).toMatchObject({
      upgrade: 'held',
      held_peer_revision: OLDEST_PEER_REVISION,
    });
  });

  it('counts when only the last upgraded node brings it', () => {
    const rig = new ServerRig(3, OLD);
    rig.leader();
    restart(rig, [1, 2], NEW);
    restart(rig, [3], HELD);
    expectAll(rig, AT_HOLD);
  });

  it('is not ended by a founder that starts for the first time', () => {
    const rig = new ServerRig(3, HELD);
    rig.crash(3);
    rig.leader();
    restart(rig, [3], { holdRevision: 0 });
    expectAll(rig, AT_HOLD);
    expect(nodeOf(rig, 3).whyNotReady()).toEqual([]);
  });

  it.each([1, 3])('lets %i nodes go back', (nodes) => {
    const rig = heldCluster(nodes);
    rig.connect(1).askUntilAnswered('SET k v\r\n');
    for (const { id } of rig.machines) restart(rig, [id], OLD);
    expectAll(rig, AT_HOLD);
    expect(rig.connect(1).askUntilAnswered('GET k\r\n')).toBe('$1\r\nv\r\n');
  });
});

describe('MEMBER FINISHUPGRADE', () => {
  it.each([1, 3])('marks %i nodes for good, even if the setting stays', (nodes) => {
    using _ = pretendUnionIsNew();
    const rig = heldCluster(nodes);
    const client = rig.connect((rig.leader() % nodes) + 1);
    expect(client.ask(NEWEST_COMMAND)).toContain('finish the upgrade first');
    expect(client.ask(FINISH + FINISH)).toBe('+OK\r\n+OK\r\n');
    expectAll(rig, FINISHED);
    expect(client.ask(NEWEST_COMMAND)).toBe(':0\r\n');
    restart(rig, [1], HELD);
    expectAll(rig, FINISHED);
    expect(nodeOf(rig, 1).status()).toMatchObject({ upgrade: 'complete', held_peer_revision: 0 });
    restart(rig, [1], OLD);
    expect(rig.machine(1).failure?.message).toContain(`holds data of peer revision ${PEER_REVISION}`);
  });

  it('is refused while a member is down or has gone back', () => {
    const rig = heldCluster();
    rig.crash(3);
    rig.run(5000);
    expect(rig.connect(1).ask(FINISH)).toContain('node 3 is unreachable');
    restart(rig, [3], OLD);
    expect(rig.connect(1).ask(FINISH)).toContain('node 3 runs an earlier version');
    expectAll(rig, AT_HOLD);
  });

  it('takes effect on all nodes or on none, whenever the power fails', () => {
    const ends = new Set<object>();
    for (let ms = 0, isAnswered = false; !isAnswered; ms++) {
      const rig = new ServerRig(3, HELD);
      rig.leader();
      isAnswered = rig.connect(2).ask(FINISH, ms) === '+OK\r\n';
      restart(rig, [1, 2, 3], HELD);
      const end = isAnswered || nodeOf(rig, 2).store.mark === PEER_REVISION ? FINISHED : AT_HOLD;
      expectAll(rig, end);
      ends.add(end);
    }
    expect(ends.size).toBe(2);
  });
});

describe('a finished cluster', () => {
  it('gives a joining node no entry before its mark is durable', () => {
    const rig = new ServerRig(3);
    join(rig, HELD);
    while (rig.machine(4).node === null) rig.run(0.01);
    const { store, groupLog } = nodeOf(rig, 4);
    const slowDisk = vi.spyOn(store, 'saveMark').mockImplementationOnce(() => {});
    rig.run(3000);
    expect(groupLog.lastIndex).toBe(0);
    store.saveMark(...slowDisk.mock.calls[0]);
    rig.run(3000);
    expectAll(rig, FINISHED);
    expect(nodeOf(rig, 4).whyNotReady()).toEqual([]);
  });

  it('refuses a member that missed the finish and went back, until it is upgraded', () => {
    const rig = heldCluster();
    expect(nodeOf(rig, 1).internals.peers.upgrade.finish()).toBeNull();
    const { lastIndex } = nodeOf(rig, 3).groupLog;
    rig.crash(3);
    rig.run(5000);
    expect(rig.connect(1).ask('SET k v\r\n')).toBe('+OK\r\n');
    restart(rig, [3], OLD);
    rig.run(10_000);
    expectAll(rig, FINISHED, [1, 2]);
    expect(nodeOf(rig, 3).groupLog.lastIndex).toBe(lastIndex);
    expect(JSON.stringify(nodeOf(rig, 3).status())).toContain('has finished its upgrade');
    restart(rig, [3], HELD);
    expectAll(rig, FINISHED);
    expect(rig.connect(3).askUntilAnswered('GET k\r\n')).toBe('$1\r\nv\r\n');
  });
});

describe('a peer below the oldest revision', () => {
  it('is refused, and gets no entry', () => {
    const rig = new ServerRig(3, HELD);
    rig.leader();
    join(rig, { peerRevision: OLDEST_PEER_REVISION - 1 });
    rig.run(10_000);
    expect(nodeOf(rig, 4).groupLog.lastIndex).toBe(0);
    for (const id of [rig.leader(), 4])
      expect(JSON.stringify(nodeOf(rig, id).status())).toContain('upgrade that node');
  });
});
