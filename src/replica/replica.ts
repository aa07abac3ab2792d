/**
 * One Raft group on one node: connects Raft, the log and the state machine.
 *
 * Requests and messages are only queued as they arrive. The node's next turn (`turns.ts`) processes them together: one append
 * per follower, one log write and one heartbeat round for all reads. Then it applies and answers the committed entries.
 *
 * Each safety rule has its own file:
 * - `outbox.ts`: no message is sent before its term and vote are durable.
 * - `applier.ts`: an entry is applied only when it is committed and locally durable.
 * - `replica_reads.ts`: a read runs only when its read index is confirmed and applied.
 * - `proposals.ts`: a write is reported as not executed only if it can never commit.
 * - `recent_results.ts`: a batch is reported as never executed only by a replica that would remember it.
 * - `maintenance.ts`: a damaged or diverged state is not served.
 */

import { asFatal } from '../base/defects.ts';
import { toError } from '../base/errors.ts';
import { Histogram } from '../base/histogram.ts';
import { maybe, rarely, sometimes } from '../base/rare.ts';
import { isAdministration, isWrite } from '../kv/operations/operation.ts';
import {
  type BatchDone,
  type Caller,
  type RequestBatch,
  singleRequestOutcome,
  unmixedPrefix,
} from '../kv/operations/request_batch.ts';
import {
  type Administration,
  isEvaluated,
  type Read,
  type RequestOf,
  type Write,
} from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import type { Index, Term } from '../log/entry.ts';
import { UNKNOWN_CONFIGURATION } from '../raft/configuration.ts';
import type { NodeId } from '../raft/message.ts';
import type { ReadState } from '../raft/output.ts';
import { Raft } from '../raft/raft.ts';
import { Administrator } from './administrator.ts';
import { Applier } from './applier.ts';
import { ApplyPace } from './apply_pace.ts';
import { DeadlineTimer } from './deadline_timer.ts';
import { DiskPolicy } from './disk_policy.ts';
import { GroupTime } from './group_time.ts';
import { configurationIfReadable } from './known_configuration.ts';
import { LateCounts } from './late_counts.ts';
import { Maintenance } from './maintenance.ts';
import type { TimedMessage } from './message_codec.ts';
import { Outbox } from './outbox.ts';
import { OwnEntries } from './own_entries.ts';
import { Proposals } from './proposals.ts';
import { RaftNews } from './raft_news.ts';
import { RecentResults, ResultBudget } from './recent_results.ts';
import { LEADER_DISK_HUNG, LEADER_OUT_OF_SPACE, LEADER_REFETCHING, NOT_LEADER } from './refusal.ts';
import { checkLogContinuesTables } from './repair/log_damage.ts';
import { ReplayPolicy } from './replay_policy.ts';
import type { Done, RaftView, ReplicaOptions, WriteGate } from './replica_options.ts';
import { ReplicaReads } from './replica_reads.ts';
import { ReplicaWrites } from './replica_writes.ts';
import { ShardSleep } from './shard/sleep.ts';
import type { SnapshotMessage } from './transfer/codec.ts';
import type { Flush } from './turns.ts';
import { WriteAnswers } from './write_answers.ts';

/** A follower serves reads itself only while at most this many committed entries are unapplied. */
export const SERVING_LAG_MAX = 10_000;

export class Replica {
  readonly #options: ReplicaOptions;
  readonly #raft: Raft;
  readonly #turnTaker = { beforeFlush: () => this.#beforeFlush(), afterFlush: () => this.#afterFlush() };
  #turnIsPlanned = false;
  /** The last turn has only stored or acknowledged entries: see `apply_pace.ts`. */
  #isTurnShort = false;
  readonly #pace: ApplyPace;
  /** The read indices that Raft has granted in this turn. */
  #readStates: readonly ReadState[] = [];
  #stopped = false;
  readonly #timer: DeadlineTimer;

  readonly #outbox: Outbox;
  readonly #proposals = new Proposals();
  readonly #recent: RecentResults;
  readonly #writes: ReplicaWrites;
  readonly #time: GroupTime;
  readonly #reads: ReplicaReads;
  readonly #applier: Applier;
  readonly #answers: WriteAnswers;
  readonly #lateCounts: LateCounts;
  readonly #administrator: Administrator;
  readonly maintenance: Maintenance;
  readonly ownEntries: OwnEntries;
  readonly #disks: DiskPolicy;
  readonly #replay: ReplayPolicy;
  /** Null unless the group is a shard. */
  readonly #sleep: ShardSleep | null;

  /** Metrics: writes proposed, time from proposal to apply, and time spent applying per turn. */
  readonly counts = { proposals: 0, commits: new Histogram(), applies: new Histogram() };
  #turnAtMs = 0;
  /** The highest commit index received from a leader. It may lie beyond our log. */
  #heardCommitIndex: Index = 0;

  readonly #news: RaftNews;
  /** Called when `raft.configurations` has changed. */
  onMembersChange: () => void = () => {};
  /** Called when the known leader or the term has changed. */
  onLeaderChange: (leader: NodeId | null) => void = () => {};

  /** @throws CorruptionError when the log and the tables do not fit together, or data needed to start is unreadable. */
  constructor(options: ReplicaOptions) {
    const { log, store, hardState, clock, stateMachine, timing } = options;
    this.#options = options;
    this.#pace = new ApplyPace(timing.heartbeatMs);
    checkLogContinuesTables(log, store);
    const known = configurationIfReadable(options);
    // No literal here starts with a spread. V8 would give each group's objects their own shape, which slows every access.
    const raft = new Raft({
      voters: options.founders.voters,
      ...options,
      configuration: known,
      snapshots: {
        get index() {
          return store.flushedIndex;
        },
      },
      hardState: hardState.initial,
      appliedIndex: store.flushedIndex,
      nowMs: clock.monotonicMs(),
    });
    this.#raft = raft;
    this.ownEntries = new OwnEntries(stateMachine);
    this.#news = new RaftNews(options, raft);
    this.#recent = new RecentResults(options.resultBudget ?? new ResultBudget(), store.appliedIndex);
    this.#sleep = options.shard === undefined ? null : new ShardSleep(options, options.shard, raft);
    const { onFailure, answerTimeoutMs } = options;
    const planTurn = (): void => this.#planTurn();
    // The check waits for the turn's end: timers fire before sockets are read, and a waiting message may prevent the timeout.
    this.#timer = new DeadlineTimer(clock, planTurn);
    this.#outbox = new Outbox({
      raft,
      hardState,
      clock,
      send: (to, message) => options.send(to, this.#time.stamp(message)),
      onReleased: planTurn,
      onFailure,
    });
    this.#disks = new DiskPolicy(options, {
      raft,
      outbox: this.#outbox,
      abandonReads: () => this.#reads.expire(Number.POSITIVE_INFINITY),
      abandonWrites: () => this.#proposals.expire(Number.POSITIVE_INFINITY),
    });
    this.#replay = new ReplayPolicy(raft, log.lastIndex);
    this.maintenance = new Maintenance({
      replica: options,
      raft,
      onInstalled: (index) => {
        this.#recent.onSnapshot(index);
        this.ownEntries.onSnapshot(index);
        this.#proposals.onSnapshot(index);
      },
      isAlone: () => this.isAlone,
      handOver: (to) => this.transferLeadership(to),
      planTurn,
    });
    if (stateMachine.isUnreadable || known === UNKNOWN_CONFIGURATION) this.maintenance.tableRepair.rebuild();
    this.#time = new GroupTime({
      settlingMs: options.clockSettlingMs,
      ...options,
      raft,
      leads: () => this.isLeader,
      wake: () => this.#sleep?.onActivity(),
      isInTheWay: () => this.maintenance.retention.pinsLog,
      propose: (write, done) => this.propose(write, done),
      planTurn,
    });
    this.#reads = new ReplicaReads({
      raft,
      ...options,
      time: this.#time,
      staleWaitMs: timing.electionTimeoutMs,
      refusal: () => this.maintenance.refusal,
      planTurn,
    });
    const parts = {
      raft,
      proposals: this.#proposals,
      maintenance: this.maintenance,
      reads: this.#reads,
      isStopped: () => this.#stopped,
      transferLeadership: (to: NodeId | null) => this.transferLeadership(to),
      planTurn,
    };
    this.#writes = new ReplicaWrites(options, {
      time: this.#time,
      ...parts,
      counts: this.counts,
      read: (reads, done) => this.read(reads, done),
      confirmThrough: (index, done) => this.confirmThrough(index, done),
    });
    this.#administrator = new Administrator({ scripts: this.#writes.queue, ...options, ...parts });
    const { openAnswers } = options;
    this.#answers = new WriteAnswers({ stateMachine, openAnswers, refusal: () => this.maintenance.refusal });
    this.#lateCounts = new LateCounts(options);
    this.#applier = new Applier({
      raft,
      ...options,
      proposals: this.#proposals,
      ownEntries: this.ownEntries,
      recent: this.#recent,
      executed: this.#writes.queue.executed,
      answers: this.#answers,
      lateCounts: this.#lateCounts,
      outbox: this.#outbox,
      snapshots: this.maintenance.snapshots,
      tableRepair: this.maintenance.tableRepair,
      isAlone: () => this.isAlone,
      onConfiguration: (entry) => this.#administrator.onConfiguration(entry),
      onSuspended: () => this.#writes.onLongEntry(),
      planTurn,
    });
    this.#proposals.onCommitted = ({ first, last, deadlineMs }) =>
      this.counts.commits.add(this.#turnAtMs + answerTimeoutMs - deadlineMs, last - first + 1);
    log.onDurable = (index) => this.#onDurable(index);
    store.onWritable = planTurn;
    store.onDamage = () => this.maintenance.tableRepair.onDamage();
    stateMachine.onDamage = (error) => {
      store.noteDamage(error);
    };
    this.#planTurn();
  }

  get leader(): NodeId | null {
    return this.#disks.leader;
  }

  /** The term in which `leader` leads. */
  get leaderTerm(): Term {
    return this.#disks.leaderTerm;
  }

  get isLeader(): boolean {
    return this.#raft.role === 'leader';
  }

  /** The highest peer revision that all members know. */
  get commonRevision(): number {
    return this.#options.commonRevision();
  }

  /** Call it before the first write. */
  useGate(gate: WriteGate): void {
    this.#writes.gate = gate;
  }

  get raft(): RaftView {
    return this.#raft;
  }

  /** How far this node's wall clock is ahead of the group's time; negative if it is behind. */
  get clockAheadMs(): number {
    return this.#time.clockAheadMs;
  }

  get appliedIndex(): Index {
    return this.#options.store.appliedIndex;
  }

  /** The replica accepts no more requests or messages. Its store may still be finishing background work. */
  get isStopped(): boolean {
    return this.#stopped;
  }

  /** A snapshot is replacing the store's contents, and Raft may not know of it yet. */
  get isInstalling(): boolean {
    return this.maintenance.snapshots.isInstalling;
  }

  /** No entry that is proposed from now on can commit at this index, or before it. */
  get decidedIndex(): Index {
    return Math.max(this.#heardCommitIndex, this.#raft.commitIndex);
  }

  /** The number of entries that are known to be committed but are not applied here. */
  get lag(): number {
    return Math.max(0, this.decidedIndex - this.appliedIndex);
  }

  /** Whether this node should serve reads itself instead of forwarding them: it knows the leader and keeps up. */
  get servesReads(): boolean {
    if (this.maintenance.canApplyNothing || this.#options.log.damagedCount > 0) return false;
    if ((this.maintenance.lacksSpace || this.#disks.isSick) && !this.isLeader) return false;
    if (this.maintenance.awaitsSnapshot) return false;
    return this.#raft.leader !== null && this.#raft.commitIndex - this.appliedIndex <= SERVING_LAG_MAX;
  }

  /** A stale read was answered as a linearizable one, perhaps by another node. Later ones must not go back in time. */
  onStaleBypassed(): void {
    this.#reads.onStaleBypassed();
  }

  /** This node is the only member of its group. */
  get isAlone(): boolean {
    const { members } = this.#raft.configuration;
    return members.length === 1 && members[0].id === this.#options.id;
  }

  /** The group is an idle shard, and this replica has stopped its timers. */
  get isAsleep(): boolean {
    return this.#sleep?.isAsleep === true;
  }

  /** Keys are due to expire, clocks were set, a repair is in progress, or an index has failed. Only a turn does such work. */
  get hasTimedWork(): boolean {
    const { tableRepair, vectors } = this.maintenance;
    if (tableRepair.phase !== 'idle' || tableRepair.mustRebuild || vectors.awaitsRetry) return true;
    return this.isLeader && this.#time.needsReview;
  }

  /** Makes a sleeping replica check whether it has work, and whether it may sleep on. */
  review(): void {
    this.#planTurn();
  }

  /** See `Raft.learnCommit`. */
  learnCommit(term: Term, index: Index): void {
    if (this.#stopped || index <= this.#raft.commitIndex) return;
    this.#sleep?.wake();
    this.#raft.learnCommit(term, index);
    this.#planTurn();
  }

  /** See `Raft.limitCommit`. */
  limitCommit(index: Index | null): void {
    if (this.#stopped) return;
    const { commitIndex } = this.#raft;
    this.#raft.limitCommit(index);
    if (this.#raft.commitIndex > commitIndex) this.#planTurn();
  }

  /** See `Raft.campaign`. */
  campaign(): void {
    this.#raft.campaign(this.#options.clock.monotonicMs());
    this.#planTurn();
  }

  /** No request is pending. */
  get isIdle(): boolean {
    return (
      this.#proposals.isIdle && this.#writes.queue.isIdle && this.#administrator.isIdle && this.#reads.isIdle
    );
  }

  /**
   * Proposes a write. `done` is called once: with the result when the write is applied, with `unavailable` if it certainly
   * was not executed, or with `unknown` if the outcome is uncertain.
   */
  propose(write: Write, done: Done): void {
    try {
      this.#writes.propose([write], ({ results, refusal }) => done(refusal ?? results[0]), null);
    } catch (error) {
      throw asFatal(error);
    }
  }

  /** Executes a request about the group, such as a MEMBER command. `done` is called as in `propose`. */
  administer(request: Administration, done: Done): void {
    try {
      if (request.type !== 'recall') this.#administrator.run(request, done);
      else
        this.confirmThrough(0, ({ refusal }) =>
          refusal === null ? this.#recall(request, done) : done(refusal),
        );
    } catch (error) {
      throw asFatal(error);
    }
  }

  #recall(request: RequestOf<'recall'>, done: Done): void {
    const recalled = this.#recent.recall(request);
    this.#lateCounts.afterAll(() => done(recalled));
  }

  /** Executes a batch of requests, or only its first few. `done` is called once, possibly before this returns. */
  execute(batch: RequestBatch, answer: BatchDone, caller: Caller | null = null): void {
    try {
      this.#execute(batch, answer, caller);
    } catch (error) {
      throw asFatal(error);
    }
  }

  #execute(batch: RequestBatch, answer: BatchDone, caller: Caller | null): void {
    this.#sleep?.onActivity();
    const [first] = batch;
    const unmixed = unmixedPrefix(batch);
    const done =
      isWrite(first) || unmixed !== batch
        ? this.#lateCounts.delayed(batch, this.#writes.admit(batch, answer, caller))
        : answer;
    if (isAdministration(first))
      this.administer(first, (result) => done(singleRequestOutcome(first, result)));
    // Return the error as each request's result. A refusal would make the router wait for another leader.
    else if (this.#disks.blocks(first)) done({ results: unmixed.map(() => LEADER_DISK_HUNG), refusal: null });
    // A stopped replica takes no turn in which the queue could refuse the batch.
    else if (this.#stopped) done({ results: [], refusal: NOT_LEADER });
    else if (isEvaluated(first) || (unmixed !== batch && !this.#disks.blocks(batch[unmixed.length])))
      this.#writes.queue.add(batch, done, caller);
    else if (isWrite(first)) this.#writes.propose(unmixed as readonly Write[], done, caller);
    else this.read(unmixed as readonly Read[], done);
  }

  /**
   * Executes reads that share their consistency options. They fail with `unavailable` if no leader confirms them in time.
   * Any node serves `stale` reads: see `stale_reads.ts`.
   */
  read(reads: readonly Read[], done: BatchDone): void {
    this.#pace.onRead();
    if (this.#isTurnShort) this.#planTurn();
    const { readLevel } = reads[0];
    if (readLevel?.consistency === 'stale' && !this.#stopped && this.maintenance.refusal === null) {
      this.#reads.addStale(reads, readLevel, done);
      if (!this.#reads.isStaleIdle) this.#setTimer();
      return;
    }
    const refusal = this.#refusalToRead();
    if (refusal !== null) done({ results: [], refusal });
    else
      this.#reads.add(
        readLevel?.consistency === 'lease' || maybe('read-by-lease') ? 'lease' : 'round',
        reads,
        done,
      );
  }

  /** Like a linearizable read of nothing, which also waits until entry `index` is applied. */
  confirmThrough(index: Index, done: BatchDone): void {
    const refusal = this.#refusalToRead();
    if (refusal === null) this.#reads.confirmThrough(index, done);
    else done({ results: [], refusal });
  }

  #refusalToRead(): Result | null {
    const { refusal, lacksSpace } = this.maintenance;
    if (refusal !== null) return refusal;
    if (this.#stopped || this.#raft.leader === null) return NOT_LEADER;
    if (this.#raft.role !== 'leader') return null;
    if (this.#options.log.damagedCount > 0) return LEADER_REFETCHING;
    if (!lacksSpace || this.appliedIndex >= this.#raft.commitIndex) return null;
    rarely('a leader with a full disk refuses a read');
    return LEADER_OUT_OF_SPACE;
  }

  /** See `Raft.transferLeadership`. Writes are answered `unavailable` until the transfer ends. */
  transferLeadership(to: NodeId | null): NodeId | null {
    if (this.#stopped) return null;
    this.#sleep?.onActivity();
    try {
      const successor = this.#raft.transferLeadership(to);
      this.#planTurn();
      return successor;
    } catch (error) {
      throw asFatal(error);
    }
  }

  /** Handles a Raft message from a peer. */
  step(from: NodeId, message: TimedMessage): void {
    if (this.#stopped) return;
    if (message.type === 'heartbeat-reply') this.#sleep?.wake();
    else this.#sleep?.onActivity();
    if (message.term >= this.#raft.term) this.#time.hear(from, message);
    if (message.type === 'append')
      this.#heardCommitIndex = Math.max(this.#heardCommitIndex, message.commitIndex);
    this.#disks.onMessage(from, message);
    this.#raft.step(from, message, this.#options.clock.monotonicMs());
    if (message.type === 'append') this.#pace.onAppend(message.entries);
    else this.#pace.hurry();
    this.#joinTurn();
  }

  /** Unanswered messages to the peer may have been lost. */
  onPeerReset(peer: NodeId): void {
    if (this.#stopped) return;
    this.#sleep?.onActivity();
    this.#raft.onPeerReset(peer);
    this.maintenance.onPeerReset(peer);
    this.#planTurn();
  }

  /** The peer has closed a connection, or fallen silent: see `Raft.onPeerLost`. */
  onPeerLost(peer: NodeId): void {
    if (this.#stopped) return;
    this.#sleep?.wake();
    this.#raft.onPeerLost(peer);
    this.#planTurn();
  }

  /** Handles a snapshot or digest message from a peer. @throws EnvelopeError `FORMAT`; DiskError. */
  stepSnapshot(from: NodeId, message: SnapshotMessage): void {
    if (!this.#stopped) this.maintenance.onMessage(from, message);
  }

  /** Stops the replica, and answers every pending request with `unknown` or `unavailable`. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#timer.cancel();
    this.#applier.abandon();
    this.#answers.stop();
    this.#lateCounts.stop();
    this.#options.replayBudget?.remove(this.#options.store);
    this.#outbox.stop();
    this.maintenance.stop();
    this.#writes.queue.stop();
    this.#writes.gate?.stop();
    this.#proposals.stop();
    this.#recent.stop();
    this.#administrator.stop();
    this.#reads.stop();
    this.#time.stop();
  }

  #planTurn(): void {
    this.#pace.hurry();
    this.#joinTurn();
  }

  /** Plans a turn that may be short. */
  #joinTurn(): void {
    if (this.#turnIsPlanned || this.#stopped) return;
    this.#turnIsPlanned = true;
    this.#options.turns.join(this.#turnTaker);
  }

  #beforeFlush(): Flush {
    this.#writes.queue.runSlice();
    this.#turnIsPlanned = false;
    if (this.#stopped) return 'messages-and-log';
    if (this.#writes.queue.needsTurn) this.#planTurn();
    this.#sleep?.wake();
    const nowMs = this.#options.clock.monotonicMs();
    this.#turnAtMs = nowMs;
    this.#isTurnShort = this.#pace.mayWait(nowMs) && !this.#news.hasAny(this.#raft);
    if (!this.#isTurnShort) this.#beginFullTurn(nowMs);
    const output = this.#raft.takeOutput(this.#writes.queue.unawaitedEntries(nowMs));
    this.maintenance.takeOffer(output);
    this.#disks.onOutput(output, nowMs);
    this.#outbox.persistAndSend(output);
    if (output.snapshot !== null && this.maintenance.awaitsSnapshot) this.#giveUpRequests();
    if (output.isUnfinished) this.#planTurn();
    this.#readStates = output.reads;
    return this.#raft.isGathering ? 'messages' : 'messages-and-log';
  }

  /** The router then takes the reads to the leader, and asks it what became of the writes. */
  #giveUpRequests(): void {
    this.#reads.expire(Number.POSITIVE_INFINITY);
    this.#proposals.onSnapshot(Number.POSITIVE_INFINITY);
  }

  #beginFullTurn(nowMs: number): void {
    this.#pace.onRun(nowMs);
    this.#disks.review(nowMs);
    if (!this.#replay.isDone) this.#replay.review(this);
    if (nowMs >= this.#raft.deadlineMs) this.#raft.tick(nowMs);
    this.#administrator.expire(nowMs);
    this.#proposals.expire(nowMs);
    this.#reads.expire(nowMs);
    this.#reads.ask(nowMs);
  }

  #afterFlush(): void {
    if (this.#stopped) return;
    if (this.#isTurnShort) {
      sometimes('a follower puts off applying');
      this.#timer.fireBy(this.#raft.deadlineMs);
      return;
    }
    // Other groups may have taken some time, and stale reads are judged by this one.
    const nowMs = this.#options.clock.monotonicMs();
    if (this.isLeader) this.ownEntries.onLeading(this.#raft.term);
    if (this.appliedIndex < this.#raft.commitIndex) this.#apply(nowMs);
    this.#writes.queue.onApplied();
    this.#writes.gate?.onApplied();
    this.maintenance.review(nowMs);
    this.#reads.review(this.#readStates, nowMs);
    this.#time.review(nowMs);
    this.#recent.budget.review(nowMs, 2 * this.#options.answerTimeoutMs);
    this.maintenance.reportDamage(nowMs);
    if (this.#news.hasNewLeader(this.#raft)) this.onLeaderChange(this.#raft.leader);
    if (this.#news.hasNewMembers(this.#raft)) {
      this.#options.stateMachine.digest?.setActive(!this.isAlone);
      this.onMembersChange();
    }
    this.#sleep?.review(nowMs, this.isIdle && !this.#outbox.isHoldingBack);
    this.#setTimer();
    this.#options.shard?.afterTurn();
    if (!this.#onlyFollows()) this.#pace.hurry();
  }

  /** Nothing on this replica waits for an entry. In a split cluster, the node watches its replicas for splits and locks. */
  #onlyFollows(): boolean {
    return (
      this.#raft.role === 'follower' &&
      this.isIdle &&
      this.#options.stateMachine.shard === null &&
      !this.hasTimedWork &&
      this.#options.log.damagedCount === 0
    );
  }

  #apply(startMs: number): void {
    const { clock, replayBudget, store } = this.#options;
    const before = this.appliedIndex;
    this.#applier.apply();
    const ms = clock.monotonicMs() - startMs;
    if (this.appliedIndex > before) this.counts.applies.add(ms);
    if (!this.#stopped) replayBudget?.add(store, Math.max(ms, this.#applier.replayMs));
  }

  #onDurable(index: Index): void {
    if (this.#stopped) return;
    try {
      // After a damaged entry is restored, Raft rereads the later entries, and that read may fail.
      this.#raft.onDurable(index, this.#options.clock.monotonicMs());
      this.#joinTurn();
    } catch (error) {
      this.#options.onFailure(toError(error));
    }
  }

  #setTimer(): void {
    if (this.isAsleep && this.#reads.isStaleIdle) return;
    const atMs = Math.min(
      this.#raft.deadlineMs,
      this.#proposals.deadlineMs,
      this.#administrator.deadlineMs,
      this.#reads.deadlineMs,
    );
    this.#timer.fireBy(atMs);
  }
}
