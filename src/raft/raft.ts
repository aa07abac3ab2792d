/**
 * One node of one Raft group (Ongaro, "Consensus: Bridging Theory and Practice", 2014).
 *
 * It does no I/O: time and messages are arguments, and `takeOutput` returns what to persist and send. Each role is a class
 * (`follower.ts`, `candidate.ts`, `leader.ts`) over the shared `Core`. This class switches between roles, checks terms and
 * grants votes.
 *
 * Liveness needs three mechanisms together: pre-vote (a node checks that it can win before it raises the term), CheckQuorum
 * (a leader steps down without replies from a majority) and leader stickiness (a node with a live leader grants no votes).
 *
 * In each turn, call any number of `step`, `tick`, `propose`, `readIndex`, `onDurable` and `onHardStateDurable`, then
 * `takeOutput` once.
 */

import { assert, unreachable } from '../base/assert.ts';
import { rarely, sometimes } from '../base/rare.ts';
import type { Index, Term } from '../log/entry.ts';
import { Candidate, type Occasion } from './candidate.ts';
import type { Configuration } from './configuration.ts';
import { Core, type CoreOptions, type DiskAdvice } from './core.ts';
import { Follower } from './follower.ts';
import { type ChangeAnswer, Leader, type Priority, type Refusal } from './leader.ts';
import type { MembershipChange } from './membership_change.ts';
import type { Message, NodeId, ReadBasis } from './message.ts';
import type { HardState, Output } from './output.ts';
import { Refetch, type RefetchStatus } from './refetch.ts';

export interface RaftOptions extends CoreOptions {
  /** The last durable term and vote; term 0 and no vote on a new node. */
  readonly hardState: HardState;
  /** Last index that the state machine has applied, which is certainly committed. */
  readonly appliedIndex: Index;
  readonly nowMs: number;
}

export class Raft {
  readonly #core: Core;
  readonly #refetch: Refetch;
  #role: Follower | Candidate | Leader;
  /** The log's first damaged index at the last check. */
  #firstDamaged: Index;

  constructor(options: RaftOptions) {
    const { hardState, log } = options;
    // After a crash the log's term may exceed the saved term. This node cannot have sent a vote in the log's term, so it
    // starts without one.
    const isLogAhead = log.lastTerm > hardState.term;
    const term = isLogAhead ? log.lastTerm : hardState.term;
    this.#core = new Core(options, term, isLogAhead ? null : hardState.vote, options.appliedIndex);
    this.#core.nowMs = options.nowMs;
    this.#refetch = new Refetch(this.#core);
    // This node lost entries that it may have acknowledged in terms up to `fenceTerm`. A leader of such a term still counts
    // those copies, so force it to step down.
    const { fenceTerm, isFenced } = log.damage;
    if (isFenced && term <= fenceTerm) this.#core.enterTerm(fenceTerm + 1);
    // Just before a restart, this node may have promised a leader not to vote.
    if (this.#core.leaseMs !== null) this.#core.heardLeaderAtMs = options.nowMs;
    this.#firstDamaged = log.damage.firstDamaged;
    const follower = new Follower(this.#core, null);
    // The only member of a group need not wait for an election timeout.
    if (this.#isAlone) follower.electionDeadlineMs = options.nowMs;
    this.#role = follower;
  }

  get id(): NodeId {
    return this.#core.id;
  }

  get term(): Term {
    return this.#core.term;
  }

  get vote(): NodeId | null {
    return this.#core.vote;
  }

  get role(): 'follower' | 'candidate' | 'leader' {
    return this.#role.role;
  }

  get commitIndex(): Index {
    return this.#core.commitIndex;
  }

  /** The active configuration: the latest in the log, committed or not. */
  get configuration(): Configuration {
    return this.#core.configuration;
  }

  /** The last committed configuration and all later ones. Any of their members may send messages. */
  get configurations(): readonly Configuration[] {
    return this.#core.configurations;
  }

  /** The leader of this term as far as this node knows. */
  get leader(): NodeId | null {
    switch (this.#role.role) {
      case 'follower':
        return this.#role.leader;
      case 'candidate':
        return null;
      case 'leader':
        return this.#core.id;
      default:
        return unreachable(this.#role);
    }
  }

  /** Whether this node is the leader and holds a lease at `nowMs`, which must not precede its last step. */
  holdsLeaseAt(nowMs: number): boolean {
    return this.#role.role === 'leader' && this.#role.holdsLeaseAt(nowMs);
  }

  /** The monotonic time at which `tick` is next due. Calling it earlier does nothing. */
  get deadlineMs(): number {
    const roleMs = this.#role.role === 'leader' ? this.#role.deadlineMs : this.#role.electionDeadlineMs;
    return Math.min(roleMs, this.#refetch.deadlineMs);
  }

  /** The state of refetching damaged entries, or null if no entry is damaged. */
  get refetchStatus(): RefetchStatus | null {
    return this.#refetch.status;
  }

  tick(nowMs: number): void {
    this.#setTime(nowMs);
    if (nowMs >= this.#refetch.deadlineMs) this.#refetch.ask(this.leader);
    const role = this.#role;
    if (role.role === 'leader') {
      if (!role.tick()) {
        sometimes('a leader without a majority steps down');
        this.#becomeFollower(null);
      }
    } else if (nowMs >= role.electionDeadlineMs) {
      if (this.#core.mayCampaign) this.#campaign('pre-vote', 'silence');
      else this.#becomeFollower(null);
    }
  }

  /**
   * Call before anything else if `tick` was left out on purpose, because the group was idle. A sign of life from a peer's
   * node then counts as a heartbeat, or as the reply to one. That only delays elections, and extends no lease.
   */
  resume(nowMs: number, heardAtMs: (peer: NodeId) => number): void {
    this.#setTime(nowMs);
    if (this.#role.role !== 'candidate') this.#role.resume(heardAtMs);
  }

  /** Campaigns at once. No lease may exist: the group has just been split off or promoted. */
  campaign(nowMs: number): void {
    this.#setTime(nowMs);
    if (this.#core.mayCampaign) this.#campaign('vote', 'transfer');
  }

  /** If the election timeout has run out, starts it again. Call before `tick`. */
  postponeElection(nowMs: number): void {
    this.#setTime(nowMs);
    const role = this.#role;
    if (role.role === 'leader' || nowMs < role.electionDeadlineMs) return;
    sometimes('an election waits for a disk');
    role.electionDeadlineMs = this.#core.drawElectionDeadline();
  }

  get diskAdvice(): DiskAdvice {
    return this.#core.diskAdvice;
  }

  setDiskAdvice(advice: DiskAdvice): void {
    this.#core.diskAdvice = advice;
  }

  /**
   * Appends a command to the leader's log.
   * @returns its index, or the reason for refusing it. Another leader may overwrite that index, so check the term on commit.
   */
  propose(payload: Uint8Array, priority?: Priority): Index | Refusal {
    return this.#role.role === 'leader' ? this.#role.propose(payload, priority) : 'not-leader';
  }

  /** A leader commits nothing after this index, until it is called with null or its term ends. Committing later is always safe. */
  limitCommit(index: Index | null): void {
    if (this.#role.role !== 'leader') return;
    this.#role.limitCommit(index);
    this.#stepDownIfRemoved();
  }

  /** Begins a membership change. Only a leader accepts it. */
  changeMembership(change: MembershipChange, nowMs: number): ChangeAnswer {
    this.#setTime(nowMs);
    if (this.#role.role !== 'leader') return { type: 'refused', why: 'not-leader' };
    return this.#role.changeMembership(change);
  }

  /** The match index of each follower. Empty unless this node is the leader. */
  get followers(): ReadonlyMap<NodeId, { readonly matchIndex: Index }> {
    return this.#role.role === 'leader' ? this.#role.followers : new Map();
  }

  /** The last `takeOutput` has held new entries back, so the log need not sync them yet. */
  get isGathering(): boolean {
    return this.#role.role === 'leader' && this.#role.isGathering;
  }

  /** This node is transferring its leadership, and refuses proposals. */
  get isTransferring(): boolean {
    return this.#role.role === 'leader' && this.#role.isTransferring;
  }

  /**
   * Transfers leadership to `to` or, if null, to the most up-to-date follower. Proposals are refused until another node
   * leads or the transfer times out, after one election timeout (longer with slow disks).
   * @returns the successor. Null if this node is not the leader, another transfer is in progress, or no follower qualifies.
   */
  transferLeadership(to: NodeId | null): NodeId | null {
    return this.#role.role === 'leader' ? this.#role.transfer(to) : null;
  }

  /**
   * Requests a read index. The answer is a `ReadState` with this `id`, which the caller must never reuse.
   * @param nowMs The time at which the lease is checked. It must not precede the arrival of the read.
   */
  readIndex(id: number, basis: ReadBasis, nowMs: number): void {
    this.#setTime(nowMs);
    const role = this.#role;
    if (role.role === 'leader') role.readIndex(this.#core.id, id, basis);
    else if (role.role === 'follower') role.readIndex(id, basis);
    else this.#core.output.reads.push({ id, index: null });
  }

  /**
   * Called when a snapshot that ends at (`index`, `term`) is installed and durable.
   * @param configuration The configuration at `index`; null for the initial one.
   * @returns false if `index` was already committed here.
   */
  restore(index: Index, term: Term, nowMs: number, configuration: Configuration | null = null): boolean {
    this.#setTime(nowMs);
    if (index <= this.#core.commitIndex) {
      // The leader thinks that we need the snapshot, so tell it our position.
      if (this.#role.role === 'follower') this.#role.onRestored();
      return false;
    }
    sometimes('a snapshot is installed');
    const { role } = this.#role;
    const { log } = this.#core;
    const holdsEntry = index <= log.lastIndex && log.termAt(index) === term;
    assert(role !== 'leader' || holdsEntry, 'a leader has every committed entry', { index });
    this.#core.restore(index, term, configuration);
    if (this.#role.role === 'follower') this.#role.onRestored();
    return true;
  }

  /**
   * Supplies the configuration at a committed index. It is needed by a node that started with `UNKNOWN_CONFIGURATION`, or whose
   * log may hold a configuration in a damaged entry. Any other node ignores it.
   */
  learn(configuration: Configuration, index: Index): void {
    this.#core.learn(configuration, index);
  }

  /** A node in that term has had this commit index. A follower then need not wait for its leader's next message. */
  learnCommit(term: Term, index: Index): void {
    if (this.#role.role === 'follower' && term === this.#core.term) this.#role.learnCommit(index);
  }

  /** The log has become durable up to `durableIndex`. */
  onDurable(durableIndex: Index, nowMs: number): void {
    this.#setTime(nowMs);
    const { firstDamaged } = this.#core.log.damage;
    if (firstDamaged !== this.#firstDamaged) this.#refetch.onDamageRepaired();
    this.#firstDamaged = firstDamaged;
    // Damage may have been found and repaired since the last call, which leaves `firstDamaged` as it was.
    this.#core.onDamageRepaired();
    if (this.#role.role === 'follower') this.#role.onDurable(durableIndex);
    else if (this.#role.role === 'leader') this.#role.onDurable();
    this.#stepDownIfRemoved();
  }

  /** The hard state of `term` has become durable. */
  onHardStateDurable(term: Term, nowMs: number): void {
    this.#setTime(nowMs);
    const role = this.#role;
    if (role.role !== 'candidate' || role.phase !== 'vote' || term !== this.#core.term) return;
    this.#settle(role, role.onOwnVoteDurable());
  }

  /** Unanswered messages to the peer may have been lost. */
  onPeerReset(peer: NodeId): void {
    if (this.#role.role !== 'candidate') this.#role.onPeerReset(peer);
  }

  /**
   * A connection to or from the peer has closed, so the peer may have crashed. Call this for both directions: the peer's
   * last messages can still arrive on one connection after the other has closed. A shard also calls it when the peer's pulses stop.
   */
  onPeerLost(peer: NodeId): void {
    if (this.#role.role === 'follower' && this.#role.leader === peer) this.#role.onLeaderLost();
  }

  takeOutput(unawaitedEntries = 0): Output {
    if (this.#role.role !== 'candidate') this.#role.flush(unawaitedEntries);
    return this.#core.takeOutput();
  }

  step(from: NodeId, message: Message, nowMs: number): void {
    this.#setTime(nowMs);
    const core = this.#core;
    // Accept non-members too: the sender may be in a configuration that this node does not know yet.
    if (from === core.id) return;
    if (message.term > core.term && !this.#entersTermOf(from, message)) return;
    if (message.term < core.term) {
      this.#rejectStale(from, message);
      return;
    }
    switch (message.type) {
      case 'pre-vote':
      case 'vote':
        this.#onVoteRequest(from, message);
        return;
      case 'pre-vote-reply':
        this.#onBallot('pre-vote', from, message.granted);
        return;
      case 'vote-reply':
        this.#onBallot('vote', from, message.granted);
        return;
      case 'append':
        this.#followerOf(from).onAppend(from, message);
        return;
      case 'heartbeat':
        this.#followerOf(from).onHeartbeat(from, message);
        return;
      case 'append-accepted':
        if (this.#role.role === 'leader') this.#role.onAccepted(from, message);
        this.#stepDownIfRemoved();
        return;
      case 'append-rejected':
        if (this.#role.role === 'leader') this.#role.onRejected(from, message);
        return;
      case 'heartbeat-reply':
        if (this.#role.role === 'leader') this.#role.onHeartbeatReply(from, message);
        return;
      case 'read-index':
        if (this.#role.role === 'leader') this.#role.onReadIndex(from, message);
        return;
      case 'read-index-reply':
        if (this.#role.role === 'follower') this.#role.onReadIndexReply(from, message);
        return;
      case 'snapshot-offer':
        this.#followerOf(from).onSnapshotOffer(from, message);
        return;
      case 'refetch-request':
        this.#refetch.onRequest(from, message);
        return;
      case 'refetch-reply': {
        const role = this.#role.role === 'leader' ? 'leads' : 'does-not-lead';
        const index = this.#refetch.onReply(from, message, role);
        if (index !== null) this.#discard(index);
        return;
      }
      case 'timeout-now':
        this.#onTimeoutNow(from);
        return;
      default:
        unreachable(message);
    }
  }

  /** Handles a message of a later term. Returns true if this node entered that term and should process the message. */
  #entersTermOf(from: NodeId, message: Message): boolean {
    const core = this.#core;
    if (message.type === 'pre-vote') {
      // A pre-vote only proposes a term: reply, but stay in ours.
      const granted = !this.#isSticky() && core.isUpToDate(message.lastIndex, message.lastTerm);
      if (!granted) sometimes('a pre-vote is refused');
      const term = granted ? message.term : core.term;
      core.send(from, { type: 'pre-vote-reply', term, granted });
      return false;
    }
    if (message.type === 'pre-vote-reply' && message.granted) {
      // A granted pre-vote carries the term that we would campaign in.
      if (message.term === core.term + 1) this.#onBallot('pre-vote', from, true);
      return false;
    }
    if (message.type === 'vote' && !message.transfer && this.#isSticky()) {
      sometimes('a node with a live leader ignores a vote request');
      return false;
    }
    if (this.#isDeposedByLearner(from, message)) {
      rarely('a leader campaigns in the term of a learner');
      this.#campaign('vote', 'transfer');
      return false;
    }
    core.enterTerm(message.term);
    this.#becomeFollower(isFromLeader(message) ? from : null);
    return true;
  }

  /**
   * A shard that returns to a node starts there as a fenced learner, one term ahead. Nobody leads that term, so the leader
   * transfers leadership to itself. Otherwise this planned change would cost an election timeout.
   */
  #isDeposedByLearner(from: NodeId, { type, term }: Message): boolean {
    const core = this.#core;
    if (this.#role.role !== 'leader' || this.#role.isTransferring || !core.mayCampaign) return false;
    return type === 'heartbeat-reply' && term === core.term + 1 && core.configuration.learners.includes(from);
  }

  /**
   * Tells a sender of an earlier term about our term, so that a stale leader or candidate steps down. The reply must not
   * extend a lease, because the sender may have become leader of our term since.
   */
  #rejectStale(from: NodeId, message: Message): void {
    const { term } = this.#core;
    if (isFromLeader(message) || message.type === 'read-index') {
      this.#core.send(from, { type: 'heartbeat-reply', term, round: 0, sentAtMs: null });
    } else if (message.type === 'pre-vote') {
      this.#core.send(from, { type: 'pre-vote-reply', term, granted: false });
    } else if (message.type === 'vote') {
      this.#core.send(from, { type: 'vote-reply', term, granted: false });
    }
  }

  /** Handles a vote or pre-vote request of the current term. */
  #onVoteRequest(from: NodeId, message: Message & { type: 'pre-vote' | 'vote' }): void {
    const core = this.#core;
    if (message.type === 'pre-vote') {
      core.send(from, { type: 'pre-vote-reply', term: core.term, granted: false });
      return;
    }
    if (!message.transfer && this.#isSticky() && core.vote !== from) {
      sometimes('a node ignores a vote request of its term after hearing a leader');
      return;
    }
    const free = core.vote === from || (core.vote === null && this.leader === null);
    const granted = free && core.isUpToDate(message.lastIndex, message.lastTerm);
    if (!free) sometimes('two candidates meet in one term');
    else if (!granted) sometimes('a vote is refused to a log that is behind');
    if (granted) {
      core.voteFor(from);
      // This cancels our own pre-vote and resets the election timer.
      this.#becomeFollower(null);
    }
    core.send(from, { type: 'vote-reply', term: core.term, granted });
  }

  /**
   * Drops a damaged entry that can never commit, and all later entries. The leader steps down first, because it must not
   * reuse an index within its own term.
   */
  #discard(index: Index): void {
    rarely('a damaged entry is discarded that a majority never had');
    this.#becomeFollower(null);
    this.#core.discard(index);
  }

  #stepDownIfRemoved(): void {
    if (this.#role.role === 'leader' && this.#role.hasLeft) this.#becomeFollower(null);
  }

  /**
   * Whether this node is the only member that the group ever had. Being the last one left is not enough: a removed member
   * might still consider itself the leader.
   */
  get #isAlone(): boolean {
    const { configuration, id } = this.#core;
    return id === 1 && configuration.lastId === 1 && configuration.voters.length === 1;
  }

  /** Skips the pre-vote, which the other nodes would refuse because they have a live leader. */
  #onTimeoutNow(from: NodeId): void {
    if (this.#role.role !== 'follower' || this.#role.leader !== from || !this.#core.mayCampaign) return;
    sometimes('a leader hands over');
    this.#campaign('vote', 'transfer');
  }

  #onBallot(phase: 'pre-vote' | 'vote', from: NodeId, granted: boolean): void {
    if (this.#role.role !== 'candidate' || this.#role.phase !== phase) return;
    this.#settle(this.#role, this.#role.onBallot(from, granted));
  }

  #campaign(phase: 'pre-vote' | 'vote', occasion: Occasion): void {
    const retriesBefore = phase === 'pre-vote' && this.#role.role !== 'leader' ? this.#role.retriesLeft : 0;
    if (phase === 'vote') this.#core.enterTerm(this.#core.term + 1);
    this.#abandon();
    const candidate = new Candidate(this.#core, phase, occasion, Math.max(0, retriesBefore - 1));
    this.#role = candidate;
    this.#settle(candidate, candidate.ballot());
  }

  #settle(candidate: Candidate, ballot: 'won' | 'lost' | 'open'): void {
    // After a lost ballot, stay a candidate if a quick retry is still to come.
    if (ballot === 'lost' && candidate.retriesLeft === 0) this.#becomeFollower(null);
    if (ballot !== 'won') return;
    if (candidate.phase === 'pre-vote') this.#campaign('vote', 'silence');
    else this.#role = new Leader(this.#core);
  }

  #followerOf(leader: NodeId): Follower {
    assert(this.#role.role !== 'leader', 'a term has one leader', { term: this.#core.term, other: leader });
    if (this.#role.role === 'candidate') this.#becomeFollower(leader);
    assert(this.#role.role === 'follower', 'a node that hears a leader is a follower');
    return this.#role;
  }

  #becomeFollower(leader: NodeId | null): void {
    if (this.#role.role === 'leader') sometimes('a leader is deposed');
    this.#abandon();
    this.#role = new Follower(this.#core, leader);
  }

  /** Fails the pending reads of the current role. */
  #abandon(): void {
    if (this.#role.role !== 'candidate') this.#role.abandon();
  }

  #isSticky(): boolean {
    return this.#role.role === 'leader' ? this.#role.isSticky : this.#core.isSticky;
  }

  #setTime(nowMs: number): void {
    assert(nowMs >= this.#core.nowMs, 'monotonic time does not go back', { nowMs, before: this.#core.nowMs });
    this.#core.nowMs = nowMs;
  }
}

/** Whether only a leader sends this type of message. */
function isFromLeader({ type }: Message): boolean {
  return type === 'append' || type === 'heartbeat' || type === 'snapshot-offer';
}
