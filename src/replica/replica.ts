/**
 * One Raft group on one node: joins the consensus core, the log and the state machine.
 *
 * Everything that arrives in a turn of the event loop is only taken in; at the end of the turn `#turn` does the rest
 * in one go: one append per follower, one write to the log, one round for all reads, then what is committed is applied
 * and answered. What safety rests on has a place each: no message leaves before the hard state it was made under is
 * durable (`outbox.ts`); an entry is applied only when it is committed and durable here (`applier.ts`); a read is
 * answered when consensus has vouched for it and what it must see is applied (`replica_reads.ts`); what an answer to a
 * write may say (`proposals.ts`); the state is kept whole (`state_care.ts`).
 */

import { toError } from '../base/errors.ts';
import { Histogram } from '../base/histogram.ts';
import { maybe, rarely, sometimes } from '../base/rare.ts';
import type { Timer } from '../io/clock.ts';
import {
  type Administration,
  type Evaluated,
  isAdministration,
  isEvaluated,
  isMembershipChange,
  isWrite,
  type Read,
  type Write,
} from '../kv/request.ts';
import type { Result } from '../kv/result.ts';
import { type Caller, isUnavailable, outcomeOfOne, type Run, type RunDone } from '../kv/run.ts';
import { lendEncodedWrite } from '../kv/write_codec.ts';
import type { Index, Term } from '../log/entry.ts';
import { type Configuration, UNKNOWN_CONFIGURATION } from '../raft/configuration.ts';
import type { NodeId } from '../raft/message.ts';
import { Raft } from '../raft/raft.ts';
import { Administrator } from './administrator.ts';
import { Applier } from './applier.ts';
import { DiskPolicy } from './disk_policy.ts';
import { GroupTime } from './group_time.ts';
import { configurationIfReadable } from './known_configuration.ts';
import { Maintenance } from './maintenance.ts';
import type { TimedMessage } from './message_codec.ts';
import { Outbox } from './outbox.ts';
import { LEADER_REBUILDS, MENDING, NOT_LEADER, Proposals } from './proposals.ts';
import { CALLER_GONE, LEADER_DISK_HUNG, LEADER_OUT_OF_SPACE, refusalResult } from './refusal.ts';
import type { DivergenceRepair } from './repair/divergence_repair.ts';
import { checkFit } from './repair/log_damage.ts';
import type { StateComparison } from './repair/state_comparison.ts';
import type { TableRepair } from './repair/table_repair.ts';
import type { Done, RaftView, ReplicaOptions } from './replica_options.ts';
import { ReplicaReads } from './replica_reads.ts';
import { ScriptQueue } from './script_queue.ts';
import type { SnapshotMessage } from './transfer/codec.ts';

/** Entries that a follower may have to apply and still answers reads itself. */
export const SERVING_LAG_MAX = 10_000;

export class Replica {
  readonly #options: ReplicaOptions;
  readonly #raft: Raft;
  #turnIsPlanned = false;
  #stopped = false;
  #timer: Timer | null = null;
  #timerAtMs = Number.POSITIVE_INFINITY;

  readonly #outbox: Outbox;
  readonly #proposals = new Proposals();
  readonly #scripts: ScriptQueue;
  readonly #time: GroupTime;
  readonly #reads: ReplicaReads;
  readonly #applier: Applier;
  readonly #administrator: Administrator;
  readonly #care: Maintenance;
  readonly #disks: DiskPolicy;

  /** Writes proposed; from there to the turn that applies them; applying, by turn. */
  readonly counts = { proposals: 0, commits: new Histogram(), applies: new Histogram() };
  #turnAtMs = 0;
  /** The highest commit index that a leader has told, which may lie past this log. */
  #heardCommitIndex: Index = 0;

  #lastConfigurations: readonly Configuration[];
  /** Who belongs to the group, as this node knows it, has changed: see `raft.configurations`. */
  onMembersChange: () => void = () => {};

  #lastLeader: NodeId | null = null;
  #lastTerm: Term = 0;
  /** The leader of the group, as this node knows it, has changed. */
  onLeaderChange: (leader: NodeId | null) => void = () => {};

  /** @throws CorruptionError when log and tables do not fit together, or what is needed to start cannot be read. */
  constructor(options: ReplicaOptions) {
    const { log, store, hardState, clock, stateMachine, timing } = options;
    this.#options = options;
    checkFit(log, store);
    const known = configurationIfReadable(stateMachine, options.founders, store);
    const raft = new Raft({
      id: options.id,
      voters: options.founders.voters,
      configuration: known,
      addresses: options.addresses,
      log,
      random: options.random,
      timing,
      flow: options.flow,
      clockDriftPpmMax: options.clockDriftPpmMax,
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
    this.#lastConfigurations = raft.configurations;
    const { onFailure, answerTimeoutMs } = options;
    const planTurn = (): void => this.#planTurn();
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
    this.#care = new Maintenance({
      replica: options,
      raft,
      proposals: this.#proposals,
      isAlone: () => this.isAlone,
      handOver: (to) => this.transferLeadership(to),
      planTurn,
    });
    if (stateMachine.isUnreadable || known === UNKNOWN_CONFIGURATION) this.tableRepair.rebuild();
    this.#time = new GroupTime({
      id: options.id,
      clock,
      logger: options.logger,
      settlingMs: options.clockSettlingMs,
      stateMachine,
      leads: () => this.isLeader,
      isInTheWay: () => this.#care.retention.isInTheWay,
      propose: (write, done) => this.propose(write, done),
      planTurn,
      commonRevision: options.commonRevision,
      backfillPauseMs: options.vectors?.backfillPauseMs,
    });
    this.#reads = new ReplicaReads({
      raft,
      store,
      stateMachine,
      clock,
      time: this.#time,
      answerTimeoutMs,
      staleWaitMs: timing.electionTimeoutMs,
      refusal: () => this.#care.refusal,
      planTurn,
    });
    this.#scripts = new ScriptQueue({
      ...options,
      refusal: () => this.#refusalToWrite() ?? this.#care.refusal,
      term: () => raft.term,
      timeMs: () => this.#time.nowMs(),
      propose: (write, timeMs, done) => this.#proposeRun([write], done, timeMs),
    });
    this.#administrator = new Administrator({
      id: options.id,
      answerTimeoutMs,
      proposalBytesMax: options.proposalBytesMax,
      flow: options.flow,
      raft,
      clock,
      transferLeadership: (to) => this.transferLeadership(to),
      planTurn,
    });
    this.#applier = new Applier({
      log,
      store,
      stateMachine,
      raft,
      proposals: this.#proposals,
      outbox: this.#outbox,
      snapshots: this.#care.snapshots,
      tableRepair: this.tableRepair,
      isAlone: () => this.isAlone,
      onConfiguration: (entry) => this.#administrator.onConfiguration(entry),
      planTurn,
    });
    this.#proposals.onCommitted = ({ first, last, deadlineMs }) =>
      this.counts.commits.add(this.#turnAtMs + answerTimeoutMs - deadlineMs, last - first + 1);
    log.onDurable = (index) => this.#onDurable(index);
    store.onWritable = planTurn;
    store.onDamage = () => this.tableRepair.onDamage();
    stateMachine.onDamage = (error) => {
      store.noteDamage(error);
    };
    this.#planTurn();
  }

  /** What repairs this replica's tables, and gives out ranges to those who repair theirs. */
  get tableRepair(): TableRepair {
    return this.#care.tableRepair;
  }

  /** Compares what is applied here with what others apply; null: without a digest of it. */
  get comparison(): StateComparison | null {
    return this.#care.comparison;
  }

  /** What is done when that finds this replica to be the odd one out. */
  get repair(): DivergenceRepair {
    return this.#care.repair;
  }

  get vectors(): Maintenance['vectors'] {
    return this.#care.vectors;
  }

  get leader(): NodeId | null {
    return this.#disks.leader;
  }

  get isLeader(): boolean {
    return this.#raft.role === 'leader';
  }

  /** The consensus state, to look at. */
  get raft(): RaftView {
    return this.#raft;
  }

  /** By how much this node's wall clock is ahead of the group's time; negative: behind. */
  get clockAheadMs(): number {
    return this.#time.clockAheadMs;
  }

  get appliedIndex(): Index {
    return this.#options.store.appliedIndex;
  }

  /** Nothing is asked of it or told to it any more; its store may still finish what it was doing. */
  get isStopped(): boolean {
    return this.#stopped;
  }

  /** Another state takes the place of what the store holds, or does once more: consensus may not be told of it yet. */
  get isInstalling(): boolean {
    return this.#care.snapshots.isInstalling;
  }

  get isFetchingSnapshot(): boolean {
    return this.#care.snapshots.isBusy;
  }

  /** Entries that are known to be committed and are not applied here. */
  get lag(): number {
    return Math.max(0, Math.max(this.#heardCommitIndex, this.#raft.commitIndex) - this.appliedIndex);
  }

  /** Reads that this node is asked for are better answered here than passed on: it knows whom to ask and keeps up. */
  get servesReads(): boolean {
    if (this.#canApplyNothing || this.#options.log.damagedCount > 0) return false;
    if ((this.#care.lacksSpace || this.#disks.isSick) && !this.isLeader) return false;
    return this.#raft.leader !== null && this.#raft.commitIndex - this.appliedIndex <= SERVING_LAG_MAX;
  }

  get #canApplyNothing(): boolean {
    return this.tableRepair.isBlocked || this.tableRepair.mustRebuild;
  }

  /** Nobody else holds what this node holds. */
  get isAlone(): boolean {
    const { members } = this.#raft.configuration;
    return members.length === 1 && members[0].id === this.#options.id;
  }

  /** Nothing that was asked of this node waits for an answer. */
  get isIdle(): boolean {
    return this.#proposals.isIdle && this.#scripts.isIdle && this.#administrator.isIdle && this.#reads.isIdle;
  }

  /**
   * Orders a write. `done` is called once, later: with its result when it is applied; `unavailable` when it was
   * certainly not executed; `unknown` when that cannot be told.
   */
  propose(write: Write, done: Done): void {
    this.#proposeOrHold([write], ({ results, refusal }) => done(refusal ?? results[0]), null);
  }

  /** The effects of a running script must be the next entry. */
  #proposeOrHold(writes: readonly Write[], done: RunDone, caller: Caller | null): void {
    if (!this.#scripts.isRunning) {
      this.#proposeRun(writes, done);
      return;
    }
    this.#scripts.hold(() => {
      if (caller?.hasGivenUp === true) done({ results: [], refusal: CALLER_GONE });
      else this.#proposeRun(writes, done);
    });
  }

  /** Appends an entry for each write, up to the first one that is refused. */
  #proposeRun(writes: readonly Write[], done: RunDone, atMs?: number): void {
    let refusal = this.#refusalToWrite();
    if (refusal !== null) {
      done({ results: [], refusal });
      return;
    }
    if (maybe('unasked-transfer')) this.transferLeadership(null);
    const { log, clock, answerTimeoutMs } = this.#options;
    const first = log.lastIndex + 1;
    const timeMs = atMs ?? this.#time.nowMs();
    let bytes = 0;
    for (const write of writes) {
      // The log copies it.
      const payload = lendEncodedWrite(write, timeMs, this.#time.commonRevision);
      refusal = this.#append(payload, this.#proposals.bytes + bytes);
      if (refusal !== null) break;
      bytes += payload.length;
    }
    const last = log.lastIndex;
    if (refusal !== null && last < first) {
      // An overloaded leader says so of the whole run: handed back, the rest would come again at once.
      if (isUnavailable(refusal)) done({ results: [], refusal });
      else done({ results: Array<Result>(writes.length).fill(refusal), refusal: null });
      return;
    }
    const deadlineMs = clock.monotonicMs() + answerTimeoutMs;
    this.counts.proposals += last - first + 1;
    this.#proposals.add({
      first,
      last,
      term: this.#raft.term,
      bytes,
      deadlineMs,
      refusal,
      results: [],
      done,
    });
    this.#planTurn();
  }

  #refusalToWrite(): Result | null {
    if (this.#stopped || this.#raft.role !== 'leader') return NOT_LEADER;
    if (this.#canApplyNothing) {
      rarely('a leader refuses a write that it could not apply');
      return LEADER_REBUILDS;
    }
    if (!this.#care.lacksSpace) return null;
    rarely('a leader refuses a write for want of space');
    return LEADER_OUT_OF_SPACE;
  }

  /** Returns why it was not appended, or null. */
  #append(payload: Uint8Array, pendingBytes: number): Result | null {
    if (maybe('spurious-refusal')) return NOT_LEADER;
    const isFull = pendingBytes > 0 && pendingBytes + payload.length > this.#options.proposalBytesMax;
    const index = isFull ? 'overloaded' : this.#raft.propose(payload);
    if (typeof index === 'number') return null;
    if (index === 'handing-over') sometimes('a write is refused while leadership is handed over');
    return refusalResult(index, this.#options);
  }

  /** Answers a question about the group, or changes who belongs to it; `done` as in `propose`. */
  administer(request: Administration, done: Done): void {
    if (this.#stopped || this.#raft.role !== 'leader') done(NOT_LEADER);
    else if (this.#canApplyNothing && isMembershipChange(request)) {
      // It might even be the only one with another copy that is to go.
      rarely('a leader refuses a change of members that it could not apply');
      done(LEADER_REBUILDS);
    } else if (this.#care.lacksSpace && isMembershipChange(request)) done(LEADER_OUT_OF_SPACE);
    else if (request.type === 'member-list') {
      // Another node may lead by now, and have changed the group.
      this.#reads.confirm((result) => {
        if (result.type === 'ok') this.#administrator.run(request, done);
        else done(result);
      });
    } else this.#administrator.run(request, done);
  }

  /** Carries out a run, as far as this node can; `done` is called once, maybe before this returns. */
  execute(run: Run, done: RunDone, caller: Caller | null = null): void {
    const [first] = run;
    if (isAdministration(first)) this.administer(first, (result) => done(outcomeOfOne(first, result)));
    // As results, since the router would wait for another leader after a refusal.
    else if (this.#disks.blocks(first)) done({ results: run.map(() => LEADER_DISK_HUNG), refusal: null });
    else if (isEvaluated(first)) this.#scripts.add(run as readonly Evaluated[], done, caller);
    else if (isWrite(first)) this.#proposeOrHold(run as readonly Write[], done, caller);
    else this.read(run as readonly Read[], done);
  }

  /**
   * Reads of equal terms. They are refused as `unavailable` when nobody could vouch for them in time: a leader vouches for
   * itself, a follower asks it. `stale` ones are answered by any node, see `stale_reads.ts`.
   */
  read(reads: readonly Read[], done: RunDone): void {
    const { terms } = reads[0];
    if (terms?.consistency === 'stale' && !this.#stopped && this.#care.refusal === null) {
      this.#reads.addStale(reads, terms, done);
      if (!this.#reads.isStaleIdle) this.#setTimer();
      return;
    }
    const refusal = this.#refusalToRead();
    if (refusal !== null) done({ results: [], refusal });
    else
      this.#reads.add(
        terms?.consistency === 'lease' || maybe('read-by-lease') ? 'lease' : 'round',
        reads,
        done,
      );
  }

  #refusalToRead(): Result | null {
    const { refusal, lacksSpace } = this.#care;
    if (refusal !== null) return refusal;
    if (this.#stopped || this.#raft.leader === null) return NOT_LEADER;
    if (this.#raft.role !== 'leader') return null;
    if (this.#options.log.damagedCount > 0) return MENDING;
    if (!lacksSpace || this.appliedIndex >= this.#raft.commitIndex) return null;
    rarely('a leader refuses a read of what it cannot apply for want of space');
    return LEADER_OUT_OF_SPACE;
  }

  /** See `Raft.transferLeadership`. Writes are answered `unavailable` until it is settled who leads. */
  transferLeadership(to: NodeId | null): NodeId | null {
    if (this.#stopped) return null;
    const successor = this.#raft.transferLeadership(to);
    this.#planTurn();
    return successor;
  }

  /** Takes in a message of a peer. */
  step(from: NodeId, message: TimedMessage): void {
    if (this.#stopped) return;
    if (message.term >= this.#raft.term) this.#time.hear(message);
    if (message.type === 'append')
      this.#heardCommitIndex = Math.max(this.#heardCommitIndex, message.commitIndex);
    this.#disks.onMessage(from, message);
    this.#raft.step(from, message, this.#options.clock.monotonicMs());
    this.#planTurn();
  }

  /** What was sent to a peer and not answered may be lost. */
  onPeerReset(peer: NodeId): void {
    if (this.#stopped) return;
    this.#raft.onPeerReset(peer);
    this.#care.onPeerReset(peer);
    this.#planTurn();
  }

  /** A connection with a peer has ended, in either direction: its process may have. See `Raft.onPeerLost`. */
  onPeerLost(peer: NodeId): void {
    if (this.#stopped) return;
    this.#raft.onPeerLost(peer);
    this.#planTurn();
  }

  /** Takes in what a peer says about its state. @throws EnvelopeError `FORMAT`; DiskError. */
  stepSnapshot(from: NodeId, message: SnapshotMessage): void {
    if (!this.#stopped) this.#care.onMessage(from, message);
  }

  /** Answers everything that waits (`unknown` or `unavailable`) and does nothing from here on. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#timer?.cancel();
    this.#applier.abandon();
    this.#outbox.stop();
    this.#care.stop();
    this.#scripts.stop();
    this.#proposals.stop();
    this.#administrator.stop();
    this.#reads.stop();
  }

  #planTurn(): void {
    if (this.#turnIsPlanned || this.#stopped) return;
    this.#turnIsPlanned = true;
    this.#options.clock.later(this.#turnTask);
  }

  readonly #turnTask = (): void => {
    this.#turnIsPlanned = false;
    if (this.#stopped) return;
    try {
      this.#turn();
    } catch (error) {
      this.#options.onFailure(toError(error));
    }
  };

  #turn(): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#turnAtMs = nowMs;
    this.#disks.review(nowMs);
    if (nowMs >= this.#raft.deadlineMs) this.#raft.tick(nowMs);
    this.#administrator.expire(nowMs);
    this.#proposals.expire(nowMs);
    this.#reads.expire(nowMs);
    this.#reads.ask(nowMs);
    const output = this.#raft.takeOutput();
    this.#care.takeOffer(output);
    this.#disks.onOutput(output, nowMs);
    this.#outbox.persistAndSend(output);
    if (output.isUnfinished) this.#planTurn();
    this.#options.flush();
    if (this.appliedIndex < this.#raft.commitIndex) this.#apply();
    this.#scripts.onApplied();
    this.#care.review(nowMs);
    this.#reads.review(output.reads, nowMs);
    this.#time.review(nowMs);
    this.#care.reportDamage(nowMs);
    this.#noticeLeader();
    this.#noticeMembers();
    this.#setTimer();
  }

  #apply(): void {
    const { clock } = this.#options;
    const [startMs, before] = [clock.monotonicMs(), this.appliedIndex];
    this.#applier.apply();
    if (this.appliedIndex > before) this.counts.applies.add(clock.monotonicMs() - startMs);
  }

  #onDurable(index: Index): void {
    if (this.#stopped) return;
    try {
      // Where damaged entries are mended, those behind them are read: the disk may refuse that.
      this.#raft.onDurable(index, this.#options.clock.monotonicMs());
      this.#planTurn();
    } catch (error) {
      this.#options.onFailure(toError(error));
    }
  }

  #noticeMembers(): void {
    const { configurations } = this.#raft;
    if (configurations === this.#lastConfigurations) return;
    this.#lastConfigurations = configurations;
    this.#options.stateMachine.digest?.setActive(!this.isAlone);
    this.onMembersChange();
  }

  #noticeLeader(): void {
    const { leader, term } = this.#raft;
    if (leader === this.#lastLeader && term === this.#lastTerm) return;
    this.#lastTerm = term;
    const { id: node, logger } = this.#options;
    if (leader === null && this.#lastLeader !== null) {
      logger.log('info', 'leader-lost', { node, leader: this.#lastLeader, term });
    } else if (leader !== null && leader !== this.#lastLeader) {
      logger.log('info', 'leader-known', { node, leader, term });
    }
    this.#lastLeader = leader;
    this.onLeaderChange(leader);
  }

  /** One timer for the core's deadline and the oldest requests; late ones are harmless, so it is only moved forward. */
  #setTimer(): void {
    const atMs = Math.min(
      this.#raft.deadlineMs,
      this.#proposals.deadlineMs,
      this.#administrator.deadlineMs,
      this.#reads.deadlineMs,
    );
    if (this.#timer !== null && this.#timerAtMs <= atMs) return;
    this.#timer?.cancel();
    this.#timerAtMs = atMs;
    const delayMs = Math.max(0, atMs - this.#options.clock.monotonicMs());
    this.#timer = this.#options.clock.after(delayMs, this.#onTimer);
  }

  readonly #onTimer = (): void => {
    this.#timer = null;
    // After a long turn timers fire before sockets are read, and the messages that prevent a timeout may be waiting there.
    this.#planTurn();
  };
}
