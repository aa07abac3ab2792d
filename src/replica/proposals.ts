/**
 * Runs of writes that a leader has proposed and not answered yet. Each write has an entry of its own; those of a run are
 * consecutive, and are answered together.
 *
 * What an answer may say is decided here. `unavailable` means that the write was certainly not executed and never will
 * be: another entry must have been *applied* in its place. As long as that is not so, some node may hold the write in its
 * log, come to lead and commit it, however many leaders there were in between; then the answer is `unknown`.
 */

import { assert } from '../base/assert.ts';
import { Queue } from '../base/queue.ts';
import { rarely, sometimes } from '../base/rare.ts';
import { errorResult, failure, type Result } from '../kv/result.ts';
import type { RunDone } from '../kv/run.ts';
import type { Entry, Index, Term } from '../log/entry.ts';

/** The entry's place was given to a later proposal, or its fate lies hidden in a snapshot. */
export const SUPERSEDED = errorResult('unknown', 'leadership changed: the write may or may not take effect');
/** Another entry was applied in its place. */
export const NOT_LEADER = errorResult('unavailable', 'this node does not lead');
export const MENDING = failure('leader-refetching');
export const LEADER_REBUILDS = failure('leader-rebuilding');

const STOPPED = errorResult('unknown', 'the node stopped: the write may or may not take effect');
const NOT_IN_TIME = errorResult(
  'unknown',
  'no majority has confirmed the write in time: it may or may not take effect',
);

export interface Proposal {
  /** Of the first and the last entry. */
  readonly first: Index;
  readonly last: Index;
  readonly term: Term;
  readonly bytes: number;
  readonly deadlineMs: number;
  /** Why the rest of the run was not proposed; null: all of it was. */
  readonly refusal: Result | null;
  /** Of the entries decided so far; empty at first. */
  readonly results: Result[];
  readonly done: RunDone;
}

export class Proposals {
  /** Ascending by index, and so by deadline. */
  readonly #queue = new Queue<Proposal>();
  #bytes = 0;
  /** All its entries are committed and applied. */
  onCommitted: (proposal: Proposal) => void = () => {};

  /** Payload bytes of all. */
  get bytes(): number {
    return this.#bytes;
  }

  get isIdle(): boolean {
    return this.#queue.size === 0;
  }

  /** When `expire` has something to do; infinity: never. */
  get deadlineMs(): number {
    return this.#queue.first?.deadlineMs ?? Number.POSITIVE_INFINITY;
  }

  /** @param proposal What this node has just appended to its log. */
  add(proposal: Proposal): void {
    const queue = this.#queue;
    // Proposals of an earlier leadership from this index on are gone from our log, but another node may still hold them and,
    // should it lead before these entries are committed, commit them.
    const superseded: Proposal[] = [];
    for (let old = queue.last; old !== null && old.last >= proposal.first; old = queue.last) {
      rarely('a proposal is superseded by a later leadership');
      superseded.push(old);
      queue.truncate(queue.size - 1);
    }
    queue.push(proposal);
    this.#bytes += proposal.bytes;
    for (const old of superseded) this.#giveUp(old, SUPERSEDED);
  }

  /** Whether the entry, which is about to be applied, is the one that was proposed here. */
  holds({ index, term }: Entry): boolean {
    const oldest = this.#queue.first;
    return oldest !== null && nextOf(oldest) === index && oldest.term === term;
  }

  /** @param result Of the entry, when `holds` is true of it. */
  onApplied(entry: Entry, result: Result | null): void {
    const oldest = this.#queue.first;
    if (oldest === null || nextOf(oldest) !== entry.index) return;
    if (this.holds(entry)) {
      assert(result !== null, 'a wanted result is given');
      if (entry.index === oldest.last) this.onCommitted(oldest);
      this.#decide(oldest, result);
      return;
    }
    // The rest of the run is lost with it: no log has those entries without this one.
    sometimes('a proposal lost its place to another leader');
    this.#queue.shift();
    this.#answer(oldest, NOT_LEADER);
  }

  /** They may be among what the snapshot up to `index` holds, or not: their entries are not seen here. */
  onSnapshot(index: Index): void {
    const queue = this.#queue;
    while (queue.first !== null && nextOf(queue.first) <= index) this.#decide(queue.first, SUPERSEDED);
  }

  expire(nowMs: number): void {
    const queue = this.#queue;
    while (queue.first !== null && queue.first.deadlineMs <= nowMs) {
      sometimes('a proposal is not decided in time');
      this.#decide(queue.first, NOT_IN_TIME);
    }
  }

  /** Answers all of them. */
  stop(): void {
    while (this.#queue.first !== null) this.#decide(this.#queue.first, STOPPED);
  }

  /** Gives the next entry of the oldest proposal its result. */
  #decide(oldest: Proposal, result: Result): void {
    oldest.results.push(result);
    if (nextOf(oldest) <= oldest.last) return;
    this.#queue.shift();
    this.#answer(oldest, oldest.refusal);
  }

  #giveUp(proposal: Proposal, why: Result): void {
    while (nextOf(proposal) <= proposal.last) proposal.results.push(why);
    this.#answer(proposal, proposal.refusal);
  }

  #answer({ bytes, results, done }: Proposal, refusal: Result | null): void {
    this.#bytes -= bytes;
    done({ results, refusal });
  }
}

/** The first entry without a result. */
function nextOf({ first, results }: Proposal): Index {
  return first + results.length;
}
