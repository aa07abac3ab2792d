/**
 * The union, intersection and difference of sorted sets and plain sets. Both kinds have a first tree of hashed keys, and a plain
 * set's members count with the score 1.
 *
 * An open collection caches nodes, and a command may name 100,000 keys. So a union merges only a few inputs, and opens
 * more one at a time. An intersection or a difference takes a batch of members from the first input, and passes it through each of the others.
 */

import { size } from '../../base/sizes.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { MERGED_TREES_MAX, mergeTrees } from '../collection/merged_trees.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import type { Tree } from '../collection/tree.ts';
import { readScore } from './score.ts';
import type { SortedSetBuilder } from './sorted_set.ts';

export const OPERATORS = ['union', 'intersection', 'difference'] as const;
/** `count` is the sum in which every score is 1. */
export const AGGREGATES = ['sum', 'min', 'max', 'count'] as const;

type Aggregate = (typeof AGGREGATES)[number];

export interface Combination {
  readonly operator: (typeof OPERATORS)[number];
  /** One for each input, or none if all are 1. */
  readonly weights: readonly number[];
  readonly aggregate: Aggregate;
}

interface Input extends OfKey {
  readonly weight: number;
  readonly size: number;
}

/** Receives a member of the result, and returns the cost of that. */
type Take = (hashed: Uint8Array, score: number) => number;

interface Candidate {
  readonly hashed: Uint8Array;
  score: number;
}

const BATCH_MEMBERS = size('combined-scored-members', 1024, 2);
const BATCH_BYTES = size('combined-scored-bytes', 1024 * 1024, 20);
const PLAIN_INTERSECTION: Combination = { operator: 'intersection', weights: [], aggregate: 'sum' };

/** Puts the resulting members into the builder. @throws WrongType, Refused */
export function* combine(
  keys: LiveKeys,
  bucket: string,
  names: readonly Uint8Array[],
  combination: Combination,
  builder: SortedSetBuilder,
): Work<void> {
  const inputs = yield* findInputs(keys, bucket, names, combination);
  if (combination.operator === 'union')
    for (const input of inputs) yield* unite(openInput(keys, input), input.weight, combination, builder);
  else yield* select(keys, inputs, combination, (hashed, score) => builder.put(hashed, score));
}

/** Whether `combineInOrder` takes so many inputs. */
export function canCombineInOrder(inputs: number, { operator }: Combination): boolean {
  return operator !== 'union' || inputs <= MERGED_TREES_MAX;
}

/** Like `combine`, but gives each member once, in the order of the hashed keys. */
export function* combineInOrder(
  keys: LiveKeys,
  bucket: string,
  names: readonly Uint8Array[],
  combination: Combination,
  take: Take,
): Work<void> {
  const inputs = yield* findInputs(keys, bucket, names, combination);
  if (combination.operator !== 'union') return yield* select(keys, inputs, combination, take);
  const { aggregate } = combination;
  const trees = inputs.map((input) => openInput(keys, input));
  yield* mergeTrees(trees, (hashed, cursors) => {
    let merged: number | null = null;
    for (let place = 0; place < cursors.length; place++) {
      const at = cursors[place];
      if (at === null) continue;
      const score = zeroIfNaN(inputs[place].weight * scoreIn(at.value(), aggregate));
      merged = merged === null ? score : merge(aggregate, merged, score);
    }
    return take(hashed, merged ?? 0);
  });
}

/** The members of the first input that stay in an intersection or a difference. */
function* select(keys: LiveKeys, inputs: readonly Input[], combination: Combination, take: Take): Work<void> {
  for (let rank = 0; rank < inputs[0].size;) {
    const batch = yield* readBatch(keys, inputs[0], combination.aggregate, rank, BATCH_MEMBERS.value);
    rank += batch.length;
    let cost = 0;
    // A batch is short enough to need no pause.
    for (const { hashed, score } of yield* filter(keys, inputs, batch, combination))
      cost += take(hashed, score);
    yield cost;
  }
}

/** Stops at `limit`, unless that is 0. @throws WrongType */
export function* countIntersection(
  keys: LiveKeys,
  bucket: string,
  names: readonly Uint8Array[],
  limit: number,
): Work<number> {
  const inputs = yield* findInputs(keys, bucket, names, PLAIN_INTERSECTION);
  const wanted = limit || inputs[0].size;
  let count = 0;
  for (let rank = 0; rank < inputs[0].size && count < wanted;) {
    // Batches grow with the members passed, so that a low limit costs little if it is reached early.
    const batch = yield* readBatch(
      keys,
      inputs[0],
      'sum',
      rank,
      Math.min(wanted + rank, BATCH_MEMBERS.value),
    );
    rank += batch.length;
    count += (yield* filter(keys, inputs, batch, PLAIN_INTERSECTION)).length;
  }
  return Math.min(count, wanted);
}

/** Checks the type of every key. Except in a difference, smaller inputs come first, as in Redis: the order decides how sums round. */
function* findInputs(
  keys: LiveKeys,
  bucket: string,
  names: readonly Uint8Array[],
  { operator, weights }: Combination,
): Work<Input[]> {
  const bySize = new Map<number, Input[]>();
  const inputs: Input[] = [];
  for (const [at, key] of names.entries()) {
    const before = keys.touchedBytes;
    const input = { bucket, key, weight: weights[at] ?? 1, size: openInput(keys, { bucket, key }).size };
    if (operator === 'difference') {
      if (at === 0 || input.size > 0) inputs.push(input);
    } else if (bySize.has(input.size)) bySize.get(input.size)?.push(input);
    else bySize.set(input.size, [input]);
    yield recordCost(key.length, keys.touchedBytes - before);
  }
  // Only distinct sizes are sorted, and n of them need n^2 / 2 members.
  for (const members of Float64Array.from(bySize.keys()).sort())
    for (const input of bySize.get(members) ?? []) inputs.push(input);
  return inputs;
}

function openInput(keys: LiveKeys, key: OfKey): Tree {
  const isPlainSet = keys.find(key.bucket, key.key)?.tag === LAYOUTS.set.tag;
  return StoredCollection.open(keys, key, isPlainSet ? LAYOUTS.set : LAYOUTS.zset).members;
}

function* unite(
  members: Tree,
  weight: number,
  { aggregate }: Combination,
  builder: SortedSetBuilder,
): Work<void> {
  yield recordCost(0, members.root.length);
  for (const at = members.cursor(); at.next();) {
    const hashed = at.key();
    const score = zeroIfNaN(weight * scoreIn(at.value(), aggregate));
    const before = builder.scoreOf(hashed);
    members.addCost(builder.put(hashed, before === null ? score : merge(aggregate, before, score)));
    if (members.isCostDue) yield members.takeCost();
  }
  yield members.takeCost();
}

function* readBatch(
  keys: LiveKeys,
  input: Input,
  aggregate: Aggregate,
  rank: number,
  most: number,
): Work<Candidate[]> {
  const members = openInput(keys, input);
  const batch: Candidate[] = [];
  for (
    let at = members.cursor(rank), bytes = 0;
    batch.length < most && bytes < BATCH_BYTES.value && at.next();
  ) {
    const hashed = at.key();
    batch.push({ hashed, score: zeroIfNaN(input.weight * scoreIn(at.value(), aggregate)) });
    bytes += hashed.length;
    if (members.isCostDue) yield members.takeCost();
  }
  yield members.takeCost();
  return batch;
}

/** The candidates that the inputs after the first leave in an intersection or a difference. */
function* filter(
  keys: LiveKeys,
  inputs: readonly Input[],
  batch: Candidate[],
  { operator, aggregate }: Combination,
): Work<Candidate[]> {
  let left = batch;
  for (let at = 1; at < inputs.length && left.length > 0; at++) {
    const { key, weight } = inputs[at];
    const members = openInput(keys, inputs[at]);
    yield recordCost(key.length, members.root.length);
    const kept: Candidate[] = [];
    for (const candidate of left) {
      const value = members.get(candidate.hashed);
      if ((value === null) === (operator === 'difference')) kept.push(candidate);
      if (value !== null)
        candidate.score = merge(aggregate, candidate.score, weight * scoreIn(value, aggregate));
      if (members.isCostDue) yield members.takeCost();
    }
    yield members.takeCost();
    left = kept;
  }
  return left;
}

function scoreIn(value: Uint8Array, aggregate: Aggregate): number {
  return value.length === 0 || aggregate === 'count' ? 1 : readScore(value);
}

/** `next` may be NaN, from an infinite score with the weight 0. As in Redis, that makes a sum 0, and MIN and MAX ignore it. */
function merge(aggregate: Aggregate, score: number, next: number): number {
  if (aggregate === 'sum' || aggregate === 'count') return zeroIfNaN(score + next);
  return (aggregate === 'min' ? next < score : next > score) ? next : score;
}

function zeroIfNaN(score: number): number {
  return Number.isNaN(score) ? 0 : score;
}
