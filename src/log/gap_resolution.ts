/**
 * Works out what a group still knows after a gap: a stretch of the log whose record headers are lost. The gap may have held
 * any records of any group, including entries that replaced a suffix.
 *
 * The group's first entry after the gap decides. Say it has index j and term t, and its record says that entry j - 1 had
 * term p. Raft guarantees that equal index and term imply equal prefixes, that terms never decrease, and that a leader only
 * appends.
 * - If an entry (i, p) precedes the gap, the log is certain up to i, because the leader that wrote (j - 1, p) also had (i,
 *   p). The entries between i and j have term p and become damaged entries.
 * - If p is not known (the record has no mark of it, or the terms are too far apart), t takes its role.
 * - If the group's log begins at j, nothing earlier is needed.
 * - Otherwise the term changed inside the gap, or the group has no entry after it. The log is then "open": it ends before
 *   the gap, and later records are ignored. The node may have forgotten acknowledged entries, so its replica fences it off
 *   (docs/consensus.md, "Damage").
 */
import type { Index, Term } from './entry.ts';
import type { GroupState, Place } from './group_state.ts';
import { termOfMark } from './record.ts';

export interface EntryAfterGap {
  readonly index: Index;
  readonly term: Term;
  /** The term of the previous entry, abbreviated to 16 bits by `termMark`. */
  readonly termBefore: number;
}

export class Gaps {
  count = 0;
  /** For each group, how many gaps (unreadable parts of the log) had been found when its entries were last complete. */
  readonly #seen = new Map<GroupState, number>();

  onGap(): void {
    this.count++;
  }

  /** Registers a new group. It may have had entries in an earlier gap. */
  onFirst(state: GroupState): void {
    this.#seen.set(state, 0);
  }

  isCertain(state: GroupState): boolean {
    return this.#seen.get(state) === this.count;
  }

  onCertain(state: GroupState): void {
    this.#seen.set(state, this.count);
  }

  onEnd(state: GroupState): void {
    if (!this.isCertain(state)) state.isOpen = true;
  }

  /**
   * Extends the group's log up to just before its first entry after a gap. Returns false if that cannot be inferred.
   * @param place That entry's location. The lost entries are recorded as damaged entries there.
   */
  resolve(state: GroupState, after: EntryAfterGap, place: Place): boolean {
    if (state.isOpen) return false;
    const { index, term } = after;
    const base = state.firstIndex - 1;
    if (index <= base) return false;
    const lower = state.termAt(base);
    const common = termOfMark(after.termBefore, lower, term) ?? term;
    let kept = Math.min(state.lastIndex, index - 1);
    while (kept > base && state.termAt(kept) > common) kept--;
    // Compacted entries are committed and cannot be replaced, so the first entry after them needs no term check.
    const isAfterBase = kept === base && index === base + 1;
    if (state.termAt(kept) !== common && !isAfterBase) return this.#open(state);
    for (let at = kept + 1; at < index; at++) {
      state.appendDamaged(at, common, { ...place, payloadBytes: 0 }, null);
    }
    this.onCertain(state);
    return true;
  }

  /**
   * Replays a fence record, which notes that entries were lost: truncates the log after entry (`index`, `term`). Returns
   * false if the log no longer holds that entry.
   */
  resolveFence(state: GroupState, index: Index, term: Term): boolean {
    const base = state.firstIndex - 1;
    if (index < base || index > state.lastIndex) return false;
    if (index > base && state.termAt(index) !== term) return false;
    if (index < state.lastIndex) state.truncate(index + 1);
    this.onCertain(state);
    return true;
  }

  #open(state: GroupState): false {
    state.isOpen = true;
    return false;
  }
}
