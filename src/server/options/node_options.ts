/** The options of a node. */

import type { Clock } from '../../io/clock.ts';
import type { Disk, DiskSpace } from '../../io/disk.ts';
import type { Logger, LogLevel } from '../../io/logger.ts';
import type { Address, Network } from '../../io/network.ts';
import { nodeSecrets } from '../../io/node/secrets.ts';
import type { Random } from '../../io/random.ts';
import type { Secrets } from '../../io/secrets.ts';
import type { VectorTuning } from '../../kinds/vector_set/indexes.ts';
import type { ScriptLimits } from '../../kv/transactions/script_limits.ts';
import type { GroupId } from '../../log/entry.ts';
import type { LogOptions } from '../../log/log.ts';
import type { StoreOptions } from '../../lsm/store_options.ts';
import type { Commands, ProtocolLimits } from '../../protocol/command.ts';
import type { Addresses } from '../../raft/configuration.ts';
import type { RaftTiming } from '../../raft/core.ts';
import type { FlowLimits } from '../../raft/flow.ts';
import type { NodeId } from '../../raft/message.ts';
import type { SnapshotLimits } from '../../replica/transfer/snapshots.ts';
import type { LuaRunner } from '../../script/lua_runner.ts';
import type { Charter } from './charter.ts';
import type { NodeLogin, SecurityOptions } from './security.ts';
import type { StandbyOptions } from './standby_options.ts';

/** The default of `connectionsMax`. */
export const CONNECTIONS_MAX = 10_000;

/** The wait for a leader outlasts an election with a split vote, and ends before clients time out: Jedis does after 2 s. */
export const DEFAULT_TIMEOUTS: RouterTimeouts = { noLeaderMs: 1700, answerMs: 10_000 };

export interface NodeOptions {
  /** This node's position in `members`, counted from 1. A node that joined later uses the id that it was assigned. */
  readonly id: NodeId;
  /** The addresses of the founding members, in the same order on all of them. Empty for a node that joined later. */
  readonly members: readonly Address[];
  /** The address to listen on. Default: `members[id - 1]`. */
  readonly listen?: Address;
  /** A second port, at which the node answers as one master of a Redis Cluster; see `cluster_ports.ts`. */
  readonly clusterPort?: number;
  /** The address at which peers reach this node. Default: `members[id - 1]`, else `listen`. */
  readonly address?: Address;
  /** New addresses of members that have moved since the configuration was written; see `envelopedb readdress`. */
  readonly addresses?: Addresses;
  /** The cluster's number, for a node that joined later; see `Hello`. */
  readonly cluster?: number;
  /** What the founders agreed on, if they did. The node passes it on to a founder that starts late. */
  readonly charter?: Charter;
  /** The numbers of earlier clusters that the operator has given up; see `earlier_cluster.ts`. */
  readonly retiredClusters?: readonly number[];
  /** A random number that identifies the data directory, or 0. Peers refuse this node if it returns with another one. */
  readonly identity?: number;
  /** Nodes that fail together, such as those of one machine, share a zone. Default: a zone of its own. */
  readonly zone?: string;
  readonly directory: string;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly network: Network;
  readonly random: Random;
  readonly logger: Logger;
  /** Default: the cryptography of Node.js. */
  readonly secrets?: Secrets;
  readonly security?: SecurityOptions;
  /** Lets a new node into a cluster that needs a login, where it has neither the cluster secret nor a node's certificate. */
  readonly login?: NodeLogin | undefined;
  /** The product's version, for INFO here and at the peers. */
  readonly version?: string;
  /** Returns the resource usage of the process, which INFO reports. */
  readonly processUsage?: () => Readonly<
    Record<'id' | 'memoryBytes' | 'peakBytes' | 'machineBytes' | 'userSeconds' | 'systemSeconds', number> & {
      os: string;
    }
  >;
  /** Returns null if the space is unknown. The node then keeps no reserve: see `disk/disk_reserve.ts`. */
  readonly diskSpace?: () => DiskSpace | null;
  /** The free space that only deletions may use. Default, and 0: an eighth of the disk, at most 512 MiB. */
  readonly diskReserveBytes?: number;
  /** `CONFIG SET loglevel` changes this. */
  readonly logging?: { level: LogLevel | 'silent' };
  /** A port that answers only as a sentinel, and needs no login. */
  readonly sentinelPort?: number;
  /** The masters that SENTINEL MASTERS lists. */
  readonly sentinelNames?: readonly string[];
  /** What HELLO calls the server. Default: `redis`. */
  readonly serverName?: string;
  readonly slowLog?: SlowLogLimits;
  /** The private memory of the process; see `memory_plan.ts`. By default clients get 1 GiB. */
  readonly memoryBytes?: number;
  readonly timing?: RaftTiming;
  readonly flow?: Partial<FlowLimits>;
  readonly snapshots?: Partial<SnapshotLimits>;
  /** See `CoreOptions`; the same on all nodes. */
  readonly clockDriftPpmMax?: number | null;
  /** See `SteadyTimeOptions`. */
  readonly clockSettlingMs?: number;
  /** For tests of upgrades: the node announces this earlier peer revision, and proposes no later kind of entry. */
  readonly peerRevision?: number;
  /** The common revision does not rise above this one until `MEMBER FINISHUPGRADE`. At least `OLDEST_PEER_REVISION`; 0: no hold. */
  readonly holdRevision?: number;
  /** See `StateDigest`. Default: 1024. Nodes with different values do not compare their states. */
  readonly digestWindowEntries?: number;
  readonly limits?: ProtocolLimits;
  /** Default: `COMMAND_TABLE`. */
  readonly commands?: Commands;
  readonly timeouts?: RouterTimeouts;
  readonly log?: Tuning<LogOptions>;
  readonly store?: Tuning<StoreOptions>;
  readonly vectors?: VectorTuning | undefined;
  readonly scriptLimits?: ScriptLimits;
  /** Runs long scripts. By default they run on this thread, as in the simulator. */
  readonly luaRunner?: LuaRunner;
  /** Limit on open connections, including those of peers. Further clients get an error and are closed. */
  readonly connectionsMax?: number;
  /** A client that does nothing for this long is closed. Default, and 0: never. */
  readonly idleTimeoutSeconds?: number;
  /** The file descriptors that connections and shards may use together. By default there is no limit. */
  readonly descriptorsMax?: number;
  /** Makes a standalone node the front of a standby: it serves what `Node.standby` is shown, and takes no writes. */
  readonly standby?: StandbyOptions;
  /** With it, a promoted node dials its old primary. Default: `network`. */
  readonly primaryNetwork?: Pick<Network, 'connect'>;
  /** Called after a fatal error has stopped the node. */
  readonly onFailure: (error: Error) => void;
}

export function secretsOf(options: Pick<NodeOptions, 'secrets'>): Secrets {
  return options.secrets ?? nodeSecrets;
}

export type Tuning<Options> = Omit<Options, 'disk' | 'directory' | 'clock' | 'logger'>;

/** Every node hosts this group. It has the members, the users and the settings, and all keys until the first split. */
export const FIRST_GROUP: GroupId = 1;

export interface RouterTimeouts {
  /** How long a batch waits for a leader. */
  readonly noLeaderMs: number;
  /** How long a batch waits for its results in total. */
  readonly answerMs: number;
}

export interface SlowLogLimits {
  /** A negative value turns the slow log off. */
  readonly slowMs: number;
  readonly entriesMax: number;
}

export const DEFAULT_SLOW_LOG: SlowLogLimits = { slowMs: 100, entriesMax: 128 };

export const SLOW_ENTRIES_MAX = 10_000;
