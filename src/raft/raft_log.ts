/** The log as Raft sees it. `GroupLog` implements this interface. */
import type { LogDamage } from '../log/damage.ts';
import type { Entry, Index, Term } from '../log/entry.ts';

export interface RaftLog {
  /** The lowest index in the log. Earlier entries are committed, and were compacted or replaced by a snapshot. */
  readonly firstIndex: Index;
  readonly lastIndex: Index;
  readonly lastTerm: Term;
  /** Every entry up to here is readable and survives a crash. Decreases when a suffix is replaced. */
  readonly durableIndex: Index;
  /** Defined from `firstIndex - 1` on; 0 for index 0. */
  termAt(index: Index): Term;
  /**
   * Entries in `[from, toExclusive)`, up to `maxBytes` of payload but at least one. The result stops before a damaged entry,
   * and may then be empty. Newly found damage is recorded in `damage`.
   */
  entries(from: Index, toExclusive: Index, maxBytes: number): Entry[];
  /** Buffers the entry; one at or below `lastIndex` replaces the suffix from there on. */
  append(entry: Entry): void;
  /** Drops all entries, because a snapshot that ends at (`index`, `term`) replaces them. */
  reset(index: Index, term: Term): void;
  /** The entries that are unreadable or lost. */
  readonly damage: LogDamage;
}
