/**
 * Everything that a node does for sharding, and the parts that do it. See docs/sharding.md. In a cluster that was never split
 * it sets no timer and sends nothing.
 */

import { toError } from '../../base/errors.ts';
import type { Retirement } from '../../base/retirement.ts';
import type { Timer } from '../../io/clock.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { Entry, GroupId } from '../../log/entry.ts';
import { DEFAULT_TIMING } from '../../raft/core.ts';
import type { NodeId } from '../../raft/message.ts';
import { isMajority, isQuorum } from '../../raft/quorum.ts';
import type { TimedMessage } from '../../replica/message_codec.ts';
import type { ShardHooks } from '../../replica/replica_options.ts';
import { WriteAdmission } from '../connection/write_admission.ts';
import type { NodeOptions } from '../options/node_options.ts';
import type { Peers } from '../peers/peers.ts';
import { interpreterOf, type SharedParts } from './groups/host_group.ts';
import type { GroupParts, HostedGroup } from './groups/hosted_group.ts';
import { Balancer } from './placement/balancer.ts';
import { ShardUpkeep } from './placement/shard_upkeep.ts';
import type { Fence } from './routing/fence.ts';
import type { Router } from './routing/router.ts';
import { ReviewSchedule } from './shards/review_schedule.ts';
import { SessionProofs } from './shards/session_proofs.ts';
import { type Neighbours, Shard } from './shards/shard.ts';
import { ShardCalls } from './shards/shard_calls.ts';
import type { NodeState, ShardContext } from './shards/shard_context.ts';
import { ShardGossip } from './shards/shard_gossip.ts';
import { ShardMap } from './shards/shard_map.ts';
import { ShardReplicas } from './shards/shard_replicas.ts';
import { membersIn } from './shards/shard_report.ts';
import { ShardSettings } from './shards/shard_settings.ts';
import type { MakeStandby, StandbyFront } from './standby/front.ts';
import { Coordinators } from './transactions/coordinators.ts';
import { type InstantScanParts, InstantScans } from './transactions/instant_scans.ts';
import { ShardReads } from './transactions/shard_reads.ts';
import { TwoPhaseCommit } from './transactions/two_phase_commit.ts';

export interface ShardsOptions extends Pick<InstantScanParts, 'closeAnswer'> {
  readonly makeStandby: MakeStandby | undefined;
  readonly shared: SharedParts;
  /** The node's groups and routers. Shards add theirs. */
  readonly groups: Map<GroupId, HostedGroup>;
  readonly routers: Map<GroupId, Router>;
}

const PULSES_PER_TIMEOUT = 4;

export class Shards implements ShardContext {
  readonly options: NodeOptions;
  readonly peers: Peers;
  readonly first: HostedGroup;
  readonly map: ShardMap;
  readonly calls: ShardCalls;
  readonly settings: ShardSettings;
  readonly sessions: SessionProofs;
  readonly coordinators: Coordinators;
  readonly reads: ShardReads;
  readonly scans: InstantScans;
  readonly gossip: ShardGossip;
  /** Admits the writes of this node's clients. */
  readonly writes: WriteAdmission;
  /** On a standby it has the keys, and the first group only the node's own sessions. Null on any other node. */
  readonly standby: StandbyFront | null;
  /** Set once any replica on this node has retired, or a standby has proved its promotion. The node then serves no data. */
  retirement: Retirement | null;
  onRetirement: () => void = () => {};
  /** The addresses of the standbys' nodes that may take this cluster's place. Clients try them when no member answers. */
  standbys: readonly string[] = [];
  /**
   * No standby has dialled this cluster since the node's start, so it may run on a copy of the primary's directories. Its clients
   * must not be led to the original's successor.
   */
  mayBeCopy = false;
  onStandbys: () => void = () => {};
  readonly fence: Fence;
  readonly #parts: ShardsOptions;
  readonly #replicas: ShardReplicas;
  readonly #upkeep: ShardUpkeep;
  readonly #schedule: ReviewSchedule;
  readonly #balancer: Balancer;
  readonly #startedAtMs: number;
  #timer: Timer | null = null;
  isDraining = false;

  constructor(parts: ShardsOptions) {
    const { shared, groups, routers } = parts;
    const { options } = shared;
    this.#parts = parts;
    this.fence = parts.shared.fence;
    this.retirement = parts.shared.options.standby?.retirement ?? null;
    this.options = options;
    this.peers = shared.peers;
    this.first = shared.first();
    this.writes = new WriteAdmission(options.clock);
    this.#startedAtMs = options.clock.monotonicMs();
    const neighbours: Neighbours = {
      isDegraded: () => this.map.all.some(({ router }) => router.isLongLeaderless),
      isWorking: () => this.first.replica.leader !== null,
    };
    this.map = new ShardMap((first, end) => {
      const shard = new Shard(first, end, shared, neighbours);
      routers.set(shard.group, shard.router);
      if (this.calls.isStopped) shard.router.stop();
      this.#planPulse();
      return shard;
    });
    this.calls = new ShardCalls(options.clock, shared.onFailure);
    this.settings = new ShardSettings(this.first);
    this.sessions = new SessionProofs(this.first, options.clock);
    const commits = new TwoPhaseCommit(options, this.calls, () => this.gossip.process);
    const { map, calls, peers, first, sessions } = this;
    const { diskMonitor } = shared;
    this.coordinators = new Coordinators({
      options,
      peers,
      first,
      map,
      calls,
      sessions,
      commits,
      interpret: interpreterOf(shared),
      joins: shared.queryMemory.joins,
      hasSpace: () => diskMonitor.status.space.isAmple,
      isFit: () =>
        !this.isDraining && diskMonitor.status.state === 'ok' && !this.gossip.catchingUp.has(options.id),
    });
    this.reads = new ShardReads(this.map, calls, shared.queryMemory.joins);
    this.scans = new InstantScans({
      options,
      map,
      calls,
      peers,
      commits,
      reads: this.reads,
      closeAnswer: parts.closeAnswer,
    });
    this.standby =
      (options.standby && parts.makeStandby?.({ shared, calls, following: options.standby })) ?? null;
    this.gossip = new ShardGossip(this);
    this.#upkeep = new ShardUpkeep(this);
    this.#schedule = new ReviewSchedule(this);
    this.#balancer = new Balancer(this);
    this.#replicas = new ShardReplicas({
      shared,
      groups,
      map: this.map,
      hooksOf: (shard) => this.#hooksOf(shard),
    });
  }

  /** No group has had a leader here for a while. This node may have been removed, or have lost its peers. */
  get isCutOff(): boolean {
    return (
      this.first.router.hasMissedElection && this.map.all.every(({ router }) => router.hasMissedElection)
    );
  }

  /** Starts the replicas that the node found on its disk. */
  open(found: readonly GroupParts[]): void {
    const shards = found.map(({ group }) => this.map.learn(shardOfGroup(group) ?? 0));
    for (const [at, shard] of shards.entries()) this.#replicas.host(shard, found[at]);
    this.onSystemChange();
  }

  /** The first group may have new settings, or may have been split. */
  onSystemChange(): void {
    this.settings.load();
    if (this.first.stateMachine.shard !== null) this.map.learn(0);
    if (this.settings.revision > 0) this.#planPulse();
  }

  prepareSplit(parent: HostedGroup, entry: Entry, at: number): boolean {
    return this.#replicas.prepareSplit(parent, entry, at);
  }

  /** A peer addresses this group, so if it is a shard, that shard exists. */
  learnGroup(group: GroupId): Shard | null {
    const first = shardOfGroup(group);
    return first === null ? null : this.map.learn(first);
  }

  /** Takes a Raft message for a group that this node does not host. */
  onStrayMessage(group: GroupId, from: NodeId, message: TimedMessage): void {
    const shard = this.learnGroup(group);
    if (shard !== null && !this.isDraining) this.#replicas.onStrayMessage(shard, from, message);
  }

  nodes(): NodeState[] {
    const { clock, id: self, timing = DEFAULT_TIMING } = this.options;
    const { deadMs } = this.settings.current;
    const sinceStartMs = clock.monotonicMs() - this.#startedAtMs;
    return this.first.replica.raft.configuration.members.map(({ id }) => {
      const silentMs = id === self ? 0 : this.peers.watch.silentMs(id);
      const zone = this.gossip.zones.get(id);
      const isUp =
        id === self || (zone !== undefined && this.peers.isUp(id) && silentMs < 2 * timing.electionTimeoutMs);
      const isDead = deadMs > 0 && Math.min(silentMs, sinceStartMs) > deadMs;
      const health = isUp ? 'up' : isDead ? 'dead' : 'down';
      return { id, zone: zone ?? '', health, isCatchingUp: this.gossip.catchingUp.has(id) };
    });
  }

  /** Why the node must not be removed from the cluster yet, or null. */
  refusalToRemove(id: NodeId): string | null {
    const isUp = id === this.options.id || this.peers.isUp(id);
    const staying = this.nodes().flatMap((node) => (node.id === id ? [] : [node.id]));
    if (staying.length === this.nodes().length) return null;
    for (const { first, report } of this.map.all) {
      if (report === null) return `the members of shard ${first} are not known, since it has no leader`;
      if (!membersIn(report).includes(id)) continue;
      if (isUp) return `node ${id} still has replicas of shards: drain it first (MEMBER DRAIN ${id})`;
      if (!isMajority(report.voters, (voter) => staying.includes(voter)))
        return `shard ${first} would lose its majority without node ${id}`;
    }
    return null;
  }

  /** The node is shutting down: it takes no more replicas or steps. */
  drain(): void {
    this.isDraining = true;
  }

  /** Call it after the routers and replicas have stopped. */
  stop(): void {
    this.#timer?.cancel();
    for (const shard of this.map.all) shard.closePins();
    this.#replicas.stop();
    for (const shard of this.map.all) shard.reviewWaiting();
    this.standby?.stop();
    this.calls.stop();
    this.coordinators.stop();
    this.writes.stop();
    this.#parts.shared.forwardedWrites.stop();
  }

  #hooksOf(shard: Shard): ShardHooks {
    let knownBytes = 0;
    return {
      first: shard.first,
      heardAtMs: (peer) => this.peers.watch.heardAtMs(peer),
      sleepsAt: (leader, term, index) => {
        const { report } = shard;
        const isSame = report?.leader === leader && report.term === term && report.lastIndex === index;
        return (
          isSame &&
          report.state === 'asleep' &&
          report.voters.includes(this.options.id) &&
          this.peers.isUp(leader)
        );
      },
      afterTurn: () => {
        const end = shard.state?.end ?? shard.end;
        if (end < shard.end) this.map.learn(end);
        shard.reviewWaiting();
        this.coordinators.rounds.onTurn();
        this.gossip.onTurn(shard);
        this.#schedule.onTurn(shard);
        const unflushedBytes = shard.hosted?.store.unflushedBytes ?? 0;
        if (unflushedBytes > knownBytes) this.#upkeep.onWritten(unflushedBytes - knownBytes);
        knownBytes = unflushedBytes;
      },
    };
  }

  #planPulse(): void {
    const { clock, timing = DEFAULT_TIMING } = this.options;
    if (this.calls.isStopped) return;
    // At the end of the turn: after a pause of the process, timers fire before the peers' pulses are read.
    this.#timer ??= clock.after(timing.electionTimeoutMs / PULSES_PER_TIMEOUT, () =>
      clock.later(this.#onPulse),
    );
  }

  readonly #onPulse = (): void => {
    this.#timer = null;
    if (this.calls.isStopped) return;
    try {
      const nowMs = this.options.clock.monotonicMs();
      const due = this.#schedule.due(nowMs);
      for (const shard of due) this.#review(shard, nowMs);
      this.gossip.pulse();
      this.coordinators.pulse(nowMs);
      this.#upkeep.review(due, nowMs);
      if (!this.isDraining) this.#balancer.review(nowMs);
      this.#planPulse();
    } catch (error) {
      this.#parts.shared.onFailure(toError(error));
    }
  };

  #review(shard: Shard, nowMs: number): void {
    const { electionTimeoutMs } = this.options.timing ?? DEFAULT_TIMING;
    shard.noticeLeader();
    if (shard.hosted === null) return;
    const { replica } = shard.hosted;
    const { leader } = replica.raft;
    const isHeard = (id: NodeId): boolean =>
      id === this.options.id || nowMs - this.peers.watch.heardAtMs(id) < electionTimeoutMs;
    if (replica.isAsleep && !replica.isLeader && leader !== null) {
      if (!isHeard(leader)) replica.review();
    } else this.#replicas.fitJournal(shard);
    // A leader without a majority must wake up to step down. Otherwise it would take writes that it cannot commit.
    if (replica.isAsleep && replica.isLeader && !isQuorum(replica.raft.configuration, isHeard))
      replica.review();
    // A frozen leader closes no connection. With random timeouts and a split vote, its shards would wait up to four times as long.
    const silentMs =
      leader === null || replica.isLeader || replica.isAsleep ? 0 : this.peers.watch.silentMs(leader);
    if (leader !== null && silentMs > electionTimeoutMs / 2 && silentMs < electionTimeoutMs)
      replica.onPeerLost(leader);
    if (this.gossip.hasLeft(shard) && !this.isDraining) this.#replicas.remove(shard);
  }
}
