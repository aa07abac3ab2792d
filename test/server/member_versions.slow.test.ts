import { expect, it } from 'vitest';
import { OLDEST_PEER_REVISION } from '../../src/base/peer_revision.ts';
import { decodeVersion } from '../../src/server/peers/member_versions.ts';
import { PEER_REVISION } from '../../src/server/peers/peer_protocol.ts';
import { ServerRig } from './rig.ts';

function restart(rig: ServerRig, id: number, version: string): void {
  rig.crash(id);
  rig.bootWith(id, { version, peerRevision: PEER_REVISION });
  rig.run(1000);
}

const statusOf = (rig: ServerRig, id: number) => rig.machine(id).node?.status();

it('the status follows an upgrade, node by node', () => {
  const earlier = OLDEST_PEER_REVISION;
  const rig = new ServerRig(3, { peerRevision: earlier, version: '0.9.0' });
  rig.leader();
  for (const id of [1, 2]) restart(rig, id, '1.0.0');
  expect(statusOf(rig, 1)).toMatchObject({
    peer_revision: PEER_REVISION,
    common_peer_revision: earlier,
    versions: '1=1.0.0 2=1.0.0 3=0.9.0',
    peer_revisions: `1=${PEER_REVISION} 2=${PEER_REVISION} 3=${earlier}`,
    upgrade: 'incomplete',
  });
  restart(rig, 3, '1.0.0');
  for (const id of [1, 2, 3])
    expect(statusOf(rig, id)).toMatchObject({ common_peer_revision: PEER_REVISION, upgrade: 'complete' });
});

it('an upgrade within one revision is incomplete too, and a member that was not heard leaves it unknown', () => {
  const rig = new ServerRig(3);
  rig.leader();
  for (const id of [1, 2, 3]) restart(rig, id, id === 3 ? '1.0.1' : '1.0.0');
  rig.crash(3);
  expect(statusOf(rig, 1)).toMatchObject({ versions: '1=1.0.0 2=1.0.0 3=1.0.1', upgrade: 'incomplete' });
  restart(rig, 1, '1.0.0');
  expect(statusOf(rig, 1)).toMatchObject({ versions: '1=1.0.0 2=1.0.0 3=unknown', upgrade: 'unknown' });
});

it('a malformed version does not reach INFO', () => {
  for (const field of ['', '1 2', '1\r\nrole:leader', 'x'.repeat(65), 7, null])
    expect(decodeVersion(field)).toBe('unknown');
  expect(decodeVersion('1.2.0-rc.1+a')).toBe('1.2.0-rc.1+a');
});
