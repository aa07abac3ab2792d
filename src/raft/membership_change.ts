/** Computes the configuration that results from a membership change. The leader decides when it may begin. */

import { isSameStored } from '../base/address.ts';
import {
  type Configuration,
  configurationOf,
  isVoter,
  MEMBERS_MAX,
  type Member,
  memberOf,
} from './configuration.ts';
import type { NodeId } from './message.ts';

export type MembershipChange =
  /** Adds a learner, which the leader promotes once it has caught up. `identity` 0 matches any data directory. Default id: the next. */
  | {
      readonly type: 'add';
      readonly address: string;
      readonly identity: number;
      readonly id?: NodeId;
      readonly membersMax?: number;
    }
  /** The change is invalid if it would leave fewer than `votersMin` voters. */
  | { readonly type: 'remove'; readonly id: NodeId; readonly votersMin?: number }
  /** A learner becomes a voter, even if it has not caught up. */
  | { readonly type: 'promote'; readonly id: NodeId };

export type ChangeOutcome =
  /** `id` is the affected node. The target is not joint. */
  | { readonly type: 'change'; readonly id: NodeId; readonly target: Configuration }
  /** The configuration already is as requested. */
  | { readonly type: 'none'; readonly id: NodeId }
  | { readonly type: 'invalid'; readonly why: string };

/** @param before Must not be joint. */
export function planChange(before: Configuration, change: MembershipChange): ChangeOutcome {
  switch (change.type) {
    case 'add':
      return change.id === undefined ? added(before, change) : addedAs(before, { ...change, id: change.id });
    case 'remove':
      return removed(before, change.id, change.votersMin);
    case 'promote':
      return promoted(before, change.id);
  }
}

/** The first configuration to append: a joint one if the voters change, otherwise the target itself. */
export function firstStepTo(target: Configuration, before: Configuration): Configuration {
  if (sameNodes(target.voters, before.voters)) return target;
  return configurationOf(target.lastId, [...target.members, ...missing(before, target)], {
    voters: target.voters,
    outgoing: before.voters,
    learners: target.learners,
  });
}

/** The final configuration that follows a joint one. */
export function lastStepOf({ lastId, members, voters, learners }: Configuration): Configuration {
  return configurationOf(lastId, members, { voters, outgoing: [], learners });
}

type Addition = Extract<MembershipChange, { type: 'add' }>;

function added(before: Configuration, change: Addition): ChangeOutcome {
  const { address, identity } = change;
  const { lastId, members, learners } = before;
  const there = members.find((member) => isSameStored(member.address, address));
  if (there !== undefined) {
    const { id } = there;
    if (there.identity === identity) return { type: 'none', id };
    if (there.identity === 0 && learners.includes(id)) {
      // The learner was added without an identity: bind it to this data directory.
      const bound = members.map((member) => (member.id === id ? { ...member, identity } : member));
      return { type: 'change', id, target: configurationOf(lastId, bound, before) };
    }
    const why = `${address} is node ${id} already, with another data directory: remove node ${id} first`;
    return { type: 'invalid', why };
  }
  return addedAs(before, { ...change, id: lastId + 1 });
}

function addedAs(
  before: Configuration,
  { id, address, identity, membersMax = MEMBERS_MAX }: Addition & Member,
): ChangeOutcome {
  const { lastId, members, voters, learners } = before;
  if (memberOf(before, id) !== undefined) return { type: 'none', id };
  if (members.length >= membersMax) {
    return { type: 'invalid', why: `a group has at most ${membersMax} members` };
  }
  const roles = { voters, outgoing: [], learners: [...learners, id] };
  return {
    type: 'change',
    id,
    target: configurationOf(Math.max(id, lastId), [...members, { id, address, identity }], roles),
  };
}

function removed(before: Configuration, id: NodeId, votersMin = 1): ChangeOutcome {
  const { lastId, members } = before;
  if (memberOf(before, id) === undefined) {
    if (id >= 1 && id <= lastId) return { type: 'none', id };
    return { type: 'invalid', why: `there is no node ${id}` };
  }
  const voters = without(before.voters, id);
  if (voters.length === 0) return { type: 'invalid', why: `node ${id} is the only voter` };
  if (voters.length < Math.min(votersMin, before.voters.length))
    return { type: 'invalid', why: `fewer than ${votersMin} voters would remain` };
  const roles = { voters, outgoing: [], learners: without(before.learners, id) };
  return { type: 'change', id, target: configurationOf(lastId, members, roles) };
}

function promoted(before: Configuration, id: NodeId): ChangeOutcome {
  const { lastId, members, voters, learners } = before;
  if (isVoter(before, id)) return { type: 'none', id };
  if (!learners.includes(id)) return { type: 'invalid', why: `there is no node ${id}` };
  const roles = { voters: [...voters, id], outgoing: [], learners: without(learners, id) };
  return { type: 'change', id, target: configurationOf(lastId, members, roles) };
}

function missing({ members }: Configuration, target: Configuration): Configuration['members'] {
  return members.filter(({ id }) => memberOf(target, id) === undefined);
}

function without(nodes: readonly NodeId[], id: NodeId): NodeId[] {
  return nodes.filter((node) => node !== id);
}

function sameNodes(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && a.every((id) => b.includes(id));
}
