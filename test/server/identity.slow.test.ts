/** Founding members are identified by their data directories. */
import { describe, expect, it } from 'vitest';
import { ServerRig } from './rig.ts';

function started(): { rig: ServerRig; leader: number; lost: number } {
  const rig = new ServerRig(3);
  const leader = rig.leader();
  rig.run(2000);
  expect(rig.connect(leader).ask('SET a 1\r\n')).toBe('+OK\r\n');
  return { rig, leader, lost: (leader % 3) + 1 };
}

function loseDisk(rig: ServerRig, id: number): void {
  rig.crash(id);
  rig.machine(id).disk.wipe();
}

describe('a founding node', () => {
  it('hears from the leader as soon as it returns, however long it was down', () => {
    const { rig, leader, lost } = started();
    for (let n = 0; n < 5; n++) {
      rig.crash(lost);
      rig.run(5000 + 300 * n);
      rig.boot(lost);
      // The others wait for up to two seconds before they dial it again.
      rig.run(150);
      expect(rig.machine(lost).node?.replica.raft.leader).toBe(leader);
    }
  });

  it('is refused with a clear error when it has lost its data directory, and the others keep serving', () => {
    const { rig, leader, lost } = started();
    loseDisk(rig, lost);
    rig.boot(lost, 4711);
    rig.run(3000);
    const { failure, node } = rig.machine(lost);
    expect(failure?.message).toMatch(
      new RegExp(`the group refuses this node: node ${lost} has lost its data directory`),
    );
    expect(node?.isStopped).toBe(true);
    expect(rig.connect(leader).ask('SET a 2\r\n')).toBe('+OK\r\n');
  });

  it('is still refused after the others restart, and never helps to elect a candidate with an outdated log', () => {
    const { rig, leader, lost } = started();
    const behind = [1, 2, 3].find((id) => id !== leader && id !== lost) ?? 0;
    rig.crash(behind);
    expect(rig.connect(leader).ask('SET a acknowledged\r\n', 2000)).toBe('+OK\r\n');
    rig.crash(leader);
    loseDisk(rig, lost);
    rig.boot(lost, 4711);
    rig.boot(behind);
    rig.run(5000);
    // Together they would be a majority that lacks acknowledged writes.
    expect(rig.machine(behind).node?.replica.isLeader).toBe(false);
    rig.boot(leader);
    rig.run(5000);
    expect(rig.connect(behind).ask('GET a\r\n')).toBe('$12\r\nacknowledged\r\n');
  });
});
