/** Finds the words or tags that a pattern selects, by reading the heads of the posting lists in order. */

import { distance } from 'fastest-levenshtein';
import type { ByteText } from '../../../codec/byte_text.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { decodedText, unescaped } from '../define/text.ts';
import type { Pattern } from '../parse/query.ts';
import { Part } from '../records.ts';
import { type IndexView, LOOKUP_WORK } from './index_view.ts';
import { wildcardTest } from './wildcard.ts';

const RECORD_WORK = 500;
const SKIPPED_AT_ONCE = 256;

/**
 * @param lists What the names of the lists begin with, before the word or tag.
 * @param pattern Its letter case is that of the lists.
 * @param visit Gets a list's name, and a view of its head. Steps that it returns run before the next list.
 */
export function* eachList(
  view: IndexView,
  lists: ByteText,
  pattern: Pattern,
  visit: (list: ByteText, head: Uint8Array) => Steps<void> | null,
): Steps<void> {
  const { records, reading } = view;
  if (pattern.is === 'equal') {
    const head = records.get(Part.Head + lists + pattern.text);
    const steps = head && visit(lists + pattern.text, head);
    if (steps !== null) yield* steps;
    if (reading.spend(LOOKUP_WORK)) yield;
    return;
  }
  const fits = testOf(pattern, (work) => reading.spend(work));
  const heads = view.iterator(records.range(Part.Head + lists + startOf(pattern)));
  for (let next = 'more'; next !== 'end'; ) {
    const before = heads.records;
    next = heads.nextWithin(SKIPPED_AT_ONCE);
    const term = next === 'key' ? records.nameAfter(Part.Head + lists, heads.key()) : null;
    const steps = term !== null && fits(term) ? visit(lists + term, heads.value()) : null;
    if (steps !== null) yield* steps;
    if (reading.spend(RECORD_WORK * (heads.records - before))) yield;
  }
  view.closeIterator(heads);
}

/** What all that the pattern selects begin with. */
function startOf({ is, text }: Pattern): ByteText {
  if (is === 'wildcard') return unescaped(/^(?:[^*?\\]|\\.)*/s.exec(text)?.[0] ?? '');
  return is === 'prefix' ? text : '';
}

/** @param spend Gets the work of each test, in nanoseconds. */
export function testOf(
  pattern: Pattern,
  spend: (work: number) => void = () => {},
): (term: ByteText) => boolean {
  const { text } = pattern;
  if (pattern.is === 'wildcard') return wildcardTest(text, spend);
  const fits = plainTestOf(pattern);
  return (term) => {
    spend(term.length * (1 + (text.length >> 3)));
    return fits(term);
  };
}

function plainTestOf(pattern: Pattern): (term: ByteText) => boolean {
  const { is, text } = pattern;
  if (pattern.is === 'fuzzy') {
    const wanted = decodedText(text);
    return (term) => {
      const other = decodedText(term);
      return (
        Math.abs(other.length - wanted.length) <= pattern.edits && distance(other, wanted) <= pattern.edits
      );
    };
  }
  if (is === 'equal') return (term) => term === text;
  if (is === 'prefix') return (term) => term.startsWith(text);
  return is === 'suffix' ? (term) => term.endsWith(text) : (term) => term.includes(text);
}
