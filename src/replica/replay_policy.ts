/**
 * A node that has restarted applies its log again from its last flush, which can take seconds. Raft may elect it meanwhile, and it
 * would answer nobody until it has finished. So it transfers leadership, once. Safety does not depend on this.
 */
import { rarely } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Raft } from '../raft/raft.ts';

/** A new process applies this many entries in about the time of a transfer. */
export const BACKLOG_MAX = size('replay-backlog-entries', 1000, 3);

export class ReplayPolicy {
  readonly #raft: Raft;
  /** A node that has followed nobody since its start keeps leading: the whole group has restarted, and its peers replay too. */
  #state: 'alone' | 'following' | 'done' = 'alone';

  constructor(raft: Raft) {
    this.#raft = raft;
  }

  /** Call at the start of a turn. @param backlog The entries that are known to be committed and are not applied. */
  review(backlog: number): void {
    if (this.#state === 'done') return;
    const raft = this.#raft;
    if (backlog <= BACKLOG_MAX.value) {
      if (this.#state === 'following') this.#state = 'done';
    } else if (raft.role !== 'leader') {
      if (raft.leader !== null) this.#state = 'following';
    } else if (this.#state === 'following' && hasAnswers(raft) && raft.transferLeadership(null) !== null) {
      rarely('a leader that still replays its log hands over');
      this.#state = 'done';
    }
  }
}

/** Before its first answers, a new leader cannot tell a dead follower from a live one. */
function hasAnswers({ followers }: Raft): boolean {
  return [...followers.values()].some(({ matchIndex }) => matchIndex > 0);
}
