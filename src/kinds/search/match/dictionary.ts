/** Finds the words or tags that a pattern selects, by reading the heads of the posting lists in order. */

import { distance } from 'fastest-levenshtein';
import { type ByteText, bytesOfText } from '../../../codec/byte_text.ts';
import { GLOB_REST_BYTES_MAX, Glob } from '../../../kv/reads/glob.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { decodedText, unescaped } from '../define/text.ts';
import type { Pattern } from '../parse/query.ts';
import { Part } from '../records.ts';
import { refuse } from '../words.ts';
import { type IndexView, LOOKUP_WORK } from './index_view.ts';

/**
 * @param lists What the names of the lists begin with, before the word or tag.
 * @param pattern Its letter case is that of the lists.
 * @param visit Gets a list's name, and a view of its head.
 */
export function* eachList(
  view: IndexView,
  lists: ByteText,
  pattern: Pattern,
  visit: (list: ByteText, head: Uint8Array) => void,
): Steps<void> {
  const { records, reading } = view;
  if (pattern.is === 'equal') {
    const head = records.get(Part.Head + lists + pattern.text);
    if (head !== null) visit(lists + pattern.text, head);
    if (reading.spend(LOOKUP_WORK)) yield;
    return;
  }
  const fits = testOf(pattern);
  yield* view.each(records.range(Part.Head + lists + startOf(pattern)), (at) => {
    const term = records.nameAfter(Part.Head + lists, at.key());
    reading.spend(term.length * (1 + (pattern.text.length >> 3)));
    if (fits(term)) visit(lists + term, at.value());
    return 'more';
  });
}

/** What all that the pattern selects begin with. */
function startOf({ is, text }: Pattern): ByteText {
  if (is === 'wildcard') return unescaped(/^(?:[^*?\\]|\\.)*/s.exec(text)?.[0] ?? '');
  return is === 'prefix' ? text : '';
}

function testOf(pattern: Pattern): (term: ByteText) => boolean {
  const { text } = pattern;
  if (pattern.is === 'fuzzy') {
    const wanted = decodedText(text);
    return (term) => {
      const other = decodedText(term);
      return (
        Math.abs(other.length - wanted.length) <= pattern.edits && distance(other, wanted) <= pattern.edits
      );
    };
  }
  if (pattern.is === 'wildcard') {
    // Only `*` and `?` have a meaning here.
    const escaped = text.replace(/\\.|\[/gs, (found) => (found === '[' ? '\\[' : found));
    if (escaped.length > GLOB_REST_BYTES_MAX)
      refuse(`a wildcard pattern has at most ${GLOB_REST_BYTES_MAX} bytes`);
    const glob = new Glob(new Uint8Array(bytesOfText(escaped)));
    return (term) => glob.matches(bytesOfText(term));
  }
  return pattern.is === 'suffix' ? (term) => term.endsWith(text) : (term) => term.includes(text);
}
