/** What a standby shows: a follower's copy of the primary's groups, at one moment. */

import type { StateMachine } from '../../../kv/state_machine.ts';
import type { GroupId } from '../../../log/entry.ts';
import type { Store } from '../../../lsm/store.ts';

export interface CopiedGroup {
  readonly store: Store;
  readonly machine: StateMachine;
}

export interface Copy {
  /** Has the groups' directories. Their vector indexes are saved there. */
  readonly directory: string;
  readonly groups: ReadonlyMap<GroupId, CopiedGroup>;
}

export interface Moment {
  /** The primary's wall time. */
  readonly timeMs: number;
}
