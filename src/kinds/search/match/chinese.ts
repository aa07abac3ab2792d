/** An index has Chinese text character by character. So a query also seeks each word, and its synonyms, as a phrase of those. */

import type { ByteText } from '../../../codec/byte_text.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { normalWord, WordReader } from '../define/text.ts';
import { BEYOND_ASCII } from '../folding.ts';
import type { Selection } from '../parse/options.ts';
import type { Clause, Pattern } from '../parse/query.ts';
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
    const text = (yield* rowsOf(view, clause.text))?.flat().join(' ');
    return text === undefined ? clause : { is: 'or', parts: [clause, { ...clause, text }] };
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
    const rows = yield* rowsOf(view, one.replace(/[^\w\x80-\xff]/g, '\\$&'));
    if (rows !== null) parts.push(clauseOfRows(rows, clause.pattern.is));
  }
  return parts.length === 1 ? clause : { is: 'or', parts };
}

/** Every row must occur. A star at either end applies to the word there, unless that is a single Chinese character. */
function clauseOfRows(rows: readonly ByteText[][], pattern: Pattern['is']): Clause {
  const parts = rows.map((row, at): Clause => {
    const isOpen = (word: ByteText, isAtEnd: boolean, other: Pattern['is']): boolean =>
      isAtEnd && (pattern === other || pattern === 'infix') && !BEYOND_ASCII.test(word);
    const last = row.length - 1;
    const [hasHead, hasTail] = [
      isOpen(row[0], at === 0, 'suffix'),
      isOpen(row[last], at === rows.length - 1, 'prefix'),
    ];
    if (!hasHead && !hasTail) return { is: 'phrase', text: row.join(' ') };
    const words = row.map((text, place): Clause => {
      const is = hasTail && place === last ? 'prefix' : hasHead && place === 0 ? 'suffix' : 'equal';
      return { is: 'word', pattern: { is, text } };
    });
    return { is: 'and', parts: words, slop: 0, isInOrder: true };
  });
  return parts.length === 1 ? parts[0] : { is: 'and', parts };
}

/** The text's words as Chinese has them, in **rows** that no space or sign interrupts. Null if other languages have the same words. */
function* rowsOf({ reading }: IndexView, text: ByteText): Steps<ByteText[][] | null> {
  if (reading.spend(WORK + text.length)) yield;
  if (!BEYOND_ASCII.test(text)) return null;
  const [reader, plain] = [new WordReader(text, 'chinese'), new WordReader(text)];
  const rows: ByteText[][] = [];
  let [end, differs] = [-1, false];
  for (let word = reader.next(); word !== null; word = reader.next()) {
    differs ||= word !== plain.next();
    if (reader.start !== end) rows.push([]);
    rows[rows.length - 1].push(text.slice(reader.start, reader.end));
    end = reader.end;
    reading.hold(CLAUSE_BYTES);
    if (reading.spend(WORK)) yield;
  }
  return differs ? rows : null;
}
