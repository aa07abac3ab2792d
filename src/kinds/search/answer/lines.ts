/** A **line** is a row of an aggregation, as opposed to a document's row in the index. */

import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import { bytesIn, listIn, sizeOfValue, type Value } from '../values.ts';
import { refuse } from '../words.ts';

export interface Line {
  readonly columns: Map<string, Value>;
  /**
   * Orders it among all others. It begins as the document's id and key. SORTBY puts its values before that, and GROUPBY replaces it by
   * the group's.
   */
  rank: readonly Value[];
}

/** Bounds the memory of an aggregation by what a shard could send. */
export class HeldBytes {
  #bytes = 0;

  /** @throws Refused */
  add(bytes: number): void {
    this.check(bytes);
    this.#bytes += bytes;
  }

  /** @throws Refused if so many more bytes would be too many. */
  check(bytes: number): void {
    if (this.#bytes + bytes > ANSWER_BYTES_MAX)
      refuse(
        `the aggregation holds more than ${ANSWER_BYTES_MAX} bytes (max answer bytes): use LIMIT or WITHCURSOR`,
      );
  }
}

export function sizeOfLine({ columns, rank }: Line): number {
  let bytes = sizeOfValue(rank);
  for (const [name, value] of columns) bytes += sizeOfValue(null) + name.length + sizeOfValue(value);
  return bytes;
}

/** Its names and values, alternating. */
export function pairsOf({ columns }: Line): Value[] {
  return [...columns].flatMap(([name, value]) => [utf8(name), value]);
}

export function encodeLine(line: Line): Value {
  return [line.rank, pairsOf(line)];
}

export function decodeLine(encoded: Value): Line {
  const [rank, pairs] = listIn(encoded).map(listIn);
  const columns = new Map<string, Value>();
  for (let at = 0; at < pairs.length; at += 2) columns.set(fromUtf8(bytesIn(pairs[at])), pairs[at + 1]);
  return { columns, rank };
}
