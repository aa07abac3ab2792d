/** An operator adds, promotes and removes members in quick succession, under crashes, partitions and slow disks. */
import { type Profile, quietWorld } from './profile.ts';

export const MEMBERSHIP: Profile = {
  name: 'membership',
  stormMs: 4000,
  options(general, random) {
    const quiet = quietWorld(general);
    return {
      ...quiet,
      spares: random.between(1, 3),
      clients: 2,
      tuning: {
        ...quiet.tuning,
        snapshots: {
          logTailEntries: random.pick([2, 8, 60]),
          chunkBytes: 256,
          bytesPerSecondMax: 10_000_000,
        },
      },
      surroundings: { ...quiet.surroundings, longTailPermille: random.pick([0, 5]) },
      faults: {
        ...quiet.faults,
        memberChangeEveryMs: 200,
        commandEveryMs: random.pick([20, 100]),
        crashEveryMs: random.pick([0, 1500, 500]),
        partitionEveryMs: random.pick([0, 0, 1500]),
        slowDiskEveryMs: random.pick([0, 700]),
      },
      workload: { ...quiet.workload, keysPerBucket: 3, setPermille: 700, thinkMsMax: 30 },
    };
  },
};
