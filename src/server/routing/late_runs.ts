/**
 * The leader's side of a fence (`write_order.ts`): refuses forwarded writes that their sender has abandoned.
 *
 * Such a write may still be on a broken connection, or wait in one of the leader's queues. It names the term of the leader
 * that it was sent to, and is proposed in no other. Within that term, a fence names the run ids that its sender has
 * abandoned. So once a fence has committed, each of those writes is before it in the log, or will never be in it.
 */
import type { Caller } from '../../kv/run.ts';
import type { Term } from '../../log/entry.ts';
import type { IdRange } from '../peers/peer_protocol.ts';
import type { RoutedReplica } from './router_options.ts';

export class LateRuns {
  readonly #replica: RoutedReplica;
  #term: Term = 0;
  /** The last abandoned id of each sender in `#term`, by the sender's first id. That one is random, and new after a restart. */
  readonly #abandoned = new Map<number, number>();

  constructor(replica: RoutedReplica) {
    this.#replica = replica;
  }

  onFence([first, last]: IdRange): void {
    const { leaderTerm } = this.#replica;
    if (leaderTerm !== this.#term) this.#abandoned.clear();
    this.#term = leaderTerm;
    this.#abandoned.set(first, Math.max(last, this.#abandoned.get(first) ?? last));
  }

  isLate(id: number, term: Term): boolean {
    if (term !== this.#replica.leaderTerm) return true;
    if (term !== this.#term) return false;
    for (const [first, last] of this.#abandoned) if (id >= first && id <= last) return true;
    return false;
  }
}

/** Stands for the sender of a forwarded run, wherever the run waits. */
export class ForwardingCaller implements Caller {
  readonly #runs: LateRuns;
  readonly #id: number;
  readonly #term: Term;

  constructor(runs: LateRuns, id: number, term: Term) {
    this.#runs = runs;
    this.#id = id;
    this.#term = term;
  }

  get hasGivenUp(): boolean {
    return this.#runs.isLate(this.#id, this.#term);
  }
}
