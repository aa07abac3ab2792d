/**
 * The one place that turns the bytes of a file or a pipe into text: UTF-8 or UTF-16, with or without a byte order mark.
 * `TextDecoder` decodes, and drops the mark. Only the choice of the encoding is our own: `iconv-lite` does not tell UTF-8 from
 * UTF-16.
 */
import { EnvelopeError } from '../base/errors.ts';
import { concatBytes, utf8 } from './bytes.ts';

type Utf16 = 'UTF-16LE' | 'UTF-16BE';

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

/** Returns null unless the bytes are text. */
export function decodeText(bytes: Uint8Array): string | null {
  try {
    return new TextDecoder(detectUtf16(bytes) ?? 'UTF-8', { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}

/** Converts the next chunk. No chunk means the end. @throws EnvelopeError `ENCODING` if UTF-16 is malformed */
export type ToUtf8 = (chunk?: Uint8Array) => Uint8Array;

/**
 * For input that is too long for a string, or that may hold binary values: bytes that are not UTF-16 pass unchecked. The
 * caller drops the mark of UTF-8, since each part of joined files may have one.
 * @param head At least the first two bytes, unless the input is shorter.
 */
export function utf8Converter(head: Uint8Array): ToUtf8 {
  const encoding = detectUtf16(head);
  if (encoding === null) return (chunk) => chunk ?? new Uint8Array(0);
  const decoder = new TextDecoder(encoding, { fatal: true });
  return (chunk) => {
    try {
      return utf8(decoder.decode(chunk, { stream: chunk !== undefined }));
    } catch {
      throw new EnvelopeError('ENCODING', `begins as ${encoding} text, but is damaged: save it as UTF-8`);
    }
  };
}

export function withoutMark(bytes: Uint8Array): Uint8Array {
  return UTF8_MARK.every((byte, at) => byte === bytes[at]) ? bytes.subarray(UTF8_MARK.length) : bytes;
}

/** Keeps each decoded string far below the longest that V8 allows. */
const PIECE_BYTES = 1 << 20;

/** Converts all of a file, without its mark. @throws EnvelopeError as `ToUtf8` */
export function utf8Of(bytes: Uint8Array): Uint8Array {
  if (detectUtf16(bytes) === null) return withoutMark(bytes);
  const convert = utf8Converter(bytes);
  const pieces: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += PIECE_BYTES)
    pieces.push(convert(bytes.subarray(at, at + PIECE_BYTES)));
  return concatBytes([...pieces, convert()]);
}
