/** Cuts piped input into lines as it arrives. It drops byte order marks and keeps a last line that has no end. */
import { concatBytes } from '../../../codec/bytes.ts';
import { type ToUtf8, utf8Converter, withoutMark } from '../../../codec/text_encoding.ts';

const LF = 0x0a;

export async function* pipedLines(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let pieces: Uint8Array[] = [];
  for await (const chunk of asUtf8(input)) {
    let start = 0;
    for (let end = chunk.indexOf(LF); end >= 0; end = chunk.indexOf(LF, start)) {
      yield lineOf([...pieces, chunk.subarray(start, end)]);
      pieces = [];
      start = end + 1;
    }
    if (start < chunk.length) pieces.push(chunk.subarray(start));
  }
  if (pieces.length > 0) yield lineOf(pieces);
}

function lineOf(pieces: readonly Uint8Array[]): Uint8Array {
  return withoutMark(concatBytes(pieces));
}

/** The first two bytes tell the encoding. */
async function* asUtf8(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let convert: ToUtf8 | null = null;
  let head: Uint8Array = new Uint8Array(0);
  for await (const chunk of input) {
    if (convert !== null) yield convert(chunk);
    else {
      head = concatBytes([head, chunk]);
      if (head.length < 2) continue;
      convert = utf8Converter(head);
      yield convert(head);
    }
  }
  yield convert === null ? head : convert();
}
