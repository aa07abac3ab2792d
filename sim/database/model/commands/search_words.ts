/** Which words of a hit the query has found, and what HIGHLIGHT and SUMMARIZE make of them. */
import { type Expected, Matcher } from '../reply.ts';
import { narrowed, patternTest, type Scope } from './search_match.ts';
import { numberOf, type Options } from './search_options.ts';
import type { Clause } from './search_query.ts';
import { type Document, termsIn } from './search_scan.ts';
import type { Field } from './search_schema.ts';
import type { Selection } from './search_selection.ts';
import { folded, type Token, tokensOf } from './search_text.ts';

/** Whether the query has found a term. */
type Finder = (term: string) => boolean;

interface Mark extends Token {
  /** Its place among the words that are no stop words. */
  readonly place: number;
}

/** So many other words end a fragment. */
const GAP_WORDS = 8;
/** Context is asked for in words, and measured in bytes. */
const BYTES_PER_WORD = 6;
const EDGE = '[\\t -/:-@[\\]^`{-~]';
const ANY_TEXT = new Matcher(
  () => 'the best fragments',
  (reply) => typeof reply === 'string',
);

/** All occurrences of a term count, also outside its phrase or field, but only if its part of the query matches the hit. */
function findersOf(selection: Selection, document: Document, clause: Clause, scope: Scope): Finder[] {
  const { meaning, found } = selection;
  const among = (terms: string[]): Finder[] => [(term) => terms.includes(term)];
  if (clause.is === 'phrase')
    return among(clause.text === '' ? ['='] : tokensOf(clause.text).map(({ word }) => `=${word}`));
  if (clause.is === 'word') {
    const text = folded(clause.pattern.text);
    const fits = patternTest({ ...clause.pattern, text });
    if (clause.pattern.is !== 'equal') return [(term) => term[0] === '=' && fits(term.slice(1))];
    if (found.index.definition.stopWords.includes(text)) return [];
    return among([`=${text}`, ...Object.values(meaning.expansionsOf(text, clause.isPhonetic)).flat()]);
  }
  if (!('parts' in clause) || clause.is === 'not') return [];
  const counts = (part: Clause): boolean =>
    (clause.is !== 'or' && clause.is !== 'optional') ||
    (part.is === 'word' && scope === null) ||
    Boolean(meaning.testOf(part, scope)?.(document));
  const inner = clause.is === 'fields' ? narrowed(scope, clause.names) : scope;
  return clause.parts.filter(counts).flatMap((part) => findersOf(selection, document, part, inner));
}

/** The words of a text of the field that the query has found. An empty text counts as the empty word. */
export function marksIn(text: string, field: Field, document: Document, selection: Selection): Mark[] {
  const finders = findersOf(selection, document, selection.clause, selection.options.INFIELDS ?? null);
  const { stopWords } = selection.found.index.definition;
  const tokens =
    text === '' && field.options.INDEXEMPTY
      ? [{ word: '', start: 0, end: 0 }]
      : tokensOf(text, document.language);
  return tokens
    .filter(({ word }) => !stopWords.includes(word))
    .map((token, place) => ({ ...token, place }))
    .filter(({ word }) =>
      termsIn(word, field, document).some((term) => finders.some((finds) => finds(term))),
    );
}

export function marked(text: string, marks: readonly Mark[], options: Options): Expected {
  const {
    HIGHLIGHT,
    SUMMARIZE,
    TAGS: [open, close] = ['<b>', '</b>'],
    SEPARATOR: [separator] = ['... '],
  } = options;
  const [most, context] = [numberOf(options.FRAGS, 3), numberOf(options.LEN, 20)];
  /** Chinese characters in a row share their tags. */
  const part = (from: number, to: number): string =>
    (HIGHLIGHT ? marks : [])
      .filter(({ start, end }) => start >= from && end <= to)
      .reduceRight(
        (all, { start, end }) =>
          `${all.slice(0, start - from)}${open}${text.slice(start, end)}${close}${all.slice(end - from)}`,
        text.slice(from, to),
      )
      .replaceAll(close + open, '');
  if (!SUMMARIZE || (marks.length === 0 && HIGHLIGHT)) return part(0, text.length);
  if (marks.length === 0) return spaced(beginningOf(text, BYTES_PER_WORD * (context * most + 1)));
  const fragments: Mark[][] = [];
  for (const [at, mark] of marks.entries())
    if (at > 0 && mark.place - marks[at - 1].place <= GAP_WORDS) fragments[fragments.length - 1].push(mark);
    else fragments.push([mark]);
  if (fragments.length > most) return ANY_TEXT;
  const spans = fragments.map((own) => {
    const [first, last] = [own[0], own[own.length - 1]];
    return { start: first.start, end: last.end, between: last.place - first.place + 1 - own.length };
  });
  const texts = spans.map(({ start, end, between }, at) => {
    if (context <= between) return part(start, end);
    const reach = BYTES_PER_WORD * Math.floor((context - between) / 2);
    const before = text.slice(Math.max(start - reach, spans[at - 1]?.end ?? 0), start);
    const after = text.slice(
      end,
      Math.max(end, Math.min(end + reach, spans[at + 1]?.start ?? text.length - 1)) + 1,
    );
    // The context loses the word at each of its ends, which may be cut, but keeps the character after the fragment.
    const kept = after.slice(1).replace(new RegExp(`${EDGE}*(?:(?!${EDGE}).)*$`, 's'), '');
    const next = kept === '' ? (/^.[\x80-\xbf]{0,3}/s.exec(text.slice(end))?.[0] ?? '') : after[0] + kept;
    return before.replace(new RegExp(`^(?:(?!${EDGE}).)*${EDGE}*`, 's'), '') + part(start, end) + next;
  });
  return texts.map((one) => spaced(one) + separator).join('');
}

/** Without its last word, which may be cut. A text of one word is cut between two characters. */
function beginningOf(text: string, bytes: number): string {
  const words = new RegExp(`^.*${EDGE}`, 's').exec(text.slice(0, bytes))?.[0].replace(/[\t-\r ]+$/, '');
  let end = Math.min(bytes, text.length);
  while (end > 0 && /[\x80-\xbf]/.test(text[end] ?? '')) end--;
  return words || text.slice(0, end);
}

function spaced(text: string): string {
  return text.replaceAll(/[\t-\r ]+/g, ' ');
}
