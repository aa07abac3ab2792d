/**
 * Tells which words of a hit the query has found. A **term** is a word or a pattern of the query, with its stem and synonyms. As in
 * Redis, all occurrences of a term count, also outside its phrase or field, but only if its part of the query matches the hit. For
 * `(a b) | c`, a hit without `b` has no mark on `a`.
 */

import type { ByteText } from '../../../codec/byte_text.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import type { Field } from '../define/schema.ts';
import type { Language } from '../define/stemmers.ts';
import { normalWord, soundOf, stemOf, uncachedStemOf, WordReader } from '../define/text.ts';
import { withChinesePhrases } from '../match/chinese.ts';
import { testOf } from '../match/dictionary.ts';
import type { IndexView } from '../match/index_view.ts';
import { Matches } from '../match/matches.ts';
import { synonymsOf } from '../match/synonyms.ts';
import type { Selection } from '../parse/options.ts';
import type { Clause } from '../parse/query.ts';
import { List } from '../records.ts';

/** A part of the query that some hits may not match. */
interface Branch {
  readonly clause: Clause;
  readonly above: Branch | null;
  /** The ids of the hits that match it and all branches above. Null until a term needs them. */
  hits: ReadonlySet<number> | null;
}

/** Where a clause stands in the query. */
interface Place {
  readonly branch: Branch | null;
  /** The names of the fields that it is sought in. Null: all. */
  readonly fields: readonly string[] | null;
}

/** The hits in which a term counts. Null: all. */
type Hits = ReadonlySet<number> | null;

/** The memory of a term, besides its bytes, and of a hit in a set. */
const TERM_BYTES = 200;
const HIT_BYTES = 40;
/** In nanoseconds. */
const CLAUSE_WORK = 300;
const TEST_WORK = 30;

export class QueryTerms {
  readonly #view: IndexView;
  readonly #selection: Selection;
  readonly #keys: Selection['inKeys'];
  /** By the name of a word's or a stem's posting list. */
  readonly #lists = new Map<ByteText, Set<Hits>>();
  readonly #patterns: { fits(word: ByteText): boolean; readonly hits: Hits }[] = [];
  #hasStems = false;

  private constructor(view: IndexView, selection: Selection, keys: Selection['inKeys']) {
    this.#view = view;
    this.#selection = selection;
    this.#keys = keys;
  }

  /** @param keys Those of the hits. Null: any match may be one. */
  static *of(view: IndexView, given: Selection, keys: Selection['inKeys']): Steps<QueryTerms> {
    const selection = yield* withChinesePhrases(view, given);
    const terms = new QueryTerms(view, selection, keys);
    yield* terms.#add(selection.query.clause, { branch: null, fields: selection.inFields });
    return terms;
  }

  /**
   * The name of the posting list through which the query has found this word of a hit, or null.
   * @param language Null in a field without stems.
   */
  listOf(id: number, word: ByteText, language: Language | null, { phonetic }: Field): ByteText | null {
    if (this.#counts(List.Word + word, id)) return List.Word + word;
    const stem = language !== null && this.#hasStems ? stemOf(word, language) : word;
    if (stem !== word && this.#counts(List.Stem + stem, id)) return List.Stem + stem;
    const sound = phonetic === undefined ? '' : soundOf(word);
    if (sound !== '' && this.#counts(List.Sound + sound, id)) return List.Sound + sound;
    this.#view.reading.spend(TEST_WORK * this.#patterns.length);
    for (const { fits, hits } of this.#patterns)
      if ((hits?.has(id) ?? true) && fits(word)) return List.Word + word;
    return null;
  }

  #counts(list: ByteText, id: number): boolean {
    const uses = this.#lists.get(list);
    if (uses === undefined) return false;
    this.#view.reading.spend(TEST_WORK * uses.size);
    for (const hits of uses) if (hits?.has(id) ?? true) return true;
    return false;
  }

  *#add(clause: Clause, place: Place): Steps<void> {
    if (this.#view.reading.spend(CLAUSE_WORK)) yield;
    if (clause.is === 'word') yield* this.#addWord(clause, yield* this.#hitsOf(place.branch));
    else if (clause.is === 'phrase') {
      const [reader, hits] = [new WordReader(clause.text), yield* this.#hitsOf(place.branch)];
      if (clause.text === '') this.#addList(List.Word, hits);
      for (let word = reader.next(); word !== null; word = reader.next()) {
        this.#addList(List.Word + word, hits);
        if (this.#view.reading.spend(CLAUSE_WORK)) yield;
      }
    } else if (clause.is === 'in-fields') {
      const fields = clause.fields.filter((name) => place.fields?.includes(name) ?? true);
      yield* this.#add(clause.part, { ...place, fields });
    } else if (clause.is !== 'not')
      for (const part of 'parts' in clause ? clause.parts : 'part' in clause ? [clause.part] : [])
        yield* this.#add(part, clause.is === 'or' || clause.is === 'optional' ? within(place, part) : place);
  }

  *#addWord({ pattern, isPhonetic = true }: Extract<Clause, { is: 'word' }>, hits: Hits): Steps<void> {
    const view = this.#view;
    const { isVerbatim, expander, language } = this.#selection;
    const text = normalWord(pattern.text);
    if (pattern.is !== 'equal') {
      view.reading.hold(TERM_BYTES + 2 * text.length);
      this.#patterns.push({ fits: testOf({ ...pattern, text }, (work) => view.reading.spend(work)), hits });
      return;
    }
    if (view.schema.stopWords.has(text)) return;
    this.#addList(List.Word + text, hits);
    if (isVerbatim) return;
    if (
      isPhonetic &&
      expander === 'DEFAULT' &&
      view.schema.fields.some(({ phonetic }) => phonetic !== undefined)
    )
      this.#addList(List.Sound + soundOf(text), hits);
    if (expander !== 'SYNONYM') {
      const stem = uncachedStemOf(text, language ?? view.schema.definition.language);
      this.#addList(List.Stem + stem, hits);
      this.#addList(List.Word + stem, hits);
      this.#hasStems = true;
    }
    if (expander !== 'SBSTEM')
      for (const word of yield* synonymsOf(view, text)) this.#addList(List.Word + word, hits);
  }

  #addList(list: ByteText, hits: Hits): void {
    this.#view.reading.hold(TERM_BYTES + list.length);
    this.#lists.set(list, (this.#lists.get(list) ?? new Set()).add(hits));
  }

  *#hitsOf(branch: Branch | null): Steps<Hits> {
    if (branch === null || branch.hits !== null) return branch?.hits ?? null;
    const above = yield* this.#hitsOf(branch.above);
    const matches = yield* Matches.plan(this.#view, {
      ...this.#selection,
      query: { clause: branch.clause, nearest: null },
      inKeys: this.#keys,
      scorer: null,
    });
    yield* matches.start(null);
    const hits = new Set<number>();
    for (let { ids } = yield* matches.next(); ids.length > 0; { ids } = yield* matches.next()) {
      for (const id of ids) if (above?.has(id) ?? true) hits.add(id);
      this.#view.reading.hold(HIT_BYTES * ids.length);
    }
    branch.hits = hits;
    return hits;
  }
}

/** The place of an alternative, or of an optional clause. A word that is sought everywhere matches wherever it occurs, so it needs no branch. */
function within(place: Place, part: Clause): Place {
  const { branch: above, fields } = place;
  if (part.is === 'word' && fields === null) return place;
  const clause: Clause = fields === null ? part : { is: 'in-fields', part, fields };
  return { fields, branch: { clause, above, hits: null } };
}
