/**
 * What a cursor is: the command, and how far it has come. Any node can run the command again and go on from there.
 *
 *     [the command's words, the rank of the last line sent, the lines passed, horizons, rows of a page, place in the held rows, rest]
 *
 * If the command sorts, groups or has a limit, a write can move a row past the cursor. So a further run must find the very rows that
 * the first has left, which their checksum tells.
 */

import { decode, encode } from '@msgpack/msgpack';
import { bytesOfText } from '../../../codec/byte_text.ts';
import { crc32 } from '../../../codec/crc32.ts';
import { pack } from '../packing.ts';
import { bytesIn, isList, listIn, numberIn, type Value } from '../values.ts';
import { refuse, type Words } from '../words.ts';
import type { Horizon } from './parts.ts';

export interface Progress {
  readonly after: readonly Value[];
  /** How many lines have passed the last LIMIT or MAX, also those that a later FILTER has dropped. */
  readonly passed: number;
  /** Where each shard's ids ended at the first page. A document that is deleted and written again does not come twice. */
  readonly horizons: readonly Horizon[];
  /** The rows of a page, unless FT.CURSOR READ has a COUNT. */
  readonly pageRows: number;
  /** The sum of the checksums of the rows that are still to be sent. Null if the cursor may find others. */
  readonly rest: number | null;
}

export interface CursorState extends Progress {
  readonly words: readonly Uint8Array[];
  /** The offset of the next row in its block, if the rows are held. */
  readonly offset: number;
}

export const NO_CURSOR = 'Cursor not found';

export const ROWS_CHANGED =
  'the node no longer holds the rows of the cursor, and they have changed since its first page: run the aggregation again';

export function checksumOfRow(rank: Value, pairs: Value): number {
  return crc32(bytesOfText(pack([rank, pairs]))) >>> 0;
}

export function encodeCursor(state: CursorState): Uint8Array {
  const { words, after, passed, horizons, pageRows, offset, rest } = state;
  return encode([words, after, passed, horizons, pageRows, offset, rest]);
}

/** A client may also name the cursor of a SCAN, whose bytes are a key. @throws Refused */
export function decodeCursor(bytes: Uint8Array): CursorState {
  try {
    const [words, after, passed, horizons, pageRows, offset, rest] = decode(bytes) as Value[];
    if (isList(words) && isList(after))
      return {
        words: words.map(bytesIn),
        after,
        passed: countIn(passed),
        horizons: listIn(horizons).map((one) => [countIn(listIn(one)[0]), countIn(listIn(one)[1])]),
        pageRows: countIn(pageRows),
        offset: countIn(offset),
        rest: typeof rest === 'number' ? rest : null,
      };
  } catch {
    // Refused below.
  }
  return refuse(NO_CURSOR);
}

/** The words after FT.CURSOR READ's cursor. Returns the rows of the page. @throws Refused */
export function parsePageRows(words: Words, given: number): number {
  const count = words.take('COUNT') ? words.text('COUNT') : '0';
  if (!/^\d{1,15}$/.test(count)) refuse(`Bad value for COUNT: \`${count.slice(0, 64)}\``);
  if (words.keyword() !== '') words.unknown();
  return Number(count) || given;
}

/** The highest id that the cursor reads in the shard that begins at this slot. A split leaves the ids as they are. */
export function lastIdOf({ horizons }: Progress, slot: number): number {
  let found: Horizon = [-1, Number.POSITIVE_INFINITY];
  for (const horizon of horizons) if (horizon[0] <= slot && horizon[0] > found[0]) found = horizon;
  return found[1];
}

function countIn(value: Value | undefined): number {
  return Math.max(0, Math.floor(numberIn(value))) || 0;
}
