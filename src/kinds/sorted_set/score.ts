/**
 * A score as eight bytes that sort as the numbers do: the big-endian double with its sign bit flipped, or with all bits flipped if
 * it is negative. -0 is stored as 0, since the two are equal and must not sort apart.
 */

import { assert } from '../../base/assert.ts';
import { copyRange } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import { readWord, WORD_BYTES, writeWord } from '../collection/key_words.ts';

export const SCORE_BYTES = 8;
const SIGN = 1 << 31;
const NO_MEMBER = new Uint8Array(0);
const scratch = new DataView(new ArrayBuffer(SCORE_BYTES));

/** The score's bytes, followed by the member. */
export function scoreKey(score: number, member: Uint8Array = NO_MEMBER): Uint8Array {
  assert(!Number.isNaN(score), 'a score is a number');
  scratch.setFloat64(0, score === 0 ? 0 : score);
  const flipped = score < 0 ? -1 : 0;
  const key = slabBytes(SCORE_BYTES + member.length);
  writeWord(key, 0, scratch.getInt32(0) ^ (flipped | SIGN));
  writeWord(key, WORD_BYTES, scratch.getInt32(WORD_BYTES) ^ flipped);
  copyRange(key, SCORE_BYTES, member, 0, member.length);
  return key;
}

/** The lowest key above those of all members with that score. */
export function keyAfterScore(score: number): Uint8Array {
  const key = scoreKey(score);
  let at = SCORE_BYTES - 1;
  // Infinity begins with 0xff 0xf0, so the carry always ends.
  while (key[at] === 0xff) key[at--] = 0;
  key[at]++;
  return key;
}

/** The score with which the bytes begin. */
export function readScore(bytes: Uint8Array): number {
  const high = readWord(bytes, 0);
  const flipped = high < 0 ? 0 : -1;
  scratch.setInt32(0, high ^ (flipped | SIGN));
  scratch.setInt32(WORD_BYTES, readWord(bytes, WORD_BYTES) ^ flipped);
  return scratch.getFloat64(0);
}

export function memberAfterScore(key: Uint8Array): Uint8Array {
  return key.subarray(SCORE_BYTES);
}
