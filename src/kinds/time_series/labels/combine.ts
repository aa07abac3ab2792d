/**
 * Makes one answer of the shards' answers to a query by labels. A shard answers a list:
 *
 * 1. what it has found;
 * 2. the rules whose open buckets it lacks for LATEST, since their sources are elsewhere. If there are any, all shards are asked for
 *    those buckets, and then get the query again with them;
 * 3. for GROUPBY, unless it has sent all its series: its first slot, and the key with which its next **page** begins.
 *
 * This node reduces the groups. It adds the series up to the first key that it may still lack, and asks for the next pages of the
 * shards whose series are all added. So it holds one page of each shard, and the groups' rows.
 */

import { compareBytes } from '../../../codec/bytes.ts';
import type { Combined } from '../../../kv/operations/operation.ts';
import { wrongTypeResult } from '../../../kv/records/live_keys.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import { bytesOf, countOf, itemsOf } from '../../../kv/requests/division.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Work } from '../../../kv/work.ts';
import { listResult } from '../../collection/answer_list.ts';
import { heldBytesOf } from './answer.ts';
import { Groups } from './groups.ts';
import { labelNamed } from './label_lists.ts';
import { mergeRuns } from './merge_runs.ts';
import { batchesOf } from './packed_rows.ts';
import { bytesIn, EMPTY, foundOf, type PageStart, type Query } from './query.ts';

/** The series of a page that are not added yet. */
interface Page {
  readonly items: Result[];
  readonly next: PageStart | null;
}

export function* combineQuery(query: Query, answers: readonly Result[], holder: Holder): Work<Combined> {
  if (query.askedRules.length > 0)
    return { again: { ...query, askedRules: [], openBuckets: answers.flatMap(bytesIn) } };
  const askedRules = answers.flatMap((answer) => bytesIn(itemsOf(answer)[1]));
  if (askedRules.length > 0) return { again: { ...query, askedRules } };
  if (query.groupBy !== null) return yield* new PagedGroups(query, query.groupBy, holder).combine(answers);
  const runs = answers.map((answer) => itemsOf(itemsOf(answer)[0]));
  return listResult(yield* mergeRuns(runs, compareKeys));
}

class PagedGroups {
  readonly #query: Query;
  readonly #groupBy: Uint8Array;
  readonly #holder: Holder;
  readonly #groups: Groups;
  #pages: Page[] = [];

  constructor(query: Query, groupBy: Uint8Array, holder: Holder) {
    this.#query = query;
    this.#groupBy = groupBy;
    this.#holder = holder;
    this.#groups = new Groups(query, holder);
  }

  *combine(answers: readonly Result[]): Work<Combined> {
    try {
      const pages = [...this.#pages, ...answers.map(pageOf)];
      const [lacking] = pages.flatMap(({ next }) => (next === null ? [] : [next.key])).sort(compareBytes);
      this.#holder.hold(-bytesOfPages(this.#pages));
      const runs = pages.map(({ items }) => {
        const end = lacking ? items.findIndex((item) => compareBytes(keyOf(item), lacking) >= 0) : -1;
        return items.splice(0, end < 0 ? items.length : end);
      });
      for (const item of yield* mergeRuns(runs, compareKeys)) yield* this.#add(item);
      if (lacking === undefined) return yield* this.#groups.finish();
      this.#pages = pages.filter(({ items }) => items.length > 0);
      this.#holder.hold(bytesOfPages(this.#pages));
      const pageStarts = pages.flatMap(({ items, next }) => (items.length > 0 ? [] : (next ?? [])));
      return {
        again: { ...this.#query, openBuckets: this.#query.openBuckets ?? [], pageStarts },
        combine: (_again, further) => this.combine(further),
      };
    } catch (error) {
      return wrongTypeResult(error);
    }
  }

  *#add(item: Result): Work<void> {
    const { key, labels, rows } = foundOf(item);
    const label = yield* labelNamed(labels, this.#groupBy);
    if (label !== null) yield* this.#groups.add(key, label[1], batchesOf(rows, 1));
  }
}

function pageOf(answer: Result): Page {
  const [found, , slot, key] = itemsOf(answer);
  const next = key === undefined ? null : { slot: countOf(slot), key: bytesOf(key) ?? EMPTY };
  return { items: [...itemsOf(found)], next };
}

function bytesOfPages(pages: readonly Page[]): number {
  return pages.reduce((sum, { items }) => items.reduce((bytes, item) => bytes + heldBytesOf(item), sum), 0);
}

function compareKeys(one: Result, other: Result): number {
  return compareBytes(keyOf(one), keyOf(other));
}

function keyOf(item: Result): Uint8Array {
  return bytesOf(item.type === 'list' ? item.items[0] : item) ?? EMPTY;
}
