/**
 * Executes FT.SEARCH. Each shard finds its best hits and loads them, and `pageOf` picks the page among those of all shards.
 *
 * A hit's **rank** is a list of values that orders it among all others: the value of SORTBY or the score, the distance of KNN, and then
 * its id and key. So equal hits come in the order in which they were first indexed, and pages do not overlap.
 */

import { equalBytes, utf8 } from '../../../codec/bytes.ts';
import { Refused } from '../../../kv/records/live_keys.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import type { Work } from '../../../kv/work.ts';
import { readScore, SCORE_BYTES } from '../../sorted_set/score.ts';
import { type Field, has } from '../define/schema.ts';
import { Highlighter } from '../highlight/highlighter.ts';
import { Best, firstOf } from '../match/best.ts';
import { ENTRIES_PER_ROW, type IndexView } from '../match/index_view.ts';
import { type Batch, type Matches, positionOf } from '../match/matches.ts';
import type { SearchOptions } from '../parse/options.ts';
import { distanceNames } from '../parse/query.ts';
import { ID_BYTES, lastIdIn, Part } from '../records.ts';
import { compareRanks, listIn, numberIn, sizeOfValue, type Value } from '../values.ts';
import { refuse } from '../words.ts';
import { Loader } from './loader.ts';

/** The places in a hit, which is a list. Its rank comes first. */
export const Hit = { Order: 0, Distance: 1, Id: 2, Key: 3, Score: 4, Payload: 5, Fields: 6 } as const;

const HIT_WORK = 300;

/** Answers the number of matches, and hits in their order. */
export function* searchShard(view: IndexView, matches: Matches, options: SearchOptions): Steps<Value> {
  const { reading, schema } = view;
  const { selection, offset, count, sortBy, columns } = options;
  const { nearest } = selection.query;
  const distances = distanceNames(selection.query);
  if (sortBy !== null && !distances.includes(sortBy.name) && schema.field(sortBy.name) === undefined)
    refuse(`Property \`${sortBy.name.slice(0, 64)}\` not loaded nor in schema`);
  const sources = [
    ...(columns ?? []).map(({ source }) => source),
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
  for (const rank of shown) {
    const id = numberIn(rank[Hit.Id]);
    const { payloadField } = schema.definition;
    const hasPayload = payloadField !== undefined && options.flags.has('WITHPAYLOADS');
    const hit = [
      ...rank.with(Hit.Key, loader.rowOf(id).key),
      hasPayload ? ((yield* loader.stored(id, payloadField)) ?? null) : null,
      options.flags.has('NOCONTENT') ? [] : yield* fieldsOf(id, matches, options, loader, distances),
    ];
    if (highlighter !== null) hit[Hit.Fields] = yield* highlighter.mark(id, listIn(hit[Hit.Fields]));
    hits.push(hit);
    bytes += sizeOfValue(hit);
    if (bytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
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
    // With KNN the distance orders equal values, and a walk of the field meets them by id.
    const first =
      field === undefined || alias !== undefined
        ? undefined
        : yield* firstByNumber(view, field, all, wanted, sortBy.isDescending ? 'highest' : 'lowest');
    const { ids, scores } = first ?? all;
    let heldBytes = 0;
    for (const [at, id] of ids.entries()) {
      const order = isDistance
        ? matches.distanceOf(sortBy.name, id)
        : yield* loader.compared(id, sortBy.name);
      const dropped = best.add(rankOf(order ?? null, id, scores[at]));
      heldBytes += stringBytes(order) - stringBytes(dropped?.[Hit.Order]);
      if (heldBytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
      if (reading.spend(HIT_WORK)) yield;
    }
    total = all.ids.length;
  } else {
    const { plainCount } = matches;
    while (plainCount === null || total < wanted) {
      const { ids, scores } = yield* matches.next(
        plainCount === null ? undefined : Math.min(wanted - total, 1024),
      );
      if (ids.length === 0) break;
      total += ids.length;
      for (let at = 0; at < ids.length && wanted > 0; at++) {
        // The ids ascend, so an equal score loses.
        const { worst } = best;
        if (worst !== undefined && alias === undefined && scores[at] <= numberIn(worst[Hit.Score])) continue;
        best.add(rankOf(scores[at], ids[at], scores[at]));
        reading.spend(HIT_WORK);
      }
    }
    total = plainCount ?? total;
  }
  return [total, yield* reading.run(best.sorted())];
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
  { ids, scores }: Batch,
  wanted: number,
  first: 'lowest' | 'highest',
): Steps<Batch | undefined> {
  let left = ENTRIES_PER_ROW * ids.length;
  const expected = (wanted * view.counts.documents) / ids.length + ENTRIES_PER_ROW * wanted;
  if (field.type !== 'NUMERIC' || has(field, 'NOINDEX') || !(2 * expected < left)) return undefined;
  view.needs(field);
  const found: Batch = { ids: [], scores: [] };
  let [last, isComplete] = [Number.NaN, false];
  yield* view.each(
    { ...view.records.range(Part.Number + field.text), reverse: first === 'highest' },
    (at) => {
      const key = at.key();
      const [id, value] = [lastIdIn(key), readScore(key.subarray(-ID_BYTES - SCORE_BYTES))];
      // Equal values come by ascending id, which a walk from the highest meets last.
      isComplete = found.ids.length >= wanted && (value !== last || first === 'lowest');
      if (isComplete || --left < 0) return 'end';
      const position = positionOf(id, ids);
      if (position < 0 || view.row(id).cellsOf(field.ordinal)[0] !== value) return 'more';
      found.ids.push(id);
      found.scores.push(scores[position]);
      last = value;
      return 'more';
    },
  );
  return isComplete ? found : undefined;
}

/** Names and values, alternating. As in Redis, the distances and the value of SORTBY come first. */
function* fieldsOf(
  id: number,
  matches: Matches,
  { columns, sortBy }: SearchOptions,
  loader: Loader,
  distances: readonly string[],
): Steps<Value[]> {
  const leading = [...distances, ...(sortBy === null ? [] : [sortBy.name])];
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
      : yield* loader.stored(id, source);
    if (value === undefined) continue;
    bytes += stringBytes(value);
    if (bytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
    names.push(utf8(name));
    fields.push(names[names.length - 1], value);
  }
  const pairs = columns === null ? yield* loader.pairs(id) : [];
  for (let at = 0; at < pairs.length; at += 2)
    if (!names.some((name) => equalBytes(name, pairs[at]))) fields.push(pairs[at], pairs[at + 1]);
  return fields;
}

function comparisonOf({ sortBy }: SearchOptions): (one: readonly Value[], other: readonly Value[]) => number {
  const isDescending = [sortBy?.isDescending ?? true];
  return (one, other) => compareRanks(one, other, isDescending);
}

/** Joins what `searchShard` has answered in each shard. */
export function* pageOf(parts: readonly Value[], options: SearchOptions): Work<Value> {
  const { selection, offset, count } = options;
  const { nearest } = selection.query;
  let total = parts.reduce((sum: number, part) => sum + numberIn(listIn(part)[0]), 0);
  let hits = parts.flatMap((part) => listIn(listIn(part)[1]).map(listIn));
  if (nearest !== null) {
    const byDistance = (one: readonly Value[], other: readonly Value[]): number =>
      compareRanks(one.slice(Hit.Distance), other.slice(Hit.Distance), []);
    hits = yield* firstOf(hits, nearest.count, byDistance);
    total = hits.length;
  }
  return [total, (yield* firstOf(hits, offset + count, comparisonOf(options))).slice(offset)];
}
