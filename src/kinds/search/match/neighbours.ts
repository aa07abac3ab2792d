/** Finds the documents whose vectors in one field are nearest to a query's. The field's graph proposes some, and flat vectors are all compared. */

import { bytesOfText } from '../../../codec/byte_text.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { componentProblem, distanceFrom, lendFloats } from '../../../vector/floats.ts';
import { Collection } from '../../vector_set/collection.ts';
import { Search } from '../../vector_set/search.ts';
import type { VectorDefinition } from '../define/definition.ts';
import type { Field } from '../define/schema.ts';
import { effortOf, metricOf, reportedDistance, vectorOfBlob } from '../define/vectors.ts';
import type { VectorTerms } from '../parse/query.ts';
import { idText, lastIdIn, Part } from '../records.ts';
import { refuse } from '../words.ts';
import { Best } from './best.ts';
import { type IndexView, LOOKUP_WORK } from './index_view.ts';

export interface Neighbour {
  readonly id: number;
  /** As Redis reports it. */
  readonly distance: number;
}

/** A range asks the graph for this many at first, and for four times as many while all are within it. */
const FIRST_RANGE_COUNT = 16;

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
    this.#effort = effortOf(vector, terms.effort);
    this.#measure = distanceFrom(metricOf(vector), this.#query);
    this.#expired = view.expiredVectors.get(graph);
  }

  /** The nearest come first. @param accepts Null accepts all documents. */
  *nearest(count: number, accepts: ((id: number) => boolean) | null): Steps<Neighbour[]> {
    const best = new Best(count, byDistance);
    for (const found of count === 0 ? [] : yield* this.#inGraph(count, accepts)) best.add(found);
    yield* this.#eachFlat((found) => {
      if (found.distance <= (best.worst?.distance ?? found.distance) && (accepts?.(found.id) ?? true))
        best.add(found);
    });
    return yield* this.#view.reading.run(best.sorted());
  }

  /** Like `nearest`, but it reads the vectors of these documents, and no others. */
  *nearestOf(count: number, ids: readonly number[]): Steps<Neighbour[]> {
    const { records, reading } = this.#view;
    const best = new Best(count, byDistance);
    for (const id of ids) {
      const inGraph = this.#expired?.has(id)
        ? null
        : this.graph?.element(reading.view, bytesOfText(idText(id)));
      const bytes = inGraph?.vector ?? records.get(Part.Vector + this.#field.text + idText(id));
      if (bytes !== null) best.add({ id, distance: this.#distanceTo(bytes) });
      if (reading.spend(2 * LOOKUP_WORK)) yield;
    }
    return yield* reading.run(best.sorted());
  }

  /** In any order. */
  *within(radius: number): Steps<Neighbour[]> {
    let found: Neighbour[] = [];
    for (let count = FIRST_RANGE_COUNT; ; count *= 4) {
      const asked = yield* this.#inGraph(count, null);
      found = asked.filter(({ distance }) => distance <= radius);
      if (found.length < count) break;
    }
    yield* this.#eachFlat((one) => {
      if (one.distance <= radius) found.push(one);
    });
    return found;
  }

  *#inGraph(count: number, accepts: ((id: number) => boolean) | null): Steps<Neighbour[]> {
    const { graph } = this;
    const expired = this.#expired;
    if (graph === null) return [];
    const method = componentProblem(this.#query) === null ? 'index' : 'exact';
    const isWanted = (id: number): boolean => expired?.has(id) !== true && (accepts?.(id) ?? true);
    const hits = yield* new Search(
      this.#view.reading,
      graph,
      this.#query,
      { count, effort: this.#effort, method, filter: null, filterEffort: 0 },
      accepts === null && expired === undefined ? null : ({ name }) => isWanted(lastIdIn(name)),
    ).run();
    return hits.map(({ name, distance }) => ({
      id: lastIdIn(name),
      distance: reportedDistance(this.#vector, distance),
    }));
  }

  #eachFlat(visit: (found: Neighbour) => void): Steps<void> {
    return this.#view.each(this.#view.records.range(Part.Vector + this.#field.text), (at) => {
      visit({ id: lastIdIn(at.key()), distance: this.#distanceTo(at.value()) });
      return 'more';
    });
  }

  #distanceTo(bytes: Uint8Array): number {
    this.#view.reading.spend(bytes.length);
    return reportedDistance(this.#vector, this.#measure(lendFloats(bytes)));
  }
}
