/**
 * The records that scripts have written on this leader, until their entries are applied. The store and the forecast take those
 * records over, so the leader executes a script's commands only once. Followers execute them from the entry, and digests show
 * any difference.
 */

import { Queue } from '../base/queue.ts';
import { rarely, sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Attempt } from '../kv/evaluation/workspace.ts';
import type { TimedWrite } from '../kv/operations/write_codec.ts';
import type { Entry, Index, Term } from '../log/entry.ts';

/** Further entries are executed again. */
const HELD_BYTES = size('executed-entries-bytes', 32 * 1024 * 1024, 200 * 1024);
/** Each entry counts this much more, because its records keep about one slab alive. */
const ENTRY_BYTES = 64 * 1024;

export interface Executed extends TimedWrite {
  readonly index: Index;
  readonly term: Term;
  readonly executed: Attempt;
}

export class ExecutedEntries {
  /** In the order of their indexes. */
  readonly #entries = new Queue<Executed>();
  #bytes = 0;

  /** It is ignored if an entry of an earlier term still has that index, or a later one. */
  add(entry: Executed): void {
    if (this.#bytes > HELD_BYTES.value || entry.index <= (this.#entries.last?.index ?? 0)) return;
    this.#entries.push(entry);
    this.#bytes += ENTRY_BYTES + entry.executed.bytes;
  }

  /** Null unless this node has executed that very entry. Another leader's entry may have taken its index. */
  find({ index, term }: Pick<Entry, 'index' | 'term'>): Executed | null {
    const found = this.#at(index);
    if (found !== undefined && found.term !== term)
      rarely('another entry takes the index of an executed script');
    if (found?.term !== term) return null;
    sometimes('the writes of a script are adopted');
    return found;
  }

  /** Drops the entries whose indexes are applied, whatever entries had them in the end. */
  onApplied(appliedIndex: Index): void {
    const entries = this.#entries;
    for (
      let oldest = entries.first;
      oldest !== null && oldest.index <= appliedIndex;
      oldest = entries.first
    ) {
      entries.shift();
      this.#bytes -= ENTRY_BYTES + oldest.executed.bytes;
    }
  }

  /** A binary search. */
  #at(index: Index): Executed | undefined {
    for (let low = 0, high = this.#entries.size; low < high;) {
      const middle = (low + high) >> 1;
      const entry = this.#entries.at(middle) as Executed;
      if (entry.index === index) return entry;
      if (entry.index < index) low = middle + 1;
      else high = middle;
    }
    return undefined;
  }
}
