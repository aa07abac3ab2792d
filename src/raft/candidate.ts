/**
 * The candidate role. A campaign starts with a pre-vote, which changes no term, so a node that returns from a partition does
 * not disrupt the group. The real vote follows only if the pre-vote succeeds.
 */
import { sometimes } from '../base/rare.ts';
import type { Core } from './core.ts';
import type { NodeId } from './message.ts';
import { isQuorum } from './quorum.ts';

export type Ballot = 'won' | 'lost' | 'open';

/** Why a node campaigns: its election timeout expired, or the leader is transferring leadership to it. */
export type Occasion = 'silence' | 'transfer';

export class Candidate {
  readonly role = 'candidate';
  readonly phase: 'pre-vote' | 'vote';
  electionDeadlineMs: number;
  /**
   * Remaining quick retries of the pre-vote, after the connection to the leader was lost. A voter that heard from the leader
   * more recently than this node refuses at first, but agrees a moment later. Without retries the group would wait another
   * election timeout.
   */
  readonly retriesLeft: number;
  readonly #core: Core;
  readonly #ballots = new Map<NodeId, boolean>();

  /** In phase `vote` the core has already entered the new term. */
  constructor(core: Core, phase: 'pre-vote' | 'vote', occasion: Occasion, retriesLeft: number) {
    this.#core = core;
    this.phase = phase;
    this.retriesLeft = retriesLeft;
    if (retriesLeft > 0) sometimes('a candidate that lost its leader may ask again soon');
    this.electionDeadlineMs =
      retriesLeft > 0 ? core.nowMs + core.drawStepsMs(1) : core.drawElectionDeadline();
    // In a real election, this node's own vote counts only once it is durable: see `onOwnVoteDurable`.
    if (phase === 'vote') core.voteFor(core.id);
    else this.#ballots.set(core.id, true);
    const { lastIndex, lastTerm } = core.log;
    if (phase === 'pre-vote') core.askVoters({ type: 'pre-vote', term: core.term + 1, lastIndex, lastTerm });
    else
      core.askVoters({
        type: 'vote',
        term: core.term,
        lastIndex,
        lastTerm,
        transfer: occasion === 'transfer',
      });
  }

  /**
   * Counts this node's own vote. If it counted before it was durable, a single-node group could lead in a term, forget that
   * term in a crash, and lead in it again.
   */
  onOwnVoteDurable(): Ballot {
    return this.onBallot(this.#core.id, true);
  }

  /** Counts a voter once, however often its answer arrives. */
  onBallot(from: NodeId, granted: boolean): Ballot {
    if (!this.#ballots.has(from)) this.#ballots.set(from, granted);
    return this.ballot();
  }

  /** Counts only the ballots of voters. This node itself may no longer be a voter. */
  ballot(): Ballot {
    const { configuration } = this.#core;
    if (isQuorum(configuration, (voter) => this.#ballots.get(voter) === true)) return 'won';
    const canBeWon = isQuorum(configuration, (voter) => this.#ballots.get(voter) !== false);
    return canBeWon ? 'open' : 'lost';
  }
}
