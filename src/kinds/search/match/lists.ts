/**
 * Finds the posting lists of a query's words and tags, and makes their matchers.
 *
 * A pattern may select any number of lists. A few stay open in a union, which skips what the other clauses rule out. More are read
 * into an `Expansion`. Both give the same matches and scores.
 */

import { size } from '../../../base/sizes.ts';
import type { ByteText } from '../../../codec/byte_text.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { type Field, has } from '../define/schema.ts';
import { normalTag, normalWord, soundOf, uncachedStemOf, WordReader } from '../define/text.ts';
import type { Selection } from '../parse/options.ts';
import { clausesIn, type Pattern } from '../parse/query.ts';
import { List } from '../records.ts';
import { refuse } from '../words.ts';
import { firstOf } from './best.ts';
import { eachList, testOf } from './dictionary.ts';
import { Expansion } from './expansion.ts';
import { billShown } from './hidden.ts';
import { type IndexView, LOOKUP_WORK } from './index_view.ts';
import { EmptyTextMatcher, ListMatcher, WordMatcher } from './list_matchers.ts';
import { END, type Matcher, PatternUnion, Union, unionOf } from './matchers.ts';
import type { Scorer } from './scorer.ts';
import { synonymsOf } from './synonyms.ts';

/** The text fields that words are sought in. Null: all. */
export type Fields = readonly Field[] | null;

/** How the clauses around it use a matcher. */
export interface Use {
  /** At most so many documents will be asked about. */
  readonly tested: number;
  readonly positions: 'kept' | 'unused';
}

export interface Scoring {
  readonly scorer: Scorer;
  /** See `Statistics`. */
  readonly sizes: ReadonlyMap<ByteText, number>;
  /** The same map, if the view's lists have the right sizes. It then only records those of plain words. */
  readonly ownSizes: Map<ByteText, number> | null;
}

/** Some text fields, and their ordinals unless they are all. */
interface Scope {
  readonly fields: readonly Field[];
  readonly ordinals: ReadonlySet<number> | null;
}

type Expander = Selection['expander'] | null;
type Visit = (word: WordMatcher) => Steps<void> | null;

/** A pattern's further words score as if one document had each. That bounds the statistics which shards exchange. */
export const RATED_WORDS_MAX = 8192;
/** The open lists of one pattern that is walked whole, and of all patterns of a query. */
const UNITED_LISTS_MAX = size('search-united-lists', 16, 0);
const OPEN_LISTS_MAX = size('search-open-lists', 8192, 2);
/** A list of a few postings, and one with a block and an iterator. */
const SHORT_LIST_POSTINGS = 32;
const LIST_BYTES = { short: 1024, long: 6 * 1024 };
/** A clause that may become a test, and may then open a list. Whether it does can depend on hidden documents. */
export const TEST_BYTES = LIST_BYTES.long;
/** An entry of the statistics. */
export const SIZE_BYTES = 200;
const WORD_WORK = 1000;
const NEEDS_EMPTY = 'Use `INDEXEMPTY` in field creation in order to index and query for empty strings';

export class Lists {
  readonly #view: IndexView;
  readonly #selection: Selection;
  readonly #scoring: Scoring | null;
  readonly #scopes = new Map<
    Fields,
    { readonly all: Scope; readonly stemmed: Scope; readonly hasSounds: boolean }
  >();
  #openLists = 0;

  constructor(view: IndexView, selection: Selection, scoring: Scoring | null) {
    this.#view = view;
    this.#selection = selection;
    this.#scoring = scoring;
  }

  named(list: ByteText): ListMatcher {
    const matcher = this.#open(list);
    this.#holdPlain([matcher], 1);
    return matcher;
  }

  /** All documents, for a test that must propose them. Its clause has counted `TEST_BYTES` already. */
  readonly all = (): Matcher => this.#open(List.All);

  /** Null for a stop word. @throws Refused */
  *word(
    given: Pattern,
    fields: Fields,
    how: 'stemmed' | 'verbatim',
    use: Use,
    { isPhonetic }: { isPhonetic?: boolean } = {},
  ): Steps<Matcher | null> {
    const view = this.#view;
    const pattern = { ...given, text: normalWord(given.text) };
    if (view.reading.spend(WORD_WORK)) yield;
    billShown(view, WORD_WORK);
    if (pattern.is === 'equal' && pattern.text === '') return this.emptyText(fields);
    if (pattern.is === 'equal' && !this.#selection.keepsStopWords && view.schema.stopWords.has(pattern.text))
      return null;
    const { all, hasSounds } = this.#scopeOf(fields);
    if (isPhonetic !== undefined && !hasSounds) refuse('field does not support phonetics');
    if (view.index.backlog !== null) for (const field of all.fields) view.needs(field);
    if (pattern.is !== 'equal')
      return unionOf(view.reading, [
        yield* this.#wordPattern(pattern, all, use),
        ...this.#nearEmpty(pattern, all),
      ]);
    const expander = how === 'stemmed' ? this.#selection.expander : null;
    const words: WordMatcher[] = [];
    const add = (word: WordMatcher): null => {
      words.push(this.#ratedPlain(word));
      return null;
    };
    const sought = yield* this.#eachOfWord(pattern.text, fields, expander, add);
    const isSounded = hasSounds && expander === 'DEFAULT' && isPhonetic !== false;
    if (isSounded)
      yield* this.#eachWord(List.Sound, { is: 'equal', text: soundOf(pattern.text) }, all.ordinals, add);
    this.#holdPlain(words, sought + Number(isSounded));
    const synonyms = hasSynonyms(expander) ? yield* this.#synonyms(pattern.text, all) : null;
    // The synonyms stay one part also where the word has no list, since the older scorers measure the distance between parts.
    return synonyms === null ? unionOf(view.reading, words) : new Union(view.reading, [...words, synonyms]);
  }

  emptyText(fields: Fields): Matcher {
    const searched = this.#scopeOf(fields).all.fields.filter(({ type }) => type === 'TEXT');
    const indexed = searched.filter((field) => has(field, 'INDEXEMPTY'));
    if (indexed.length === 0 && fields !== null && searched.length > 0) refuse(NEEDS_EMPTY);
    for (const field of indexed) this.#view.needs(field);
    this.#view.reading.spend(20 * searched.length);
    return unionOf(
      this.#view.reading,
      indexed.map(({ text }) => this.named(List.Empty + text)),
    );
  }

  /** @throws Refused */
  *tags(field: Field, patterns: readonly Pattern[], use: Use): Steps<Matcher> {
    const view = this.#view;
    const letterCase = has(field, 'CASESENSITIVE') ? 'kept' : 'folded';
    const isPlain = patterns.length <= UNITED_LISTS_MAX.value && patterns.every(({ is }) => is === 'equal');
    const lists: ListMatcher[] = [];
    const many = isPlain ? null : this.#gatherer(null, { ...use, positions: 'unused' });
    for (const pattern of patterns) {
      const isWrittenEmpty = pattern.text === '' && pattern.is === 'equal' && pattern.isParameter !== true;
      if (isWrittenEmpty && !has(field, 'INDEXEMPTY')) refuse(NEEDS_EMPTY);
      const normal = { ...pattern, text: normalTag(pattern.text, letterCase) };
      billShown(view, LOOKUP_WORK);
      yield* eachList(view, List.Tag + field.text, normal, (name, stored) => {
        const list = new ListMatcher(view, name, stored);
        if (many !== null) return many.add(list);
        lists.push(list);
        return null;
      });
    }
    this.#holdPlain(lists, isPlain ? patterns.length : 1);
    return many?.finish() ?? unionOf(view.reading, lists);
  }

  /** By the name of each word's list that the query's scores may depend on, the shown documents in it. */
  *sizes(): Steps<Map<ByteText, number>> {
    const view = this.#view;
    const sizes = new Map<ByteText, number>();
    let rated = 0;
    const count = function* (word: WordMatcher): Steps<void> {
      const known = sizes.get(word.list);
      const shown = known ?? (view.hides ? yield* shownIn(view, word) : word.size);
      if (shown > 0) rated++;
      if (shown === 0 || known !== undefined) return;
      sizes.set(word.list, shown);
      view.reading.hold(SIZE_BYTES + 2 * word.list.length);
    };
    for (const clause of clausesIn(this.#selection.query.clause)) {
      if (clause.is === 'phrase') {
        const reader = new WordReader(clause.text);
        for (let word = reader.next(); word !== null; word = reader.next())
          yield* this.#eachOfWord(word, null, null, count);
      }
      if (clause.is !== 'word') continue;
      const pattern = { ...clause.pattern, text: normalWord(clause.pattern.text) };
      const expander = this.#selection.isVerbatim ? null : this.#selection.expander;
      rated = 0;
      if (pattern.is !== 'equal') {
        yield* this.#eachWord(List.Word, pattern, null, (word) =>
          rated < RATED_WORDS_MAX ? count(word) : null,
        );
        continue;
      }
      yield* this.#eachOfWord(pattern.text, null, expander, count);
      if (this.#scopeOf(null).hasSounds)
        yield* this.#eachWord(List.Sound, { is: 'equal', text: soundOf(pattern.text) }, null, count);
      for (const text of hasSynonyms(expander) ? yield* synonymsOf(view, pattern.text) : [])
        yield* this.#eachWord(List.Word, { is: 'equal', text }, null, count);
    }
    return sizes;
  }

  /** From dialect 2 on, an empty text is similar to a word that the edits can delete. */
  #nearEmpty(pattern: Pattern, { fields }: Scope): ListMatcher[] {
    if (pattern.is !== 'fuzzy' || this.#selection.dialect === 1) return [];
    const view = this.#view;
    if (!testOf(pattern, (work) => view.reading.spend(work))('')) return [];
    const lists = fields
      .filter((field) => field.type === 'TEXT' && has(field, 'INDEXEMPTY'))
      .map(({ text }) => new EmptyTextMatcher(view, List.Empty + text));
    view.reading.spend(20 * fields.length + LOOKUP_WORK * lists.length);
    this.#holdPlain(lists, lists.length);
    return lists;
  }

  #open(list: ByteText): ListMatcher {
    this.#view.reading.spend(LOOKUP_WORK);
    return new ListMatcher(this.#view, list);
  }

  /** A word also finds the words with its stem, and its stem as a word. Returns how many lists it has looked for. */
  *#eachOfWord(text: ByteText, fields: Fields, expander: Expander, visit: Visit): Steps<number> {
    const { all, stemmed } = this.#scopeOf(fields);
    yield* this.#eachWord(List.Word, { is: 'equal', text }, all.ordinals, visit);
    if ((expander !== 'DEFAULT' && expander !== 'SBSTEM') || stemmed.fields.length === 0) return 1;
    const stem = uncachedStemOf(text, this.#selection.language ?? this.#view.schema.definition.language);
    yield* this.#eachWord(List.Stem, { is: 'equal', text: stem }, stemmed.ordinals, visit);
    if (stem === text) return 2;
    yield* this.#eachWord(List.Word, { is: 'equal', text: stem }, stemmed.ordinals, visit);
    return 3;
  }

  /**
   * Matches any synonym of a word, the word included. All count as rare as the most common of them, as in Lucene. The query's own word
   * scores once more beside this, so a rare synonym never beats it. Null if it has none.
   */
  *#synonyms(text: ByteText, { ordinals }: Scope): Steps<Matcher | null> {
    const view = this.#view;
    const words: WordMatcher[] = [];
    let rarity = Number.POSITIVE_INFINITY;
    // Also those that this shard lacks, since another may have them.
    for (const synonym of yield* synonymsOf(view, text)) {
      const list = List.Word + synonym;
      const word = this.#ratedPlain(new WordMatcher(view, list, view.lists.get(list), ordinals));
      rarity = Math.min(rarity, word.rarity);
      words.push(word);
      this.#holdPlain([word], 1);
      if (view.reading.spend(LOOKUP_WORK)) yield;
    }
    for (const word of words) word.rarity = rarity;
    return words.length === 0 ? null : unionOf(view.reading, words);
  }

  #eachWord(lists: ByteText, pattern: Pattern, ordinals: Scope['ordinals'], visit: Visit): Steps<void> {
    const view = this.#view;
    return eachList(view, lists, pattern, (list, stored) =>
      visit(new WordMatcher(view, list, stored, ordinals)),
    );
  }

  *#wordPattern(pattern: Pattern, { ordinals }: Scope, use: Use): Steps<Matcher> {
    const scorer = this.#scoring?.scorer ?? null;
    const lastRated = yield* this.#lastRated(pattern);
    const many = this.#gatherer(scorer, use);
    let words = 0;
    this.#holdPlain([], 1);
    yield* this.#eachWord(List.Word, pattern, ordinals, (word) => {
      const isRated = this.#scoring?.ownSizes
        ? words++ < RATED_WORDS_MAX
        : word.list <= (lastRated ?? word.list);
      this.#rate(word, isRated ? 'rated' : 'unrated');
      return many.add(word);
    });
    return many.finish();
  }

  /** The list of the pattern's last rated word in all shards. Null if all its words are rated. */
  *#lastRated(pattern: Pattern): Steps<ByteText | null> {
    const { reading } = this.#view;
    const scoring = this.#scoring;
    if (scoring === null || scoring.ownSizes !== null || scoring.sizes.size < RATED_WORDS_MAX) return null;
    const fits = testOf(pattern, (work) => reading.spend(work));
    const lists: ByteText[] = [];
    for (const [list, documents] of scoring.sizes) {
      if (documents > 0 && list[0] === List.Word && fits(list.slice(1))) lists.push(list);
      if (reading.spend(50)) yield;
    }
    if (lists.length < RATED_WORDS_MAX) return null;
    const rated = yield* reading.run(firstOf(lists, RATED_WORDS_MAX, (one, other) => (one < other ? -1 : 1)));
    return rated[RATED_WORDS_MAX - 1];
  }

  #ratedPlain(word: WordMatcher): WordMatcher {
    this.#scoring?.ownSizes?.set(word.list, word.size);
    this.#rate(word, 'rated');
    return word;
  }

  #rate(word: WordMatcher, how: 'rated' | 'unrated'): void {
    if (this.#scoring === null) return;
    const { scorer, sizes, ownSizes } = this.#scoring;
    word.rarity = scorer.rarityOf(how === 'unrated' ? 1 : ownSizes ? word.size : (sizes.get(word.list) ?? 1));
  }

  /** Takes the lists of one clause, and keeps them open as long as that pays. */
  #gatherer(scorer: Scorer | null, { tested, positions }: Use) {
    const view = this.#view;
    const { reading } = view;
    const skipsMuch = tested * UNITED_LISTS_MAX.value < view.counts.documents;
    const usefulMax = skipsMuch || positions === 'kept' ? OPEN_LISTS_MAX.value : UNITED_LISTS_MAX.value;
    // The number of lists counts hidden words, so it must decide nothing for a restricted user.
    const openMax = view.isRestricted ? 0 : Math.min(usefulMax, OPEN_LISTS_MAX.value - this.#openLists);
    const open: ListMatcher[] = [];
    let expansion: Expansion | null = null;
    const expand = function* (last: ListMatcher): Steps<void> {
      expansion = new Expansion(view, scorer, positions);
      for (const list of open.splice(0)) {
        yield* expansion.add(list);
        reading.memory.holdBounded(-bytesOf(list));
      }
      yield* expansion.add(last);
    };
    return {
      add: (list: ListMatcher): Steps<void> | null => {
        if (expansion !== null) return expansion.add(list);
        if (open.length >= openMax) return expand(list);
        open.push(list);
        reading.memory.holdBounded(bytesOf(list));
        return null;
      },
      finish: (): Matcher => {
        this.#openLists += open.length;
        return expansion ?? (open.length === 1 ? open[0] : new PatternUnion(reading, open));
      },
    };
  }

  /** @param sought A restricted user pays for all lists that were looked for, since hidden documents decide which exist. */
  #holdPlain(lists: readonly ListMatcher[], sought: number): void {
    const { isRestricted, reading } = this.#view;
    reading.hold(
      isRestricted ? sought * LIST_BYTES.long : lists.reduce((sum, list) => sum + bytesOf(list), 0),
    );
  }

  #scopeOf(fields: Fields): { readonly all: Scope; readonly stemmed: Scope; readonly hasSounds: boolean } {
    let scopes = this.#scopes.get(fields);
    if (scopes !== undefined) return scopes;
    const { schema, reading } = this.#view;
    const texts = schema.fields.filter(({ type }) => type === 'TEXT');
    const scope = (some: readonly Field[]): Scope => {
      const ordinals = new Set(some.map(({ ordinal }) => ordinal));
      return {
        fields: some,
        ordinals: texts.every(({ ordinal }) => ordinals.has(ordinal)) ? null : ordinals,
      };
    };
    const all = fields ?? texts;
    scopes = {
      all: scope(all),
      stemmed: scope(all.filter((field) => !has(field, 'NOSTEM'))),
      hasSounds: all.some(({ phonetic }) => phonetic !== undefined),
    };
    this.#scopes.set(fields, scopes);
    reading.spend(10 * schema.fields.length + 100 * all.length);
    reading.hold(500 + 100 * all.length);
    return scopes;
  }
}

function hasSynonyms(expander: Expander): boolean {
  return expander === 'DEFAULT' || expander === 'SYNONYM';
}

function bytesOf({ size: postings, list }: ListMatcher): number {
  return list.length + (postings < SHORT_LIST_POSTINGS ? LIST_BYTES.short : LIST_BYTES.long);
}

/** Closes the list. */
function* shownIn(view: IndexView, list: ListMatcher): Steps<number> {
  let shown = 0;
  for (let id = list.candidate(1); id !== END; id = list.candidate(id + 1)) {
    if (view.shows(id)) {
      shown++;
      billShown(view, LOOKUP_WORK);
    }
    if (view.reading.spend(30)) yield;
  }
  list.close();
  return shown;
}
