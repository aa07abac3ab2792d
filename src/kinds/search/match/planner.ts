/**
 * Turns a query's clauses into matchers. Its one choice concerns ranges of numbers and places, whose entries are not in the order of
 * the ids. A range is read into a set if that is about as small as its conjunction's smallest other part. Otherwise it tests the rows
 * of the documents that the others propose. So a conjunction costs what its most selective part costs.
 */

import type { ByteText } from '../../../codec/byte_text.ts';
import type { KeyRange } from '../../../kv/records/key_value_store.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { coveringRanges, distanceWithin } from '../../geo/area.ts';
import { positionOf } from '../../geo/geohash.ts';
import { readScore, SCORE_BYTES } from '../../sorted_set/score.ts';
import type { FieldType } from '../define/definition.ts';
import { type Field, has } from '../define/schema.ts';
import { normalTag, normalWord, uncachedStemOf, WordReader } from '../define/text.ts';
import type { Selection } from '../parse/options.ts';
import type { Clause, Nearness, Pattern } from '../parse/query.ts';
import { ID_BYTES, List, lastIdIn, numberText, Part } from '../records.ts';
import { synonymsOf } from '../synonyms/expansion.ts';
import { SynonymMatcher } from '../synonyms/synonym_matcher.ts';
import { refuse } from '../words.ts';
import { eachList } from './dictionary.ts';
import { ENTRIES_PER_ROW, type IndexView } from './index_view.ts';
import { ListMatcher, WordMatcher } from './list_matchers.ts';
import {
  END,
  IdSet,
  Intersection,
  type Matcher,
  ONLY_TESTS,
  Optional,
  Test,
  Union,
  Weighted,
} from './matchers.ts';
import { Neighbours } from './neighbours.ts';

type ClauseOf<Is> = Extract<Clause, { is: Is }>;
type Range = ClauseOf<'numbers' | 'circle'>;
/** The text fields that words are sought in. Null: all. */
type Fields = readonly Field[] | null;

export const WORDS_MAX = 8192;
const FIRST_ENTRIES = 2048;
/** More lists of tags are read into a set, which has no limit. */
const UNITED_TAGS_MAX = 64;
const POSTING_WORK = 30;
/** In all sets of one query. An open list takes as much memory as so many ids. */
const HELD_IDS_MAX = 16 * 1024 * 1024;
const IDS_PER_LIST = 64;
const NEEDS_EMPTY = 'Use `INDEXEMPTY` in field creation in order to index and query for empty strings';

export class Planner {
  readonly words: WordMatcher[] = [];
  /** By the column's name, and by id. */
  readonly distances = new Map<string, Map<number, number>>();
  readonly #view: IndexView;
  readonly #selection: Selection;
  #heldIds = 0;

  constructor(view: IndexView, selection: Selection) {
    this.#view = view;
    this.#selection = selection;
  }

  /** @throws Refused */
  *plan(): Steps<Matcher> {
    const { query, inFields, inKeys } = this.#selection;
    const view = this.#view;
    view.needs({ ordinal: 0 });
    const keys = new IdSet();
    for (const key of inKeys ?? []) {
      const id = view.idOf(key);
      if (id !== 0) keys.add(id);
      if (view.reading.spend(0)) yield;
    }
    const fields = inFields === null ? null : inFields.flatMap((name) => view.schema.field(name) ?? []);
    const root =
      (yield* this.#plan(query.clause, fields, inKeys === null ? ONLY_TESTS : keys.size)) ?? new IdSet();
    return inKeys === null ? root : new Intersection([root, keys], {});
  }

  readonly #all = (): Matcher => this.#list(List.All);

  /** Null for a clause of stop words, which is as if it were not there. @param tested At most so many documents will be asked about. */
  *#plan(clause: Clause, fields: Fields, tested: number): Steps<Matcher | null> {
    if (this.#view.reading.spend(500)) yield;
    switch (clause.is) {
      case 'all':
        return this.#all();
      case 'and':
        return yield* this.#intersect(clause.parts, clause, fields, tested);
      case 'or': {
        const parts: Matcher[] = [];
        for (const one of clause.parts) {
          const part = yield* this.#plan(one, fields, tested);
          if (part !== null) parts.push(part);
        }
        return parts.length === 0 ? null : unionOf(parts);
      }
      case 'not':
      case 'optional':
      case 'weighted': {
        const part = yield* this.#plan(clause.part, fields, tested);
        if (part === null) return null;
        if (clause.is === 'weighted') return new Weighted(part, clause.weight);
        return clause.is === 'not'
          ? new Test(this.#all, (id) => !part.matches(id))
          : new Optional(this.#all, part);
      }
      case 'in-fields': {
        const named = clause.fields.flatMap((name) => this.#field(name, 'TEXT') ?? []);
        return yield* this.#plan(
          clause.part,
          named.filter((field) => fields?.includes(field) ?? true),
          tested,
        );
      }
      case 'word':
        return yield* this.#word(clause.pattern, fields, this.#selection.isVerbatim ? 'verbatim' : 'stemmed');
      case 'phrase':
        return yield* this.#phrase(clause, fields);
      case 'tags':
        return yield* this.#tags(clause);
      case 'numbers':
      case 'circle':
        return (yield* this.#readRange(clause, ENTRIES_PER_ROW * tested)) ?? this.#testRange(clause);
      case 'missing': {
        const field = this.#field(clause.field, null);
        if (field !== null && !has(field, 'INDEXMISSING'))
          refuse(`'ismissing' requires defining the field '${field.name}' with 'INDEXMISSING'`);
        return field === null ? new IdSet() : this.#list(List.Missing + field.text);
      }
      case 'vector-range':
        return yield* this.#vectorRange(clause);
    }
  }

  *#intersect(
    clauses: readonly Clause[],
    own: Nearness,
    fields: Fields,
    tested: number,
  ): Steps<Matcher | null> {
    const parts: (Matcher | null)[] = clauses.map(() => null);
    const ranges = new Map<number, Range>();
    let smallest = tested;
    const add = (at: number, part: Matcher | null): void => {
      parts[at] = part;
      smallest = Math.min(smallest, part?.size ?? smallest);
    };
    // Plain lists come first, since their sizes spare the others work.
    const isPlain = ({ is }: Clause): boolean => is === 'tags' || is === 'word' || is === 'phrase';
    for (const [at, clause] of clauses.entries()) {
      if (isPlain(clause)) add(at, yield* this.#plan(clause, fields, smallest));
      else if (clause.is === 'numbers' || clause.is === 'circle') ranges.set(at, clause);
    }
    // Nothing tells which range is small, so all are tried with a growing limit.
    for (let limit = FIRST_ENTRIES; ranges.size > 0; limit = ranges.size === 1 ? ONLY_TESTS : 8 * limit) {
      for (const [at, range] of ranges) {
        const useful = ENTRIES_PER_ROW * smallest;
        const read = yield* this.#readRange(range, Math.min(ranges.size === 1 ? useful : limit, useful));
        if (read === null && ranges.size > 1 && limit < useful) continue;
        add(at, read ?? this.#testRange(range));
        ranges.delete(at);
      }
    }
    for (const [at, clause] of clauses.entries())
      if (!isPlain(clause) && parts[at] === null) add(at, yield* this.#plan(clause, fields, smallest));
    const { slop = this.#selection.slop, isInOrder = this.#selection.isInOrder } = own;
    return intersectionOf(parts, { slop, isInOrder });
  }

  *#phrase({ text, slop = 0, isInOrder = true }: ClauseOf<'phrase'>, fields: Fields): Steps<Matcher | null> {
    if (text === '') return this.#emptyText(fields);
    const parts: (Matcher | null)[] = [];
    const reader = new WordReader(text);
    for (let word = reader.next(); word !== null; word = reader.next())
      parts.push(yield* this.#word({ is: 'equal', text: word }, fields, 'verbatim'));
    return intersectionOf(parts, { slop, isInOrder });
  }

  /** A word also finds the words with its stem, and its stem as a word. */
  *#word(pattern: Pattern, fields: Fields, how: 'stemmed' | 'verbatim'): Steps<Matcher | null> {
    const view = this.#view;
    const { schema } = view;
    const text = normalWord(pattern.text);
    if (pattern.is === 'equal' && text === '') return this.#emptyText(fields);
    if (pattern.is === 'equal' && schema.stopWords.has(text)) return null;
    const all = schema.fields.filter(({ type }) => type === 'TEXT');
    const searched = fields ?? all;
    const parts: Matcher[] = [];
    const add = (lists: ByteText, one: Pattern, within: readonly Field[]): Steps<void> =>
      eachList(view, lists, one, (list, head) => {
        const isAll = all.every((field) => within.includes(field));
        const word = new WordMatcher(
          view,
          list,
          head,
          isAll ? null : new Set(within.map(({ ordinal }) => ordinal)),
        );
        parts.push(word);
        if (this.words.push(word) > WORDS_MAX)
          refuse(`the query expands to more than ${WORDS_MAX} words (max query words): use a longer prefix`);
        return null;
      });
    for (const field of searched) view.needs(field);
    yield* add(List.Word, { ...pattern, text }, searched);
    const stemmed = searched.filter((field) => !has(field, 'NOSTEM'));
    const expander = pattern.is === 'equal' && how === 'stemmed' ? this.#selection.expander : null;
    if (expander === 'DEFAULT' || expander === 'SYNONYM')
      parts.push(...(yield* this.#synonyms(text, searched)));
    if ((expander === 'DEFAULT' || expander === 'SBSTEM') && stemmed.length > 0) {
      const stem = uncachedStemOf(text, this.#selection.language ?? schema.definition.language);
      yield* add(List.Stem, { is: 'equal', text: stem }, stemmed);
      if (stem !== text) yield* add(List.Word, { is: 'equal', text: stem }, stemmed);
    }
    // Each first block needs a seek, and a union would do them all without a pause.
    for (const part of parts.length > UNITED_TAGS_MAX ? parts : [])
      if (part.candidate(1) > 0 && view.reading.spend(0)) yield;
    return unionOf(parts);
  }

  /** No matcher if the word has no synonyms. */
  *#synonyms(word: ByteText, fields: readonly Field[]): Steps<Matcher[]> {
    const view = this.#view;
    const synonyms = yield* synonymsOf(view, word);
    if (synonyms.length === 0) return [];
    if (this.words.length + synonyms.length > WORDS_MAX)
      refuse(`the query has more than ${WORDS_MAX} words with their synonyms (max query words)`);
    const ordinals = new Set(fields.map(({ ordinal }) => ordinal));
    const words: WordMatcher[] = [];
    for (const list of synonyms.map((one) => List.Word + one)) {
      words.push(new WordMatcher(view, list, view.lists.get(list), ordinals));
      if (words[words.length - 1].candidate(1) > 0 && view.reading.spend(0)) yield;
    }
    this.words.push(...words);
    return [new SynonymMatcher(words)];
  }

  #emptyText(fields: Fields): Matcher {
    const searched = (fields ?? this.#view.schema.fields).filter(({ type }) => type === 'TEXT');
    const indexed = searched.filter((field) => has(field, 'INDEXEMPTY'));
    if (indexed.length === 0 && fields !== null && searched.length > 0) refuse(NEEDS_EMPTY);
    for (const field of indexed) this.#view.needs(field);
    return unionOf(indexed.map(({ text }) => this.#list(List.Empty + text)));
  }

  *#tags(clause: ClauseOf<'tags'>): Steps<Matcher> {
    const view = this.#view;
    const field = this.#field(clause.field, 'TAG');
    if (field === null) return new IdSet();
    const letterCase = has(field, 'CASESENSITIVE') ? 'kept' : 'folded';
    const lists: Matcher[] = [];
    for (const pattern of clause.patterns) {
      if (pattern.text === '' && pattern.is === 'equal' && !has(field, 'INDEXEMPTY')) refuse(NEEDS_EMPTY);
      const normal = { ...pattern, text: normalTag(pattern.text, letterCase) };
      yield* eachList(view, List.Tag + field.text, normal, (list, head) => {
        this.#hold(IDS_PER_LIST);
        lists.push(new ListMatcher(view, list, head));
        return null;
      });
    }
    if (lists.length <= UNITED_TAGS_MAX) return unionOf(lists);
    const ids = new IdSet();
    for (const list of lists) {
      this.#hold(list.size);
      for (let id = list.candidate(1); id !== END; id = list.candidate(id + 1)) {
        ids.add(id);
        if (view.reading.spend(POSTING_WORK)) yield;
      }
    }
    return ids;
  }

  /** Null if the range has more entries than that. */
  *#readRange(range: Range, entriesMax: number): Steps<Matcher | null> {
    const field = this.#fieldOf(range);
    const ids = new IdSet();
    let left = entriesMax;
    for (const keys of field === null ? [] : this.#keyRanges(field, range)) {
      yield* this.#view.each(keys, (at) => {
        const key = at.key();
        if (range.is === 'numbers' || isWithin(range, readScore(key.subarray(-ID_BYTES - SCORE_BYTES))))
          ids.add(lastIdIn(key));
        return --left < 0 ? 'end' : 'more';
      });
      if (left < 0) return null;
    }
    this.#hold(ids.size);
    return ids;
  }

  #testRange(range: Range): Matcher {
    const ordinal = this.#fieldOf(range)?.ordinal ?? -1;
    const fits = (cell: number | Uint8Array): boolean => typeof cell === 'number' && isWithin(range, cell);
    return new Test(this.#all, (id) => this.#view.row(id).cellsOf(ordinal).some(fits));
  }

  #keyRanges({ text }: Field, range: Range): Required<KeyRange>[] {
    const entriesOf = (value: number) => this.#view.records.range(Part.Number + text + numberText(value));
    if (range.is === 'circle')
      return coveringRanges({ type: 'circle', radius: range.meters }, range.middle).map(([from, to]) => ({
        gte: entriesOf(from).gte,
        lt: entriesOf(to).gte,
      }));
    const { min, max, excludesMin, excludesMax } = range;
    if (min > max || (min === max && (excludesMin || excludesMax))) return [];
    return [
      { gte: entriesOf(min)[excludesMin ? 'lt' : 'gte'], lt: entriesOf(max)[excludesMax ? 'gte' : 'lt'] },
    ];
  }

  *#vectorRange(clause: ClauseOf<'vector-range'>): Steps<Matcher> {
    const ids = new IdSet();
    const distances = new Map<number, number>();
    for (const { id, distance } of yield* new Neighbours(this.#view, clause).within(clause.radius)) {
      ids.add(id);
      if (clause.alias !== undefined) distances.set(id, distance);
      if (this.#view.reading.spend(5 * POSTING_WORK)) yield;
    }
    this.#hold(ids.size);
    if (clause.alias !== undefined) this.distances.set(clause.alias, distances);
    return ids;
  }

  #hold(ids: number): void {
    this.#heldIds += ids;
    if (this.#heldIds > HELD_IDS_MAX)
      refuse('the ranges and tag patterns of the query select too much (max held matches): narrow them');
  }

  #list(list: ByteText): Matcher {
    return new ListMatcher(this.#view, list);
  }

  #fieldOf(range: Range): Field | null {
    return this.#field(range.field, range.is === 'numbers' ? 'NUMERIC' : 'GEO');
  }

  /** Null if the field matches nothing. Only dialect 1 takes a field that is unknown, or of another type. */
  #field(name: string, type: FieldType | null): Field | null {
    const field = this.#view.schema.field(name);
    const fits = field !== undefined && (type === null || field.type === type);
    if (!fits && this.#selection.dialect > 1)
      refuse(
        field === undefined
          ? `Unknown field \`${name.slice(0, 64)}\``
          : `Expected a ${type} field, but \`${name}\` is ${field.type}`,
      );
    if (!fits || (type !== null && has(field, 'NOINDEX'))) return null;
    this.#view.needs(field);
    return field;
  }
}

function unionOf(parts: readonly Matcher[]): Matcher {
  return parts.length === 1 ? parts[0] : new Union(parts);
}

function intersectionOf(given: readonly (Matcher | null)[], nearness: Nearness): Matcher | null {
  const parts = given.filter((part) => part !== null);
  return parts.length > 1 ? new Intersection(parts, nearness) : (parts[0] ?? null);
}

/** @param value A number, or the geohash of a place. */
function isWithin(range: Range, value: number): boolean {
  if (range.is === 'circle')
    return distanceWithin({ type: 'circle', radius: range.meters }, range.middle, positionOf(value)) !== null;
  const { min, max, excludesMin, excludesMax } = range;
  return (excludesMin ? value > min : value >= min) && (excludesMax ? value < max : value <= max);
}
