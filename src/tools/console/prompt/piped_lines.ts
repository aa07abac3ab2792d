/** Cuts piped input into lines as it arrives. It drops byte order marks and keeps a last line that has no end. */
import { concatBytes, equalBytes } from '../../../codec/bytes.ts';
import { detectUtf16, UTF8_MARK, utf8Of } from '../../../codec/text_encoding.ts';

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
  const line = concatBytes(pieces);
  return equalBytes(line.subarray(0, UTF8_MARK.length), UTF8_MARK) ? line.subarray(UTF8_MARK.length) : line;
}

/** UTF-16 is held back and converted as a whole. Anything else passes through. */
async function* asUtf8(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const held: Uint8Array[] = [];
  let head: Uint8Array = new Uint8Array(0);
  for await (const chunk of input) {
    held.push(chunk);
    if (head.length < 2) head = concatBytes(held);
    if (head.length >= 2 && detectUtf16(head) === null) yield* held.splice(0);
  }
  yield utf8Of(concatBytes(held));
}
