/** The follower role: appends the leader's entries, and acknowledges them once they are durable. */

import { assert } from '../base/assert.ts';
import { EnvelopeError } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import type { Entry, Index, Term } from '../log/entry.ts';
import type { Core } from './core.ts';
import { ForwardedReads } from './forwarded_reads.ts';
import type { AppendMessage, Message, NodeId, ReadBasis } from './message.ts';

/**
 * Followers that lose the connection to the leader notice it together, and would split the vote. So they campaign one step
 * apart, in order of id, and all within half an election timeout.
 */
const LOST_STEPS_MAX = 4;
/** How often a follower that lost its connection to the leader retries the pre-vote without a full election timeout. */
const LOST_RETRIES_MAX = 5;

export class Follower {
  readonly role = 'follower';
  readonly #core: Core;
  /** The leader of this term, if known. */
  leader: NodeId | null;
  electionDeadlineMs: number;
  /** Remaining quick retries of the pre-vote: see `Candidate.retriesLeft`. */
  retriesLeft = 0;
  readonly #reads: ForwardedReads;
  /** Our log matches the leader's up to here. Nothing beyond it may be acknowledged or committed. */
  #matchIndex: Index = 0;
  #acknowledgedIndex: Index = 0;
  /** See `Raft.learnCommit`. */
  #learnedCommitIndex: Index = 0;

  constructor(core: Core, leader: NodeId | null) {
    this.#core = core;
    this.leader = leader;
    if (leader !== null) core.heardLeaderAtMs = core.nowMs;
    this.#reads = new ForwardedReads(core.random);
    this.electionDeadlineMs = core.drawElectionDeadline();
  }

  onAppend(from: NodeId, message: AppendMessage): void {
    this.#hearLeader(from);
    const core = this.#core;
    const { log } = core;
    const { prevIndex, prevTerm } = message;
    // Compacted entries are committed, so they match the leader's.
    const isCompacted = prevIndex < log.firstIndex - 1;
    if (!isCompacted && (prevIndex > log.lastIndex || log.termAt(prevIndex) !== prevTerm)) {
      assert(prevIndex > core.commitIndex, 'committed entries match the leader', {
        prevIndex,
        commit: core.commitIndex,
      });
      sometimes('an append does not fit the log');
      this.#reject(from, prevIndex, prevTerm);
      return;
    }
    let expected = prevIndex + 1;
    for (const entry of message.entries) {
      assert(entry.index === expected, 'entries of an append have no gaps', { index: entry.index, expected });
      this.#take(entry);
      expected++;
    }
    // The whole append lies in the compacted prefix, all of which matches.
    if (expected < log.firstIndex) expected = log.firstIndex;
    this.#matchIndex = Math.max(this.#matchIndex, expected - 1);
    // After the last entry of this message, our log may still differ from the leader's.
    core.advanceCommit(Math.min(message.commitIndex, expected - 1));
    if (this.#learnedCommitIndex > core.commitIndex) this.learnCommit(this.#learnedCommitIndex);
    // Reply even if nothing is new: the append may be a probe, or a retry after a lost reply. Also reply while entries are
    // damaged, so that the leader continues and resends what it can.
    if (log.durableIndex >= expected - 1 || log.damage.damagedCount > 0) this.#acknowledge(from);
  }

  onHeartbeat(from: NodeId, message: Message & { type: 'heartbeat' }): void {
    this.#hearLeader(from);
    const core = this.#core;
    // The leader caps the commit index at our acknowledged index, so our log matches up to it.
    if (message.commitIndex > core.log.lastIndex)
      throw lostLogError(from, message.commitIndex, core.log.lastIndex);
    core.advanceCommit(message.commitIndex);
    const { round, sentAtMs } = message;
    core.send(from, { type: 'heartbeat-reply', term: core.term, round, sentAtMs });
    this.#reads.repeat(core.nowMs, core.timing.heartbeatMs);
  }

  learnCommit(index: Index): void {
    this.#learnedCommitIndex = index;
    this.#core.advanceCommit(Math.min(index, this.#matchIndex));
  }

  onSnapshotOffer(from: NodeId, message: Message & { type: 'snapshot-offer' }): void {
    this.#hearLeader(from);
    const { index, snapshotTerm } = message;
    // If our log has the snapshot's last entry, it matches the leader's up to that entry, which is committed (Raft, section
    // 7). Skipping the snapshot matters: a leader with damaged tables cannot send one, and may need our state to repair its
    // own.
    if (this.#holds(index, snapshotTerm)) {
      sometimes('an offered snapshot is in the log already');
      this.#core.advanceCommit(index);
    }
    const { commitIndex, output } = this.#core;
    if (index > commitIndex) output.snapshot = { from, index, term: snapshotTerm };
    else this.onRestored();
  }

  /** Whether the log has this uncommitted entry, with no damage at or before it. */
  #holds(index: Index, term: Term): boolean {
    const { log, commitIndex } = this.#core;
    if (index <= commitIndex || index > log.lastIndex || log.termAt(index) !== term) return false;
    return log.damage.firstDamaged > index;
  }

  /** Acknowledges the commit index: committed entries match the leader's log, wherever they came from. */
  onRestored(): void {
    this.#matchIndex = Math.max(this.#matchIndex, this.#core.commitIndex);
    if (this.leader !== null) this.#acknowledge(this.leader);
  }

  /** Forwards the read to the leader, if one is known. The answer is a `ReadState` in the output. */
  readIndex(id: number, basis: ReadBasis): void {
    if (this.leader === null) this.#core.output.reads.push({ id, index: null });
    else this.#reads.add(id, basis);
  }

  onReadIndexReply(from: NodeId, message: Message & { type: 'read-index-reply' }): void {
    if (from !== this.leader) return;
    sometimes('a follower may answer a read');
    this.#reads.onReply(message.id, message.index, this.#core.output.reads);
  }

  /** Messages to the peer may have been lost. */
  onPeerReset(peer: NodeId): void {
    if (peer === this.leader) this.#reads.repeat(this.#core.nowMs, 0);
  }

  /**
   * The leader may have crashed. Voters refuse candidates for one election timeout after they last heard from it, so
   * campaign as soon as that ends, without the usual random wait. If the leader is alive, its next message resets the
   * deadline.
   */
  onLeaderLost(): void {
    const { heardLeaderAtMs, timing, configuration, id } = this.#core;
    const before = configuration.voters.filter((voter) => voter < id && voter !== this.leader).length;
    const stepsMs = this.#core.drawStepsMs(Math.min(before, LOST_STEPS_MAX));
    sometimes('a follower loses the connection to its leader');
    this.retriesLeft = LOST_RETRIES_MAX;
    this.electionDeadlineMs = heardLeaderAtMs + timing.electionTimeoutMs + stepsMs;
  }

  /** See `Raft.resume`. */
  resume(heardAtMs: (peer: NodeId) => number): void {
    const core = this.#core;
    if (this.leader === null) return;
    core.heardLeaderAtMs = Math.max(core.heardLeaderAtMs, heardAtMs(this.leader));
    this.electionDeadlineMs = core.drawElectionDeadline() - (core.nowMs - core.heardLeaderAtMs);
  }

  /** Sends one read-index request for all reads of this turn. */
  flush(): void {
    if (this.leader === null) return;
    const request = this.#reads.next(this.#core.nowMs);
    if (request !== null)
      this.#core.send(this.leader, { type: 'read-index', term: this.#core.term, ...request });
  }

  abandon(): void {
    this.#reads.abandon(this.#core.output.reads);
  }

  onDurable(durableIndex: Index): void {
    if (this.leader === null) return;
    if (Math.min(durableIndex, this.#matchIndex) > this.#acknowledgedIndex) this.#acknowledge(this.leader);
  }

  #hearLeader(from: NodeId): void {
    assert(this.leader === null || this.leader === from, 'a term has one leader', {
      term: this.#core.term,
      leader: this.leader,
      other: from,
    });
    this.leader = from;
    this.#core.heardLeaderAtMs = this.#core.nowMs;
    this.retriesLeft = 0;
    this.electionDeadlineMs = this.#core.drawElectionDeadline();
  }

  #take(entry: Entry): void {
    const { log, commitIndex } = this.#core;
    // Truncate only at a real conflict: a delayed old append must not drop later entries.
    if (entry.index < log.firstIndex) return;
    if (entry.index <= log.lastIndex && log.termAt(entry.index) === entry.term) {
      sometimes('an append repeats what the log holds');
      if (log.damage.isDamaged(entry.index)) {
        sometimes('a damaged entry comes with an append');
        log.damage.repair(entry);
      }
      return;
    }
    assert(entry.index > commitIndex, 'a committed entry is never replaced', {
      index: entry.index,
      commitIndex,
    });
    if (entry.index <= log.lastIndex) sometimes('a conflicting suffix is replaced');
    assert(entry.term <= this.#core.term, 'no entry is newer than its leader', { term: entry.term });
    this.#core.append(entry);
  }

  #acknowledge(leader: NodeId): void {
    const matchIndex = Math.min(this.#core.log.durableIndex, this.#matchIndex);
    this.#acknowledgedIndex = Math.max(this.#acknowledgedIndex, matchIndex);
    this.#core.send(leader, { type: 'append-accepted', term: this.#core.term, matchIndex });
  }

  #reject(leader: NodeId, rejectedIndex: Index, leaderTerm: Term): void {
    const { log } = this.#core;
    let hintIndex = Math.min(rejectedIndex - 1, log.lastIndex);
    while (hintIndex >= log.firstIndex && log.termAt(hintIndex) > leaderTerm) hintIndex--;
    this.#core.send(leader, {
      type: 'append-rejected',
      term: this.#core.term,
      rejectedIndex,
      hintIndex,
      hintTerm: log.termAt(hintIndex),
    });
  }
}

/** This node lacks entries that it acknowledged, so its disk was wiped or replaced, or has lost data. */
function lostLogError(leader: NodeId, acknowledged: Index, last: Index): EnvelopeError {
  return new EnvelopeError(
    'REFUSED',
    `node ${leader} leads and has heard from this node that it holds entries up to ${acknowledged}, but its log ends at ` +
      `${last}: its disk has lost them, or is not the one that it had. Remove this node from the group, and add it anew`,
  );
}
