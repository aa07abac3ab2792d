/** What a standby shows: a follower's copy of the primary's groups, at one moment. */

import type { StateMachine } from '../../kv/state_machine.ts';
import type { GroupId } from '../../log/entry.ts';
import type { Store } from '../../lsm/store.ts';

export interface CopiedGroup {
  readonly store: Store;
  readonly machine: StateMachine;
}

export interface Copy {
  /** The vector indexes are saved under it, as under a node's. Those of an earlier copy or process are used if they still fit. */
  readonly directory: string;
  readonly groups: ReadonlyMap<GroupId, CopiedGroup>;
}

export interface Moment {
  /** The primary's wall time. */
  readonly timeMs: number;
}
