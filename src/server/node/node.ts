/**
 * One node: recovers its files, hosts its groups and opens its ports. The same class runs on real I/O in production and on
 * simulated I/O in `sim`.
 *
 * Start order: term and vote, log, tables, replica, ports. So no request reaches a node before it has recovered. Damage that
 * other replicas cannot repair, or a failed disk, stops the node (`onFailure`) before it can give a wrong answer.
 */

import { formatAddress } from '../../base/address.ts';
import { assert } from '../../base/assert.ts';
import { type Outcome, toError } from '../../base/errors.ts';
import { utf8 } from '../../codec/bytes.ts';
import type { Timer } from '../../io/clock.ts';
import type { GroupId } from '../../log/entry.ts';
import type { GroupLog } from '../../log/group_log.ts';
import type { Log } from '../../log/log.ts';
import { closeFlushed } from '../../lsm/close_flushed.ts';
import { ResidentBudget } from '../../lsm/resident_budget.ts';
import type { Store } from '../../lsm/store.ts';
import { type Commands, DEFAULT_LIMITS } from '../../protocol/command.ts';
import { DEFAULT_TIMING } from '../../raft/core.ts';
import { BackfillPace } from '../../replica/backfill_pace.ts';
import type { HardStateFile } from '../../replica/hard_state_file.ts';
import { MessageEncoder } from '../../replica/message_codec.ts';
import { ResultBudget } from '../../replica/recent_results.ts';
import { ReplayBudget } from '../../replica/replay_budget.ts';
import type { Replica } from '../../replica/replica.ts';
import { type Flush, Turns } from '../../replica/turns.ts';
import { Clients } from '../clients/clients.ts';
import { DiskMonitor } from '../cluster/disk/disk_monitor.ts';
import { fitToDisk } from '../cluster/disk/disk_plan.ts';
import { hostGroup, type SharedParts } from '../cluster/groups/host_group.ts';
import type { HostedGroup } from '../cluster/groups/hosted_group.ts';
import { type NodeParts, openParts, releaseParts } from '../cluster/groups/node_opening.ts';
import { PieceExchange } from '../cluster/piece_exchange.ts';
import { ShardReadiness } from '../cluster/placement/shard_readiness.ts';
import { degradedShards, shardsWithoutLeader } from '../cluster/placement/shard_status.ts';
import { Fence } from '../cluster/routing/fence.ts';
import type { Router } from '../cluster/routing/router.ts';
import { Shards } from '../cluster/shards.ts';
import type { MakeStandby, StandbyFront } from '../cluster/standby/front.ts';
import { WriteAdmission } from '../connection/write_admission.ts';
import { assertNoEarlierCluster } from '../discovery/earlier_cluster.ts';
import { Introduction } from '../discovery/introduction.ts';
import { COMMAND_TABLE } from '../features/command_table.ts';
import { CURSORS } from '../features/cursors/index.ts';
import { PROMOTION } from '../features/promotion/index.ts';
import { PUBSUB } from '../features/pubsub/index.ts';
import { RunningFeatures } from '../features/running_features.ts';
import { USERS } from '../features/users/index.ts';
import { setUser } from '../features/users/user_commands.ts';
import type { Users } from '../features/users/users.ts';
import { HEAP_GROWTH, memoryPlan } from '../options/memory_plan.ts';
import { FIRST_GROUP, type NodeOptions } from '../options/node_options.ts';
import { QueryMemory } from '../options/query_memory.ts';
import { PROOF_ADVICE } from '../options/security.ts';
import { VectorMemory } from '../options/vector_memory.ts';
import { Keyring } from '../peers/keyring.ts';
import { Peers } from '../peers/peers.ts';
import { assembleFrontends, type Frontends } from './frontends.ts';
import { Listeners } from './listeners.ts';
import { type NotReady, nodeStatus, ONLY_RESERVE, whyNotReady } from './node_status.ts';
import { Shutdown, type ShutdownOptions } from './shutdown.ts';

export type { NodeOptions } from '../options/node_options.ts';

interface Internals {
  readonly options: NodeOptions;
  readonly commands: Commands;
  readonly log: Log;
  readonly peers: Peers;
  readonly shards: Shards;
  readonly pieces: PieceExchange;
  readonly vectorMemory: VectorMemory;
  readonly clients: Clients;
  readonly features: RunningFeatures;
  readonly frontends: Frontends;
}

export class Node {
  readonly replica: Replica;
  readonly groupLog: GroupLog;
  readonly store: Store;
  readonly hardState: HardStateFile;
  readonly diskMonitor: DiskMonitor;
  /** Called when the node stops serving, in order or after a failure. */
  onStopped: () => void = () => {};
  #onReplaced: (() => void) | null = null;
  readonly #options: NodeOptions;
  readonly #commands: Commands;
  readonly #log: Log;
  readonly #groups = new Map<GroupId, HostedGroup>();
  /** Those of the hosted groups, and of the shards that lie on other nodes. */
  readonly #routers = new Map<GroupId, Router>();
  readonly #shards: Shards;
  readonly #shardReadiness: ShardReadiness;
  readonly #peers: Peers;
  readonly #vectorMemory: VectorMemory;
  readonly #pieces: PieceExchange;
  readonly #features = new RunningFeatures();
  readonly #clients: Clients;
  readonly #frontends: Frontends;
  readonly #listeners: Listeners;
  /** The membership that was logged last. */
  #loggedMembers = '';
  /** Closes the links to removed members, after a delay that lets them learn of their removal. */
  #unlinkTimer: Timer | null = null;
  #introduction: Introduction | null = null;
  #shutdown: Shutdown | null = null;
  #stopped = false;

  /**
   * Recovers and starts a node. Calls `done` once the node listens.
   * @param makeStandby It goes with the option `standby`.
   */
  static open(given: NodeOptions, done: (outcome: Outcome<Node>) => void, makeStandby?: MakeStandby): void {
    const fitted = fitToDisk(given);
    let residents: ResidentBudget;
    try {
      assertNoEarlierCluster(given);
      residents = new ResidentBudget(memoryPlan(fitted).resident_set / HEAP_GROWTH);
    } catch (error) {
      given.clock.later(() => done({ ok: false, error: toError(error) }));
      return;
    }
    const monitor = new DiskMonitor({ ...given, runBuilder: given.store?.runBuilder ?? undefined });
    const { disk, runBuilder } = monitor;
    const store = {
      ...fitted.store,
      residents,
      space: monitor.reserve.shared,
      ...(runBuilder && { runBuilder }),
    };
    const options = { ...fitted, disk, store };
    openParts(options, (parts) => {
      if (!parts.ok) {
        monitor.stop();
        done(parts);
        return;
      }
      const term = Math.max(...parts.value.groups.map(({ hardState }) => hardState.initial.term));
      Keyring.open(options, term, (keyring) => {
        try {
          if (!keyring.ok) throw keyring.error;
          const node = new Node(options, parts.value, monitor, keyring.value, makeStandby);
          node.#start();
          done({ ok: true, value: node });
        } catch (error) {
          if (keyring.ok) keyring.value.stop();
          monitor.stop();
          releaseParts(parts.value);
          done({ ok: false, error: toError(error) });
        }
      });
    });
  }

  private constructor(
    options: NodeOptions,
    { log, groups }: NodeParts,
    diskMonitor: DiskMonitor,
    keyring: Keyring,
    makeStandby: MakeStandby | undefined,
  ) {
    const vectorMemory = new VectorMemory(options);
    this.#options = options;
    this.diskMonitor = diskMonitor;
    this.#log = log;
    const onFailure = (error: Error): void => this.#fail(error);
    const [firstParts, ...shardParts] = groups;
    const peers = new Peers(options, this.#groups, this.#routers, firstParts, keyring, onFailure);
    this.#peers = peers;
    log.onFailure = onFailure;
    log.onRest = () => {
      for (const { store } of this.#groups.values()) store.rest();
    };
    const features = this.#features;
    const { events } = features;
    this.#commands = options.commands ?? COMMAND_TABLE;
    this.#vectorMemory = vectorMemory;
    this.#pieces = new PieceExchange(options, peers.bus, onFailure);
    const shared: SharedParts = {
      openAnswers: this.#pieces.answers,
      resultBudget: new ResultBudget(),
      replayBudget: new ReplayBudget(),
      forwardedWrites: new WriteAdmission(options.clock),
      fence: new Fence(),
      options,
      log,
      peers,
      diskMonitor,
      encoder: new MessageEncoder(),
      vectorMemory,
      queryMemory: new QueryMemory(options, vectorMemory),
      commands: this.#commands,
      backfillPace: new BackfillPace(),
      cursors: () => features.stateOf(CURSORS).cursors,
      audienceOf: (message) => features.stateOf(PUBSUB).pubsub.subscriptions.audienceOf(message),
      onFailure,
      first: () => first,
      onHosted: (hosted) => events.group(hosted),
      onCrossSlot: () => this.#clients.counts.crossSlotScripts++,
      prepareSplit: (parent, entry, at) => this.#shards.prepareSplit(parent, entry, at),
      turns: new Turns(options.clock, (what) => this.#flush(what), onFailure),
    };
    const first: HostedGroup = hostGroup(firstParts, shared);
    first.replica.onLeaderChange = () => {
      first.router.onLeaderChange();
      events.leaderChange();
      peers.upgrade.review();
    };
    first.replica.onMembersChange = () => this.#onMembersChange();
    this.#groups.set(FIRST_GROUP, first);
    this.#routers.set(FIRST_GROUP, first.router);
    this.store = first.store;
    this.hardState = first.hardState;
    this.groupLog = first.log;
    this.replica = first.replica;
    const shards = new Shards({
      closeAnswer: (source) => this.#pieces.close(source),
      shared,
      makeStandby,
      groups: this.#groups,
      routers: this.#routers,
    });
    this.#shards = shards;
    this.#shardReadiness = new ShardReadiness(shards);
    peers.onLinkUp = (peer) => {
      shards.gossip.onPeerReset(peer);
      events.linkUp(peer);
    };
    const clients = new Clients({ shards, budget: vectorMemory, port: () => this.port, events });
    clients.memory.queries = shared.queryMemory;
    this.#clients = clients;
    this.#frontends = this.#startFeatures();
    const { users, refusals } = features.stateOf(USERS);
    this.#listeners = new Listeners({
      options,
      peers,
      groups: this.#groups,
      routers: this.#routers,
      shards,
      clients,
      frontends: this.#frontends,
      ownPorts: features.ports(),
      users,
      refusals,
      onFailure,
    });
    this.#followSystemValues(users);
    shards.onRetirement = () => {
      events.retirement();
      this.#tellReplaced();
    };
    shards.onStandbys = () => events.standbys();
    if (shards.standby !== null) {
      shards.standby.onMoment = (early) => events.moment(early);
      shards.standby.onLockedOut = () => {
        for (const client of clients.listed) clients.kill(client);
      };
    }
    shards.open(shardParts);
    this.#peers.linkMembers();
  }

  get groups(): ReadonlyMap<GroupId, HostedGroup> {
    return this.#groups;
  }

  /** Null unless the node was opened with `standby`. */
  get standby(): StandbyFront | null {
    return this.#shards.standby;
  }

  /** The port that the node listens on, or 0 until it is open. */
  get port(): number {
    return this.#listeners.port;
  }

  /** Clients must log in, as far as this node knows. */
  get needsLogin(): boolean {
    return !this.#features.stateOf(USERS).users.isOpen;
  }

  /** Peers must prove that they belong, because clients need a login. */
  get isGuarded(): boolean {
    return this.#peers.trust.isGuarded;
  }

  /** Why the node serves nobody, or null. It asks its leader for the users meanwhile. */
  whyClosed(): string | null {
    const { users } = this.#features.stateOf(USERS);
    if (!users.areKnown && !this.isStopped) users.refresh();
    return users.refusalOf();
  }

  /** Like `ACL SETUSER` without a login, for the program that runs the node. */
  setUser(name: string, rules: readonly string[], done: (error: Error | null) => void): void {
    setUser(
      [name, ...rules].map(utf8),
      { commands: this.#commands, shards: this.#shards, ...this.#features.stateOf(USERS) },
      (reply) => done(reply.type === 'error' ? new Error(reply.text) : null),
    );
  }

  /** Calls `done` once, when a standby serves in the place of this node's cluster. */
  whenReplaced(done: () => void): void {
    this.#onReplaced = done;
    this.#tellReplaced();
  }

  #tellReplaced(): void {
    const [{ retirement }, done] = [this.#shards, this.#onReplaced];
    if (retirement?.isServing !== true || done === null) return;
    this.#onReplaced = null;
    done();
  }

  /** For a retired node: whether a follower or a backup may still need its log, and how it has retired. */
  get parting(): { readonly hasFollowers: boolean; readonly isPlanned: boolean } {
    const { last } = this.#features.stateOf(PROMOTION);
    return { hasFollowers: last.remain, isPlanned: last.hasSeenPlannedSwitch };
  }

  /** The node has stopped or is shutting down. */
  get isStopped(): boolean {
    return this.#stopped || this.#shutdown !== null;
  }

  /** The fields of the node's INFO section. */
  status(): Record<string, string | number> {
    return nodeStatus(this.#shards, this.#clients, this.diskMonitor, this.whyNotReady());
  }

  /** Empty if the node is ready for clients. */
  whyNotReady(): NotReady[] {
    if (this.isStopped) return ['stopping'];
    const { status } = this.diskMonitor;
    const reasons = new Set(
      [...this.#groups.values()].flatMap((hosted) =>
        whyNotReady(hosted, status).filter((why) => hosted.group === FIRST_GROUP || why === 'disk full'),
      ),
    );
    if (this.#shardReadiness.isCatchingUp || this.standby?.moment === null || this.#shards.fence.isHolding)
      reasons.add('catching up');
    if (this.#shards.retirement !== null) reasons.add('retired');
    if (this.standby?.isLockedOut === true) reasons.add('locked out');
    if (reasons.size === 0) this.#shardReadiness.onReady();
    return [...reasons];
  }

  /** The answer of /readyz. A degraded or leaderless shard is so on every node alike, so it is named but is no reason. */
  readiness(): { readonly isReady: boolean; readonly text: string } {
    const reasons = this.whyNotReady();
    const down = shardsWithoutLeader(this.#shards);
    const lines: string[] = reasons.length === 0 ? ['ok'] : [...reasons];
    const degraded = degradedShards(this.#shards);
    if (this.diskMonitor.reserve.level === 'short') lines.push(`disk full: ${ONLY_RESERVE}`);
    if (reasons.length > 0 && this.#peers.trust.isRefused)
      lines.push(`the cluster needs a login, and refuses this node: ${PROOF_ADVICE}`);
    if (down.length > 0) lines.push(`shards without a leader: ${down.join(' ')}`);
    if (degraded.length > 0) lines.push(`degraded shards: ${degraded.join(' ')}`);
    return { isReady: reasons.length === 0, text: lines.join('\n') };
  }

  /** For the admin port and the simulator; not a stable interface. */
  get internals(): Internals {
    return {
      options: this.#options,
      commands: this.#commands,
      log: this.#log,
      peers: this.#peers,
      shards: this.#shards,
      pieces: this.#pieces,
      vectorMemory: this.#vectorMemory,
      clients: this.#clients,
      features: this.#features,
      frontends: this.#frontends,
    };
  }

  /**
   * Shuts down gracefully: transfers leadership, answers pending requests (both within a time limit), syncs the log,
   * flushes and closes the files. If the node is already stopping, `done` is called at once.
   */
  stop(done: (error: Error | null) => void, pace: ShutdownOptions['pace'] = 'graceful'): void {
    if (this.isStopped) {
      done(null);
      return;
    }
    const { clock, logger, timing = DEFAULT_TIMING } = this.#options;
    this.#shutdown = new Shutdown({
      groups: [...this.#groups.values()],
      routers: this.#routers,
      clock,
      logger,
      handOverMs: timing.electionTimeoutMs,
      pace,
      listeners: this.#listeners,
      done: () => this.#close(done),
    });
    this.#shards.drain();
    this.#shutdown.start();
  }

  #close(done: (error: Error | null) => void): void {
    this.#shutDown('in-order');
    this.#log.close((error) => {
      for (const { hardState } of this.#groups.values()) hardState.close();
      const stores = [...this.#groups.values()].map(({ store }) => store);
      if (error !== null) for (const store of stores) store.close();
      closeFlushed(stores, this.#options.clock, () => this.#peers.trust.keyring.stop(() => done(error)));
    });
  }

  #startFeatures(): Frontends {
    const [options, peers] = [this.#options, this.#peers];
    const { clock, limits = DEFAULT_LIMITS } = options;
    const services = {
      options,
      clock,
      bus: peers.bus,
      peers,
      shards: this.#shards,
      pieces: this.#pieces,
      groups: this.#groups,
      disk: this.diskMonitor,
      clients: this.#clients,
      commands: this.#commands,
      limits: { ...limits, commonRevision: () => peers.commonRevision() },
      status: () => this.status(),
      onFailure: (error: Error) => this.#fail(error),
    };
    this.#features.start(services);
    // The first group has started before the features, which need it.
    this.#features.events.group(this.#shards.first);
    return assembleFrontends(services, this.#features, this.#pieces);
  }

  /** The first group stores the users and the settings of the shards. */
  #followSystemValues(users: Users): void {
    const shards = this.#shards;
    shards.gossip.hasUsers = users.revision > 0;
    const { trust } = this.#peers;
    trust.needsLogin = () => users.needsLogin;
    // Later, since this may happen while a frame of one of these connections is handled.
    trust.onChange = () =>
      this.#options.clock.later(() => {
        if (this.#stopped) return;
        users.review();
        if (!trust.isGuarded) return;
        this.#listeners.reviewTrust();
        this.#peers.reviewTrust();
      });
    users.onChange = () => {
      trust.onChange();
      this.#features.stateOf(USERS).userGossip.announce();
      shards.gossip.hasUsers = true;
      this.#clients.review(users);
      if (!users.isOpen) this.#listeners.watchStrangers();
    };
    shards.first.stateMachine.onSystemChange = () => {
      users.load();
      shards.onSystemChange();
      this.#features.events.systemChange();
    };
  }

  #start(): void {
    const { members, id, logger } = this.#options;
    const address = this.#options.listen ?? members[id - 1];
    assert(address !== undefined, 'a node has an address', { id });
    this.#introduction = Introduction.start(this.#shards);
    this.#listeners.start(address);
    this.#peers.start();
    this.diskMonitor.reserve.onChange = () => {
      for (const { replica } of this.#groups.values()) replica.maintenance.onSpaceChange();
    };
    this.diskMonitor.start({
      configuration: () => this.replica.raft.configuration,
      bus: this.#peers.bus,
      isWriteStalled: () => [...this.#groups.values()].some(({ store }) => !store.writable),
    });
    const nodes = this.replica.raft.configuration.members.length;
    logger.log('info', 'node-started', { node: id, address: formatAddress(address), nodes });
  }

  #flush(what: Flush): void {
    if (this.#stopped) return;
    // Send first, so that the followers write in parallel with this node.
    this.#peers.flush();
    if (what === 'messages-and-log') this.#log.flush();
  }

  #onMembersChange(): void {
    if (this.#stopped) return;
    const { clock, logger, id, timing = DEFAULT_TIMING } = this.#options;
    const { voters, outgoing, learners } = this.replica.raft.configuration;
    const members = { voters: voters.join(' '), outgoing: outgoing.join(' '), learners: learners.join(' ') };
    // This runs when a configuration entry is appended and again when it commits. Log it only once.
    if (Object.values(members).join() !== this.#loggedMembers) {
      this.#loggedMembers = Object.values(members).join();
      logger.log('info', 'members-changed', { node: id, ...members });
    }
    this.#features.stateOf(USERS).users.review();
    this.#peers.linkMembers();
    this.#unlinkTimer ??= clock.after(timing.electionTimeoutMs, () => {
      this.#unlinkTimer = null;
      this.#peers.unlinkRemoved();
    });
  }

  #fail(error: Error): void {
    if (this.#stopped) return;
    this.#options.logger.log('error', 'node-failed', { node: this.#options.id, why: error.message });
    this.#shutDown('at-once');
    this.#options.onFailure(error);
  }

  #shutDown(how: 'in-order' | 'at-once'): void {
    this.#stopped = true;
    this.onStopped();
    this.#shutdown?.cancel();
    this.#unlinkTimer?.cancel();
    this.#introduction?.stop();
    this.#listeners.stop();
    this.diskMonitor.stop();
    this.#features.events.stopping();
    for (const router of this.#routers.values()) router.stop();
    for (const { replica } of this.#groups.values()) replica.stop();
    this.#shards.stop();
    this.#features.events.stop();
    this.#peers.close(how);
    this.#listeners.closeConnections(how);
    this.#peers.bus.stop();
    if (how === 'at-once') for (const { store } of this.#groups.values()) store.close();
  }
}
