/** Decodes text from files and pipes: UTF-8 or UTF-16, with or without a byte order mark. */
import { EnvelopeError } from '../base/errors.ts';
import { concatBytes, strictUtf8, utf8 } from './bytes.ts';

export type Utf16 = 'UTF-16LE' | 'UTF-16BE';

/** U+FEFF in UTF-8, which some editors write before the text. */
export const UTF8_MARK: Uint8Array = new Uint8Array([0xef, 0xbb, 0xbf]);

/** Detects UTF-16 by its byte order mark, or by the zero byte of a leading ASCII character. Returns null for other text. */
export function detectUtf16(bytes: Uint8Array): Utf16 | null {
  if (bytes.length < 2) return null;
  const [first, second] = bytes;
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'UTF-16LE';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'UTF-16BE';
  return null;
}

/** Bytes of UTF-16 converted at a time. Even, so that no code unit is split. */
const PIECE_BYTES = 1 << 20;

/**
 * Converts text to UTF-8 without a byte order mark. Text that is not UTF-16 is not validated.
 *
 * @throws EnvelopeError `ENCODING` when the text starts as UTF-16 but is malformed
 */
export function utf8Of(bytes: Uint8Array): Uint8Array {
  const encoding = detectUtf16(bytes);
  if (encoding === null) {
    const isMarked = UTF8_MARK.every((byte, at) => byte === bytes[at]);
    return isMarked ? bytes.subarray(UTF8_MARK.length) : bytes;
  }
  const decoder = new TextDecoder('utf-16le', { fatal: true });
  const pieces: Uint8Array[] = [];
  try {
    for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
      const piece = bytes.subarray(at, at + PIECE_BYTES);
      const units = encoding === 'UTF-16LE' ? piece : swapBytePairs(piece);
      pieces.push(utf8(decoder.decode(units, { stream: at + PIECE_BYTES < bytes.length })));
    }
  } catch {
    throw new EnvelopeError('ENCODING', `begins as ${encoding} text, but is damaged: save it as UTF-8`);
  }
  return concatBytes(pieces);
}

/** Returns null if the text is neither UTF-8 nor UTF-16. @throws EnvelopeError as `utf8Of` */
export function decodeText(bytes: Uint8Array): string | null {
  return strictUtf8(utf8Of(bytes));
}

function swapBytePairs(bytes: Uint8Array): Uint8Array {
  const units = new Uint8Array(bytes);
  for (let at = 0; at + 1 < units.length; at += 2) {
    units[at] = bytes[at + 1];
    units[at + 1] = bytes[at];
  }
  return units;
}
