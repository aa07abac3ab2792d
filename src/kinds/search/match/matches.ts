/** The documents that a query selects, with their scores and distances. FT.SEARCH and FT.AGGREGATE both take them from here, in batches. */

import { size } from '../../../base/sizes.ts';
import { bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import type { Selection } from '../parse/options.ts';
import { clausesIn, type Nearest } from '../parse/query.ts';
import { bytesIn, listIn, numberIn, type Value } from '../values.ts';
import { refuse } from '../words.ts';
import type { IndexView } from './index_view.ts';
import { ListMatcher, WordMatcher } from './list_matchers.ts';
import { END, type Matcher } from './matchers.ts';
import { type Neighbour, Neighbours } from './neighbours.ts';
import { Planner } from './planner.ts';
import { Scorer, type Statistics } from './scorer.ts';

/** By ascending id. */
export interface Batch {
  readonly ids: number[];
  readonly scores: number[];
}

const BATCH_IDS = size('search-batch-ids', 1024, 1);
const HELD_IDS_MAX = 4 * 1024 * 1024;
/** In nanoseconds, for each document that is proposed, and for each of the query's clauses then. */
const CANDIDATE_WORK = 30;
const CLAUSE_WORK = 10;
/** The vectors of so few matches are read, and not sought in the graph. */
const READ_VECTORS_MAX = size('search-read-vectors', 1024, 1);
/** A filter that passes at least this share of the documents is first tried on the graph's best. */
const WIDE_SHARE = 1 / 8;

/** Whether scores depend on the statistics of the whole index. */
export function needsStatistics({ query, scorer }: Selection): boolean {
  return scorer !== null && clausesIn(query.clause).some(({ is }) => is === 'word' || is === 'phrase');
}

export class Matches {
  readonly #view: IndexView;
  readonly #selection: Selection;
  readonly #planner: Planner;
  readonly #root: Matcher;
  readonly #work: number;
  #scorer: Scorer | null = null;
  #statistics: Statistics | null = null;
  #from = 1;
  /** The rest of the nearest documents. Null without KNN. */
  #nearest: Batch | null = null;

  private constructor(view: IndexView, selection: Selection, planner: Planner, root: Matcher) {
    this.#view = view;
    this.#selection = selection;
    this.#planner = planner;
    this.#root = root;
    this.#work = CANDIDATE_WORK + CLAUSE_WORK * clausesIn(selection.query.clause).length;
  }

  /** @throws Refused */
  static *plan(view: IndexView, selection: Selection): Steps<Matches> {
    const planner = new Planner(view, selection);
    return new Matches(view, selection, planner, yield* planner.plan());
  }

  /** The number of matches, if that is known without a walk and all score alike. */
  get plainCount(): number | null {
    const root = this.#root;
    const isPlain = root instanceof ListMatcher && !(root instanceof WordMatcher) && !this.#view.hides;
    return isPlain && this.#scorer === null && this.#nearest === null ? root.size : null;
  }

  /** Those that it scores with. Null if no score depends on them. */
  get usedStatistics(): Statistics | null {
    return this.#statistics;
  }

  distanceOf(name: string, id: number): number | null {
    return this.#planner.distances.get(name)?.get(id) ?? null;
  }

  /** Those of the documents that this view shows. */
  *statistics(): Steps<Statistics> {
    const view = this.#view;
    const sizes = new Map(this.#planner.words.map(({ list, size }) => [list, size]));
    for (const list of view.hides ? sizes.keys() : []) {
      const all = new ListMatcher(view, list);
      let shown = 0;
      for (let id = all.candidate(1); id !== END; id = all.candidate(id + 1)) {
        shown += Number(view.shows(id));
        if (view.reading.spend(0)) yield;
      }
      sizes.set(list, shown);
    }
    const { documents, length } = yield* view.totals();
    return { documents, length, sizes };
  }

  /** Call it before `next`. @param given Those of all shards, if there are several. */
  *start(given: Statistics | null): Steps<void> {
    yield* this.#useStatistics(given);
    const { nearest } = this.#selection.query;
    if (nearest === null) return;
    const [found, scoreOf] = yield* this.#findNearest(nearest);
    const ids = Array.from(Float64Array.from(found, ({ id }) => id).sort());
    this.#planner.distances.set(nearest.alias, new Map(found.map(({ id, distance }) => [id, distance])));
    this.#nearest = { ids, scores: ids.map(scoreOf) };
  }

  /** Leaves out the documents before this one. */
  skipTo(id: number): void {
    // A cursor that SCAN has issued may give NaN.
    if (id > this.#from) this.#from = id;
  }

  /** Empty after the last. */
  *next(countMax = BATCH_IDS.value): Steps<Batch> {
    const rest = this.#nearest;
    if (rest !== null) return { ids: rest.ids.splice(0, countMax), scores: rest.scores.splice(0, countMax) };
    const batch: Batch = { ids: [], scores: [] };
    while (this.#fill(batch, countMax) === 'pause') yield;
    return batch;
  }

  /** All that are left. @throws Refused if they are too many. */
  *rest(): Steps<Batch> {
    const all: Batch = { ids: [], scores: [] };
    while (this.#nearest === null && this.#fill(all, HELD_IDS_MAX + 1) === 'pause') yield;
    if (all.ids.length > HELD_IDS_MAX)
      refuse(`SORTBY and the filter of KNN take at most ${HELD_IDS_MAX} matches (max held matches)`);
    return this.#nearest === null ? all : yield* this.next(HELD_IDS_MAX);
  }

  #fill({ ids, scores }: Batch, countMax: number): 'pause' | 'done' {
    const { reading } = this.#view;
    while (ids.length < countMax && this.#from !== END) {
      const id = this.#root.candidate(this.#from);
      this.#from = id + 1;
      if (id !== END && this.#matches(id)) {
        ids.push(id);
        scores.push(this.#scoreOf(id));
      }
      if (reading.spend(this.#work)) return 'pause';
    }
    return 'done';
  }

  #matches(id: number): boolean {
    return this.#root.matches(id) && this.#view.shows(id);
  }

  #scoreOf(id: number): number {
    return this.#scorer === null ? 0 : this.#scorer.ofDocument(id, this.#root);
  }

  *#useStatistics(given: Statistics | null): Steps<void> {
    const { scorer } = this.#selection;
    const { words } = this.#planner;
    if (scorer === null || (words.length === 0 && scorer !== 'DOCSCORE')) return;
    const statistics = given ?? (yield* this.statistics());
    this.#statistics = statistics;
    this.#scorer = new Scorer(scorer, this.#view, statistics);
    for (const word of words)
      word.rarity = this.#scorer.rarityOf(statistics.sizes.get(word.list) ?? word.size);
  }

  /** Returns the nearest matches, and a way to their scores. */
  *#findNearest(nearest: Nearest): Steps<[Neighbour[], (id: number) => number]> {
    const view = this.#view;
    const { count } = nearest;
    const { documents } = view.counts;
    const neighbours = new Neighbours(view, nearest);
    if (this.plainCount === documents) return [yield* neighbours.nearest(count, null), () => 0];
    let matches: Matches = this;
    const share = Math.min(1, this.#root.size / documents);
    if (share >= WIDE_SHARE && documents > READ_VECTORS_MAX.value) {
      const wide = yield* neighbours.nearest(Math.ceil((2 * count) / share), null);
      const scores = new Map<number, number>();
      for (const id of Float64Array.from(wide, (one) => one.id).sort()) {
        if (this.#matches(id)) scores.set(id, this.#scoreOf(id));
        if (view.reading.spend(this.#work)) yield;
      }
      const found = wide.filter(({ id }) => scores.has(id)).slice(0, count);
      if (found.length === count) return [found, (id) => scores.get(id) ?? 0];
      // A matcher cannot go back.
      matches = yield* Matches.plan(view, this.#selection);
      yield* matches.#useStatistics(this.#statistics);
    }
    const { ids, scores } = yield* matches.rest();
    const isFew = neighbours.graph === null || ids.length <= Math.max(READ_VECTORS_MAX.value, documents / 32);
    const found = yield* isFew
      ? neighbours.nearestOf(count, ids)
      : neighbours.nearest(count, (id) => positionOf(id, ids) >= 0);
    return [found, (id) => scores[positionOf(id, ids)]];
  }
}

/** -1 if the ascending ids lack it. */
export function positionOf(id: number, ids: readonly number[]): number {
  let [low, high] = [0, ids.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ids[middle] < id) low = middle + 1;
    else high = middle;
  }
  return ids[low] === id ? low : -1;
}

export function encodeStatistics({ documents, length, sizes }: Statistics): Value {
  return [documents, length, [...sizes].map(([list, size]) => [bytesOfText(list), size])];
}

/** The sum of encoded statistics. */
export function decodeStatistics(parts: readonly Value[]): Statistics {
  const sum = { documents: 0, length: 0, sizes: new Map<string, number>() };
  for (const [documents, length, sizes] of parts.map(listIn)) {
    sum.documents += numberIn(documents);
    sum.length += numberIn(length);
    for (const [name, size] of listIn(sizes).map(listIn)) {
      const list = byteTextOf(bytesIn(name));
      sum.sizes.set(list, (sum.sizes.get(list) ?? 0) + numberIn(size));
    }
  }
  return sum;
}
