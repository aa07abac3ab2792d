/** Combines what the shards answer about a vector index. Each shard indexes its own keys. */
import { answerTooLong } from '../../kv/answers.ts';
import { ANSWER_BYTES_MAX } from '../../kv/request.ts';
import type { Result } from '../../kv/result.ts';
import { answerBytes } from '../../kv/run.ts';
import { addCounts, itemsOf, mergeSorted } from '../../kv/shard/division.ts';

/** The fields of VINDEX INFO that add up. The others are those of one shard. */
const TOTALS = ['scanned', 'skipped', 'size', 'attributes-count', 'pending', 'memory-bytes', 'built'];

/** In a shard each hit ends with its distance, because the order of scores depends on the metric. */
export function mergeHits({ count }: { readonly count: number }, one: Result, other: Result): Result {
  const distanceOf = (hit: Result): number => {
    const distance = itemsOf(hit).at(-1);
    return distance?.type === 'double' ? distance.value : 0;
  };
  const hits = mergeSorted(itemsOf(one), itemsOf(other), (a, b) => distanceOf(a) - distanceOf(b));
  const merged: Result = { type: 'list', items: hits.slice(0, count) };
  return answerBytes(merged) > ANSWER_BYTES_MAX ? answerTooLong() : merged;
}

export function withoutDistances(_read: unknown, hits: Result): Result {
  return {
    type: 'list',
    items: itemsOf(hits).map((hit) => ({ type: 'list', items: itemsOf(hit).slice(0, -1) })),
  };
}

export function mergeInfo(_read: unknown, one: Result, other: Result): Result {
  const items = itemsOf(one).map((item, at, fields) => {
    const [name, theirs] = [fields[at - 1], itemsOf(other)[at]];
    if (at % 2 === 0 || name.type !== 'word') return item;
    if (TOTALS.includes(name.word)) return addCounts(item, theirs);
    return name.word === 'state' && theirs.type === 'word' && theirs.word === 'building' ? theirs : item;
  });
  return { type: 'map', items };
}
