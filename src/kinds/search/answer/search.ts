/**
 * Executes FT.SEARCH. Each shard finds its best hits and loads them, and `pageOf` picks the page among those of all shards.
 *
 * A hit's **rank** is a list of values that orders it among all others: the value of SORTBY or the score, the distance of KNN, and then
 * its id and key. So equal hits come in the order in which they were first indexed, which DESC reverses, and pages do not overlap.
 */

import { equalBytes, fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { Refused } from '../../../kv/records/live_keys.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import type { Work } from '../../../kv/work.ts';
import { readScore, SCORE_BYTES } from '../../sorted_set/score.ts';
import { type Field, has } from '../define/schema.ts';
import { Best, firstOf } from '../match/best.ts';
import { amidHidden, billShown, memoryOfSets } from '../match/hidden.ts';
import { IdSet } from '../match/id_set.ts';
import { ENTRIES_PER_ROW, type IndexView } from '../match/index_view.ts';
import { END } from '../match/matchers.ts';
import type { Matches } from '../match/matches.ts';
import type { SearchOptions } from '../parse/options.ts';
import { distanceNames } from '../parse/query.ts';
import { ID_BYTES, lastIdIn, Part } from '../records.ts';
import {
  compareRanks,
  costOfValue,
  heapBytesOf,
  listIn,
  numberIn,
  sizeOfValue,
  type Value,
} from '../values.ts';
import { refuse } from '../words.ts';
import { Highlighter } from './highlighter.ts';
import { Loader } from './loader.ts';
import { arePacked, rowsIn } from './rows.ts';

/** The places in a hit, which is a list. Its rank comes first. */
export const Hit = {
  Order: 0,
  Distance: 1,
  Id: 2,
  Key: 3,
  Score: 4,
  Payload: 5,
  Fields: 6,
  Explanation: 7,
} as const;

const HIT_WORK = 300;
/** The memory of a rank, and of a string or a list besides its contents. */
const RANK_BYTES = 130;
const OBJECT_BYTES = 120;

/** Answers the number of matches, and hits in their order. */
export function* searchShard(view: IndexView, matches: Matches, options: SearchOptions): Steps<Value> {
  const { reading, schema } = view;
  const { selection, offset, count, sortBy, columns } = options;
  const { nearest } = selection.query;
  const distances = distanceNames(selection.query);
  if (
    sortBy !== null &&
    ![...distances, ...options.loaded].includes(sortBy.name) &&
    schema.field(sortBy.name) === undefined
  )
    refuse(`Property \`${sortBy.name.slice(0, 64)}\` not loaded nor in schema`);
  const sources = [
    ...(columns ?? []).map(({ source }) => source),
    ...options.loaded,
    sortBy?.name,
    schema.definition.payloadField,
  ];
  const loader = new Loader(
    view,
    selection.dialect,
    sources.filter((source) => source !== undefined),
  );
  const isShard = reading.keys.state.shard !== null;
  // Another shard may have nearer documents, so any of this one's may end up on the page.
  const wanted = isShard && nearest !== null ? nearest.count : count === 0 ? 0 : offset + count;
  const [total, ranked] = yield* rankMatches(view, matches, options, loader, wanted);
  const hits: Value[] = [];
  let bytes = 0;
  const shown = isShard ? ranked : ranked.slice(offset);
  const highlighter =
    options.marking &&
    (yield* Highlighter.of(
      view,
      options,
      options.marking,
      shown.map((rank) => numberIn(rank[Hit.Id])),
      matches.usedStatistics,
    ));
  const explanations = options.flags.has('EXPLAINSCORE')
    ? yield* matches.explanations(shown.map((rank) => numberIn(rank[Hit.Id])))
    : null;
  for (const rank of shown) {
    const id = numberIn(rank[Hit.Id]);
    const { payloadField } = schema.definition;
    const hasPayload = payloadField !== undefined && options.flags.has('WITHPAYLOADS');
    const hit = [
      ...rank.with(Hit.Key, loader.rowOf(id).key.slice()),
      hasPayload ? ((yield* loader.stored(id, payloadField)) ?? null) : null,
      options.flags.has('NOCONTENT') ? [] : yield* fieldsOf(id, matches, options, loader, distances),
    ];
    if (highlighter !== null) hit[Hit.Fields] = yield* highlighter.mark(id, listIn(hit[Hit.Fields]));
    if (explanations !== null) hit[Hit.Explanation] = explanations.get(id) ?? null;
    hits.push(hit);
    const hitBytes = sizeOfValue(hit);
    bytes += hitBytes;
    if (bytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
    reading.hold(hitBytes + OBJECT_BYTES * (2 + listIn(hit[Hit.Fields]).length));
    if (reading.spend(HIT_WORK)) yield;
  }
  return [total, hits];
}

/** Returns the number of matches, and the best of them as hits up to their score. Their keys are null. */
function* rankMatches(
  view: IndexView,
  matches: Matches,
  options: SearchOptions,
  loader: Loader,
  wanted: number,
): Steps<[number, Value[][]]> {
  const { reading } = view;
  const { sortBy, selection } = options;
  const alias = selection.query.nearest?.alias;
  const best = new Best<Value[]>(wanted, comparisonOf(options));
  const rankOf = (order: Value, id: number, score: number): Value[] => [
    order,
    alias === undefined ? null : matches.distanceOf(alias, id),
    id,
    null,
    score,
  ];
  let total = 0;
  if (sortBy !== null && wanted > 0) {
    const all = yield* matches.rest();
    const isDistance = distanceNames(selection.query).includes(sortBy.name);
    const field = isDistance ? undefined : view.schema.field(sortBy.name);
    let heldBytes = 0;
    const offerEach = function* (ids: IdSet): Steps<void> {
      for (let id = ids.candidate(1); id !== END; id = ids.candidate(id + 1)) {
        const order = isDistance
          ? matches.distanceOf(sortBy.name, id)
          : yield* loader.compared(id, sortBy.name);
        const rank = rankOf(order ?? null, id, all.scores.get(id) ?? 0);
        const dropped = best.add(rank);
        // A view would keep its whole slab.
        if (dropped !== rank && order instanceof Uint8Array) rank[Hit.Order] = new Uint8Array(order);
        heldBytes += stringBytes(order) - stringBytes(dropped?.[Hit.Order]);
        if (heldBytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
        reading.hold(memoryOfRank(rank) - (dropped === undefined ? 0 : memoryOfRank(dropped)));
        if (reading.spend(HIT_WORK)) yield;
      }
    };
    // With KNN the distance orders equal values, and a walk of the field meets them by id.
    if (field?.type !== 'NUMERIC' || alias !== undefined) yield* offerEach(all.ids);
    else {
      const first = sortBy.isDescending ? 'highest' : 'lowest';
      const ids = yield* amidHidden(view, firstByNumber(view, field, all.ids, wanted, first));
      yield* amidHidden(view, offerEach(ids ?? all.ids));
      billShown(view, HIT_WORK * Math.min(wanted, all.ids.size));
    }
    total = all.ids.size;
  } else {
    const { plainCount } = matches;
    const endsEarly =
      plainCount !== null || (!options.countsAll && !matches.hasScores && alias === undefined);
    while (!endsEarly || total < wanted) {
      const { ids, scores } = yield* matches.next(endsEarly ? Math.min(wanted - total, 1024) : undefined);
      if (ids.length === 0) break;
      total += ids.length;
      for (let at = 0; at < ids.length && wanted > 0; at++) {
        // The ids ascend, so an equal score loses.
        const { worst } = best;
        if (worst !== undefined && alias === undefined && scores[at] <= numberIn(worst[Hit.Score])) continue;
        if (best.add(rankOf(scores[at], ids[at], scores[at])) === undefined) reading.hold(RANK_BYTES);
        reading.spend(HIT_WORK);
      }
    }
    total = plainCount ?? total;
  }
  return [total, yield* reading.run(best.sorted())];
}

function memoryOfRank([order]: readonly Value[]): number {
  return RANK_BYTES + (order instanceof Uint8Array ? 2 * OBJECT_BYTES + order.length : 0);
}

function stringBytes(value: Value | undefined): number {
  return value instanceof Uint8Array ? value.length : 0;
}

/**
 * Finds the matches that come first by a numeric field, by walking its entries in order. Undefined if it would be cheaper to read the
 * rows of all matches, or if too few have a value.
 */
function* firstByNumber(
  view: IndexView,
  field: Field,
  ids: IdSet,
  wanted: number,
  first: 'lowest' | 'highest',
): Steps<IdSet | undefined> {
  let left = ENTRIES_PER_ROW * ids.size;
  const expected = (wanted * view.counts.documents) / ids.size + ENTRIES_PER_ROW * wanted;
  if (has(field, 'NOINDEX') || !(2 * expected < left)) return undefined;
  view.needs(field);
  const found = new IdSet(memoryOfSets(view));
  let isComplete = false;
  yield* view.each(
    { ...view.records.range(Part.Number + field.text), reverse: first === 'highest' },
    (at) => {
      const key = at.key();
      const [id, value] = [lastIdIn(key), readScore(key.subarray(-ID_BYTES - SCORE_BYTES))];
      isComplete = found.size >= wanted;
      if (isComplete || --left < 0) return 'end';
      if (!ids.has(id) || view.row(id).cellsOf(field.ordinal)[0] !== value) return 'more';
      found.add(id);
      return 'more';
    },
  );
  return isComplete ? found : undefined;
}

/** Names and values, alternating. As in Redis, the distances and the value of SORTBY come first. */
function* fieldsOf(
  id: number,
  matches: Matches,
  { columns, sortBy, loaded }: SearchOptions,
  loader: Loader,
  distances: readonly string[],
): Steps<Value[]> {
  const leading = [
    ...distances,
    ...(sortBy === null ? [] : [sortBy.name]),
    ...(columns === null ? loaded : []),
  ];
  const isReturned = (name: string): boolean =>
    columns?.some((column) => column.name === name && column.source === name) ?? true;
  const first = leading.filter(isReturned).map((name) => ({ source: name, name }));
  const fields: Value[] = [];
  const names: Uint8Array[] = [];
  const seen = new Set<string>();
  let bytes = 0;
  for (const { source, name } of [...first, ...(columns ?? [])]) {
    if (seen.size === seen.add(name).size) continue;
    const value = distances.includes(source)
      ? (matches.distanceOf(source, id) ?? undefined)
      : yield* columns === null ? loader.stored(id, source) : loader.returned(id, source);
    if (value === undefined) continue;
    bytes += stringBytes(value);
    if (bytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
    names.push(utf8(name));
    fields.push(names[names.length - 1], value);
  }
  const pairs = columns === null ? yield* loader.pairs(id) : [];
  for (let at = 0; at < pairs.length; at += 2) {
    const place = names.findIndex((name) => equalBytes(name, pairs[at]));
    if (place < 0) fields.push(pairs[at], pairs[at + 1]);
    // A whole document has its numbers as they are spelled, also that of SORTBY.
    else if (!distances.includes(fromUtf8(pairs[at]))) fields[2 * place + 1] = pairs[at + 1];
  }
  return fields;
}

function comparisonOf({ sortBy }: SearchOptions): (one: readonly Value[], other: readonly Value[]) => number {
  const isDescending = sortBy === null ? [true] : sortBy.isDescending ? [true, false, true, true] : [];
  return (one, other) => compareRanks(one, other, isDescending);
}

/** Joins what `searchShard` has answered in each shard. */
export function* pageOf(parts: readonly Value[], options: SearchOptions, holder: Holder): Work<Value> {
  const { selection, offset, count } = options;
  const { nearest } = selection.query;
  let total = parts.reduce((sum: number, part) => sum + numberIn(listIn(part)[0]), 0);
  let hits: (readonly Value[])[] = [];
  for (const part of parts)
    for (const hit of rowsIn(listIn(part)[1])) {
      hits.push(listIn(hit));
      if (arePacked(listIn(part)[1])) holder.hold(heapBytesOf(hit));
      yield 1 + costOfValue(hit);
    }
  if (nearest !== null) {
    const byDistance = (one: readonly Value[], other: readonly Value[]): number =>
      compareRanks(one.slice(Hit.Distance), other.slice(Hit.Distance), []);
    hits = yield* firstOf(hits, nearest.count, byDistance);
    total = hits.length;
  }
  return [total, (yield* firstOf(hits, offset + count, comparisonOf(options))).slice(offset)];
}
