/**
 * Elements with their weights or scores, and a merge sort of them that runs in slices. All bytes lie in one buffer, because an
 * object for each of two million elements would take many times their size.
 */

import { copyRange } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import { Refused } from '../../kv/records/live_keys.ts';
import type { Work } from '../../kv/work.ts';
import { BUILT_BYTES_MAX } from './stored_collection.ts';
import { MEMBER_OVERHEAD_BYTES } from './tree.ts';

/** The sort counts its work in compared bytes. Placing one row is worth `ROW_BYTES` of them. */
const ROW_BYTES = 32;
const BYTES_PER_COST = 256;
const UNREPORTED_BYTES_MAX = 64 * 1024;

/** Rows are ordered by their number and then by their text. Equal rows keep the order in which they were added. */
export class SortTable {
  readonly #numbers: number[] = [];
  /** Row `n` has its element from `#bounds[2n]`, and its text from `#bounds[2n + 1]`, each up to the next bound. */
  readonly #bounds = [0];
  /** 0 if the elements serve as the texts. */
  readonly #textPart: 0 | 1;
  #bytes = slabBytes(4096);
  #comparedBytes = 0;

  constructor(text: 'element' | 'separate') {
    this.#textPart = text === 'element' ? 0 : 1;
  }

  /** @throws Refused if the table grows too large. */
  add(element: Uint8Array, number: number, text: Uint8Array | null): void {
    const start = this.#bounds[this.#bounds.length - 1];
    const end = start + element.length + (text?.length ?? 0);
    if (end + MEMBER_OVERHEAD_BYTES * this.#numbers.push(number) > BUILT_BYTES_MAX)
      throw new Refused(`there are more than ${BUILT_BYTES_MAX} bytes to sort (max built collection bytes)`);
    if (end > this.#bytes.length) {
      const grown = new Uint8Array(Math.min(2 * end, BUILT_BYTES_MAX));
      grown.set(this.#bytes);
      this.#bytes = grown;
    }
    const middle = copyRange(this.#bytes, start, element, 0, element.length);
    if (text !== null) copyRange(this.#bytes, middle, text, 0, text.length);
    this.#bounds.push(middle, end);
  }

  element(row: number): Uint8Array {
    return this.#bytes.subarray(this.#bounds[2 * row], this.#bounds[2 * row + 1]);
  }

  number(row: number): number {
    return this.#numbers[row];
  }

  /** Returns the rows in order. */
  *sort(direction: 1 | -1): Work<Uint32Array> {
    const count = this.#numbers.length;
    let [rows, merged] = [new Uint32Array(count), new Uint32Array(count)];
    for (let row = 0; row < count; row++) rows[row] = row;
    for (let width = 1; width < count; width *= 2) {
      for (let from = 0; from < count; from += 2 * width) {
        const middle = Math.min(count, from + width);
        const to = Math.min(count, middle + width);
        for (let at = from, left = from, right = middle; at < to; at++) {
          const takesLeft =
            right === to || (left < middle && direction * this.#compare(rows[left], rows[right]) <= 0);
          merged[at] = takesLeft ? rows[left++] : rows[right++];
          this.#comparedBytes += ROW_BYTES;
          if (this.#comparedBytes < UNREPORTED_BYTES_MAX) continue;
          yield this.#comparedBytes / BYTES_PER_COST;
          this.#comparedBytes = 0;
        }
      }
      [rows, merged] = [merged, rows];
    }
    return rows;
  }

  #compare(one: number, other: number): number {
    const numbers = this.#numbers;
    if (numbers[one] !== numbers[other]) return numbers[one] < numbers[other] ? -1 : 1;
    const bounds = this.#bounds;
    const bytes = this.#bytes;
    const a = bounds[2 * one + this.#textPart];
    const b = bounds[2 * other + this.#textPart];
    const aLength = bounds[2 * one + this.#textPart + 1] - a;
    const bLength = bounds[2 * other + this.#textPart + 1] - b;
    const shared = Math.min(aLength, bLength);
    let at = 0;
    while (at < shared && bytes[a + at] === bytes[b + at]) at++;
    this.#comparedBytes += at;
    return at < shared ? bytes[a + at] - bytes[b + at] : aLength - bLength;
  }
}
