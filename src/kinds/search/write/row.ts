/**
 * A document's **row** has what a search asks about many documents, so that it need not open them: the key, what scores depend on,
 * all numbers and places, and the first value of each tag field and sortable text.
 *
 *     length | highest frequency | the key's length | key | score | cells
 *     cell: 2 * field, and a number; or 2 * field + 1, and a string after its length
 */

import type { ByteText } from '../../../codec/byte_text.ts';
import { slabCopy } from '../../../codec/slab.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { readScore, SCORE_BYTES } from '../../sorted_set/score.ts';
import { numberText, sizedText, varintText } from '../records.ts';

/** A longer string is cut to this length, which tells a reader to open the document. */
export const CELL_BYTES_MAX = 256;

export function numberCell(field: number, value: number): ByteText {
  return varintText(2 * field) + numberText(value);
}

export function stringCell(field: number, value: ByteText): ByteText {
  return varintText(2 * field + 1) + sizedText(value.slice(0, CELL_BYTES_MAX));
}

export function encodeRow(
  key: ByteText,
  { length, frequencyMax, score }: Pick<Row, 'length' | 'frequencyMax' | 'score'>,
  cells: ByteText,
): ByteText {
  return varintText(length) + varintText(frequencyMax) + sizedText(key) + numberText(score) + cells;
}

export class Row {
  readonly length: number;
  readonly frequencyMax: number;
  readonly key: Uint8Array;
  readonly #bytes: Uint8Array;
  readonly #scoreAt: number;

  constructor(stored: Uint8Array) {
    const bytes = slabCopy(stored);
    const reader = new VarintReader(bytes);
    this.length = reader.read();
    this.frequencyMax = reader.read();
    this.#scoreAt = reader.read() + reader.offset;
    this.key = bytes.subarray(reader.offset, this.#scoreAt);
    this.#bytes = bytes;
  }

  get score(): number {
    return readScore(this.#bytes.subarray(this.#scoreAt));
  }

  cellsOf(field: number): (number | Uint8Array)[] {
    const bytes = this.#bytes;
    const cells: (number | Uint8Array)[] = [];
    for (const reader = new VarintReader(bytes, this.#scoreAt + SCORE_BYTES); reader.offset < bytes.length;) {
      const mark = reader.read();
      const length = mark % 2 === 0 ? SCORE_BYTES : reader.read();
      reader.offset += length;
      if (mark >> 1 !== field) continue;
      const cell = bytes.subarray(reader.offset - length, reader.offset);
      cells.push(mark % 2 === 0 ? readScore(cell) : cell);
    }
    return cells;
  }
}
