/**
 * Collects every member's digest of one window, so that a replica can tell whether it has diverged. It judges only itself.
 *
 * It has diverged if, in every configuration that may be active, a majority of the voters shares a digest that differs from
 * its own. Without such a majority, as with two nodes or three different digests, nothing is concluded.
 */
import type { Index } from '../../log/entry.ts';
import type { Configuration } from '../../raft/configuration.ts';
import type { NodeId } from '../../raft/message.ts';
import { isQuorum } from '../../raft/quorum.ts';

export type PollVerdict =
  /** `digest` is the majority's, and `agreeing` lists the nodes that have it, sorted. */
  | { readonly type: 'diverged'; readonly digest: number; readonly agreeing: readonly NodeId[] }
  | { readonly type: 'with-the-majority' }
  /** All voters have answered, and no majority agrees. */
  | { readonly type: 'undecided' }
  /** More answers are needed. */
  | { readonly type: 'open' };

export class DigestPoll {
  readonly index: Index;
  /** This replica's own digest. */
  readonly digest: number;
  readonly #self: NodeId;
  readonly #answers = new Map<NodeId, number>();
  /** When the next request is due, and how many were sent. */
  nextAskMs = Number.NEGATIVE_INFINITY;
  asked = 0;

  constructor(self: NodeId, index: Index, digest: number) {
    this.#self = self;
    this.index = index;
    this.digest = digest;
  }

  note(from: NodeId, digest: number): void {
    if (from !== this.#self) this.#answers.set(from, digest);
  }

  hasAnswered(id: NodeId): boolean {
    return this.#answers.has(id);
  }

  /** @param configurations All that may be active. The cost is quadratic in the few members. */
  verdict(configurations: readonly Configuration[]): PollVerdict {
    const agrees = (digest: number): boolean =>
      configurations.every((configuration) => isQuorum(configuration, (id) => this.#digestOf(id) === digest));
    for (const digest of this.#answers.values()) {
      if (digest === this.digest || !agrees(digest)) continue;
      const agreeing = [...this.#answers.keys()].filter((id) => this.#digestOf(id) === digest);
      return { type: 'diverged', digest, agreeing: agreeing.sort((a, b) => a - b) };
    }
    if (agrees(this.digest)) return { type: 'with-the-majority' };
    const hasAll = configurations.every(({ voters, outgoing }) =>
      [...voters, ...outgoing].every((id) => this.#digestOf(id) !== undefined),
    );
    return { type: hasAll ? 'undecided' : 'open' };
  }

  #digestOf(id: NodeId): number | undefined {
    return id === this.#self ? this.digest : this.#answers.get(id);
  }
}
