/**
 * Tracks the world's membership and plays the operator who adds spares and removes members.
 *
 * Machines have their node's id: founders first, then spares. The cluster assigns ids in order, so a spare is requested only
 * after the previous one has its id.
 *
 * A request may take effect long after it timed out, so only committed configurations count as known. A removal is sent only
 * if it is safe under every outcome of earlier requests (`Atlas.allowsRemoval`). That is decided when the action is applied,
 * so any subset of a scenario is valid too.
 */
import { sometimes } from '../../../src/base/rare.ts';
import type { Address } from '../../../src/io/network.ts';
import {
  type Configuration,
  foundingConfiguration,
  isJoint,
  memberOf,
} from '../../../src/raft/configuration.ts';
import type { NodeOptions } from '../../../src/server/node/node.ts';
import type { SimRandom } from '../../env/random.ts';
import type { Invariants } from './checks/invariants.ts';
import { isListOf, memberSteps } from './checks/member_rules.ts';
import type { Atlas } from './faults/atlas.ts';
import { type FaultAction, hostOf } from './faults/faults.ts';
import type { Machine } from './machine.ts';
import type { WorldOptions } from './options.ts';

/** The part of the world that membership changes need. */
export interface MembersWorld {
  readonly options: WorldOptions;
  readonly machines: readonly Machine[];
  readonly invariants: Invariants;
  readonly atlas: Atlas;
  /** The self-declared leader with the highest term, or null. */
  leader(): number | null;
  /** Sends an operator's command to a node. By default the reply must be a status or an error. */
  operate(node: number, text: string, onAnswer?: (answer: string) => void): void;
  /** Fails the run. Only the first failure is kept. */
  fail(check: string, message: string): void;
}

export type MemberChange = 'add' | 'remove';

export type MemberAction = FaultAction & { readonly kind: 'member' };

type Place = Pick<NodeOptions, 'members' | 'listen' | 'cluster' | 'identity'>;

export const PORT = 9000;
/** The chance of adding the last spare although no disk was lost. */
const KEPT_PERMILLE = 60;
/** The cluster id given to joining nodes. Without spares, nodes derive it from the founders. */
const CLUSTER = 77;

export class Members {
  readonly #world: MembersWorld;
  readonly #founders: number;
  readonly #all: number;
  #committed: Configuration;
  /** Spares that an operator has started or tried to add. */
  readonly #wanted = new Set<number>();
  /** Counts the requests for each change that were not refused. */
  readonly #additions = new Map<number, number>();
  readonly #removals = new Map<number, number>();
  #isDiskReplaced = false;
  /** The number of changes that were answered with success. */
  acknowledged = 0;

  constructor(world: MembersWorld, founders: number, spares: number) {
    this.#world = world;
    this.#founders = founders;
    this.#all = founders + spares;
    const members = Array.from({ length: founders }, (_none, at) => ({
      id: at + 1,
      address: addressOf(at + 1),
      identity: 0,
    }));
    this.#committed = foundingConfiguration(members);
  }

  /** The latest configuration that is committed. */
  get committed(): Configuration {
    return this.#committed;
  }

  /** True if the machine should run: it is a founder or a wanted spare. */
  isWanted(id: number): boolean {
    return id <= this.#founders || this.#wanted.has(id);
  }

  isMember(id: number): boolean {
    return memberOf(this.#committed, id) !== undefined;
  }

  /** True for a former member. */
  isRemoved(id: number): boolean {
    return id <= this.#committed.lastId && !this.isMember(id);
  }

  /** True if the selected nodes are a majority in every configuration that may be in force. */
  isMajority(has: (id: number) => boolean): boolean {
    return this.#inForce().every(({ voters, outgoing }) =>
      [voters, outgoing].every((half) => half.length === 0 || 2 * half.filter(has).length > half.length),
    );
  }

  /** True if no change is pending and every learner that can run has become a voter. */
  get isSettled(): boolean {
    const { atlas } = this.#world;
    const isOut = (id: number): boolean => atlas.isDownForGood(id);
    const { learners } = this.#committed;
    return !isJoint(this.#committed) && learners.every(isOut) && this.#pending().length === 0;
  }

  /** Draws the operator's next change. */
  draw(random: SimRandom): { readonly change: MemberChange; readonly subject: number } | null {
    const { atlas } = this.#world;
    const lost = this.#committed.members.filter(({ id }) => !atlas.mayStart(id));
    if (lost.length > 0 && random.chance(700)) return { change: 'remove', subject: random.pick(lost).id };
    const next = this.nextSpare();
    // Keep the last spare to replace a lost disk.
    const isKept = next === this.#all && lost.length === 0 && this.#world.options.faults.diskLostEveryMs > 0;
    if (next !== null && random.chance(isKept ? KEPT_PERMILLE : 600)) return { change: 'add', subject: next };
    const leader = this.#world.leader();
    if (leader !== null && random.chance(400)) return { change: 'remove', subject: leader };
    return { change: 'remove', subject: random.pick(this.#committed.members).id };
  }

  /** The next spare to add, or null if none is left. */
  nextSpare(): number | null {
    const next = this.#committed.lastId + 1;
    return next <= this.#all ? next : null;
  }

  /** Records that an operator has started this machine. */
  want(id: number): void {
    if (id > this.#founders) this.#wanted.add(id);
  }

  /** Requests a change, unless it is unsafe. */
  ask({ node, change, subject }: MemberAction): void {
    if (!(change === 'add' ? this.#mayAdd(subject) : this.#mayRemove(subject))) return;
    const asked = change === 'add' ? this.#additions : this.#removals;
    asked.set(subject, (asked.get(subject) ?? 0) + 1);
    if (change === 'add') this.want(subject);
    const line =
      change === 'add'
        ? (`MEMBER ADD ${addressOf(subject)} ${identityOf(subject)}` as const)
        : (`MEMBER REMOVE ${subject}` as const);
    this.#world.operate(node, line, (answer) => {
      if (answer.startsWith('-')) {
        if (!answer.startsWith('-ERR unknown outcome')) asked.set(subject, (asked.get(subject) ?? 1) - 1);
      } else if (answer !== `:${subject}\r\n`) {
        this.#world.fail('wrong answer', `${line} was answered ${JSON.stringify(answer)}`);
      } else this.#checkAnswer(change, subject);
    });
  }

  /** Notes that the caller will ask for these removals by itself. Returns false if it must not. */
  mayShrinkBy(leaving: readonly number[]): boolean {
    for (const id of leaving) {
      if (!this.#mayRemove(id)) return false;
      this.#removals.set(id, (this.#removals.get(id) ?? 0) + 1);
    }
    return true;
  }

  /** Sends MEMBER LIST. The reply must match a configuration that existed between request and reply. */
  list(node: number): void {
    const { invariants } = this.#world;
    const askedAtIndex = invariants.commitIndex;
    this.#world.operate(node, 'MEMBER LIST', (answer) => {
      if (answer.startsWith('-')) return;
      const known = invariants.configurationsSince(askedAtIndex);
      if (known.some((configuration) => isListOf(configuration, answer))) return;
      const group = known.map(describeConfiguration).join(', then ');
      this.#world.fail('wrong answer', `MEMBER LIST was answered ${JSON.stringify(answer)} of ${group}`);
    });
  }

  /** An acknowledged change must be committed. A leaving member of a joint configuration is not yet removed. */
  #checkAnswer(change: MemberChange, subject: number): void {
    const isDone = change === 'add' ? subject <= this.#committed.lastId : !this.isMember(subject);
    this.acknowledged++;
    if (isDone) return;
    const what = `${change} node ${subject}`;
    this.#world.fail('wrong answer', `'${what}' was acknowledged, but is not committed`);
  }

  /** @param leader The node that committed the configuration. */
  onCommitted(configuration: Configuration, leader: number): void {
    const before = this.#committed;
    this.#committed = configuration;
    this.#checkAsked(before, configuration);
    for (const id of configuration.voters) if (!before.voters.includes(id)) this.#onVoter(id);
    for (const { id } of before.members) {
      if (!this.isMember(id)) this.#onRemoved(id, leader);
    }
  }

  /** Every addition and removal must have been requested. Promotions are automatic. */
  #checkAsked(before: Configuration, after: Configuration): void {
    for (const { id, from, to } of memberSteps(before, after)) {
      const asked = to === 'none' ? this.#removals : from === 'none' ? this.#additions : null;
      if (asked === null || (asked.get(id) ?? 0) > 0) continue;
      this.#world.fail('members', `node ${id} was ${from} and is ${to}, which nobody has asked for`);
    }
    for (const { id, address } of after.members) {
      if (address !== addressOf(id)) this.#world.fail('members', `node ${id} is said to be at ${address}`);
    }
  }

  /** Records a coverage mark if the fault hits during a membership change. */
  onFault({ kind }: FaultAction): void {
    if (this.#all === this.#founders || !this.#isChanging) return;
    if (kind === 'crash' || kind === 'kill') sometimes('a node crashes while the members of a world change');
    if (kind === 'cut') sometimes('nodes are cut off while the members of a world change');
  }

  get #isChanging(): boolean {
    return isJoint(this.#committed) || this.#committed.learners.length > 0 || this.#pending().length > 0;
  }

  #onVoter(id: number): void {
    sometimes('a node that was added to a world votes');
    if (this.#isDiskReplaced) sometimes('a node that has lost its disk is replaced');
    this.#world.atlas.admit(id, this.#certainVoters(), this.#possibleMembers());
  }

  #onRemoved(id: number, leader: number): void {
    sometimes('a node is removed from a world');
    if (id === leader) sometimes('the leader of a world is removed');
    if (this.#world.atlas.injuries(id).some(({ kind }) => kind === 'wiped')) this.#isDiskReplaced = true;
  }

  #mayAdd(subject: number): boolean {
    if (subject <= this.#founders || subject > this.#all) return false;
    return (
      !this.isRemoved(subject) && subject <= this.#committed.lastId + 1 && !(this.#removals.get(subject) ?? 0)
    );
  }

  /** A spare requested twice is never removed, because the second request could add it again under a new id. */
  #mayRemove(subject: number): boolean {
    if (!this.isMember(subject) || (this.#additions.get(subject) ?? 0) > 1) return false;
    return this.#world.atlas.allowsRemoval(subject, this.#certainVoters(), this.#possibleMembers());
  }

  /** The voters whose removal was not requested. */
  #certainVoters(): number[] {
    return this.#committed.voters.filter((id) => (this.#removals.get(id) ?? 0) === 0);
  }

  /** The members of every configuration that may be in force. */
  #possibleMembers(): number[] {
    return [...new Set(this.#inForce().flatMap(({ members }) => members.map(({ id }) => id)))];
  }

  #inForce(): Configuration[] {
    return [this.#committed, ...this.#pending()];
  }

  /** The uncommitted configurations in members' logs. */
  #pending(): Configuration[] {
    if (this.#all === this.#founders) return [];
    const { atlas, invariants } = this.#world;
    return invariants.pendingConfigurations((id) => !this.isRemoved(id) && !atlas.isDownForGood(id));
  }

  /** Describes all nodes for a failure message. */
  describe(): string {
    const nodes = this.#world.machines.map(({ id, node }) => {
      if (node === null) return `${id} is down`;
      const { role, term, configuration } = node.replica.raft;
      return `${id} is ${role} in term ${term} of ${describeConfiguration(configuration)}`;
    });
    return `${describeConfiguration(this.#committed)} is committed; ${nodes.join('; ')}`;
  }

  /** The options that tell a node its cluster, identity and peers. */
  placeOf(id: number, founders: readonly Address[]): Place {
    if (this.#all === this.#founders) return { members: founders };
    const place = { cluster: CLUSTER, identity: identityOf(id) };
    return id <= this.#founders
      ? { ...place, members: founders }
      : { ...place, members: [], listen: { host: hostOf(id), port: PORT } };
  }
}

function describeConfiguration({ voters, outgoing, learners }: Configuration): string {
  const from = outgoing.length === 0 ? '' : ` from ${outgoing.join(' ')}`;
  const learning = learners.length === 0 ? '' : ` learning ${learners.join(' ')}`;
  return `{${voters.join(' ')}${from}${learning}}`;
}

export function addressOf(id: number): string {
  return `${hostOf(id)}:${PORT}`;
}

export function identityOf(id: number): number {
  return 1000 + id;
}
