/** Estimates an index's recall: some stored vectors are searched through the index, and exactly, in one pass over all. */

import { keysIn } from '../../kv/records/collections.ts';
import type { Reading } from '../../kv/records/reading.ts';
import type { Result } from '../../kv/requests/result.ts';
import { drawFrom, floatsOf } from '../../vector/floats.ts';
import { DEFAULT_COUNT } from '../../vector/spec.ts';
import type { Steps } from '../../vector/structure.ts';
import type { Collection } from './collection.ts';
import { lastNumberOf, liveRange, StoredChange } from './records.ts';
import { type Hit, Search } from './search.ts';

const QUERIES_MIN = 5;
const QUERIES_MAX = 50;
/** Between those bounds, the queries are as many as keep the exact pass below this many multiplications. */
const PRODUCTS_MAX = 500_000_000;

/** The field `recall` of VINFO and VINDEX INFO, or nothing if no effort is given. */
export function* recallFields(
  reading: Reading,
  set: Collection,
  effort: number | undefined,
): Steps<Result[]> {
  if (effort === undefined) return [];
  return [
    { type: 'word', word: 'recall' },
    { type: 'double', value: set.size < 2 ? 1 : yield* estimateRecall(reading, set, effort) },
  ];
}

function* estimateRecall(reading: Reading, set: Collection, effort: number): Steps<number> {
  // Each query's own element is one of the hits, and does not count.
  const terms = { count: DEFAULT_COUNT + 1, effort, method: 'index', filter: null, filterEffort: 0 } as const;
  const queries = yield* sample(reading, set);
  // The index goes first, because later it may lack vectors that are replaced meanwhile.
  const approximate: (readonly Hit[])[] = [];
  for (const query of queries) approximate.push(yield* new Search(reading, set, query, terms, null).run());
  const exact = queries.map((query) => new Search(reading, set, query, terms, null));
  yield* reading.each(liveRange(set.id, 0), function* (at) {
    const live = new StoredChange(new Uint8Array(at.value()));
    for (const search of exact) {
      search.offer(live);
      if (reading.spend(0)) yield;
    }
  });
  let [found, wanted] = [0, 0];
  for (const [at, hits] of approximate.entries()) {
    const truth = exact[at].hits;
    const limit = truth[truth.length - 1].distance;
    found += Math.max(0, hits.filter(({ distance }) => distance <= limit).length - 1);
    wanted += truth.length - 1;
  }
  return Math.round((1000 * found) / wanted) / 1000;
}

/** Takes a vector from each of equal stretches of the sequence numbers. */
function* sample(reading: Reading, set: Collection): Steps<Float32Array[]> {
  const affordable = Math.floor(PRODUCTS_MAX / set.size / set.spec.dimensions);
  const count = Math.max(QUERIES_MIN, Math.min(QUERIES_MAX, affordable));
  const first = lastNumberOf(keysIn(reading.view, liveRange(set.id, 0), 1)[0]);
  const span = set.sequence - first + 1;
  const queries: Float32Array[] = [];
  for (let at = 0, taken = 0; at < count; at++) {
    const drawn = first + drawFrom(span, at, count, 0);
    yield* reading.each(liveRange(set.id, Math.max(taken, drawn - 1)), (record) => {
      taken = lastNumberOf(record.key());
      queries.push(floatsOf(new StoredChange(record.value()).vector));
      return 'end';
    });
  }
  return queries;
}
