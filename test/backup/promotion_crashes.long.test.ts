import { expect, it } from 'vitest';
import { A, B, LOST, primary, Transfers } from './standby_load.ts';
import { StandbyRig } from './standby_rig.ts';

it('a promotion ends in one cluster with all transfers whole, whenever a node loses power', () => {
  for (let crashMs = 0, isEarly = true; isEarly; crashMs += 15) {
    const rig = primary();
    const standby = new StandbyRig(rig, 3).startAll().catchUp();
    const transfers = new Transfers(rig.client());
    for (let ms = 0; ms < 300; ms++, rig.run(1)) transfers.step();
    rig.crash(1);
    const shown = Math.max(...[0, 1, 2].map((at) => Number(standby.client(at).ask(`GET ${B}`))));
    const victim = standby.machines[(crashMs / 15) % 3];
    let ms = 0;
    const interrupt = (): void => {
      if (ms++ < crashMs) return;
      isEarly = victim.node?.standby !== null;
      standby.crash(victim);
      throw new Error('the tool is killed');
    };
    expect(() => standby.promote(LOST, interrupt)).toThrow('killed');
    standby.start(victim);
    standby.promote(LOST);
    const [a, b] = standby.client().ask(`MGET ${A} ${B}`).map(Number);
    expect(a + b).toBe(0);
    expect(b).toBeGreaterThanOrEqual(shown);
  }
}, 600_000);
