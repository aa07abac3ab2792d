/** Everything that a replica needs: its storage, its seams, and callbacks to reach its peers. */

import type { Clock } from '../io/clock.ts';
import type { Disk } from '../io/disk.ts';
import type { Logger } from '../io/logger.ts';
import type { Random } from '../io/random.ts';
import type { VectorTuning } from '../kinds/vector_set/indexes.ts';
import type { Interpreter } from '../kv/evaluation/evaluation.ts';
import type { BatchDone, Caller, RequestBatch } from '../kv/operations/request_batch.ts';
import type { Write } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import type { ScriptLimits } from '../kv/transactions/script_limits.ts';
import type { Entry, Index, Term } from '../log/entry.ts';
import type { GroupLog } from '../log/group_log.ts';
import type { Store } from '../lsm/store.ts';
import type { Addresses, Configuration } from '../raft/configuration.ts';
import type { RaftTiming } from '../raft/core.ts';
import type { FlowLimits } from '../raft/flow.ts';
import type { NodeId } from '../raft/message.ts';
import type { Raft } from '../raft/raft.ts';
import type { BackfillPace } from './backfill_pace.ts';
import type { DiskStatus } from './disk_status.ts';
import type { HardStateFile } from './hard_state_file.ts';
import type { TimedMessage } from './message_codec.ts';
import type { OpenAnswers } from './open_answers.ts';
import type { ResultBudget } from './recent_results.ts';
import type { ReplayBudget } from './replay_budget.ts';
import type { SnapshotMessage } from './transfer/codec.ts';
import type { SnapshotLimits } from './transfer/snapshots.ts';
import type { Turns } from './turns.ts';

/** What a shard's replica needs from its node. */
export interface ShardHooks {
  /** The shard's first slot. */
  readonly first: number;
  /** When data last arrived from the peer's node. */
  readonly heardAtMs: (peer: NodeId) => number;
  /** Whether that node reports that it leads in this term, and sleeps with its log ending at this index. */
  readonly sleepsAt: (leader: NodeId, term: Term, index: Index) => boolean;
  readonly afterTurn: () => void;
}

export interface ReplicaOptions {
  readonly id: NodeId;
  /** The initial configuration. Empty on a node that waits to join a group. */
  readonly founders: Configuration;
  /** Address overrides: see `readdressed`. */
  readonly addresses: Addresses;
  readonly timing: RaftTiming;
  readonly flow: FlowLimits;
  /** See `CoreOptions`. */
  readonly clockDriftPpmMax: number | null;
  readonly disk: Disk;
  readonly diskStatus: () => DiskStatus;
  /** The directory for fetched snapshots. */
  readonly directory: string;
  readonly snapshots: SnapshotLimits;
  readonly log: GroupLog;
  readonly hardState: HardStateFile;
  readonly store: Store;
  readonly stateMachine: StateMachine;
  /** Returns an error if some member runs a version that cannot apply this write. */
  readonly upgradeRefusal?: (write: Write) => Result | null;
  readonly vectors?: VectorTuning | undefined;
  readonly backfillPace?: BackfillPace;
  readonly openAnswers?: OpenAnswers;
  /** Shared by the node's replicas. */
  readonly resultBudget?: ResultBudget;
  readonly replayBudget?: ReplayBudget;
  readonly interpret: Interpreter;
  readonly scriptLimits?: ScriptLimits | undefined;
  readonly clock: Clock;
  /** See `SteadyTimeOptions`. */
  readonly clockSettlingMs?: number | undefined;
  readonly random: Random;
  readonly logger: Logger;
  /** After this long, a pending write is answered `unknown` and a pending read `unavailable`. */
  readonly answerTimeoutMs: number;
  /** Limit on the payload bytes that are proposed and not yet applied. */
  readonly proposalBytesMax: number;
  /** Best effort; a message that cannot be sent is dropped and `onPeerReset` called. */
  readonly send: (to: NodeId, message: TimedMessage) => void;
  /** Like `send`, for snapshot and digest messages. */
  readonly sendSnapshot: (to: NodeId, message: SnapshotMessage) => void;
  /** The revision of the protocol that every member is known to understand. */
  readonly commonRevision: () => number;
  readonly turns: Turns;
  /** Called for each script that a split might slow down, because it does not keep to the slot of its first key. */
  readonly onCrossSlot?: () => void;
  /** Set if the group is a shard. */
  readonly shard?: ShardHooks | undefined;
  /**
   * Called before the replica applies a split. Returns false until this node has created the new shard from the store as it
   * is now, and then calls `Replica.review`.
   */
  readonly prepareSplit?: (entry: Entry, at: number) => boolean;
  /** Reports fatal damage or a failed disk. The replica must then be stopped. */
  readonly onFailure: (error: Error) => void;
}

/** Lets the server delay writes at the leader, so that blocked clients are served first. */
export interface WriteGate {
  /** Returns the batch's callback, which executes the batch again if `refusalOf` has refused its first write. */
  watch(batch: RequestBatch, done: BatchDone, caller: Caller | null): BatchDone;
  refusalOf(write: Write): Result | null;
  onProposed(write: Write, index: Index): void;
  onApplied(): void;
  /** Refuses the delayed batches. The replica must already be stopped. */
  stop(): void;
}

/** Receives the result of a request, exactly once. */
export type Done = (result: Result) => void;

/** The read-only part of `Raft`. */
export type RaftView = Omit<
  Raft,
  | 'tick'
  | 'postponeElection'
  | 'resume'
  | 'campaign'
  | 'limitCommit'
  | 'setDiskAdvice'
  | 'propose'
  | 'readIndex'
  | 'onDurable'
  | 'onHardStateDurable'
  | 'onPeerReset'
  | 'onPeerLost'
  | 'takeOutput'
  | 'step'
  | 'transferLeadership'
  | 'changeMembership'
  | 'restore'
  | 'learn'
>;
