/**
 * Reads a string that is too long for one value, which is mostly a bitmap. It becomes a SETBIT of its last bit and a SETRANGE for
 * each piece that is not all zeros. Only one piece is held, even if the string is compressed.
 *
 * Log entries depend on these commands: read `restore_packed.ts` before you change them.
 */

import type { KeyPart, KeyWrites } from './key_writes.ts';
import { MORE, type RdbInput, type Reading, type StringHead } from './rdb_input.ts';

export const LONG_PIECE_BYTES = 256 * 1024;

/** Yields the commands of each piece, of which there may be none. @throws RdbError */
export function* readLongString(
  input: RdbInput,
  head: StringHead,
  writes: KeyWrites,
): Reading<void, readonly KeyPart[]> {
  const { key } = writes;
  const zeros = Buffer.alloc(LONG_PIECE_BYTES);
  yield [
    ...writes.command('DEL', key),
    ...writes.command('SETBIT', key, String(8 * head.plainBytes - 1), '0'),
  ];
  let offset = 0;
  for (const piece of input.pieces(head, LONG_PIECE_BYTES)) {
    if (piece === MORE) {
      yield MORE;
      continue;
    }
    yield piece.equals(zeros.subarray(0, piece.length))
      ? []
      : writes.command('SETRANGE', key, String(offset), piece);
    offset += piece.length;
  }
}
