/** A query by labels as it travels between nodes, and its answer. The client's node makes the reply of that (`replies.ts`). */

import { slabBytes } from '../../../codec/slab.ts';
import { bytesOf, itemsOf } from '../../../kv/requests/division.ts';
import * as field from '../../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { listResult, valueResult } from '../../collection/answer_list.ts';
import { RANGE, type Range } from '../series/range.ts';
import { DOUBLE_BYTES, type Samples } from '../series/samples.ts';
import { AGGREGATORS, type Aggregator } from '../series/summary.ts';
import { FILTER, type Filter } from './filters.ts';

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
    };
  }
}

export type Query = RequestOf<'series-query'>;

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
};

/** One series or one group of an answer. */
export interface Found {
  /** For a group: the value of its label. */
  readonly key: Uint8Array;
  /** As a series stores them. Empty if the query does not need them. */
  readonly labels: Uint8Array;
  /** See `packRows`. */
  readonly rows: Uint8Array;
  /** The keys of a group's series. */
  readonly sources: readonly Uint8Array[];
}

export const EMPTY: Uint8Array = new Uint8Array(0);

export function foundResult({ key, labels, rows, sources }: Found): Result {
  return listResult([key, labels, rows, ...sources].map(valueResult));
}

export function foundOf(result: Result): Found {
  const all = bytesIn(result);
  return { key: all[0], labels: all[1], rows: all[2], sources: all.slice(3) };
}

export function bytesIn(list: Result): Uint8Array[] {
  return itemsOf(list).map((item) => bytesOf(item) ?? EMPTY);
}

/** How many values a row has. */
export function widthOf({ range }: Query): number {
  return Math.max(1, range?.aggregators.length ?? 0);
}

/** Row after row, each with its time and its values as little-endian doubles. */
export function packRows({ times, values }: Samples): Uint8Array {
  const bytes = slabBytes(DOUBLE_BYTES * (times.length + values.length));
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const width = values.length / times.length;
  for (let row = 0, offset = 0; row < times.length; row++) {
    view.setFloat64(offset, times[row], true);
    offset += DOUBLE_BYTES;
    for (let at = row * width; at < (row + 1) * width; at++, offset += DOUBLE_BYTES)
      view.setFloat64(offset, values[at], true);
  }
  return bytes;
}

/** Reads what `packRows` has written. */
export class PackedRows {
  readonly length: number;
  readonly width: number;
  readonly #view: DataView;

  constructor(bytes: Uint8Array, width = 1) {
    this.width = width;
    this.length = bytes.length / DOUBLE_BYTES / (1 + width);
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  time(row: number): number {
    return this.value(row, -1);
  }

  value(row: number, column = 0): number {
    return this.#view.getFloat64(DOUBLE_BYTES * (row * (1 + this.width) + 1 + column), true);
  }
}
