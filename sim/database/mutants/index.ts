/** All planted bugs. They test the simulator: if it misses these, it will miss real ones. */

import type { Mutant } from './mutant.ts';
import { COLLECTION_MUTANTS } from './planted/collections.ts';
import { DISCOVERY_MUTANTS } from './planted/discovery.ts';
import { DRIVER_MUTANTS } from './planted/drivers.ts';
import { EMBEDDED_MUTANTS } from './planted/embedded.ts';
import { FAILOVER_MUTANTS } from './planted/failover.ts';
import { FOLLOWER_MUTANTS } from './planted/followers.ts';
import { HISTORY_MUTANTS } from './planted/history.ts';
import { KV_MUTANTS } from './planted/kv.ts';
import { LARGE_VALUE_MUTANTS } from './planted/large_values.ts';
import { LOG_MUTANTS } from './planted/log.ts';
import { LSM_MUTANTS } from './planted/lsm.ts';
import { RAFT_MUTANTS } from './planted/raft.ts';
import { REPLICA_MUTANTS } from './planted/replica.ts';
import { RESIDENT_MUTANTS } from './planted/residents.ts';
import { ROUND_MUTANTS } from './planted/rounds.ts';
import { SEARCH_MUTANTS } from './planted/search.ts';
import { SERVER_MUTANTS } from './planted/server.ts';
import { SHARD_MUTANTS } from './planted/shards.ts';
import { TARGET_MUTANTS } from './planted/targets.ts';
import { TOOLS_MUTANTS } from './planted/tools.ts';
import { VECTOR_MUTANTS } from './planted/vector.ts';

/** In the order of the scoreboard. */
export const MUTANTS: readonly Mutant[] = [
  ...RAFT_MUTANTS,
  ...REPLICA_MUTANTS,
  ...LOG_MUTANTS,
  ...LSM_MUTANTS,
  ...RESIDENT_MUTANTS,
  ...LARGE_VALUE_MUTANTS,
  ...KV_MUTANTS,
  ...SERVER_MUTANTS,
  ...SHARD_MUTANTS,
  ...ROUND_MUTANTS,
  ...COLLECTION_MUTANTS,
  ...DRIVER_MUTANTS,
  ...FAILOVER_MUTANTS,
  ...DISCOVERY_MUTANTS,
  ...EMBEDDED_MUTANTS,
  ...VECTOR_MUTANTS,
  ...SEARCH_MUTANTS,
  ...TOOLS_MUTANTS,
  ...HISTORY_MUTANTS,
  ...FOLLOWER_MUTANTS,
  ...TARGET_MUTANTS,
];
