/** The errors with which a replica refuses a request without executing it. */
import { unreachable } from '../base/assert.ts';
import { errorResult, failure, type Result } from '../kv/requests/result.ts';
import type { Refusal } from '../raft/leader.ts';
import type { ReplicaOptions } from './replica_options.ts';

export const NOT_LEADER = errorResult('unavailable', 'this node does not lead');
export const CALLER_GONE = errorResult('unavailable', 'the client has gone');
export const LEADER_REFETCHING = failure('leader-refetching');
export const LEADER_REBUILDS = failure('leader-rebuilding');
export const HANDING_OVER = errorResult('unavailable', 'leadership is being handed over');
export const LEADER_OUT_OF_SPACE = failure('leader-out-of-space');
/** Not `unavailable`, since waiting for another leader would not help. Clients know the message by its first words. */
export const DISK_FULL = errorResult(
  'overloaded',
  'the disk of the leader has no space for this write, or those of its followers have none: delete data, or make space',
);
export const LEADER_DISK_HUNG = errorResult(
  'unavailable',
  'the disk of the leader hangs, and no other node can take over: see INFO',
);
export const BEING_REBUILT = failure('node-rebuilding');
export const DIVERGED = failure('node-diverged');

export function refusalResult(
  why: Refusal,
  { proposalBytesMax, flow }: Pick<ReplicaOptions, 'proposalBytesMax' | 'flow'>,
): Result {
  switch (why) {
    case 'not-leader':
      return NOT_LEADER;
    case 'handing-over':
      return HANDING_OVER;
    case 'refetching':
      return LEADER_REFETCHING;
    case 'overloaded': {
      const bytesMax = Math.min(proposalBytesMax, flow.uncommittedBytesMax);
      return errorResult('overloaded', `overloaded: more than ${bytesMax} bytes of writes wait`);
    }
    default:
      return unreachable(why);
  }
}
