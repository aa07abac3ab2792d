/** Executes the MEMBER commands on the leader: lists members, changes the membership and transfers leadership. */

import { describeStored } from '../base/address.ts';
import { unreachable } from '../base/assert.ts';
import { rarely } from '../base/rare.ts';
import { utf8 } from '../codec/bytes.ts';
import type { Clock } from '../io/clock.ts';
import { type Administration, isMembershipChange } from '../kv/requests/request.ts';
import { errorResult, type Result } from '../kv/requests/result.ts';
import type { Entry, Index, Term } from '../log/entry.ts';
import { decodeConfiguration, isJoint, NODES_MAX } from '../raft/configuration.ts';
import type { ChangeAnswer, Refusal } from '../raft/leader.ts';
import type { MembershipChange } from '../raft/membership_change.ts';
import type { NodeId } from '../raft/message.ts';
import type { Raft } from '../raft/raft.ts';
import type { Maintenance } from './maintenance.ts';
import type { MixedBatches } from './mixed_batches.ts';
import { SUPERSEDED } from './proposals.ts';
import { HANDING_OVER, LEADER_OUT_OF_SPACE, LEADER_REBUILDS, NOT_LEADER, refusalResult } from './refusal.ts';
import type { Done, ReplicaOptions } from './replica_options.ts';
import type { ReplicaReads } from './replica_reads.ts';

export interface AdministratorOptions
  extends Pick<ReplicaOptions, 'id' | 'answerTimeoutMs' | 'proposalBytesMax' | 'flow' | 'stateMachine'> {
  readonly raft: Pick<Raft, 'configuration' | 'role' | 'leader' | 'term' | 'changeMembership' | 'diskAdvice'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly maintenance: Pick<Maintenance, 'canApplyNothing' | 'lacksSpace'>;
  readonly reads: Pick<ReplicaReads, 'confirm'>;
  readonly isStopped: () => boolean;
  readonly transferLeadership: (to: NodeId) => NodeId | null;
  readonly scripts: Pick<MixedBatches, 'kill'>;
  readonly planTurn: () => void;
}

/** A membership change that this node began as leader. */
interface PendingChange {
  /** Index of the change's first configuration entry. */
  readonly index: Index;
  readonly term: Term;
  readonly id: NodeId;
  readonly deadlineMs: number;
  readonly done: Done;
}

export class Administrator {
  readonly #options: AdministratorOptions;
  #pendingChange: PendingChange | null = null;

  constructor(options: AdministratorOptions) {
    this.#options = options;
  }

  get isIdle(): boolean {
    return this.#pendingChange === null;
  }

  /** When `expire` is next due; infinity if nothing is pending. */
  get deadlineMs(): number {
    return this.#pendingChange?.deadlineMs ?? Number.POSITIVE_INFINITY;
  }

  /** `done` is called once, possibly before this returns. */
  run(request: Exclude<Administration, { type: 'recall' }>, done: Done): void {
    const refusal = this.#refusal(request);
    if (refusal !== null) {
      done(refusal);
      return;
    }
    switch (request.type) {
      case 'script-kill':
        this.#options.scripts.kill(done);
        return;
      case 'txn-run':
        done(errorResult('invalid', 'only a shard can be locked'));
        return;
      case 'member-list':
        // Confirm leadership first: a newer leader may have changed the membership.
        this.#options.reads.confirm((result) =>
          done(result.type === 'ok' ? { type: 'value', value: utf8(this.#listMembers()) } : result),
        );
        return;
      case 'member-transfer':
        done(this.#transferTo(request.id));
        return;
      case 'member-add':
        this.#change(
          { ...request, type: 'add', ...(this.#options.stateMachine.shard && { membersMax: NODES_MAX }) },
          done,
        );
        return;
      case 'member-remove':
        this.#change({ ...request, type: 'remove' }, done);
        return;
      case 'member-promote':
        this.#change({ type: 'promote', id: request.id }, done);
        return;
      default:
        unreachable(request);
    }
  }

  /** Called when a configuration entry is applied. */
  onConfiguration({ index, term, payload }: Entry): void {
    const change = this.#pendingChange;
    if (change === null || index < change.index || isJoint(decodeConfiguration(payload))) return;
    // An entry of another term may hold a different change.
    this.#settle(term === change.term ? { type: 'count', count: change.id } : SUPERSEDED);
  }

  expire(nowMs: number): void {
    if (this.#pendingChange === null || this.#pendingChange.deadlineMs > nowMs) return;
    const message =
      'no majority has confirmed the change of membership in time: it may or may not take effect';
    this.#settle(errorResult('unknown', message));
  }

  stop(): void {
    this.#settle(
      errorResult('unknown', 'the node stopped: the change of membership may or may not take effect'),
    );
  }

  #refusal(request: Administration): Result | null {
    const { raft, maintenance, isStopped } = this.#options;
    if (isStopped() || raft.role !== 'leader') return NOT_LEADER;
    if (!isMembershipChange(request)) return null;
    if (!maintenance.canApplyNothing) return maintenance.lacksSpace ? LEADER_OUT_OF_SPACE : null;
    // This leader's state is damaged or diverged, and the change might remove the only node with an intact copy.
    rarely('a leader refuses a change of members that it could not apply');
    return LEADER_REBUILDS;
  }

  #listMembers(): string {
    const { configuration, leader } = this.#options.raft;
    const { members, voters, outgoing, learners } = configuration;
    const lines = members.map(({ id, address }) => {
      let role = learners.includes(id) ? 'learner' : 'voter';
      if (outgoing.length > 0 && !outgoing.includes(id) && voters.includes(id)) role = 'voter joining';
      if (outgoing.includes(id) && !voters.includes(id)) role = 'voter leaving';
      return `${id} ${describeStored(address)} ${role}${id === leader ? ' leader' : ''}\r\n`;
    });
    return lines.join('');
  }

  #transferTo(to: NodeId): Result {
    const { id, raft, transferLeadership } = this.#options;
    if (to === id || transferLeadership(to) === to) return { type: 'ok' };
    if (raft.diskAdvice.unfitPeers.has(to))
      return errorResult('invalid', `node ${to} cannot lead: its disk is slow or hangs, see its INFO`);
    if (raft.configuration.voters.includes(to)) return HANDING_OVER;
    return errorResult('invalid', `node ${to} is not a voter of this group: it cannot lead`);
  }

  #change(change: MembershipChange, done: Done): void {
    const { raft, clock, answerTimeoutMs, planTurn } = this.#options;
    const nowMs = clock.monotonicMs();
    const answer = raft.changeMembership(change, nowMs);
    planTurn();
    if (answer.type !== 'begun') {
      done(changeResult(answer, (why) => refusalResult(why, this.#options)));
      return;
    }
    const { index, id } = answer;
    this.#settle(SUPERSEDED);
    this.#pendingChange = { index, id, term: raft.term, deadlineMs: nowMs + answerTimeoutMs, done };
  }

  #settle(result: Result): void {
    const change = this.#pendingChange;
    if (change === null) return;
    this.#pendingChange = null;
    change.done(result);
  }
}

/** The reply for a change that did not begin. */
function changeResult(
  answer: Exclude<ChangeAnswer, { type: 'begun' }>,
  refusal: (why: Refusal) => Result,
): Result {
  switch (answer.type) {
    case 'none':
      return { type: 'count', count: answer.id };
    case 'invalid':
      return errorResult('invalid', answer.why);
    case 'unsafe': {
      const silent = answer.silent.join(', ');
      return errorResult('invalid', `no majority would answer: nothing is heard of node ${silent}`);
    }
    case 'refused':
      if (answer.why === 'too-early') return errorResult('unavailable', 'the leader has just been elected');
      if (answer.why !== 'change-in-progress') return refusal(answer.why);
      return errorResult('invalid', 'another change of membership is under way: try again when it is done');
    default:
      return unreachable(answer);
  }
}
