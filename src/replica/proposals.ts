/**
 * Tracks the batches of writes that a leader has proposed and not yet answered. Each write is one entry. The entries
 * of a batch are consecutive and are answered together.
 *
 * `unavailable` promises that a write never takes effect, so it is used only after another entry was *applied* at the
 * write's index, or one of a later term before it. Until then any node that has the write may become leader and commit it, and the answer is `unknown`.
 */

import { assert } from '../base/assert.ts';
import { Queue } from '../base/queue.ts';
import { rarely, sometimes } from '../base/rare.ts';
import type { BatchDone } from '../kv/operations/request_batch.ts';
import type { Write } from '../kv/requests/request.ts';
import { errorResult, type Result } from '../kv/requests/result.ts';
import type { Entry, Index, Term } from '../log/entry.ts';
import { NOT_LEADER } from './refusal.ts';

/** A later proposal reused the entry's index, or a snapshot hides whether the entry committed. */
export const SUPERSEDED = errorResult('unknown', 'leadership changed: the write may or may not take effect');

const STOPPED = errorResult('unknown', 'the node stopped: the write may or may not take effect');
const NOT_IN_TIME = errorResult(
  'unknown',
  'no majority has confirmed the write in time: it may or may not take effect',
);

export interface Proposal {
  /** Indices of the batch's first and last entry. */
  readonly first: Index;
  readonly last: Index;
  readonly term: Term;
  /** The writes of the entries, and perhaps more that were refused. */
  readonly writes?: readonly Write[];
  readonly bytes: number;
  readonly deadlineMs: number;
  /** Why the writes after `last` were not proposed, or null if every write of the batch was. */
  readonly refusal: Result | null;
  /** Results of the entries decided so far. */
  readonly results: Result[];
  readonly done: BatchDone;
}

export class Proposals {
  /** Sorted by index, and therefore by deadline. */
  readonly #queue = new Queue<Proposal>();
  #bytes = 0;
  #postponedUntilMs = Number.NEGATIVE_INFINITY;
  /** Called when all entries of a proposal are applied. */
  onCommitted: (proposal: Proposal) => void = () => {};

  /** Payload bytes of all pending proposals. */
  get bytes(): number {
    return this.#bytes;
  }

  get isIdle(): boolean {
    return this.#queue.size === 0;
  }

  /** When `expire` is next due; infinity if nothing is pending. */
  get deadlineMs(): number {
    return Math.max(this.#queue.first?.deadlineMs ?? Number.POSITIVE_INFINITY, this.#postponedUntilMs);
  }

  /** No proposal expires before this time. */
  postpone(untilMs: number): void {
    this.#postponedUntilMs = untilMs;
  }

  /** Registers entries that this node has just appended to its log. */
  add(proposal: Proposal): void {
    const queue = this.#queue;
    // Our proposals of an earlier term at these indices were overwritten here. Another node may still have them and commit
    // them, so their outcome is unknown.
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

  /** The writes of the entries from `first` to `last`, or null unless all are pending proposals of that term. */
  writesOf(first: Index, last: Index, term: Term): Write[] | null {
    const found: Write[] = [];
    for (let at = 0; at < this.#queue.size; at++) {
      const proposal = this.#queue.at(at);
      if (proposal?.writes === undefined || proposal.term !== term) continue;
      for (let index = Math.max(first, proposal.first); index <= proposal.last; index++)
        found.push(proposal.writes[index - proposal.first]);
    }
    return found.length === last - first + 1 ? found : null;
  }

  /** Whether the entry, which is about to be applied, was proposed by this node. */
  holds({ index, term }: Entry): boolean {
    const oldest = this.#queue.first;
    return oldest !== null && firstUndecidedIndex(oldest) === index && oldest.term === term;
  }

  /** The write that a client gave for the entry, if `holds(entry)`. */
  writeOf({ index }: Entry): Write | undefined {
    const oldest = this.#queue.first;
    return oldest?.writes?.[index - oldest.first];
  }

  /** @param result The entry's result. Required if `holds(entry)` is true. */
  onApplied(entry: Entry, result: Result | null): void {
    const queue = this.#queue;
    // Terms never go back in a log, so no entry of an earlier term can commit any more.
    for (let old = queue.first; old !== null && old.term < entry.term; old = queue.first) this.#lose(old);
    const oldest = queue.first;
    if (oldest === null || firstUndecidedIndex(oldest) !== entry.index) return;
    if (this.holds(entry)) {
      assert(result !== null, 'the state machine returns a requested result');
      if (entry.index === oldest.last) this.onCommitted(oldest);
      this.#decide(oldest, result);
    } else this.#lose(oldest);
  }

  /** Answers the proposals up to `index` with `unknown`: a snapshot does not show whether they committed. */
  onSnapshot(index: Index): void {
    const queue = this.#queue;
    while (queue.first !== null && firstUndecidedIndex(queue.first) <= index)
      this.#decide(queue.first, SUPERSEDED);
  }

  expire(nowMs: number): void {
    const queue = this.#queue;
    while (queue.first !== null && this.deadlineMs <= nowMs) {
      sometimes('a proposal is not decided in time');
      this.#decide(queue.first, NOT_IN_TIME);
    }
  }

  /** Answers all pending proposals with `unknown`. */
  stop(): void {
    while (this.#queue.first !== null) this.#decide(this.#queue.first, STOPPED);
  }

  /** Gives the next entry of the oldest proposal its result. */
  #decide(oldest: Proposal, result: Result): void {
    oldest.results.push(result);
    if (firstUndecidedIndex(oldest) <= oldest.last) return;
    this.#queue.shift();
    this.#answer(oldest, oldest.refusal);
  }

  /** Another leader's entry has taken the proposal's place. Its later entries are lost too: no log has them without that one. */
  #lose(oldest: Proposal): void {
    sometimes('a proposal lost its place to another leader');
    this.#queue.shift();
    this.#answer(oldest, NOT_LEADER);
  }

  #giveUp(proposal: Proposal, why: Result): void {
    while (firstUndecidedIndex(proposal) <= proposal.last) proposal.results.push(why);
    this.#answer(proposal, proposal.refusal);
  }

  #answer({ bytes, results, done }: Proposal, refusal: Result | null): void {
    this.#bytes -= bytes;
    done({ results, refusal });
  }
}

/** Index of the proposal's first entry without a result. */
function firstUndecidedIndex({ first, results }: Proposal): Index {
  return first + results.length;
}
