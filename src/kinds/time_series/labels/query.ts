/** A query by labels as it travels between nodes, and its answer. The client's node makes the reply of that (`replies.ts`). */

import { bytesOf, itemsOf } from '../../../kv/requests/division.ts';
import * as field from '../../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { listResult, valueResult } from '../../collection/answer_list.ts';
import { RANGE, type Range } from '../series/range.ts';
import { AGGREGATORS, type Aggregator } from '../series/summary.ts';
import { FILTER, type Filter } from './filters.ts';
import type { PackedRows } from './packed_rows.ts';

declare module '../../../kv/requests/request.ts' {
  interface CollectionScans {
    'series-query': {
      readonly bucket: string;
      readonly filters: readonly Filter[];
      /** `keys` answers a list of keys, and the others a list of `Found`. A shard's answer is described in `combine.ts`. */
      readonly shows: 'keys' | 'last' | 'range';
      readonly range: Range | null;
      readonly showsLatest: boolean;
      readonly withLabels: boolean;
      readonly groupBy: Uint8Array | null;
      readonly reducer: Aggregator | null;
      /** Pairs of a source and a target. If there are any, a shard answers only the open buckets of those rules that it has. */
      readonly askedRules: readonly Uint8Array[];
      /** Those answers. Null until they were asked for. */
      readonly openBuckets: readonly Uint8Array[] | null;
      /** The answer may have compressed rows, and a shard may answer in pages. Only such a query has the fields below. */
      readonly isCompact?: boolean | undefined;
      /** With `withLabels`: the answer needs only these. */
      readonly selected?: readonly Uint8Array[] | undefined;
      /** Only these shards answer, each with its next page. */
      readonly pageStarts?: readonly PageStart[] | undefined;
    };
  }
}

export type Query = RequestOf<'series-query'>;

export interface PageStart {
  /** The first of the shard. */
  readonly slot: number;
  readonly key: Uint8Array;
}

const PAGE_START: field.Codec<PageStart> = {
  encode: ({ slot, key }) => [slot, key],
  decode(raw) {
    const [slot, key] = field.decodeList(raw);
    return { slot: field.decodeNumber(slot), key: field.decodeBytes(key) };
  },
};

export const QUERY_FIELDS = {
  bucket: field.text,
  filters: field.list(FILTER),
  shows: field.oneOf('keys', 'last', 'range'),
  range: field.nullable(RANGE),
  showsLatest: field.flag,
  withLabels: field.flag,
  groupBy: field.bytesOrNull,
  reducer: field.nullable(field.oneOf(...AGGREGATORS)),
  askedRules: field.list(field.bytes),
  openBuckets: field.nullable(field.list(field.bytes)),
  visible: field.patterns,
  isCompact: field.optional(field.flag),
  selected: field.optional(field.list(field.bytes)),
  pageStarts: field.optional(field.list(PAGE_START)),
};

/** One series or one group of an answer. */
export interface Found {
  /** For a group: the value of its label. */
  readonly key: Uint8Array;
  /** As a series stores them. Empty if the query does not need them. */
  readonly labels: Uint8Array;
  readonly rows: PackedRows;
  /** The keys of a group's series. */
  readonly sources: readonly Uint8Array[];
}

export const EMPTY: Uint8Array = new Uint8Array(0);

/** A list of the fields, with the sources inlined. Rows with blocks are a list too, which begins with the plain ones. */
export function foundResult({ key, labels, rows: { plain, blocks }, sources }: Found): Result {
  const rows = blocks.length === 0 ? valueResult(plain) : listResult([plain, ...blocks].map(valueResult));
  return listResult([valueResult(key), valueResult(labels), rows, ...sources.map(valueResult)]);
}

export function foundOf(result: Result): Found {
  const all = bytesIn(result);
  const packed = itemsOf(result)[2];
  const [plain, ...blocks] = packed.type === 'list' ? bytesIn(packed) : [all[2]];
  return { key: all[0], labels: all[1], rows: { plain, blocks }, sources: all.slice(3) };
}

export function bytesIn(list: Result): Uint8Array[] {
  return itemsOf(list).map((item) => bytesOf(item) ?? EMPTY);
}

/** How many values a row has. */
export function widthOf({ range }: Query): number {
  return Math.max(1, range?.aggregators.length ?? 0);
}
