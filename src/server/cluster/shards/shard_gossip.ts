/**
 * Spreads the reports of the shards that this node leads, and takes in those of its peers. So every node knows all shards
 * and their leaders without asking any group, and notices when a shard has removed it.
 */

import type { ShardState } from '../../../kv/records/shard_state.ts';
import { isJoint } from '../../../raft/configuration.ts';
import type { NodeId } from '../../../raft/message.ts';
import { BACKLOG_MAX } from '../../../replica/replay_policy.ts';
import type { HostedGroup } from '../groups/hosted_group.ts';
import type { Shard } from './shard.ts';
import type { ShardContext } from './shard_context.ts';
import {
  decodePulse,
  encodePulse,
  isEmptyPulse,
  membersIn,
  type Pulse,
  ShardMessage,
  type ShardReport,
} from './shard_report.ts';
import { measureShard, type ShardSize } from './shard_size.ts';

/** A shard is measured at most once in this many pulses. */
const MEASURE_PULSES = 10;
/** After this many pulses, a node that has started has heard from its shards' leaders how far behind it is. */
const STARTING_PULSES = 8;

export class ShardGossip {
  readonly zones = new Map<NodeId, string>();
  /** Some node has seen stored users. A node that is cut off from the first group's leader learns only this way that it must check. */
  hasUsers = false;
  /** See `Pulse.isCatchingUp`. */
  readonly catchingUp = new Set<NodeId>();
  readonly #shards: ShardContext;
  /** The reports that have changed since the last pulse. */
  readonly #changed = new Set<Shard>();
  /** The peers that have had all of this node's reports on their current connection. */
  readonly #informed = new Set<NodeId>();
  readonly #sizes = new WeakMap<HostedGroup, ShardSize & { readonly end: number; readonly pulse: number }>();
  /** The shards whose leader has had a turn since their last report. */
  readonly #stirred = new Set<Shard>();
  #pulses = 0;
  #process: number | null = null;
  /** Each peer's latest `Pulse.process`, and the one before. */
  readonly #processes = new Map<NodeId, { readonly latest: number; readonly ended: number | undefined }>();

  constructor(shards: ShardContext) {
    this.#shards = shards;
    shards.peers.bus.on(ShardMessage.Pulse, (from, message) => this.#onPulse(from, decodePulse(message)));
    this.zones.set(shards.options.id, shards.options.zone ?? '');
    this.catchingUp.add(shards.options.id);
  }

  /** See `Pulse.process`. */
  get process(): number {
    this.#process ??= this.#shards.options.random.below(2 ** 32);
    return this.#process;
  }

  /** Whether the node is known to have started again since. */
  hasEnded(node: NodeId, process: number): boolean {
    return node === this.#shards.options.id
      ? process !== this.process
      : process === this.#processes.get(node)?.ended;
  }

  onTurn(shard: Shard): void {
    const { report, state, isLeader } = shard;
    const isOwn = report?.leader === this.#shards.options.id && report.state !== 'retired';
    if (!isLeader && !isOwn) return;
    this.#stirred.add(shard);
    // Routing depends on these changes, so they do not wait for the next pulse.
    if (isLeader !== isOwn || (state !== null && state.end !== report?.end)) this.send();
  }

  /** Messages to the peer may have been lost. */
  onPeerReset(peer: NodeId): void {
    this.#informed.delete(peer);
    // It may have restarted. Its next pulse tells.
    this.catchingUp.add(peer);
  }

  /** Sends the regular pulse. Besides the changes it repeats one report, in turn, in case a peer has missed it. */
  pulse(): void {
    const { all } = this.#shards.map;
    const { id } = this.#shards.options;
    const isBehind = ({ hosted }: Shard): boolean => (hosted?.replica.lag ?? 0) > BACKLOG_MAX.value;
    if (this.catchingUp.has(id) && this.#pulses >= STARTING_PULSES && !all.some(isBehind))
      this.catchingUp.delete(id);
    const repeated = all[this.#pulses++ % all.length];
    if (repeated?.isLeader === true) {
      this.#stirred.add(repeated);
      this.#changed.add(repeated);
    }
    this.send();
  }

  send(): void {
    const { map, peers, options } = this.#shards;
    for (const shard of this.#stirred) this.#update(shard);
    this.#stirred.clear();
    const { process } = this;
    const pulseOf = (shards: Iterable<Shard>): unknown[] => {
      const reports = [...shards].flatMap(({ report }) => (report?.leader === options.id ? [report] : []));
      const isCatchingUp = this.catchingUp.has(options.id);
      return encodePulse({
        zone: options.zone ?? '',
        reports,
        process,
        hasUsers: this.hasUsers,
        isCatchingUp,
      });
    };
    const changes = pulseOf(this.#changed);
    // An empty pulse may overtake bulk data, and so keeps sleeping followers from waking.
    const messages = this.#changed.size === 0 ? [changes] : [changes, pulseOf([])];
    this.#changed.clear();
    for (const peer of peers.linked()) {
      const isSent = (this.#informed.has(peer) ? messages : [pulseOf(map.all)]).every((message) =>
        peers.bus.send(peer, message, isEmptyPulse(message) ? 'urgent' : 'in-order'),
      );
      if (isSent) this.#informed.add(peer);
      else this.#informed.delete(peer);
    }
  }

  #onPulse(from: NodeId, { zone, reports, process, hasUsers, isCatchingUp }: Pulse): void {
    const { map } = this.#shards;
    this.zones.set(from, zone);
    this.hasUsers ||= hasUsers;
    if (isCatchingUp === true) this.catchingUp.add(from);
    else this.catchingUp.delete(from);
    const earlier = this.#processes.get(from)?.latest;
    if (earlier !== process) {
      this.#processes.set(from, { latest: process, ended: earlier });
      for (const { report } of map.all)
        if (report?.leader === from) this.#take({ ...report, state: 'retired' });
    }
    for (const report of reports) this.#take(report);
  }

  #take(report: ShardReport): void {
    const { map } = this.#shards;
    const shard = map.learn(report.first);
    map.learnEnd(report.end);
    if (report.term < (shard.report?.term ?? 0)) return;
    shard.report = report;
    shard.noticeLeader();
    shard.hosted?.replica.review();
  }

  /**
   * Whether the shard's leader reports members without this node, and has a log at least as new as this replica's. If this
   * node had been added again since, and had acknowledged anything, its log would be newer.
   */
  hasLeft({ report, hosted }: Shard): boolean {
    if (report === null || hosted === null || membersIn(report).includes(this.#shards.options.id))
      return false;
    const { log, replica } = hosted;
    const isNewer =
      report.term > log.lastTerm || (report.term === log.lastTerm && report.lastIndex >= log.lastIndex);
    // A replica that hears a leader may just have been added, and one that can still apply may have a split ahead.
    const mayApply = replica.appliedIndex < replica.raft.commitIndex && !replica.maintenance.canApplyNothing;
    return isNewer && replica.raft.leader === null && !mayApply;
  }

  #update(shard: Shard): void {
    const { hosted, state, report: before } = shard;
    const { id } = this.#shards.options;
    let report: ShardReport;
    if (hosted === null || state === null || !shard.isLeader) {
      if (before?.leader !== id || before.state === 'retired') return;
      report = { ...before, state: 'retired' };
    } else {
      const { replica, log } = hosted;
      const { configuration, configurations, term } = replica.raft;
      const { voters, learners } = configuration;
      const all = new Set(configurations.flatMap(({ members }) => members.map((member) => member.id)));
      const { bytes, middle } = this.#sizeOf(hosted, state);
      report = {
        first: state.first,
        end: state.end,
        term,
        leader: id,
        state: replica.isAsleep ? 'asleep' : 'awake',
        lastIndex: log.lastIndex,
        voters,
        learners,
        leaving: [...all].filter((member) => !voters.includes(member) && !learners.includes(member)),
        isChanging: configurations.length > 1 || isJoint(configuration),
        isSweeping: state.sweepFrom !== null,
        bytes,
        middle,
      };
    }
    if (before !== null && before.term > report.term) return;
    shard.report = report;
    if (before === null || signatureOf(before) !== signatureOf(report)) this.#changed.add(shard);
  }

  #sizeOf(hosted: HostedGroup, state: ShardState): ShardSize {
    const known = this.#sizes.get(hosted);
    if (known?.end === state.end && this.#pulses < known.pulse + MEASURE_PULSES) return known;
    const size = { ...measureShard(hosted.store, state), end: state.end, pulse: this.#pulses };
    this.#sizes.set(hosted, size);
    return size;
  }
}

function signatureOf(report: ShardReport): string {
  return JSON.stringify({ ...report, lastIndex: report.state === 'asleep' ? report.lastIndex : 0 });
}
