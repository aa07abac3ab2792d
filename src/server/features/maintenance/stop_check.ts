/**
 * `MEMBER CANSTOP`: decides whether every group, split or not, keeps a working majority without one node.
 *
 * An open connection does not prove that a voter can stand in: it may be fetching a snapshot, or have a hung disk. So the
 * node asks all members for the state of their replicas. A voter counts once it has the entries that were committed when the
 * check began.
 */

import * as field from '../../../kv/requests/field_codecs.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { shardOfGroup } from '../../../kv/shard/shard_group.ts';
import type { GroupId, Index } from '../../../log/entry.ts';
import { isJoint } from '../../../raft/configuration.ts';
import { DEFAULT_TIMING } from '../../../raft/core.ts';
import type { NodeId } from '../../../raft/message.ts';
import { isMajority } from '../../../raft/quorum.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import type { Task } from '../../cluster/shards/shard_calls.ts';
import type { ShardContext } from '../../cluster/shards/shard_context.ts';
import { FIRST_GROUP } from '../../options/node_options.ts';
import type { Query } from '../../peers/bus.ts';
import { messageTypes } from '../../peers/node_messages.ts';

const ASK_EVERY_MS = 50;
/** A voter has this many election timeouts to answer and to catch up. */
const PATIENCE_TIMEOUTS = 2;
const SHARDS_NAMED_MAX = 8;
const numbers = field.list(field.number);

/** What one node says of itself. It lists only the replicas that work. */
interface Standing {
  readonly reaches: readonly NodeId[];
  readonly replicas: readonly (readonly number[])[];
}

const MessageType = messageTypes({ StopQuestion: 44, StopAnswer: 45 });

/** The answer has the peers that its sender reaches, and `[group, commit index, durable index]` of each replica. */
const STANDING: Query<Standing> = {
  question: MessageType.StopQuestion,
  answer: MessageType.StopAnswer,
  decode: ([reaches, replicas]) => ({
    reaches: numbers.decode(reaches),
    replicas: field.list(numbers).decode(replicas),
  }),
};

class Check {
  readonly reaches = new Map<NodeId, readonly NodeId[]>();
  readonly #durable = new Map<NodeId, ReadonlyMap<GroupId, Index>>();
  /** The highest commit index in the nodes' first answers. Later ones would move the goal under load. */
  readonly #committed = new Map<GroupId, Index>();

  take(node: NodeId, { reaches, replicas }: Standing): void {
    for (const [group, commitIndex] of this.reaches.has(node) ? [] : replicas)
      this.#committed.set(group, Math.max(commitIndex, this.#committed.get(group) ?? 0));
    this.reaches.set(node, reaches);
    this.#durable.set(node, new Map(replicas.map(([group, , durableIndex]) => [group, durableIndex])));
  }

  hasCaughtUp(node: NodeId, group: GroupId): boolean {
    return (this.#durable.get(node)?.get(group) ?? -1) >= (this.#committed.get(group) ?? 0);
  }
}

interface Voting {
  readonly group: GroupId;
  /** Null if they are not known. */
  readonly voters: readonly NodeId[] | null;
  readonly isChanging: boolean;
}

export class StopCheck {
  readonly #shards: ShardContext;
  readonly #groups: ReadonlyMap<GroupId, HostedGroup>;

  constructor(shards: ShardContext, groups: ReadonlyMap<GroupId, HostedGroup>) {
    this.#shards = shards;
    this.#groups = groups;
    shards.peers.bus.answer(STANDING, (_none, reply) => {
      const { reaches, replicas } = this.#standing();
      reply([reaches, replicas]);
    });
  }

  /** Returns OK, or an error that says which groups would lose their majority. */
  *run(node: NodeId): Task<Result> {
    // After this linearizable read, the members are up to date.
    const failure = yield* this.#shards.settings.refresh();
    if (failure !== null) return failure;
    if (!this.#shards.nodes().some(({ id }) => id === node))
      return errorResult('invalid', `there is no node ${node}`);
    const problems = yield* this.#findProblems((check) => this.#problemsWithout(node, check));
    if (problems.length === 0) return { type: 'ok' };
    return errorResult('invalid', `node ${node} must not be stopped now: ${problems.join('; ')}`);
  }

  /** Those of the nodes that answer, and have caught up in the first group. */
  *healthyAmong(nodes: readonly NodeId[]): Task<NodeId[]> {
    const unfit = yield* this.#findProblems((check) =>
      nodes.filter((id) => !check.hasCaughtUp(id, FIRST_GROUP)),
    );
    return nodes.filter((id) => !unfit.includes(id));
  }

  /** Asks the members until their answers show no problem, or the time is up. */
  *#findProblems<Problem>(problemsIn: (check: Check) => Problem[]): Task<Problem[]> {
    const { options, peers, calls } = this.#shards;
    const { clock, random, timing = DEFAULT_TIMING } = options;
    const members = this.#shards.nodes().map(({ id }) => id);
    const [id, check] = [random.below(2 ** 32), new Check()];
    const patienceMs = PATIENCE_TIMEOUTS * timing.electionTimeoutMs;
    const deadlineMs = clock.monotonicMs() + patienceMs;
    for (;;) {
      const asked = members.filter((peer) => peers.isUp(peer));
      // All rounds have one id, so that a slow answer counts in a later one.
      const cancel = peers.bus.ask(STANDING, {
        id,
        to: asked,
        waitMs: patienceMs,
        onAnswer: (from, standing) => check.take(from, standing),
      });
      yield { pauseMs: ASK_EVERY_MS };
      cancel();
      check.take(options.id, this.#standing());
      const problems = problemsIn(check);
      const isSure = problems.length === 0 && asked.every((peer) => check.reaches.has(peer));
      if (isSure || clock.monotonicMs() >= deadlineMs || calls.isStopped) return problems;
    }
  }

  #standing(): Standing {
    const { peers } = this.#shards;
    const working = [...this.#groups.values()].filter(({ replica }) => {
      const { snapshots, lacksSpace } = replica.maintenance;
      return !this.#shards.isDraining && replica.servesReads && !snapshots.isBusy && !lacksSpace;
    });
    return {
      reaches: [...peers.linked()].filter((peer) => peers.isUp(peer)),
      replicas: working.map(({ group, replica, log }) => [group, replica.raft.commitIndex, log.durableIndex]),
    };
  }

  #votings(): Voting[] {
    const { configuration, configurations } = this.#shards.first.replica.raft;
    return [
      {
        group: FIRST_GROUP,
        voters: configuration.voters,
        isChanging: configurations.length > 1 || isJoint(configuration),
      },
      ...this.#shards.map.all.map(({ group, report, end }) => ({
        group,
        voters: report?.end === end ? report.voters : null,
        isChanging: report?.isChanging === true,
      })),
    ];
  }

  /** One sentence for each problem, with the groups that have it. */
  #problemsWithout(node: NodeId, check: Check): string[] {
    const groupsByProblem = new Map<string, GroupId[]>();
    for (const voting of this.#votings()) {
      const problem = this.#problemOf(voting, node, check);
      if (problem !== null)
        groupsByProblem.set(problem, [...(groupsByProblem.get(problem) ?? []), voting.group]);
    }
    return [...groupsByProblem].map(([problem, groups]) => `${describeGroups(groups)} ${problem}`);
  }

  #problemOf({ group, voters, isChanging }: Voting, node: NodeId, check: Check): string | null {
    if (voters === null) return 'must first report the members';
    if (isChanging) return 'must first finish a change of members';
    if (!voters.includes(node)) return null;
    const others = voters.filter((id) => id !== node);
    const fit = others.filter((id) => check.hasCaughtUp(id, group));
    const couldLead = (leader: NodeId): boolean =>
      isMajority(
        voters,
        (id) => fit.includes(id) && (id === leader || (check.reaches.get(leader)?.includes(id) ?? true)),
      );
    if (fit.some(couldLead)) return null;
    const causes = others
      .filter((id) => !fit.includes(id))
      .map((id) => `node ${id} ${check.reaches.has(id) ? 'is not ready' : 'does not answer'}`);
    if (isMajority(voters, (id) => fit.includes(id))) causes.push('the others do not reach each other');
    return `would lose the majority (${[`voters ${voters.join()}`, ...causes].join(', ')})`;
  }
}

function describeGroups(groups: readonly GroupId[]): string {
  const shards = groups.flatMap((group) => shardOfGroup(group) ?? []);
  const names = groups.includes(FIRST_GROUP) ? ['the cluster'] : [];
  const more = shards.length > SHARDS_NAMED_MAX ? ` and ${shards.length - SHARDS_NAMED_MAX} more` : '';
  if (shards.length > 0)
    names.push(`shard${shards.length > 1 ? 's' : ''} ${shards.slice(0, SHARDS_NAMED_MAX).join(' ')}${more}`);
  return names.join(' and ');
}
