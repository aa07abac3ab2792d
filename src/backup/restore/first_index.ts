/**
 * Chooses the index at which a group's log continues after its history has gone back: in a restore, a repair or a promotion.
 *
 * Revisions, fences, session ids and the positions of feeds are all indices. Clients still hold those of the lost entries, and
 * nobody knows how far these went. So the clock bounds them: indices continue at a line that rises faster than any group
 * writes. A group starts on or below that line and stays below it, so a later restore starts above all of its numbers, from
 * whichever backup it is made. The line reaches 10^15 in 2087, and 2^53 after five more centuries.
 */

import { EnvelopeError } from '../../base/errors.ts';
import type { Index } from '../../log/entry.ts';

/** 2024-01-01T00:00:00Z. */
const LINE_START_MS = 1_704_067_200_000;
/** Half a million entries a second. */
const INDICES_PER_MS = 500;
/** Leaves half of the safe integers for the entries to come. */
const LINE_MAX = 2 ** 52;
/** If the data is above the line, this clock or that of an earlier restore is wrong. Then a guess must do. */
const GUESSED_ENTRIES = 2 ** 32;

/**
 * @param lastIndex The last one that the data has.
 * @param wallMs When the history goes back. It must be the same on all nodes.
 * @throws EnvelopeError `USAGE` if that is centuries away
 */
export function firstIndexAfter(lastIndex: Index, wallMs: number): Index {
  const line = Math.floor(wallMs - LINE_START_MS) * INDICES_PER_MS;
  if (line > LINE_MAX)
    throw new EnvelopeError(
      'USAGE',
      'the clock is centuries ahead, and new revisions go by it: set it first',
    );
  return line > lastIndex ? line : lastIndex + GUESSED_ENTRIES;
}
