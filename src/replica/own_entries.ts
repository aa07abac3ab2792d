/**
 * The applied entries whose keyspace events this node announces at its cluster port. In a shard they are those of the terms that it
 * has led, also if they commit after it has stepped down. A term has one leader, so each event has one node. In a cluster that was
 * never split they are all entries, as at a master of Redis and its replicas.
 */
import type { StateMachine } from '../kv/state_machine.ts';
import type { Entry, Index, Term } from '../log/entry.ts';

export interface EntryRange {
  readonly after: Index;
  through: Index;
}

/** Nobody takes the ranges while the port has no subscribers. Each stands for a term. */
const RANGES_MAX = 256;

export class OwnEntries {
  readonly #machine: Pick<StateMachine, 'shard'>;
  /** The terms that this node has led, and of which entries may still be applied. Ascending. */
  readonly #terms: Term[] = [];
  readonly #ranges: EntryRange[] = [];
  #through: Index = 0;

  constructor(machine: Pick<StateMachine, 'shard'>) {
    this.#machine = machine;
  }

  onLeading(term: Term): void {
    if (!this.#terms.includes(term)) this.#terms.push(term);
  }

  onApplied({ index, term }: Entry): void {
    const terms = this.#terms;
    while (terms.length > 0 && terms[0] < term) terms.shift();
    if (this.#machine.shard === null || (terms.length > 0 && terms[0] === term)) this.#add(index);
  }

  /** A raft snapshot may cover own entries. The journal lacks its index, so the reader notices the gap. */
  onSnapshot(index: Index): void {
    if (this.#machine.shard === null || this.#terms.length > 0) this.#add(index);
  }

  /** The entries since the last call. */
  take(): EntryRange[] {
    return this.#ranges.splice(0);
  }

  #add(index: Index): void {
    const ranges = this.#ranges;
    // A repair may apply entries again.
    if (index <= this.#through) return;
    if (ranges.length > 0 && index === this.#through + 1) ranges[ranges.length - 1].through = index;
    else if (ranges.push({ after: index - 1, through: index }) > RANGES_MAX) ranges.shift();
    this.#through = index;
  }
}
