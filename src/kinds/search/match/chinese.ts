/** An index has Chinese text character by character. So a query also seeks each word, and its synonyms, as a phrase of those. */

import type { ByteText } from '../../../codec/byte_text.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { normalWord, WordReader } from '../define/text.ts';
import { BEYOND_ASCII } from '../folding.ts';
import type { Selection } from '../parse/options.ts';
import type { Clause } from '../parse/query.ts';
import type { IndexView } from './index_view.ts';
import { synonymsOf } from './synonyms.ts';

/** In nanoseconds, for a clause and for a character. */
const WORK = 200;
const CLAUSE_BYTES = 100;

export function* withChinesePhrases<Some extends Selection>(view: IndexView, selection: Some): Steps<Some> {
  const { query } = selection;
  const { language, languageField } = view.schema.definition;
  if (language !== 'chinese' && languageField === undefined) return selection;
  const clause = yield* rewrite(view, selection, query.clause);
  return clause === query.clause ? selection : { ...selection, query: { clause, nearest: query.nearest } };
}

/** Returns the clause itself if it has no Chinese. */
function* rewrite(view: IndexView, selection: Selection, clause: Clause): Steps<Clause> {
  if (view.reading.spend(WORK)) yield;
  if ('part' in clause) {
    const part = yield* rewrite(view, selection, clause.part);
    return part === clause.part ? clause : { ...clause, part };
  }
  if ('parts' in clause) {
    const parts: Clause[] = [];
    for (const part of clause.parts) parts.push(yield* rewrite(view, selection, part));
    return parts.every((part, at) => part === clause.parts[at]) ? clause : { ...clause, parts };
  }
  if (clause.is === 'phrase') {
    const text = yield* spaced(view, clause.text);
    return text === null ? clause : { is: 'or', parts: [clause, { ...clause, text }] };
  }
  if (clause.is !== 'word' || clause.pattern.is === 'fuzzy' || clause.pattern.is === 'wildcard')
    return clause;
  const word = normalWord(clause.pattern.text);
  const hasSynonyms =
    clause.pattern.is === 'equal' && !selection.isVerbatim && selection.expander !== 'SBSTEM';
  const synonyms = hasSynonyms ? yield* synonymsOf(view, word) : [];
  // The word itself finds the documents in other languages.
  const parts: Clause[] = [clause];
  for (const one of synonyms.length > 0 ? synonyms : [word]) {
    const text = yield* spaced(view, one.replace(/[^\w\x80-\xff]/g, '\\$&'));
    if (text !== null) parts.push({ is: 'phrase', text });
  }
  return parts.length === 1 ? clause : { is: 'or', parts };
}

/** The text with spaces between its Chinese words. Null if it has the same words in other languages. */
function* spaced({ reading }: IndexView, text: ByteText): Steps<ByteText | null> {
  if (reading.spend(WORK + text.length)) yield;
  if (!BEYOND_ASCII.test(text)) return null;
  const [reader, plain] = [new WordReader(text, 'chinese'), new WordReader(text)];
  let [words, differs] = ['', false];
  for (let word = reader.next(); word !== null; word = reader.next()) {
    differs ||= word !== plain.next();
    words += `${text.slice(reader.start, reader.end)} `;
    reading.hold(CLAUSE_BYTES);
    if (reading.spend(WORK)) yield;
  }
  return differs ? words : null;
}
