/** Finds the words or tags that a pattern selects, by reading the heads of the posting lists in order. */

import { distance } from 'fastest-levenshtein';
import type { ByteText } from '../../../codec/byte_text.ts';
import { slabCopy } from '../../../codec/slab.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { decodedText, unescaped } from '../define/text.ts';
import type { Pattern } from '../parse/query.ts';
import { ALL_NAMES, type Gathered, sortedNames } from '../postings/runs.ts';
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
  const start = lists + startOf(pattern);
  yield* view.lists.withChanges(start, fits, (changes) => eachFitting(view, start, fits, changes, visit));
}

/** A new list has only changes, and no head yet. */
function* eachFitting(
  view: IndexView,
  start: ByteText,
  fits: (list: ByteText) => boolean,
  changes: Gathered,
  visit: Visit,
): Steps<void> {
  const { records, reading } = view;
  const visitFilled = (list: ByteText, head: Uint8Array | null): Steps<void> | null => {
    const stored = view.lists.of(list, head, changes.size === 0 ? '' : changes.get(list));
    return stored.count > 0 ? visit(list, stored) : null;
  };
  const changed = yield* reading.run(sortedNames(changes));
  const heads = view.iterator(records.range(Part.Head + start));
  for (let [next, at] = ['more', 0]; next !== 'end'; ) {
    const before = heads.records;
    next = heads.nextWithin(SKIPPED_AT_ONCE);
    const list = next === 'key' ? records.nameAfter(Part.Head, heads.key()) : null;
    const passed = list ?? (next === 'end' ? ALL_NAMES.to : '');
    // The pauses below would invalidate the view.
    const head = list !== null && fits(list) ? slabCopy(heads.value()) : null;
    for (; at < changed.length && changed[at] <= passed; at++) {
      const steps = changed[at] === list ? null : visitFilled(changed[at], null);
      if (steps !== null) yield* steps;
      if (reading.spend(RECORD_WORK)) yield;
    }
    const steps = list !== null && head !== null ? visitFilled(list, head) : null;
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
