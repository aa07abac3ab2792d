/**
 * The length and a checksum of a text's UTF-8. The checksum is a polynomial of the bytes, so that of a document follows from those
 * of its parts, however it is divided. It enters the digest, and changes only with the types of the digests' messages.
 */

import { writeUtf8 } from '../../codec/bytes.ts';
import { Scratch } from '../../codec/scratch.ts';

const BASE = 0x01000193;
const BYTES_PER_CHARACTER_MAX = 3;
const scratch = new Scratch();

export class TextSum {
  bytes = 0;
  checksum = 0;
  /** `BASE ** bytes`, in 32 bits. */
  factor = 1;

  static of(text: string): TextSum {
    const bytes = scratch.lend(BYTES_PER_CHARACTER_MAX * text.length);
    return TextSum.ofBytes(bytes, writeUtf8(text, bytes));
  }

  static ofBytes(bytes: Uint8Array, length = bytes.length): TextSum {
    let checksum = 0;
    let factor = 1;
    for (let at = 0; at < length; at++) {
      checksum = (Math.imul(checksum, BASE) + bytes[at]) | 0;
      factor = Math.imul(factor, BASE);
    }
    const sum = new TextSum();
    sum.bytes = length;
    sum.checksum = checksum;
    sum.factor = factor;
    return sum;
  }

  append(next: TextSum): void {
    this.bytes += next.bytes;
    this.checksum = (Math.imul(this.checksum, next.factor) + next.checksum) | 0;
    this.factor = Math.imul(this.factor, next.factor);
  }
}
