/** Notices when a replica's members, leader or term have changed, and logs a change of leader. */

import type { Term } from '../log/entry.ts';
import type { NodeId } from '../raft/message.ts';
import type { RaftView, ReplicaOptions } from './replica_options.ts';

export class RaftNews {
  readonly #options: Pick<ReplicaOptions, 'id' | 'logger'>;
  #configurations: RaftView['configurations'];
  #leader: NodeId | null = null;
  #term: Term = 0;

  constructor(options: Pick<ReplicaOptions, 'id' | 'logger'>, { configurations }: RaftView) {
    this.#options = options;
    this.#configurations = configurations;
  }

  /** Unlike the other methods, it does not note what it finds. */
  hasAny({ configurations, leader, term }: RaftView): boolean {
    return configurations !== this.#configurations || leader !== this.#leader || term !== this.#term;
  }

  hasNewMembers({ configurations }: RaftView): boolean {
    const isNew = configurations !== this.#configurations;
    this.#configurations = configurations;
    return isNew;
  }

  /** Whether the leader or the term differs from that of the last call. */
  hasNewLeader({ leader, term }: RaftView): boolean {
    if (leader === this.#leader && term === this.#term) return false;
    const { id: node, logger } = this.#options;
    if (leader === null && this.#leader !== null) {
      logger.log('info', 'leader-lost', { node, leader: this.#leader, term });
    } else if (leader !== null && leader !== this.#leader) {
      logger.log('info', 'leader-known', { node, leader, term });
    }
    this.#leader = leader;
    this.#term = term;
    return true;
  }
}
