/**
 * The records that scripts have written on this leader, until their entries are applied. The store and the forecast take those
 * records over, so the leader executes a script's commands only once. Followers execute them from the entry, and digests show
 * any difference.
 */

import { PendingMap } from '../base/pending_map.ts';
import { rarely, sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { EntryToApply } from '../kv/adopt.ts';
import type { Attempt } from '../kv/evaluation/workspace.ts';
import { withTimeOf } from '../kv/operations/write_codec.ts';
import type { Write } from '../kv/requests/request.ts';
import type { Entry, Index, Term } from '../log/entry.ts';

/** Further entries are executed again. */
const HELD_BYTES = size('executed-entries-bytes', 32 * 1024 * 1024, 200 * 1024);
/** Each entry counts this much more, because its records keep about one slab alive. */
const ENTRY_BYTES = 64 * 1024;

interface Executed {
  readonly term: Term;
  readonly write: Write;
  readonly attempt: Attempt;
}

export class ExecutedEntries {
  /** Oldest first. */
  readonly #entries = new PendingMap<Executed>();
  #bytes = 0;

  add(index: Index, executed: Executed): void {
    if (this.#bytes > HELD_BYTES.value || this.#entries.has(index)) return;
    this.#entries.set(index, executed);
    this.#bytes += ENTRY_BYTES + executed.attempt.bytes;
  }

  /** Null unless this node has executed that very entry. Another leader's entry may have taken its index. */
  find({ index, term, payload }: Entry): (EntryToApply & { readonly executed: Attempt }) | null {
    const found = this.#entries.size === 0 ? undefined : this.#entries.get(index);
    if (found !== undefined && found.term !== term)
      rarely('another entry takes the index of an executed script');
    if (found?.term !== term) return null;
    sometimes('the writes of a script are adopted');
    const { timeMs, write } = withTimeOf(payload, found.write);
    return { timeMs, write, executed: found.attempt };
  }

  /** Drops the entries whose indexes are applied, whatever entries had them in the end. */
  onApplied(appliedIndex: Index): void {
    if (this.#entries.size === 0) return;
    for (const [index, executed] of this.#entries) {
      if (index > appliedIndex) return;
      this.#entries.delete(index);
      this.#bytes -= ENTRY_BYTES + executed.attempt.bytes;
    }
  }
}
