/**
 * Matches a word or tag against a wildcard pattern. `*` is any characters, `?` is one character of UTF-8, and a backslash makes the
 * next byte stand for itself. After a mismatch only the last `*` takes one more character, so a test costs at most the product of
 * the two lengths.
 */

import type { ByteText } from '../../../codec/byte_text.ts';
import { refuse } from '../words.ts';

const PATTERN_BYTES_MAX = 1024;
const STEP_WORK = 4;
/** The places of a pattern that are not bytes. */
const ANY = -1;
const STAR = -2;

/** @throws Refused */
export function wildcardTest(pattern: ByteText, spend: (work: number) => void): (term: ByteText) => boolean {
  if (pattern.length > PATTERN_BYTES_MAX) refuse(`a wildcard pattern has at most ${PATTERN_BYTES_MAX} bytes`);
  const places = (pattern.match(/\\.|./gs) ?? []).map((one) =>
    one === '*' ? STAR : one === '?' ? ANY : one.charCodeAt(one.length - 1),
  );
  spend(50 * places.length);
  return (term) => {
    let [at, place, steps] = [0, 0, 0];
    let [afterStar, starEnd] = [-1, 0];
    for (; at < term.length && afterStar < places.length; steps++) {
      const wanted = place < places.length ? places[place++] : null;
      if (wanted === STAR) [afterStar, starEnd] = [place, at];
      else if (wanted === ANY) at = afterCharacter(term, at);
      else if (wanted === term.charCodeAt(at)) at++;
      else if (afterStar < 0) break;
      else {
        starEnd = afterCharacter(term, starEnd);
        at = starEnd;
        place = afterStar;
      }
    }
    while (places[place] === STAR) place++;
    spend(STEP_WORK * (steps + place));
    return afterStar === places.length || (at === term.length && place === places.length);
  };
}

/** A byte that begins no sequence of UTF-8 is a character by itself. */
function afterCharacter(term: ByteText, start: number): number {
  let at = start + 1;
  if (term.charCodeAt(start) >= 0xc0) while ((term.charCodeAt(at) & 0xc0) === 0x80) at++;
  return at;
}
