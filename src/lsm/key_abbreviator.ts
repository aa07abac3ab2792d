/**
 * Abbreviated keys: numbers that sort like the keys, though different keys may get the same number. An abbreviation is the
 * eight bytes after a prefix that most keys share. Keys that sort before the prefix get the lowest number, and keys after it
 * the highest. So the order holds for any prefix, and a bad prefix only causes more ties.
 *
 * The bytes, minus their last two bits, are read as a non-negative float. Such floats sort like their bit patterns, so one
 * comparison is enough.
 */
import { commonPrefixLength, compareBytes } from '../codec/bytes.ts';

/** An abbreviated key is read as a float. Shifting it right by this many bits keeps it finite and below 2. */
const BITS_LEFT_OUT = 2;
const ABBREV_BYTES = 8;
const BELOW_ALL = -1;
const ABOVE_ALL = 2;
const words = new Int32Array(2);
const number = new Float64Array(words.buffer);
const HIGH_WORD = new Uint8Array(new Uint16Array([1]).buffer)[0];
const LOW_WORD = 1 - HIGH_WORD;

/**
 * Returns the two keys whose common prefix is left out of abbreviated keys. These are the lowest and the highest key, unless
 * nearly all keys share a much longer prefix. Otherwise one outlier, such as the state machine's time key, would give all
 * other keys the same abbreviation.
 */
export function keysForCommonPrefix(
  lowest: Uint8Array,
  highest: Uint8Array,
  samples: readonly Uint8Array[],
): [Uint8Array, Uint8Array] {
  const sorted = samples.toSorted(compareBytes);
  const few = sorted.length >> 3;
  if (few === 0) return [lowest, highest];
  const [low, high] = [sorted[few], sorted[sorted.length - 1 - few]];
  const shared = commonPrefixLength(low, high);
  if (shared < commonPrefixLength(lowest, highest) + ABBREV_BYTES / 2 || shared === high.length)
    return [lowest, highest];
  // Shorten the prefix by two bytes, so that keys just outside the samples still get distinct abbreviations.
  return [low.subarray(0, shared - 2), high];
}

export class KeyAbbreviator {
  #prefix: Uint8Array = new Uint8Array(0);

  /** Adopts the common prefix of both keys. Returns false if the prefix is unchanged. */
  adapt(first: Uint8Array, last: Uint8Array): boolean {
    const length = Math.min(first.length, last.length);
    let shared = 0;
    while (shared < length && first[shared] === last[shared]) shared++;
    const prefix = this.#prefix;
    let isSame = shared === prefix.length;
    for (let at = 0; isSame && at < shared; at++) isSame = first[at] === prefix[at];
    if (!isSame) this.#prefix = first.slice(0, shared);
    return !isSame;
  }

  /** Abbreviates the key `bytes[start, end)`. */
  of(bytes: Uint8Array, start: number, end: number): number {
    const prefix = this.#prefix;
    const { length } = prefix;
    for (let n = 0; n < length; n++) {
      const difference = start + n < end ? bytes[start + n] - prefix[n] : -1;
      if (difference !== 0) return difference < 0 ? BELOW_ALL : ABOVE_ALL;
    }
    const at = start + length;
    let high: number;
    let low: number;
    if (at + ABBREV_BYTES <= end) {
      high = (bytes[at] << 24) | (bytes[at + 1] << 16) | (bytes[at + 2] << 8) | bytes[at + 3];
      low = (bytes[at + 4] << 24) | (bytes[at + 5] << 16) | (bytes[at + 6] << 8) | bytes[at + 7];
    } else {
      high = readPaddedWord(bytes, at, end);
      low = readPaddedWord(bytes, at + ABBREV_BYTES / 2, end);
    }
    words[HIGH_WORD] = high >>> BITS_LEFT_OUT;
    words[LOW_WORD] = (high << (32 - BITS_LEFT_OUT)) | (low >>> BITS_LEFT_OUT);
    return number[0];
  }
}

function readPaddedWord(bytes: Uint8Array, from: number, end: number): number {
  let result = 0;
  for (let at = from; at < from + ABBREV_BYTES / 2; at++) result = (result << 8) | (at < end ? bytes[at] : 0);
  return result;
}
