/**
 * The rules for membership changes, written from docs/consensus.md independently of the code: a configuration changes one
 * member by one step.
 */
import type { Configuration, Member } from '../../../../src/raft/configuration.ts';

type Role = 'voter' | 'learner' | 'none';

/** The change of one member's role. */
export interface MemberStep {
  readonly id: number;
  readonly from: Role;
  readonly to: Role;
}

/** Explains why `after` may not follow `before`, or returns null. */
export function wrongConfiguration(before: Configuration, after: Configuration): string | null {
  return (
    changedMemberProblem(before, after) ??
    (before.outgoing.length > 0 ? jointExitProblem(before, after) : newChangeProblem(before, after))
  );
}

/** The group that assigns ids gives each new member the next one. */
export function wrongNumbers(before: Configuration, after: Configuration): string | null {
  const added = memberSteps(before, after).find(
    ({ id, from }) => from === 'none' && id !== before.lastId + 1,
  );
  if (added !== undefined) return `node ${added.id} was given a number out of turn`;
  return after.lastId < before.lastId ? 'the last id has fallen' : null;
}

/** Lists the members whose role differs. A leaving member counts as removed. */
export function memberSteps(before: Configuration, after: Configuration): MemberStep[] {
  const ids = new Set([...before.members, ...after.members].map(({ id }) => id));
  return [...ids]
    .map((id) => ({ id, from: roleIn(before, id), to: roleIn(after, id) }))
    .filter(({ from, to }) => from !== to);
}

/** True if the bulk string is a valid MEMBER LIST reply for the configuration, with any leader. */
export function isListOf({ members, voters, outgoing, learners }: Configuration, answer: string): boolean {
  const [length, ...lines] = answer.split('\r\n');
  const text = answer.slice(length.length + 2, -2);
  if (length !== `$${text.length}` || lines.filter((line) => line.endsWith(' leader')).length > 1)
    return false;
  const isJoint = outgoing.length > 0;
  const expected = members.map(({ id, address }) => {
    if (learners.includes(id)) return `${id} ${address} learner`;
    if (!voters.includes(id)) return `${id} ${address} voter leaving`;
    return `${id} ${address} voter${isJoint && !outgoing.includes(id) ? ' joining' : ''}`;
  });
  return text.replace(' leader\r\n', '\r\n') === expected.map((line) => `${line}\r\n`).join('');
}

/** A change must keep the address and identity of existing members. */
function changedMemberProblem(before: Configuration, after: Configuration): string | null {
  for (const member of after.members) {
    const known = before.members.find(({ id }) => id === member.id);
    if (known !== undefined && !isSame(known, member)) return `node ${member.id} has become another`;
  }
  return null;
}

/** A member whose identity is still unknown may be given one. */
function isSame(before: Member, after: Member): boolean {
  return before.address === after.address && (before.identity === 0 || before.identity === after.identity);
}

/** A joint configuration must be followed by the same one without the leaving members. */
function jointExitProblem(before: Configuration, after: Configuration): string | null {
  if (after.outgoing.length > 0) return 'one joint configuration follows another';
  if (memberSteps(before, after).length > 0 || before.lastId !== after.lastId)
    return 'a joint configuration leads to another one than it says';
  return null;
}

function newChangeProblem(before: Configuration, after: Configuration): string | null {
  const steps = memberSteps(before, after);
  if (steps.length > 1) return `the roles of nodes ${steps.map(({ id }) => id).join(' and ')} change at once`;
  for (const { id, from, to } of steps) {
    const isAllowed = to === 'none' || (from === 'none' ? to === 'learner' : to === 'voter');
    if (!isAllowed) return `node ${id} was ${from} and is ${to}`;
  }
  const changesVoters = steps.some(({ from, to }) => from === 'voter' || to === 'voter');
  if (!haveSameIds(after.outgoing, changesVoters ? before.voters : []))
    return 'the voters of before have no say in what changes the voters';
  return null;
}

function roleIn({ voters, learners }: Configuration, id: number): Role {
  if (voters.includes(id)) return 'voter';
  return learners.includes(id) ? 'learner' : 'none';
}

function haveSameIds(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((id) => b.includes(id));
}
