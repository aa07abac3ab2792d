/**
 * Finds the nearest live elements of a collection. The index proposes candidates, and each is read from the pinned store, which
 * decides whether it is there, whether it matches and how far it is. So a result may miss a neighbour, but is never wrong, and
 * only `filterEffort` makes it shorter than it could be. The method `estimate` reads no candidates: see `#estimate`.
 *
 * If many candidates are refused, by a filter for one, the index is asked again for more. Once that would cost as much as reading
 * all vectors, they are read, once. That fills a table of the filter's fields, which spares later searches the scan.
 * The index is also asked for more if its estimates prove too coarse to order the candidates.
 */

import { EnvelopeError } from '../../base/errors.ts';
import { settleLayout } from '../../base/object_layout.ts';
import { compareBytes } from '../../codec/bytes.ts';
import type { Holder } from '../../kv/records/read_memory.ts';
import type { Reading } from '../../kv/records/reading.ts';
import { RowFilter } from '../../vector/filter.ts';
import { clamped, distanceFrom, lendFloats } from '../../vector/floats.ts';
import { CANDIDATES_MAX, DEFAULT_COUNT, DEFAULT_SPEC } from '../../vector/spec.ts';
import type { Numbers, Steps, Structure } from '../../vector/structure.ts';
import { perform, type Task } from '../../vector/tasks.ts';
import { STEP_WORK } from '../../vector/workspace.ts';
import { Collection } from './collection.ts';
import type { FieldRows } from './field_tables.ts';
import type { Generation } from './generation.ts';
import { VectorIndexes } from './indexes.ts';
import { lastNumberOf, liveRange, StoredChange } from './records.ts';
import type { SearchTerms } from './requests.ts';
import { smallElementsOf } from './small_set.ts';

export interface Hit {
  readonly name: Uint8Array;
  readonly attributes: Uint8Array;
  readonly distance: number;
}

export type Candidate = Pick<StoredChange, 'name' | 'attributes' | 'vector'> & { readonly bytes?: number };
/** A filter on search candidates; null accepts all. A slow filter returns a generator, so that it can pause. */
export type Accepts = ((candidate: Candidate) => boolean | Steps<boolean>) | null;

type Terms = SearchTerms & {
  readonly answer?: string;
  /** True for an index over JSON, in which empty attributes mean that only the value has them. */
  readonly isOverValues?: boolean;
  /** Counts the hits, in place of the read. */
  readonly memory?: Holder;
};

/** Nanoseconds to find a record by its key. */
export const LOOKUP_WORK = 2500;
/** Checking one candidate of the index costs about as much as scanning this many vectors. */
const SCAN_RATIO = 4;
/** A search computes at least this many exact distances before it trusts the index's estimates. */
const CHECKED_MIN = 8;
/** An estimate is taken to be wrong by at most this many times the largest error measured so far. */
const ERROR_MARGIN = 1.5;
/** `pq` and `binary` are always coarse, and serve sets too large to scan. Their effort grows by this factor at most. */
const COARSE_WIDENING_MAX = 16;
const HELD_BYTES_MAX = 128 * 1024 * 1024;
/** The objects of a hit, and a member of a set. */
export const HIT_BYTES = 300;
const SEEN_BYTES = 40;
const NO_ATTRIBUTES = new Uint8Array(0);

export class Search {
  readonly #reading: Reading;
  readonly #collection: Collection;
  readonly #query: Float32Array;
  readonly #distanceTo: (vector: Float32Array) => number;
  readonly #terms: Terms;
  readonly #memory: Holder;
  readonly #accepts: Accepts;
  /** Nearest first, and by name among equals. */
  readonly hits: Hit[] = [];
  /** Sequence numbers that have been read. */
  readonly #seen = new Set<number>();
  readonly #keepsAttributes: boolean;
  /** Null without a filter expression, and in a script or transaction, whose writes are not final. */
  #rows: FieldRows | null = null;
  #heldBytes = 0;
  #refused = 0;
  #gone = 0;
  /** The largest gap so far between an estimate and the exact distance. */
  #error = 0;
  /** The exact distance of the last candidate, and the least one after the first third of the candidates. */
  #lastMeasured = Number.NaN;
  #nearestLate = Number.POSITIVE_INFINITY;
  /** The last two candidates were equally far. */
  #isLastRepeated = false;

  constructor(reading: Reading, collection: Collection, query: Float32Array, terms: Terms, accepts: Accepts) {
    this.#reading = reading;
    this.#collection = collection;
    this.#query = query;
    this.#distanceTo = distanceFrom(collection.spec.metric, query);
    this.#terms = terms;
    this.#memory = terms.memory ?? reading;
    this.#keepsAttributes = terms.answer === 'attributes' || terms.answer === 'both';
    this.#accepts = accepts;
  }

  /** Runs the search. If the index has passed the store's snapshot by now, it reads all vectors. */
  *run(): Steps<readonly Hit[]> {
    const indexes = vectorIndexesOf(this.#reading);
    const { id, sequence } = this.#collection;
    const { logged } = this.#reading;
    // The index may give any later sequence number to another vector, also while this search runs.
    const shared = logged === undefined ? this.#collection : Collection.find(logged, id);
    const best = this.#terms.method === 'exact' || shared === null ? null : indexes?.best(shared);
    const agreed = shared?.sequence ?? 0;
    const generation = best?.hasPassed(agreed) ? null : best;
    const { filter, isOverValues } = this.#terms;
    if (generation && filter !== null && this.#reading.mayWait && !this.#reading.isOutdated)
      this.#rows = generation.fields.open(new RowFilter(filter), sequence);
    const covered = indexes && generation ? yield* this.#searchIndex(indexes, generation, agreed) : 0;
    if (covered >= sequence || (!generation && (yield* this.#searchCopy()))) return this.hits;
    const filled = this.#rows !== null && covered <= this.#rows.covered ? this.#rows : null;
    yield* this.#reading.each(liveRange(id, covered), (at) => {
      const number = lastNumberOf(at.key());
      const live = new StoredChange(at.value());
      const mayMatch =
        filled?.fill(
          this.#reading,
          number,
          isOverValues && live.attributes.length === 0 ? null : live.attributes,
        ) ?? true;
      const offered = mayMatch && !this.#seen.has(number) ? this.offer(live) : 0;
      return typeof offered === 'number' ? 'more' : offered;
    });
    // The next step of the index reports the table's memory.
    if (filled !== null) indexes?.wake(id);
    return this.hits;
  }

  /** Compares all elements of a small set. Returns false if the set is large, or the search needs attributes. */
  *#searchCopy(): Steps<boolean> {
    if (this.#accepts !== null || this.#keepsAttributes) return false;
    const elements = yield* smallElementsOf(this.#reading, this.#collection);
    for (const { name, vector } of elements ?? []) this.offer({ name, vector, attributes: NO_ATTRIBUTES });
    return elements !== null;
  }

  /** Gives back its memory before the read ends. Its hits must not be kept. */
  release(): void {
    this.#memory.hold(-this.#heldBytes);
    this.#reading.memory.holdBounded(-SEEN_BYTES * this.#seen.size);
  }

  /** Considers a candidate for the result and returns its distance. Finish a returned generator before the next call. */
  offer(candidate: Candidate): number | Steps<number> {
    const { hits } = this;
    const { count } = this.#terms;
    const measured = this.#distanceTo(lendFloats(candidate.vector));
    this.#reading.spend(4 * this.#query.length + (candidate.bytes ?? 0) / 2);
    if (hits.length === count && measured > hits[count - 1].distance) return measured;
    const { name } = candidate;
    let place = 0;
    for (let end = hits.length; place < end;) {
      const middle = (place + end) >> 1;
      if ((hits[middle].distance - measured || compareBytes(hits[middle].name, name)) < 0) place = middle + 1;
      else end = middle;
    }
    if (place === count) return measured;
    const accepted = this.#accepts?.(candidate) ?? true;
    if (accepted === false) {
      this.#refused++;
      return measured;
    }
    const hit = {
      name: new Uint8Array(name),
      attributes: this.#keepsAttributes ? new Uint8Array(candidate.attributes) : NO_ATTRIBUTES,
      distance: measured,
    };
    return accepted === true ? this.#keep(hit, place) : this.#keepIf(accepted, hit, place);
  }

  *#keepIf(test: Steps<boolean>, hit: Hit, place: number): Steps<number> {
    if (yield* test) return this.#keep(hit, place);
    this.#refused++;
    return hit.distance;
  }

  #keep(hit: Hit, place: number): number {
    const { hits } = this;
    const { count } = this.#terms;
    if (place === hits.length) hits.push(hit);
    else hits.splice(place, 0, hit);
    const addedBytes = bytesOf(hit) - (hits.length > count ? bytesOf(hits.pop()) : 0);
    this.#heldBytes += addedBytes;
    if (this.#heldBytes - HIT_BYTES * hits.length > HELD_BYTES_MAX)
      throw new EnvelopeError(
        'INVALID',
        `the hits have more than ${HELD_BYTES_MAX} bytes (max search bytes)`,
      );
    this.#memory.hold(addedBytes);
    this.#reading.spend(500 + hit.attributes.length + hits.length - place);
    return hit.distance;
  }

  /**
   * Returns the last sequence number that the index search has covered. The caller scans the later ones.
   * @param sequence Up to it, the index has the changes of the pinned state.
   */
  *#searchIndex(indexes: VectorIndexes, generation: Generation, sequence: number): Steps<number> {
    const { size } = this.#collection;
    const { count, filterEffort } = this.#terms;
    generation.hold(sequence);
    try {
      while ((generation.structure?.loaded ?? 0) < sequence && indexes.load(generation))
        if (this.#reading.spend(STEP_WORK)) yield;
      const { structure } = generation;
      // The effort is meant for the default count. Each further hit needs one more candidate.
      let effort = Math.max(count, this.#terms.effort + Math.max(0, count - DEFAULT_COUNT));
      const { quantization } = this.#collection.indexSpec;
      const widenedMax =
        quantization === 'pq' || quantization === 'binary'
          ? COARSE_WIDENING_MAX * effort
          : CANDIDATES_MAX + 1;
      const mayEstimate =
        this.#terms.method === 'estimate' && this.#accepts === null && effort <= CANDIDATES_MAX;
      if (
        mayEstimate &&
        !this.#reading.isOutdated &&
        structure?.loaded === sequence &&
        (yield* this.#estimate(indexes, structure, effort))
      )
        return sequence;
      while (structure !== null && effort <= CANDIDATES_MAX) {
        const loaded = Math.min(structure.loaded, sequence);
        const candidates = yield* this.#propose(
          indexes,
          structure,
          structure.search(this.#query, effort, count),
          effort,
        );
        if (candidates === null) break;
        const isTooCoarse = !(yield* this.#confirm(candidates)) && this.#isTooCoarse(candidates);
        // The index misses more of the distant candidates, so stop only if at most half of the candidates were dropped.
        const isEnough = this.hits.length === count && 2 * (this.#refused + this.#gone) <= effort;
        if (isEnough && (!isTooCoarse || effort >= widenedMax)) return loaded;
        if (filterEffort > 0 && this.#refused >= filterEffort) return loaded;
        const needed = isEnough ? 0 : Math.ceil((3 * count * this.#seen.size) / (this.hits.length + 1));
        effort = Math.max(2 * effort, Math.min(needed, filterEffort || needed));
        if (effort * SCAN_RATIO > size || effort > CANDIDATES_MAX) break;
        if (yield* this.#readMatching(2 * effort)) return this.#rows?.covered ?? 0;
      }
      return (yield* this.#readMatching(size / SCAN_RATIO)) ? (this.#rows?.covered ?? 0) : 0;
    } finally {
      generation.release(sequence);
    }
  }

  /** Reads the elements that the table of fields proposes. Returns false if that would cost more than `readsMax` reads. */
  *#readMatching(readsMax: number): Steps<boolean> {
    const rows = this.#rows;
    if (rows === null || rows.work > readsMax * LOOKUP_WORK) return false;
    // The caller scans what the table lacks, which is most of a large collection if the table is full.
    if (rows.covered === 0 || this.#collection.sequence - rows.covered > readsMax * SCAN_RATIO) return false;
    const matching = yield* rows.matching(this.#reading, readsMax);
    for (const sequence of matching ?? []) {
      const offered = this.#offerStored(sequence);
      if (typeof offered !== 'number') yield* offered;
      if (this.#reading.spend(LOOKUP_WORK)) yield;
    }
    return matching !== null;
  }

  /** Like `offer`. Returns NaN if the element was offered before, or is gone. */
  #offerStored(sequence: number): number | Steps<number> {
    if (this.#seen.has(sequence)) return Number.NaN;
    this.#seen.add(sequence);
    this.#reading.memory.holdBounded(SEEN_BYTES);
    const live = this.#collection.liveAt(this.#reading.view, sequence);
    if (live !== null) return this.offer(live);
    this.#gone++;
    return Number.NaN;
  }

  /** Takes the hits from the index alone, which must match the pinned state. Returns false if it cannot supply them all. */
  *#estimate(indexes: VectorIndexes, structure: Structure<Task>, effort: number): Steps<boolean> {
    const { count } = this.#terms;
    const { metric } = this.#collection.spec;
    const task = structure.searchPlaces?.(this.#query, effort, count);
    const found = (task && (yield* this.#propose(indexes, structure, task, effort))) ?? [];
    for (let at = 0; at < found.length; at += 2) {
      const name = structure.nameAt?.(found[at]);
      if (name) this.hits.push({ name, attributes: NO_ATTRIBUTES, distance: clamped(metric, found[at + 1]) });
    }
    if (this.hits.length < count) this.hits.length = 0;
    return this.hits.length > 0;
  }

  /** Asks the index for candidates, on this thread or on a worker. Returns null if the worker has failed. */
  *#propose(
    indexes: VectorIndexes,
    structure: Structure<Task>,
    task: Task,
    effort: number,
  ): Steps<Numbers | null> {
    const reading = this.#reading;
    const { arena } = structure;
    if (reading.mayWait && !indexes.runsInline(structure.searchWork(effort))) {
      const outcome = yield* reading.wait<Numbers>((done) =>
        indexes.workersFor(arena).run(arena, task, done),
      );
      return outcome.ok ? outcome.value : null;
    }
    const steps = perform(arena, indexes.workspace, task);
    for (;;) {
      const next = steps.next();
      const mustPause = reading.spend(next.done === true ? indexes.workspace.work : STEP_WORK);
      if (next.done === true) return next.value;
      // Searches share this working memory, so pause only in a script or transaction, where no other search can run.
      if (mustPause && !reading.mayWait) yield;
    }
  }

  /**
   * Computes the candidates' exact distances, nearest first, until the rest are too far to beat the worst hit. Returns false
   * if the candidates ran out before that.
   */
  *#confirm(candidates: Numbers): Steps<boolean> {
    const { hits } = this;
    const { count } = this.#terms;
    this.#nearestLate = Number.POSITIVE_INFINITY;
    for (let at = 0; at < candidates.length; at += 2) {
      const estimate = candidates[at + 1];
      const isSettled = hits.length === count && this.#seen.size - this.#gone >= CHECKED_MIN;
      if (isSettled && estimate - ERROR_MARGIN * this.#error > hits[count - 1].distance) return true;
      const offered = this.#offerStored(candidates[at]);
      const measured = typeof offered === 'number' ? offered : yield* offered;
      if (!Number.isNaN(measured)) {
        this.#isLastRepeated = measured === this.#lastMeasured;
        this.#lastMeasured = measured;
        if (3 * at >= candidates.length) this.#nearestLate = Math.min(this.#nearestLate, measured);
        this.#error = Math.max(this.#error, Math.abs(estimate - measured));
      }
      if (this.#reading.spend(LOOKUP_WORK)) yield;
    }
    return false;
  }

  /** Whether the estimates' error exceeds the spread of the spare candidates, so that the index may have left out hits. */
  #isTooCoarse(candidates: Numbers): boolean {
    // More duplicates of the worst hit would improve nothing.
    if (this.#lastMeasured === this.hits.at(-1)?.distance && this.#isLastRepeated) return false;
    // Bits give an order, but no estimates.
    if (Number.isNaN(this.#error)) return this.#nearestLate <= (this.hits.at(-1)?.distance ?? 0);
    const length = candidates.length / 2;
    const firstSpare = Math.max(0, Math.min(this.#terms.count - 1, length - DEFAULT_COUNT));
    return ERROR_MARGIN * this.#error > candidates[2 * length - 1] - candidates[2 * firstSpare + 1];
  }
}

const ANY_SET = new Collection(0, { ...DEFAULT_SPEC, dimensions: 1 });
settleLayout(() => new Search({} as Reading, ANY_SET, new Float32Array(1), {} as Terms, null));

function bytesOf(hit: Hit | undefined): number {
  return hit === undefined ? 0 : HIT_BYTES + hit.name.length + hit.attributes.length;
}

export function vectorIndexesOf({ indexes }: Reading): VectorIndexes | null {
  return indexes instanceof VectorIndexes ? indexes : null;
}
