/** The worlds of the audited workload. */
import { checkRecords } from '../collections/records.ts';
import { PLAIN_TUNING } from '../options.ts';
import { type Actor, type Profile, quietWorld } from '../profiles/profile.ts';
import { SHARDS, ShardedCluster } from '../shards/profile.ts';
import type { WorldState } from '../state.ts';
import { AuditedWorkload } from './workload.ts';

export const AUDIT: Profile = {
  name: 'audit',
  permille: 0,
  stormMs: 3000,
  options(general, random) {
    const { timing, tuning, surroundings } = quietWorld(general);
    const fast = {
      ...general,
      timing,
      tuning,
      surroundings,
      faults: { ...general.faults, sickDiskEveryMs: 0 },
    };
    const options = SHARDS.options(fast, random);
    const isSplit = random.chance(600);
    return {
      ...options,
      profileClients: 0,
      nodes: isSplit ? Math.min(options.nodes, 4) : random.pick([1, 3, 3, 3]),
      spares: isSplit ? Math.min(options.spares, 1) : 0,
      audit: { clients: 5, isSplit },
    };
  },
  start,
};

export const AUDIT_ALONE: Profile = {
  name: 'audit-alone',
  permille: 0,
  stormMs: 1000,
  options: (general) => ({
    ...quietWorld(general),
    nodes: 1,
    clients: 0,
    maybes: {},
    tuning: PLAIN_TUNING,
    audit: { clients: 4, isSplit: false },
  }),
  start,
};

function start(world: WorldState): Actor {
  const cluster = world.options.audit?.isSplit ? new ShardedCluster(world, 0) : null;
  const workload = new AuditedWorkload(world);
  return {
    get operations() {
      return workload.operations;
    },
    onCalm: () => {
      cluster?.onCalm();
      workload.onCalm();
    },
    finish: () => {
      cluster?.finish();
      if (!world.failed) workload.finish();
    },
    afterBlackout: () => {
      cluster?.afterBlackout();
      if (!world.failed) workload.afterBlackout();
      if (!world.failed) checkRecords(world);
    },
  };
}
