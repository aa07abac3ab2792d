/** A replica's write path up to the log: refuses, encodes and proposes writes and scripts. `proposals.ts` answers them. */

import { maybe, rarely, sometimes } from '../base/rare.ts';
import { witness } from '../base/witness.ts';
import { WAIT_MS_MAX } from '../kinds/vector_set/back_pressure.ts';
import { builtBytes } from '../kv/evaluation/built_bytes.ts';
import { needsSpace } from '../kv/operations/needs_space.ts';
import { isWrite } from '../kv/operations/operation.ts';
import {
  type BatchDone,
  type Caller,
  isUnavailable,
  type RequestBatch,
} from '../kv/operations/request_batch.ts';
import { lendEncodedWrite } from '../kv/operations/write_codec.ts';
import { DEFECT, defectResult } from '../kv/requests/defect.ts';
import type { EntryOrigin } from '../kv/requests/origin.ts';
import { bytesOfFields, type Request, type Write } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import { retiredResult, showsData } from '../kv/retire.ts';
import { mayReach } from '../kv/transactions/reach.ts';
import type { NodeId } from '../raft/message.ts';
import type { Raft } from '../raft/raft.ts';
import type { GroupTime } from './group_time.ts';
import type { Maintenance } from './maintenance.ts';
import { MixedBatches, type MixedBatchesOptions } from './mixed_batches.ts';
import type { Proposals } from './proposals.ts';
import {
  CALLER_GONE,
  DISK_FULL,
  LEADER_OUT_OF_SPACE,
  LEADER_REBUILDS,
  NOT_LEADER,
  refusalResult,
} from './refusal.ts';
import type { ReplicaOptions, WriteGate } from './replica_options.ts';
import type { ReplicaReads } from './replica_reads.ts';
import { ShardAdmission } from './shard/admission.ts';
import { type Decided, decideGuards, hasMissingGuards } from './watch_guards.ts';

interface ReplicaWritesParts extends Pick<MixedBatchesOptions, 'read' | 'confirmThrough'> {
  readonly raft: Raft;
  readonly proposals: Proposals;
  readonly reads: Pick<ReplicaReads, 'postpone'>;
  readonly time: GroupTime;
  readonly maintenance: Pick<Maintenance, 'refusal' | 'canApplyNothing' | 'lacksSpace' | 'vectors'>;
  readonly counts: { proposals: number };
  readonly isStopped: () => boolean;
  readonly transferLeadership: (to: null) => NodeId | null;
  readonly planTurn: () => void;
}

/** A longer commit holds a long answer. It is refused under overload, and its transaction is aborted. */
const URGENT_BYTES_MAX = 256 * 1024;

export class ReplicaWrites {
  readonly queue: MixedBatches;
  gate: WriteGate | null = null;
  readonly #options: ReplicaOptions;
  readonly #parts: ReplicaWritesParts;
  readonly #admission: ShardAdmission;

  constructor(options: ReplicaOptions, parts: ReplicaWritesParts) {
    this.#options = options;
    this.#parts = parts;
    this.#admission = new ShardAdmission(options, parts.raft);
    this.queue = new MixedBatches({
      refusal: () => this.#refusalToWrite() ?? parts.maintenance.refusal ?? this.#refusalToShow(null),
      ...options,
      read: parts.read,
      confirmThrough: parts.confirmThrough,
      planTurn: parts.planTurn,
      decide: (request) =>
        hasMissingGuards(request) ? this.#decide(request, []) : { request, refusal: null },
      mayRehearse: (request) => options.shard !== undefined && isWrite(request) && mayReach(request),
      mustRehearse: (write) => mayReach(write) && this.#admission.mayBeOutOfReach(),
      term: () => parts.raft.term,
      timeMs: () => parts.time.nowMs(),
      propose: (write, timeMs, origin, done) => this.#proposeBatch([write], done, origin, timeMs),
    });
  }

  /** Call it for each client's batch that writes. Returns its callback, which waits while a vector index lags behind the batch. */
  admit(batch: RequestBatch, answer: BatchDone, caller: Caller | null): BatchDone {
    const { backfillPace, answerTimeoutMs } = this.#options;
    const { gate } = this;
    const done = gate?.watch(batch, answer, caller) ?? answer;
    const { pressure } = this.#parts.maintenance.vectors;
    backfillPace?.onClientWrite();
    if (!pressure.isOn || this.#parts.raft.role !== 'leader') return done;
    const delayed = pressure.delayed(batch, Math.min(WAIT_MS_MAX, answerTimeoutMs / 4), done);
    // A refusal must not wait: the router needs it to try the next leader.
    return (outcome) => (outcome.refusal === null ? delayed : done)(outcome);
  }

  /** Proposes a batch of writes. It waits while a script runs, because the script's effects must be the next entry. */
  propose(writes: readonly Write[], done: BatchDone, caller: Caller | null): void {
    const mayWait = this.queue.isRunning;
    if (
      this.#options.shard !== undefined &&
      writes.some(mayReach) &&
      (mayWait || this.#admission.mayBeOutOfReach())
    ) {
      this.queue.add(writes, done, caller);
      return;
    }
    const origin = caller?.origin ? { origin: caller.origin, place: null } : null;
    if (!mayWait) {
      this.#proposeBatch(writes, done, origin);
      return;
    }
    this.queue.hold(() => {
      if (caller?.hasGivenUp === true) done({ results: [], refusal: CALLER_GONE });
      else this.#proposeBatch(writes, done, origin);
    });
  }

  /** A slice of a long entry was applied. That is progress, so the timeouts of all that wait for the entry start again. */
  onLongEntry(): void {
    const { clock, answerTimeoutMs } = this.#options;
    const untilMs = clock.monotonicMs() + answerTimeoutMs;
    this.#parts.proposals.postpone(untilMs);
    this.#parts.reads.postpone(untilMs);
    this.queue.onLongEntry();
  }

  /** Appends an entry for each write, up to the first one that is refused. */
  #proposeBatch(writes: readonly Write[], done: BatchDone, origin: EntryOrigin | null, atMs?: number): void {
    let refusal = this.#refusalToWrite();
    if (refusal !== null) {
      done({ results: [], refusal });
      return;
    }
    if (maybe('unasked-transfer')) this.#parts.transferLeadership(null);
    const { log, clock, answerTimeoutMs } = this.#options;
    const { gate } = this;
    const { raft, proposals, time, counts, planTurn } = this.#parts;
    const first = log.lastIndex + 1;
    const timeMs = atMs ?? time.nowMs();
    let bytes = 0;
    for (const write of writes) {
      refusal = this.#admission.refusalOf(write) ?? gate?.refusalOf(write) ?? this.#refusalToShow(write);
      if (refusal !== null) break;
      const decided = hasMissingGuards(write)
        ? this.#decide(write, writes.slice(0, log.lastIndex + 1 - first))
        : null;
      refusal = decided?.refusal ?? null;
      if (refusal !== null) break;
      let payload: Uint8Array;
      try {
        // The buffer is only borrowed: the log copies it.
        payload = lendEncodedWrite(decided?.refusal === null ? decided.request : write, timeMs, origin);
      } catch (error) {
        refusal = defectResult(error, 'command');
        break;
      }
      refusal = this.#hasSpaceFor(write, payload.length)
        ? this.#append(write, payload, proposals.bytes + bytes)
        : DISK_FULL;
      if (refusal !== null) break;
      this.#admission.onProposed(write, log.lastIndex);
      gate?.onProposed(write, log.lastIndex);
      witness?.onProposed(log.group, log.lastIndex, raft.term, write);
      bytes += payload.length;
    }
    const last = log.lastIndex;
    if (refusal === DISK_FULL) {
      if (last < first) {
        done({ results: this.#refuseForSpace(writes), refusal: null });
        return;
      }
      // The caller resubmits the rest, in which a deletion may follow.
      refusal = null;
    }
    if (refusal !== null && last < first) {
      // Fail the whole run on overload. Otherwise the caller would resubmit the rest at once.
      if (isUnavailable(refusal)) done({ results: [], refusal });
      else
        done({ results: Array<Result>(refusal === DEFECT ? 1 : writes.length).fill(refusal), refusal: null });
      return;
    }
    const deadlineMs = clock.monotonicMs() + answerTimeoutMs;
    counts.proposals += last - first + 1;
    proposals.add({
      first,
      last,
      term: raft.term,
      writes,
      bytes,
      deadlineMs,
      refusal,
      results: [],
      done,
    });
    planTurn();
  }

  /** @param earlier The writes of the same batch that end the log, and are no proposal yet. */
  #decide<R extends Request>(request: R, earlier: readonly Write[]): Decided<R> {
    const { log, stateMachine } = this.#options;
    const { proposals, raft } = this.#parts;
    const pending = proposals.writesOf(
      stateMachine.appliedIndex + 1,
      log.lastIndex - earlier.length,
      raft.term,
    );
    return decideGuards(request, stateMachine, pending?.concat(earlier) ?? null);
  }

  #hasSpaceFor(write: Write, bytes: number): boolean {
    const { diskStatus, stateMachine } = this.#options;
    const storedBytes = bytes + builtBytes(write, stateMachine);
    return diskStatus().space.admits(storedBytes, this.#parts.raft.configuration) || !needsSpace(write);
  }

  /** Refuses the first write, and the following ones up to one that may pass. */
  #refuseForSpace(writes: readonly Write[]): Result[] {
    rarely('a write is refused to keep the reserve of a disk');
    const end = writes.findIndex((write, at) => at > 0 && this.#hasSpaceFor(write, bytesOfFields(write)));
    return Array<Result>(end < 0 ? writes.length : end).fill(DISK_FULL);
  }

  #refusalToWrite(): Result | null {
    if (this.#parts.isStopped() || this.#parts.raft.role !== 'leader') return NOT_LEADER;
    if (this.#parts.maintenance.canApplyNothing) {
      rarely('a leader refuses a write that it could not apply');
      return LEADER_REBUILDS;
    }
    if (!this.#parts.maintenance.lacksSpace) return this.#parts.time.isAwaited ? NOT_LEADER : null;
    rarely('a leader with a full disk refuses a write');
    return LEADER_OUT_OF_SPACE;
  }

  /** @param write Null for a script, or a read among writes. */
  #refusalToShow(write: Write | null): Result | null {
    const { retirement } = this.#options.stateMachine.state;
    return retirement !== undefined && (write === null || showsData(write))
      ? retiredResult(retirement)
      : null;
  }

  /** Returns null on success, otherwise the refusal. */
  #append({ type }: Write, payload: Uint8Array, pendingBytes: number): Result | null {
    if (maybe('spurious-refusal')) return NOT_LEADER;
    // These free locks. After a refusal, the keys would stay locked until the transaction's patience ends.
    const isShortCommit = type === 'txn-commit' && payload.length <= URGENT_BYTES_MAX;
    const priority = type === 'txn-finish' || type === 'txn-inquire' || isShortCommit ? 'urgent' : 'normal';
    const isFull =
      priority === 'normal' &&
      pendingBytes > 0 &&
      pendingBytes + payload.length > this.#options.proposalBytesMax;
    const index = isFull ? 'overloaded' : this.#parts.raft.propose(payload, priority);
    if (typeof index === 'number') return null;
    if (index === 'handing-over') sometimes('a write is refused while leadership is handed over');
    return refusalResult(index, this.#options);
  }
}
