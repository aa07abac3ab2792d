/** How a set lies in its collection: a tree key is the hashed member, and has no value. Also lists a whole set. */

import { compareBytes } from '../../codec/bytes.ts';
import { parseInteger } from '../../kv/integer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { ANSWER_BYTES_MAX, ITEM_BYTES, type OfKey } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { readsKey, writesKey } from '../../protocol/definition.ts';
import { AnswerList } from '../collection/answer_list.ts';
import { memberAt } from '../collection/hashed_members.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import type { Tree } from '../collection/tree.ts';

export const READS = readsKey('sets', 'set');
export const WRITES = writesKey('sets', 'set');

/** Redis keeps up to so many integers sorted, and programs have come to rely on it. */
const SORTED_MEMBERS_MAX = 512;
/** An answer in pieces is sorted only if it is this short, since that needs all of it in memory. */
const SORTED_PIECEWISE_BYTES_MAX = 512 * 1024;
/** The bytes of a member that cost a microsecond when it is compared with nine others. */
const SORTED_BYTES_PER_COST = 64;

/** A missing key is an empty set. @throws WrongType */
export function openSet(keys: LiveKeys, key: OfKey): StoredCollection {
  return StoredCollection.open(keys, key, LAYOUTS.set);
}

/** @throws Refused */
export function* listMembers(tree: Tree, answer = new AnswerList()): Work<readonly Result[]> {
  const list = new MemberList(answer);
  for (const at = tree.cursor(); at.next();) {
    list.add(memberAt(at));
    if (tree.isCostDue || answer.isPieceFull) yield tree.takeCost();
  }
  yield tree.takeCost();
  return yield* list.finish();
}

/** Puts members into an answer. A small set is sorted: by number if all members are integers, and otherwise by bytes. */
export class MemberList {
  readonly #answer: AnswerList;
  /** The members so far, while they are few enough to be sorted. */
  #few: Uint8Array[] | null = [];
  #spareBytes: number;

  constructor(answer: AnswerList) {
    this.#answer = answer;
    this.#spareBytes = answer.isInPieces ? SORTED_PIECEWISE_BYTES_MAX : ANSWER_BYTES_MAX;
  }

  /** @throws Refused */
  add(member: Uint8Array): void {
    const few = this.#few;
    if (few === null) {
      this.#answer.add(member);
      return;
    }
    this.#spareBytes -= ITEM_BYTES + member.length;
    if (few.push(member) <= SORTED_MEMBERS_MAX && this.#spareBytes >= 0) return;
    this.#few = null;
    for (const earlier of few) this.#answer.add(earlier);
  }

  *finish(): Work<readonly Result[]> {
    if (this.#few !== null) for (const member of yield* sortMembers(this.#few)) this.#answer.add(member);
    return this.#answer.items;
  }
}

function* sortMembers(members: readonly Uint8Array[]): Work<Uint8Array[]> {
  const compare = members.every((member) => parseInteger(member) !== null) ? compareIntegers : compareBytes;
  const sorted: Uint8Array[] = [];
  // Members may be long, so this is an insertion sort that can pause.
  for (const member of members) {
    let low = 0;
    for (let high = sorted.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (compare(sorted[middle], member) < 0) low = middle + 1;
      else high = middle;
    }
    sorted.splice(low, 0, member);
    yield 1 + member.length / SORTED_BYTES_PER_COST;
  }
  return sorted;
}

/** Compares integers in their shortest decimal form. */
function compareIntegers(a: Uint8Array, b: Uint8Array): number {
  const sign = signOf(a);
  return sign === signOf(b) ? sign * (a.length - b.length || compareBytes(a, b)) : sign;
}

function signOf(integer: Uint8Array): 1 | -1 {
  return integer[0] === '-'.charCodeAt(0) ? -1 : 1;
}
