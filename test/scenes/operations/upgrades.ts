/** The steps of docs/operations.md, "Upgrade", and what each node reports and refuses between them. */

import { textLike } from '../../../sim/database/explore/talks/talk.ts';
import { Refusal } from '../../../sim/database/model/reply.ts';
import { OLDEST_PEER_REVISION, PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { pretendUnionIsNew } from '../../newest_request.ts';
import { type Installation, installing, type Options } from '../rigs/installation.ts';

const OLD: Options = { peerRevision: OLDEST_PEER_REVISION, version: '1.0.0' };
const NEW: Options = { version: '1.1.0-rc.1+b7' };
const HOLDING: Options = { ...NEW, holdRevision: OLDEST_PEER_REVISION };
const HELD = {
  upgrade: 'held',
  common_peer_revision: OLDEST_PEER_REVISION,
  held_peer_revision: OLDEST_PEER_REVISION,
};
const COMPLETE = { upgrade: 'complete', common_peer_revision: PEER_REVISION, held_peer_revision: 0 };
const TOO_NEW = /peer revision/;
const BLAMES_NODE_2 = new Refusal('node 2 runs an earlier version');

const NEWEST_COMMAND = 'ZUNIONSTORE d 1 sorted AGGREGATE COUNT';

export const SCENES = [
  installing('a held upgrade can be rolled back until the operator finishes it', 3, heldUpgrade),
  installing('a command that a member lacks is refused until it is upgraded', 2, refuseNewest),
  installing('a new founder that starts late joins an old cluster', 3, (site) => lateFounder(site, OLD, NEW)),
  installing('an old founder that starts late is kept out of a new cluster', 3, (site) =>
    lateFounder(site, NEW, OLD),
  ),
  installing('a lone node can go back to the old version only if it held its revision', 1, upgradeAlone),
];

function upgradeAlone(site: Installation): void {
  site.start(1, HOLDING);
  site.start(1, OLD);
  site.start(1, { ...OLD, directory: '/other' });
  site.start(1, { ...NEW, directory: '/other' });
  site.expectInfo(1, COMPLETE);
  site.expectNoStart(1, { ...OLD, directory: '/other' }, TOO_NEW);
}

function heldUpgrade(site: Installation): void {
  site.found(() => OLD);
  site.start(3, HOLDING);
  site.start(1, NEW);
  site.lead(1);
  site.expectInfo(1, {
    ...HELD,
    upgrade: 'incomplete',
    versions: `1=${NEW.version} 2=${OLD.version} 3=${NEW.version}`,
  });
  site.expect(1, ['MEMBER FINISHUPGRADE', BLAMES_NODE_2]);
  site.start(2, NEW);
  for (const id of site.founders) site.expectInfo(id, HELD);
  site.start(3, OLD);
  site.expectInfo(1, { upgrade: 'incomplete' });
  for (const id of site.founders) site.kill(id);
  for (const id of [1, 2]) site.start(id, NEW);
  site.lead(1);
  site.expect(2, ['MEMBER FINISHUPGRADE', new Refusal('node 3 is unreachable')]);
  site.start(3, NEW);
  for (const id of site.founders) site.expectInfo(id, HELD);
  site.expect(2, ['MEMBER FINISHUPGRADE', 'OK']);
  for (const id of site.founders) site.expectInfo(id, COMPLETE, id === 2 ? 0 : 1000);
  site.expectNoStart(3, OLD, TOO_NEW);
  site.start(3, HOLDING);
  site.expectInfo(3, { ...COMPLETE, ready: 'yes' });
  site.talk.compare(site.logged(3, /^(hold-ignored|upgrade-finished)/), ['upgrade-finished', 'hold-ignored']);
}

function refuseNewest(site: Installation): void {
  using _ = pretendUnionIsNew();
  site.found(() => OLD);
  site.start(1, NEW);
  site.lead(2);
  site.expectInfo(1, {
    upgrade: 'incomplete',
    common_peer_revision: OLDEST_PEER_REVISION,
    peer_revisions: `1=${PEER_REVISION} 2=${OLDEST_PEER_REVISION}`,
  });
  site.expect(1, ['ZADD sorted 1 a', 1], [NEWEST_COMMAND, BLAMES_NODE_2]);
  site.lead(1);
  site.expect(1, [NEWEST_COMMAND, BLAMES_NODE_2], ['EXISTS d', 0]);
  site.start(2, NEW);
  for (const id of site.founders) site.expectInfo(id, { ...COMPLETE, ready: 'yes' });
  site.expect(2, [NEWEST_COMMAND, 1]);
}

/** A founder first starts when the others already run another version. */
function lateFounder(site: Installation, early: Options, late: Options): void {
  for (const id of [1, 2]) site.start(id, early);
  site.lead(1);
  site.expect(2, ['HSET hash f v', 1]);
  site.start(3, late);
  if (late === NEW)
    site.expectInfo(3, { ready: 'yes', upgrade: 'incomplete', common_peer_revision: OLDEST_PEER_REVISION });
  else site.expectInfo(3, { last_index: 0, problem_1: textLike(/has finished its upgrade/) });
  site.start(3, early);
  site.expectInfo(3, { ready: 'yes', upgrade: 'complete' });
  site.expect(3, ['HGET hash f', 'v']);
}
