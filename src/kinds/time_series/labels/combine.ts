/**
 * Makes one answer of the shards' answers to a query by labels, and reduces its groups.
 *
 * A shard answers two lists: what it has found, and the rules whose open buckets it lacks for LATEST, since their sources are
 * elsewhere. If there are any, all shards are asked for those buckets, and then get the query again with them.
 */

import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import { compareBytes, concatBytes, equalBytes } from '../../../codec/bytes.ts';
import type { Combined } from '../../../kv/operations/operation.ts';
import { wrongTypeResult } from '../../../kv/records/live_keys.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import { bytesOf, itemsOf } from '../../../kv/requests/division.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Work } from '../../../kv/work.ts';
import { listResult } from '../../collection/answer_list.ts';
import { decodeLabels } from '../series/properties.ts';
import { noSamples } from '../series/samples.ts';
import { type Aggregator, Summary } from '../series/summary.ts';
import {
  bytesIn,
  EMPTY,
  type Found,
  foundOf,
  foundResult,
  PackedRows,
  packRows,
  type Query,
} from './query.ts';

/** So many items or samples are handled between two yields, which costs about a fifth as many microseconds. */
const STEP_ITEMS = 2048;
const STEP_COST = STEP_ITEMS / 5;

export function* combineQuery(query: Query, answers: readonly Result[], holder: Holder): Work<Combined> {
  if (query.askedRules.length > 0)
    return { again: { ...query, askedRules: [], openBuckets: answers.flatMap(bytesIn) } };
  const askedRules = answers.flatMap((answer) => bytesIn(itemsOf(answer)[1]));
  if (askedRules.length > 0) return { again: { ...query, askedRules } };
  const runs = answers.map((answer) => itemsOf(itemsOf(answer)[0]));
  const items = yield* mergeRuns(runs, (one, other) => compareBytes(keyOf(one), keyOf(other)));
  try {
    return yield* finishQuery(query, items, holder);
  } catch (error) {
    return wrongTypeResult(error);
  }
}

function keyOf(item: Result): Uint8Array {
  return bytesOf(item.type === 'list' ? item.items[0] : item) ?? EMPTY;
}

/** Merges sorted lists in pairs. Of two equal items one is kept. */
export function* mergeRuns<T>(
  sorted: readonly (readonly T[])[],
  compare: (one: T, other: T) => number,
): Work<readonly T[]> {
  const runs = sorted.filter(({ length }) => length > 0);
  for (let next = 0, steps = 0; next + 1 < runs.length; next += 2) {
    const [one, other] = [runs[next], runs[next + 1]];
    const merged: T[] = [];
    for (let [a, b] = [0, 0]; a < one.length || b < other.length;) {
      const order = b === other.length ? -1 : a === one.length ? 1 : compare(one[a], other[b]);
      merged.push(order <= 0 ? one[a++] : other[b]);
      if (order >= 0) b++;
      if (++steps % STEP_ITEMS === 0) yield STEP_COST;
    }
    runs.fill([], next, next + 2).push(merged);
  }
  return runs.at(-1) ?? [];
}

/** @param items In the order of their keys. */
export function* finishQuery(query: Query, items: readonly Result[], holder: Holder): Work<Result> {
  const { groupBy, reducer, range } = query;
  if (groupBy === null || reducer === null || range === null) return listResult(items);
  const groups = new Map<ByteText, { readonly value: Uint8Array; readonly members: Found[] }>();
  for (const item of items) {
    const found = foundOf(item);
    const labels = decodeLabels(found.labels);
    const value = labels.find(([name]) => equalBytes(name, groupBy))?.[1];
    yield 1 + labels.length / 8;
    if (value === undefined) continue;
    const group = groups.get(byteTextOf(value)) ?? { value, members: [] };
    groups.set(byteTextOf(value), group);
    group.members.push(found);
  }
  const ordered = yield* mergeRuns(
    Array.from(groups.values(), (group) => [group]),
    (one, other) => compareBytes(one.value, other.value),
  );
  const reduced: Result[] = [];
  for (const { value, members } of ordered) {
    const rows = yield* reduce(members, reducer, range.count, holder);
    reduced.push(foundResult({ key: value, labels: EMPTY, rows, sources: members.map(({ key }) => key) }));
    yield members.length;
  }
  return listResult(reduced);
}

/** A member's place in a reduction. */
interface Cursor {
  readonly rows: PackedRows;
  at: number;
}

/**
 * One row for each time at which a member has one, up to `count`. The rows are in ascending order. Each pass takes the members' rows
 * up to a time at which none has given more than its share, so the memory does not grow with the range.
 */
function* reduce(
  members: readonly Found[],
  reducer: Aggregator,
  count: number,
  holder: Holder,
): Work<Uint8Array> {
  let cursors: Cursor[] = members.map(({ rows }) => ({ rows: new PackedRows(rows), at: 0 }));
  const pieces: Uint8Array[] = [];
  for (let left = count, steps = 0; left > 0;) {
    cursors = cursors.filter(({ rows, at }) => at < rows.length);
    if (cursors.length === 0) break;
    const share = Math.ceil(STEP_ITEMS / cursors.length);
    const untilMs = cursors.reduce(
      (least, { rows, at }) => (at + share < rows.length ? Math.min(least, rows.time(at + share)) : least),
      Number.POSITIVE_INFINITY,
    );
    const summaries = new Map<number, Summary>();
    for (const cursor of cursors) {
      const { rows } = cursor;
      for (; cursor.at < rows.length && rows.time(cursor.at) <= untilMs; cursor.at++, steps++) {
        const ms = rows.time(cursor.at);
        const summary = summaries.get(ms) ?? new Summary();
        summaries.set(ms, summary);
        summary.add(ms, rows.value(cursor.at));
      }
      if (++steps < STEP_ITEMS) continue;
      steps = 0;
      yield STEP_COST;
    }
    const reduced = noSamples();
    for (const ms of Float64Array.from(summaries.keys()).sort().subarray(0, Math.min(left, summaries.size))) {
      reduced.times.push(ms);
      reduced.values.push(resultOf(summaries.get(ms), reducer));
    }
    left -= reduced.times.length;
    pieces.push(packRows(reduced));
    holder.hold(pieces[pieces.length - 1].length);
  }
  return concatBytes(pieces);
}

/** Unlike an empty bucket, a time at which all series have NaN has no sum. */
function resultOf(summary: Summary | undefined, reducer: Aggregator): number {
  return summary === undefined || (reducer === 'sum' && summary.count === 0)
    ? Number.NaN
    : summary.result(reducer);
}
