/** The parts of one Raft group on this node. */
import type { StateMachine } from '../../../kv/state_machine.ts';
import type { GroupId } from '../../../log/entry.ts';
import type { GroupLog } from '../../../log/group_log.ts';
import type { Store } from '../../../lsm/store.ts';
import type { HardStateFile } from '../../../replica/hard_state_file.ts';
import type { Replica } from '../../../replica/replica.ts';
import type { Router } from '../routing/router.ts';

/** The group's opened files. */
export interface GroupParts {
  readonly group: GroupId;
  readonly hardState: HardStateFile;
  readonly store: Store;
}

export interface HostedGroup extends GroupParts {
  readonly log: GroupLog;
  readonly stateMachine: StateMachine;
  readonly replica: Replica;
  readonly router: Router;
}
