/**
 * A member's answers to the inquiries of discovery. It adds an empty node as a learner, after removing the member that had its
 * address. It keeps no state: each inquiry reads the members anew, so the sender may repeat it at any member.
 */
import { isSameStored } from '../../base/address.ts';
import { sometimes } from '../../base/rare.ts';
import type { Result } from '../../kv/requests/result.ts';
import { type Member, memberOf } from '../../raft/configuration.ts';
import type { NodeId } from '../../raft/message.ts';
import { exclusionOf, isRemovedByShrink, limitOf } from '../cluster/placement/size_limit.ts';
import { call, type Task } from '../cluster/shards/shard_calls.ts';
import type { Shards } from '../cluster/shards.ts';
import { healthOf } from '../cluster/standby/members.ts';
import type { Inquiry, InquiryAnswer, MemberAnswer } from '../peers/inquiry.ts';

type Join = Inquiry & { readonly type: 'join' };

export const IS_STANDBY = 'the dialled node is a standby, and has no peers';

export function answerInquiry(
  shards: Shards,
  inquiry: Inquiry,
  reply: (answer: InquiryAnswer) => void,
): void {
  if (shards.standby !== null) reply({ type: 'wait', why: IS_STANDBY, standby: healthOf(shards.standby) });
  else if (inquiry.type === 'state') reply(stateOf(shards));
  else if (inquiry.cluster !== shards.peers.cluster) reply(wait('it belongs to another cluster'));
  else if (inquiry.type === 'introduce') reply(introduce(shards, inquiry));
  else
    shards.calls.start(
      inquiry.type === 'join' ? admit(shards, inquiry) : confirmRemoval(shards, inquiry),
      reply,
    );
}

function stateOf({ first, peers, options }: Shards): MemberAnswer {
  const { configuration, leader, term } = first.replica.raft;
  const isServing = leader !== null && memberOf(configuration, options.id) !== undefined;
  // A restore stores the members' addresses, and begins in term 1.
  const termAtStart = options.addresses?.size ? 1 : 0;
  return {
    type: 'member',
    cluster: peers.cluster,
    charter: options.charter ?? null,
    addresses: configuration.members.map(({ address }) => address),
    state: isServing ? 'serving' : term <= termAtStart ? 'founding' : 'no-leader',
  };
}

function introduce(
  { first, peers }: Shards,
  { node, identity, key }: Inquiry & { readonly type: 'introduce' },
): InquiryAnswer {
  const { trust } = peers;
  if (node === first.replica.raft.id || memberOf(first.replica.raft.configuration, node) === undefined)
    return wait(`it does not know node ${node} as another member`);
  if ((peers.identityOf(node) || identity) !== identity)
    return wait(
      `node ${node} has lost its data directory, or this is not it: it must be removed and added anew`,
    );
  trust.record(node, key);
  return { type: 'keys', keys: trust.keys, isGuarded: trust.isGuarded };
}

function* admit(shards: Shards, join: Join): Task<InquiryAnswer> {
  const { first, settings, options } = shards;
  const { address, identity } = join;
  const obstacle = yield* checkRoom(shards, join);
  if (obstacle !== null) return obstacle;
  const former = memberAt(shards, address);
  // `MEMBER ADD` without an identity announces a learner, which the first directory at its address becomes.
  const isAnnounced = former?.identity === 0 && first.replica.raft.configuration.learners.includes(former.id);
  if (former !== undefined && former.identity !== identity && !isAnnounced) {
    const { id } = former;
    if (id !== join.replaces)
      return { type: 'occupied', node: id, isDraining: settings.current.draining.includes(id) };
    const refusal = yield* removeSilent(shards, id);
    if (refusal !== null) return wait(`node ${id} had this address, and cannot be removed yet: ${refusal}`);
    sometimes('discovery removes a member that has lost its disk');
    options.logger.log('warn', 'member-replaced', { node: options.id, member: id, address });
  }
  // The leader refuses this until the removal has committed.
  const added = yield* call(first, { type: 'member-add', address, identity });
  if (added.type !== 'count') return wait(messageOf(added));
  if (join.isDraining) yield* keepDraining(shards, added.count);
  // A shrink that began meanwhile may have missed the new member.
  return (yield* checkRoom(shards, join)) ?? { type: 'admitted', node: added.count };
}

/** Brings the members and the settings up to date. Returns null if the node may join, and otherwise undoes its addition. */
function* checkRoom(shards: Shards, { address, identity }: Join): Task<InquiryAnswer | null> {
  const { settings, peers } = shards;
  const failure = yield* settings.refresh();
  if (failure !== null) return wait(messageOf(failure));
  const exclusion = exclusionOf(limitOf(settings.current, peers.cluster), address);
  if (exclusion === null) return null;
  const member = memberAt(shards, address);
  if (member?.identity === identity) yield* removeSilent(shards, member.id);
  return wait(exclusion);
}

/** Returns null once the removal has committed, or why it has not. */
function* removeSilent(shards: Shards, id: NodeId): Task<string | null> {
  if (id === shards.options.id || shards.peers.isUp(id))
    return 'it still answers, so two nodes may have the same --host';
  const refusal = shards.refusalToRemove(id);
  if (refusal !== null) return refusal;
  const removed = yield* call(shards.first, { type: 'member-remove', id });
  return removed.type === 'error' ? removed.message : null;
}

/** The operator wanted no replicas at this address. That holds for the replacement too, if the other nodes can hold them. */
function* keepDraining(shards: Shards, id: NodeId): Task<void> {
  yield* shards.settings.change(({ draining, replicas }) => {
    const holders = shards.nodes().filter((node) => node.id !== id && !draining.includes(node.id));
    return draining.includes(id) || holders.length < replicas ? 'unchanged' : { draining: [...draining, id] };
  });
}

/** The sender deletes its data after a `removed` answer, so only a committed configuration counts. */
function* confirmRemoval(
  { first, settings, peers }: Shards,
  { node, address }: Inquiry & { readonly type: 'removal' },
): Task<InquiryAnswer> {
  const failure = yield* settings.refresh();
  if (failure !== null) return wait(messageOf(failure));
  const [committed] = first.replica.raft.configurations;
  if (node > committed.lastId || memberOf(committed, node) !== undefined) return { type: 'admitted', node };
  const limit = limitOf(settings.current, peers.cluster);
  const exclusion = exclusionOf(limit, address);
  return exclusion === null
    ? { type: 'removed', isByShrink: isRemovedByShrink(limit, node) }
    : wait(exclusion);
}

function memberAt({ first }: Shards, address: string): Member | undefined {
  return first.replica.raft.configuration.members.find((member) => isSameStored(member.address, address));
}

function messageOf(result: Result): string {
  return result.type === 'error' ? result.message : `the leader has answered with ${result.type}`;
}

function wait(why: string): InquiryAnswer {
  return { type: 'wait', why };
}
