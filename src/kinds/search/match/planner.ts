/**
 * Turns a query's clauses into matchers. Its one choice concerns ranges of numbers and places, whose entries are not in the order of
 * the ids. A range is read into a set if that is about as small as its conjunction's smallest other part. Otherwise it tests the rows
 * of the documents that the others propose. So a conjunction costs what its most selective part costs.
 */

import { size } from '../../../base/sizes.ts';
import type { KeyRange } from '../../../kv/records/key_value_store.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { coveringRanges, distanceWithin } from '../../geo/area.ts';
import { positionOf } from '../../geo/geohash.ts';
import { readScore, SCORE_BYTES } from '../../sorted_set/score.ts';
import type { FieldType } from '../define/definition.ts';
import { type Field, has } from '../define/schema.ts';
import { WordReader } from '../define/text.ts';
import type { Clause, Nearness } from '../parse/query.ts';
import { ID_BYTES, List, lastIdIn, numberText, Part } from '../records.ts';
import { billShown, holdShown, memoryOfSets } from './hidden.ts';
import { IdNumbers, IdSet, LISTED_ID_BYTES, LISTED_NUMBER_BYTES } from './id_set.ts';
import { ENTRIES_PER_ROW, type IndexView, LOOKUP_WORK } from './index_view.ts';
import { AllMatcher } from './list_matchers.ts';
import { type Fields, Lists, type Scoring, TEST_BYTES, type Use } from './lists.ts';
import {
  Intersection,
  type Matcher,
  negated,
  ONLY_TESTS,
  Optional,
  Test,
  unionOf,
  Weighted,
} from './matchers.ts';
import { Neighbours } from './neighbours.ts';
import { Near } from './positions.ts';
import { eachRelated } from './related_shapes.ts';
import type { ScoredSelection } from './scorer.ts';

type ClauseOf<Is> = Extract<Clause, { is: Is }>;
type Range = ClauseOf<'numbers' | 'circle'>;

const FIRST_ENTRIES = 2048;
/** Once the sets of a query's ranges take this much, the further ranges test rows. */
const RANGE_BYTES_MAX = size('search-range-bytes', 8 * 1024 * 1024, 1);
const CLAUSE_WORK = 500;
/** The parsed clause and its matcher. */
const CLAUSE_BYTES = 300;
const CELL_WORK = 100;
const NEIGHBOUR_WORK = 150;

export class Planner {
  /** By the column's name. */
  readonly distances = new Map<string, IdNumbers>();
  /** The same, by the matcher of their range. */
  readonly ranges = new Map<Matcher, IdNumbers>();
  readonly #view: IndexView;
  readonly #selection: ScoredSelection;
  readonly #lists: Lists;
  readonly #usesSpread: boolean;
  #rangeBytes = 0;

  constructor(view: IndexView, selection: ScoredSelection, scoring: Scoring | null) {
    this.#view = view;
    this.#selection = selection;
    this.#lists = new Lists(view, selection, scoring);
    this.#usesSpread = scoring?.scorer.usesSpread === true;
  }

  /** @throws Refused */
  *plan(): Steps<Matcher> {
    const { query, inFields, inKeys } = this.#selection;
    const view = this.#view;
    const keys = new IdSet(memoryOfSets(view));
    for (const key of inKeys ?? []) {
      const id = view.idOf(key);
      if (id !== 0) keys.add(id);
      billShown(view, LOOKUP_WORK);
      if (view.reading.spend(0)) yield;
    }
    const fields = inFields && [...new Set(inFields.flatMap((name) => view.schema.field(name) ?? []))];
    const use: Use = {
      tested: inKeys === null ? ONLY_TESTS : keys.size,
      positions: this.#usesSpread && query.clause.is !== 'word' ? 'kept' : 'unused',
    };
    const root = (yield* this.#plan(query.clause, fields, use)) ?? this.#none();
    return inKeys === null ? root : new Intersection(view.reading, [root, keys]);
  }

  #none(): Matcher {
    return unionOf(this.#view.reading, []);
  }

  /** Null for a clause of stop words, which is as if it were not there. */
  *#plan(clause: Clause, fields: Fields, use: Use): Steps<Matcher | null> {
    const { reading } = this.#view;
    reading.hold(CLAUSE_BYTES);
    if (reading.spend(CLAUSE_WORK)) yield;
    switch (clause.is) {
      case 'all':
        return this.#selection.scoresAll === true ? new AllMatcher(this.#view) : this.#lists.named(List.All);
      case 'and':
        return yield* this.#intersect(clause.parts, clause, fields, use);
      case 'or': {
        const parts: Matcher[] = [];
        for (const one of clause.parts) {
          const part = yield* this.#plan(one, fields, use);
          if (part !== null) parts.push(part);
        }
        return parts.length === 0 ? null : unionOf(reading, parts);
      }
      case 'not':
      case 'optional':
      case 'weighted': {
        const part = yield* this.#plan(clause.part, fields, use);
        if (part === null) return null;
        if (clause.is === 'weighted') return new Weighted(part, clause.weight);
        reading.hold(TEST_BYTES);
        return clause.is === 'not'
          ? new Test(this.#lists.all, (id) => negated(part.matches(id)))
          : new Optional(this.#lists.all, part);
      }
      case 'in-fields': {
        const named = new Set(clause.fields.flatMap((name) => this.#field(name, 'TEXT') ?? []));
        reading.spend(50 * (clause.fields.length + (fields?.length ?? 0)));
        return yield* this.#plan(clause.part, fields?.filter((field) => named.has(field)) ?? [...named], use);
      }
      case 'word':
        return yield* this.#lists.word(
          clause.pattern,
          fields,
          this.#selection.isVerbatim ? 'verbatim' : 'stemmed',
          use,
          clause,
        );
      case 'phrase':
        return yield* this.#phrase(clause, fields, use);
      case 'tags': {
        const field = this.#field(clause.field, 'TAG');
        return field === null ? this.#none() : yield* this.#lists.tags(field, clause.patterns, use);
      }
      case 'numbers':
      case 'circle':
        reading.hold(TEST_BYTES);
        return (yield* this.#readRange(clause, ENTRIES_PER_ROW * use.tested)) ?? this.#testRange(clause);
      case 'missing': {
        const field = this.#field(clause.field, null);
        return field === null ? this.#none() : this.#lists.named(List.Missing + field.text);
      }
      case 'shape':
        return yield* this.#shapes(clause);
      case 'vector-range':
        return yield* this.#vectorRange(clause);
    }
  }

  *#intersect(clauses: readonly Clause[], own: Nearness, fields: Fields, use: Use): Steps<Matcher | null> {
    const { slop = this.#selection.slop, isInOrder = this.#selection.isInOrder } = own;
    const positions = slop === undefined && isInOrder !== true ? use.positions : 'kept';
    const parts: (Matcher | null | undefined)[] = clauses.map(() => undefined);
    const ranges = new Map<number, Range>();
    let smallest = use.tested;
    const add = (at: number, part: Matcher | null): void => {
      parts[at] = part;
      smallest = Math.min(smallest, part?.size ?? smallest);
    };
    // Plain lists come first and patterns next, since their sizes spare the others work.
    for (const stage of ['plain', 'pattern'])
      for (const [at, clause] of clauses.entries())
        if (stageOf(clause) === stage)
          add(at, yield* this.#plan(clause, fields, { tested: smallest, positions }));
    for (const [at, clause] of clauses.entries())
      if (clause.is === 'numbers' || clause.is === 'circle') ranges.set(at, clause);
    this.#view.reading.hold((CLAUSE_BYTES + TEST_BYTES) * ranges.size);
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
      if (parts[at] === undefined)
        add(at, yield* this.#plan(clause, fields, { tested: smallest, positions }));
    return this.#intersectionOf(parts, { slop, isInOrder });
  }

  *#phrase(clause: ClauseOf<'phrase'>, fields: Fields, use: Use): Steps<Matcher | null> {
    const { text, slop = 0, isInOrder = true } = clause;
    if (text === '') return this.#lists.emptyText(fields);
    const parts: (Matcher | null)[] = [];
    const reader = new WordReader(text);
    for (let word = reader.next(); word !== null; word = reader.next()) {
      this.#view.reading.hold(CLAUSE_BYTES);
      parts.push(yield* this.#lists.word({ is: 'equal', text: word }, fields, 'verbatim', use));
    }
    return this.#intersectionOf(parts, { slop, isInOrder });
  }

  #intersectionOf(given: readonly (Matcher | null | undefined)[], nearness: Nearness): Matcher | null {
    const { reading } = this.#view;
    const parts = given.filter((part) => part !== null && part !== undefined);
    if (parts.length < 2) return parts[0] ?? null;
    const all = new Intersection(reading, parts);
    const isAnywhere = nearness.slop === undefined && nearness.isInOrder !== true;
    return isAnywhere ? all : new Near(reading, all, parts, nearness);
  }

  /** Null if the range has more entries than that. Its set has hidden documents too, so its size is never refused. */
  *#readRange(range: Range, entriesMax: number): Steps<Matcher | null> {
    const { reading } = this.#view;
    if (reading.spend(CLAUSE_WORK)) yield;
    if (this.#rangeBytes >= RANGE_BYTES_MAX.value) return this.#testRange(range);
    const field = this.#fieldOf(range);
    const before = this.#rangeBytes;
    const hold = (bytes: number): void => {
      this.#rangeBytes += bytes;
      reading.memory.holdBounded(bytes);
    };
    const ids = new IdSet({ hold });
    let left = entriesMax;
    for (const keys of field === null ? [] : this.#keyRanges(field, range)) {
      yield* this.#view.each(keys, (at) => {
        const key = at.key();
        if (range.is === 'numbers' || isWithin(range, readScore(key.subarray(-ID_BYTES - SCORE_BYTES))))
          ids.add(lastIdIn(key));
        return --left < 0 ? 'end' : 'more';
      });
      if (left >= 0) continue;
      hold(before - this.#rangeBytes);
      return null;
    }
    return ids;
  }

  #testRange(range: Range): Matcher {
    const ordinal = this.#fieldOf(range)?.ordinal ?? -1;
    const fits = (cell: number | Uint8Array): boolean => typeof cell === 'number' && isWithin(range, cell);
    return new Test(this.#lists.all, (id) => {
      const cells = this.#view.row(id).cellsOf(ordinal);
      this.#view.reading.spend(CELL_WORK * cells.length);
      return cells.some(fits);
    });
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

  *#shapes(clause: ClauseOf<'shape'>): Steps<Matcher> {
    const view = this.#view;
    const field = this.#field(clause.field, 'GEOSHAPE');
    const ids = new IdSet(memoryOfSets(view));
    if (field !== null)
      yield* eachRelated(view, field, clause, (id) => {
        ids.add(id);
        holdShown(view, LISTED_ID_BYTES);
      });
    return ids;
  }

  *#vectorRange(clause: ClauseOf<'vector-range'>): Steps<Matcher> {
    const view = this.#view;
    const memory = memoryOfSets(view);
    const [ids, distances] = [new IdSet(memory), new IdNumbers(memory)];
    yield* new Neighbours(view, clause).within(clause.radius, ({ id, distance }) => {
      ids.add(id);
      if (clause.alias !== undefined) distances.set(id, distance);
      view.reading.spend(NEIGHBOUR_WORK);
      billShown(view, LOOKUP_WORK);
      holdShown(view, LISTED_ID_BYTES + (clause.alias === undefined ? 0 : LISTED_NUMBER_BYTES));
    });
    if (clause.alias === undefined) return ids;
    this.distances.set(clause.alias, distances);
    this.ranges.set(ids, distances);
    return ids;
  }

  #fieldOf(range: Range): Field | null {
    return this.#field(range.field, range.is === 'numbers' ? 'NUMERIC' : 'GEO');
  }

  /** Null if the field matches nothing. In dialect 1 it may be unknown, or of another type. */
  #field(name: string, type: FieldType | null): Field | null {
    const field = this.#view.schema.field(name);
    const fits = field !== undefined && (type === null || field.type === type);
    if (!fits || (type !== null && has(field, 'NOINDEX'))) return null;
    this.#view.needs(field);
    return field;
  }
}

function stageOf(clause: Clause): 'plain' | 'pattern' | 'other' {
  const patterns = clause.is === 'word' ? [clause.pattern] : clause.is === 'tags' ? clause.patterns : null;
  if (patterns === null) return clause.is === 'phrase' ? 'plain' : 'other';
  return patterns.every(({ is }) => is === 'equal') ? 'plain' : 'pattern';
}

/** @param value A number, or the geohash of a place. */
function isWithin(range: Range, value: number): boolean {
  if (range.is === 'circle')
    return distanceWithin({ type: 'circle', radius: range.meters }, range.middle, positionOf(value)) !== null;
  const { min, max, excludesMin, excludesMax } = range;
  return (excludesMin ? value > min : value >= min) && (excludesMax ? value < max : value <= max);
}
