/** The reads of a vector set that may take several steps. */

import { size } from '../../base/sizes.ts';
import { equalBytes } from '../../codec/bytes.ts';
import { slabCopy } from '../../codec/slab.ts';
import { keysIn } from '../../kv/records/collections.ts';
import type { Reading } from '../../kv/records/reading.ts';
import { NO_VALUE } from '../../kv/requests/answers.ts';
import { ANSWER_BYTES_MAX, ITEM_BYTES } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { compileFilter, selectorsOf } from '../../vector/filter.ts';
import {
  distanceFrom,
  FLOAT_BYTES,
  floatsOf,
  lendFloats,
  reduce,
  scoreOf,
  scramble,
} from '../../vector/floats.ts';
import { COUNT_MAX, DEFAULT_EFFORT, type Metric } from '../../vector/spec.ts';
import type { Steps } from '../../vector/structure.ts';
import { parseFields, parseJson } from './attributes.ts';
import type { Collection } from './collection.ts';
import { QUANTIZATION_NAMES } from './exchange_records.ts';
import { recallFields } from './recall.ts';
import { lastNumberOf, liveRange, nameIn, nameRange } from './records.ts';
import type { SetScan } from './requests.ts';
import { type Accepts, type Hit, LOOKUP_WORK, Search, vectorIndexesOf } from './search.ts';
import { attributesResult, findSet, vectorProblem } from './set_points.ts';
import { keptElementsOf, smallElementsOf } from './small_set.ts';

type Of<Type extends SetScan['type']> = Extract<SetScan, { readonly type: Type }>;

/** In longer JSON, a filter parses only the fields that it selects. */
const PARSED_WHOLE_BYTES_MAX = size('filter-parsed-whole-bytes', 256 * 1024, 8);
const EMPTY = new Uint8Array(0);
const NO_ITEMS: Result = { type: 'list', items: [] };
/** The name that VINFO reports for each quantization, as in Redis. */

/** @throws WrongType */
export function* scanSet(reading: Reading, read: SetScan): Steps<Result> {
  const set = findSet(reading.keys, read);
  switch (read.type) {
    case 'vector-search':
      return set === null ? NO_ITEMS : yield* search(reading, set, read);
    case 'vector-info':
      if (set === null) return { type: 'nothing' };
      return fieldsResult(describe(reading, set), yield* recallFields(reading, set, read.recallEffort));
    case 'vector-links':
      return set === null ? NO_VALUE : yield* links(reading, set, read);
    case 'vector-range':
      return set === null ? NO_ITEMS : { type: 'list', items: yield* names(reading, set, read) };
    case 'vector-random': {
      const items = set === null ? [] : yield* draw(reading, set, read.count ?? 1, read.seed);
      return read.count === null ? (items[0] ?? NO_VALUE) : { type: 'list', items };
    }
  }
}

/** Compiles a filter expression. Each evaluation counts against the read's work budget. */
export function matcherOf(reading: Reading, filter: string): (json: Uint8Array) => boolean | Steps<boolean> {
  const matches = compileFilter(filter);
  function* matchesLong(json: Uint8Array): Steps<boolean> {
    return matches(yield* reading.run(parseFields(json, selectorsOf(filter))));
  }
  return (json) => {
    if (json.length > PARSED_WHOLE_BYTES_MAX.value) return matchesLong(json);
    reading.spend(1000 + 8 * json.length + filter.length);
    return matches(parseJson(json));
  };
}

export function attributeFilter(reading: Reading, filter: string | null): Accepts {
  const matches = filter === null ? null : matcherOf(reading, filter);
  return matches && (({ attributes }) => matches(attributes));
}

/** The fields of a VINFO reply. The fields that Redis also reports come first. */
export function describe(reading: Reading, set: Collection): Record<string, string | number> {
  const indexes = vectorIndexesOf(reading);
  indexes?.best(set);
  const status = indexes?.statusOf(set);
  const {
    levels = 0,
    pending = 0,
    memoryBytes = 0,
    generation = set.base,
    built = 0,
    digest = 0,
  } = status ?? {};
  return {
    'quant-type': QUANTIZATION_NAMES[set.indexSpec.quantization],
    'hnsw-m': set.spec.links,
    'vector-dim': set.spec.dimensions,
    'projection-input-dim': set.inputDimensions,
    size: set.size,
    'max-level': Math.max(0, levels - 1),
    'attributes-count': set.withAttributes,
    'vset-uid': set.id,
    'hnsw-max-node-uid': set.sequence,
    metric: set.spec.metric,
    'ef-construction': set.spec.buildEffort,
    pending,
    'memory-bytes': memoryBytes,
    generation,
    built,
    digest,
  };
}

export function fieldsResult(
  fields: Record<string, string | number | Uint8Array>,
  more: readonly Result[] = [],
): Result {
  const items = Object.entries(fields)
    .flat()
    .map((part): Result => {
      if (typeof part === 'string') return { type: 'word', word: part };
      return typeof part === 'number' ? { type: 'count', count: part } : { type: 'value', value: part };
    });
  return { type: 'map', items: [...items, ...more] };
}

function* search(reading: Reading, set: Collection, read: Of<'vector-search'>): Steps<Result> {
  const { metric, dimensions } = set.spec;
  const given = read.by === 'vector' ? read.query : set.element(reading.view, read.query)?.vector;
  if (given === undefined) return errorResult('invalid', 'element not found in set');
  // As in Redis, the query may have either the original dimensions or those after REDUCE.
  const mustReduce = read.by === 'vector' && given.length === FLOAT_BYTES * set.inputDimensions;
  const expected = given.length === FLOAT_BYTES * dimensions ? dimensions : set.inputDimensions || dimensions;
  const problem = read.by === 'vector' ? vectorProblem(given, expected) : null;
  if (problem !== null) return errorResult('invalid', problem);
  const count = Math.min(read.count, set.size);
  if (count > COUNT_MAX)
    return errorResult('invalid', `invalid COUNT: a search returns at most ${COUNT_MAX} elements`);
  const terms = count === read.count ? read : { ...read, count };
  const query = mustReduce ? reduce(lendFloats(given), dimensions) : floatsOf(given);
  const hits = yield* new Search(reading, set, query, terms, attributeFilter(reading, read.filter)).run();
  const { epsilon } = read;
  const gapOf = (hit: Hit): number =>
    metric === 'l2' ? redisScore(metric, hit) : 1 - redisScore(metric, hit);
  return hitsResult(
    metric,
    epsilon === null ? hits : hits.filter((hit) => gapOf(hit) <= epsilon),
    read.answer,
  );
}

/** Redis maps the cosine to 0 (opposite) to 1 (equal). */
function redisScore(metric: Metric, hit: Hit): number {
  return metric === 'cosine' ? 1 - hit.distance / 2 : scoreOf(metric, hit.distance);
}

function hitsResult(metric: Metric, hits: readonly Hit[], answer: Of<'vector-search'>['answer']): Result {
  const items: Result[] = [];
  for (const hit of hits) {
    items.push({ type: 'value', value: hit.name });
    if (answer === 'names') continue;
    const score: Result = { type: 'double', value: redisScore(metric, hit) };
    const attributes = attributesResult(hit.attributes);
    if (answer === 'both') items.push({ type: 'list', items: [score, attributes] });
    else items.push(answer === 'scores' ? score : attributes);
  }
  return { type: answer === 'names' ? 'list' : 'map', items };
}

/** VLINKS. For an element that is not in a graph, it returns the nearest neighbours as a single level. */
function* links(reading: Reading, set: Collection, { name, answer }: Of<'vector-links'>): Steps<Result> {
  const { view } = reading;
  const { metric } = set.spec;
  const sequence = set.sequenceOf(view, name);
  const element = set.liveAt(view, sequence);
  if (element === null) return NO_VALUE;
  const query = floatsOf(element.vector);
  const distanceTo = distanceFrom(metric, query);
  const hitsAt = (other: number): Hit[] => {
    const live = set.liveAt(view, other);
    if (live === null) return [];
    return [{ name: slabCopy(live.name), attributes: EMPTY, distance: distanceTo(lendFloats(live.vector)) }];
  };
  const levels = vectorIndexesOf(reading)
    ?.best(set)
    ?.structure?.linksOf(sequence)
    ?.map((level) => level.flatMap(hitsAt)) ?? [yield* nearestOthers(reading, set, name, query)];
  return { type: 'list', items: levels.map((hits) => hitsResult(metric, hits, answer)) };
}

function* nearestOthers(
  reading: Reading,
  set: Collection,
  name: Uint8Array,
  query: Float32Array,
): Steps<Hit[]> {
  const { links } = set.spec;
  const terms = {
    count: links + 1,
    effort: DEFAULT_EFFORT,
    method: 'index',
    filter: null,
    filterEffort: 0,
  } as const;
  const hits = yield* new Search(reading, set, query, terms, null).run();
  return hits.filter((hit) => !equalBytes(hit.name, name)).slice(0, links);
}

/** Ends early when the answer has become too long. */
function* names(
  reading: Reading,
  set: Collection,
  { from, to, limit }: Pick<Of<'vector-range'>, 'from' | 'to' | 'limit'>,
): Steps<Result[]> {
  const items: Result[] = [];
  let bytes = 0;
  yield* reading.each(nameRange(set.id, from, to), (at) => {
    if (items.length >= limit || bytes > ANSWER_BYTES_MAX) return 'end';
    const value = new Uint8Array(nameIn(at.key()));
    bytes += ITEM_BYTES + value.length;
    items.push({ type: 'value', value });
    return 'more';
  });
  return items;
}

/** Samples uniformly. Tries random sequence numbers if enough of them are live, and otherwise lists the live ones first. */
function* draw(reading: Reading, set: Collection, count: number, seed: number): Steps<Result[]> {
  const wanted = count < 0 ? -count : Math.min(count, set.size);
  const kept = keptElementsOf(reading, set);
  const first = kept?.[0].sequence ?? lastNumberOf(keysIn(reading.view, liveRange(set.id, 0), 1)[0]);
  const span = set.sequence - first + 1;
  const listed = (4 * wanted * span) / set.size > set.size ? yield* liveSequences(reading, set) : [];
  const items: Result[] = [];
  const taken = new Set<number>();
  for (let draws = scramble(seed), bytes = 0; items.length < wanted && bytes <= ANSWER_BYTES_MAX; draws++) {
    if (reading.spend(LOOKUP_WORK)) yield;
    const place = Math.floor((scramble(draws) / 2 ** 32) * (listed.length || span));
    const sequence = listed[place] ?? first + place;
    const live = taken.has(sequence) ? null : set.liveAt(reading.view, sequence);
    if (live === null) continue;
    items.push({ type: 'value', value: new Uint8Array(live.name) });
    bytes += ITEM_BYTES + live.name.length;
    if (count < 0) continue;
    taken.add(sequence);
    listed.copyWithin(place, -1).pop();
  }
  return items;
}

function* liveSequences(reading: Reading, set: Collection): Steps<number[]> {
  const elements = yield* smallElementsOf(reading, set);
  if (elements !== null) return elements.map(({ sequence }) => sequence);
  const sequences: number[] = [];
  yield* reading.each(liveRange(set.id, 0), (at) => {
    sequences.push(lastNumberOf(at.key()));
    return 'more';
  });
  return sequences;
}
