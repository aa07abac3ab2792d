/** An accident is undone amid writers, splits and faults (`../undo/accident.ts`). */
import { ShardedCluster } from '../shards/sharded_cluster.ts';
import { Accident } from '../undo/accident.ts';
import { ACCIDENT_KEYS } from '../undo/accident_keys.ts';
import { allOf, leanTuning, type Profile, quietWorld } from './profile.ts';

const IN_PARTS = ['whole-key-commands', 'lost-page-keys'];

export const UNDO: Profile = {
  name: 'undo',
  stormMs: 3000,
  options(general, random) {
    const quiet = quietWorld(general);
    const everyMs = (): number => random.pick([0, 0, 1500, 4000]);
    return {
      ...quiet,
      nodes: random.pick([1, 1, 3]),
      clients: 0,
      tuning: leanTuning(quiet.tuning, random),
      // The user takes the times of the window from the backup's moments.
      surroundings: { ...quiet.surroundings, wallClocks: 'together' },
      faults: {
        ...quiet.faults,
        crashEveryMs: everyMs(),
        partitionEveryMs: everyMs(),
        resetEveryMs: everyMs(),
        pauseEveryMs: everyMs(),
      },
      maybes: {
        'late-finish': random.pick([0, 500]),
        'short-slice': random.pick([0, 100]),
        'slow-sweep': random.pick([0, 1000]),
      },
      tinySizes: [...new Set([...quiet.tinySizes, ...IN_PARTS.filter(() => random.chance(600))])],
    };
  },
  start(world) {
    const cluster = world.random.fork('undo').chance(500)
      ? [new ShardedCluster(world, ACCIDENT_KEYS, 0)]
      : [];
    return allOf(world, [new Accident(world), ...cluster]);
  },
};
