/** How long a group is without a leader when the leader's process ends. */
import { expect, it } from 'vitest';
import { DEFAULT_TIMING } from '../../src/raft/core.ts';
import { ServerRig } from './rig.ts';

it('elects a new leader within 1.3 election timeouts of a crash, whichever connection closes first', () => {
  const rig = new ServerRig(3);
  for (let n = 0; n < 30; n++) {
    const leader = rig.leader();
    rig.run(1500);
    // Keep a message in flight at the moment of the crash.
    const client = rig.connect(leader);
    for (let write = 0; write < 40; write++) {
      client.send(`SET a ${write}\r\n`);
      rig.run(0.2 + (n % 7) / 20);
    }
    rig.kill(leader);
    const endedAtUs = rig.scheduler.nowUs;
    while (!rig.machines.some(({ node }) => node?.replica.isLeader === true)) rig.run(5);
    const tookMs = (rig.scheduler.nowUs - endedAtUs) / 1000;
    expect(tookMs).toBeLessThan(1.3 * DEFAULT_TIMING.electionTimeoutMs);
    rig.boot(leader);
  }
});
