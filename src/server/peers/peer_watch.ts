/**
 * Tracks which peers are reachable, and reports the cause and duration of each failure to the log and INFO
 * (`ongoing_problems.ts`). There are three problems:
 * - `peer-unreachable`: this node cannot connect to a peer, or the peer refuses it;
 * - `node-unreachable`: a peer answers this node, but does not connect back;
 * - `peer-refused`: this node refuses a peer.
 */
import { describeStored, isSameStored } from '../../base/address.ts';
import type { Clock } from '../../io/clock.ts';
import type { NodeId } from '../../raft/message.ts';
import { describeProblem, OngoingProblems, type OngoingProblemsOptions } from './ongoing_problems.ts';

/** A refused peer retries every second or two, so the problem is over after this long without a refusal. */
const REFUSED_FOR_MS = 10_000;

interface Peer {
  readonly address: string;
  /** When data last arrived from the peer, on any connection. */
  heardAtMs: number;
  /** The same, on the connections that the peer has opened. */
  inboundAtMs: number;
  /** The peer answers on this node's outbound link. */
  isAnswering: boolean;
  /** When `isAnswering` last became false. */
  failedAtMs: number;
}

export interface PeerWatchOptions extends OngoingProblemsOptions {
  /** This node's own address. */
  readonly address: string;
  /** This node's address in the group's configuration, or null if it is not listed. */
  readonly knownAddress: () => string | null;
}

export class PeerWatch {
  readonly #options: PeerWatchOptions;
  readonly #clock: Clock;
  readonly #problems: OngoingProblems;
  readonly #peers = new Map<NodeId, Peer>();
  #isMember = false;
  /** Number of open inbound connections from each peer. */
  readonly #inbound = new Map<NodeId, number>();

  constructor(options: PeerWatchOptions) {
    this.#options = options;
    this.#clock = options.clock;
    this.#problems = new OngoingProblems(options);
  }

  add(peer: NodeId, address: string): void {
    const heardAtMs = Number.NEGATIVE_INFINITY;
    this.#peers.set(peer, {
      address,
      heardAtMs,
      inboundAtMs: heardAtMs,
      isAnswering: false,
      failedAtMs: heardAtMs,
    });
  }

  remove(peer: NodeId): void {
    this.#peers.delete(peer);
    this.#problems.forget(`to ${peer}`);
    this.#problems.forget(`from ${peer}`);
  }

  onHeard(peer: NodeId): void {
    const known = this.#peers.get(peer);
    if (known !== undefined) known.heardAtMs = this.#clock.monotonicMs();
  }

  onHeardInbound(peer: NodeId): void {
    const known = this.#peers.get(peer);
    if (known === undefined) return;
    known.heardAtMs = this.#clock.monotonicMs();
    known.inboundAtMs = known.heardAtMs;
  }

  inboundAtMs(peer: NodeId): number {
    return this.#peers.get(peer)?.inboundAtMs ?? Number.NEGATIVE_INFINITY;
  }

  /**
   * Whether data has arrived on the peer's own connection in the last `withinMs`. The first `withinMs` after this node's link
   * has failed do not count, since a dead peer's last data may still be in flight.
   */
  isSending(peer: NodeId, withinMs: number): boolean {
    const known = this.#peers.get(peer);
    return (
      known !== undefined &&
      known.inboundAtMs > Math.max(known.failedAtMs + withinMs, this.#clock.monotonicMs() - withinMs)
    );
  }

  /** Time since data last arrived from the peer. */
  silentMs(peer: NodeId): number {
    return this.#clock.monotonicMs() - this.heardAtMs(peer);
  }

  heardAtMs(peer: NodeId): number {
    return this.#peers.get(peer)?.heardAtMs ?? Number.NEGATIVE_INFINITY;
  }

  /** The peer has admitted this node's link. */
  onAnswered(peer: NodeId): void {
    this.#problems.end(`to ${peer}`);
    this.#setAnswering(peer, true);
  }

  /**
   * Dialling failed, the peer refused this node, or the connection ended.
   * @param why Null if the peer closed the connection without sending anything.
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

  onInboundOpened(peer: NodeId): void {
    this.#inbound.set(peer, (this.#inbound.get(peer) ?? 0) + 1);
    this.#reviewInbound(peer);
  }

  onInboundClosed(peer: NodeId): void {
    this.#inbound.set(peer, (this.#inbound.get(peer) ?? 1) - 1);
    this.#reviewInbound(peer);
  }

  /** This node has refused a peer that claims this address. */
  onRefused(address: string, why: string): void {
    for (const [peer, known] of this.#peers) {
      if (known.address !== address || known.isAnswering) continue;
      // The refusal is mutual, so report it as one problem.
      this.onFailed(peer, why);
      return;
    }
    const problem = { event: 'peer-refused', endEvent: null, subject: describeStored(address), why };
    this.#problems.note(`refused ${address}`, problem, REFUSED_FOR_MS);
  }

  /** @param place `unknown` until this node has received a configuration. */
  onMembership(place: 'member' | 'no-member' | 'unknown'): void {
    this.#isMember = place === 'member';
    if (this.#isMember) {
      this.#problems.end('member');
      return;
    }
    // Peers do not connect to a node that is not a member.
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

  /** The INFO fields: unreachable peers, and the problems that were logged. */
  status(): Record<string, string | number> {
    const { logged } = this.#problems;
    const unreachable = [...this.#peers.keys()].filter((peer) => this.#problems.isLogged(`to ${peer}`));
    const lines = logged.map((problem, at) => [`problem_${at + 1}`, describeProblem(problem)]);
    return {
      unreachable: unreachable.join(' ') || 'none',
      problems: logged.length,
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
    if (!isAnswering) known.failedAtMs = this.#clock.monotonicMs();
    this.#reviewInbound(peer);
  }

  #reviewInbound(peer: NodeId): void {
    const known = this.#peers.get(peer);
    const key = `from ${peer}`;
    if (known === undefined || !known.isAnswering || (this.#inbound.get(peer) ?? 0) > 0) {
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
