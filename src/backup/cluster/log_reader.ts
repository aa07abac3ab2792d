/** Fetches a group's committed entries up to a cut, from any replica that has them. */

import { EnvelopeError } from '../../base/errors.ts';
import type { Steps } from '../../io/steps.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { GroupId, Index } from '../../log/entry.ts';
import type { LogPiece } from '../../wire/backup/history_transfer.ts';
import { again, type CutTaker } from './cut_taker.ts';
import type { NodeLinks } from './node_links.ts';
import { isLoginRefusal, type RemoteTables } from './remote_tables.ts';

/** Once a leader has deleted the wanted entries, the other replicas get this many attempts to send them. */
const ATTEMPTS_WITHOUT_LEADER = 12;

export interface LogRange {
  readonly history: string;
  readonly group: GroupId;
  /** 0 for a new shard, which is read from its first entry. */
  readonly from: Index;
  readonly to: Index;
}

/**
 * @param attempt Counts the calls for this range, from 1.
 * @returns the range's first entries, or why no replica will ever have them.
 * @throws EnvelopeError `CONNECTION` if a later call may succeed; `REPLY`
 */
export function* readLog(
  { cuts, links }: { readonly cuts: CutTaker; readonly links: Pick<NodeLinks, 'to'> },
  { history, group, from, to }: LogRange,
  attempt: number,
): Steps<LogPiece | string> {
  const isLeft = cuts.history !== history;
  if (isLeft && (cuts.leftHistory !== history || attempt > ATTEMPTS_WITHOUT_LEADER))
    return 'the cluster was replaced';
  // The leader knows first that the entries are committed.
  const replicas = cuts.replicasOf(group, history).sort((a, b) => Number(b.leads) - Number(a.leads));
  let failure: unknown = replicas.length === 0 ? again(`no replica of ${titleOf(group)} answers`) : null;
  let isGoneAtLeader = false;
  for (const { address, leads } of replicas) {
    try {
      const piece = yield* ask(links.to(address), cuts.linkTo(address), ['LOG', history, group, from, to]);
      if (piece.group !== group || (piece.status === 'entries' && from > 0 && piece.firstIndex !== from))
        throw again('a request was damaged on its way');
      if (piece.status === 'entries') return piece;
      if (piece.status === 'behind') failure = again(`the replicas of ${titleOf(group)} are catching up`);
      else isGoneAtLeader ||= leads;
    } catch (error) {
      if (!(error instanceof EnvelopeError)) throw error;
      failure = error;
    }
  }
  if (failure !== null && !(isGoneAtLeader && attempt >= ATTEMPTS_WITHOUT_LEADER)) throw failure;
  return `the nodes have deleted the log of ${titleOf(group)} that comes next`;
}

/** After a change of the user, only the connection that takes the cuts may still fetch that change. */
function* ask(
  link: RemoteTables,
  ofCuts: RemoteTables | undefined,
  words: (string | number)[],
): Steps<LogPiece> {
  try {
    return yield* link.ask<LogPiece>(...words);
  } catch (error) {
    if (ofCuts === undefined || !isLoginRefusal(error)) throw error;
    return yield* ofCuts.ask<LogPiece>(...words);
  }
}

export function titleOf(group: GroupId): string {
  const shard = shardOfGroup(group);
  return shard === null ? 'the first group' : `shard ${shard}`;
}
