/** How a node is set up. */

import type { Clock } from '../io/clock.ts';
import type { Disk } from '../io/disk.ts';
import type { Logger, LogLevel } from '../io/logger.ts';
import type { Address, Network } from '../io/network.ts';
import { nodeSecrets } from '../io/node/secrets.ts';
import type { Random } from '../io/random.ts';
import type { Secrets } from '../io/secrets.ts';
import type { VectorTuning } from '../kinds/vector_set/indexes.ts';
import type { GroupId } from '../log/entry.ts';
import type { LogOptions } from '../log/log.ts';
import type { StoreOptions } from '../lsm/store_options.ts';
import type { Commands, ProtocolLimits } from '../protocol/command.ts';
import type { Addresses } from '../raft/configuration.ts';
import type { RaftTiming } from '../raft/core.ts';
import type { FlowLimits } from '../raft/flow.ts';
import type { NodeId } from '../raft/message.ts';
import type { SnapshotLimits } from '../replica/transfer/snapshots.ts';
import type { LuaRunner } from '../script/lua_runner.ts';
import type { SlowLogLimits } from './front/slow_log.ts';
import type { RouterTimeouts } from './routing/router_options.ts';
import type { SecurityOptions } from './security.ts';

/** `connectionsMax`, unless said otherwise. */
export const CONNECTIONS_MAX = 10_000;

/** The wait for a leader outlasts an election with a split vote, and ends before clients time out: Jedis does after 2 s. */
export const DEFAULT_TIMEOUTS: RouterTimeouts = { noLeaderMs: 1700, answerMs: 10_000 };

export interface NodeOptions {
  /** Place of this node in `members`, from 1; of a node that was added later, the number that it was given. */
  readonly id: NodeId;
  /**
   * The address of every node that the group was founded with, in the same order on all of them. None for a node that was
   * added later: it is told.
   */
  readonly members: readonly Address[];
  /** Where to listen; `members[id - 1]` unless the node is reached under another address, or was added later. */
  readonly listen?: Address;
  /** Where the others reach this node; `members[id - 1]`, or where it listens, unless said. */
  readonly address?: Address;
  /** Where members are reached that have moved since the group's configuration was written; see `envelopedb readdress`. */
  readonly addresses?: Addresses;
  /** What a node that was added later was told of its group: see `Hello`. */
  readonly cluster?: number;
  /** Of the data directory, drawn when it was made: whoever has met it refuses another one under this number. 0: none. */
  readonly identity?: number;
  /**
   * The groups that this node hosts, the same on all nodes; one, of the number 1, unless said. Each has its own leader,
   * members and data; they share the log, its syncs, and one connection to each peer.
   */
  readonly groups?: readonly GroupId[];
  readonly directory: string;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly network: Network;
  readonly random: Random;
  readonly logger: Logger;
  /** Node's own cryptography unless said otherwise. */
  readonly secrets?: Secrets;
  readonly security?: SecurityOptions;
  /** The product's version, for INFO. */
  readonly version?: string;
  /** For INFO. */
  readonly processUsage?: () => Readonly<
    Record<'id' | 'memoryBytes' | 'userSeconds' | 'systemSeconds', number>
  >;
  /** For INFO and metrics; null: it cannot be told. */
  readonly diskSpace?: () => { readonly freeBytes: number; readonly totalBytes: number } | null;
  /** `CONFIG SET loglevel` changes this. */
  readonly logging?: { level: LogLevel | 'silent' };
  readonly slowLog?: SlowLogLimits;
  /** For memtables, caches and clients together; see `memory_plan.ts`. Left out: 1 GiB for clients. */
  readonly memoryBytes?: number;
  readonly timing?: RaftTiming;
  readonly flow?: Partial<FlowLimits>;
  readonly snapshots?: Partial<SnapshotLimits>;
  /** See `CoreOptions`; the same on all nodes. */
  readonly clockDriftPpmMax?: number | null;
  /** See `SteadyTimeOptions`. */
  readonly clockSettlingMs?: number;
  /** See `StateDigest`; 1024 unless said. Nodes that do not agree on it do not compare what they have applied. */
  readonly digestWindowEntries?: number;
  readonly limits?: ProtocolLimits;
  /** What clients may send; `COMMAND_TABLE` unless said otherwise. */
  readonly commands?: Commands;
  readonly timeouts?: RouterTimeouts;
  readonly log?: Tuning<LogOptions>;
  readonly store?: Tuning<StoreOptions>;
  readonly vectors?: VectorTuning | undefined;
  /** Runs long scripts. Left out: they run on this thread, as in the simulator. */
  readonly luaRunner?: LuaRunner;
  /** Connections at a time, those of other nodes counted; a further client is told so and its connection closed. */
  readonly connectionsMax?: number;
  /** The node met what it cannot go on with. It has stopped. */
  readonly onFailure: (error: Error) => void;
}

export function secretsOf(options: NodeOptions): Secrets {
  return options.secrets ?? nodeSecrets;
}

export type Tuning<Options> = Omit<Options, 'disk' | 'directory' | 'clock' | 'logger'>;

/** The group that connections address until they say otherwise, and the one that every node hosts. */
export const FIRST_GROUP: GroupId = 1;
