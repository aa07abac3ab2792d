/** The state that all client connections of a node share. */

import { AccessLog, type Refused } from '../../access/access_log.ts';
import { LoginQueues } from '../../access/login_queues.ts';
import { Passwords } from '../../access/passwords.ts';
import { DEFAULT_USER } from '../../access/user.ts';
import type { Clock } from '../../io/clock.ts';
import { COMMAND_TABLE } from '../../kinds/index.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { GroupId } from '../../log/entry.ts';
import { type Commands, DEFAULT_LIMITS, type ProtocolLimits } from '../../protocol/command.ts';
import type { Reply } from '../../protocol/reply.ts';
import { memberOf } from '../../raft/configuration.ts';
import type { NodeId } from '../../raft/message.ts';
import { ScriptCache } from '../../script/script_cache.ts';
import type { ClientState } from '../clients/client_state.ts';
import type { ConnectionLimit } from '../clients/connection_limit.ts';
import type { HostedGroup } from '../cluster/groups/hosted_group.ts';
import type { PieceExchange } from '../cluster/piece_exchange.ts';
import { replicasWithKeys } from '../cluster/placement/shard_status.ts';
import type { Requester } from '../cluster/routing/router_job.ts';
import type { Shards } from '../cluster/shards.ts';
import { ClientMemory, type MemoryHolder } from '../connection/client_memory.ts';
import { CommandStatistics } from '../connection/command_statistics.ts';
import { BackupSource } from '../features/backup/backup_source.ts';
import { BlockedClients } from '../features/blocking/blocked_clients.ts';
import { FeedWaits } from '../features/blocking/feed_wait.ts';
import type { KeyWatches } from '../features/blocking/key_watches.ts';
import { clientLine } from '../features/client_list/client_line.ts';
import { CursorExchange } from '../features/cursors/cursor_exchange.ts';
import { CursorTable } from '../features/cursors/cursor_table.ts';
import { KeyCounts } from '../features/info/key_counts.ts';
import { RateMeter } from '../features/info/rate_meter.ts';
import { LatencyMonitor, type SyncSource } from '../features/latency/latency_monitor.ts';
import { SlowLog } from '../features/latency/slow_log.ts';
import { Monitors } from '../features/monitor/monitors.ts';
import { Notifications } from '../features/pubsub/notifications.ts';
import { PubSub, type PubSubOptions } from '../features/pubsub/pubsub.ts';
import { Functions } from '../features/scripts/functions.ts';
import { ScriptChecks } from '../features/scripts/script_checks.ts';
import { Sentinel } from '../features/sentinel/sentinel.ts';
import { ClusterPorts } from '../features/topology/cluster_ports.ts';
import { Tracking } from '../features/tracking/tracking.ts';
import { BigKeys } from '../features/traffic/big_keys.ts';
import { Traffic } from '../features/traffic/traffic.ts';
import { Users } from '../features/users/users.ts';
import { HttpRefusals } from '../frontends/conversation/http_refusals.ts';
import { DEFAULT_SLOW_LOG, type NodeOptions, secretsOf } from '../options/node_options.ts';
import type { VectorMemory } from '../options/vector_memory.ts';
import type { Bus } from '../peers/bus.ts';

export interface NodeView {
  readonly options: NodeOptions;
  readonly first: HostedGroup;
  readonly groups: ReadonlyMap<GroupId, HostedGroup>;
  readonly shards: Shards;
  readonly connections: ConnectionLimit;
  readonly vectorMemory: VectorMemory;
  readonly watches: KeyWatches;
  readonly pieces: PieceExchange;
  readonly peers: PubSubOptions['peers'];
  readonly bus: Bus;
  readonly syncs: SyncSource;
  readonly port: () => number;
  /** The peer revision that every member is known to understand. */
  readonly commonRevision: () => number;
  readonly status: () => Record<string, string | number>;
  /** Reports a defect of the node, never a client's mistake. */
  readonly onFailure: (error: Error) => void;
}

export type Handler = (args: readonly Uint8Array[], client: ClientState, door: FrontDoor) => Reply;
/** Calls `done` once, possibly before returning. */
export type TaskHandler = (
  args: readonly Uint8Array[],
  client: ClientState,
  door: FrontDoor,
  done: (reply: Reply) => void,
) => void;

export class FrontDoor {
  readonly node: NodeView;
  readonly clock: Clock;
  readonly limits: ProtocolLimits;
  readonly commands: Commands;
  readonly users: Users;
  readonly passwords: Passwords;
  readonly logins: LoginQueues;
  readonly accessLog: AccessLog;
  readonly httpRefusals: HttpRefusals;
  readonly cursors: CursorTable;
  readonly cursorExchange: CursorExchange;
  readonly clusterPorts: ClusterPorts;
  readonly keyCounts: KeyCounts;
  readonly statistics = new CommandStatistics();
  readonly slowLog: SlowLog;
  readonly traffic: Traffic;
  readonly bigKeys: BigKeys;
  readonly latency: LatencyMonitor;
  readonly monitors: Monitors;
  readonly memory: ClientMemory;
  readonly backups: BackupSource;
  readonly feedWaits: FeedWaits;
  readonly blocked: BlockedClients;
  readonly pubsub: PubSub;
  readonly notifications: Notifications;
  readonly tracking: Tracking;
  readonly functions: Functions;
  readonly scripts = new ScriptCache();
  readonly sentinel: Sentinel;
  readonly scriptChecks: ScriptChecks;
  /** Each client with its session. `end` closes a session after its pending replies. `push` writes between two replies. */
  readonly clients = new Map<ClientState, MemoryHolder & { end(): void; push?(bytes: Uint8Array): number }>();

  readonly startedAtMs: number;
  readonly startedAtWallMs: number;
  readonly commandRate: RateMeter;
  /** Totals since the node started. */
  readonly counts = {
    clients: 0,
    rejected: 0,
    commands: 0,
    errors: 0,
    hits: 0,
    misses: 0,
    crossSlotScripts: 0,
    bytesIn: 0,
    bytesOut: 0,
  };

  constructor(node: NodeView) {
    const { options, first } = node;
    const { clock } = options;
    this.node = node;
    this.clock = clock;
    this.monitors = new Monitors(options, (outlet) => this.memory.update(outlet));
    this.limits = {
      ...(options.limits ?? DEFAULT_LIMITS),
      commonRevision: node.commonRevision,
      answers: options.answers,
      tap: this.monitors,
    };
    this.commands = options.commands ?? COMMAND_TABLE;
    this.users = new Users(first, clock);
    this.passwords = new Passwords(secretsOf(options));
    this.logins = new LoginQueues(clock);
    this.accessLog = new AccessLog(clock, options.logger);
    this.httpRefusals = new HttpRefusals(options);
    this.cursors = new CursorTable(options.random);
    this.cursorExchange = new CursorExchange(this.cursors, node.bus, clock);
    this.clusterPorts = new ClusterPorts(options, node.bus);
    this.keyCounts = new KeyCounts(() => replicasWithKeys(node.shards), clock);
    this.slowLog = new SlowLog(clock, options.slowLog ?? DEFAULT_SLOW_LOG);
    this.traffic = new Traffic(clock);
    this.bigKeys = new BigKeys(() => replicasWithKeys(node.shards), clock);
    this.latency = new LatencyMonitor(clock, node.syncs);
    this.memory = new ClientMemory(node.vectorMemory, () => this.clients.values(), options);
    this.pubsub = new PubSub({
      ...options,
      peers: node.peers,
      voters: () => node.first.replica.raft.configuration.voters,
      isMember: () => memberOf(node.first.replica.raft.configuration, options.id) !== undefined,
      memory: this.memory,
      onFailure: node.onFailure,
      onTraffic: () => this.users.keepFresh(),
    });
    this.sentinel = new Sentinel(node, this.pubsub.subscriptions);
    this.notifications = new Notifications(node.shards, clock, this.pubsub, this.limits.databases);
    this.tracking = new Tracking(this);
    this.functions = new Functions(first.router);
    this.backups = new BackupSource(options, node.shards);
    this.feedWaits = new FeedWaits(clock, node.shards.map);
    this.blocked = new BlockedClients({
      clock,
      shards: node.shards,
      random: options.random,
      watches: node.watches,
      commonRevision: node.commonRevision,
      onFailure: node.onFailure,
    });
    this.scriptChecks = new ScriptChecks({ clock, runner: options.luaRunner, onFailure: node.onFailure });
    this.startedAtMs = clock.monotonicMs();
    this.startedAtWallMs = clock.wallMs();
    this.commandRate = new RateMeter(clock);
  }

  /**
   * Updates every client's rights after the users changed. Closes clients whose user or password was removed. An anonymous
   * client stays connected, and may have to log in. A subscriber that has lost one of its channels is closed.
   */
  reviewClients(): void {
    for (const client of this.clients.keys()) {
      const { userName, rights } = client;
      client.review(this.users);
      if (client.rights !== rights) this.tracking.onRightsChanged(client);
      const isLoggedOut = client.rights === null && typeof client.login?.hash === 'string';
      const isRenamed = userName !== DEFAULT_USER && userName !== client.userName;
      if (!isLoggedOut && !isRenamed && (client.rights === rights || client.mayKeepSubscriptions)) continue;
      this.kill(client);
    }
  }

  /** Confirms this node's copy of the users, or that of the functions and, if it is old, that of the users. */
  confirm(
    what: 'users' | 'functions',
    done: (result: Result) => void,
    requester: Requester | null = null,
  ): void {
    if (what === 'users') this.users.confirm(done, requester);
    else
      this.functions.confirm(
        (result) =>
          result.type === 'error' || this.users.isTrusted('request')
            ? done(result)
            : this.users.confirm(done, requester),
        requester,
      );
  }

  /** Call it after the routers have stopped. */
  stop(): void {
    for (const part of [
      this.cursorExchange,
      this.bigKeys,
      this.latency,
      this.feedWaits,
      this.blocked,
      this.notifications,
      this.tracking,
      this.sentinel,
      this.pubsub,
    ])
      part.stop();
  }

  /** The first group has another leader, or none. */
  onLeaderChange(): void {
    this.users.refresh();
    this.sentinel.reviewMaster();
  }

  /** Calls `done` when the first group's leader has answered, or a command would stop waiting for one. */
  awaitLeader(done: () => void, requester: Requester | null = null): void {
    this.users.confirm(done, requester);
  }

  /** A new link to the peer is open. Earlier messages to it may have been lost. */
  onLinkUp(peer: NodeId): void {
    this.clusterPorts.onLinkUp(peer);
    this.sentinel.peers.onLinkUp(peer);
    this.cursorExchange.onLinkUp(peer);
  }

  /** The clients that CLIENT LIST shows. */
  get listedClients(): ClientState[] {
    return [...this.clients.keys()].filter(({ isKilled }) => !isKilled);
  }

  /** Closes the connection after its pending replies. It is unlisted at once, however long the client keeps its end open. */
  kill(client: ClientState): void {
    client.isKilled = true;
    this.pubsub.subscriptions.removeAll(client.subscriber);
    this.clients.get(client)?.end();
  }

  /** See `BlockedClients.unblock`. */
  unblock(client: ClientState, answer: Result): boolean {
    return this.blocked.unblock(client, answer);
  }

  /** The cluster port for a client that came to it, otherwise the first port. */
  portOf({ share }: ClientState): number {
    return share === null ? this.node.port() : this.clusterPorts.own;
  }

  localAddressOf(client: ClientState): string {
    return `${client.connection.localHost ?? ''}:${this.portOf(client)}`;
  }

  /** The client's line in CLIENT LIST. */
  describe(client: ClientState): string {
    const isBlocked = this.blocked.isBlocked(client);
    return clientLine(client, this.clock.monotonicMs(), {
      localAddress: this.localAddressOf(client),
      isBlocked,
    });
  }

  /** Logs a failed authentication that has no session. */
  logDenied(remote: string, object: string, username = ''): void {
    this.accessLog.add({ reason: 'auth', context: 'toplevel', object, username }, remote, `addr=${remote}`);
  }

  noteRefusal(client: ClientState, refused: Refused): void {
    this.accessLog.add(refused, client.connection.remote, this.describe(client));
  }
}
