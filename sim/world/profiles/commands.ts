/**
 * One explorer sends commands to a single node at full speed. That covers hundreds of commands, where a cluster under faults
 * has time for a few dozen. In half of the runs the machine loses power once.
 */
import { PLAIN_TUNING } from '../options.ts';
import { type Profile, planFaults, quietWorld } from './profile.ts';

const STORM_MS = 600;

export const COMMANDS: Profile = {
  name: 'commands',
  permille: 500,
  stormMs: STORM_MS,
  options(general) {
    const quiet = quietWorld(general);
    return {
      ...quiet,
      nodes: 1,
      explorers: 1,
      explorerThinkMsMax: 8,
      maybes: {},
      // A small memtable forces flushes. After a crash, feeds cannot report changes that were flushed before it.
      tuning: { ...PLAIN_TUNING, segmentBytes: 1 << 14, memtableBytes: 1 << 12 },
      surroundings: { ...quiet.surroundings, fragmentPermille: 400 },
    };
  },
  start(world) {
    if (world.random.fork('power').chance(500))
      for (const kind of ['crash', 'boot'] as const)
        planFaults(world, STORM_MS / 2, () => world.inject({ kind, node: 1 }));
    return { onCalm: () => {} };
  },
};
