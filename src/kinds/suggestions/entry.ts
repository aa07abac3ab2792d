/**
 * How a dictionary stores a suggestion. Its key is its folded text, a zero byte, and its text if that differs. So the suggestions
 * with a prefix are one range of keys, whatever their letter case.
 *
 * A score depends on a suggestion's weight and on its length. **Peaks** are, for each length that some suggestions have, their
 * highest weight: a byte with the length in characters, and a big-endian float. The value of a suggestion is its one peak.
 */

import { type ByteText, byteTextOf } from '../../codec/byte_text.ts';
import { strictUtf8 } from '../../codec/bytes.ts';
import { folded } from '../search/folding.ts';

/** The answer of TYPE, and the name of the type in Redis' files. */
export const SUGGESTIONS_TYPE = 'trietype0';
/** The limits of Redis. */
export const CHARACTERS_MAX = 255;
export const TEXT_BYTES_MAX = 512;
/** It sorts after every key, since no UTF-8 has this byte. */
export const AFTER_ALL: ByteText = '\xff';
const PEAK_BYTES = 5;
const floatBytes = new Uint8Array(4);
const floatView = new DataView(floatBytes.buffer);

/** Whether the bytes are UTF-8 without a zero. */
export function isText(bytes: Uint8Array): boolean {
  return !bytes.includes(0) && strictUtf8(bytes) !== null;
}

export function isSuggestion(text: Uint8Array): boolean {
  return (
    text.length <= TEXT_BYTES_MAX && isText(text) && charactersIn(byteTextOf(text)).length <= CHARACTERS_MAX
  );
}

export function charactersIn(text: ByteText): ByteText[] {
  return text.match(/[^\x80-\xbf][\x80-\xbf]*/g) ?? [];
}

export function keyOf(bytes: Uint8Array): ByteText {
  const text = byteTextOf(bytes);
  const sorted = folded(text);
  return `${sorted}\0${sorted === text ? '' : text}`;
}

export function textOf(key: ByteText): ByteText {
  const end = key.indexOf('\0');
  return key.slice(end + 1) || key.slice(0, end);
}

/** @param weights By length. */
export function encodePeaks(weights: ReadonlyMap<number, number>): Uint8Array {
  const peaks = new Uint8Array(PEAK_BYTES * weights.size);
  const lengths = Uint8Array.from(weights.keys()).sort();
  for (let at = 0; at < lengths.length; at++) {
    peaks[PEAK_BYTES * at] = lengths[at];
    floatView.setFloat32(0, weights.get(lengths[at]) ?? 0);
    peaks.set(floatBytes, PEAK_BYTES * at + 1);
  }
  return peaks;
}

export function eachPeak(peaks: Uint8Array, visit: (length: number, weight: number) => void): void {
  for (let at = 0; at < peaks.length; at += PEAK_BYTES) visit(peaks[at], weightIn(peaks, at));
}

/** That of the first peak, or of the one at an offset. */
export function weightIn(peaks: Uint8Array, at = 0): number {
  floatView.setInt32(0, (peaks[at + 1] << 24) | (peaks[at + 2] << 16) | (peaks[at + 3] << 8) | peaks[at + 4]);
  return floatView.getFloat32(0);
}
