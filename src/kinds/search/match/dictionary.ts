/** Finds the words or tags that a pattern selects, by reading the heads of the posting lists in order. */

import { distance } from 'fastest-levenshtein';
import type { ByteText } from '../../../codec/byte_text.ts';
import { slabCopy } from '../../../codec/slab.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { decodedText, unescaped } from '../define/text.ts';
import type { Pattern } from '../parse/query.ts';
import { LAST_NAME } from '../postings/runs.ts';
import { Part } from '../records.ts';
import { type IndexView, LOOKUP_WORK } from './index_view.ts';
import type { PostingList } from './stored_lists.ts';
import { wildcardTest } from './wildcard.ts';

const RECORD_WORK = 500;
const SKIPPED_AT_ONCE = 256;

type Visit = (list: ByteText, stored: PostingList) => Steps<void> | null;

/**
 * @param lists What the names of the lists begin with, before the word or tag.
 * @param pattern Its letter case is that of the lists.
 * @param visit Gets each list that has postings, in the order of their names. Steps that it returns run before the next list.
 */
export function* eachList(view: IndexView, lists: ByteText, pattern: Pattern, visit: Visit): Steps<void> {
  const { reading } = view;
  if (pattern.is === 'equal') {
    const stored = view.lists.get(lists + pattern.text);
    const steps = stored.count > 0 ? visit(lists + pattern.text, stored) : null;
    if (steps !== null) yield* steps;
    if (reading.spend(LOOKUP_WORK)) yield;
    return;
  }
  const fitsTerm = testOf(pattern, (work) => reading.spend(work));
  const fits = (list: ByteText): boolean => fitsTerm(list.slice(lists.length));
  yield* eachFitting(view, lists + startOf(pattern), fits, visit);
}

/** Walks the heads and the unmerged changes side by side: a new list has no head yet. */
function* eachFitting(
  view: IndexView,
  start: ByteText,
  fits: (list: ByteText) => boolean,
  visit: Visit,
): Steps<void> {
  const { records, reading } = view;
  const heads = view.iterator(records.range(Part.Head + start));
  const changes = view.lists.changedFrom(start);
  const nextChanged = (): ByteText => {
    const name = changes?.next() === true ? changes.name : LAST_NAME;
    return name.startsWith(start) ? name : LAST_NAME;
  };
  let changed = nextChanged();
  // The next list that has a head, or null until the iterator has found it; and a copy of that head if the list fits.
  let stored: ByteText | null = null;
  let head: Uint8Array | null = null;
  for (;;) {
    const before = heads.records;
    if (stored === null) {
      const next = heads.nextWithin(SKIPPED_AT_ONCE);
      if (next !== 'more') stored = next === 'key' ? records.nameAfter(Part.Head, heads.key()) : LAST_NAME;
      head = next === 'key' && fits(stored ?? '') ? slabCopy(heads.value()) : null;
    }
    if (reading.spend(RECORD_WORK * Math.max(1, heads.records - before))) yield;
    if (stored === null) continue;
    const list: ByteText = stored < changed ? stored : changed;
    if (list === LAST_NAME) break;
    if (list === stored ? head !== null : fits(list)) {
      const found = view.lists.of(
        list,
        list === stored ? head : null,
        list === changed ? changes?.changes() : undefined,
      );
      const steps = found.count > 0 ? visit(list, found) : null;
      if (steps !== null) yield* steps;
    }
    if (list === changed) changed = nextChanged();
    if (list === stored) stored = null;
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
