import { describe, expect, it } from 'vitest';
import { ServerRig } from './rig.ts';

describe('a follower', () => {
  /** The most entries that a follower knew to be committed and had not applied, during a series of writes after this command. */
  function lagAfter(command: string): number {
    const rig = new ServerRig(3);
    const leader = rig.leader();
    const follower = (leader % 3) + 1;
    const { replica } = rig.machine(follower).node ?? expect.fail('the follower is down');
    const writer = rig.connect(leader);
    rig.run(3000);
    rig.connect(follower).ask(`${command}\r\n`, 100);
    let lag = 0;
    for (let n = 0; n < 30; n++) {
      expect(writer.ask('SET k v\r\n', 8)).toBe('+OK\r\n');
      lag = Math.max(lag, replica.lag);
    }
    rig.run(55);
    expect(replica.appliedIndex).toBe(rig.machine(leader).node?.replica.appliedIndex);
    return lag;
  }

  it('that nobody reads applies in runs, by the next heartbeat', () => {
    expect(lagAfter('PING')).toBeGreaterThan(1);
  });

  it('that was read applies each entry at once', () => {
    expect(lagAfter('READ STALE GET k')).toBe(0);
  });
});
