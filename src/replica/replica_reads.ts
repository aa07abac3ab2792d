/**
 * A replica's reads. The reads of one turn form a batch. Raft confirms a read index for the batch, by a heartbeat round or
 * by the lease, and the reads run once that index is applied. Stale reads skip this confirmation (`stale_reads.ts`).
 */
import { PendingMap } from '../base/pending_map.ts';
import { sometimes } from '../base/rare.ts';
import type { BatchDone } from '../kv/operations/request_batch.ts';
import type { Read, StaleLevel } from '../kv/requests/request.ts';
import { errorResult, type Result } from '../kv/requests/result.ts';
import { SLICE_COST } from '../kv/slices.ts';
import type { Index } from '../log/entry.ts';
import type { Store } from '../lsm/store.ts';
import type { ReadBasis } from '../raft/message.ts';
import type { ReadState } from '../raft/output.ts';
import type { Raft } from '../raft/raft.ts';
import type { GroupTime } from './group_time.ts';
import { ReadBatches, type ReadBatchesOptions } from './read_batches.ts';
import { NOT_LEADER } from './refusal.ts';
import type { Done } from './replica_options.ts';
import { StaleReads } from './stale_reads.ts';

export interface ReplicaReadsOptions extends ReadBatchesOptions {
  readonly raft: Pick<Raft, 'readIndex' | 'commitIndex' | 'leader'>;
  readonly store: Pick<Store, 'appliedIndex'>;
  readonly time: GroupTime;
  readonly answerTimeoutMs: number;
  /** How long a stale read waits for a read index that proves the local state fresh enough. */
  readonly staleWaitMs: number;
  readonly planTurn: () => void;
}

interface PendingBatch {
  readonly reads: readonly Read[];
  readonly done: BatchDone;
}

/** The reads that arrived in one event-loop turn and share a read index. */
interface ReadSet {
  readonly batches: readonly PendingBatch[];
  /** Set only on a batch without reads, which `confirm` creates to check that this node still leads. */
  readonly onConfirmed?: Done;
  /** This entry must be applied too, whatever the read index is. */
  readonly throughIndex: Index;
  readonly basis: ReadBasis;
  readonly askedAtMs: number;
  readonly deadlineMs: number;
}

/** Limit on the cost of one turn's reads, so that thousands of large reads do not delay heartbeats. */
const TURN_COST = 2 * SLICE_COST;

const NOT_IN_TIME = errorResult('unavailable', 'no leader has vouched for the read in time');
const STOPPING = errorResult('unavailable', 'the node is stopping');

export class ReplicaReads {
  readonly #options: ReplicaReadsOptions;
  /** The reads that arrived in this event-loop turn, by how they are confirmed: a heartbeat round or the lease. */
  readonly #arriving: Record<ReadBasis, PendingBatch[]> = { round: [], lease: [] };
  /** The calls of `confirmThrough` in this turn, as batches without reads, and their highest index. */
  readonly #barriers: PendingBatch[] = [];
  #barrierIndex: Index = 0;
  #nextId = 1;
  /** Batches that wait for a read index, oldest first. */
  readonly #unconfirmed = new PendingMap<ReadSet>();
  /** Batches that wait for their read index to be applied. */
  #confirmed: { index: Index; set: ReadSet }[] = [];
  #postponedUntilMs = Number.NEGATIVE_INFINITY;
  readonly #batches: ReadBatches;
  readonly #stale: StaleReads;

  constructor(options: ReplicaReadsOptions) {
    this.#options = options;
    this.#batches = new ReadBatches(options);
    this.#stale = new StaleReads({
      run: (reads, readLevel, done) => this.#runStale(reads, readLevel, done),
      ask: (nowMs) => this.#askForProof(nowMs),
      hasLeader: () => options.raft.leader !== null,
      waitMs: options.staleWaitMs,
    });
  }

  get isIdle(): boolean {
    return (
      this.#arriving.round.length === 0 &&
      this.#arriving.lease.length === 0 &&
      this.#barriers.length === 0 &&
      this.#unconfirmed.size === 0 &&
      this.#confirmed.length === 0 &&
      this.#batches.isIdle &&
      this.#stale.isIdle
    );
  }

  /** No stale read waits. */
  get isStaleIdle(): boolean {
    return this.#stale.isIdle;
  }

  /** When `expire` is next due; infinity if nothing is pending. */
  get deadlineMs(): number {
    let atMs = Math.min(
      this.#stale.deadlineMs,
      this.#unconfirmed.oldest?.deadlineMs ?? Number.POSITIVE_INFINITY,
    );
    for (const { set } of this.#confirmed)
      atMs = Math.min(atMs, Math.max(set.deadlineMs, this.#postponedUntilMs));
    return atMs;
  }

  /** No read that only waits for entries to be applied expires before this time. */
  postpone(untilMs: number): void {
    this.#postponedUntilMs = untilMs;
  }

  /** `done` is called once, later. */
  add(basis: ReadBasis, reads: readonly Read[], done: BatchDone): void {
    this.#arriving[basis].push({ reads, done });
    this.#options.planTurn();
  }

  /** Calls `done` with `ok` once a quorum has confirmed that this node was still the leader at the time of the call. */
  confirm(done: Done): void {
    const { clock, raft, answerTimeoutMs, planTurn } = this.#options;
    const nowMs = clock.monotonicMs();
    const id = this.#nextId++;
    const deadlineMs = nowMs + answerTimeoutMs;
    this.#unconfirmed.set(id, {
      batches: [],
      onConfirmed: done,
      throughIndex: 0,
      basis: 'round',
      askedAtMs: nowMs,
      deadlineMs,
    });
    raft.readIndex(id, 'round', nowMs);
    planTurn();
  }

  /** Like a linearizable read of nothing, which also waits until entry `index` is applied. */
  confirmThrough(index: Index, done: BatchDone): void {
    this.#barriers.push({ reads: [], done });
    this.#barrierIndex = Math.max(this.#barrierIndex, index);
    this.#options.planTurn();
  }

  onStaleBypassed(): void {
    this.#stale.onBypassed(this.#options.clock.monotonicMs());
  }

  addStale(reads: readonly Read[], readLevel: StaleLevel, done: BatchDone): void {
    this.#stale.read(reads, readLevel, this.#options.clock.monotonicMs(), done);
  }

  /** Requests a read index for this turn's reads. */
  ask(nowMs: number): void {
    this.#ask(this.#arriving.round, 'round', 0, nowMs);
    this.#ask(this.#arriving.lease, 'lease', 0, nowMs);
    this.#ask(this.#barriers, 'round', this.#barrierIndex, nowMs);
    this.#barrierIndex = 0;
  }

  /** Takes this turn's read indices and runs the reads that are ready. Call after applying entries. */
  review(answers: readonly ReadState[], nowMs: number): void {
    this.#take(answers, nowMs);
    this.#stale.onApplied(this.#options.store.appliedIndex, nowMs);
    this.#stale.expire(nowMs);
    this.#run();
  }

  /** Refuses the reads whose deadline has passed. */
  expire(nowMs: number): void {
    for (const [id, set] of this.#unconfirmed) {
      if (set.deadlineMs > nowMs) break;
      sometimes('a read is not confirmed in time');
      this.#unconfirmed.delete(id);
      refuse(set, NOT_IN_TIME);
    }
    if (nowMs < this.#postponedUntilMs || !this.#confirmed.some(({ set }) => set.deadlineMs <= nowMs)) return;
    sometimes('a read times out before its read index is applied');
    const waiting = this.#confirmed;
    this.#confirmed = waiting.filter(({ set }) => set.deadlineMs > nowMs);
    for (const { set } of waiting) if (set.deadlineMs <= nowMs) refuse(set, NOT_IN_TIME);
  }

  /** Refuses all pending reads. */
  stop(): void {
    const sets = [...this.#unconfirmed.values(), ...this.#confirmed.map(({ set }) => set)];
    const waiting = [...Object.values(this.#arriving), this.#barriers].flatMap((batches) =>
      batches.splice(0),
    );
    this.#unconfirmed.clear();
    this.#confirmed = [];
    for (const { done } of waiting) done({ results: [], refusal: STOPPING });
    for (const set of sets) refuse(set, STOPPING);
    this.#batches.stop(STOPPING);
    this.#stale.stop(STOPPING);
  }

  #ask(arrived: PendingBatch[], basis: ReadBasis, throughIndex: Index, nowMs: number): void {
    if (arrived.length === 0) return;
    const batches = arrived.splice(0);
    const id = this.#nextId++;
    const deadlineMs = nowMs + this.#options.answerTimeoutMs;
    this.#unconfirmed.set(id, { batches, throughIndex, basis, askedAtMs: nowMs, deadlineMs });
    this.#options.raft.readIndex(id, basis, nowMs);
  }

  /** Requests a read index, to show stale reads how fresh the state is. It avoids the lease, which trusts other clocks. */
  #askForProof(nowMs: number): number {
    const { raft, planTurn } = this.#options;
    const id = this.#nextId++;
    raft.readIndex(id, 'round', nowMs);
    planTurn();
    return id;
  }

  #take(answers: readonly ReadState[], nowMs: number): void {
    for (const { id, index } of answers) {
      if (this.#stale.onReadIndex(id, index, nowMs)) continue;
      const set = this.#unconfirmed.get(id);
      // The batch has timed out.
      if (set === undefined) continue;
      this.#unconfirmed.delete(id);
      if (set.basis === 'round' && index !== null) this.#stale.onProof(set.askedAtMs, index, nowMs);
      if (index === null) refuse(set, NOT_LEADER);
      else if (set.onConfirmed !== undefined) set.onConfirmed({ type: 'ok' });
      else this.#confirmed.push({ index: Math.max(index, set.throughIndex), set });
    }
  }

  #run(): void {
    if (this.#confirmed.length === 0) return;
    const { store, time } = this.#options;
    const costMax = this.#batches.cost + TURN_COST;
    const ready = this.#confirmed;
    this.#confirmed = [];
    for (const confirmed of ready) {
      const { index, set } = confirmed;
      if (index > store.appliedIndex) {
        sometimes('a confirmed read waits until its read index is applied');
        this.#confirmed.push(confirmed);
        continue;
      }
      const nowMs = time.nowMs();
      let next = 0;
      while (next < set.batches.length && this.#batches.cost < costMax) {
        const { reads, done } = set.batches[next++];
        this.#batches.run(reads, nowMs, done);
      }
      if (next === set.batches.length) continue;
      this.#confirmed.push({ index, set: { ...set, batches: set.batches.slice(next) } });
      this.#options.planTurn();
    }
  }

  #runStale(reads: readonly Read[], { answer }: StaleLevel, done: BatchDone): void {
    const revision: Result = { type: 'count', count: this.#options.store.appliedIndex };
    // Pass time 0, so that stale reads judge expiry by the last applied entry's time and never wait for a new entry.
    this.#batches.run(reads, 0, ({ results, refusal }) => {
      const withRevision = (result: Result): Result =>
        result.type === 'error' ? result : { type: 'list', items: [revision, result] };
      done({ results: answer === 'plain' ? results : results.map(withRevision), refusal });
    });
  }
}

function refuse({ batches, onConfirmed }: ReadSet, why: Result): void {
  for (const { done } of batches) done({ results: [], refusal: why });
  onConfirmed?.(why);
}
