/** Removes letter case, by a library's table. Indexes store the result, so it is one of the pinned rules of `define/text.ts`. */

import { caseFold } from 'unicode-case-folding';
import { type ByteText, bytesOfText, byteTextOf } from '../../codec/byte_text.ts';
import { strictUtf8, utf8 } from '../../codec/bytes.ts';

export const BEYOND_ASCII = /[\x80-\xff]/;

/** In bytes that are no UTF-8, only ASCII is folded. */
export function folded(text: ByteText): ByteText {
  if (!BEYOND_ASCII.test(text)) return text.toLowerCase();
  const decoded = strictUtf8(bytesOfText(text));
  if (decoded !== null) return byteTextOf(utf8(caseFold(decoded)));
  return text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}
