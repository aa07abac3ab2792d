/** Collects the members of a result, each of which comes once, and then passes them on in the order of their scores. */

import { recordCost, UNREPORTED_COST } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { memberOf } from '../collection/hashed_members.ts';
import { SortTable } from '../collection/sort_table.ts';
import { BUILT_BYTES_MAX, resultTooLarge } from '../collection/stored_collection.ts';
import { MEMBER_OVERHEAD_BYTES } from '../collection/tree.ts';

export class ScoredMembers {
  readonly #table = new SortTable('element');
  #bytes = 0;

  /** Returns the cost. @throws Refused if the members are too many. */
  add(hashed: Uint8Array, score: number): number {
    const member = memberOf(hashed);
    this.#bytes += MEMBER_OVERHEAD_BYTES + member.length;
    if (this.#bytes > BUILT_BYTES_MAX) throw resultTooLarge();
    // A sorted set has no -0.
    this.#table.add(member, score + 0, null);
    return costOf(member);
  }

  *eachInOrder(visit: (member: Uint8Array, score: number) => void): Work<void> {
    const table = this.#table;
    const rows = yield* table.sort(1);
    let cost = 0;
    for (let at = 0; at < rows.length; at++) {
      const member = table.element(rows[at]);
      visit(member, table.number(rows[at]));
      cost += costOf(member);
      if (cost < UNREPORTED_COST.value) continue;
      yield cost;
      cost = 0;
    }
    yield cost;
  }
}

function costOf(member: Uint8Array): number {
  return recordCost(0, 4 * member.length) / 4;
}
