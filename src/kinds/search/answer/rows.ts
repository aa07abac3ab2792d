/**
 * The hits or lines of an answer. Many of them travel packed, since a result is copied, measured and sent without a pause:
 *
 *     [row...]               each row is a list
 *     [count, block...]      a block is packed rows
 */

import { byteTextOf } from '../../../codec/byte_text.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import type { Work } from '../../../kv/work.ts';
import { pack, Unpacker } from '../packing.ts';
import { bytesIn, costOfValue, isList, listIn, type Value } from '../values.ts';
import { Blocks } from './parts.ts';

/** Rows with up to so many values stay as they are. Long values cost little beside many. */
const PLAIN_VALUES_MAX = 8192;

/** @param at The place of the rows in the answer. */
export function* withPackedRows(answer: Value, at: number, held: Holder): Work<Value> {
  const rows = listIn(listIn(answer)[at]);
  let values = 0;
  for (let row = 0; row < rows.length && values <= PLAIN_VALUES_MAX; row++) values += valuesIn(rows[row]);
  if (values <= PLAIN_VALUES_MAX) return answer;
  const blocks = new Blocks(held);
  for (const row of rows) {
    blocks.add(pack(row));
    yield 1 + costOfValue(row);
  }
  return listIn(answer).with(at, [rows.length, ...blocks.finish()]);
}

function valuesIn(value: Value): number {
  return isList(value) ? value.reduce((sum: number, item) => sum + valuesIn(item), 1) : 1;
}

export function arePacked(rows: Value): boolean {
  return typeof listIn(rows)[0] === 'number';
}

export function countOfRows(rows: Value): number {
  const [first] = listIn(rows);
  return typeof first === 'number' ? first : listIn(rows).length;
}

export function* rowsIn(rows: Value): Generator<Value, void, void> {
  if (!arePacked(rows)) return yield* listIn(rows);
  for (const block of listIn(rows).slice(1))
    for (const unpacker = new Unpacker(byteTextOf(bytesIn(block))); unpacker.hasMore;) yield unpacker.next();
}
