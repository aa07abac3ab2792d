/**
 * An undo of 2.0.0 left its marks in the log as deletions of keys that never exist: one where it `begins`, and in each of its
 * transactions `writes` or `copies` before its commands and `done` after them.
 */

import { byteTextOf } from '../codec/byte_text.ts';
import type { Write } from '../kv/requests/request.ts';

const SIGNATURE = /^\{\w+\}envelopedb-undo-(begins|writes|copies|done):\w+$/;
const SIGNATURE_BYTES_MAX = 64;
const OPEN_BRACE = 0x7b;

export type Signature = 'begins' | 'writes' | 'copies' | 'done';

/** A script's deletions in a row are one command, so a signature may stand among other keys. */
export function signaturesIn(command: Write): Signature[] {
  if (command.type !== 'delete') return [];
  return command.keys.flatMap((key) => {
    const parts =
      key[0] === OPEN_BRACE && key.length <= SIGNATURE_BYTES_MAX && SIGNATURE.exec(byteTextOf(key));
    return parts ? (parts[1] as Signature) : [];
  });
}
