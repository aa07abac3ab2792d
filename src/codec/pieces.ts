import { size } from '../base/sizes.ts';
import { concatBytes } from './bytes.ts';

/** Pieces this long are not joined. Joining them would copy a value of 16 MiB eight times. */
const LONG_BYTES = size('input-piece-bytes', 16 * 1024, 4);

/**
 * Keeps a list of byte pieces short, so that input arriving byte by byte does not cost one object per byte. Joins the last
 * two pieces while their lengths are similar, so each byte is copied a logarithmic number of times.
 */
export function joinSmallPieces(pieces: Uint8Array[]): void {
  while (pieces.length > 1) {
    const last = pieces[pieces.length - 1];
    const before = pieces[pieces.length - 2];
    if (before.length > 2 * last.length || before.length >= LONG_BYTES.value) return;
    pieces.length -= 2;
    pieces.push(concatBytes([before, last]));
  }
}
