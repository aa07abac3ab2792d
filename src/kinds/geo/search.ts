/** Finds the members of a sorted set that lie in an area, and answers or stores them. */

import { size } from '../../base/sizes.ts';
import { utf8 } from '../../codec/bytes.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey, RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { AnswerList, countResult, doubleResult, listResult, valueResult } from '../collection/answer_list.ts';
import { hashedKey } from '../collection/hashed_members.ts';
import { BUILT_BYTES_MAX } from '../collection/stored_collection.ts';
import { MEMBER_OVERHEAD_BYTES } from '../collection/tree.ts';
import { memberAfterScore, readScore, scoreKey } from '../sorted_set/score.ts';
import { SortedSet, SortedSetBuilder } from '../sorted_set/sorted_set.ts';
import { coveringRanges, distanceWithin, type Shape } from './area.ts';
import { type Position, positionOf } from './geohash.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'geo-search': OfKey & Search & { readonly extras: readonly Extra[] };
  }
  interface PointWrites {
    /** The keys are the destination and the source. */
    /** `isRadius`: it sends the keyspace event of GEORADIUS. */
    'geo-store': OfKeys & Search & { readonly stored: 'scores' | 'distances'; readonly isRadius?: boolean };
  }
}

/** In the order of a reply. */
export const EXTRAS = ['distance', 'score', 'position'] as const;
export type Extra = (typeof EXTRAS)[number];
export type Middle =
  { readonly type: 'member'; readonly member: Uint8Array } | ({ readonly type: 'position' } & Position);

export interface Search {
  readonly middle: Middle;
  readonly shape: Shape;
  readonly unitMeters: number;
  readonly order: 'none' | 'ascending' | 'descending';
  readonly count: number | null;
  /** The search ends with the first `count` members that it finds. */
  readonly isAny: boolean;
}

export const searchFields = {
  middle: field.union<Middle>(
    { member: { member: field.bytes }, position: { longitude: field.double, latitude: field.double } },
    'middle',
  ),
  shape: field.union<Shape>(
    { circle: { radius: field.double }, box: { width: field.double, height: field.double } },
    'shape',
  ),
  unitMeters: field.double,
  order: field.oneOf('none', 'ascending', 'descending'),
  count: field.numberOrNull,
  isAny: field.flag,
};

interface Hit {
  /** Its score, and then its name. */
  readonly key: Uint8Array;
  readonly meters: number;
}

const MEMBER_COST = 0.7;
/** So many hits are sorted at once, and then merged with the earlier ones. */
const SORTED_HITS = size('geo-sorted-hits', 4096, 2);

export function* answerSearch(keys: LiveKeys, read: RequestOf<'geo-search'>): Work<Result> {
  const answer = new AnswerList();
  for (const { key, meters } of yield* search(keys, read, read)) {
    const [name, score] = [valueResult(memberAfterScore(key)), readScore(key)];
    const extraOf = (extra: Extra): Result =>
      extra === 'distance'
        ? distanceResult(meters / read.unitMeters)
        : extra === 'score'
          ? countResult(Math.floor(score))
          : positionResult(score);
    const extras = EXTRAS.filter((extra) => read.extras.includes(extra)).map(extraOf);
    answer.add(extras.length === 0 ? name : listResult([name, ...extras]));
    yield 1 + extras.length;
  }
  return answer.result();
}

export function* storeSearch(keys: LiveKeys, write: RequestOf<'geo-store'>): Work<Result> {
  const [destination, source] = write.keys.map((key) => ({ bucket: write.bucket, key }));
  const builder = new SortedSetBuilder(keys, destination);
  for (const { key, meters } of yield* search(keys, source, write))
    yield builder.put(
      hashedKey(memberAfterScore(key)),
      write.stored === 'scores' ? readScore(key) : meters / write.unitMeters,
    );
  return countResult(yield* builder.store());
}

export function distanceResult(distance: number): Result {
  return valueResult(utf8(distance.toFixed(4)));
}

export function positionResult(score: number): Result {
  const { longitude, latitude } = positionOf(score);
  return listResult([doubleResult(longitude), doubleResult(latitude)]);
}

function* search(keys: LiveKeys, key: OfKey, asked: Search): Work<readonly Hit[]> {
  const { shape, count, isAny } = asked;
  const set = SortedSet.open(keys, key);
  if (set.size === 0) return [];
  const middle = middleOf(set, asked.middle);
  const hits = new Hits(asked);
  for (const [from, to] of coveringRanges(shape, middle)) {
    for (const at = set.byScore.cursor(set.byScore.rankOf(scoreKey(from))); at.next();) {
      const found = at.key();
      if (readScore(found) >= to || (isAny && hits.added === count)) break;
      const meters = distanceWithin(shape, middle, positionOf(readScore(found)));
      if (meters !== null && hits.add({ key: found, meters })) yield* hits.sort();
      yield MEMBER_COST + set.takeCost();
    }
  }
  return yield* hits.all();
}

function middleOf(set: SortedSet, middle: Middle): Position {
  if (middle.type === 'position') return middle;
  const score = set.scoreOf(middle.member);
  if (score === null) throw new Refused('could not decode requested zset member');
  return positionOf(score);
}

/** Sorts by merging runs, so it can pause. With a count, no run is longer than that. Equal distances keep their order. */
class Hits {
  added = 0;
  readonly #search: Search;
  readonly #runs: Hit[][] = [];
  #unsorted: Hit[] = [];
  #bytes = 0;

  constructor(asked: Search) {
    this.#search = asked;
  }

  /** Returns whether `sort` is due. @throws Refused if the hits are too many. */
  add(hit: Hit): boolean {
    this.added++;
    this.#bytes += bytesOf(hit);
    if (this.#bytes > BUILT_BYTES_MAX)
      throw new Refused(
        `the result has more than ${BUILT_BYTES_MAX} bytes (max built collection bytes): give a COUNT`,
      );
    return this.#unsorted.push(hit) === SORTED_HITS.value && this.#search.order !== 'none';
  }

  *sort(until: 'balanced' | 'one' = 'balanced'): Work<void> {
    const runs = this.#runs;
    let run = this.#trimmed(this.#unsorted.sort(this.#compare));
    this.#unsorted = [];
    yield run.length / 4;
    while (runs.length > 0 && (until === 'one' || runs[runs.length - 1].length <= run.length)) {
      const [[earlier], merged] = [runs.splice(-1), [] as Hit[]];
      for (let [a, b] = [0, 0]; a < earlier.length || b < run.length;) {
        const isEarlier = b === run.length || (a < earlier.length && this.#compare(earlier[a], run[b]) <= 0);
        if (merged.push(isEarlier ? earlier[a++] : run[b++]) % SORTED_HITS.value === 0)
          yield SORTED_HITS.value / 16;
      }
      run = this.#trimmed(merged);
    }
    runs.push(run);
  }

  *all(): Work<readonly Hit[]> {
    if (this.#search.order === 'none') return this.#unsorted;
    yield* this.sort('one');
    return this.#runs[0];
  }

  #trimmed(run: Hit[]): Hit[] {
    for (const dropped of run.splice(this.#search.count ?? run.length)) this.#bytes -= bytesOf(dropped);
    return run;
  }

  readonly #compare = (one: Hit, other: Hit): number =>
    this.#search.order === 'ascending' ? one.meters - other.meters : other.meters - one.meters;
}

function bytesOf({ key }: Hit): number {
  return MEMBER_OVERHEAD_BYTES + key.length;
}
