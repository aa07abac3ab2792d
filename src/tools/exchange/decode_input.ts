/**
 * Undoes the encoding of a file: drops a byte order mark and converts UTF-16 to UTF-8. Other bytes pass
 * unchanged, because RESP may hold binary values. Known binary formats are refused by name.
 */
import { EnvelopeError } from '../../base/errors.ts';
import { type ToUtf8, utf8Converter, withoutMark } from '../../codec/text_encoding.ts';

/** How many leading bytes it takes to recognize any of the file signatures below. */
const HEAD_BYTES = 6;
const SIGNATURES = [
  ['\x1f\x8b', 'compressed with gzip; pipe it through gunzip'],
  ['\x28\xb5\x2f\xfd', 'compressed with zstd; pipe it through unzstd'],
  ['\xfd7zXZ', 'compressed with xz; pipe it through unxz'],
  ['BZh', 'compressed with bzip2; pipe it through bunzip2'],
  ['PK\x03\x04', 'a zip archive or a spreadsheet; import reads JSON or Redis commands'],
  ['\xff\xfe\0\0', 'UTF-32; save it as UTF-8'],
  ['\0\0\xfe\xff', 'UTF-32; save it as UTF-8'],
] as const;

/** @throws EnvelopeError `ENCODING` */
export async function* decodeInput(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let convert: ToUtf8 | null = null;
  for await (const chunk of withWholeHead(chunks)) {
    const bytes = convert === null ? withoutMark(chunk) : chunk;
    convert ??= converterFor(chunk);
    yield bufferOf(convert(bytes));
  }
  if (convert !== null) yield bufferOf(convert());
}

function bufferOf({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}

/** Joins the first chunks until they hold `bytes`. There is always a first chunk. */
export async function* withWholeHead(
  chunks: AsyncIterable<Buffer>,
  bytes = HEAD_BYTES,
): AsyncGenerator<Buffer> {
  let head = Buffer.alloc(0);
  for await (const chunk of chunks) {
    if (head.length >= bytes) yield chunk;
    else {
      head = Buffer.concat([head, chunk]);
      if (head.length >= bytes) yield head;
    }
  }
  if (head.length < bytes) yield head;
}

function converterFor(head: Buffer): ToUtf8 {
  const start = head.toString('latin1', 0, HEAD_BYTES);
  for (const [signature, what] of SIGNATURES) {
    if (start.startsWith(signature)) throw new EnvelopeError('ENCODING', `the input is ${what}`);
  }
  return utf8Converter(head);
}
