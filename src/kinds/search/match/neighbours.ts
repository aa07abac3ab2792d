/**
 * Finds the documents whose vectors in one field are nearest to a query's. The field's graph proposes some, and flat vectors are all
 * compared. The index has 32-bit floats, so those found in a FLOAT64 field are measured again, in their documents.
 */

import { bytesOfText } from '../../../codec/byte_text.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { componentProblem, distanceFrom, lendFloats } from '../../../vector/floats.ts';
import { Collection } from '../../vector_set/collection.ts';
import { Search } from '../../vector_set/search.ts';
import type { VectorDefinition } from '../define/definition.ts';
import type { Field } from '../define/schema.ts';
import {
  doublesOfBlob,
  effortOf,
  metricOf,
  preciseDistance,
  reportedDistance,
  vectorOfBlob,
} from '../define/vectors.ts';
import type { VectorTerms } from '../parse/query.ts';
import { idText, lastIdIn, Part } from '../records.ts';
import { refuse } from '../words.ts';
import { Best } from './best.ts';
import { memoryOfSets } from './hidden.ts';
import { IdSet } from './id_set.ts';
import { type IndexView, LOOKUP_WORK } from './index_view.ts';
import { END } from './matchers.ts';
import { storedValues } from './stored_field.ts';

export interface Neighbour {
  readonly id: number;
  /** As Redis reports it. */
  readonly distance: number;
}

/** A range asks the graph for this many at first, and for four times as many while all are within it. */
const FIRST_RANGE_COUNT = 16;
const NEIGHBOUR_BYTES = 80;
const NEIGHBOUR_WORK = 100;
const COMPONENT_WORK = 60;
/** In 32 bits, a vector may seem farther than a few that it beats. */
const SPARE_CANDIDATES = 16;
/** Bounds what 32 bits change in a distance, relative to the radius and to the query's squared length. */
const ROUNDING = 1e-5;

function byDistance(one: Neighbour, other: Neighbour): number {
  return one.distance - other.distance || one.id - other.id;
}

export class Neighbours {
  /** Null for a flat field. */
  readonly graph: Collection | null;
  readonly #view: IndexView;
  readonly #field: Field;
  readonly #vector: VectorDefinition;
  readonly #query: Float32Array;
  /** Null unless the field is FLOAT64. */
  readonly #doubles: readonly number[] | null;
  readonly #effort: number;
  readonly #measure: (other: Float32Array) => number;
  readonly #expired: ReadonlySet<number> | undefined;

  /** @throws Refused */
  constructor(view: IndexView, terms: VectorTerms) {
    const field = view.schema.field(terms.field) ?? refuse(`Unknown field \`${terms.field.slice(0, 64)}\``);
    const vector = field.vector ?? refuse(`Expected a VECTOR field, but \`${field.name}\` is ${field.type}`);
    const graph = view.index.graphs[field.ordinal];
    view.needs(field);
    this.graph = graph === 0 ? null : Collection.find(view.reading.view, graph);
    this.#view = view;
    this.#field = field;
    this.#vector = vector;
    this.#query = vectorOfBlob(terms.blob, vector);
    this.#doubles = vector.type === 'FLOAT64' ? doublesOfBlob(terms.blob) : null;
    this.#effort = effortOf(vector, terms.effort);
    this.#measure = distanceFrom(metricOf(vector), this.#query);
    this.#expired = view.expiredVectors.get(graph);
  }

  /** The nearest come first. @param accepts Null accepts all documents. @param memory Counts the graph's hits. */
  *nearest(
    count: number,
    accepts: ((id: number) => boolean) | null,
    memory: Holder = this.#view.reading,
  ): Steps<Neighbour[]> {
    const sought = this.#candidatesFor(count);
    const best = new Best(sought, byDistance);
    if (count > 0)
      yield* this.#eachInGraph(sought, accepts, null, memory, (found) => this.#offer(best, found));
    yield* this.#eachFlat((found) => {
      if (found.distance <= (best.worst?.distance ?? found.distance) && (accepts?.(found.id) ?? true))
        this.#offer(best, found);
    });
    return yield* this.#first(count, best);
  }

  /** Like `nearest`, but it reads the vectors of these documents, and no others. */
  *nearestOf(count: number, ids: IdSet): Steps<Neighbour[]> {
    const { records, reading } = this.#view;
    const best = new Best(this.#candidatesFor(count), byDistance);
    for (let id = ids.candidate(1); id !== END; id = ids.candidate(id + 1)) {
      const inGraph = this.#expired?.has(id)
        ? null
        : this.graph?.element(reading.view, bytesOfText(idText(id)));
      const bytes = inGraph?.vector ?? records.get(Part.Vector + this.#field.text + idText(id));
      if (bytes !== null) this.#offer(best, { id, distance: this.#distanceTo(bytes) });
      if (reading.spend(2 * LOOKUP_WORK)) yield;
    }
    return yield* this.#first(count, best);
  }

  /** Visits those that the view shows, in any order. */
  *within(radius: number, visit: (found: Neighbour) => void): Steps<void> {
    const doubles = this.#doubles;
    if (doubles === null) return yield* this.#within(radius, visit);
    const ids = new IdSet(memoryOfSets(this.#view));
    const squares = this.#vector.metric === 'COSINE' ? 0 : doubles.reduce((sum, one) => sum + one * one, 0);
    yield* this.#within(radius + ROUNDING * (1 + radius + squares), ({ id }) => ids.add(id));
    for (let id = ids.candidate(1); id !== END; id = ids.candidate(id + 1)) {
      const distance = yield* this.#preciseDistance(id, doubles);
      if (distance !== null && distance <= radius) visit({ id, distance });
    }
  }

  #candidatesFor(count: number): number {
    return this.#doubles === null || count === 0 ? count : count + SPARE_CANDIDATES;
  }

  *#first(count: number, best: Best<Neighbour>): Steps<Neighbour[]> {
    const { reading } = this.#view;
    const found = yield* reading.run(best.sorted());
    if (this.#doubles === null) return found;
    const precise = new Best(count, byDistance);
    for (const { id, distance } of found)
      this.#offer(precise, { id, distance: (yield* this.#preciseDistance(id, this.#doubles)) ?? distance });
    return yield* reading.run(precise.sorted());
  }

  /** Null if the document has no such vector. */
  *#preciseDistance(id: number, query: readonly number[]): Steps<number | null> {
    let least: number | null = null;
    for (const found of yield* storedValues(this.#view, id, this.#field.parsedPath)) {
      const own: number[] = typeof found === 'string' ? [JSON.parse(found)].flat() : doublesOfBlob(found);
      if (own.length === query.length)
        least = Math.min(least ?? Number.POSITIVE_INFINITY, preciseDistance(this.#vector, query, own));
      if (this.#view.reading.spend(COMPONENT_WORK * query.length)) yield;
    }
    return least;
  }

  *#within(radius: number, visit: (found: Neighbour) => void): Steps<void> {
    const view = this.#view;
    const shows = view.hides ? (id: number): boolean => view.shows(id) : null;
    for (
      let count = FIRST_RANGE_COUNT;
      !(yield* this.#eachInGraph(count, shows, radius, view.reading, visit));
    )
      count *= 4;
    yield* this.#eachFlat((found) => {
      if (found.distance <= radius && view.shows(found.id)) visit(found);
    });
  }

  #offer(best: Best<Neighbour>, found: Neighbour): void {
    if (best.add(found) === undefined) this.#view.reading.hold(NEIGHBOUR_BYTES);
    this.#view.reading.spend(NEIGHBOUR_WORK);
  }

  /** Returns false, and visits none, if all of the nearest are within the radius, so that more may be. */
  *#eachInGraph(
    count: number,
    accepts: ((id: number) => boolean) | null,
    radius: number | null,
    memory: Holder,
    visit: (found: Neighbour) => void,
  ): Steps<boolean> {
    const { graph } = this;
    const { reading } = this.#view;
    const expired = this.#expired;
    if (graph === null) return true;
    const method = componentProblem(this.#query) === null ? 'index' : 'exact';
    const isWanted = (id: number): boolean => expired?.has(id) !== true && (accepts?.(id) ?? true);
    const search = new Search(
      reading,
      graph,
      this.#query,
      { count, effort: this.#effort, method, filter: null, filterEffort: 0, memory },
      accepts === null && expired === undefined ? null : ({ name }) => isWanted(lastIdIn(name)),
    );
    const hits = yield* search.run();
    const isWithin = (distance: number): boolean => radius === null || distance <= radius;
    const mayLackSome =
      radius !== null &&
      hits.length === count &&
      isWithin(reportedDistance(this.#vector, hits[count - 1].distance));
    for (const hit of mayLackSome ? [] : hits) {
      const distance = reportedDistance(this.#vector, hit.distance);
      if (isWithin(distance)) visit({ id: lastIdIn(hit.name), distance });
      if (reading.spend(NEIGHBOUR_WORK)) yield;
    }
    search.release();
    return !mayLackSome;
  }

  #eachFlat(visit: (found: Neighbour) => void): Steps<void> {
    return this.#view.each(this.#view.records.range(Part.Vector + this.#field.text), (at) => {
      visit({ id: lastIdIn(at.key()), distance: this.#distanceTo(at.value()) });
      return 'more';
    });
  }

  /** @param bytes A document's vectors. The nearest counts. */
  #distanceTo(bytes: Uint8Array): number {
    this.#view.reading.spend(bytes.length);
    const size = this.#query.byteLength;
    if (bytes.length === size) return reportedDistance(this.#vector, this.#measure(lendFloats(bytes)));
    let least = Number.POSITIVE_INFINITY;
    for (let at = 0; at < bytes.length; at += size)
      least = Math.min(least, this.#measure(lendFloats(bytes.subarray(at, at + size))));
    this.#view.reading.spend((NEIGHBOUR_WORK * bytes.length) / size);
    return reportedDistance(this.#vector, least);
  }
}
