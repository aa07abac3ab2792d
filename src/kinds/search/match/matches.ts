/** The documents that a query selects, with their scores and distances. FT.SEARCH and FT.AGGREGATE both take them from here, in batches. */

import { size } from '../../../base/sizes.ts';
import { type ByteText, bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { HIT_BYTES } from '../../vector_set/search.ts';
import { checkQuery } from '../parse/check_query.ts';
import { clausesIn, type Nearest } from '../parse/query.ts';
import { bytesIn, listIn, numberIn, sizeOfValue, type Value } from '../values.ts';
import { withChinesePhrases } from './chinese.ts';
import { explainHamming, hammingScore } from './hamming.ts';
import { amidHidden, billShown, holdShown, memoryOfSets } from './hidden.ts';
import { IdNumbers, IdSet } from './id_set.ts';
import { type IndexView, LOOKUP_WORK } from './index_view.ts';
import { ListMatcher, WordMatcher } from './list_matchers.ts';
import { Lists, type Scoring, SIZE_BYTES } from './lists.ts';
import { END, type Matcher, unionOf } from './matchers.ts';
import { type Neighbour, Neighbours } from './neighbours.ts';
import { Planner } from './planner.ts';
import { spreadOf } from './positions.ts';
import { explainScore } from './score_explanation.ts';
import { type ScoredSelection, Scorer, type Statistics } from './scorer.ts';

/** By ascending id. */
export interface Batch {
  readonly ids: number[];
  readonly scores: number[];
}

/** Any number of matches. A score of 0 is left out. */
export interface Gathered {
  readonly ids: IdSet;
  readonly scores: IdNumbers;
}

const BATCH_IDS = size('search-batch-ids', 1024, 1);
/** In nanoseconds, for each document that is proposed, and for each that is gathered. */
const CANDIDATE_WORK = 40;
const GATHERED_WORK = 30;
/** What any query holds: its view, its generators and one batch. */
const QUERY_BYTES = 24 * 1024;
/** The vectors of so few matches are read, and not sought in the graph. */
const READ_VECTORS_MAX = size('search-read-vectors', 1024, 1);
/** A filter that passes at least this share of the documents is first tried on the graph's best. */
const WIDE_SHARE = 1 / 8;

const NO_STATISTICS: Statistics = { documents: 0, length: 0, sizes: new Map() };

/** Whether scores depend on the statistics of the whole index. */
function needsStatistics({ query, scorer, scoresAll }: ScoredSelection): boolean {
  if (scorer === 'HAMMING') return false;
  if (scoresAll === true) return scorer !== 'DOCSCORE';
  return scorer !== null && clausesIn(query.clause).some(({ is }) => is === 'word' || is === 'phrase');
}

/** Whether shards that have only these statistics must exchange more. */
export function lacksStatistics(selection: ScoredSelection, given: Statistics | null): boolean {
  const isEnough = given !== null && (selection.scorer !== 'BM25STD.NORM' || given.scoreMax !== undefined);
  return !isEnough && needsStatistics(selection);
}

export class Matches {
  readonly #view: IndexView;
  readonly #selection: ScoredSelection;
  #root: Matcher;
  #distances = new Map<string, IdNumbers>();
  #ranges: Planner['ranges'] = new Map();
  #scoring: Scoring | null = null;
  #statistics: Statistics | null = null;
  #from = 1;
  /** The scores of the nearest documents, which `#root` then walks. Null without KNN. */
  #nearestScores: IdNumbers | null = null;

  private constructor(view: IndexView, selection: ScoredSelection) {
    this.#view = view;
    this.#selection = selection;
    this.#root = unionOf(view.reading, []);
  }

  /** @throws Refused */
  static *plan(view: IndexView, selection: ScoredSelection): Steps<Matches> {
    checkQuery(view.schema, selection);
    view.needs({ ordinal: 0 });
    view.reading.hold(QUERY_BYTES);
    if (view.reading.spend(0)) yield;
    return new Matches(view, yield* withChinesePhrases(view, selection));
  }

  /** The number of matches, if that is known without a walk and all score alike. */
  get plainCount(): number | null {
    const root = this.#root;
    const isPlain = root instanceof ListMatcher && !(root instanceof WordMatcher) && !this.#view.hides;
    return isPlain && !this.hasScores ? root.size : null;
  }

  get hasScores(): boolean {
    return this.#scoring !== null || this.#selection.scorer === 'HAMMING';
  }

  /** Those that it scores with. They may lack the words of patterns. Null if no score depends on them. */
  get usedStatistics(): Statistics | null {
    return this.#statistics;
  }

  distanceOf(name: string, id: number): number | null {
    const distance = this.#distances.get(name)?.get(id) ?? null;
    return Number.isNaN(distance) ? null : distance;
  }

  /** Those of the documents that this view shows. @param given Those of all shards. The highest score depends on them. */
  *statistics(given: Statistics | null = null): Steps<Statistics> {
    const view = this.#view;
    const sizes = yield* amidHidden(view, new Lists(view, this.#selection, null).sizes());
    const { documents, length } = yield* amidHidden(view, view.totals());
    if (given === null) return { documents, length, sizes };
    yield* this.#useStatistics(given);
    return { documents, length, sizes, scoreMax: yield* amidHidden(view, this.#highestScore()) };
  }

  /** Call it before `next`. @param given Those of all shards, if there are several. @throws Refused */
  *start(given: Statistics | null): Steps<void> {
    yield* this.#useStatistics(given);
    const scorer = this.#scoring?.scorer;
    if (scorer?.name === 'BM25STD.NORM')
      scorer.scoreMax = given?.scoreMax ?? (yield* amidHidden(this.#view, this.#highestScore()));
    yield* amidHidden(this.#view, this.#rewind());
    const { nearest } = this.#selection.query;
    if (nearest !== null) yield* amidHidden(this.#view, this.#keepNearest(nearest));
  }

  /** Leaves out the documents before this one. */
  skipTo(id: number): void {
    // A cursor that SCAN has issued may give NaN.
    if (id > this.#from) this.#from = Math.ceil(id);
  }

  /** Empty after the last. */
  *next(countMax = BATCH_IDS.value): Steps<Batch> {
    const batch = yield* amidHidden(this.#view, this.#next(countMax));
    billShown(this.#view, LOOKUP_WORK * batch.ids.length);
    return batch;
  }

  /** All that are left. */
  *rest(): Steps<Gathered> {
    const all = yield* amidHidden(this.#view, this.#rest());
    billShown(this.#view, LOOKUP_WORK * all.ids.size);
    return all;
  }

  /** For EXPLAINSCORE, by id. @param ids Those of some matches. */
  *explanations(ids: readonly number[]): Steps<Map<number, Value>> {
    const [view, selection] = [this.#view, this.#selection];
    const { reading } = view;
    const scorer =
      this.#scoring?.scorer ?? new Scorer(selection.scorer ?? 'BM25STD', view, NO_STATISTICS, selection);
    const root = yield* amidHidden(view, new Planner(view, selection, this.#scoring).plan());
    const [asked, explanations] = [new IdSet(reading), new Map<number, Value>()];
    for (const id of ids) {
      asked.add(id);
      if (reading.spend(GATHERED_WORK)) yield;
    }
    for (let id = asked.candidate(1); id !== END; id = asked.candidate(id + 1)) {
      yield* amidHidden(view, moveTo(root, id));
      const spread = scorer.usesSpread ? yield* spreadOf(reading, root.matched ?? []) : 1;
      const explanation =
        scorer.name === 'HAMMING'
          ? yield* explainHamming(view, id, selection)
          : explainScore(view, scorer, id, root, spread);
      explanations.set(id, explanation);
      reading.hold(2 * sizeOfValue(explanation));
      if (reading.spend(20 * sizeOfValue(explanation))) yield;
    }
    return explanations;
  }

  /** Among all matches of the clause, since which are nearest depends on the shard. */
  *#highestScore(): Steps<number> {
    yield* this.#rewind();
    for (let highest = 0; ;) {
      const { scores } = yield* this.#next(BATCH_IDS.value);
      if (scores.length === 0) return highest;
      highest = Math.max(highest, ...scores);
    }
  }

  /** A matcher cannot go back, so this plans the query. */
  *#rewind(): Steps<void> {
    const planner = new Planner(this.#view, this.#selection, this.#scoring);
    this.#root = yield* planner.plan();
    this.#distances = planner.distances;
    this.#ranges = planner.ranges;
    this.#from = 1;
  }

  *#next(countMax: number): Steps<Batch> {
    const view = this.#view;
    const { reading } = view;
    const root = this.#root;
    const hasSpread = this.#scoring?.scorer.usesSpread === true;
    const isHamming = this.#selection.scorer === 'HAMMING' && this.#nearestScores === null;
    const ids: number[] = [];
    const scores: number[] = [];
    while (ids.length < countMax && this.#from !== END) {
      const id = root.candidate(this.#from);
      this.#from = id + 1;
      if (id === END) break;
      let decision = root.matches(id);
      for (; decision === 'pause'; decision = root.matches(id)) yield;
      if (decision && view.shows(id)) {
        if (this.#ranges.size > 0) this.#dropUnusedDistances(id);
        const score = isHamming ? yield* hammingScore(view, id, this.#selection) : this.#scoreOf(id);
        ids.push(id);
        scores.push(
          hasSpread && score !== 0 ? score / (yield* spreadOf(reading, root.matched ?? [])) : score,
        );
      }
      if (reading.spend(CANDIDATE_WORK)) yield;
    }
    return { ids, scores };
  }

  *#rest(): Steps<Gathered> {
    const memory = memoryOfSets(this.#view);
    const all = { ids: new IdSet(memory), scores: new IdNumbers(memory) };
    for (;;) {
      const { ids, scores } = yield* this.#next(BATCH_IDS.value);
      if (ids.length === 0) return all;
      for (let at = 0; at < ids.length; at++) {
        all.ids.add(ids[at]);
        if (scores[at] !== 0) all.scores.set(ids[at], scores[at]);
      }
      this.#view.reading.spend(GATHERED_WORK * ids.length);
    }
  }

  /** The document that has just matched keeps the distances of only those ranges that it has matched through. */
  #dropUnusedDistances(id: number): void {
    const reached = new Set([this.#root]);
    for (const { inner = [] } of reached)
      for (const part of inner) if ('candidate' in part) reached.add(part);
    for (const [range, distances] of this.#ranges)
      if (!reached.has(range) && distances.get(id) !== undefined) distances.set(id, Number.NaN);
    this.#view.reading.spend(GATHERED_WORK * (reached.size + this.#ranges.size));
  }

  #scoreOf(id: number): number {
    if (this.#nearestScores !== null) return this.#nearestScores.get(id) ?? 0;
    return this.#scoring === null ? 0 : this.#scoring.scorer.ofDocument(id, this.#root);
  }

  *#useStatistics(given: Statistics | null): Steps<void> {
    const view = this.#view;
    const { query, scoresAll } = this.#selection;
    // A listing that asks for no scores still follows SCORE_FIELD.
    const isListing = query.clause.is === 'all' && query.nearest === null && scoresAll !== true;
    const asked = this.#selection.scorer;
    const scorer =
      asked !== null && isListing && view.schema.definition.scoreField !== undefined ? 'DOCSCORE' : asked;
    if (asked === 'HAMMING') return;
    if (scorer === null || (scorer !== 'DOCSCORE' && !needsStatistics(this.#selection))) return;
    const ownSizes = given === null && !view.hides ? new Map<ByteText, number>() : null;
    const { documents, length } = view.counts;
    const statistics =
      ownSizes === null ? (given ?? (yield* this.statistics())) : { documents, length, sizes: ownSizes };
    view.reading.hold(SIZE_BYTES * (given?.sizes.size ?? 0));
    this.#statistics = statistics;
    this.#scoring = {
      scorer: new Scorer(scorer, view, statistics, this.#selection),
      sizes: statistics.sizes,
      ownSizes,
    };
  }

  *#keepNearest(nearest: Nearest): Steps<void> {
    const { reading } = this.#view;
    const memory = memoryOfSets(this.#view);
    const [found, scores] = yield* this.#findNearest(nearest);
    const [ids, distances] = [new IdSet(memory), new IdNumbers(memory)];
    for (const { id, distance } of found) {
      ids.add(id);
      distances.set(id, distance);
      if (reading.spend(4 * GATHERED_WORK)) yield;
    }
    this.#distances.set(nearest.alias, distances);
    [this.#root, this.#from, this.#nearestScores, this.#ranges] = [ids, 1, scores, new Map()];
  }

  /** Returns the nearest matches, and their scores. */
  *#findNearest(nearest: Nearest): Steps<[Neighbour[], IdNumbers]> {
    const view = this.#view;
    const { count } = nearest;
    const { documents } = view.counts;
    const neighbours = new Neighbours(view, nearest);
    if (nearest.isExact === true) {
      const { ids, scores } = yield* this.#rest();
      return [yield* neighbours.nearestOf(count, ids), scores];
    }
    if (this.plainCount === documents)
      return [yield* neighbours.nearest(count, null), new IdNumbers(view.reading)];
    const { query, inKeys } = this.#selection;
    if (view.isRestricted && query.clause.is === 'all' && inKeys === null && !this.hasScores)
      return [yield* neighbours.nearest(count, (id) => view.shows(id)), new IdNumbers(view.reading)];
    const share = Math.min(1, this.#root.size / documents);
    // A second plan would count against a restricted user, and hidden documents would decide whether it is needed.
    if (!view.isRestricted && share >= WIDE_SHARE && documents > READ_VECTORS_MAX.value) {
      const wide = yield* neighbours.nearest(Math.ceil((2 * count) / share), null);
      const [found, scores] = yield* this.#matchesAmong(wide);
      if (found.length >= count) return [found.slice(0, count), scores];
      yield* this.#rewind();
    }
    const { ids, scores } = yield* this.#rest();
    const isFew = neighbours.graph === null || ids.size <= Math.max(READ_VECTORS_MAX.value, documents / 32);
    holdShown(view, HIT_BYTES * Math.min(count, ids.size));
    const found = yield* isFew
      ? neighbours.nearestOf(count, ids)
      : neighbours.nearest(count, (id) => ids.has(id), memoryOfSets(view));
    return [found, scores];
  }

  /** Keeps their order. */
  *#matchesAmong(neighbours: readonly Neighbour[]): Steps<[Neighbour[], IdNumbers]> {
    const view = this.#view;
    const { reading } = view;
    const memory = memoryOfSets(view);
    const root = this.#root;
    const [asked, scores] = [new IdSet(memory), new IdNumbers(memory)];
    for (const { id } of neighbours) {
      asked.add(id);
      if (reading.spend(GATHERED_WORK)) yield;
    }
    for (let id = asked.candidate(1); id !== END; id = asked.candidate(id + 1)) {
      let decision = root.matches(id);
      for (; decision === 'pause'; decision = root.matches(id)) yield;
      if (decision && view.shows(id)) {
        if (this.#ranges.size > 0) this.#dropUnusedDistances(id);
        const isHamming = this.#selection.scorer === 'HAMMING';
        const score = isHamming ? yield* hammingScore(view, id, this.#selection) : this.#scoreOf(id);
        const hasSpread = this.#scoring?.scorer.usesSpread === true && score !== 0;
        scores.set(id, hasSpread ? score / (yield* spreadOf(reading, root.matched ?? [])) : score);
      }
      if (reading.spend(CANDIDATE_WORK)) yield;
    }
    const found: Neighbour[] = [];
    for (const one of neighbours) {
      if (scores.get(one.id) !== undefined) found.push(one);
      if (reading.spend(GATHERED_WORK)) yield;
    }
    return [found, scores];
  }
}

export function encodeStatistics({ documents, length, sizes, scoreMax }: Statistics): Value {
  return [documents, length, [...sizes].map(([list, size]) => [bytesOfText(list), size]), scoreMax ?? null];
}

/** The sum of encoded statistics. */
export function decodeStatistics(parts: readonly Value[]): Statistics {
  const sum = { documents: 0, length: 0, sizes: new Map<string, number>() };
  let scoreMax: number | undefined;
  for (const [documents, length, sizes, highest] of parts.map(listIn)) {
    if (typeof highest === 'number') scoreMax = Math.max(scoreMax ?? 0, highest);
    sum.documents += numberIn(documents);
    sum.length += numberIn(length);
    for (const [name, size] of listIn(sizes).map(listIn)) {
      const list = byteTextOf(bytesIn(name));
      sum.sizes.set(list, (sum.sizes.get(list) ?? 0) + numberIn(size));
    }
  }
  return { ...sum, scoreMax };
}

function* moveTo(root: Matcher, id: number): Steps<void> {
  while (root.matches(id) === 'pause') yield;
}
