/**
 * A sorted set, opened for one command. One tree maps each member's hashed key to its score. The other has the score and the member
 * as its key (`score.ts`), so its ranks are those of the sorted set.
 */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { AnswerList, doubleResult } from '../collection/answer_list.ts';
import { hashedKey, memberAt, memberOf } from '../collection/hashed_members.ts';
import {
  BUILT_BYTES_MAX,
  LAYOUTS,
  resultTooLarge,
  StoredCollection,
} from '../collection/stored_collection.ts';
import { type Cursor, checkRemoved, MEMBER_OVERHEAD_BYTES, type Tree } from '../collection/tree.ts';
import { memberAfterScore, readScore, SCORE_BYTES, scoreKey } from './score.ts';

export const ORDERS = ['ascending', 'descending'] as const;
export type Order = (typeof ORDERS)[number];
export const SHOWN = ['members', 'with-scores'] as const;
export type Shown = (typeof SHOWN)[number];
/** Ascending ranks, without `to`. */
export type Ranks = readonly [from: number, to: number];

export class SortedSet {
  readonly byMember: Tree;
  readonly byScore: Tree;
  readonly #stored: StoredCollection;
  #last: { readonly member: Uint8Array; readonly hashed: Uint8Array } | null = null;

  constructor(stored: StoredCollection) {
    this.#stored = stored;
    this.byMember = stored.trees[0];
    this.byScore = stored.trees[1];
  }

  /** A missing key is an empty set. @throws WrongType */
  static open(keys: LiveKeys, key: OfKey): SortedSet {
    return new SortedSet(StoredCollection.open(keys, key, LAYOUTS.zset));
  }

  get size(): number {
    return this.byMember.size;
  }

  takeCost(): number {
    return this.byMember.takeCost();
  }

  scoreOf(member: Uint8Array): number | null {
    const bytes = this.byMember.get(this.#hashed(member));
    return bytes && readScore(bytes);
  }

  /** @param before The member's score so far, as `scoreOf` has answered. */
  put(member: Uint8Array, score: number, before: number | null): void {
    if (before !== null) this.byScore.delete(scoreKey(before, member));
    this.byScore.set(scoreKey(score, member));
    this.byMember.set(this.#hashed(member), scoreKey(score));
  }

  /** Returns whether the member was there. */
  delete(member: Uint8Array): boolean {
    const score = this.scoreOf(member);
    if (score === null) return false;
    this.byScore.delete(scoreKey(score, member));
    return this.byMember.delete(this.#hashed(member));
  }

  /** The tree finds the same key object again without a search. */
  #hashed(member: Uint8Array): Uint8Array {
    if (this.#last?.member !== member) this.#last = { member, hashed: hashedKey(member) };
    return this.#last.hashed;
  }

  /** A cursor on `byScore` whose first `next` moves to the first of the ranks in that order. It does not stop at their end. */
  cursor([from, to]: Ranks, order: Order): Cursor {
    return order === 'ascending' ? this.byScore.cursor(from) : this.byScore.cursor(to - 1, -1);
  }

  /** The members of those ranks, each followed by its score if that is shown. @throws Refused if they are too long. */
  *read(ranks: Ranks, order: Order, shown: Shown, answer = new AnswerList()): Work<AnswerList> {
    const at = this.cursor(ranks, order);
    for (let left = ranks[1] - ranks[0]; left > 0 && at.next(); left--) {
      if (shown === 'members') answer.add(at.key(SCORE_BYTES));
      else addMember(answer, at.key(), shown);
      if (this.byScore.isCostDue || answer.isPieceFull) yield this.takeCost();
    }
    yield this.takeCost();
    return answer;
  }

  /** Removes the members of those ranks, and saves the set if there are any. @throws Refused if they are too many. */
  *removeAndSave([from, to]: Ranks): Work<void> {
    if (from === to) return;
    if (to - from === this.size) return this.#stored.remove();
    checkRemoved(to - from);
    for (const at = this.byScore.cursor(from); at.rank + 1 < to && at.next();) {
      this.byMember.delete(hashedKey(memberAfterScore(at.key())));
      yield this.takeCost();
    }
    yield* this.byScore.removeRange(from, to);
    yield* this.save();
  }

  save(): Work<void> {
    return this.#stored.save();
  }
}

/** Builds a new sorted set. Members are put in order only at the end, so a score may change often at little cost. */
export class SortedSetBuilder {
  readonly #set: SortedSet;
  readonly #keys: LiveKeys;
  readonly #key: OfKey;
  /** Each member counts once, however often its score changes. */
  #bytes = 0;

  /** @param key Only `store` uses it. */
  constructor(keys: LiveKeys, key: OfKey) {
    this.#keys = keys;
    this.#key = key;
    this.#set = new SortedSet(StoredCollection.create(keys, key, LAYOUTS.zset));
  }

  scoreOf(hashed: Uint8Array): number | null {
    const bytes = this.#set.byMember.get(hashed);
    return bytes && readScore(bytes);
  }

  /** Returns the cost. @throws Refused if the set grows too large. */
  put(hashed: Uint8Array, score: number): number {
    if (this.#set.byMember.set(hashed, scoreKey(score)))
      this.#bytes += MEMBER_OVERHEAD_BYTES + memberOf(hashed).length;
    if (this.#bytes > BUILT_BYTES_MAX) throw resultTooLarge();
    return this.#set.takeCost();
  }

  *finish(): Work<SortedSet> {
    const set = this.#set;
    for (const at = set.byMember.cursor(); at.next();) {
      set.byScore.set(scoreKey(readScore(at.value()), memberAt(at)));
      if (set.byScore.isCostDue) yield set.takeCost();
    }
    yield set.takeCost();
    return set;
  }

  /** Replaces whatever the key holds, or deletes it if the set is empty. Returns the number of members. */
  *store(): Work<number> {
    const set = yield* this.finish();
    return yield* storeBuilt(this.#keys, this.#key, set);
  }
}

/** Saves a new set under its key, or deletes that if the set is empty. Returns the number of members. */
export function* storeBuilt(keys: LiveKeys, { bucket, key }: OfKey, set: SortedSet): Work<number> {
  if (set.size > 0 || keys.find(bucket, key) !== null) yield* set.save();
  return set.size;
}

/** @param key A key of `byScore`. */
export function addMember(answer: AnswerList, key: Uint8Array, shown: Shown): void {
  answer.add(memberAfterScore(key));
  if (shown === 'with-scores') answer.add(doubleResult(readScore(key)));
}

/** RESP3 shows each member and its score as a pair. */
export function membersResult(answer: AnswerList, shown: Shown): Result {
  return shown === 'with-scores' ? answer.result('pairs') : answer.result();
}
