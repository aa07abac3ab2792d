/** What the comparison needs of the followers. */

import type { Topology } from '../from_redis/masters.ts';

export interface Following {
  readonly topology: () => Topology;
  /** Whether any hash may have a held expiry. */
  readonly hasFieldExpiry: () => boolean;
  /** Waits until the copy has all writes that Redis has now. */
  readonly catchUp: () => Promise<void>;
  /** Runs the work while no follower writes. */
  readonly betweenBatches: (work: () => Promise<void>) => Promise<void>;
}
