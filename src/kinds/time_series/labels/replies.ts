/** The replies to queries by labels. RESP2 has a list with a list for each series, and RESP3 a map by key. */

import { byteTextOf } from '../../../codec/byte_text.ts';
import { concatBytes, utf8 } from '../../../codec/bytes.ts';
import { itemsOf } from '../../../kv/requests/division.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { bulkReply, LazyList, type Reply, replyOf } from '../../../protocol/reply.ts';
import { decodeLabels, type Label } from '../series/properties.ts';
import { bytesIn, type Found, foundOf, PackedRows, type Query, widthOf } from './query.ts';

/** What only the reply needs to know of a command. */
export interface Presentation {
  /** SELECTED_LABELS. Null: all labels, if the query is `withLabels`. */
  readonly selected: readonly Uint8Array[] | null;
  /** A group is reduced in ascending order, so TS.MREVRANGE shows so many of its last rows. */
  readonly reversedCount: number | null;
}

type Protocol = 2 | 3;

/** A reply with more rows is sent in pieces. */
const SHORT_ROWS_MAX = 4096;
const [REDUCER, SOURCE, EQUALS, COMMA] = ['__reducer__', '__source__', '=', ','].map(utf8);

export function queryReply(query: Query, presentation: Presentation, result: Result): Reply {
  if (query.shows === 'keys') return { type: 'set', items: bytesIn(result).map(bulkReply) };
  const all = itemsOf(result).map(foundOf);
  const rows = all.reduce((sum, found) => sum + 1 + found.rows.length / 16, 0);
  const isLong = rows > SHORT_ROWS_MAX;
  const entryOf = (found: Found, protocol: Protocol): Reply[] => [
    bulkReply(query.groupBy === null ? found.key : concatBytes([query.groupBy, EQUALS, found.key])),
    labelsReply(query, presentation, found, protocol),
    ...(protocol === 3 ? detailsOf(query, found) : []),
    rowsReply(query, presentation, found, isLong ? 'in-pieces' : 'whole'),
  ];
  return {
    type: 'by-protocol',
    get 2(): Reply {
      return array(all.map((found) => array(entryOf(found, 2))));
    },
    get 3(): Reply {
      const items = all.flatMap((found) => {
        const [key, ...rest] = entryOf(found, 3);
        return [key, array(rest)];
      });
      return { type: 'map', items };
    },
  };
}

function labelsReply(query: Query, { selected }: Presentation, found: Found, protocol: Protocol): Reply {
  const labels = query.withLabels ? labelsOf(query, found, selected === null ? protocol : 2) : [];
  const shown = selected?.map((name) => labels.find((label) => isSameName(label[0], name)) ?? [name, null]);
  return { type: 'pair-map', items: (shown ?? labels).map((label) => array(label.map(bulkReply))) };
}

function labelsOf({ groupBy, reducer }: Query, found: Found, protocol: Protocol): Label[] {
  if (groupBy === null) return decodeLabels(found.labels);
  if (protocol === 3) return [[groupBy, found.key]];
  return [
    [groupBy, found.key],
    [REDUCER, utf8(reducer ?? '')],
    [SOURCE, concatBytes(found.sources.flatMap((key) => [COMMA, key]).slice(1))],
  ];
}

/** Redis selects labels in any case of their ASCII letters. */
function isSameName(one: Uint8Array, other: Uint8Array): boolean {
  const lower = (name: Uint8Array) => byteTextOf(name).replace(/[A-Z]/g, (letter) => letter.toLowerCase());
  return (
    one.length === other.length &&
    (one.every((byte, at) => byte === other[at]) || lower(one) === lower(other))
  );
}

function detailsOf({ range, reducer }: Query, { sources }: Found): Reply[] {
  if (range === null) return [];
  if (reducer === null) return [replyOf({ aggregators: range.aggregators })];
  return [replyOf({ reducers: [reducer] }), replyOf({ sources })];
}

function rowsReply(
  query: Query,
  { reversedCount }: Presentation,
  found: Found,
  form: 'whole' | 'in-pieces',
): Reply {
  const rows = new PackedRows(found.rows, widthOf(query));
  if (query.shows === 'last') return rows.length === 0 ? array([]) : rowReply(rows, 0);
  const length = Math.min(rows.length, reversedCount ?? rows.length);
  const replyAt = (at: number): Reply => rowReply(rows, reversedCount === null ? at : rows.length - 1 - at);
  if (form === 'whole') {
    const items = new Array<Reply>(length);
    for (let at = 0; at < length; at++) items[at] = replyAt(at);
    return array(items);
  }
  return new LazyList('array', length, function* each() {
    for (let at = 0; at < length; at++) yield replyAt(at);
  });
}

function rowReply(rows: PackedRows, row: number): Reply {
  const items: Reply[] = [{ type: 'integer', value: rows.time(row) }];
  for (let column = 0; column < rows.width; column++)
    items.push({ type: 'double', value: rows.value(row, column) });
  return array(items);
}

function array(items: readonly Reply[]): Reply {
  return { type: 'array', items };
}
