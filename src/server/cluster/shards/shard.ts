/** One shard as a node sees it: its replica here, if any, and its leader's last report. The shard's router uses it as its replica. */

import type { BatchDone, BatchOutcome, Caller, RequestBatch } from '../../../kv/operations/request_batch.ts';
import { isShard, type ShardState } from '../../../kv/records/shard_state.ts';
import type { Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { groupOfShard } from '../../../kv/shard/shard_group.ts';
import type { GroupId, Index, Term } from '../../../log/entry.ts';
import { isVoter } from '../../../raft/configuration.ts';
import type { NodeId } from '../../../raft/message.ts';
import { NOT_LEADER } from '../../../replica/refusal.ts';
import { DEFAULT_TIMEOUTS } from '../../options/node_options.ts';
import { makeRouter, type SharedParts } from '../groups/host_group.ts';
import type { HostedGroup } from '../groups/hosted_group.ts';
import type { Router } from '../routing/router.ts';
import type { RoutedReplica } from '../routing/router_job.ts';
import { type LockAccess, LockServer } from './lock_access.ts';
import { LockQueue } from './lock_queue.ts';
import { SearchPins } from './search_pins.ts';
import type { ShardReport } from './shard_report.ts';

/** What a shard needs to know of the rest of the cluster. */
export interface Neighbours {
  /** A shard has had no leader for long, so the locks of its transactions may stay. */
  isDegraded(): boolean;
  /** Group 1 has a leader. */
  isWorking(): boolean;
}

export class Shard implements RoutedReplica {
  readonly first: number;
  readonly group: GroupId;
  readonly router: Router;
  /** The end of its slots, as far as this node knows. The true end may be lower. */
  end: number;
  report: ShardReport | null = null;
  /** The shard's epoch as a home of transactions, when this node last learned it. */
  epoch = 0;
  /** Counts the reviews by `ShardUpkeep`. It starts at the first slot, so that the shards' rarer checks do not coincide. */
  reviews: number;
  readonly #shared: SharedParts;
  readonly #neighbours: Neighbours;
  /** When this node learned of the shard. Null once it has known a leader. */
  #learnedAtMs: number | null;
  #hosted: HostedGroup | null = null;
  #queue: LockQueue | null = null;
  #lockServer: LockServer | null = null;
  #pins: SearchPins | null = null;
  #lastLeader: NodeId | null = null;
  #heardIndex: Index = 0;

  constructor(first: number, end: number, shared: SharedParts, neighbours: Neighbours) {
    this.#neighbours = neighbours;
    this.#learnedAtMs = shared.options.clock.monotonicMs();
    this.first = first;
    this.end = end;
    this.reviews = first;
    this.group = groupOfShard(first);
    this.#shared = shared;
    this.router = makeRouter(this.group, this, shared);
  }

  get hosted(): HostedGroup | null {
    return this.#hosted;
  }

  /** The replica that this replaces must be stopped. */
  host(hosted: HostedGroup | null): void {
    const { clock, timeouts = DEFAULT_TIMEOUTS } = this.#shared.options;
    const queue = this.#queue;
    this.#hosted = hosted;
    const { noLeaderMs, answerMs } = timeouts;
    // A split or a busy key is worth waiting for. The other half of the time is for the answer.
    const waitMs = () => (this.#neighbours.isDegraded() ? noLeaderMs : Math.max(noLeaderMs, answerMs / 2));
    this.#queue = hosted && new LockQueue(hosted, clock, waitMs);
    this.#lockServer?.review();
    this.#lockServer = hosted && new LockServer(hosted, this.#shared.options, this.#shared.onFailure);
    this.closePins();
    this.#pins = hosted && new SearchPins(hosted, this.#shared.openAnswers);
    queue?.review();
    this.noticeLeader();
  }

  closePins(): void {
    this.#pins?.closeAll();
  }

  /** The replica's state. Null while there is no replica, it is empty, or it still holds its parent's state. */
  get state(): ShardState | null {
    const state = this.#hosted?.stateMachine.shard ?? null;
    return state?.first === this.first && isShard(state) ? state : null;
  }

  get isLeader(): boolean {
    return this.#hosted?.replica.isLeader === true;
  }

  get isAlone(): boolean {
    return this.#hosted?.replica.isAlone === true;
  }

  get leader(): NodeId | null {
    const { report } = this;
    const { options, peers } = this.#shared;
    const replica = this.#hosted?.replica;
    if (replica?.isLeader === true) return options.id;
    const isReported = report !== null && report.state !== 'retired' && peers.isUp(report.leader);
    if (isReported && report.term > (replica?.raft.term ?? 0)) return report.leader;
    return replica?.leader ?? (isReported && !this.isCurrent ? report.leader : null);
  }

  get expectsLeaderUntilMs(): number {
    const { answerMs } = this.#shared.options.timeouts ?? DEFAULT_TIMEOUTS;
    return this.#learnedAtMs !== null && this.#neighbours.isWorking() ? this.#learnedAtMs + answerMs : 0;
  }

  get leaderTerm(): Term {
    const replica = this.#hosted?.replica;
    if (replica?.isLeader === true) return replica.leaderTerm;
    const { leader, report } = this;
    const reported = report?.leader === leader ? report.term : 0;
    return Math.max(reported, replica?.leader === leader ? replica.leaderTerm : 0);
  }

  get decidedIndex(): Index {
    const { report } = this;
    // A leader only appends to its log.
    const reported = report !== null && report.term === this.leaderTerm ? report.lastIndex : 0;
    return Math.max(this.isLeader ? 0 : reported, this.#hosted?.replica.decidedIndex ?? 0);
  }

  /** The latest index that this node knows some replica to have applied. */
  get committedIndex(): Index {
    return Math.max(this.#heardIndex, this.#hosted?.replica.appliedIndex ?? 0);
  }

  onCommitted(index: Index): void {
    this.#heardIndex = Math.max(this.#heardIndex, index);
  }

  /** This node has a voting replica with the shard's own state. */
  get isCurrent(): boolean {
    const replica = this.#hosted?.replica;
    if (replica === undefined || this.state === null || replica.maintenance.snapshots.isBusy) return false;
    return isVoter(replica.raft.configuration, replica.raft.id);
  }

  /** There is no replica, or it sleeps and no request or transaction waits for it. */
  get isAtRest(): boolean {
    if (this.#hosted === null) return true;
    const { state } = this;
    const isOpen = state !== null && state.intents.size + state.decisions.size > 0;
    return this.#hosted.replica.isAsleep && !isOpen && this.#queue?.isEmpty === true;
  }

  get servesReads(): boolean {
    return this.isCurrent && this.#hosted?.replica.servesReads === true;
  }

  keepsChangesOf(request: Request): boolean {
    if (request.type !== 'feed' || request.since === null || this.#hosted === null) return false;
    const { journal } = this.#hosted.stateMachine;
    return this.servesReads && (request.of === 'events' ? journal.events : journal).start <= request.since;
  }

  execute(batch: RequestBatch, done: BatchDone, caller: Caller | null = null): void {
    const [first] = batch;
    if (this.#queue === null) done({ results: [], refusal: NOT_LEADER });
    else if (first.type === 'search-pin') this.#pins?.pin(first, done);
    else if (first.type === 'search-pinned') this.#pins?.read(first, done);
    else if (first.type === 'txn-run')
      this.#lockServer?.run(first, (result) => done({ results: [result], refusal: null }));
    else if (first.type === 'txn-prepare' && first.points.length === 0)
      this.#queue.execute(batch, (outcome) => done(this.#withCommitIndex(outcome)), caller);
    else this.#queue.execute(batch, done, caller);
  }

  /** Adds the term and the commit index to the answer of a bare lock, so that the coordinator's replica can apply it at once. */
  #withCommitIndex(outcome: BatchOutcome): BatchOutcome {
    const [locked, ...rest] = outcome.results;
    if (locked?.type !== 'transaction' || this.#hosted === null) return outcome;
    const { term, commitIndex } = this.#hosted.replica.raft;
    const results = [term, commitIndex].map((count): Result => ({ type: 'count', count }));
    return {
      results: [{ type: 'transaction', branch: locked.branch, results }, ...rest],
      refusal: outcome.refusal,
    };
  }

  /** Null if no replica here has applied the lock. */
  localAccess(txn: string): LockAccess | null {
    return this.#lockServer?.localAccess(txn) ?? null;
  }

  reviewWaiting(): void {
    this.#lockServer?.review();
    this.#queue?.review();
  }

  /** Tells the router if the leader has changed. */
  noticeLeader(): void {
    const { leader } = this;
    if (leader === this.#lastLeader) return;
    this.#lastLeader = leader;
    this.#learnedAtMs = null;
    this.router.onLeaderChange();
  }
}
