/**
 * Finds a longest common subsequence of two strings. In the classic table, `L(i, j)` is its length for the first `i` bytes of `a` and
 * the first `j` of `b`. Along a row it grows by 0 or 1, so a cell needs one bit, and an addition computes several cells at once
 * (the bit-vector algorithm of Crochemore, Iliopoulos, Pinzon and Reid). Here a bit is 1 where the row does not grow.
 */

import type { Work } from '../../kv/work.ts';
import { inSlices } from './in_slices.ts';

/** Bytes that are adjacent in the subsequence and in both strings. */
export interface Match {
  readonly inA: number;
  readonly inB: number;
  readonly length: number;
}

/** Returns the matches, last first. Among equally long subsequences it chooses the one that Redis does. */
export function* commonSubsequence(a: Uint8Array, b: Uint8Array): Work<Match[]> {
  if (a.length === 0 || b.length === 0) return [];
  const rowBytes = Math.ceil(b.length / 8);
  const table = yield* fillTable(a, yield* occurrences(a, b, rowBytes), rowBytes);
  const matches: Match[] = [];
  let [inA, inB] = [a.length - 1, b.length - 1];
  yield* inSlices(a.length + b.length, (from, to) => {
    for (let step = from; step < to && inA >= 0 && inB >= 0; step++) {
      if (a[inA] === b[inB]) extend(matches, inA--, inB--);
      else if ((table[inA * rowBytes + (inB >> 3)] >> (inB & 7)) & 1) inB--;
      else inA--;
    }
  });
  return matches;
}

/** For each byte that occurs in `a`, a row whose bits say where it occurs in `b`. */
function* occurrences(a: Uint8Array, b: Uint8Array, rowBytes: number): Work<Uint8Array[]> {
  const rows = new Array<Uint8Array>(256);
  yield* inSlices(a.length, (from, to) => {
    for (let at = from; at < to; at++) rows[a[at]] ??= new Uint8Array(rowBytes);
  });
  yield* inSlices(b.length, (from, to) => {
    for (let at = from; at < to; at++) {
      const row = rows[b[at]];
      if (row !== undefined) row[at >> 3] |= 1 << (at & 7);
    }
  });
  return rows;
}

function* fillTable(a: Uint8Array, occurring: readonly Uint8Array[], rowBytes: number): Work<Uint8Array> {
  const table = new Uint8Array(a.length * rowBytes);
  let [row, column, carry] = [0, 0, 0];
  yield* inSlices(table.length, (from, to) => {
    for (let at = from; at < to; at++) {
      const above = row === 0 ? 0xff : table[at - rowBytes];
      const equal = occurring[a[row]][column];
      const sum = above + (above & equal) + carry;
      table[at] = sum | (above & ~equal);
      carry = sum >> 8;
      if (++column < rowBytes) continue;
      row++;
      column = 0;
      carry = 0;
    }
  });
  return table;
}

function extend(matches: Match[], inA: number, inB: number): void {
  const last = matches.at(-1);
  if (last?.inA === inA + 1 && last.inB === inB + 1)
    matches[matches.length - 1] = { inA, inB, length: last.length + 1 };
  else matches.push({ inA, inB, length: 1 });
}
