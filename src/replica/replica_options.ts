/** What a replica is made of: its parts of the disk, its seams, and how it reaches others. */

import type { Clock } from '../io/clock.ts';
import type { Disk } from '../io/disk.ts';
import type { Logger } from '../io/logger.ts';
import type { Random } from '../io/random.ts';
import type { VectorTuning } from '../kinds/vector_set/indexes.ts';
import type { Interpreter } from '../kv/evaluation.ts';
import type { Write } from '../kv/request.ts';
import type { Result } from '../kv/result.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import type { GroupLog } from '../log/group_log.ts';
import type { Store } from '../lsm/store.ts';
import type { Addresses, Configuration } from '../raft/configuration.ts';
import type { RaftTiming } from '../raft/core.ts';
import type { FlowLimits } from '../raft/flow.ts';
import type { NodeId } from '../raft/message.ts';
import type { Raft } from '../raft/raft.ts';
import type { DiskStatus } from './disk_status.ts';
import type { HardStateFile } from './hard_state_file.ts';
import type { TimedMessage } from './message_codec.ts';
import type { SnapshotMessage } from './transfer/codec.ts';
import type { SnapshotLimits } from './transfer/snapshots.ts';

export interface ReplicaOptions {
  readonly id: NodeId;
  /** Who belongs to the group as long as no entry says more; nobody: this node waits to be told. */
  readonly founders: Configuration;
  /** See `readdressed`. */
  readonly addresses: Addresses;
  readonly timing: RaftTiming;
  readonly flow: FlowLimits;
  /** See `CoreOptions`. */
  readonly clockDriftPpmMax: number | null;
  readonly disk: Disk;
  readonly diskStatus: () => DiskStatus;
  /** Where a fetched snapshot goes. */
  readonly directory: string;
  readonly snapshots: SnapshotLimits;
  readonly log: GroupLog;
  readonly hardState: HardStateFile;
  readonly store: Store;
  readonly stateMachine: StateMachine;
  /** Not null: a member runs a version that could not apply this. */
  readonly upgradeRefusal?: (write: Write) => Result | null;
  readonly vectors?: VectorTuning | undefined;
  readonly interpret: Interpreter;
  readonly clock: Clock;
  /** See `SteadyTimeOptions`. */
  readonly clockSettlingMs?: number | undefined;
  readonly random: Random;
  readonly logger: Logger;
  /** A proposal that is not decided after this long is answered `unknown`, a read `unavailable`. */
  readonly answerTimeoutMs: number;
  /** Payload bytes proposed and not applied yet; more is refused. */
  readonly proposalBytesMax: number;
  /** Best effort; a message that cannot be sent is dropped and `onPeerReset` called. */
  readonly send: (to: NodeId, message: TimedMessage) => void;
  /** As `send`, of what nodes say to each other to fetch a snapshot. */
  readonly sendSnapshot: (to: NodeId, message: SnapshotMessage) => void;
  /** The peer is not known to speak revision 3 of the protocol. */
  readonly isEarlier: (peer: NodeId) => boolean;
  /** The revision of the protocol that every member is known to understand; absent: this node's own. */
  readonly commonRevision?: () => number;
  /** Sends the gathered messages, writes the log's pending records and starts their sync. */
  readonly flush: () => void;
  /** The replica met damage or a failed disk and must not go on. */
  readonly onFailure: (error: Error) => void;
}

/** How a request is answered: called once. */
export type Done = (result: Result) => void;

/** The consensus core, to look at. */
export type RaftView = Omit<
  Raft,
  | 'tick'
  | 'postponeElection'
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
