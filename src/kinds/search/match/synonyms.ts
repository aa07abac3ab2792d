/** Finds the synonyms of a query's words. */

import type { ByteText } from '../../../codec/byte_text.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { SynonymPart } from '../define/synonyms.ts';
import { sizedText } from '../records.ts';
import type { IndexView } from './index_view.ts';

/** The memory of a word in a set, besides its bytes. */
const WORD_BYTES = 100;
const NONE: readonly ByteText[] = [];

/** The words of all groups that have this word, and so the word itself too. None if it is in no group. */
export function* synonymsOf(view: IndexView, word: ByteText): Steps<readonly ByteText[]> {
  if (view.records.get(SynonymPart.Totals) === null) return NONE;
  const words = new Set<ByteText>();
  for (const group of yield* collect(view, SynonymPart.ByWord + sizedText(word), new Set()))
    yield* collect(view, SynonymPart.ByGroup + sizedText(group), words);
  return [...words];
}

/** Adds what follows the prefix in the names of records. */
function* collect(view: IndexView, prefix: ByteText, names: Set<ByteText>): Steps<Set<ByteText>> {
  const { records, reading } = view;
  yield* view.each(records.range(prefix), (at) => {
    const name = records.nameAfter(prefix, at.key());
    if (names.size < names.add(name).size) reading.hold(WORD_BYTES + name.length);
    return 'more';
  });
  if (reading.spend(0)) yield;
  return names;
}
