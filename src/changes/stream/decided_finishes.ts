/** At a moment, a transaction across shards may be committed at its home while another shard still lacks its part. */

import type { Replay, ReplayedGroup } from '../../backup/restore/replay.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import { finishOf } from '../../kv/shard/intents.ts';
import { groupOfShard, shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { GroupId } from '../../log/entry.ts';

export interface DecidedFinish extends ReplayedGroup {
  readonly group: GroupId;
  readonly write: RequestOf<'txn-finish'>;
}

/** The entries that would complete those transactions, in an order that depends only on the moment. */
export function decidedFinishes({ groups }: Replay): DecidedFinish[] {
  return [...groups].flatMap(([group, replayed]) => {
    const shard = shardOfGroup(group);
    const intents = [...(replayed.machine.shard?.intents ?? [])].sort(
      ([, a], [, b]) => a.revision - b.revision,
    );
    return intents.flatMap(([txn, { home }]) => {
      const decision = groups.get(groupOfShard(home))?.machine.shard?.decisions.get(txn);
      return shard === null || decision === undefined
        ? []
        : { ...replayed, group, write: finishOf(txn, decision, shard) };
    });
  });
}
