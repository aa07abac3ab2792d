import { expect, it } from 'vitest';
import { UNMARKED_REVISION } from '../../src/base/peer_revision.ts';
import { PEER_REVISION } from '../../src/server/peers/peer_protocol.ts';
import { ServerRig } from './rig.ts';

const EARLIER = 11;

function commonRevisions(rig: ServerRig) {
  return rig.machines.map(({ node }) => node?.internals.peers.commonRevision());
}

function restart(rig: ServerRig, id: number, peerRevision: number): void {
  rig.crash(id);
  rig.bootWith(id, { peerRevision });
  rig.run(1000);
}

function startEarlierCluster(): ServerRig {
  const rig = new ServerRig(3, { peerRevision: EARLIER });
  rig.leader();
  return rig;
}

it('founders use their own revision before they have met', () => {
  const rig = new ServerRig(3);
  rig.crash(3);
  rig.leader();
  expect(commonRevisions(rig)).toEqual([PEER_REVISION, PEER_REVISION, undefined]);
});

it('the common revision rises with the upgrade of the last member, and survives a power failure', () => {
  const rig = startEarlierCluster();
  for (const id of [1, 2]) restart(rig, id, PEER_REVISION);
  expect(commonRevisions(rig)).toEqual([EARLIER, EARLIER, EARLIER]);
  restart(rig, 3, PEER_REVISION);
  expect(commonRevisions(rig)).toEqual([PEER_REVISION, PEER_REVISION, PEER_REVISION]);
  for (const id of [1, 2, 3]) rig.crash(id);
  restart(rig, 1, PEER_REVISION);
  expect(commonRevisions(rig)).toEqual([PEER_REVISION, undefined, undefined]);
});

it('a dead member of an earlier version holds the common revision down', () => {
  const rig = startEarlierCluster();
  for (const id of [1, 2, 3]) rig.crash(id);
  for (const id of [1, 2]) restart(rig, id, PEER_REVISION);
  expect(commonRevisions(rig)).toEqual([EARLIER, EARLIER, undefined]);
});

it('a founder of an earlier version lowers the stored revision of one that meets it first', () => {
  const rig = new ServerRig(3);
  rig.crash(2);
  restart(rig, 3, EARLIER);
  for (const id of [1, 2, 3]) rig.crash(id);
  restart(rig, 1, PEER_REVISION);
  expect(commonRevisions(rig)).toEqual([EARLIER, undefined, undefined]);
});

it('presumedRevision still raises the revision with which a node starts, as far as that needs no mark', () => {
  const rig = startEarlierCluster();
  for (const id of [1, 2, 3]) rig.crash(id);
  rig.bootWith(1, { peerRevision: PEER_REVISION, presumedRevision: PEER_REVISION });
  rig.run(100);
  expect(commonRevisions(rig)[0]).toBe(UNMARKED_REVISION);
});

it('a node that has missed the addition of an earlier member does not presume that member upgraded', () => {
  const rig = startEarlierCluster();
  rig.crash(3);
  rig.run(1500);
  expect(rig.connect(rig.leader()).askUntilAnswered('MEMBER ADD node4:9000 4\r\n')).toBe(':4\r\n');
  for (const id of [1, 2, 3]) restart(rig, id, PEER_REVISION);
  rig.run(2000);
  expect(rig.machine(3).node?.replica.raft.configuration.members).toHaveLength(4);
  expect(commonRevisions(rig)).toEqual([EARLIER, EARLIER, EARLIER]);
});

it('a refusal names the member that was heard to be earlier', () => {
  const rig = startEarlierCluster();
  restart(rig, 2, PEER_REVISION);
  for (const id of [1, 2]) rig.crash(id);
  restart(rig, 3, EARLIER);
  restart(rig, 1, PEER_REVISION);
  expect(rig.machine(1).node?.internals.peers.earliestMember()).toEqual({ id: 3, revision: EARLIER });
});
