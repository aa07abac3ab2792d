/** Reads what a `ByteWriter` has written, from its text. A part of a text costs far less than a view of bytes. */

import type { ByteText } from './byte_text.ts';

export class TextReader {
  offset = 0;
  readonly text: ByteText;

  constructor(text: ByteText) {
    this.text = text;
  }

  get hasMore(): boolean {
    return this.offset < this.text.length;
  }

  varint(): number {
    let byte = this.text.charCodeAt(this.offset++);
    let value = byte & 0x7f;
    for (let factor = 0x80; byte >= 0x80; factor *= 0x80) {
      byte = this.text.charCodeAt(this.offset++);
      value += (byte & 0x7f) * factor;
    }
    return value;
  }

  /** Passes a length and so many bytes. Returns where those begin. */
  skipSized(): number {
    const length = this.varint();
    this.offset += length;
    return this.offset - length;
  }

  sizedText(): ByteText {
    return this.text.slice(this.skipSized(), this.offset);
  }
}
