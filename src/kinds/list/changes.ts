/**
 * The changes of a list: each `element` that was inserted, removed or replaced. Its `index` counts from the left, after the changes
 * before it. `end` is `left` or `right` for an insertion or removal at an end, and any other insertion has the `next` element.
 *
 * Two versions do not tell which of some equal neighbours has gone, so an end is preferred. The result is the same.
 */

import {
  type ChangedMembers,
  type KindChanges,
  lastOf,
  type MemberChange,
  type MemberChanges,
  wordOf,
} from '../../protocol/kind_changes.ts';
import type { Words } from '../../protocol/kind_exchange.ts';
import type { Tree } from '../collection/tree.ts';
import { type Stretch, TreeComparison } from '../collection/tree_changes.ts';

export const LIST_CHANGES: KindChanges = {
  *compare(comparison) {
    const trees = new TreeComparison(comparison);
    const edits = new Edits(trees.before.at(0), trees.after.at(0));
    for (const stretch of trees.stretches(0)) yield* edits.of(stretch);
  },
  commands,
};

class Edits {
  readonly #old: Tree;
  readonly #now: Tree;

  constructor(old: Tree, now: Tree) {
    this.#old = old;
    this.#now = now;
  }

  *of({ before, after }: Stretch): MemberChanges {
    const shorter = Math.min(before.to - before.from, after.to - after.from);
    let head = yield* this.#countHead(before.from, after.from, shorter);
    const isAtRight = head === shorter && before.to === this.#old.size;
    const mayBeAtLeft = before.from === 0 && head > 0 && !isAtRight;
    if (mayBeAtLeft && (yield* this.#countHead(before.to - shorter, after.to - shorter, shorter)) === shorter)
      head = 0;
    const tail = yield* this.#countTail(before.to, after.to, shorter - head);
    const [from, to] = [before.from + head, before.to - tail];
    const [index, end] = [after.from + head, after.to - tail];
    const isSameLength = to - from === end - index;
    if (isSameLength && to - from === 1) {
      const [old, now] = [this.#old.at(from).value(), this.#now.at(index).value()];
      yield { part: 'element', before: { index, element: old }, after: { index, element: now } };
    } else if (
      isSameLength &&
      to > from &&
      (yield* this.#countHead(from, index + 1, to - from - 1)) === to - from - 1
    ) {
      // The last element has moved to the front.
      yield this.#inserted(index, from);
      yield this.#removed(end, to - 1, this.#old.at(to - 1).value());
    } else yield* this.#rewrite(from, to, index, end);
  }

  /** Keeps each old element that is the next new one, removes the others, and then inserts the rest. */
  *#rewrite(from: number, to: number, first: number, end: number): MemberChanges {
    const now = this.#now.cursor(first);
    const old = this.#old.cursor(from);
    now.next();
    old.next();
    while (old.rank < to) {
      if (now.rank === end || old.skipSame(now, Math.min(to - old.rank, end - now.rank)) === 0) {
        yield this.#removed(now.rank, old.rank, old.value());
        old.next();
      }
      if (this.#old.isCostDue) yield this.#takeCost();
    }
    // What is inserted at the front comes last element first, as LPUSH takes it.
    if (now.rank === 0 && to < this.#old.size)
      for (const at = this.#now.cursor(end - 1, -1); at.next();) yield inserted(0, at.value(), 'left');
    else for (; now.rank < end; now.next()) yield this.#inserted(now.rank, to, now.value());
  }

  /** @param nextRank That of the old element which follows. */
  #inserted(index: number, nextRank: number, element = this.#now.at(index).value()): MemberChange {
    if (nextRank === this.#old.size) return inserted(index, element, 'right');
    if (index === 0) return inserted(index, element, 'left');
    return { part: 'element', before: null, after: { index, element, next: this.#old.at(nextRank).value() } };
  }

  #removed(index: number, rank: number, element: Uint8Array): MemberChange {
    const end = index === 0 ? 'left' : rank === this.#old.size - 1 ? 'right' : null;
    return { part: 'element', before: { index, element, ...(end && { end }) }, after: null };
  }

  /** How many of so many elements from these ranks on are equal, up to the first that differs. */
  *#countHead(oldRank: number, newRank: number, count: number): Costs<number> {
    const [old, now] = [this.#old.cursor(oldRank), this.#now.cursor(newRank)];
    if (count === 0 || !old.next() || !now.next()) return 0;
    while (old.rank < oldRank + count && old.skipSame(now, oldRank + count - old.rank) > 0)
      if (this.#old.isCostDue) yield this.#takeCost();
    return old.rank - oldRank;
  }

  /** The same backwards, for the elements before these ranks. Leaves are only read forwards. */
  *#countTail(oldEnd: number, newEnd: number, count: number): Costs<number> {
    for (let left = count; ; yield this.#takeCost()) {
      const equal = yield* this.#countHead(oldEnd - left, newEnd - left, left);
      if (equal === left) return left;
      left -= equal + 1;
    }
  }

  #takeCost(): number {
    return this.#old.takeCost() + this.#now.takeCost();
  }
}

type Costs<T> = Generator<number, T, void>;

function inserted(index: number, element: Uint8Array, end: 'left' | 'right'): MemberChange {
  return { part: 'element', before: null, after: { index, element, end } };
}

/** Redis inserts and removes in the middle only by value. So the place is first marked with a value that no element has. */
function commands({ id, key, members }: ChangedMembers): Words[] {
  const mark = `envelopedb change ${id}`;
  const words: Words[] = [];
  /** The removals that are marked, and the index of the last. One LREM serves them all. */
  let [marked, markedIndex] = [0, 0];
  const removeMarked = (): void => {
    if (marked > 0) words.push(['LREM', key, String(marked), mark]);
    marked = 0;
  };
  for (const change of members) {
    const { index, element, end, next } = lastOf(change);
    const isMarked = change.after === null && end === undefined;
    if (!isMarked || Number(index) < markedIndex) removeMarked();
    if (isMarked) {
      markedIndex = Number(index);
      words.push(['LSET', key, String(markedIndex + marked++), mark]);
    } else if (change.after === null) words.push([end === 'left' ? 'LPOP' : 'RPOP', key]);
    else if (change.before !== null) words.push(['LSET', key, wordOf(index), wordOf(element)]);
    else if (end !== undefined) words.push([end === 'left' ? 'LPUSH' : 'RPUSH', key, wordOf(element)]);
    else
      words.push(
        ['LSET', key, wordOf(index), mark],
        ['LINSERT', key, 'BEFORE', mark, wordOf(element)],
        ['LSET', key, String(Number(index) + 1), wordOf(next)],
      );
  }
  removeMarked();
  return words;
}
