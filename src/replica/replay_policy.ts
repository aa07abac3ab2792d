/**
 * A node that has restarted applies its log again from its last flush, which can take seconds. Raft may elect it meanwhile, and it
 * would answer nobody until it has finished. So it transfers leadership, once. Safety does not depend on this.
 */
import { rarely } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Index } from '../log/entry.ts';
import type { Raft } from '../raft/raft.ts';

/** A new process applies this many entries in about the time of a transfer. */
export const BACKLOG_MAX = size('replay-backlog-entries', 1000, 3);

export class ReplayPolicy {
  isDone = false;
  readonly #raft: Raft;
  readonly #lastIndexAtStart: Index;
  /** A node that has followed nobody since its start keeps leading: the whole group has restarted, and its peers replay too. */
  #hasFollowed = false;

  constructor(raft: Raft, lastIndexAtStart: Index) {
    this.#raft = raft;
    this.#lastIndexAtStart = lastIndexAtStart;
  }

  /** Call at the start of each turn, until it is done. @param lag The entries that are known to be committed and are not applied. */
  review({ appliedIndex, lag }: { readonly appliedIndex: Index; readonly lag: number }): void {
    const raft = this.#raft;
    if (lag <= BACKLOG_MAX.value) this.isDone = appliedIndex > this.#lastIndexAtStart;
    else if (raft.role !== 'leader') this.#hasFollowed ||= raft.leader !== null;
    else if (this.#hasFollowed && hasAnswers(raft) && raft.transferLeadership(null) !== null) {
      rarely('a leader that still replays its log hands over');
      this.isDone = true;
    }
  }
}

/** Before its first answers, a new leader cannot tell a dead follower from a live one. */
function hasAnswers({ followers }: Raft): boolean {
  return [...followers.values()].some(({ matchIndex }) => matchIndex > 0);
}
