/**
 * The damage in a group's log. A damaged entry's index and term are still reliable, and are used to compare logs. Its
 * payload is unreadable until it is refetched from a peer.
 */
import type { Entry, Index, Term } from './entry.ts';

export interface LogDamage {
  /** The lowest damaged index, or Infinity if there is none. */
  readonly firstDamaged: Index;
  readonly damagedCount: number;
  isDamaged(index: Index): boolean;
  /** The lowest damaged index at or after `index`, or Infinity if there is none. */
  damagedFrom(index: Index): Index;
  /** Whether this damaged entry may be a configuration change. */
  mayBeConfiguration(index: Index): boolean;
  /**
   * Stores a good copy of a damaged entry, with the same index and term. The entry stays damaged until the copy is durable.
   */
  repair(entry: Entry): void;
  /**
   * Drops the entries from `index` on. None of them may ever be committed. They can reappear after a crash, until other
   * entries replace them.
   */
  discard(index: Index): void;
  /** The log may have lost acknowledged entries of terms up to this one, without knowing which. 0 if that never happened. */
  readonly fenceTerm: Term;
  /**
   * True while this node may lack entries that it acknowledged. That ends when the log holds an entry of a term after
   * `fenceTerm`, which proves that no committed entry is missing.
   */
  readonly isFenced: boolean;
}

/** For in-memory logs, which are never damaged. */
export const NO_DAMAGE: LogDamage = {
  firstDamaged: Number.POSITIVE_INFINITY,
  damagedCount: 0,
  isDamaged: () => false,
  damagedFrom: () => Number.POSITIVE_INFINITY,
  mayBeConfiguration: () => false,
  repair: never,
  discard: never,
  fenceTerm: 0,
  isFenced: false,
};

function never(): never {
  throw new Error('this log is never damaged');
}
