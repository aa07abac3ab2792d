/**
 * The replies to queries by labels. RESP2 has a list with a list for each series, and RESP3 a map by key. A reply may be a thousand
 * times as large as its result, so its series, rows and labels are made lazily.
 */

import { concatBytes, utf8 } from '../../../codec/bytes.ts';
import { bytesOf, itemsOf } from '../../../kv/requests/division.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { finish } from '../../../kv/work.ts';
import {
  bulkReply,
  LazyList,
  listReply,
  type Reply,
  replyByProtocol,
  replyOf,
} from '../../../protocol/reply.ts';
import { encodeLabels } from '../series/properties.ts';
import type { Samples } from '../series/samples.ts';
import { countLabels, labelsIn, Selection } from './label_lists.ts';
import { batchesOf, countRows, unpackPlain } from './packed_rows.ts';
import { EMPTY, type Found, foundOf, type Query, widthOf } from './query.ts';

/** What only the reply needs to know of a command. */
export interface Presentation {
  /** SELECTED_LABELS. Null: all labels, if the query is `withLabels`. */
  readonly selected: readonly Uint8Array[] | null;
  /** Unless the query `isCompact`, a group is reduced in ascending order. TS.MREVRANGE then shows so many of its last rows. */
  readonly reversedCount: number | null;
}

type Protocol = 2 | 3;
type ShownLabel = readonly (Uint8Array | null)[];

/** A series with so few rows or labels is made at once, which is cheaper. */
const EAGER_ITEMS_MAX = 128;
const [REDUCER, SOURCE, EQUALS, COMMA] = ['__reducer__', '__source__', '=', ','].map(utf8);

export function queryReply(query: Query, { selected, reversedCount }: Presentation, result: Result): Reply {
  const items = itemsOf(result);
  if (query.shows === 'keys') return listReply('set', items, (item) => bulkReply(bytesOf(item)));
  const selection = selected === null ? null : new Selection(selected);
  function* entries(protocol: Protocol): Generator<Reply, void, void> {
    for (const item of items) {
      const found = foundOf(item);
      const key = bulkReply(
        query.groupBy === null ? found.key : concatBytes([query.groupBy, EQUALS, found.key]),
      );
      const labels = labelsReply(query, selection, found, protocol);
      const rows = rowsReply(query, reversedCount, found);
      if (protocol === 2) yield array([key, labels, rows]);
      else yield* [key, array([labels, ...detailsOf(query, found), rows])];
    }
  }
  return replyByProtocol((protocol) =>
    protocol === 2
      ? new LazyList('array', items.length, () => entries(2))
      : new LazyList('map', 2 * items.length, () => entries(3)),
  );
}

function labelsReply(query: Query, selection: Selection | null, found: Found, protocol: Protocol): Reply {
  const bytes = query.withLabels ? labelsOf(query, found, selection === null ? protocol : 2) : EMPTY;
  const picked: ShownLabel[] | undefined = selection
    ? finish(selection.pick(bytes)).map((label, at) => label ?? [selection.names[at], null])
    : undefined;
  const count = picked?.length ?? countLabels(bytes);
  return listOf(protocol === 2 ? 'array' : 'map', protocol === 2 ? count : 2 * count, function* () {
    for (const label of picked ?? labelsIn(bytes))
      if (protocol === 2) yield array(label.map(bulkReply));
      else yield* label.map(bulkReply);
  });
}

function labelsOf({ groupBy, reducer }: Query, found: Found, protocol: Protocol): Uint8Array {
  if (groupBy === null) return found.labels;
  if (protocol === 3) return encodeLabels([[groupBy, found.key]]);
  return encodeLabels([
    [groupBy, found.key],
    [REDUCER, utf8(reducer ?? '')],
    [SOURCE, concatBytes(found.sources.flatMap((key) => [COMMA, key]).slice(1))],
  ]);
}

function detailsOf({ range, reducer }: Query, { sources }: Found): Reply[] {
  if (range === null) return [];
  if (reducer === null) return [replyOf({ aggregators: range.aggregators })];
  return [
    replyOf({ reducers: [reducer] }),
    { type: 'map', items: [replyOf('sources'), listReply('array', sources, bulkReply)] },
  ];
}

function rowsReply(query: Query, reversedCount: number | null, { rows }: Found): Reply {
  const width = widthOf(query);
  const count = countRows(rows, width);
  const plainRow = (row: number): Reply => rowReply(unpackPlain(rows.plain, width, row, row + 1), 0, width);
  if (query.shows === 'last') return count === 0 ? array([]) : plainRow(0);
  if (reversedCount === null)
    return listOf('array', count, function* () {
      for (const batch of batchesOf(rows, width))
        for (let row = 0; row < batch.times.length; row++) yield rowReply(batch, row, width);
    });
  const length = Math.min(count, reversedCount);
  return listOf('array', length, function* () {
    for (let at = 1; at <= length; at++) yield plainRow(count - at);
  });
}

function rowReply({ times, values }: Samples, row: number, width: number): Reply {
  const items: Reply[] = [{ type: 'integer', value: times[row] }];
  for (let at = row * width; at < (row + 1) * width; at++) items.push({ type: 'double', value: values[at] });
  return array(items);
}

function listOf(type: 'array' | 'map', length: number, each: () => Iterable<Reply>): Reply {
  return length <= EAGER_ITEMS_MAX ? { type, items: [...each()] } : new LazyList(type, length, each);
}

function array(items: readonly Reply[]): Reply {
  return { type: 'array', items };
}
