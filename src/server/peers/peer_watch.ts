/**
 * Knows which peers this node has a working connection with, and since when, how long and why it has none; and tells an
 * operator (`ongoing_problems.ts`). The links and the acceptors report, the log and INFO show.
 *
 * Three things can be wrong, each in a line of its own: this node does not get through to a peer, or is turned away there
 * (`peer-unreachable`); a peer answers it, but does not come to it (`node-unreachable`); it turns somebody away itself
 * (`peer-refused`).
 */
import { describeStored, isSameStored } from '../../base/address.ts';
import type { Clock } from '../../io/clock.ts';
import type { NodeId } from '../../raft/message.ts';
import { describeProblem, OngoingProblems, type OngoingProblemsOptions } from './ongoing_problems.ts';

/** Who is turned away tries again every second or two. */
const REFUSED_FOR_MS = 10_000;

interface Peer {
  readonly address: string;
  /** By whatever connection. */
  heardAtMs: number;
  /** It answers on the connection that this node has made. */
  isAnswering: boolean;
}

export interface PeerWatchOptions extends OngoingProblemsOptions {
  /** Where others reach this node. */
  readonly address: string;
  /** Where the members believe that they do; null: this node has not heard. */
  readonly knownAddress: () => string | null;
}

export class PeerWatch {
  readonly #options: PeerWatchOptions;
  readonly #clock: Clock;
  readonly #problems: OngoingProblems;
  readonly #peers = new Map<NodeId, Peer>();
  #isMember = false;
  /** Connections that each node has made to this one. */
  readonly #comings = new Map<NodeId, number>();

  constructor(options: PeerWatchOptions) {
    this.#options = options;
    this.#clock = options.clock;
    this.#problems = new OngoingProblems(options);
  }

  /** From now on this node dials the peer. */
  add(peer: NodeId, address: string): void {
    const heardAtMs = Number.NEGATIVE_INFINITY;
    this.#peers.set(peer, { address, heardAtMs, isAnswering: false });
  }

  /** It is no member any more. */
  remove(peer: NodeId): void {
    this.#peers.delete(peer);
    this.#problems.forget(`to ${peer}`);
    this.#problems.forget(`from ${peer}`);
  }

  /** Something has come from it, by whatever connection. */
  onHeard(peer: NodeId): void {
    const known = this.#peers.get(peer);
    if (known !== undefined) known.heardAtMs = this.#clock.monotonicMs();
  }

  /** How long nothing has come from it. */
  silentMs(peer: NodeId): number {
    return this.#clock.monotonicMs() - (this.#peers.get(peer)?.heardAtMs ?? Number.NEGATIVE_INFINITY);
  }

  /** It takes what this node sends. */
  onAnswered(peer: NodeId): void {
    this.#problems.end(`to ${peer}`);
    this.#setAnswering(peer, true);
  }

  /**
   * It could not be dialled, has turned this node away, or the connection has ended.
   * @param why Null: it has ended the connection before it said anything.
   */
  onFailed(peer: NodeId, why: string | null): void {
    const known = this.#peers.get(peer);
    if (known === undefined) return;
    const key = `to ${peer}`;
    this.#problems.note(key, {
      event: 'peer-unreachable',
      endEvent: 'peer-reachable',
      subject: `${peer} at ${describeStored(known.address)}`,
      why: why ?? this.#problems.whyOf(key) ?? 'it ends the connection without a word: see its log',
    });
    this.#setAnswering(peer, false);
  }

  /** It speaks to this node by a connection of its own. */
  onCome(peer: NodeId): void {
    this.#comings.set(peer, (this.#comings.get(peer) ?? 0) + 1);
    this.#reviewComing(peer);
  }

  /** Such a connection has ended. */
  onGone(peer: NodeId): void {
    this.#comings.set(peer, (this.#comings.get(peer) ?? 1) - 1);
    this.#reviewComing(peer);
  }

  /** Somebody who says that he is reached there was turned away. */
  onRefused(address: string, why: string): void {
    for (const [peer, known] of this.#peers) {
      if (known.address !== address || known.isAnswering) continue;
      // It turns this node away as well: that is one problem, not two.
      this.onFailed(peer, why);
      return;
    }
    const problem = { event: 'peer-refused', endEvent: null, subject: describeStored(address), why };
    this.#problems.note(`refused ${address}`, problem, REFUSED_FOR_MS);
  }

  /** What this node knows of its own place; `unknown`: nobody has told it yet who the members are. */
  onMembership(place: 'member' | 'no-member' | 'unknown'): void {
    this.#isMember = place === 'member';
    if (this.#isMember) {
      this.#problems.end('member');
      return;
    }
    // They have no reason to come.
    for (const peer of this.#peers.keys()) this.#problems.forget(`from ${peer}`);
    const why =
      place === 'unknown'
        ? 'no node of the group has come to it yet: see whether MEMBER LIST has it at this address'
        : 'it has left the group, or is about to join: one that has left joins anew with an empty directory';
    this.#problems.note('member', {
      event: 'node-not-a-member',
      endEvent: 'node-is-a-member',
      subject: describeStored(this.#options.address),
      why,
    });
  }

  /** What INFO shows: who is not reached, and each problem as the log has told it. */
  status(): Record<string, string | number> {
    const { told } = this.#problems;
    const unreachable = [...this.#peers.keys()].filter((peer) => this.#problems.isTold(`to ${peer}`));
    const lines = told.map((problem, at) => [`problem_${at + 1}`, describeProblem(problem)]);
    return {
      unreachable: unreachable.join(' ') || 'none',
      problems: told.length,
      ...Object.fromEntries(lines),
    };
  }

  stop(): void {
    this.#problems.stop();
  }

  #setAnswering(peer: NodeId, isAnswering: boolean): void {
    const known = this.#peers.get(peer);
    if (known === undefined || known.isAnswering === isAnswering) return;
    known.isAnswering = isAnswering;
    this.#reviewComing(peer);
  }

  #reviewComing(peer: NodeId): void {
    const known = this.#peers.get(peer);
    const key = `from ${peer}`;
    if (known === undefined || !known.isAnswering || (this.#comings.get(peer) ?? 0) > 0) {
      this.#problems.end(key);
      return;
    }
    if (!this.#isMember) return;
    const { address, knownAddress } = this.#options;
    const there = knownAddress();
    const advice =
      there === null || isSameStored(there, address)
        ? 'it may know it at another address (see MEMBER LIST), or a firewall is in between'
        : `the group knows it at ${describeStored(there)}: start it there, or remove it and let it join anew`;
    this.#problems.note(key, {
      event: 'node-unreachable',
      endEvent: 'node-reachable',
      subject: `${peer} at ${describeStored(known.address)}`,
      why: `answers, but does not come to this node at ${describeStored(address)}: ${advice}`,
    });
  }
}

/** Why a connection could not be made, and what to do. */
export function explainFailure(error: Error | null): string {
  const { code = '' } = (error ?? {}) as { code?: string };
  if (code === 'ECONNREFUSED') {
    return 'connection refused: no node listens there; start it, or correct its address';
  }
  if (code === 'ENOTFOUND' || code.startsWith('EAI_')) {
    return `the name of the host does not resolve (${code}): correct it, or the name service`;
  }
  if (code === '' || ['ETIMEDOUT', 'EHOSTUNREACH', 'EHOSTDOWN', 'ENETUNREACH'].includes(code)) {
    const what = code === '' ? 'no answer in time' : `no answer (${code})`;
    return `${what}: the machine is down, its process hangs, or a firewall is in between`;
  }
  return `the connection fails: ${error?.message}`;
}
