/** Works towards the settings: splits shards, and moves replicas and leaders. It runs on the leader of the first group. */
import { sometimes } from '../../../base/rare.ts';
import type { Request } from '../../../kv/requests/request.ts';
import { memberOf } from '../../../raft/configuration.ts';
import { DEFAULT_TIMING } from '../../../raft/core.ts';
import { isUnknown } from '../routing/router_job.ts';
import type { Shard } from '../shards/shard.ts';
import { call, type Target, type Task } from '../shards/shard_calls.ts';
import type { NodeState, ShardContext } from '../shards/shard_context.ts';
import type { ShardReport } from '../shards/shard_report.ts';
import { type Settings, SHARDS_MAX } from '../shards/shard_settings.ts';
import { measureShard } from '../shards/shard_size.ts';
import { type Plan, planPlacement, replicasWanted, type Step } from './placement.ts';
import { SplitPause } from './split_pause.ts';

/** Splits in progress at once. Each holds up its shard for a dozen syncs, and they share the disk. */
const SPLITS_MAX = 3;
/** Steps of any kind in progress at once. */
const STEPS_MAX = 8;
/** While there is nothing to do, the placement is reviewed once in this many election timeouts. */
const REST_TIMEOUTS = 2;
/** With many shards the rest is longer, so that the reviews take the same share of time. */
const SHARDS_PER_TIMEOUT = 64;
/** After a step, its shard is left alone until a report shows the effect, or for this many election timeouts. */
const REPORT_TIMEOUTS = 4;

/** A step whose effect no report has shown yet. */
interface AwaitedStep {
  readonly request: Request;
  /** The shape of the shard's report when the step was taken. */
  readonly before: string;
  readonly untilMs: number;
}

export class Balancer {
  readonly #shards: ShardContext;
  /** The groups with a step in progress. */
  readonly #acting = new Set<Target>();
  readonly #awaited = new Map<Shard, AwaitedStep>();
  readonly #splitPause: SplitPause;
  #isChangingSettings = false;
  #restsUntilMs = 0;
  /** The last term in which this node has read the settings as the leader, and whether it is reading them now. */
  #settingsRead = { term: 0, isPending: false };
  /** The settings' revision, and since when this leader has known it. */
  #known = { revision: -1, sinceMs: 0 };

  constructor(shards: ShardContext) {
    this.#shards = shards;
    this.#splitPause = new SplitPause(
      shards.map,
      (shards.options.timing ?? DEFAULT_TIMING).electionTimeoutMs,
    );
  }

  review(nowMs: number): void {
    const { first, settings, map, options } = this.#shards;
    if (!first.replica.isLeader) this.#splitPause.clear();
    if (!first.replica.isLeader || first.replica.lag > 0 || !this.#knowsSettings()) return;
    const { electionTimeoutMs } = options.timing ?? DEFAULT_TIMING;
    if (this.#known.revision !== settings.revision)
      this.#known = { revision: settings.revision, sinceMs: nowMs };
    else if (nowMs < this.#restsUntilMs) return;
    if (!this.#splitPause.isOver(nowMs)) return;
    // The delay lets every replica flush first.
    const maySplit = nowMs >= this.#known.sinceMs + electionTimeoutMs;
    if (maySplit) this.#split(nowMs);
    const nodes = this.#shards.nodes();
    const reports = map.all.flatMap((shard) => this.#expectedReport(shard, nowMs) ?? []);
    const isComplete = map.isSplit && map.all.every(({ report, end }) => report?.end === end);
    const pending = map.isSplit
      ? settings.current.splits.filter((slot) => map.ofSlot(slot).first !== slot)
      : [];
    const splitting = new Set(pending.map((slot) => map.ofSlot(slot)));
    const mayAct = ({ first: slot }: { first: number }): boolean =>
      !splitting.has(map.ofSlot(slot)) && this.#isFree(map.ofSlot(slot), nowMs);
    const plan = planPlacement(nodes, reports, settings.current, mayAct);
    // A transfer is answered before its election is over. Many at once would leave many shards without a leader.
    const unfinished = [...this.#awaited].filter(
      ([shard, { untilMs }]) => nowMs < untilMs && !this.#isFree(shard, nowMs),
    );
    for (const step of plan.steps.slice(0, Math.max(0, STEPS_MAX - unfinished.length)))
      this.#take(step, nodes, nowMs);
    const isAtRest =
      plan.isSettled && isComplete && plan.steps.length === 0 && !settings.current.isRebalancing;
    const restTimeouts = Math.max(REST_TIMEOUTS, map.all.length / SHARDS_PER_TIMEOUT);
    this.#restsUntilMs = isAtRest ? nowMs + restTimeouts * electionTimeoutMs : 0;
    this.#reviewSettings(nodes, { ...plan, isSettled: plan.isSettled && isComplete });
  }

  /** This node's copy may be outdated or was unreadable. By the defaults, every shard would have replicas to spare. */
  #knowsSettings(): boolean {
    const { first, settings, calls } = this.#shards;
    const { term } = first.replica.raft;
    if (this.#settingsRead.term === term || this.#settingsRead.isPending)
      return this.#settingsRead.term === term;
    this.#settingsRead.isPending = true;
    calls.start(settings.refresh(), (error) => {
      this.#settingsRead = { term: error === null ? term : 0, isPending: false };
    });
    return false;
  }

  #awaitedRequest(shard: Shard, nowMs: number): Request | null {
    const awaited = this.#awaited.get(shard);
    const isAwaited =
      awaited !== undefined && nowMs < awaited.untilMs && awaited.before === shapeOf(shard.report);
    return isAwaited ? awaited.request : null;
  }

  /** Counts an awaited step as done. Otherwise other shards would fill the same gap, and on a slow network move back and forth forever. */
  #expectedReport(shard: Shard, nowMs: number): ShardReport | null {
    const { report } = shard;
    const request = this.#awaitedRequest(shard, nowMs);
    if (report === null || request === null) return report;
    if (request.type === 'member-transfer') return { ...report, leader: request.id ?? report.leader };
    if (request.type !== 'member-add' || request.id === undefined) return report;
    return { ...report, learners: [...report.learners, request.id] };
  }

  #isFree(shard: Shard, nowMs: number): boolean {
    const isBusy = this.#awaitedRequest(shard, nowMs) !== null || this.#acting.has(shard);
    return !isBusy && shard.leader !== null && shard.leader === shard.report?.leader;
  }

  #split(nowMs: number): void {
    const { map, first, settings } = this.#shards;
    const { splits } = settings.current;
    if (splits.length > 0 && first.stateMachine.shard === null)
      this.#act(first, { type: 'shard-split', at: 0 }, nowMs);
    for (const shard of splits.length > 0 ? map.all : []) {
      const own = splits.filter((slot) => slot > shard.first && slot < shard.end);
      // Halving lets both halves go on in parallel.
      const isReady = own.length > 0 && this.#isFree(shard, nowMs) && shard.report?.isChanging === false;
      if (isReady && this.#acting.size < SPLITS_MAX)
        this.#act(shard, { type: 'shard-split', at: own[own.length >> 1] }, nowMs);
    }
  }

  #take({ shard, type, node: id }: Step, nodes: readonly NodeState[], nowMs: number): void {
    const { first, map, settings, peers, options } = this.#shards;
    const { electionTimeoutMs } = options.timing ?? DEFAULT_TIMING;
    // A frozen node loses its shards before it counts as down, and then looks idle. A transfer to it would stall another shard.
    if (type === 'transfer' && id !== options.id && peers.watch.silentMs(id) > electionTimeoutMs / 2) return;
    const member = memberOf(first.replica.raft.configuration, id);
    if (type === 'add' && member !== undefined)
      this.#act(map.ofSlot(shard), { type: 'member-add', ...member }, nowMs);
    else if (type === 'transfer') this.#act(map.ofSlot(shard), { type: 'member-transfer', id }, nowMs);
    // The report may be outdated, so the shard's leader checks that enough voters remain.
    else if (type === 'remove')
      this.#act(
        map.ofSlot(shard),
        { type: 'member-remove', id, votersMin: replicasWanted(settings.current, nodes) },
        nowMs,
      );
  }

  #act(target: Target, request: Request, nowMs: number): void {
    const { options, calls } = this.#shards;
    if (this.#acting.has(target) || this.#acting.size >= STEPS_MAX) return;
    sometimes('the balancer takes a step');
    const { electionTimeoutMs } = options.timing ?? DEFAULT_TIMING;
    if ('report' in target)
      this.#awaited.set(target, {
        request,
        before: shapeOf(target.report),
        untilMs: nowMs + REPORT_TIMEOUTS * electionTimeoutMs,
      });
    this.#acting.add(target);
    calls.start(call(target, request), (result) => {
      this.#acting.delete(target);
      const fields = {
        node: options.id,
        shard: 'first' in target ? target.first : 'none',
        step: request.type,
      };
      if (result.type === 'error')
        options.logger.log('debug', 'shard-step-failed', { ...fields, why: result.message });
      if (request.type === 'shard-split' && (result.type !== 'error' || isUnknown(result)))
        this.#splitPause.onSplit(request.at, nowMs);
    });
  }

  #reviewSettings(nodes: readonly NodeState[], plan: Plan): void {
    const { settings, calls } = this.#shards;
    const { revision } = settings;
    const changes = this.#settingsChanges(settings.current, nodes, plan);
    if (this.#isChangingSettings || Object.keys(changes).length === 0) return;
    const change: Task<unknown> = settings.change(() =>
      settings.revision === revision ? changes : 'outdated',
    );
    this.#isChangingSettings = true;
    calls.start(change, () => {
      this.#isChangingSettings = false;
    });
  }

  /** Strikes off what is done, and adds what the cluster starts by itself. */
  #settingsChanges(settings: Settings, nodes: readonly NodeState[], { isSettled }: Plan): Partial<Settings> {
    const { map, first } = this.#shards;
    const isMember = (id: number): boolean => nodes.some((node) => node.id === id);
    const isPending = (slot: number): boolean => !map.isSplit || map.ofSlot(slot).first !== slot;
    const oversized = settings.splits.length > 0 ? [] : this.#oversized(settings.splitBytes);
    if (oversized.length > 0)
      return {
        splits: oversized,
        replicas: settings.replicas || first.replica.raft.configuration.voters.length,
      };
    if (settings.splits.length > 0)
      return settings.splits.some(isPending) ? {} : { splits: [], isRebalancing: true };
    const moves = settings.moves.filter(({ shard, from, to }) => {
      const isPossible =
        nodes.some(({ id, health }) => id === to && health !== 'dead') && !settings.draining.includes(to);
      const { voters = [from] } = (map.isSplit && map.ofSlot(shard).report) || {};
      // If the new replica has only filled a gap, the old one must stay.
      return (
        isPossible && voters.includes(from) && !(voters.includes(to) && voters.length <= settings.replicas)
      );
    });
    if (moves.length < settings.moves.length) return { moves };
    if (!settings.draining.every(isMember)) return { draining: settings.draining.filter(isMember) };
    const lastNode = Math.max(0, ...nodes.filter(({ health }) => health === 'up').map(({ id }) => id));
    if (map.isSplit && lastNode > settings.lastNode) return { lastNode, isRebalancing: true };
    return settings.isRebalancing && isSettled ? { isRebalancing: false } : {};
  }

  /** The slots at which the shards above this size should split. */
  #oversized(bytesMax: number): number[] {
    const { map, first } = this.#shards;
    if (bytesMax === 0) return [];
    if (!map.isSplit) return measureShard(first.store, null).bytes > bytesMax ? [0] : [];
    return oversizedAt(map.all, bytesMax);
  }
}

type Sized = Pick<Shard, 'first' | 'end' | 'leader'> & {
  readonly report: Pick<ShardReport, 'end' | 'bytes' | 'middle' | 'isSweeping'> | null;
};

/** The middle slots of the shards that are above this size and can split now. */
export function oversizedAt(shards: readonly Sized[], bytesMax: number): number[] {
  const slots = shards.flatMap(({ first, end, leader, report }) => {
    if (leader === null || report?.end !== end || report.isSweeping || report.bytes <= bytesMax) return [];
    return report.middle > first && report.middle < end ? [report.middle] : [];
  });
  return slots.slice(0, Math.max(0, SHARDS_MAX - shards.length));
}

/** What a step changes. */
function shapeOf(report: ShardReport | null): string {
  return report === null
    ? ''
    : [report.leader, report.end, report.voters, report.learners, report.isChanging].join(' ');
}
