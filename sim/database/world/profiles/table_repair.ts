/**
 * The tables of one node are damaged again and again, while clients use any node and leadership moves. The world checks
 * that no node stops, no reply is wrong, every table is repaired, and all replicas end equal.
 */
import { DEFAULT_FLOW } from '../../../../src/raft/flow.ts';
import { type Profile, quietWorld } from './profile.ts';

export const TABLE_REPAIR: Profile = {
  name: 'table-repair',
  stormMs: 1500,
  options(general, random) {
    const quiet = quietWorld(general);
    return {
      ...quiet,
      clients: 6,
      tuning: {
        ...quiet.tuning,
        flow: DEFAULT_FLOW,
        memtableBytes: 1 << random.between(8, 11),
        blockBytes: 1 << random.between(6, 9),
        compaction: random.pick(['levelled', 'size-tiered']),
        scrubBytesPerSecond: random.pick([0, 20_000, 1_000_000]),
        // Compare digests often: damage invalidates the current comparison, and this way most remain valid.
        digestWindowEntries: 4,
        snapshots: {
          logTailEntries: random.pick([null, 4, 50]),
          chunkBytes: random.pick([1, 100, 4000]),
          // The lower rates make a repair slow enough that entries are applied while its chunks still arrive.
          bytesPerSecondMax: random.pick([10_000, 50_000, 10_000_000]),
        },
      },
      surroundings: { ...quiet.surroundings, networkDelayMsMax: random.pick([1, 3, 10]) },
      faults: {
        ...quiet.faults,
        tableRotEveryMs: random.pick([50, 200]),
        commandEveryMs: 150,
        crashEveryMs: random.pick([0, 0, 2000, 500]),
        slowDiskEveryMs: random.pick([0, 0, 1000]),
        diskErrorEveryMs: random.pick([0, 0, 500]),
      },
      workload: {
        ...quiet.workload,
        keysPerBucket: random.pick([6, 20, 60]),
        setPermille: 250,
        deletePermille: 100,
        appendPermille: 300,
        valueBytesMax: 60,
        pipelineMax: 4,
        pipelinePermille: 500,
        thinkMsMax: 10,
        reconnectMsMax: 5,
      },
    };
  },
};
