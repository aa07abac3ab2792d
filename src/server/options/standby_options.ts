/** What a standby node needs of the loop that follows its primary. */

import type { Outcome } from '../../base/errors.ts';
import type { Retirement } from '../../base/retirement.ts';
import type { StandbyNodes } from '../../base/standby_nodes.ts';
import type { PromotionRequest } from '../../wire/backup/promotion.ts';

export interface StandbyOptions {
  status(): StandbyStatus;
  /** Without it, the standby has only this node. */
  readonly nodes?: StandbyNodes;
  /** Set if the node was a primary, and still sends its clients to the successor. */
  readonly retirement?: Retirement | undefined;
  /** Null unless it follows, and has the id of that digest. See `wire/backup/succession.ts`. */
  stateAs?(digest: string): 'current' | 'following' | null;
  /** Takes a request of `envelopedb promote`. Without it, the standby cannot be promoted. */
  answer?(request: PromotionRequest, done: (outcome: Outcome<unknown>) => void): void;
}

export interface StandbyStatus {
  /** The primary's address, or the history's. It has no password. */
  readonly source: string;
  /** The addresses of the primary's nodes, as far as they are known. */
  readonly primary?: readonly string[];
  /** How far the shown moment is behind the primary. Null while that is unknown. */
  readonly lagMs: number | null;
  /** The age of that moment, also where the primary has retired. Default: `lagMs`. */
  readonly ageMs?: number | null;
  /** Why no moments arrive, or null while they do. */
  readonly trouble: string | null;
  /** What the node does while it takes a base or catches up, otherwise null. */
  readonly progress: string | null;
  /** How much of that is done, from 0 to 1. */
  readonly progressShare?: number | null;
}
